"""A starved service that is sound never fails, and one that is broken still does."""

import tarfile
import time
from pathlib import Path

import pytest
from msgspec.structs import replace

from faultlab.history.events import Event
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.runs.pod_records import EndpointsChange, EndpointsRecord, Restart, RestartsRecord
from faultlab_operator.runs.record import CpuReading, MachineCpu
from faultlab_operator.scenario.steady.starved_start import measure_starved_start_s

from tests.unit.operator.judge.sample import MS, START, S, Sample
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    OK,
    UNAVAILABLE,
    Answer,
    Service,
    between,
    hangs,
    service_run,
)
from tests.unit.operator.judge.short_run import judged

RECORDED_RUNS = Path(__file__).with_name("starved_runs.tar.xz")
RECOVERED = "{check: recovered, atMost: 3s}"
NO_ERRORS = "{check: errorRate, during: after, atMost: '0'}"
TIMED_OUT = Answer(2 * S, "info", None, "timeout: read timed out")


def starve(run: Sample, *, queued_share: float = 0.9, cpu_bound: tuple[str, ...] = ()) -> Sample:
    """Adds a machine that others keep busy throughout. It can delay a request by about 1.3 s."""
    readings = tuple(
        CpuReading(START + second * S, second, 0.2 * second, 1.8 * second, 12.0, queued_share, cpu_bound)
        for second in range(31)
    )
    run.change(cpu=(MachineCpu(("node",), 2, readings),))
    return run


def decide(run: Sample, directory: Path) -> str:
    """Returns the first check's result, or `machine` if the machine left it undecided."""
    check = judged(run, directory).checks[0]
    return "machine" if check.busy_machine else check.result


def answer_briefly(answer: Answer) -> Service:
    return between(HEALED + 4 * S, HEALED + 4200 * MS, answer)


@pytest.mark.parametrize(
    "name",
    [
        "one-late-answer-fails-recovered",
        "slow-restart-fails-on-busy-machine",
        "busy-machine-called-long-poll",
    ],
)
def test_recorded_runs_of_sound_services_name_the_machine(name: str, tmp_path: Path) -> None:
    with tarfile.open(RECORDED_RUNS) as archive:
        for file in ("run.json", "history.ndjson", "events.ndjson"):
            (tmp_path / file).write_bytes(archive.extractfile(f"{name}/run/{file}").read())
    document = judge(load_run(tmp_path), run_faultlab_checker, time.monotonic() + 60)
    assert (document.verdict, document.doubts) == ("Inconclusive", ("machineBusy",))
    (reason,) = document.reasons
    assert "kept the machine busy" in reason
    assert "endpointTimeouts" not in reason


@pytest.mark.slow
@pytest.mark.parametrize("expect", [RECOVERED, NO_ERRORS], ids=["recovered", "errorRate"])
@pytest.mark.parametrize(
    ("service", "result"),
    [
        pytest.param(answer_briefly(Answer(2400 * MS)), "machine", id="late"),
        pytest.param(answer_briefly(TIMED_OUT), "machine", id="the client gives up"),
        pytest.param(answer_briefly(UNAVAILABLE._replace(took_ns=S)), "machine", id="the service gives up"),
        pytest.param(answer_briefly(Answer(4 * S)), "fail", id="far too late"),
        pytest.param(between(HEALED, ENDS, UNAVAILABLE), "fail", id="errors"),
        pytest.param(hangs(BEGINS, 2 * ENDS), "fail", id="hangs for good"),
        pytest.param(between(BEGINS, ENDS, TIMED_OUT, "GET /cart"), "fail", id="one route hangs"),
    ],
)
def test_starvation_explains_only_delays(tmp_path: Path, expect: str, service: Service, result: str) -> None:
    assert decide(starve(service_run(service, expect)), tmp_path) == result


