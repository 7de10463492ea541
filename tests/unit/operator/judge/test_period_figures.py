"""Expectations on the figures of a period, and the checks for repeated and foreign writes."""

import json
from typing import Any

import pytest
import yaml
from msgspec.structs import replace

from faultlab.contract.run import FaultRecord, PhaseRecord, RunEvent
from faultlab.history.operations import Operation, Outcome
from faultlab_operator.judge.figures.bounds import FigureChecks, find_period_errors
from faultlab_operator.judge.figures.catalog import SAMPLED_EVENT
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry, read_expect_entry
from faultlab_operator.runs.upgrade.events import add_facts
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.raft.client_checks import check_counted_once, check_no_foreign_writes

MS = 10**6


def at(second: int) -> str:
    return f"2026-01-01T00:00:{second:02}.000000Z"


def op(f: str, value: Any = None, outcome: Outcome = "ok", start_ms: int = 0, took_ms: int = 1) -> Operation:
    return Operation(1, 0, f, "k", value, value, outcome, start_ms * MS, (start_ms + took_ms) * MS)


def sample(second: int, member: str, term: int = 2, life: str = "a", **counters: int) -> RunEvent:
    return add_facts(
        RunEvent(
            1,
            at(second),
            "scenario",
            SAMPLED_EVENT,
            "",
            second * 1000 * MS,
            member,
            term,
            incarnation=life,
            detail=json.dumps(counters),
        )
    )


def make_checks(run: RecordedRun) -> FigureChecks:
    return FigureChecks(run, Starvation(run.record))


def recorded() -> RecordedRun:
    """Returns a run with ten operations a second.

    From 5 s to 10 s they take 20 times as long, and every other one fails.
    """
    fault = FaultRecord("s-fault-1", "NetworkFault", at(5), at(5), at(10), at(10))
    phases = (PhaseRecord("WarmUp", at(0), at(5)), PhaseRecord("Settle", at(10), at(11)))
    record = RunRecord(
        "s", "n", "embedded", 1, at(0), {}, phases, (fault,), load_started_at=at(0), history_complete=True
    )
    operations = [op("read", start_ms=ms) for ms in range(0, 5000, 100)]
    operations += [op("read", None, "fail" if ms % 200 else "ok", ms, 20) for ms in range(5000, 10_000, 100)]
    events = [
        *(
            sample(second, member, applied=second, peerBytes=100 * second)
            for second in (1, 4)
            for member in "ab"
        ),
        sample(6, "a", applied=6, peerBytes=600, lag=3),
        sample(8, "a", life="b", applied=8, peerBytes=900, lag=40),
        sample(9, "b", term=1, lag=0),
    ]
    return RecordedRun(record, [], operations, events)


@pytest.mark.parametrize(
    ("entry", "value"),
    [
        ("throughput, during: warmUp", 10),
        ("throughput, during: timeline.0, relativeTo: warmUp", 0.5),
        ("latencyMs, during: timeline.0", 20),
        ("errorRate, during: timeline.0", 0.5),
        ("followerLag, during: timeline.0", 40),
        ("bytesPerWrite, during: warmUp", 200),
    ],
)
def test_a_figure_passes_only_within_its_bounds(entry: str, value: float) -> None:
    bounds = (f"atLeast: '{value}', atMost: '{value}'", f"atLeast: '{value + 0.01}'", "atMost: '0'")
    found = [
        make_checks(recorded()).check(read_expect_entry(yaml.safe_load(f"{{check: {entry}, {bound}}}")))
        for bound in bounds
    ]
    assert [record.result for record in found] == ["pass", "fail", "fail"]


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ("throughput, during: settle", "too short"),
        ("throughput, during: timeline.1", "does not cover"),
        ("errorRate, during: timeline.0, relativeTo: warmUp", "it was 0"),
        ("voters, during: warmUp", "no member reported"),
        ("bytesPerWrite, during: timeline.0", "restarted"),
    ],
)
def test_a_figure_without_data_is_unknown(entry: str, reason: str) -> None:
    found = make_checks(recorded()).check(
        read_expect_entry(yaml.safe_load(f"{{check: {entry}, atLeast: '0'}}"))
    )
    assert found.result == "unknown"
    assert reason in found.message


@pytest.mark.parametrize(
    ("figure", "during", "reason"),
    [
        ("latencyMs", [op("read", outcome="fail", start_ms=7000)], "no operation succeeded"),
        ("errorRate", [], "no operation began"),
    ],
)
def test_an_upper_bound_is_not_met_by_a_lack_of_operations(
    figure: str, during: list[Operation], reason: str
) -> None:
    operations = [op("read"), *during, op("read", start_ms=10_500)]
    run = RecordedRun(recorded().record, [], operations, [])
    found = make_checks(run).check(ExpectEntry(check=figure, during="timeline.0", at_most="1"))
    assert found.result == "unknown"
    assert reason in found.message


def test_a_part_of_the_history_has_no_figures() -> None:
    run = recorded()
    partial = RecordedRun(replace(run.record, history_complete=False), [], run.operations, run.events)
    entry = ExpectEntry(check="throughput", during="warmUp", at_least="1")
    assert [make_checks(judged_run).check(entry).result for judged_run in (run, partial)] == [
        "pass",
        "unknown",
    ]


def test_a_period_beyond_the_timeline_is_refused() -> None:
    (error,) = find_period_errors([ExpectEntry(during="timeline.0", relative_to="timeline.1")], fault_count=1)
    assert "no period timeline.1" in error


@pytest.mark.parametrize(("outcome", "twice"), [("info", False), ("fail", True)])
def test_an_increment_with_an_unknown_outcome_may_have_counted(outcome: Outcome, twice: bool) -> None:
    run = SystemRun({}, (), (), (), (), [op("incr", 1), op("incr", None, outcome), op("read", "2")])
    assert bool(check_counted_once(run)[1]) == twice


@pytest.mark.parametrize(("read", "foreign"), [("a", False), ("b", False), (None, False), ("c", True)])
def test_a_value_is_foreign_if_no_client_sent_it(read: str | None, foreign: bool) -> None:
    run = SystemRun({}, (), (), (), (), [op("write", "a"), op("cas", ["c", "b"], "info"), op("read", read)])
    assert bool(check_no_foreign_writes(run)[1]) == foreign
