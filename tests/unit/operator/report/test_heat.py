"""Heat maps: true to what a store's nodes reported, bounded, and readable in a report and in a terminal."""

import re
import time
from io import StringIO
from pathlib import Path

import msgspec
import pytest
from rich.console import Console

from faultlab.contract.run import HeatMap, HeatMark, HeatRow, RunEvent
from faultlab_cli.runs.summary import print_heat
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.report import comparison
from faultlab_operator.report.heat import draw_heat_map
from faultlab_operator.report.page import render_report
from faultlab_operator.report.time_axis import TimeAxis
from faultlab_operator.runs.upgrade.events import add_facts
from faultlab_operator.systems.sharding.heat import MAX_COLUMNS, MAX_MARKS, MAX_SHARDS, build_heat_map

from tests.support.comparison import render_comparison
from tests.unit.operator.judge.sample import sample
from tests.unit.operator.report.hot_store import S, hot_store


def made(events: list[RunEvent]) -> HeatMap:
    heat = build_heat_map(events)
    assert heat is not None
    return heat


def drawn(heat: HeatMap, time_axis: TimeAxis, top: float) -> str:
    """Returns the drawing for a wide screen."""
    return str(draw_heat_map(heat, time_axis, top)).partition("for-phone")[0]


def values(heat: HeatMap) -> dict[str, tuple[float | None, ...]]:
    return {row.name: row.values for row in heat.rows}


def test_there_is_a_column_for_each_second_although_samples_come_late() -> None:
    heat = made(hot_store(mitigated=False))
    assert heat.column_ns == S
    assert heat.start_ns == pytest.approx(0, abs=S / 50)
    hot = values(heat)["store-3"]
    assert len(hot) == 26
    assert [value > 280 for value in hot] == [second >= 8 for second in range(1, 27)]
    assert None not in hot


def test_what_was_not_reported_is_not_known_and_what_was_not_there_neither() -> None:
    events = [event for event in hot_store(mitigated=True) if not 15 * S < (event.time_ns or 0) < 19 * S]
    rows = values(made(events))
    assert [column for column, value in enumerate(rows["store-0"]) if value is None] == [15, 16, 17]
    assert rows["shard 16"][:12] == (None,) * 12
    assert None not in rows["shard 16"][12:14]


def test_rows_are_in_the_order_of_their_numbers_and_the_coolest_of_many_shards_share_one() -> None:
    few = list(values(made(hot_store(mitigated=False, shards=12))))
    assert few == [f"store-{node}" for node in range(4)] + [f"shard {number}" for number in range(12)]
    many = made(hot_store(mitigated=False, shards=64))
    shards = [row for row in many.rows if row.group == "shards"]
    assert len(shards) == MAX_SHARDS
    assert shards[-1].name == "49 others"
    assert "shard 3" in values(many)


def test_an_hour_is_no_wider_than_a_minute() -> None:
    heat = made(hot_store(mitigated=False, shards=4, until_s=3600, hot_from_s=1800))
    assert heat.column_ns == 31 * S  # it took 3640 s, as each sample came a little late
    hot = values(heat)["store-3"]
    assert MAX_COLUMNS - 3 < len(hot) <= MAX_COLUMNS
    assert hot[0] == pytest.approx(152, abs=1)
    assert hot[-1] == 300


