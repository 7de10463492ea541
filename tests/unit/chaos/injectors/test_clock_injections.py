"""Shifted clocks: a process reads another time, its neighbours do not, and the shift ends by itself."""

import ctypes
import json
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import Mock
from urllib.request import urlopen

import pytest

from faultlab_chaos.agent.containers import Container
from faultlab_chaos.contract.wire import ClockInjection, InjectionState, PodRef, ProcessInjection
from faultlab_chaos.errors import ContainerNotFound, KernelRefused
from faultlab_chaos.injectors.clock import old_go, placement, probe, shifting
from faultlab_chaos.injectors.clock.injector import ClockInjector
from faultlab_chaos.injectors.clock.probe import ClockReading, Clocks
from faultlab_chaos.injectors.process.injector import ProcessInjector
from faultlab_chaos.injectors.subject import TIMEOUT_S
from faultlab_chaos.tracing import memory
from faultlab_chaos.tracing.architectures import NATIVE, UNSUPPORTED
from faultlab_chaos.tracing.attachments import Attacher, read_process_state
from faultlab_chaos.tracing.processes import read_start_ticks
from faultlab_chaos.tracing.vdso import is_writable, read_vdso

from tests.support.free_ports import free_ports
from tests.support.polling import MAX_WAIT_S, wait_until
from tests.support.programs import ETCD, REDIS, executable
from tests.support.sentences import assert_mentions

pytestmark = pytest.mark.skipif(bool(UNSUPPORTED), reason=f"clocks can only be shifted {UNSUPPORTED}")
POD = PodRef("lab", "demo-0", "embedded://demo-0")
HOUR_MS = 3_600_000
TELLS = """
import subprocess, sys, time
child = None
for line in sys.stdin:
    if line == "exec\\n":
        child = subprocess.Popen([sys.executable, "-ISc", sys.argv[1], sys.argv[1]],
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    if line == "spin\\n":
        least, before = 0, time.monotonic_ns()
        for _ in range(2_000_000):
            now = time.monotonic_ns()
            least, before = min(least, now - before), now
        print(least, flush=True)
    elif line == "child\\n":
        child.stdin.write(b"now\\n"); child.stdin.flush()
        print(child.stdout.readline().decode().strip(), flush=True)
    else:
        print(time.time(), time.monotonic(), flush=True)
"""
AGENT = """
import time
from faultlab_chaos.agent.containers import Container
from faultlab_chaos.contract.wire import ClockInjection, PodRef
from faultlab_chaos.injectors.clock.injector import ClockInjector
from faultlab_chaos.tracing.processes import read_start_ticks
class Pods:
    def find(self, pods):
        return dict.fromkeys(pods, Container("demo-0", {process}, read_start_ticks({process})))
agent = ClockInjector(Pods(), 15)
agent.apply("lab", [{jump}])
print("shifted", flush=True)
time.sleep(60)
"""
DYING_TRACERS = """
import os, sys
from faultlab_chaos.tracing import processes, tracee, tracer, vdso
from faultlab_chaos.tracing.effects.process import Pause
process, ptrace = int(sys.argv[1]), tracee.ptrace
own = vdso.read_vdso(process)
def dying(request, *arguments, **named):
    global steps
    result = ptrace(request, *arguments, **named)
    steps -= request not in (tracee.PEEK, tracee.POKE)
    if not steps:
        os.kill(os.getpid(), 9)
    return result
tracee.ptrace = dying
for steps in range(1, 100):
    if not os.fork():
        holder = tracer.Tracer(process, processes.read_start_ticks(process), print)
        holder.configure([Pause(process)])
        while not holder.all_stopped:
            holder.step()
        scratch = own.address + vdso.find_scratch(own.image)
        holder.edit({"process": process, "map": (1 << 40) + (steps << 16), "scratch": scratch})
        os._exit(0)
    print(os.wait()[1], flush=True)
    if not sys.stdin.readline():
        break
"""
CORRECTED = """
import sys
reader = {"__name__": "reader"}
exec(open(%r).read(), reader)
told = reader["read_true_ns"]
def true_ns(clock):
    now = told(clock)
    return now if clock else now + now %% 1_000_000_000 // 200
reader["read_true_ns"] = true_ns
reader["main"]()
"""
"""Looks at clocks while a time service speeds up the true wall clock by 5000 ppm, up to 5 ms."""


