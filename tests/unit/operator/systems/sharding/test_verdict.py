"""The checks and the report section of a ShardedStore's run, which are pure functions of its events."""

from collections.abc import Sequence
from itertools import count
from typing import Any

import msgspec
import pytest

from faultlab.contract.run import RunEvent
from faultlab.contract.sharding import Handover, LoadSample
from faultlab.history.operations import Operation
from faultlab_operator.judge.check_registry import SYSTEM_MEASURES, get_declaration
from faultlab_operator.judge.expectations import _check_measure_limit
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.runs.upgrade.events import add_facts
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.system_run import Ending

from tests.support.sentences import Mentioning, assert_mentions

SYSTEM = SYSTEMS["ShardedStore"]
S = 1_000_000_000
numbers = count(1)


def handover(
    kind: str,
    move: int,
    group: int,
    at: float,
    token_range: tuple[str, str | None] = ("00", "10"),
    **fields: Any,
) -> RunEvent:
    detail = msgspec.json.encode(Handover(move, group, group, (token_range,))).decode()
    time = f"2026-01-01T00:00:{at:09.6f}Z"
    return add_facts(
        RunEvent(
            fields.get("id", next(numbers)), time, "member", kind, "", subject=f"demo-{group}", detail=detail
        )
    )


def owners(*events: RunEvent) -> tuple[int, str | None]:
    looked_at, finding, *_ = get_declaration("singleOwner").by.run(events)
    return looked_at, None if finding is None else finding[0]


def test_tokens_that_are_given_before_they_are_taken_have_one_owner() -> None:
    assert owners(
        handover("Took", 0, 1, 0, ("00", None)),
        handover("Gave", 1, 1, 5),
        handover("Took", 1, 2, 5.01),
        handover("Gave", 2, 2, 9, ("05", "10")),
        handover("Took", 2, 1, 9.01, ("05", "10")),
        handover("Took", 2, 1, 9.5, ("05", "10")),  # whoever leads the group next says it again
    ) == (5, None)


@pytest.mark.parametrize(
    "events",
    [
        pytest.param(
            (handover("Took", 1, 2, 5), handover("Gave", 1, 1, 5.2)), id="taken before it was given"
        ),
        pytest.param(
            (handover("Gave", 1, 1, 5), handover("Took", 1, 2, 6), handover("Took", 1, 1, 6)),
            id="taken by one, and taken back by the other",
        ),
        pytest.param(
            (
                handover("Took", 0, 1, 1, ("00", None)),
                handover("Took", 4, 2, 5, ("0a", "0b")),
                handover("Gave", 5, 1, 8, ("00", None)),
            ),
            id="in the midst of another's time",
        ),
    ],
)
def test_tokens_that_two_groups_own_at_once_are_found(events: Sequence[RunEvent]) -> None:
    assert "owned twice" in str(owners(*events)[1])


def test_what_a_new_leader_reports_may_have_happened_before_it_led() -> None:
    """The first leader of group 1 gave the tokens away, and died before anybody heard of it."""

    def led(term: int, at: float) -> RunEvent:
        time = f"2026-01-01T00:00:{at:09.6f}Z"
        return add_facts(
            RunEvent(
                next(numbers), time, "member", "ShardLed", "", term=term, subject="demo-1", detail="group 1"
            )
        )

    before = led(2, 1), handover("Took", 1, 2, 5)
    assert owners(*before, led(3, 6), handover("Gave", 1, 1, 7)) == (2, None)
    assert owners(*before, handover("Gave", 1, 1, 7))[1], "it led all the time"


def test_who_leads_on_and_never_gives_a_token_still_owns_it() -> None:
    def make_event(kind: str, at: float, **fields: Any) -> RunEvent:
        time = f"2026-01-01T00:00:{at:09.6f}Z"
        return add_facts(
            RunEvent(next(numbers), time, "member", kind, "", subject="demo-1", incarnation="a", **fields)
        )

    taken = (
        make_event("ShardLed", 1, term=1, detail="group 1"),
        handover("Took", 0, 1, 1, ("00", None)),
        make_event("MoveBegun", 4, index=7),
        handover("Took", 7, 2, 5),
    )
    assert owners(*taken) == (2, None), "it may have died just then"
    assert owners(*taken, make_event("HotSpotGone", 6))[1]
    seen = msgspec.json.encode(LoadSample({"demo-1": 5.0}, {}, {})).decode()
    samples = [
        msgspec.structs.replace(make_event("LoadSeen", at, detail=seen), subject="demo-0", incarnation="b")
        for at in (6, 7, 8, 9)
    ]
    assert owners(*taken, *samples)[1], "another node knows its load"
    assert owners(*taken, *samples[:2])[1] is None, "which may be that of before"
    assert owners(*taken, handover("Gave", 7, 1, 4.9), make_event("LoadSeen", 6)) == (3, None)
    late = make_event("ShardLed", 4.5, term=2, detail="group 1")
    assert owners(*taken, late, make_event("LoadSeen", 6)) == (2, None), "who led before may have given it"


