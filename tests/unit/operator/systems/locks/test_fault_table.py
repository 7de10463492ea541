"""The table of faults by locks, from a scripted history and the events of a real guard."""

from collections.abc import Sequence
from random import Random
from typing import Any

import pytest

from faultlab.contract.run import FaultRecord, LockCell
from faultlab.history.gaps import TimedGap
from faultlab.history.operations import pair_events
from faultlab_operator.common.times import format_wall_ns
from faultlab_operator.faults.contract import Members
from faultlab_operator.faults.roles import members_of
from faultlab_operator.faults.selectors import Side
from faultlab_operator.systems.contract import ReportSection, SystemRun
from faultlab_operator.systems.locks.fault_table import build_fault_table
from faultlab_operator.systems.locks.members import build_placements
from faultlab_operator.systems.locks.report_section import build_report_section
from faultlab_operator.systems.locks.resource import Backend

from tests.support.sentences import assert_mentions
from tests.unit.operator.systems.locks.test_report_section import MS, Script

HOLDER = "locks-redlock-holder"
END_MS = 40_000
Fault = tuple[str, int, int]
"""A title, and the fault's start and end in ms."""


def build_script() -> Script:
    """A holder outlasts its lease from 1 s on, and there are two holders at 21 s."""
    script = Script()
    script.hold("holder/0-1", 1000, 9000)
    script.hold("holder/0-2", 20_100, 22_000)
    for at_ms in range(7000, END_MS + 1, 500):
        script.hold(f"clients/0-{at_ms}", at_ms, at_ms + 20)
    return script


def build_section(
    script: Script, faults: Sequence[Fault], target: str = HOLDER, **fields: Any
) -> ReportSection:
    records = []
    for index, (_, start_ms, end_ms) in enumerate(faults):
        began, healed = format_wall_ns(start_ms * MS), format_wall_ns(end_ms * MS)
        records.append(
            FaultRecord(f"f{index}", "", began, began, healed, healed, (target,), does=f"does {index}")
        )
    run = SystemRun(
        {"backends": [{"type": "redlock"}]},
        ("redlock",),
        (),
        [(start_ms * MS, end_ms * MS) for _, start_ms, end_ms in faults],
        script.events(),
        pair_events(sorted(script.history, key=lambda event: event.time)),
        fault_records=records,
        name="locks",
        timeline=[(title, f"f{index}") for index, (title, *_) in enumerate(faults)],
    )
    return build_report_section(run._replace(**fields))


def get_cells(section: ReportSection) -> tuple[LockCell, ...]:
    assert section.parts[0].lock is not None
    return section.parts[0].lock.faults


ROWS = [
    ("paused", 1000, 9000),
    ("forgets", 20_000, 25_000),
    ("", 20_500, 21_000),
    ("minority", 30_000, 35_000),
]


def test_each_row_has_only_what_happened_in_its_own_time() -> None:
    section = build_section(build_script(), ROWS)
    assert get_cells(section) == (
        LockCell("paused", "tested", late_writes_accepted=1, unavailable_ms=6000),
        LockCell("forgets", "tested", overlaps=3, late_writes_accepted=1),
        LockCell("minority", "tested"),
    )
    (table,) = section.tables
    assert (table.is_main, table.heads) == (True, ("fault", "redlock"))
    assert_mentions(table.rows[0][1], "one holder", "accepted", "6.0 s")
    assert_mentions(table.rows[1][1], "two holders")


def test_without_titles_overlapping_faults_share_a_row_and_one_group_is_no_table() -> None:
    untitled = [("", start_ms, end_ms) for _, start_ms, end_ms in ROWS]
    section = build_section(build_script(), untitled)
    assert [cell.fault for cell in get_cells(section)] == ["does 0", "does 1", "does 3"]
    assert (section.tables[0].is_main, section.tables[0].notes) == (False, ())
    assert build_section(build_script(), untitled[1:3]).tables == ()


@pytest.mark.parametrize(
    ("faults", "fields"),
    [
        ([("row", 30_000, 31_000), ("", 32_000, 33_000)], {}),
        ([("row", 30_000, 31_000)], {"timeline": [("row", "f0"), ("", "never injected")]}),
        ([], {"timeline": [("row", "never injected")]}),
        ([("row", 30_000, 31_000)], {"gaps": [TimedGap(HOLDER, 35_000 * MS)]}),
    ],
    ids=["the faults did not meet", "one fault is missing", "all are missing", "a gap in the history"],
)
def test_a_row_that_was_not_staged_whole_clears_no_lock(faults: list[Fault], fields: dict[str, Any]) -> None:
    section = build_section(build_script(), faults, **fields)
    assert [cell.state for cell in get_cells(section)] == ["notTested"]
    assert section.unstaged == (() if "gaps" in fields else ("row",))
    assert "one holder" not in section.tables[0].rows[0][1]


def test_a_run_whose_clients_never_began_has_no_table() -> None:
    assert build_section(Script(), [], timeline=[("row", "never injected")]).tables == ()


def test_a_fault_on_another_lock_does_not_count_for_this_one() -> None:
    section = build_section(build_script(), ROWS[3:], target="locks-etcd-2")
    assert [cell.state for cell in get_cells(section)] == ["notHit"]


def test_a_lock_that_nobody_gets_again_has_not_recovered() -> None:
    script = Script()
    script.hold("holder/0-1", 1000, 1020)
    script.call("clients", "acquire", None, (2000, 14_000), "fail")
    script.call("clients", "acquire", None, (15_000, 16_000), "fail")
    (cell,) = get_cells(build_section(script, [("killed", 1500, 3000)]))
    assert (cell.recovered, round(cell.unavailable_ms)) == (False, 13_500)


REFUSED = LockCell("", "tested", late_writes_refused=1)


@pytest.mark.parametrize(
    ("cells", "words"),
    [
        ([REFUSED], ("one holder at a time", "token", "row 1")),
        ([REFUSED, LockCell("", "tested", overlaps=1)], ("only data", "two holders in row 2")),
        ([REFUSED, LockCell("", "tested", late_writes_accepted=1)], ("done twice", "accepted in row 2")),
        ([REFUSED, LockCell("", "notTested")], ("not shown", "not tested in row 2")),
        ([LockCell("", "tested")], ("not shown", "no late write")),
        ([REFUSED, LockCell("", "tested", recovered=False)], ("never available", "row 2")),
    ],
)
def test_what_a_lock_is_safe_for_follows_from_its_cells(
    cells: list[LockCell], words: tuple[str, ...]
) -> None:
    (sentence,) = build_fault_table({"mine": cells}, is_main=True).notes
    assert_mentions(sentence, "mine", *words)


@pytest.mark.parametrize(
    ("role", "expected"),
    [
        ("majority", "redis-0 redlock-0 redlock-1 redlock-2 etcd-0 etcd-1"),
        ("minority", "redlock-3 redlock-4 etcd-2"),
        ("firstServer", "redis-0 redlock-0 etcd-0"),
    ],
)
def test_a_role_chooses_among_the_servers_of_each_lock(role: str, expected: str) -> None:
    places = build_placements("x", [Backend(type="redis"), Backend(type="redlock"), Backend(type="etcd")])
    chosen = members_of(Side(role=role), Members(tuple(places), None, places), Random(1))
    assert chosen == [f"x-{name}" for name in expected.split()]