@pytest.fixture
def strict_kernel(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Makes the agent's own writes respect page protection, as CONFIG_PROC_MEM_FORCE_PTRACE does."""

    def write(process: int, address: int, content: bytes) -> None:
        buffer, vector = ctypes.create_string_buffer(content), ctypes.c_ulong * 2
        local, remote = vector(ctypes.addressof(buffer), len(content)), vector(address, len(content))
        if ctypes.CDLL(None).process_vm_writev(process, local, 1, remote, 1, 0) != len(content):
            raise KernelRefused("read-only memory")

    monkeypatch.setattr(memory, "write", write)
    is_writable.cache_clear()
    yield
    is_writable.cache_clear()


class Program:
    """A process that tells the time by its own clocks."""

    def __init__(self) -> None:
        self.process = subprocess.Popen(
            [sys.executable, "-ISc", TELLS, TELLS], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self.shift()

    def shift(self, ask: str = "now") -> tuple[float, float]:
        """Returns the minimum by which the wall clock and the monotonic clock are ahead, in seconds.

        A reading that may have been the true time counts as 0, however long the reply took.
        """
        before = time.time(), time.monotonic()
        reading = self.read_clocks(ask)
        after = time.time(), time.monotonic()
        wall, monotonic = (
            max(0.0, value - latest) + min(0.0, value - earliest)
            for value, earliest, latest in zip(reading, before, after, strict=True)
        )
        return wall, monotonic

    def read_clocks(self, ask: str = "now") -> tuple[float, float]:
        """Returns the readings of both clocks."""
        self.call(ask)
        wall, monotonic = map(float, self.answer().split())
        return wall, monotonic

    def call(self, what: str) -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(what.encode() + b"\n")
        self.process.stdin.flush()

    def answer(self) -> bytes:
        assert self.process.stdout is not None
        return self.process.stdout.readline()


class Pods:
    """A container finder whose containers are processes of the test."""

    def __init__(self) -> None:
        self.processes: dict[str, int] = {}

    def _container(self, name: str) -> Container:
        process = self.processes[name]
        return Container(name, process, read_start_ticks(process))

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container | ContainerNotFound]:
        return {pod: self._container(pod.name) for pod in pods}

    def iter_running(self) -> Iterator[Container]:
        yield from map(self._container, self.processes)


@pytest.fixture
def started() -> Iterator[Callable[..., subprocess.Popen[bytes]]]:
    """Ends what a test starts."""
    processes: list[subprocess.Popen[bytes]] = []

    def start(process: subprocess.Popen[bytes]) -> subprocess.Popen[bytes]:
        processes.append(process)
        return process

    yield start
    for process in processes:
        process.kill()
        process.communicate()


@pytest.fixture
def program(started: Callable[..., object]) -> Program:
    made = Program()
    started(made.process)
    return made


@contextmanager
def injector(*processes: int) -> Iterator[ClockInjector]:
    pods = Pods()
    pods.processes = {f"demo-{i}": process for i, process in enumerate(processes)}
    made = ClockInjector(pods, TIMEOUT_S)  # type: ignore[arg-type]
    made.tidy()
    try:
        yield made
    finally:
        made.close()


def one(states: list[InjectionState]) -> InjectionState:
    (state,) = states
    return state


def near(*seconds: float) -> object:
    """An hour may be short by as long as an answer took."""
    return pytest.approx(seconds, abs=0.001 if not any(seconds) else 2)


@pytest.mark.slow
def test_a_wall_clock_jumps_for_one_container_alone_and_is_true_again_when_it_ends(
    program: Program, started: Callable[..., object]
) -> None:
    neighbour = Program()
    started(neighbour.process)
    jump = ClockInjection("f", 60_000, (POD,), jump_ms=-HOUR_MS)
    with injector(program.process.pid) as agent:
        assert one(agent.apply("lab", [jump])).applied
        assert program.shift() == near(-3600, 0)
        assert neighbour.shift() == near(0, 0)
        state = one(agent.active())
        assert (state.applied, state.message) == (True, "")
        assert agent.apply("lab", []) == []
        assert program.shift() == near(0, 0)
        assert agent.active() == []
    assert placement.find_patch(read_vdso(program.process.pid)) is None


@pytest.mark.slow
@pytest.mark.usefixtures("strict_kernel")
def test_where_only_a_tracer_may_write_code_pages_are_mapped_once_and_renewals_stop_nothing(
    program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    process, addresses = program.process.pid, set()
    with injector(process) as agent:
        for name in ("f", "g"):
            jump = ClockInjection(name, 60_000, (POD,), jump_ms=HOUR_MS)
            assert one(agent.apply("lab", [jump])).message == ""
            with monkeypatch.context() as patched:
                patched.delattr(Attacher, "pause_briefly")
                assert one(agent.apply("lab", [jump])).message == ""
            assert one(agent.active()).message == ""
            assert program.shift() == near(3600, 0)
            patch = placement.find_patch(read_vdso(process))
            assert patch is not None
            addresses.add(patch.address)
        agent.undo()
    assert len(addresses) == 1
    assert read_vdso(process).image == placement.get_trampoline().pristine


@pytest.mark.usefixtures("strict_kernel")
def test_mapping_pages_neither_wakes_a_paused_process_nor_loses_its_signals(
    program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Saving coverage data can take the worker so long that its own watchdog kills it.
    monkeypatch.delenv("COVERAGE_PROCESS_CONFIG", raising=False)
    process = program.process.pid
    pause = Attacher(TIMEOUT_S).attach(Container(POD.name, process, read_start_ticks(process)), 60_000)
    try:
        program.process.send_signal(signal.SIGUSR1)
        with injector(process) as agent:
            assert one(agent.apply("lab", [ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)])).applied
        assert read_process_state(process) == "t"
    finally:
        pause.end()
    assert pause._worker._process.returncode == 0, "a tracer that is killed may take a signal with it"
    assert program.process.wait(TIMEOUT_S) == -signal.SIGUSR1


@pytest.mark.slow
def test_a_process_survives_the_death_of_its_tracer_at_every_step_of_mapping(program: Program) -> None:
    command = [sys.executable, "-c", DYING_TRACERS, str(program.process.pid)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as tracers:
        assert tracers.stdin is not None
        assert tracers.stdout is not None
        deaths = 0
        while tracers.stdout.readline() == b"9\n":
            deaths += 1
            assert program.shift() == near(0, 0)
            assert f"SigBlk:\t{0:016}" in Path(f"/proc/{program.process.pid}/status").read_text()
            tracers.stdin.write(b"\n")
    assert deaths >= 20


def test_a_shift_is_seen_while_a_time_service_corrects_the_true_clock(
    program: Program, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    script = tmp_path / "reader.py"
    script.write_text(CORRECTED % str(probe.READER))
    monkeypatch.setattr(probe, "READER", script)
    with injector(program.process.pid) as agent:
        agent.apply("lab", [ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)])
        assert [one(agent.active()).message for _ in range(3)] == [""] * 3


def test_a_shifted_clock_is_corrected_with_the_true_one_and_a_frozen_one_is_not(
    program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    true = shifting._measure_offset_from_monotonic

    def correct(seconds: int) -> None:
        monkeypatch.setattr(
            shifting, "_measure_offset_from_monotonic", lambda clock: true(clock) + seconds * 1_000_000_000
        )

    with injector(program.process.pid) as agent:
        jump = ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)
        agent.apply("lab", [jump])
        correct(-100)
        agent.apply("lab", [jump])
        assert program.shift() == near(3500, 0)
        frozen = ClockInjection("g", 60_000, (POD,), drift_ppm=-1_000_000)
        agent.apply("lab", [frozen])
        reading, _ = program.read_clocks()
        correct(100)
        agent.apply("lab", [frozen])
        assert program.read_clocks()[0] == reading


def test_a_true_clock_is_no_shifted_one_however_it_is_corrected(
    program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    drift = ClockInjection("f", 60_000, (POD,), drift_ppm=5000)
    with injector(program.process.pid) as agent:
        agent.apply("lab", [drift])
        vdso = read_vdso(program.process.pid)
        with Attacher(TIMEOUT_S).pause_briefly(
            Container(POD.name, vdso.process, read_start_ticks(vdso.process))
        ) as attachment:
            originals = placement.get_trampoline().originals
            attachment.write(vdso.process, {vdso.address + at: code for at, code in originals.items()})
        assert_mentions(one(agent.active()).message, "wall clock", "not shifted")
        sped_up = Clocks(wall=ClockReading(0, 5000), monotonic=ClockReading(0, 0))
        monkeypatch.setattr(
            probe.ClockProbe, "read_clocks", lambda _, processes: dict.fromkeys(processes, sped_up)
        )
        assert_mentions(one(agent.active()).message, "wall clock", "not shifted")


@pytest.mark.slow
def test_a_shift_ends_with_its_lease_though_its_agent_was_killed_and_a_later_one_goes_on_with_it(
    program: Program,
) -> None:
    jump = ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)
    code = AGENT.format(process=program.process.pid, jump=jump)
    with subprocess.Popen([sys.executable, "-c", code], stdout=subprocess.PIPE) as killed:
        assert killed.stdout is not None
        assert killed.stdout.readline() == b"shifted\n"
        killed.kill()
    with injector(program.process.pid) as later:
        assert one(later.active()).applied
        assert one(later.apply("lab", [jump])).applied
        assert (one(later.active()).id, one(later.active()).pod) == ("f", POD)
        assert program.shift() == near(3600, 0)
        later.apply("lab", [ClockInjection("f", 100, (POD,), jump_ms=HOUR_MS)])
    time.sleep(0.1)  # The lease.
    assert program.shift() == near(0, 0)


@pytest.mark.slow
def test_a_fast_monotonic_clock_keeps_what_it_gained_and_never_runs_back(program: Program) -> None:
    fast = ClockInjection("f", 60_000, (POD,), monotonic=True, wall=False, drift_ppm=1_000_000)
    with injector(program.process.pid) as agent:
        before = time.monotonic()
        agent.apply("lab", [fast])
        assert one(agent.active()).applied
        time.sleep(0.25)
        program.call("spin")
        time.sleep(0.05)
        agent.apply("lab", [])
        most = time.monotonic() - before + 0.005
        assert int(program.answer()) == 0
        _, gained = program.shift()
        assert 0 < gained < most
        assert agent.active() == []
        agent.apply("lab", [ClockInjection("g", 60_000, (POD,), jump_ms=HOUR_MS)])
        wall, kept = program.shift()
        assert (wall, kept) == near(3600, gained)
        assert kept > 0


@pytest.mark.slow
def test_a_frozen_clock_is_paused_also_for_what_the_container_starts_later(program: Program) -> None:
    frozen = ClockInjection("f", 60_000, (POD,), monotonic=True, drift_ppm=-1_000_000)
    with injector(program.process.pid) as agent:
        agent.apply("lab", [frozen])
        reading = program.read_clocks("exec")
        assert program.shift("child") == near(0, 0)
        agent.apply("lab", [frozen])
        assert one(agent.active()).applied
        assert program.read_clocks() == reading
        assert program.read_clocks("child") == program.read_clocks("child")
        assert program.read_clocks("child")[0] == pytest.approx(reading[0], abs=0.001)
        agent.undo()
        assert (program.shift(), program.shift("child")) == (near(0, 0), near(0, 0))


@pytest.mark.slow
@pytest.mark.usefixtures("strict_kernel")
@pytest.mark.parametrize("mark", [False, True])
def test_a_container_that_a_pause_has_hold_of_is_shifted_through_it(program: Program, mark: bool) -> None:
    pods = Pods()
    pods.processes = {POD.name: program.process.pid}
    pause = ProcessInjector(pods, TIMEOUT_S)  # type: ignore[arg-type]
    with injector(program.process.pid) as agent:
        pause.apply("lab", [ProcessInjection("p", 60_000, held=(POD,), mark=mark)])
        assert one(agent.apply("lab", [ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)])).applied
        if not mark:
            pause.apply("lab", [])
        assert program.shift() == near(3600, 0)
        pause.close()
        assert program.shift() == near(3600, 0)


def test_a_clock_has_one_fault_and_a_monotonic_one_is_never_turned_back(program: Program) -> None:
    with injector(program.process.pid) as agent:
        agent.apply("lab", [ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)])
        second = one(agent.apply("other", [ClockInjection("g", 60_000, (POD,), jump_ms=-HOUR_MS)]))
        assert not second.applied
        assert "another fault" in second.message
        assert program.shift() == near(3600, 0)
        with pytest.raises(Exception, match="never runs back"):
            agent.check(ClockInjection("f", 60_000, (POD,), monotonic=True, jump_ms=-1))


def test_the_check_fails_where_the_real_injector_has_no_effect(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shifting, "shift", lambda *_: None)
    with pytest.raises(KernelRefused, match="its wall clock"):
        ClockInjector.capability_checks["clock"].attempt()


@pytest.mark.parametrize("found_at", [0, 0xFFFF0000])
def test_on_arm64_a_go_program_that_did_not_find_the_vdso_is_refused(
    program: Program, monkeypatch: pytest.MonkeyPatch, found_at: int
) -> None:
    process = program.process.pid
    data = next(
        region
        for region in memory.read_regions(process)
        if (region.permissions, region.name[:1]) == ("rw-p", "/")
    )
    key = old_go.WRONG_KEY + (data.start + 24).to_bytes(8, "little") + found_at.to_bytes(8, "little")
    program.process.send_signal(signal.SIGSTOP)  # It could not run with these data.
    memory.write(process, data.start, key)
    monkeypatch.setattr(NATIVE, "name", "arm64")
    with injector(process) as agent:
        state = one(agent.apply("lab", [ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)]))
    assert (state.applied, "old Go" in state.message) == (bool(found_at), not found_at)