def test_a_token_that_comes_back_was_given_meanwhile() -> None:
    assert owners(
        handover("Took", 0, 1, 1),
        handover("Took", 1, 2, 3),
        handover("Gave", 2, 2, 5),
        handover("Took", 2, 1, 6),
        handover("Gave", 3, 1, 9),
    ) == (5, None)


def test_adjacent_ranges_do_not_overlap() -> None:
    assert owners(
        handover("Took", 0, 1, 1, ("00", "08")),
        handover("Took", 0, 2, 1, ("08", None)),
        handover("Gave", 3, 1, 8, ("00", "08")),
        handover("Gave", 4, 2, 9, ("08", None)),
    ) == (4, None)


def test_who_was_first_is_not_believed_where_clocks_and_hearing_differ() -> None:
    """The giver's clock is an hour ahead."""
    gave = handover("Gave", 1, 1, 50)
    assert owners(gave, handover("Took", 1, 2, 5)) == (2, None)


def test_a_node_that_died_before_it_could_tell_proves_nothing() -> None:
    assert owners(handover("Took", 1, 2, 5), handover("Took", 2, 3, 9), handover("Gave", 3, 3, 12)) == (
        3,
        None,
    )


def test_a_map_with_thousands_of_pieces_is_judged_at_once() -> None:
    slots = [f"{slot:04x}" for slot in range(16_384)]
    events = []
    for group in range(64):
        token_ranges = tuple(
            (slot, slots[number + 1]) for number, slot in enumerate(slots[:-1]) if number % 64 == group
        )
        detail = msgspec.json.encode(Handover(0, group, group, token_ranges)).decode()
        events.append(
            add_facts(RunEvent(group, f"2026-01-01T00:00:{group:02}Z", "member", "Took", "", detail=detail))
        )
    assert owners(*events) == (64, None)


def loaded(loads: Sequence[Sequence[float]], *decisions: tuple[float, str, str]) -> SystemRun:
    """Returns a run whose nodes had these loads, second by second."""
    events: list[RunEvent] = []
    for second, node_loads in enumerate(loads, 1):
        sample = LoadSample(
            {f"demo-{index}": load for index, load in enumerate(node_loads)},
            {f"shard {index + 1}": load for index, load in enumerate(node_loads)},
            {f"shard {index + 1}": f"demo-{index}" for index in range(len(node_loads))},
        )
        detail = msgspec.json.encode(sample).decode()
        event = RunEvent(second, "", "member", "LoadSeen", "", time_ns=second * S, detail=detail)
        events.append(add_facts(event))
    events += [
        add_facts(RunEvent(99, "", "member", kind, f"demo-0 {message}", round(at * S), "demo-0"))
        for at, kind, message in decisions
    ]
    operations = [
        Operation(at, 0, f, "a", None, None, "ok", round(at * S), round(at * S) + 1)
        for at, f in [(0, "write"), (20, "write"), (25, "read")]
    ]
    return SystemRun({}, (), (), (), events, operations)


HOT = [(900, 100, 100, 100)] * 10
COOL = [(330, 290, 290, 290)] * 10
LAST = [(5000, 0, 0, 0)] * 5
"""The final read, which is no load."""


def test_moves_after_the_load_are_not_counted():
    """Such a move may end while the run is being judged, so counting it would depend on a race."""
    run = loaded(HOT + COOL)
    for index, at_s in enumerate((10, 27)):
        run.events.append(
            RunEvent(100 + index, "", "member", "MoveDone", "", at_s * S, "demo-0", index=index)
        )
    figures = {figure.name: figure.value for figure in SYSTEM.display.report_section(run).figures}
    assert figures["shardMoves"] == 1


def test_balance_is_that_of_the_loads_last_seconds() -> None:
    value, message, *_ = SYSTEM_MEASURES["balanced"].by.take(loaded(HOT + COOL + LAST))
    assert value == pytest.approx(1.1)
    assert_mentions(message, "last 5 s", "demo-0", 330, "mean", "4 nodes", 300)
    assert SYSTEM_MEASURES["balanced"].by.take(loaded([]))[:2] == (None, "no node reported any load")


def test_a_sample_that_arrives_during_judging_does_not_change_the_balance() -> None:
    take = SYSTEM_MEASURES["balanced"].by.take
    run = loaded([*HOT, *COOL[:-1], HOT[0]])
    assert take(run).number > 1.4
    assert take(run._replace(recorded_count=19)).number == pytest.approx(1.1)


