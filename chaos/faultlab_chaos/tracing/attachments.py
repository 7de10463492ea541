"""The agent's interface to the tracing workers: one for each container, and a spare one kept ready.

On a busy node, attaching to a process with many threads, such as a JVM, may take several attempts.
"""

import itertools
import json
import math
import os
import select
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import msgspec

from faultlab_chaos.agent.containers import Container
from faultlab_chaos.contract.wire import MAX_DAMAGE, Damage, Trigger, UnfollowedFile
from faultlab_chaos.errors import KernelRefused, TracerStarting
from faultlab_chaos.tracing.processes import STAT_STATE, read_process_tree, read_stat, read_status

_WORKER_PROGRAM: Final = (
    "import sys; sys.path.append(sys.argv[1]); import faultlab_chaos.tracing.worker as w; w.main()"
)
"""The worker's program. It runs without site-packages, which would take longer than the rest of its start."""
REPLY_TIMEOUT_S: Final = 0.8
"""The timeout for a worker's reply. A container with thousands of threads is stopped within a tenth of it."""
START_WAIT_S: Final = 0.3
"""How long one request waits for all its workers to start. The operator waits 1 s for the whole response."""

BRIEF_LEASE_MS: Final = 1000
"""The lease of a brief pause, which limits the pause if the agent is stopped meanwhile."""

_numbers: Final = itertools.count(1)
_workers: Final[dict[Container, _Worker]] = {}
"""The worker of each container. It is shared by all injectors, because a process can have only one tracer."""
_workers_lock: Final = threading.Lock()


class _StartWait(threading.local):
    """The monotonic time after which a thread no longer waits for workers to start."""

    deadline = math.inf


_start_wait: Final = _StartWait()


@contextmanager
def limit_start_wait() -> Iterator[None]:
    """Makes all attachers wait for starting workers only during the first `START_WAIT_S` of the block.

    Each container needs a worker of its own, so separate timeouts would add up until other leases expire.
    A worker that is ready is still used later in the block. Other threads are not affected.
    """
    _start_wait.deadline = time.monotonic() + START_WAIT_S
    try:
        yield
    finally:
        _start_wait.deadline = math.inf


class Report(msgspec.Struct):
    """The worker's latest report on one effect."""

    problem: str = "the tracer has not reported yet"
    """Why the effect is not proven; empty if it is."""
    reached_unix_ns: int = 0
    """The wall time at which the container reached the trigger's failpoint, or 0 until then."""
    counters: dict[str, float] = {}
    damage: list[Damage] = []
    ended: bool = False
    unfollowed: list[UnfollowedFile] = []


class _Worker:
    """The connection to one worker process. Safe from any thread."""

    def __init__(self, process: subprocess.Popen[bytes], container: Container) -> None:
        assert process.stdin is not None
        assert process.stdout is not None
        self._process = process
        self._input = process.stdin
        self._output = process.stdout
        self._container = container
        self._poll = select.poll()
        self._poll.register(self._output, select.POLLIN)
        self._unread = b""
        self.lock = threading.RLock()
        self.reports: dict[int, Report] = {}
        self.gone = False
        self.send(pid=container.pid, started=container.start_ticks)

    def send(self, **request: object) -> None:
        """Writes a request to the worker as a line of JSON. Does nothing if the worker is gone."""
        with self.lock, suppress(BrokenPipeError):
            if not self.gone:
                self._input.write(json.dumps(request).encode() + b"\n")

    def call(self, timeout_s: float, **request: object) -> str:
        """Sends a request and waits for its reply. Returns why it failed, or an empty string on success."""
        number = next(_numbers)
        deadline = time.monotonic() + timeout_s
        with self.lock:
            self.send(request=number, **request)
            while message := self._receive(deadline):
                if message.get("answer") == number:
                    return str(message["error"])
        failure = "has ended" if self.gone else f"did not answer within {timeout_s:g} s"
        return f"the container's tracer {failure}"

    def read_reports(self) -> None:
        """Processes all messages that the worker has sent so far, without waiting for more."""
        with self.lock:
            while self._receive(0.0):
                pass

    def close(self, timeout_s: float = 0.0) -> None:
        """Kills the worker unless it exits in time; the container is no longer traced when this returns."""
        if not self.gone:
            self.gone = True
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(timeout_s)
            self._process.kill()
            self._process.wait()
            self._input.close()
            self._output.close()
            with _workers_lock:
                if _workers.get(self._container) is self:
                    del _workers[self._container]

    def _receive(self, deadline: float) -> dict[str, Any]:
        """Returns the next message, or an empty one if none comes in time or the worker has ended.

        If the message is an effect's report, also merges it into `reports`.
        """
        while b"\n" not in self._unread:
            if self.gone or not self._poll.poll(max(0.0, deadline - time.monotonic()) * 1000):
                return {}
            received = self._output.read(65536)
            if not received:
                self.close()
            self._unread += received
        line, _, self._unread = self._unread.partition(b"\n")
        message: dict[str, Any] = json.loads(line)
        if (earlier := self.reports.get(message.get("report", 0))) is not None:
            report = self.reports[message["report"]] = msgspec.convert(message, Report)
            report.damage = (earlier.damage + report.damage)[:MAX_DAMAGE]
            report.unfollowed = earlier.unfollowed + report.unfollowed
        return message