def test_redis_sees_the_shifted_time_and_expires_keys_by_it(
    started: Callable[..., subprocess.Popen[bytes]], tmp_path: Path
) -> None:
    import redis

    path = tmp_path / "redis.sock"
    command = [executable(REDIS), "--port", "0", "--unixsocket", str(path), "--save", ""]
    server = started(subprocess.Popen(command, stdout=subprocess.DEVNULL, cwd=tmp_path))
    client = redis.Redis(unix_socket_path=str(path))
    wait_until(path.exists)
    client.set("lock", "mine", ex=60)
    with injector(server.pid) as agent:
        agent.apply("lab", [ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)])
        # Python reads the clocks from left to right. Redis reports whole seconds.
        assert int(time.time()) <= client.time()[0] - 3600 <= time.time()
        assert client.get("lock") is None
        agent.undo()
        assert int(time.time()) <= client.time()[0] <= time.time()
    client.close()


@pytest.mark.slow
@pytest.mark.usefixtures("strict_kernel")
def test_leases_of_etcd_follow_the_monotonic_clock_and_not_the_wall_clock(
    started: Callable[..., subprocess.Popen[bytes]], tmp_path: Path
) -> None:
    client, peer = (f"http://127.0.0.1:{port}" for port in free_ports(2))
    command = [executable(ETCD), f"--data-dir={tmp_path}", f"--initial-cluster=default={peer}"]
    for flag, url in (("client", client), ("peer", peer)):
        command += [f"--listen-{flag}-urls={url}"]
    command += [f"--advertise-client-urls={client}", f"--initial-advertise-peer-urls={peer}"]
    server = started(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))

    def post(path: str, body: object) -> dict[str, str]:
        with urlopen(f"{client}/v3/{path}", json.dumps(body).encode(), timeout=MAX_WAIT_S) as answer:
            return json.load(answer)

    def ask(path: str, **body: object) -> dict[str, str]:
        return wait_until(lambda: post(path, body), "etcd answers", ignoring=OSError)

    lease = ask("lease/grant", TTL=600)["ID"]
    with injector(server.pid) as agent:
        wall = ClockInjection("f", 60_000, (POD,), jump_ms=HOUR_MS)
        assert one(agent.apply("lab", [wall])).message == ""
        assert int(ask("lease/timetolive", ID=lease)["TTL"]) > 500
        monotonic = ClockInjection("g", 60_000, (POD,), monotonic=True, jump_ms=HOUR_MS)
        assert one(agent.apply("lab", [monotonic])).message == ""
        assert int(ask("lease/timetolive", ID=lease)["TTL"]) <= 0


