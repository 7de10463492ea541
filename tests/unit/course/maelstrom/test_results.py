"""What a run's verdict and report have beside the explanation: lost values, totals and latencies."""

import json
import re
from datetime import UTC, datetime
from random import Random

import pytest
from broadcast import Flood
from node import Node

from faultlab_course.cli.maelstrom import tables
from faultlab_course.cli.maelstrom.arguments import Job
from faultlab_course.cli.maelstrom.document import build_verdict
from faultlab_course.cli.maelstrom.files import JudgedRun, write_files
from faultlab_course.cli.maelstrom.latency import MAX_MARKS, draw_latency_charts
from faultlab_course.maelstrom.judge.scene import build_scene
from faultlab_course.maelstrom.judge.verdict import judge
from faultlab_course.maelstrom.router import journal
from faultlab_operator.report.time_axis import Band, TimeAxis

from tests.unit.course.maelstrom.staged import did, short
from tests.unit.course.maelstrom.virtual import recorded

CUT = short("broadcast", 3, nemesis=("partition",), topology="line", time_limit=4)
AXIS = TimeAxis(0, 10, (Band(4, 6, "n0 is paused"),), ())


def stored(record, folder):
    """Returns a failed run's verdict.json and its report."""
    judgement = judge(record)
    scene = build_scene(record, judgement.decisive)
    made = tables.build_tables(record, judgement, scene)
    verdict = build_verdict(
        Job("name", "Title", [], [], [], []), record, judgement, scene, made, datetime.now(UTC)
    )
    write_files(JudgedRun(record, judgement, scene, verdict, made, "again"), folder)
    return json.loads((folder / "verdict.json").read_text()), (folder / "report.html").read_text()


def check(verdict, name):
    return next(result for result in verdict["checks"] if result["name"] == name)


def test_all_lost_values_are_stored_and_shown_by_node(tmp_path):
    record = recorded(Flood, CUT)
    verdict, report = stored(record, tmp_path)
    added = {operation.value for operation in record.get_operations("broadcast")}
    lost = {
        node: sorted(added - set(reads[0].result))
        for node, reads in record.get_final_operations("read").items()
    }
    assert check(verdict, "nothingLost")["evidence"]["lost"] == lost
    for node, values in lost.items():
        (text,) = re.findall(rf"<td>{node}</td><td>{len(values)}</td><td>(.*?)</td>", report)
        ends = [[int(end) for end in part.split("..")] for part in text.split(", ")]
        assert [value for pair in ends for value in range(pair[0], pair[-1] + 1)] == values


def test_a_table_of_very_many_lost_values_is_cut_but_the_evidence_is_not(tmp_path, monkeypatch):
    monkeypatch.setattr(tables, "MAX_CELL_LENGTH", 5)
    verdict, report = stored(recorded(Flood, CUT), tmp_path)
    assert "(verdict.json has all)" in report
    assert max(map(len, check(verdict, "nothingLost")["evidence"]["lost"].values())) > 5


def test_the_totals_count_every_message_even_after_the_journal_is_full(tmp_path, monkeypatch):
    messages = recorded(Flood, CUT).journal.messages
    clients = [message for message in messages if "c" in (message.origin[0], message.dest[0])]
    servers, dropped = len(messages) - len(clients), sum(message.dropped for message in messages)
    assert dropped
    monkeypatch.setattr(journal, "MAX_MESSAGES", 20)
    verdict, report = stored(recorded(Flood, CUT), tmp_path)
    assert {figure["name"]: figure["value"] for figure in check(verdict, "protocol")["figures"]} == {
        "clientMessagesSent": len(clients),
        "clientMessagesReceived": len(clients),
        "serverMessagesSent": servers,
        "serverMessagesReceived": servers - dropped,
    }
    assert f"<td>all</td><td>{len(messages)}</td><td>{len(messages) - dropped}</td>" in report


def test_operations_are_counted_alike_everywhere(tmp_path):
    record = recorded(type("Mute", (Node,), {"on_echo": lambda *_: None}), short("echo"))
    verdict, _ = stored(record, tmp_path)
    assert " got 4 operations " in verdict["story"][0]
    assert "of 4, the first" in check(verdict, "answers")["message"]
    assert verdict["tables"][-1]["rows"][-1] == ["all", "6", "6", "1.5"]


def marks(drawing, outcome):
    path = re.search(rf'<path d="([^"]*)"[^>]*var\(--{outcome}\)', drawing)
    return [(float(x), float(y)) for x, y in re.findall(r"M([\d.]+) ([\d.]+)", path[1] if path else "")]


def test_the_report_plots_each_operation_under_the_faults(tmp_path):
    record = recorded(Flood, CUT)
    section = stored(record, tmp_path)[1].partition('id="latency"')[2].partition("</section>")[0]
    _, *charts = section.split("<h3>")
    assert [len(marks(chart, "ok")) for chart in charts] == [
        len(record.get_operations(f)) for f in ("broadcast", "read")
    ]
    assert all('<rect class="band"' in chart for chart in charts)


def test_an_operation_is_drawn_at_its_start_and_at_its_latency_on_a_logarithmic_scale():
    operations = [
        did(0, "read", took=0.001),
        did(5, "read", took=0.01),
        did(8, "read", took=1, outcome="fail"),
    ]
    (chart,) = draw_latency_charts(AXIS, operations)
    heights = {
        label: float(y) - 4 for y, label in re.findall(r'y="([\d.]+)"[^>]*>([\d.]+ m?s)<', chart.drawing)
    }
    assert list(heights) == ["1 ms", "10 ms", "100 ms", "1 s"]
    drawn = marks(chart.drawing, "ok") + marks(chart.drawing, "fail")
    for point, at_s, label in zip(drawn, (0, 5, 8), ("1 ms", "10 ms", "1 s"), strict=True):
        assert point == pytest.approx((AXIS.x(at_s), heights[label]), abs=0.1)
    assert (chart.total, chart.succeeded, chart.quantiles_ms) == (3, 2, pytest.approx((1, 10, 10)))


def test_very_many_operations_share_marks_but_a_lone_slow_one_keeps_its_own():
    rng = Random(1)
    operations = [did(rng.uniform(0, 10), "read", took=rng.uniform(0.001, 0.1)) for _ in range(30_000)]
    (chart,) = draw_latency_charts(AXIS, [did(3, "read", took=4), *operations])
    drawn = marks(chart.drawing, "ok")
    assert MAX_MARKS / 3 < len(drawn) <= MAX_MARKS
    assert min(drawn, key=lambda point: point[1])[0] == pytest.approx(AXIS.x(3), abs=0.1)
