"""The general checks state their damage with its size, and the recount confirms each number."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.contract.clocks import Stamp
from faultlab.contract.run import CheckRecord
from faultlab.history import Event
from faultlab_operator.systems.damage import MAX_ONSETS, sample_onsets

from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.operator.judge.sample import MS, SPEC, S, Sample, at
from tests.unit.operator.judge.short_run import recounted, short_run

PAUSE = {"action": "pause", "does": "pauses demo-4", "onsets": {"demo-4": at(S)}}
Step = tuple[Any, ...]
"""The function, the key, the value that is written or read, and optionally further fields of the answer."""


def run_of(*steps: Step) -> Sample:
    """Returns a run in which one client makes the given operations during the fault, one every 100 ms from
    1.5 s on.
    """
    made = short_run(**PAUSE)
    made.history.clear()
    for number, (f, key, value, *more) in enumerate(steps):
        asked = None if f in ("read", "incr") else value
        call = Event(0, "invoke", f, key, asked, 1500 * MS + number * 100 * MS, member="demo-0")
        answer = {"type": "ok", "value": value, "time": call.time + MS} | (more[0] if more else {})
        made.history += [call, replace(call, **answer)]
    return made


def record_of(made: Sample, entry: dict[str, str], folder: Path) -> CheckRecord:
    made.change(spec={**SPEC, "expect": [entry]})
    return recounted(made, folder).checks[0]


def figures(record: CheckRecord) -> dict[str, float]:
    return {figure.name: figure.value for figure in record.figures}


DELETES_UNDONE = [
    *((f, key, value) for key in "ab" for f, value in (("write", "1"), ("delete", None))),
    ("write", "c", "1"),
    ("read", "a", "1"),
    ("read", "b", "1"),
    ("read", "c", None),
]
OVERWRITTEN = [("write", "a", "1"), ("write", "a", "2"), ("write", "a", "3"), ("read", "a", "2")]
COUNTED = [("incr", "n", 1), ("incr", "n", 2), ("incr", "n", 3)]
OWN_WRITE_MISSED = [("append", "l", "1,"), ("read", "l", None), ("read", "l", None), ("read", "l", "1,")]
BACK_BY_VERSION = [
    (f, "a", str(version), {"version": version})
    for f, version in (("write", 1), ("write", 2), ("read", 2), ("read", 1), ("read", 1), ("read", 2))
]
DIVERGED = [
    ("write", "a", "1"),
    *(("read", "other", None) for _ in range(26)),
    ("read", "a", "1"),
    ("read", "a", None, {"member": "demo-1"}),
]


@pytest.mark.parametrize(
    ("check", "steps", "clause", "stated"),
    [
        (
            "acknowledgedWritesKept",
            DELETES_UNDONE,
            Mentioning(2, "deletes", "1 write", "lost", absent="at least"),
            {"deletesLost": 2, "writesLost": 1},
        ),
        ("acknowledgedWritesKept", OVERWRITTEN, Mentioning("at least 1", "write", "lost"), {"writesLost": 1}),
        (
            "acknowledgedWritesKept",
            [*COUNTED, ("read", "n", "1")],
            "2 acknowledged increments were lost",
            {"incrementsLost": 2},
        ),
        (
            "freshReads",
            DELETES_UNDONE,
            Mentioning("3 reads", "out of date", "399 ms"),
            {"staleReads": 3, "stalestRead": 399},
        ),
        ("linearizable", OVERWRITTEN, Mentioning("at least 1", "inconsistent", "key a"), {}),
        (
            "readYourWrites",
            OWN_WRITE_MISSED,
            Mentioning("at least 2 reads", "own write"),
            {"ownWritesMissed": 2},
        ),
        ("monotonicReads", BACK_BY_VERSION, Mentioning("at least 2 reads", "older"), {"ownReadsUndone": 2}),
        ("causal", OWN_WRITE_MISSED, Mentioning("at least 1 client", "cause"), {}),
        ("eventual", DIVERGED, Mentioning("1 key", "different values"), {"keysDiverged": 1}),
        (
            "countedOnce",
            [*COUNTED, ("read", "n", "5")],
            "2 increments were counted twice",
            {"incrementsRepeated": 2},
        ),
        (
            "noForeignWrites",
            [("write", "a", "1"), ("read", "a", "x")],
            Mentioning("1 read", "no client", "wrote"),
            {"foreignReads": 1},
        ),
    ],
)
def test_a_violation_has_a_size(
    check: str, steps: list[Step], clause: Mentioning | str, stated: dict[str, float], tmp_path: Path
) -> None:
    record = record_of(run_of(*steps), {"check": check}, tmp_path)
    assert (record.damage.clause, figures(record)) == (clause, stated)


def test_a_session_guarantee_that_held_has_its_figure_for_comparisons(tmp_path: Path) -> None:
    made = run_of(("append", "l", "1,"), ("read", "l", "1,"))
    assert figures(record_of(made, {"check": "readYourWrites"}, tmp_path)) == {"ownWritesMissed": 0}


def test_a_write_that_was_dead_on_arrival_is_lost_although_a_later_one_covers_it(tmp_path: Path) -> None:
    versions = [("a", 9), ("a", 2), ("a", 10), ("b", 9), ("b", 3)]
    writes = [("write", key, str(version), {"version": version}) for key, version in versions]
    made = run_of(*writes, ("read", "a", "10"), ("read", "b", "9"))
    system = {"kind": "QuorumStore", "name": "demo"}
    manifest = {"kind": "QuorumStore", "metadata": {"name": "demo"}, "spec": {}}
    expect = [{"check": "acknowledgedWritesKept"}]
    made.change(spec={"systems": [manifest], "load": {"system": system}, "expect": expect})
    record = recounted(made, tmp_path).checks[0]
    assert_mentions(record.damage.clause, "at least 2", "writes", "lost")
    assert_mentions(record.message, "1 more", "on arrival")


def test_a_check_that_holds_counts_zero(tmp_path: Path) -> None:
    made = run_of(("write", "a", "1"), ("read", "a", "1"))
    record = record_of(made, {"check": "freshReads"}, tmp_path)
    assert (record.result, record.damage, figures(record)) == ("pass", None, {"staleReads": 0})


def test_the_message_of_a_cycle_names_only_its_last_step(tmp_path: Path) -> None:
    record = record_of(run_of(*OWN_WRITE_MISSED), {"check": "readYourWrites"}, tmp_path)
    assert_mentions(
        record.message,
        "own write missed",
        "#3 session 0",
        "demo-0",
        "l = null",
        "#1 session 0",
        '"1,"',
        "2 operations",
        absent="#2",
    )
    assert len(record.evidence["cycle"]) == 2


def test_members_events_give_the_damage_of_elections_and_invariants(tmp_path: Path) -> None:
    made = short_run(**PAUSE)
    for member in ("demo-1", "demo-2", "demo-3"):
        made.say("LeaderElected", 2 * S, subject=member, term=2 + (member == "demo-3"))
        made.say("Applied", 2 * S, subject=member, term=1, index=5, digest=member)
    made.say("InvariantViolated", 2 * S, subject="demo-1", detail="commit index went back")
    made.change(spec={**SPEC, "expect": [{"anomaly": "leaderDisrupted"}]})
    assert [record.damage.clause for record in recounted(made, tmp_path).checks] == [
        "3 new elections were needed",
        "1 term had two leaders",
        "members applied 3 different logs",
        Mentioning("1 member", "invariant"),
    ]


def test_events_that_are_stamped_before_their_cause_are_counted(tmp_path: Path) -> None:
    made = short_run(**PAUSE)
    made.say("Sent", 2 * S, subject="demo-0", clocks=Stamp("a", 1, {"a": 1}, at(2 * S)))
    for step in (1, 2):
        clocks = Stamp("b", 1 + step, {"a": 1, "b": step}, at(S + step * 100 * MS))
        made.say(f"Got{'Again' * step}", 2 * S + step * MS, subject="demo-1", clocks=clocks)
    record = record_of(made, {"anomaly": "timestampsMisordered"}, tmp_path)
    assert_mentions(record.damage.clause, "2 events", "900 ms", "earlier")


def test_a_slow_takeover_and_a_long_outage_are_stated_with_their_length(tmp_path: Path) -> None:
    made = short_run(**PAUSE)
    made.history.clear()
    for start_ms in (*range(0, 1000, 2), *range(1598, 3200, 2)):
        call = Event(0, "invoke", "write", "a", start_ms, start_ms * MS, member="demo-0")
        made.history += [call, replace(call, type="ok", time=call.time + MS, term=1 + (start_ms > 1000))]
    expect = [{"check": "failover", "atMost": "100ms"}, {"check": "unavailability", "atMost": "1s"}]
    made.change(spec={**SPEC, "expect": expect})
    failover, outage, *_ = recounted(made, tmp_path).checks
    assert (failover.damage.clause, failover.damage.size) == (Mentioning("failover", "600 ms"), 600)
    assert (outage.damage, outage.held) == (None, Mentioning("outage", "600 ms"))


@pytest.mark.parametrize(("bound", "result"), [("0.1", "fail"), ("0.6", "pass")])
def test_a_bound_is_reported_with_the_measured_value(bound: str, result: str, tmp_path: Path) -> None:
    made = short_run(fails=lambda call: call.time >= S and call.key == "a", **PAUSE)
    made.say("PhaseChanged", 4 * S, source="scenario", subject="FinalRead")
    record = record_of(made, {"check": "errorRate", "during": "fault", "atMost": bound}, tmp_path)
    assert (record.result, figures(record)) == (result, {"errorRate.fault": 0.5})
    assert_mentions(record.held or record.damage.clause, "50%", "failed", "during the fault")


def test_a_sample_of_very_many_onsets_keeps_their_proportions() -> None:
    sample = sample_onsets([None, *[2 * S] * MAX_ONSETS, *[S] * 3 * MAX_ONSETS])
    assert len(sample) == MAX_ONSETS
    assert sample.count(S) == 3 * sample.count(2 * S)