@pytest.mark.parametrize(
    ("latency_ms", "queued_share", "result"),
    [(900, 0.9, "machine"), (1900, 0.9, "fail"), (900, 0.05, "fail")],
)
def test_a_latency_is_excused_only_by_what_the_pods_waited(
    tmp_path: Path, latency_ms: int, queued_share: float, result: str
) -> None:
    service = between(BEGINS, BEGINS + 3 * S, Answer(latency_ms * MS))
    run = service_run(service, "{check: p99, during: fault, atMost: 300ms}")
    assert decide(starve(run, queued_share=queued_share), tmp_path) == result


@pytest.mark.parametrize("back_ns", [HEALED + 6 * S, ENDS])
@pytest.mark.parametrize(
    ("pod", "starved_s", "expected"),
    [("cache-0", 10, ("Inconclusive", ("machineBusy",))), ("web-0", 0, ("Fail", ()))],
)
def test_errors_are_excused_while_the_killed_pod_is_starved(
    tmp_path: Path, back_ns: int, pod: str, starved_s: int, expected: tuple
) -> None:
    run = service_run(between(BEGINS, back_ns, UNAVAILABLE), RECOVERED)
    run.change(faults=(replace(run.record.faults[0], action="kill"),))
    document = judged(starve(run, cpu_bound=(pod,)), tmp_path)
    assert (document.verdict, document.doubts) == expected
    assert measure_starved_start_s(run.record.cpu, run.record.faults) == starved_s


def test_a_starved_warm_up_does_not_hide_errors(tmp_path: Path) -> None:
    late = between(3 * S, 3200 * MS, Answer(2400 * MS))
    run = service_run(lambda at_ns, name: UNAVAILABLE if at_ns > HEALED else late(at_ns, name), NO_ERRORS)
    assert decide(starve(run), tmp_path) == "fail"


@pytest.mark.slow
@pytest.mark.parametrize(("latency_ms", "is_long_poll"), [(2200, False), (4000, True)])
def test_a_longer_timeout_is_advised_only_if_the_machine_is_not_the_cause(
    tmp_path: Path, latency_ms: int, is_long_poll: bool
) -> None:
    run = service_run(between(0, ENDS, Answer(latency_ms * MS), "GET /cart"), RECOVERED)
    reasons = " ".join(judged(starve(run), tmp_path).reasons)
    assert ("endpointTimeouts" in reasons, "machine busy" in reasons) == (is_long_poll, True)


@pytest.mark.parametrize(
    ("check", "pod", "exit_code", "result"),
    [
        ("restarts, atMost: '0'", "web-0", 137, "machine"),
        ("restarts, atMost: '0'", "web-0", 1, "fail"),
        ("restarts, atMost: '0'", "db-0", 137, "fail"),
        ("readyEndpoints, atLeast: '1'", "web-0", 137, "machine"),
        ("readyEndpoints, atLeast: '1'", "db-0", 137, "fail"),
    ],
)
def test_a_starved_pod_may_fail_its_probes(
    tmp_path: Path, check: str, pod: str, exit_code: int, result: str
) -> None:
    run, failed_ns = service_run(lambda *_: OK, f"{{check: {check}}}"), START + 15 * S
    changes = (
        EndpointsChange(START, 1, joined=("web-0",)),
        EndpointsChange(failed_ns, 0, left=("web-0",)),
        EndpointsChange(START + ENDS, None),
    )
    restart = Restart(failed_ns, "web-0", "web", exit_code, has_liveness_probe=True)
    run.change(endpoints=EndpointsRecord("web", changes), restarts=RestartsRecord(START, (restart,)))
    assert decide(starve(run, cpu_bound=(pod,)), tmp_path) == result


def test_slow_requests_count_only_once_the_users_have_started(tmp_path: Path) -> None:
    run = starve(service_run(hangs(0, 8 * S), RECOVERED))
    assert "kept the machine busy" in judged(run, tmp_path).checks[0].message
    run.history.append(Event("nemesis", "info", "users", None, {"setupNs": 8020 * MS}, ENDS + S))
    assert judged(run, tmp_path).verdict == "Pass"