class Attachment:
    """The agent's handle on one leased effect of a container's tracer."""

    def __init__(self, worker: _Worker, container: Container, timeout_s: float) -> None:
        self.container = container
        self._worker = worker
        self._timeout_s = timeout_s
        self._id = next(_numbers)
        self._final: Report | None = None

    @property
    def report(self) -> Report:
        """The effect's latest report from the worker, or its final report once it has ended."""
        with self._worker.lock:
            self._worker.read_reports()
            return self._final or self._worker.reports[self._id]

    @property
    def ended(self) -> bool:
        """Whether the effect is over: its lease expired, or the container or the worker has ended."""
        return self.report.ended or self._worker.gone

    def begin(self, request: Mapping[str, object]) -> None:
        """Starts the effect. On failure it cleans up and raises KernelRefused."""
        with self._worker.lock:
            self._worker.reports[self._id] = Report()
            if error := self._worker.call(self._timeout_s, start=self._id, **request):
                self.end()
                raise KernelRefused(error)

    def renew(self, lease_ms: int) -> None:
        """Extends the lease, counting from now. Does nothing if the effect has ended."""
        self._worker.send(renew=self._id, lease=lease_ms / 1000)

    def write(self, process: int, contents: Mapping[int, bytes]) -> None:
        """Writes at these addresses of a stopped process, in order, even into code. Raises KernelRefused."""
        writes = [(address, content.hex()) for address, content in contents.items()]
        if error := self._edit(process=process, write=writes):
            raise KernelRefused(f"cannot write into the memory of process {process}: {error}")

    def map_pages(self, process: int, address: int, scratch: int) -> None:
        """Maps a writable and an executable page into a stopped process; see `Tracee.map_pages`.

        Raises KernelRefused.
        """
        if error := self._edit(process=process, map=address, scratch=scratch):
            raise KernelRefused(f"cannot map an executable page into process {process}: {error}")

    def _edit(self, **request: object) -> str:
        """Asks the worker to change a stopped process's memory. Returns the error, or an empty string."""
        self.renew(_get_brief_lease_ms(self._timeout_s))
        return self._worker.call(self._timeout_s, **request)

    def end(self) -> None:
        """Ends the effect, and waits until it is over and `report` is final.

        Kills a worker that hangs, and closes a worker that has no other effect. May be called repeatedly.
        """
        worker = self._worker
        with worker.lock:
            if self._final is None:
                failed = not self.ended and worker.call(self._timeout_s, end=self._id)
                self._final = msgspec.structs.replace(worker.reports.pop(self._id), ended=True)
                if failed:
                    worker.close()
                elif all(report.ended for report in worker.reports.values()):
                    # It may be passing on a signal that came during a pause, which a kill would lose.
                    worker.close(self._timeout_s)