def test_the_final_read_makes_no_hot_spots() -> None:
    found = (23.0, "HotSpotFound", "finds a hot range, shard 1: the busiest node has 4.0 times the mean")
    section = SYSTEM.display.report_section(loaded(COOL + COOL + LAST, found))
    assert section.timed == ()
    assert max(value or 0 for row in section.heat_maps[0].rows for value in row.values) == 330
    assert section.heat_maps[0].marks == ()


def test_what_was_refused_counts_in_the_loads_last_seconds() -> None:
    def ended(at: float, f: str, error: str | None = None) -> Operation:
        outcome = "fail" if error else "ok"
        return Operation(round(at * 10), 0, f, "a", None, None, outcome, round(at * S), None, error=error)

    busy = "BUSY demo-1 is at its capacity of 150 operations a second"
    early = [ended(at / 10, "read", busy) for at in range(100)]
    load = [ended(16, "read", busy), ended(17, "read"), ended(18, "write", "NOTLEADER"), ended(20, "write")]
    final_read = [ended(21, "read")] * 5
    run = loaded([])._replace(operations=early + load + final_read)
    measured = SYSTEM_MEASURES["refused"].by.take(run)
    assert_mentions(measured.damage.clause, "25%", "refused", "capacity")
    assert measured[:2] == (0.25, Mentioning("last 5 s", "1 of 4", "refused"))
    in_a_phase = SYSTEM_MEASURES["refused"].by.take(run._replace(ending=Ending(9 * S, "rush")))
    assert (in_a_phase.number, in_a_phase.damage.clause) == (1, Mentioning("rush", "100%"))


@pytest.mark.parametrize(
    ("spec", "setting"),
    [
        ({}, ""),
        ({"readReplicas": 1, "mitigator": {"mode": "act", "allow": ["readReplicas"]}}, ""),
        ({"mitigator": {"mode": "observe", "cacheMode": "ttl"}}, ""),
        ({"mitigator": {"mode": "act"}}, ""),
        ({"mitigator": {"mode": "act", "cacheMode": "lease", "staleReads": "5s"}}, ""),
        ({"mitigator": {"mode": "act", "cacheMode": "ttl"}}, "mitigator.cacheMode: ttl"),
        ({"mitigator": {"mode": "act", "cacheMode": "ttl", "allow": ["cache"]}}, "mitigator.cacheMode: ttl"),
        ({"mitigator": {"mode": "act", "cacheMode": "ttl", "allow": ["move", "split"]}}, ""),
    ],
)
def test_reads_may_be_late_only_where_a_setting_allows_it(spec: dict[str, Any], setting: str) -> None:
    assert SYSTEM.checks.weak_reads(spec) == setting


def test_a_run_reports_how_the_load_lay_before_and_after_and_what_was_done() -> None:
    cured = (
        9.2,
        "CureApplied",
        "decides: shard 1 is split, as one half of its keys takes as much as the other",
    )
    section = SYSTEM.display.report_section(
        loaded(
            HOT + COOL,
            (8.0, "HotSpotFound", "finds a hot node, demo-2: the busiest has 3.0 times the mean load."),
            cured,
        )
    )
    nodes, shards = section.tables
    assert nodes.rows[0] == ("demo-0", "900", "330", "0", "0", "1", "1")
    assert nodes.rows[-1] == ("max/mean", "3.00", "1.10", "", "", "", "")
    assert shards.rows[0] == ("shard 1", "900", "330")
    assert len(section.heat_maps) == 1
    assert section.headline == (
        Mentioning("9.2 s", "Shard 1", "split", "half"),
        Mentioning("3.0 times", "first", "1.1 times", "end"),
    )
    assert {figure.name: round(figure.value, 2) for figure in section.figures} == {
        "imbalanceBefore": 3.0,
        "imbalanceAfter": 1.1,
        "shardMoves": 0,
    }
    idle = SYSTEM.display.report_section(loaded([]))
    assert idle.parts == idle.heat_maps == idle.tables == idle.timed == idle.headline == ()
    assert idle.story == (Mentioning("own leader", "directory"),)


@pytest.mark.parametrize(("share", "shown"), [(0.053, "0.053"), (0.0504, "0.0504"), (0.2, "0.20")])
def test_a_number_beyond_its_bound_is_not_rounded_down_to_the_bound(share: float, shown: str) -> None:
    record = _check_measure_limit(
        ExpectEntry(check="refused", at_most="0.05"), [Measurement(share, "measured")]
    )
    assert record.result == "fail"
    assert f" {shown};" in record.message
