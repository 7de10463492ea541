"""However little a run recorded, it gets a verdict, a report, a summary and a comparison."""

import io
from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace
from rich.console import Console

from faultlab.contract.run import CutEdge
from faultlab.history.events import Event
from faultlab_cli.runs.summary import print_verdict
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.report.comparison import JudgedRun
from faultlab_operator.systems import SYSTEMS

from tests.support.comparison import render_comparison
from tests.support.sentences import find_mention
from tests.unit.operator.judge.sample import MEMBERS, SPEC, S, Sample, at
from tests.unit.operator.judge.short_run import short_run

pytestmark = pytest.mark.slow


def calls(f: str, outcome: str | None, *times: int) -> list[Event]:
    value = None if f == "read" else 1
    asked = [Event(n, "invoke", f, "k", value, time, member="demo-0") for n, time in enumerate(times)]
    return asked + [replace(event, type=outcome) for event in asked if outcome]


HISTORIES = {
    "empty": [],
    "all refused": calls("write", "fail", 0, 2 * S, 4 * S),
    "all unknown": calls("write", "info", 0, 2 * S, 4 * S),
    "never answered": calls("write", None, 2 * S),
    "reads only": calls("read", "ok", 0, 2 * S),
    "one instant": calls("write", "ok", 0),
    "after the fault": calls("write", "ok", 9 * S),
}
DAMAGE: dict[str, Callable[[Sample], None]] = {
    "no events": lambda made: made.events.clear(),
    "no members": lambda made: made.change(members={}),
    "no phases": lambda made: made.change(phases=()),
    "no clock": lambda made: made.change(load_started_at=None),
    "no fault": lambda made: made.change(faults=()),
    "not injected": lambda made: made.change(faults=(replace(made.record.faults[0], injected_at=None),)),
    "not healed": lambda made: made.change(faults=(replace(made.record.faults[0], healed_at=None),)),
    "healed at once": lambda made: made.change(faults=(replace(made.record.faults[0], healed_at=at(S)),)),
}


def run_with(history: str) -> Sample:
    made = short_run(cut_edges=tuple(CutEdge("demo-0", other) for other in MEMBERS[1:]))
    made.history = list(HISTORIES[history])
    return made


def assert_inconclusive(made: Sample, directory: Path) -> None:
    verdict = judge_directory(made.write(directory))
    assert verdict.verdict == "Inconclusive"
    assert not any("kept succeeding" in sentence or " -" in sentence for sentence in verdict.story)
    print_verdict(Console(file=io.StringIO()), verdict, directory)
    judged = JudgedRun(load_run(directory), verdict)
    assert "Inconclusive" in render_comparison(judged, judged)


@pytest.mark.parametrize("kind", SYSTEMS)
@pytest.mark.parametrize("history", HISTORIES)
def test_a_history_that_shows_nothing_is_inconclusive(tmp_path: Path, history: str, kind: str) -> None:
    made = run_with(history)
    made.change(spec={**SPEC, "systems": [{"kind": kind, "metadata": {"name": "demo"}, "spec": {}}]})
    assert_inconclusive(made, tmp_path)


@pytest.mark.parametrize("damage", DAMAGE)
@pytest.mark.parametrize("history", ["empty", "all refused", "one instant"])
def test_an_incomplete_record_is_inconclusive(tmp_path: Path, history: str, damage: str) -> None:
    made = run_with(history)
    DAMAGE[damage](made)
    assert_inconclusive(made, tmp_path)


def test_where_no_write_succeeded_the_whole_run_is_the_outage(tmp_path: Path) -> None:
    verdict = judge_directory(run_with("all refused").write(tmp_path))
    find_mention(verdict.story, "no write", "4.0 s", "4.0 s")