class Attacher:
    """Attaches tracers to containers and starts effects in them. Not thread-safe."""

    def __init__(self, timeout_s: float | None = None) -> None:
        self._timeout_s = timeout_s or REPLY_TIMEOUT_S
        self._spare: subprocess.Popen[bytes] | None = None

    def prestart(self) -> None:
        """Starts a spare worker unless one is running, because starting takes longer than attaching."""
        if self._spare is None or self._spare.poll() is not None:
            self.close()
            self._spare = _start_worker()

    def split(self) -> Attacher:
        """Returns a new attacher for another thread, which takes over the spare worker or starts one."""
        other = Attacher(self._timeout_s)
        other._spare = self._spare
        self._spare = None
        other.prestart()
        return other

    def wait_until_ready(self, deadline: float) -> bool:
        """Waits for the spare worker to start up. Returns whether it did so by the monotonic deadline."""
        if self._spare is None or self._spare.stdout is None:
            return False
        ready = select.poll()
        ready.register(self._spare.stdout, select.POLLIN)
        return bool(ready.poll(max(0.0, deadline - time.monotonic()) * 1000))

    def attach(
        self,
        container: Container,
        lease_ms: int,
        effect: str = "pause",
        settings: Mapping[str, object] | None = None,
        trigger: Trigger | None = None,
    ) -> Attachment:
        """Starts one of `effects.table.EFFECTS` in the container, or arms it if there is a trigger, and
        returns its handle. Uses the container's worker, or else gives it the spare worker.

        Raises KernelRefused if the effect is refused, and TracerStarting if the worker is still starting.
        """
        request = {
            "effect": effect,
            "settings": settings or {},
            "lease": lease_ms / 1000,
            "moment": trigger.moment if trigger else "",
            "nth": trigger.nth if trigger else 1,
        }
        if (worker := _workers.get(container)) is not None:
            try:
                return self._begin(worker, container, request)
            except KernelRefused:
                if not worker.gone:  # Else its last lease has just expired.
                    raise
        self.prestart()
        if not self.wait_until_ready(min(time.monotonic() + self._timeout_s, _start_wait.deadline)):
            # The worker is kept for the next attempt, because a new worker would start just as slowly.
            raise TracerStarting("the container's tracer is still starting")
        assert self._spare is not None
        with _workers_lock:
            worker = _workers.get(container)  # Another thread may have been faster.
            if worker is None or worker.gone:
                worker = _workers[container] = _Worker(self._spare, container)
                self._spare = None
        return self._begin(worker, container, request)

    def _begin(self, worker: _Worker, container: Container, request: Mapping[str, object]) -> Attachment:
        """Starts the requested effect in the worker, and returns its attachment. Raises KernelRefused."""
        attachment = Attachment(worker, container, self._timeout_s)
        attachment.begin(request)
        return attachment

    @contextmanager
    def pause_briefly(self, container: Container) -> Iterator[Attachment]:
        """Pauses the container for the duration of the block.

        Its other effects continue. Raises KernelRefused.
        """
        attachment = self.attach(container, _get_brief_lease_ms(self._timeout_s))
        try:
            yield attachment
        finally:
            attachment.end()

    def close(self) -> None:
        """Ends the spare worker."""
        if self._spare is not None:
            self._spare.kill()
            self._spare.communicate()
            self._spare = None


def describe_stray_tracer(container: Container) -> str:
    """Describes a worker that still traces the container although no fault needs it.

    Empty if there is none.
    """
    for process in read_process_tree(container.pid):
        tracer = read_status(process).get("TracerPid", "0")
        # Checked between the two reads of /proc, because another thread may attach or detach meanwhile.
        if _has_active_effect(container):
            break
        with suppress(OSError):
            if _WORKER_PROGRAM.encode() in Path(f"/proc/{tracer}/cmdline").read_bytes():
                return f"process {process} is still traced by worker {tracer}"
    return ""


def _has_active_effect(container: Container) -> bool:
    """Returns whether this agent has a worker in the container with an effect that has not ended."""
    if (worker := _workers.get(container)) is None:
        return False
    with worker.lock:
        worker.read_reports()
        return not worker.gone and not all(report.ended for report in worker.reports.values())


def _get_brief_lease_ms(timeout_s: float) -> int:
    """Returns the lease for a short-lived effect: the timeout, but at least `BRIEF_LEASE_MS`."""
    return max(BRIEF_LEASE_MS, int(timeout_s * 1000))


def _start_worker() -> subprocess.Popen[bytes]:
    """Starts a tracing worker in an isolated Python process, with pipes to its stdin and stdout."""
    # coverage.py starts from site-packages, so a worker under `make coverage` has to load them.
    flags = "-Ic" if "COVERAGE_PROCESS_CONFIG" in os.environ else "-ISc"
    command = [sys.executable, flags, _WORKER_PROGRAM, str(Path(__file__).parents[2])]
    return subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def read_process_state(pid: int) -> str:
    """Returns the state letter of a process, such as `t` if a tracer has stopped it. Empty if it is gone."""
    try:
        return read_stat(pid)[STAT_STATE]
    except OSError:
        return ""
