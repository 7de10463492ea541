"""The report: true to the run, whole in one file, and safe to open."""

import re
import time
from html.parser import HTMLParser
from importlib.resources import files
from pathlib import Path

import msgspec
import pytest

from faultlab.history.events import Event
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import load_run, pair_operations
from faultlab_operator.judge.verdict import judge
from faultlab_operator.judge_run import main
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.report.page import SCRIPT, render_report
from faultlab_operator.report.series import BUCKET_MS, bucket_operations, build_role_lanes
from faultlab_operator.report.svg import LinearScale, compute_ticks

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import CUT_AT, MEMBERS, MS, S, Sample, sample
from tests.unit.operator.judge.split_brain import split_brain


def rendered(made: Sample, directory: Path) -> str:
    run = load_run(made.write(directory))
    verdict = judge(run, run_faultlab_checker, time.monotonic() + 20)
    return render_report(run, verdict, build_replay(directory, verdict).changes)


class Tags(HTMLParser):
    """All attributes that could fetch something, and whether tags close in order."""

    def __init__(self) -> None:
        super().__init__()
        self.links: list[str] = []
        self.open: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.links += [
            value or "" for name, value in attrs if name in ("src", "href", "srcset", "xlink:href")
        ]
        if tag not in ("meta", "input", "br", "line", "rect", "path", "link"):
            self.open.append(tag)

    def handle_startendtag(self, _tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.links += [value or "" for name, value in attrs if name in ("src", "href")]

    def handle_endtag(self, tag: str) -> None:
        if tag in ("line", "rect", "path"):
            return
        assert self.open.pop() == tag


def test_only_the_summary_tells_the_story_until_the_reader_unfolds_more(tmp_path: Path) -> None:
    page = rendered(sample(), tmp_path)
    folded = re.findall(r'<details class="card fold paper">(.*?)\n</details>', page, re.S)
    assert len(folded) == 1
    assert '<ol class="told">' in folded[0]


def test_a_report_begins_with_the_verdict_the_chart_the_checks_and_the_open_replay(tmp_path: Path) -> None:
    page = rendered(sample(), tmp_path)
    headings = re.findall(r"<h[12]>([^<]+)", page.partition('<p class="outcome">')[2])
    assert headings[:3] == ["Operations per second", "Checks", "Replay"]
    assert re.search(r"<details [^>]* open>\s*<summary><h2>Replay", page)


def test_the_failover_time_is_in_the_outcome_and_one_tile_only(tmp_path: Path) -> None:
    top = rendered(sample(), tmp_path).partition("<h2>Operations per second")[0]
    (failover,) = re.findall(r'data-figure="failover"><div class="value">([^<]+)', top)
    assert top.partition('<p class="outcome">')[2].count(failover) == 2


@pytest.mark.slow
def test_report_is_one_file_that_fetches_nothing(tmp_path: Path) -> None:
    page = rendered(sample(), tmp_path)
    tags = Tags()
    tags.feed(page)
    assert tags.links == []
    assert tags.open == []
    assert "@import" not in page
    assert not re.search(r"url\((?!#)", page)
    assert "http://" not in page.replace("http://www.w3.org", "")
    assert "https://" not in page


@pytest.mark.slow
def test_report_says_what_happened_and_names_everything(tmp_path: Path) -> None:
    page = rendered(sample(), tmp_path)
    for expected in (
        "Pass", "demo-0 → demo-2", "demo-2 becomes leader, term 4",
        "cut off: demo-0, demo-1", "leads term 3",
        "raft-leader-partition", "seed", "operations/s", "replicas: 5",
        "seconds since the clients", "first operation",
    ):  # fmt: skip
        assert expected in page, expected


@pytest.mark.slow
def test_report_shows_the_offending_operations(tmp_path: Path) -> None:
    made = sample()
    made.history += [
        Event(9001, "invoke", "write", "solo", "<b>17</b>", 8 * S, member="demo-3"),
        Event(9001, "ok", "write", "solo", "<b>17</b>", 8 * S + MS, member="demo-3", term=3),
        Event(9001, "invoke", "read", "solo", None, 9 * S, member="demo-4"),
        Event(9001, "ok", "read", "solo", None, 9 * S + MS, member="demo-4", term=3),
    ]
    page = rendered(made, tmp_path)
    assert "read → nothing" in page
    assert "write &lt;b&gt;17&lt;/b&gt;" in page
    assert "<b>17" not in page


@pytest.mark.slow
def test_report_shows_the_offending_events(tmp_path: Path) -> None:
    made = sample()
    made.say("LeaderElected", 11 * S, subject="demo-4", term=4, incarnation="a")
    page = rendered(made, tmp_path)
    assert_mentions(page, "two leaders", "term 4", "demo-2 and demo-4")


@pytest.mark.slow
def test_hostile_names_do_not_become_markup(tmp_path: Path) -> None:
    made = sample()
    made.change(spec={**made.record.spec, "title": "</style><script>alert(1)</script>$verdict"})
    made.say("Started", S, subject="demo-0", message="</script><script>alert(2)</script>")
    page = rendered(made, tmp_path)
    assert "<script>alert" not in page


def test_a_run_in_which_nothing_came_to_be_still_has_a_report(tmp_path: Path) -> None:
    made = sample()
    made.history, made.events = [], []
    made.change(load_started_at=None, history_complete=False, faults=(), phases=made.record.phases[:2])
    page = rendered(made, tmp_path)
    assert "Inconclusive" in page
    assert "no operation was recorded" in page


@pytest.mark.slow
def test_the_judge_writes_verdict_and_report_and_refuses_an_empty_directory(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([str(tmp_path)]) == 2
    assert "run.json: no such file" in capsys.readouterr().err
    sample().write(tmp_path)
    assert main([str(tmp_path)]) == 0
    assert msgspec.json.decode((tmp_path / "verdict.json").read_bytes())["verdict"] == "Pass"
    assert (tmp_path / "report.html").exists()


def test_buckets_count_every_completed_operation_once() -> None:
    operations = pair_operations(sample().history)
    buckets = bucket_operations(operations)
    completed = [op for op in operations if op.completed is not None]
    counted = sum(b.reads + b.writes + b.refused + b.unknown for b in buckets.buckets)
    assert BUCKET_MS <= 250
    assert counted == len(completed)
    assert sum(b.writes for b in buckets.buckets) == sum(
        1 for op in completed if op.is_write and op.outcome == "ok"
    )


def test_the_outage_is_seen_in_the_buckets() -> None:
    buckets = bucket_operations(pair_operations(sample().history))
    index = int((CUT_AT / S + 0.25 - buckets.start_s) / 0.25)
    assert buckets.buckets[index].writes == 0
    assert buckets.buckets[index - 4].writes > 20


def test_lanes_follow_the_members_roles() -> None:
    lanes = build_role_lanes(sample().events, MEMBERS, 0.0, 26.0)
    assert [stretch.role for stretch in lanes["demo-2"]] == ["follower", "candidate", "leader"]
    assert lanes["demo-0"][0].role == "leader"
    assert lanes["demo-0"][-1].role == "follower"
    for stretches in lanes.values():
        assert stretches[0].start_s == 0.0
        assert stretches[-1].end_s == 26.0


def test_a_system_without_terms_is_drawn_with_its_own_names_for_roles(tmp_path: Path) -> None:
    made = sample()
    made.events = [event for event in made.events if event.source != "member"]
    for member, type_, role in (
        ("demo-0", "LeaderElected", "primary"), ("demo-1", "LeaderKnown", "<replica>"),
    ):  # fmt: skip
        made.say(type_, 0, subject=member, role=role)
    made.say("RoleChanged", CUT_AT, subject="demo-0", role="<replica>")
    lanes = build_role_lanes(made.events, MEMBERS, 0.0, 26.0)
    assert [(span.role, span.leads) for span in lanes["demo-0"]] == [("primary", True), ("<replica>", False)]
    page = rendered(made, tmp_path)
    for expected in (">primary</span>", ">&lt;replica&gt;</span>", "demo-0 becomes leader<", ">leads</text>"):
        assert expected in page, expected
    assert "term None" not in page
    assert "candidate" not in page.partition("<h2>Members over time</h2>")[2].partition("<h2>")[0]


def test_ticks_are_round_and_within() -> None:
    assert compute_ticks(0, 600, 5) == [0, 200, 400, 600]
    assert compute_ticks(2, 26, 12) == [2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26]
    assert all(0.1 <= tick <= 0.9 for tick in compute_ticks(0.1, 0.9, 4))


def test_scales_put_their_ends_where_they_belong() -> None:
    assert [LinearScale(0, 10, 100, 200)(value) for value in (0, 5, 10)] == [100, 150, 200]


@pytest.mark.slow
def test_report_shows_which_writes_are_gone_and_speaks_the_systems_words(tmp_path: Path) -> None:
    page = rendered(split_brain(), tmp_path)
    for expected in (
        "Writes lost", "The first 200 of 1,400.", "writes that succeeded but were lost later",
        "redis-1 becomes leader<", ">master<", ">slave<",
    ):  # fmt: skip
        assert expected in page, expected
    # The player's script is the same in every report, and has sentences that begin with that word.
    player = (files("faultlab_operator.report") / "built" / SCRIPT).read_text()
    assert "None" not in page.replace(player, "")
