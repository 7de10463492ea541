"""When the final reads of a user's own client prove a loss, and what else the judge makes of such a run."""

import time
from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.own_client import FINAL_READS, FinalReads
from faultlab.contract.run import FaultRecord, VerdictDocument
from faultlab.history.events import Event
from faultlab.intervals import Intervals
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.runs import limits

from tests.e2e.recount.files import Run
from tests.e2e.recount.rules import problems
from tests.support.sentences import assert_mentions, mentions
from tests.unit.operator.judge.sample import MS, S, Sample, at
from tests.unit.workloads.load.own_client.runs import check, record_of

KEPT = "acknowledgedWritesKept"
ALL = range(1, 11)
Read = tuple[str, float, Iterable[int]]
"""A member, the second of the read, and the values that it shows."""


def _operation(made: Sample, member: str, at_ns: int, f: str, key: str, value=None, result=None) -> None:
    process = len(made.history)
    made.history.append(Event(process, "invoke", f, key, value, at_ns, member=member))
    made.history.append(Event(process, "ok", f, key, result, at_ns + MS // 10, member=member))


def _write(made: Sample, member: str, at_ns: int, value: int) -> None:
    f, key = ("add", "set") if made.record.workload == "set" else ("send", "g")
    _operation(made, member, at_ns, f, key, value, value)


def _read(made: Sample, member: str, at_ns: int, values: Iterable[int]) -> None:
    visible = Intervals.from_values(values)
    if made.record.workload == "set":
        result = {"count": len(visible), "ranges": visible.ranges(), "repeated": []}
        _operation(made, member, at_ns, "read", "set", None, result)
    else:
        _operation(made, member, at_ns, "poll", "g", {"g": 0}, {"g": [[value, value] for value in visible]})
        _operation(made, member, at_ns + MS, "poll", "g", {"g": max(visible, default=0) + 1}, {"g": []})


def _ended(made: Sample, down: Sequence[str] = ()) -> Sample:
    """Completes the run with final reads that last from 20 s to 50 s."""
    note = msgspec.to_builtins(FinalReads(20 * S, 40 * S, tuple(down)))
    made.history.append(Event("nemesis", "info", FINAL_READS, None, note, 50 * S))
    return made


def _run(workload: str, reads: Sequence[Read]) -> Sample:
    """Returns a run in which `a` acknowledges ten values."""
    made = Sample(record_of(workload, [KEPT]))
    for value in ALL:
        _write(made, "a", value * S, value)
    for member, second, values in reads:
        _read(made, member, int(second * S), values)
    return made


def _judged(made: Sample, folder) -> VerdictDocument:
    return judge(load_run(made.write(folder)), run_faultlab_checker, time.monotonic() + 600)


HOLE = [1, 2, 3, 9, 10]
ENDINGS = {
    "all is there": ([("a", 21, ALL), ("a", 45, ALL)], (), "pass"),
    "it came late": ([("a", 21, HOLE), ("a", 45, ALL)], (), "pass"),
    "it stays away": ([("a", 21, HOLE), ("a", 45, HOLE)], (), "fail"),
    "a deposed leader drops it too": ([("a", 21, ALL), ("a", 45, HOLE), ("b", 45, HOLE)], (), "fail"),
    "it is still catching up": ([("a", 21, [1]), ("a", 45, [1, 2, 3])], (), "unknown"),
    "it answered once, and then no more": ([("a", 21, [])], (), "unknown"),
    "it has only just begun to answer": ([("a", 49, [1])], (), "unknown"),
    "members disagree": ([("a", 21, ALL), ("a", 45, ALL), ("b", 45, HOLE)], (), "unknown"),
    "the writer refuses reads, and later writes are there": ([("b", 21, HOLE), ("b", 45, HOLE)], (), "fail"),
    "the writer is down": ([("b", 21, HOLE), ("b", 45, HOLE)], ("a",), "unknown"),
    "only a stale copy answers": ([("b", 21, [1, 2]), ("b", 45, [1, 2])], (), "unknown"),
    "another member is down": ([("a", 21, HOLE), ("a", 45, HOLE)], ("b",), "fail"),
}


@pytest.mark.slow
@pytest.mark.parametrize("workload", ["set", "log"])
@pytest.mark.parametrize("ending", ENDINGS)
def test_a_write_is_lost_only_if_the_end_of_the_final_reads_proves_it(tmp_path, workload, ending):
    reads, down, result = ENDINGS[ending]
    verdict = _judged(_ended(_run(workload, reads), down), tmp_path)
    assert check(verdict, KEPT).result == result
    assert verdict.lost_writes == (5 if result == "fail" else 0)


@pytest.mark.parametrize("last", [ALL, HOLE], ids=["shown last", "missed last"])
def test_a_value_that_the_last_part_shows_is_not_lost_whichever_replica_answers_last(tmp_path, last):
    """The member passes each read on to some replica, and these have diverged. None has 10."""
    answers = [HOLE, ALL, HOLE, last]
    reads = [
        ("a", second, set(values) - {10}) for second, values in zip((21, 42, 44, 46), answers, strict=True)
    ]
    verdict = _judged(_ended(_run("set", [("a", 20.5, range(1, 10)), *reads])), tmp_path)
    assert (check(verdict, KEPT).result, verdict.lost_writes) == ("fail", 1)


def _judge_replica(folder: Path, workload: str, reads: dict[int, Iterable[int]]) -> VerdictDocument:
    """Judges a run in which `a` has every value, and `store-1` shows the given values at each second."""
    replica_reads = [("store-1", second, values) for second, values in reads.items()]
    return _judged(_ended(_run(workload, [("a", 21, ALL), ("a", 45, ALL), *replica_reads])), folder)


@pytest.mark.parametrize("workload", ["set", "log"])
def test_a_replica_that_skipped_writes_and_stopped_changing_fails(tmp_path: Path, workload: str) -> None:
    visible = [1, 2, 3, 9]  # It may merely lag with 10.
    verdict = _judge_replica(tmp_path, workload, {21: [1], 30: visible, 45: visible})
    record = check(verdict, KEPT)
    assert (verdict.verdict, verdict.lost_writes) == ("Fail", 0)
    assert record.damage.size == 5
    assert_mentions(record.damage.clause, "store-1", "missing", 5)
    assert [write["value"] for write in record.evidence["operations"]] == [4, 5, 6, 7, 8]
    assert not problems(Run(tmp_path, ()), record.damage.clause)


@pytest.mark.parametrize("workload", ["set", "log"])
@pytest.mark.parametrize(
    ("reads", "result"),
    [
        pytest.param({21: HOLE, 39: HOLE, 45: ALL}, "pass", id="repaired late"),
        pytest.param({21: [1, 2], 45: [1, 2]}, "unknown", id="no later write"),
        pytest.param({21: HOLE, 45: [*HOLE, 4], 49: [*HOLE, 4]}, "unknown", id="still filling the gap"),
        pytest.param({41: HOLE, 49: HOLE}, "unknown", id="only just back"),
        pytest.param({39: HOLE, 41: HOLE}, "unknown", id="seen only briefly"),
        pytest.param({21: ALL, 45: HOLE}, "unknown", id="only just dropped them"),
    ],
)
def test_a_replica_that_may_merely_lag_does_not_fail(
    tmp_path: Path, workload: str, reads: dict[int, Iterable[int]], result: str
) -> None:
    record = check(_judge_replica(tmp_path, workload, reads), KEPT)
    assert record.result == result
    assert ("store-1" in record.message) == (result == "unknown")


@pytest.mark.parametrize("workload", ["register", "list-append"])
@pytest.mark.parametrize(
    ("reads", "result"),
    [
        pytest.param({21: HOLE, 45: HOLE}, "fail", id="diverged"),
        pytest.param({21: HOLE, 41: HOLE, 45: ALL}, "pass", id="repaired late"),
        pytest.param({21: [1, 2], 45: [1, 2]}, "pass", id="no later write"),
        pytest.param({21: HOLE, 45: [*HOLE, 4]}, "pass", id="still filling the gap"),
        pytest.param({41: HOLE, 49: HOLE}, "pass", id="only just back"),
    ],
)
def test_a_replica_of_registers_or_lists_fails_only_if_it_has_diverged(tmp_path, workload, reads, result):
    sample = Sample(record_of(workload, [KEPT]))

    def record(member: str, at_ns: int, f: str, key: str, value: str | None) -> None:
        if workload == "register":
            _operation(sample, member, at_ns, f, key, value if f == "write" else None, value)
            return
        if f == "write":
            _operation(sample, member, at_ns, "txn", key, [["append", key, value]], [["append", key, value]])
        else:
            _operation(sample, member, at_ns, f, key, None, [["r", key, [value] if value else []]])
        sample.history[-2].model = workload

    for value in ALL:
        record("a", value * S, "write", f"k{value}", str(value))
    for second, visible in reads.items():
        for value in ALL:
            at_ns = second * S + 2 * value * MS
            record("a", at_ns, "read", f"k{value}", str(value))
            record("store-1", at_ns + MS, "read", f"k{value}", str(value) if value in visible else None)
    kept = check(_judged(_ended(sample), tmp_path), KEPT)
    assert kept.result == result
    assert mentions(kept.message, "store-1", "missing", 5) == (result == "fail")


def test_a_run_in_which_nothing_happened_still_has_a_headline(tmp_path):
    made = _ended(_run("set", [("a", 21, ALL), ("a", 45, ALL)]))
    made.record = msgspec.structs.replace(made.record, faults=())
    verdict = _judged(made, tmp_path)
    assert verdict.headline == ("No fault was injected.", verdict.lesson.happened)


def test_without_final_reads_nothing_is_lost_and_nothing_passes(tmp_path):
    verdict = _judged(_run("set", [("a", 15, [])]), tmp_path)
    assert check(verdict, KEPT).result == "unknown"


def test_a_long_history_is_judged_like_a_short_one(tmp_path, monkeypatch):
    made = _ended(_run("set", ENDINGS["it stays away"][0]))
    short = _judged(made, tmp_path)
    monkeypatch.setattr(limits, "IN_MEMORY_BYTES", 0)
    long = _judged(made, tmp_path)
    assert (long.reasons, check(long, KEPT).evidence) == (short.reasons, check(short, KEPT).evidence)


def _killed(made: Sample, at_ns: int) -> None:
    times = at(at_ns), at(at_ns), at(at_ns + 4 * S), at(at_ns + 4 * S)
    made.change(faults=(FaultRecord("kill", "ProcessFault", *times, action="kill"),))


@pytest.mark.parametrize(("taken_s", "result"), [(2, "unknown"), (8, "pass")])
def test_a_queue_that_was_empty_at_the_fault_proves_nothing(tmp_path, taken_s, result):
    made = Sample(record_of("queue", [KEPT]))
    _killed(made, 5 * S)
    _operation(made, "a", S, "enqueue", "queue", 1, 1)
    _operation(made, "a", taken_s * S, "dequeue", "queue", None, 1)
    _operation(made, "a", 45 * S, "dequeue", "queue")
    assert check(_judged(_ended(made), tmp_path), KEPT).result == result


@pytest.mark.parametrize(
    ("missing", "lasts_ms", "result"),
    [(0, 1, "pass"), (5, 1, "unknown"), (5, 1000, "pass"), (11, 1, "fail")],
)
def test_dequeues_that_raise_at_once_during_an_outage_do_not_turn_a_loss_into_a_pass(
    tmp_path, missing, lasts_ms, result
):
    """Ten dequeues are unknown. One that timed out may have been executed later."""
    made = Sample(record_of("queue", [KEPT]))
    for value in range(20):
        _operation(made, "a", S + value * MS, "enqueue", "queue", value, value)
        if value >= missing:
            _operation(made, "a", 10 * S + value * MS, "dequeue", "queue", None, value)
    for number in range(10):
        call = Event(1000 + number, "invoke", "dequeue", "queue", None, 5 * S + number, member="a")
        made.history += [call, msgspec.structs.replace(call, type="info", time=call.time + lasts_ms * MS)]
    _operation(made, "a", 45 * S, "dequeue", "queue")
    assert check(_judged(_ended(made), tmp_path), KEPT).result == result


@pytest.mark.slow
@pytest.mark.parametrize(("successor", "failover_ms"), [("store-1", 1504), ("store-0", None)])
def test_a_failover_is_the_gap_in_the_writes_that_lasted(tmp_path, successor, failover_ms):
    """The old leader goes on acknowledging from 6 s to 7.5 s, and these writes are lost."""
    made = Sample(record_of("set", [KEPT]))
    _killed(made, 6 * S)
    made.say("LeaderElected", 0, subject="store-0")
    made.say("LeaderLost", 7 * S, subject="store-0")
    made.say("LeaderElected", 7900 * MS, subject=successor)
    for value in range(2500):
        _write(made, f"store-{value % 2}", value * 4 * MS, value)
    for second in (21, 45):
        _read(made, "store-0", second * S, [*range(1500), *range(1875, 2500)])
    assert _judged(_ended(made), tmp_path).failover_ms == failover_ms


@pytest.mark.parametrize(
    ("reader", "last_key", "result"),
    [("a", "lost", "fail"), ("b", "lost", "unknown"), ("a", "other", "unknown"), ("a", None, "unknown")],
    ids=["confirmed", "only a copy answers", "not read again", "no final reads"],
)
def test_a_register_is_lost_only_if_the_final_reads_confirm_it(tmp_path, reader, last_key, result):
    run = Sample(record_of("register", [KEPT]))
    _operation(run, "a", S, "write", "lost", "1", "1")
    _operation(run, reader, 21 * S, "read", "lost")
    if last_key:
        _operation(run, reader, 45 * S, "read", last_key)
        _ended(run)
    assert check(_judged(run, tmp_path), KEPT).result == result


def test_a_queue_without_final_reads_has_lost_nothing(tmp_path):
    run = Sample(record_of("queue", [KEPT]))
    _operation(run, "a", S, "enqueue", "queue", 1, 1)
    _operation(run, "a", 2 * S, "dequeue", "queue")
    assert check(_judged(run, tmp_path), KEPT).result == "unknown"


@pytest.mark.parametrize(("reader", "result"), [("a", "fail"), ("b", "unknown")])
def test_an_empty_set_proves_a_loss_only_at_the_member_that_took_the_writes(tmp_path, reader, result):
    run = _ended(_run("set", [(reader, 21, []), (reader, 45, [])]))
    assert check(_judged(run, tmp_path), KEPT).result == result


@pytest.mark.parametrize(("is_complete", "result"), [(True, "fail"), (False, "unknown")])
def test_a_value_is_unexpected_only_if_its_write_cannot_be_missing(tmp_path, is_complete, result):
    run = Sample(record_of("set", ["noUnexpectedValues"]))
    spec = run.record.spec
    run.change(history_complete=is_complete, spec=spec | {"load": spec["load"] | {"workers": 2}})
    _read(run, "a", 45 * S, [42])
    assert check(_judged(_ended(run), tmp_path), "noUnexpectedValues").result == result


@pytest.mark.parametrize(("value", "result"), [("1", "pass"), ("2", "unknown"), ("3", "fail")])
def test_reading_the_value_of_a_failed_cas_casts_doubt_on_the_client(tmp_path, value, result):
    run = Sample(record_of("register", ["linearizable"]))
    _operation(run, "a", S, "write", "k", "1", "1")
    _operation(run, "a", 2 * S, "cas", "k", ["1", "2"])
    run.history[-1].type = "fail"
    _operation(run, "a", 45 * S, "read", "k", None, value)
    assert check(_judged(_ended(run), tmp_path), "linearizable").result == result


@pytest.mark.parametrize(
    ("knows_leader", "outcome", "result"),
    [(True, "ok", "pass"), (False, "ok", "unknown"), (True, "info", "unknown"), (True, None, "unknown")],
)
def test_a_failover_needs_an_earlier_leader_and_a_later_write(tmp_path, knows_leader, outcome, result):
    run = Sample(record_of("set"))
    run.change(spec=run.record.spec | {"expect": [{"check": "failover", "atMost": "5s"}]})
    _killed(run, 6 * S)
    if knows_leader:
        run.say("LeaderElected", 0, subject="store-0")
    run.say("LeaderElected", 7 * S, subject="store-1")
    for value in range(500):
        _write(run, "store-0", 4 * S + value * 4 * MS, value)
    if outcome:
        _write(run, "store-1", 7 * S, 500)
        run.history[-1].type = outcome
    _read(run, "store-1", 45 * S, range(501 if outcome == "ok" else 500))
    verdict = _judged(_ended(run), tmp_path)
    assert check(verdict, "failover").result == result
    assert (verdict.failover_ms is not None) == (result == "pass")
