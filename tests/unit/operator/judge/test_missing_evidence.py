"""A check is unknown where the run lacks what would decide it, and is decided in a twin that has it."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.load import LIST_APPEND
from faultlab.history import Event, pair_events
from faultlab_operator.judge.availability import measure_failover
from faultlab_operator.runs import limits
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.runs.pod_records import RestartsRecord

from tests.unit.operator.judge.sample import MS, SPEC, S, Sample
from tests.unit.operator.judge.service_run import BEGINS, ENDS, OK, UNAVAILABLE, Answer, between, service_run
from tests.unit.operator.judge.short_run import judged, short_run
from tests.unit.operator.judge.test_http_faults import BOUNDED, http_run
from tests.unit.workloads.load.own_client.runs import record_of


def decide(run: Sample, directory: Path) -> str:
    """Returns the result of the run's first expectation."""
    return judged(run, directory).checks[0].result


def make_store_run(check: str) -> Sample:
    run = short_run()
    run.change(spec=SPEC | {"expect": [{"check": check}]})
    return run


def make_transaction_run(level: str, second_start_ns: int = 5) -> Sample:
    """Returns a run with a writer from 0 to 10 ns, and a reader that sees both of its appends."""
    run = Sample(record_of("list-append", [level]))
    writes, reads = [["append", "x", "1"], ["append", "y", "2"]], [["r", "x", ["1"]], ["r", "y", ["2"]]]
    run.history += [
        Event(0, "invoke", "txn", "g", writes, 0, model=LIST_APPEND),
        Event(0, "ok", "txn", "g", writes, 10),
        Event(1, "invoke", "read", "g", None, second_start_ns, model=LIST_APPEND),
        Event(1, "ok", "read", "g", reads, second_start_ns + 10),
    ]
    return run


def test_an_isolation_level_needs_transactions_that_overlap(tmp_path: Path) -> None:
    assert decide(make_transaction_run("snapshotIsolation"), tmp_path) == "pass"
    assert decide(make_transaction_run("snapshotIsolation", 20), tmp_path) == "unknown"


def test_an_isolation_level_needs_the_whole_history(tmp_path: Path) -> None:
    run = make_transaction_run("snapshotIsolation")
    run.change(history_complete=False)
    assert decide(run, tmp_path) == "unknown"


@pytest.mark.parametrize("in_memory_bytes", [limits.IN_MEMORY_BYTES, 0], ids=["short", "long"])
def test_an_isolation_level_needs_a_well_formed_history(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, in_memory_bytes: int
) -> None:
    monkeypatch.setattr(limits, "IN_MEMORY_BYTES", in_memory_bytes)
    run = make_transaction_run("snapshotIsolation")
    run.history.append(Event(9, "ok", "read", "g", [], 100))
    assert decide(run, tmp_path) == "unknown"


def test_an_isolation_level_needs_to_know_which_write_was_read(tmp_path: Path) -> None:
    run = make_transaction_run("snapshotIsolation")
    run.history += [replace(event, process=2) for event in run.history[:2]]
    assert decide(run, tmp_path) == "unknown"


def test_an_unchanged_leader_must_be_known_from_before_the_fault(tmp_path: Path) -> None:
    run = make_store_run("leaderUnchanged")
    assert decide(run, tmp_path) == "pass"
    run.events = [event for event in run.events if event.type != "LeaderElected"]
    assert decide(run, tmp_path) == "unknown"


def test_nothing_counts_as_kept_if_no_write_was_acknowledged(tmp_path: Path) -> None:
    run = short_run(fails=lambda _: True)
    run.change(spec=SPEC | {"expect": [{"check": "acknowledgedWritesKept"}]}, faults=())
    assert decide(run, tmp_path) == "unknown"


def test_a_check_of_contents_needs_the_users_own_client(tmp_path: Path) -> None:
    assert decide(make_store_run("noDuplicates"), tmp_path) == "unknown"


@pytest.mark.parametrize(("terms", "failover_ms"), [((1, 1, 2), 1000), ((1, 2, 1), None)])
def test_there_is_no_failover_while_the_old_leader_still_writes(
    terms: tuple[int, ...], failover_ms: int | None
) -> None:
    history = []
    for second, term in enumerate(terms):
        call = Event(0, "invoke", "write", "k", second, second * S)
        history += [call, replace(call, type="ok", time=call.time + MS, term=term)]
    assert measure_failover(pair_events(history), S // 2).ms == failover_ms


@pytest.mark.slow
@pytest.mark.parametrize("expect", [BOUNDED, '{check: restarts, atMost: "0"}'])
@pytest.mark.parametrize(
    ("changes", "result"),
    [
        ({}, "pass"),
        ({"early_end": EarlyEnd("aborted", "too many errors")}, "unknown"),
        ({"history_complete": False}, "unknown"),
    ],
    ids=["whole", "aborted", "incomplete"],
)
def test_a_bound_is_kept_only_by_a_whole_run(
    tmp_path: Path, expect: str, changes: dict[str, Any], result: str
) -> None:
    run = http_run(expect)
    run.change(restarts=RestartsRecord(0), **changes)
    assert decide(run, tmp_path) == result


@pytest.mark.parametrize(
    ("answer", "is_complete", "result"),
    [(OK, True, "pass"), (OK, False, "unknown"), (UNAVAILABLE, True, "unknown")],
)
def test_responses_count_as_right_only_if_some_succeeded_and_all_are_known(
    tmp_path: Path, answer: Answer, is_complete: bool, result: str
) -> None:
    run = service_run(lambda *_: answer, "{check: noWrongResponses}", users=2)
    run.change(history_complete=is_complete)
    assert decide(run, tmp_path) == result


@pytest.mark.slow
@pytest.mark.parametrize(
    "expect",
    ["{check: p99, during: fault, atMost: 200ms}", '{check: throughput, during: fault, atLeast: "20"}'],
)
@pytest.mark.parametrize(("slow_from_ns", "result"), [(BEGINS, "fail"), (0, "unknown")])
def test_a_fault_is_not_blamed_for_a_service_that_was_slow_before_it(
    tmp_path: Path, expect: str, slow_from_ns: int, result: str
) -> None:
    assert decide(service_run(between(slow_from_ns, ENDS, Answer(300 * MS)), expect), tmp_path) == result
