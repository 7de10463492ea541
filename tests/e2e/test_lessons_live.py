"""Every lesson that can run on real processes is played on them, with both settings and each answer."""

import io
import shutil
import sys
from pathlib import Path

import pytest

from faultlab_course import catalogue, play
from faultlab_course.cli.learn import lesson_flow, live
from faultlab_course.cli.learn.dialogue import Dialogue
from faultlab_course.real_runs.stored import read_lesson_run
from faultlab_course.run import Run

from tests.e2e.lab import Lab
from tests.support.kernel import skip_if_scenario_cannot_run

pytestmark = [pytest.mark.e2e, pytest.mark.soak]
LIVE = [entry.name for chapter in play.build_contents().chapters for entry in chapter.lessons if entry.live]


@pytest.fixture(autouse=True)
def _keep_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A lesson discards its run's folder. A failed test needs it, and so does `make recordings FROM=...`."""

    def keeping(folder: Path) -> Run:
        shutil.copytree(folder, tmp_path / folder.name)
        return read_lesson_run(folder)

    monkeypatch.setattr(live, "read_lesson_run", keeping)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", LIVE)
def test_a_lesson_is_played_live_with_each_answer(
    world_lab: Lab, namespace: str, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    lesson = catalogue.load(name)
    settings = (lesson.resolve(), lesson.get_comparison_settings())
    for values in settings:
        skip_if_scenario_cannot_run(Path(lesson.build_live_run(values).scenario))
    runs = [live.run_in_cluster(world_lab.kube(), namespace, lesson, values) for values in settings]
    assert play.build_side_by_side(lesson, *runs).problems == ()
    for both in (runs, runs[::-1]):
        outcome = play.build_outcome(lesson, both[0])
        assert outcome.problems == (), both[0].facts
        assert 6 <= len(both[0].steps) <= 30
        for number in range(max(len(outcome.predictions), len(outcome.observations))):
            predicted, observed = number % len(outcome.predictions), number % len(outcome.observations)
            monkeypatch.setattr(sys, "stdin", io.StringIO(f"{predicted + 1}\n{observed + 1}\n"))
            dialogue, remaining = Dialogue(), iter(both)
            with dialogue.console.capture() as captured:
                lesson_flow.take_lesson(
                    lesson, both[0].settings, lambda _, runs=remaining: next(runs), dialogue
                )  # type: ignore[misc]
            text = " ".join(captured.get().split())
            assert " ".join(outcome.predictions[predicted].paragraphs) in text
            assert outcome.too_simple in text
