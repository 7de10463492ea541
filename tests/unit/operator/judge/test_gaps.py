"""Verdicts on runs whose pods have clocks of their own, and on runs that lost one of those pods."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.audits import Audit
from faultlab.contract.run import GapRecord, VerdictDocument
from faultlab.history.events import Event
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.runs import limits

from tests.support.scattered import LOST_POD, make_gap, scatter
from tests.unit.operator.judge.sample import HEALED_AT, LOAD_ENDS, MS, SPEC, S, Sample, sample
from tests.unit.operator.judge.service_run import BEGINS, ENDS, HEALED, UNAVAILABLE, between, service_run
from tests.unit.operator.judge.test_audits import audited
from tests.unit.operator.judge.test_own_client import _ended, _operation, _read, _write
from tests.unit.operator.judge.test_verdict import judged
from tests.unit.operator.systems.locks.test_side_by_side import Locks
from tests.unit.workloads.load.own_client.runs import record_of

KEPT = "acknowledgedWritesKept"
ORDER_CHECKS = ("linearizable", "freshReads", "sequential", "session", "noForeignWrites")
OPERATIONS = ("read", "write", "cas")


def get_results(verdict: VerdictDocument) -> dict[str, str]:
    return {check.check: check.result for check in verdict.checks}


def make_store_run(*expect: str | dict[str, str], seed: int = 1, rate: int = 60) -> Sample:
    """Returns a sound run with final reads."""
    made = sample(seed, rate)
    made.history.sort(key=lambda event: event.time)
    entries = [{"check": entry} if isinstance(entry, str) else entry for entry in expect]
    warm_up = {"duration": "5s", "minimumOperationsPerSecond": 1}
    made.change(spec=SPEC | {"expect": entries, "warmUp": warm_up, "minimumOperationsPerFault": 1})
    return made


def add_stale_read(made: Sample, at_ns: int) -> None:
    """Adds two writes and a read of the first, in a pod that is not lost."""
    for step, (f, value) in enumerate((("write", "old"), ("write", "new"), ("read", "old"))):
        start_ns = at_ns + 20 * MS * step
        made.history += [
            Event(9000, "invoke", f, "solo", None if f == "read" else value, start_ns, uncertainty_ns=3 * MS),
            Event(9000, "ok", f, "solo", value, start_ns + MS, uncertainty_ns=3 * MS),
        ]


@pytest.mark.parametrize("seed", range(2))
def test_a_sound_store_passes_with_uncertain_clocks(tmp_path: Path, seed: int) -> None:
    made = make_store_run(*ORDER_CHECKS, seed=seed)
    made.history = scatter(made.history, seed, 40 * MS)
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.reasons) == ("Pass", ())
    assert verdict.gaps is msgspec.UNSET


@pytest.mark.parametrize("is_long", [False, True])
@pytest.mark.parametrize(("stale_at_s", "result"), [(None, "unknown"), (7, "fail"), (18, "unknown")])
def test_only_a_violation_from_before_the_gap_fails_a_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, stale_at_s: int | None, result: str, is_long: bool
) -> None:
    if is_long:
        monkeypatch.setattr(limits, "IN_MEMORY_BYTES", 0)
    made = make_store_run(*ORDER_CHECKS, "leaderChanged")
    made.history = scatter(made.history, 1, 3 * MS, 15 * S, OPERATIONS)
    if stale_at_s:
        add_stale_read(made, stale_at_s * S)
    verdict = judged(made, tmp_path)
    results = get_results(verdict)
    assert [results[name] for name in ORDER_CHECKS] == [result] * 4 + ["unknown"]
    assert results["leaderChanged"] == results["electionSafety"] == "pass"
    assert verdict.verdict == ("Fail" if result == "fail" else "Inconclusive")
    assert "historyGap" in verdict.doubts


def test_the_verdict_and_the_report_name_the_pod_and_the_time(tmp_path: Path) -> None:
    made = make_store_run("linearizable")
    made.history.append(make_gap(15 * S + 3 * MS, uncertainty_ns=3 * MS))
    verdict = judge_directory(made.write(tmp_path))
    assert verdict.gaps == (GapRecord(LOST_POD, 15 * S),)
    for text in (verdict.reasons[0], verdict.notes[0], (tmp_path / "report.html").read_text()):
        assert LOST_POD in text
        assert "15.0" in text


def test_a_run_passes_if_its_gap_can_change_no_check(tmp_path: Path) -> None:
    made = make_store_run("leaderChanged", {"check": "failover", "atMost": "1500ms"})
    made.history.append(make_gap(5 * S))
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.doubts) == ("Pass", ())
    assert LOST_POD in verdict.notes[0]


@pytest.mark.parametrize("entry", [{}, {"preventedBy": "reads=readIndex"}])
def test_an_anomaly_that_a_gap_may_hide_was_neither_absent_nor_prevented(
    tmp_path: Path, entry: dict[str, str]
) -> None:
    made = make_store_run({"anomaly": "staleRead"} | entry)
    made.history.append(make_gap(15 * S))
    assert get_results(judged(made, tmp_path))["freshReads"] == "unknown"


@pytest.mark.parametrize(("gap_ns", "result"), [(9 * S, "unknown"), (HEALED_AT, "fail")])
def test_an_outage_is_too_long_only_if_no_write_in_it_can_be_missing(
    tmp_path: Path, gap_ns: int, result: str
) -> None:
    made = make_store_run({"check": "failover", "atMost": "1ms"}, rate=150)
    made.history.append(make_gap(gap_ns))
    assert get_results(judged(made, tmp_path))["failover"] == result


def test_an_outage_within_the_clocks_error_of_its_limit_is_undecided(tmp_path: Path) -> None:
    made = make_store_run({"check": "failover", "atMost": "900ms"})
    assert get_results(judged(made, tmp_path))["failover"] == "pass"
    made.history = [msgspec.structs.replace(event, uncertainty_ns=150 * MS) for event in made.history]
    assert get_results(judged(made, tmp_path))["failover"] == "unknown"


def test_a_gap_after_the_load_leaves_its_figures_alone(tmp_path: Path) -> None:
    made = make_store_run({"check": "throughput", "during": "settle", "atLeast": "10"})
    for gap_ns, result in ((LOAD_ENDS, "pass"), (HEALED_AT + 2 * S, "unknown")):
        made.history.append(make_gap(gap_ns))
        assert get_results(judged(made, tmp_path))["throughput"] == result


@pytest.mark.parametrize(
    ("lost_ns", "results"),
    [
        (BEGINS + 2 * S, ["pass", "unknown", "unknown"]),
        (HEALED + 3 * S, ["pass", "fail", "unknown"]),
        (ENDS, ["pass", "fail", "pass"]),
    ],
)
def test_a_services_figure_stands_if_its_period_ended_before_the_gap(
    tmp_path: Path, lost_ns: int, results: list[str]
) -> None:
    expect = ", ".join(
        f"{{check: errorRate, during: {name}, atMost: '0.05'}}" for name in ("before", "fault", "after")
    )
    made = service_run(between(BEGINS, HEALED, UNAVAILABLE), expect)
    made.history.append(make_gap(lost_ns))
    assert [check.result for check in judged(made, tmp_path).checks[:3]] == results


def test_a_request_without_a_completion_leaves_its_period_undecided(tmp_path: Path) -> None:
    made = service_run(between(0, 0, UNAVAILABLE), "{check: errorRate, during: fault, atMost: '0.05'}")
    made.history += [Event(9000, "invoke", "request", "GET /", None, HEALED - S), make_gap(HEALED + S)]
    assert judged(made, tmp_path).checks[0].result == "unknown"


@pytest.mark.parametrize("workload", ["set", "log"])
@pytest.mark.parametrize(("kept", "result"), [([1, 2, 99], "unknown"), ([2, 99], "fail")])
def test_an_added_value_that_is_missing_in_the_end_is_lost_whatever_the_gap_hides(
    tmp_path: Path, workload: str, kept: list[int], result: str
) -> None:
    made = Sample(record_of(workload, [KEPT, "noUnexpectedValues"]), [make_gap(S)])
    for value in (1, 2):
        _write(made, "a", (2 + value) * S, value)
    for at_s in (21, 45):
        _read(made, "a", at_s * S, kept)
    results = get_results(judged(_ended(made), tmp_path))
    assert (results[KEPT], results["noUnexpectedValues"]) == (result, "unknown")


@pytest.mark.parametrize(
    ("workload", "operations", "result"),
    [
        ("register", ["write", "read"], "fail"),
        ("register", ["write", "delete"], "unknown"),
        ("register", None, "unknown"),
        ("queue", ["enqueue"], "fail"),
        ("queue", ["dequeue"], "unknown"),
    ],
)
def test_a_missing_write_is_lost_unless_the_lost_pod_could_have_removed_it(
    tmp_path: Path, workload: str, operations: list[str] | None, result: str
) -> None:
    write, read = ("write", "read") if workload == "register" else ("enqueue", "dequeue")
    made = Sample(record_of(workload, [KEPT]), [make_gap(S, operations)])
    _operation(made, "a", 2 * S, write, "k", 1, 1)
    for at_s in (21, 45):
        _operation(made, "a", at_s * S, read, "k")
    verdict = judged(_ended(made), tmp_path)
    assert (get_results(verdict)[KEPT], verdict.lost_writes) == (result, result == "fail")


@pytest.mark.parametrize(("operations", "result"), [(["read"], "pass"), (["write"], "unknown")])
def test_all_writes_were_kept_only_if_the_gap_hides_none(
    tmp_path: Path, operations: list[str], result: str
) -> None:
    made = Sample(record_of("register", [KEPT]), [make_gap(S, operations)])
    _operation(made, "a", 2 * S, "write", "k", 1, 1)
    _operation(made, "a", 45 * S, "read", "k", None, 1)
    assert get_results(judged(_ended(made), tmp_path))[KEPT] == result


@pytest.mark.parametrize(
    ("holder", "lost_ms", "result"),
    [("live", 300, "fail"), ("lost", 800, "fail"), ("lost", 450, "unknown"), ("", 300, "unknown")],
)
def test_an_overlap_is_proof_unless_the_earlier_holder_may_have_been_dead(
    tmp_path: Path, holder: str, lost_ms: int, result: str
) -> None:
    locks = Locks()
    if holder:
        locks.hold("redis", f"{holder}/0-1", None, 400, 600)
        locks.hold("redis", "other/0-1", None, 500, 700)
        locks.guard_says("Overlap", 503, f"redis other/0-1 {holder}/0-1")
    locks.run.history.append(make_gap(lost_ms * MS, pod="lost"))
    verdict = locks.judged(tmp_path)
    assert get_results(verdict)["mutualExclusion"] == result
    assert verdict.verdict == ("Fail" if result == "fail" else "Inconclusive")


def test_an_overlap_with_a_lost_holder_that_never_released_is_no_proof(tmp_path: Path) -> None:
    locks = Locks()
    locks.guard_says("Overlap", 503, "redis other/0-1 lost/0-1")  # The guard's clock is behind.
    locks.run.history.append(make_gap(510 * MS, pod="lost"))
    assert get_results(locks.judged(tmp_path))["mutualExclusion"] == "unknown"


def test_an_accepted_late_write_is_proof_whatever_a_lost_client_did(tmp_path: Path) -> None:
    locks = Locks()
    locks.guard_says("StaleWrite", 503, "etcd live/0-1 other/0-1 accepted")
    locks.run.history.append(make_gap(0, pod="lost"))
    assert get_results(locks.judged(tmp_path))["staleWritesRefused"] == "fail"


def test_the_checks_that_no_gap_can_change_are_few_and_known() -> None:
    assert {name for name, check in CHECKS.items() if check.despite_gap == "anyResult"} == {
        "leaderChanged", "leaderUnchanged", "wallClockOrder", "readyEndpoints", "restarts", "audit",
    }  # fmt: skip


@pytest.mark.parametrize("outcome", ["passed", "failed"])
def test_an_audit_may_lack_what_the_lost_pod_counted(tmp_path: Path, outcome: Any) -> None:
    made = audited(Audit("count", "locustfile.py", 1, outcome))
    made.history.append(make_gap(HEALED))
    assert get_results(judged(made, tmp_path))["audit"] == "unknown"
