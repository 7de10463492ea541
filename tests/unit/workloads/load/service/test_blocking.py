"""Who is blamed when a load stalls: a line of the user's code, or the machine."""

import os
import signal
import textwrap
import time
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.load import Blocker
from faultlab.load.service.blocking import SAMPLE_NS, CodeLocation, Sample, Stall, StallDetector

from tests.support.polling import wait_until
from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config

MS, S = 10**6, 10**9
CALL, OTHER = CodeLocation("locustfile.py", 11, "grpc"), CodeLocation("shop.py", 7, "")


def step(location: CodeLocation | None, **fields: Any) -> Sample:
    """Returns a sample in which, by default, the thread slept for the whole sampling interval."""
    return Sample(0, SAMPLE_NS, 0, 0, was_stopped=False, location=location)._replace(**fields)


def delay(
    steps: list[Sample], stalls: StallDetector | None = None, start_ns: int = 0, **after: Any
) -> Stall | None:
    """`after` describes the first sample after the delay."""
    samples, at_ns = [], start_ns
    for sample in [*steps, step(None, **after)]:
        at_ns += sample.length_ns
        samples.append(sample._replace(at_ns=at_ns))
    return (stalls or StallDetector()).add_delay(start_ns, samples[-2].at_ns, samples)


def blocker_of(steps: list[Sample], **after: Any) -> Blocker | None:
    stall = delay(steps, **after)
    assert stall is not None
    return stall.blocker


def test_the_line_with_most_of_the_time_is_named() -> None:
    found = blocker_of([step(OTHER)] * 10 + [step(CALL)] * 30)
    assert found == Blocker("locustfile.py", 11, "grpc", 2 * S, computed=False, repeated=False)


def test_a_wait_for_a_core_is_no_lines_doing_although_the_kernel_reports_it_afterwards() -> None:
    assert blocker_of([step(CALL)] * 40, queued_ns=2 * S) is None


def test_a_line_that_blocked_is_distinguished_from_one_at_which_the_thread_starved() -> None:
    found = blocker_of([step(CALL)] * 20 + [step(OTHER)] * 60, queued_ns=3 * S + SAMPLE_NS)
    assert found is not None
    assert (found.line, found.blocked_ns) == (CALL.line, S)


def test_a_stopped_process_blames_no_line() -> None:
    assert blocker_of([step(CALL, length_ns=3 * S, cpu_ns=MS, was_stopped=True)]) is None


def test_many_users_who_compute_a_little_on_a_busy_machine_blame_no_line() -> None:
    steps = [step(CALL, cpu_ns=10 * MS, queued_ns=40 * MS, greenlet=user) for user in range(80)]
    assert blocker_of(steps) is None


def test_a_busy_loop_is_named_on_a_busy_machine_too() -> None:
    found = blocker_of([step(OTHER, cpu_ns=10 * MS, queued_ns=40 * MS)] * 80)
    assert found == Blocker("shop.py", 7, "", 800 * MS, computed=True, repeated=False)


@pytest.mark.parametrize(
    ("steps", "every_ms", "adds_up"),
    [
        ([step(CALL)] * 6, 500, True),
        ([step(CALL, cpu_ns=SAMPLE_NS)] * 6, 500, True),
        ([step(CALL)] * 6, 1500, False),
        ([step(CALL)], 60, False),
        ([step(CALL, cpu_ns=SAMPLE_NS, greenlet=user) for user in range(6)], 350, False),
        ([step(CALL, queued_ns=SAMPLE_NS)] * 6, 350, False),
    ],
    ids=["waits", "computes", "seldom", "tiny", "overload", "starved"],
)
def test_short_blocks_add_up(steps: list[Sample], every_ms: int, adds_up: bool) -> None:
    stalls = StallDetector()
    found = [stall for turn in range(40) if (stall := delay(steps, stalls, turn * every_ms * MS))]
    assert bool(found) == adds_up
    assert all(stall.blocker and stall.blocker.repeated and stall.blocker.blocked_ns >= S for stall in found)