def test_decisions_are_marked_where_they_were_made_and_only_the_most_significant_of_many() -> None:
    events = hot_store(mitigated=True)
    assert [(mark.time_ns // S, mark.row, mark.message[:11]) for mark in made(events).marks] == [
        (10, "shard 3", "Found shard"),
        (11, "shard 3", "Split shard"),
        (13, "shard 3", "The split o"),
    ]
    moves = [
        add_facts(
            RunEvent(
                900 + at, "", "member", "MoveDone", f"store-0 says that move {at} is done", at * S, "store-0"
            )
        )
        for at in range(1, 26)
    ]
    marks = made([*moves, *events]).marks
    assert len(marks) == MAX_MARKS
    assert {"Found shard", "Split shard"} <= {mark.message[:11] for mark in marks}


def test_nothing_is_shown_of_a_store_that_reported_nothing() -> None:
    assert build_heat_map([event for event in hot_store(mitigated=True) if event.type != "LoadSeen"]) is None


@pytest.mark.slow
def test_a_report_has_the_map_with_its_decisions_and_a_comparison_has_both_in_the_same_colours(
    tmp_path: Path,
) -> None:
    both = []
    for mitigated in (False, True):
        run = load_run(sample().write(tmp_path))
        verdict = msgspec.structs.replace(
            judge(run, run_faultlab_checker, time.monotonic() + 20),
            heat_maps=(made(hot_store(mitigated=mitigated)),),
            served=0.95 if mitigated else None,
        )
        both.append(comparison.JudgedRun(run, verdict))
    page = render_report(both[1].run, both[1].verdict)
    assert page.count("<h2>Load of nodes and shards</h2>") == page.count(" data-heat=") / 2 == 1
    assert "<li>11.0 s: Split shard 3 at key k000120" in page
    assert "95%" in page
    compared = render_comparison(*both)
    assert compared.count(" data-heat=") == 2 * 2  # Each is also drawn for a phone.
    assert compared.count("300 operations/s</span>") == 1
    assert "there was capacity for all" in compared
    assert "Load of nodes" not in render_report(both[0].run, msgspec.structs.replace(verdict, heat_maps=()))


HEAT = HeatMap(
    "Load <b>", "", "operations/s", 0, S,
    (HeatRow("<i>", "g", (0.0, 10.0, 100.0, None)), HeatRow("low", "g", (None, 100.0, 100.0, 5.0)),
     HeatRow("other", "h", (1.0, 1.0, 1.0, 1.0))),
    (HeatMark(2 * S, "<u>", "low"), HeatMark(2 * S, "at once", "low"), HeatMark(9 * S, "later")),
)  # fmt: skip


def test_cells_of_one_colour_are_one_and_lie_where_their_time_is() -> None:
    frame = TimeAxis(0.0, 4.0, (), (), left=102)
    svg = drawn(HEAT, frame, 100.0)
    cells = re.findall(r'class="(h\d)" d="M([\d.]+) \d+H([\d.]+)', svg)
    assert cells == [
        ("h0", "102.0", "352.0"), ("h1", "352.0", "602.0"), ("h8", "602.0", "852.0"),
        ("h8", "352.0", "852.0"), ("h1", "852.0", "1102.0"), ("h1", "102.0", "1102.0"),
    ]  # fmt: skip
    assert not re.search("<[biu]>", svg)
    first, second = (float(x) for x in re.findall(r'<circle cx="([\d.]+)"', svg))
    assert second - first > 15


def test_a_terminal_shows_the_first_group_in_blocks_and_nothing_where_it_is_too_narrow() -> None:
    out = StringIO()
    print_heat(Console(file=out, width=80), HEAT)
    lines = [line.rstrip() for line in out.getvalue().splitlines()]
    assert lines[1:4] == ["  <i>  ·▁█", "  low   ██▁", "         ▲"]
    assert "other" not in out.getvalue()
    wide = made(hot_store(mitigated=True, until_s=100))
    columns = len(wide.rows[0].values)
    for width, rows in ((200, columns), (60, 47), (20, 0)):
        out = StringIO()
        print_heat(Console(file=out, width=width), wide)
        found = [line for line in out.getvalue().splitlines() if line.startswith("  store-3  ")]
        assert [len(line) - 11 for line in found] == ([rows] if rows else [])


def test_a_mitigated_store_looks_calm_although_it_serves_more_and_a_shard_stays_popular() -> None:
    rows = [HeatRow(f"n{at}", "nodes", (12.0 if at else 100.0, 85.0)) for at in range(4)]
    heat = HeatMap("Load", "", "operations/s", 0, S, (*rows, HeatRow("shard 1", "shards", (90.0, 240.0))))
    svg = drawn(heat, TimeAxis(0.0, 2.0, (), (), left=102), heat.greatest)
    assert re.findall(r'class="(h[2-8])" d="M([\d.]+) \d+H([\d.]+)', svg) == [("h8", "102.0", "602.0")]
    out = StringIO()
    print_heat(Console(file=out, width=80), heat)
    assert out.getvalue().splitlines()[1:3] == ["  n0  █▁", "  n1  ▁▁"]