@pytest.fixture
def shifts(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Replaces the functions that patch and read clocks, so that no helper process starts."""
    fake = Mock()
    monkeypatch.setattr(shifting, "shift", fake.shift)
    monkeypatch.setattr(shifting, "end", fake.end)
    monkeypatch.setattr(probe.ClockProbe, "read_clocks", fake.read_clocks)
    monkeypatch.setattr(probe.ClockProbe, "prestart", Mock())
    monkeypatch.setattr(Attacher, "prestart", Mock())
    return fake


TRUE = ClockReading(0, 0)
AHEAD = ClockReading(HOUR_MS * 1_000_000, 0)


@pytest.mark.parametrize(
    ("monotonic", "proven"),
    [(AHEAD, True), (AHEAD._replace(shift_ns=10**9), False), (AHEAD._replace(ppm=5000), False)],
    ids=["as requested", "too small a jump", "drifting"],
)
def test_a_shift_is_proven_only_by_the_requested_offset_and_speed(
    program: Program, shifts: Mock, monotonic: ClockReading, proven: bool
) -> None:
    shifts.read_clocks.return_value = {program.process.pid: Clocks(AHEAD, monotonic)}
    with injector(program.process.pid) as agent:
        agent.apply("lab", [ClockInjection("f", HOUR_MS, (POD,), monotonic=True, jump_ms=HOUR_MS)])
        assert one(agent.active()).applied == proven


@pytest.mark.parametrize(
    "clocks",
    [Clocks(AHEAD, TRUE), Clocks(TRUE, ClockReading(0, 5000)), None],
    ids=["still ahead", "still drifting", "unreadable"],
)
def test_an_ended_shift_is_reported_until_its_clocks_are_seen_to_be_true(
    program: Program, shifts: Mock, clocks: Clocks | None
) -> None:
    process = program.process.pid
    first = {process: clocks} if clocks else KernelRefused("no reply")
    shifts.read_clocks.side_effect = [first, {process: Clocks(TRUE, TRUE)}]
    with injector(process) as agent:
        agent.apply("lab", [ClockInjection("f", HOUR_MS, (POD,), jump_ms=HOUR_MS)])
        agent.apply("lab", [])
        assert one(agent.active()).id == "f"
        assert agent.active() == []


@pytest.mark.parametrize(("lease_ms", "removals"), [(0, 1), (HOUR_MS, 0)])
def test_the_sweep_removes_only_an_expired_shift(
    program: Program, shifts: Mock, lease_ms: int, removals: int
) -> None:
    with injector(program.process.pid) as agent:
        agent.apply("lab", [ClockInjection("f", lease_ms, (POD,), jump_ms=HOUR_MS)])
        agent.tidy()
        assert shifts.end.call_count == removals


def test_a_changed_shift_replaces_the_old_one_and_is_a_leftover_to_another_agent(program: Program) -> None:
    with injector(program.process.pid) as other, injector(program.process.pid) as agent:
        for hours in (1, 2):
            agent.apply("lab", [ClockInjection("f", HOUR_MS, (POD,), jump_ms=hours * HOUR_MS)])
            assert round(program.shift()[0] / 3600) == hours
        assert agent.leftovers() == []
        assert [leftover.container_id for leftover in other.leftovers()] == [POD.name]


@pytest.mark.parametrize(("busy_times", "hours"), [(1, 1), (2, 0)])
def test_code_that_a_thread_is_executing_is_not_patched_until_a_later_attempt(
    program: Program, monkeypatch: pytest.MonkeyPatch, busy_times: int, hours: int
) -> None:
    monkeypatch.setattr(shifting, "MAX_ATTEMPTS", 2)
    monkeypatch.setattr(
        placement.get_trampoline(), "is_inside_jump", Mock(side_effect=[True] * busy_times + [False])
    )
    with injector(program.process.pid) as agent:
        state = one(agent.apply("lab", [ClockInjection("f", HOUR_MS, (POD,), jump_ms=HOUR_MS)]))
        assert state.applied == bool(hours)
        assert round(program.shift()[0] / 3600) == hours