BLOCKING = """
    import ctypes, pathlib, sys, types

    import gevent, grpc
    from locust import HttpUser, constant, task

    import helper

    sleep = gevent.monkey.get_original("time", "sleep")

    def with_grpc(user):
        channel = grpc.insecure_channel(user.host.removeprefix("http://"))
        try:
            channel.unary_unary("/Quotes/Get")(b"hunter2-in-code", timeout=2, wait_for_ready=True)  # grpc
        except grpc.RpcError:
            pass

    def with_the_gil(user):
        ctypes.PyDLL(None).sleep(2)  # gil

    def with_psycopg2(user):
        sys.modules["psycopg2.extensions"] = types.SimpleNamespace(get_wait_callback=lambda: None)
        types.SimpleNamespace(execute=sleep).execute(2)  # psycopg2

    def in_a_module(user):
        helper.spin()

    def in_pieces(user):
        for _ in range(8):
            sleep(0.5)  # pieces
            gevent.sleep(0.06)

    class Visitor(HttpUser):
        wait_time = constant(0.1)

        @task
        def visit(self):
            self.client.get("/")
            for flag in pathlib.Path().glob("*.flag"):
                try:
                    flag.unlink()
                except FileNotFoundError:  # Another worker took it.
                    return
                globals()[flag.stem](self)
"""
HELPER = """import time
def spin():
    end = time.thread_time() + 1.2
    while time.thread_time() < end: pass
"""


def _line_of(mark: str) -> int:
    lines = textwrap.dedent(BLOCKING).lstrip().splitlines()
    return next(number for number, line in enumerate(lines, 1) if line.endswith(f"# {mark}"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("workers", "cases"),
    [
        (1, ["with_grpc", "with_the_gil"]),
        pytest.param(2, ["in_a_module", "with_psycopg2", "in_pieces"], marks=pytest.mark.soak),
    ],
)
def test_a_real_load_names_the_line(
    tmp_path: Path, unused_tcp_port: int, workers: int, cases: list[str]
) -> None:
    expected = {
        "with_grpc": ("locustfile.py", _line_of("grpc"), "grpc", False),
        "with_the_gil": ("locustfile.py", _line_of("gil"), "", False),
        "with_psycopg2": ("locustfile.py", _line_of("psycopg2"), "psycopg2", False),
        "in_a_module": ("helper.py", 4, "", True),
        "in_pieces": ("locustfile.py", _line_of("pieces"), "", False),
    }

    def named(status: dict[str, Any]) -> set[tuple[Any, ...]]:
        blockers = filter(None, (change["blocker"] for change in status["changes"]))
        return {
            (blocker["file"], blocker["line"], blocker["library"], blocker["computed"])
            for blocker in blockers
        }

    with serving() as service:
        config = _config(tmp_path, service.server_port, BLOCKING, workers=workers)
        (tmp_path / "own" / "helper.py").write_text(HELPER)
        with running(config, unused_tcp_port) as base:
            status = wait_for_status(base, lambda status: status["ok"] > 20)
            for case in cases:
                (tmp_path / "locustfile" / f"{case}.flag").touch()
                status = wait_for_status(base, lambda status, case=case: expected[case] in named(status))
    assert "hunter2" not in str(status)


STOPS_ITSELF = """
    import os, pathlib, signal

    from locust import HttpUser, constant, task

    class Visitor(HttpUser):
        wait_time = constant(0.1)

        @task
        def visit(self):
            self.client.get("/")
            if (flag := pathlib.Path("stop")).exists():
                flag.unlink()
                os.kill(os.getpid(), signal.SIGSTOP)
                sum(range(1_000_000))
"""


@pytest.mark.slow
def test_a_real_load_that_is_stopped_in_a_users_line_blames_the_machine(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    def long_stalls(status: dict[str, Any]) -> list[dict[str, Any]]:
        return [change for change in status["changes"] if change["lastedNs"] > 1.3 * S]

    with serving() as service:
        config = _config(tmp_path, service.server_port, STOPS_ITSELF)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["ok"] > 20)
            pid = int((tmp_path / "pid").read_text())
            (tmp_path / "locustfile" / "stop").touch()
            try:
                wait_until(lambda: "State:\tT" in Path(f"/proc/{pid}/status").read_text())
                time.sleep(1.5)  # The stall itself.
            finally:
                os.kill(pid, signal.SIGCONT)
            stalls = long_stalls(wait_for_status(base, lambda status: bool(long_stalls(status))))
    assert {(stall["by"], stall["blocker"]) for stall in stalls} == {("machine", None)}
