"""What a lesson gets of a stored run, and the recordings that were made of such runs."""

import importlib.util
import re
from contextlib import nullcontext
from itertools import permutations
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

import msgspec
import pytest

from faultlab.contract.facts.common import StatusSample
from faultlab.contract.run import CheckRecord, CutEdge, RunEvent
from faultlab.contract.run_files import VERDICT_FILE
from faultlab.contract.summary import Figure
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.world import contexts
from faultlab_course import catalogue, play, recordings
from faultlab_course.cli.learn import live
from faultlab_course.errors import CourseError
from faultlab_course.real_runs.scenarios import adapt_to_lesson, build_lesson_manifest, is_run_of
from faultlab_course.real_runs.stored import read_lesson_run
from faultlab_course.run import Message, Run, Step
from faultlab_operator.runs.reading import read_record
from faultlab_operator.runs.record import EVENTS_FILE, write_record

from tests.support import ROOT
from tests.support.platforms import needs_linux
from tests.unit.course.real_runs.stored_example import LESSON, NEW, at, write_run

RECORDED = [
    entry.name
    for chapter in play.build_contents().chapters
    for entry in chapter.lessons
    if entry.source == "recorded"
]


@pytest.fixture(scope="module")
def stored(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_run(tmp_path_factory.mktemp("run"))


@pytest.fixture(scope="module")
def run(stored: Path) -> Run:
    return read_lesson_run(stored)


def step(run: Run, words: str) -> Step:
    (found,) = (candidate for candidate in run.steps if words in candidate.text)
    return found


def test_the_facts_are_those_of_history_events_and_verdict(run: Run) -> None:
    expected = {
        "writes_ok": 6,
        "writes_failed": 1,
        "write_gap_s": 5.5,
        "lost_writes": 2,
        "cut_off_writes_ok": 2,
        "replica_promoted": True,
        "linearizable": False,
    }
    assert {name: run.facts[name] for name in expected} == expected
    assert run.programs == {"demo": "postgres 18.6"}


def test_the_counters_that_the_lab_sampled_are_among_the_facts(tmp_path: Path) -> None:
    record = read_record(write_run(tmp_path))
    write_record(tmp_path, msgspec.structs.replace(record, kinds={"demo": "RaftCluster"}))
    facts = StatusSample({"lag": 40}).as_json()
    sample = RunEvent(1, at(10), "scenario", "StatusSampled", "counters", 10**10, NEW, facts=facts)
    with (tmp_path / EVENTS_FILE).open("ab") as events:
        events.write(msgspec.json.encode(sample) + b"\n")
    assert read_lesson_run(tmp_path).facts["follower_lag"] == 40


def test_a_fault_is_in_the_diagram_from_its_step_until_that_of_its_end(run: Run) -> None:
    began, ended = step(run, "cuts db-0 off from db-1 and db-2"), step(run, "network is repaired")
    killed, back = step(run, "db-0 is killed"), step(run, "db-0 runs again")
    assert (began.at_ms, killed.at_ms, ended.at_ms, back.at_ms) == (4000, 6000, 14000, 15000)
    assert not any("db-0 stops" in run_step.text for run_step in run.steps), "a dead server does nothing"
    for run_step in run.steps:
        assert len(run_step.cut) == (4 if began.at_ms <= run_step.at_ms < ended.at_ms else 0), run_step.text
        assert run_step.members[0].state == ("down" if killed.at_ms <= run_step.at_ms < back.at_ms else "up")


def test_a_cut_into_more_than_two_groups_names_each(tmp_path: Path) -> None:
    record = read_record(write_run(tmp_path))
    edges = tuple(CutEdge(*ends) for ends in permutations(record.members["demo"], 2))
    faults = (msgspec.structs.replace(record.faults[0], cut_edges=edges),)
    write_record(tmp_path, msgspec.structs.replace(record, faults=faults))
    assert step(read_lesson_run(tmp_path), "The network splits").text.endswith(
        "into 3 groups: db-0; db-1; db-2."
    )


def test_a_one_way_cut_from_a_pod_that_is_not_shown_gets_the_faults_own_words(tmp_path: Path) -> None:
    record = read_record(write_run(tmp_path))
    first, second, _ = record.members["demo"]
    edges = (CutEdge("hidden", first), CutEdge("hidden", second))
    fault = msgspec.structs.replace(record.faults[0], cut_edges=edges, cut_off=("hidden", first))
    write_record(tmp_path, msgspec.structs.replace(record, faults=(fault,)))
    assert step(read_lesson_run(tmp_path), "The lab ").at_ms == 4000


def test_split_brain_compares_the_missing_writes_of_both_endings() -> None:
    lesson = catalogue.load("split-brain")
    two, one = (recordings.load(lesson, {"failover": failover}).facts for failover in ("timeout", "majority"))
    assert two["writes_missing"] == two["writes_diverged"] != 0
    assert one["writes_missing"] == one["lost_writes"] != 0


def test_a_member_changes_its_role_in_the_step_that_says_so(run: Run) -> None:
    number = run.steps.index(step(run, "db-1 is the leader"))
    before, after = (run_step.members[1] for run_step in run.steps[number - 1 : number + 1])
    assert [(member.role, member.tone) for member in (before, after)] == [
        ("replica", "plain"),
        ("leader", "main"),
    ]


def test_the_steps_say_what_the_clients_got(run: Run) -> None:
    assert step(run, "db-1 says OK to 2 writes").messages == (
        Message(source="db-1", target="clients", label="OK: 2 writes"),
    )
    assert 6000 < step(run, "1 write gets an error").at_ms < 9000
    assert step(run, "Follow one key").at_ms < step(run, "reads the same key").at_ms
    assert run.steps[-1].text.endswith("2 acknowledged writes are missing.")


@pytest.mark.parametrize(
    "verdict",
    [
        {"verdict": "Inconclusive", "reasons": ("the machine was busy",)},
        {"verdict": "Fail", "reasons": ("the machine was busy",), "aborted": "too many errors"},
    ],
)
def test_a_run_that_proves_nothing_is_refused_with_its_reason(
    tmp_path: Path, verdict: dict[str, Any]
) -> None:
    with pytest.raises(CourseError, match=r"proves nothing.*the machine was busy"):
        read_lesson_run(write_run(tmp_path, **verdict))


def test_a_fail_is_a_lesson_and_a_run_without_a_verdict_is_none(tmp_path: Path) -> None:
    assert read_lesson_run(write_run(tmp_path, verdict="Fail")).facts["lost_writes"] == 2
    (tmp_path / VERDICT_FILE).unlink()
    with pytest.raises(CourseError, match="no verdict"):
        read_lesson_run(tmp_path)
    with pytest.raises(CourseError, match="cannot be read"):
        read_lesson_run(tmp_path / "nothing")


def test_lost_writes_are_what_the_judge_counted_also_of_counters(tmp_path: Path) -> None:
    check = CheckRecord("kept", "pass", 7, 0, figures=(Figure("incrementsLost", "Increments lost", 5),))
    assert read_lesson_run(write_run(tmp_path, checks=(check,))).facts["lost_writes"] == 5


@needs_linux
def test_the_terminal_runs_a_lesson_without_giving_the_answer_away(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def running(_kube: Any, _operator: Any, manifest: Any, _namespace: str, console: Any) -> Any:
        return SimpleNamespace(
            start=lambda: console.print(manifest["spec"]["title"]),
            watch=lambda: None,
            fetch=lambda _view, folder: write_run(folder),
        )

    monkeypatch.setattr(live, "RunningScenario", running)
    monkeypatch.setattr(live, "prefetch", lambda *_: None)
    monkeypatch.setattr(contexts, "use_cluster", lambda *_: nullcontext(SimpleNamespace(namespace="lab")))
    run = live.run_live(catalogue.load(LESSON), {})
    assert (run.origin, run.settings) == ("live", {"replication": "async"})
    assert run.command == "faultlab run postgres-async-failover"
    assert "failover loses" not in capsys.readouterr().out


def test_a_real_run_of_a_simulated_lesson_says_how_it_differs_and_ends_with_what_was_asked(run: Run) -> None:
    lesson = catalogue.load("linearizability")
    adapted = adapt_to_lesson(run, lesson, {})
    assert "The store here is etcd" in adapted.steps[0].text
    assert adapted.steps[1:-1] == run.steps[1:]
    assert adapted.steps[-1].text.endswith(f"missed an acknowledged write: {run.facts['stale_reads']}.")
    (wrong,) = (reply for reply in play.build_outcome(lesson, adapted).observations if not reply.right)
    assert "last step" in wrong.paragraphs[-1]
    assert adapt_to_lesson(run, catalogue.load(LESSON), {}).steps == run.steps


def test_only_what_comes_before_a_real_run_names_the_people_of_the_simulated_one() -> None:
    for lesson in map(catalogue.load, catalogue.list_lesson_names()):
        if lesson.live:
            replies = [
                (answer.expected, answer.if_wrong, answer.if_right) for answer in lesson.prediction.answers
            ]
            after = (replies, lesson.observation.answers, lesson.explanation, lesson.comparison.texts)
            assert not re.findall(r"\b(?:Alice|Bob|Carol|Ana|Ben)\b", repr(after)), lesson.name


def test_a_run_fits_only_the_settings_that_it_had(stored: Path) -> None:
    lesson, record = catalogue.load(LESSON), read_record(stored)
    assert is_run_of(record, build_lesson_manifest(lesson.build_live_run(), SCENARIOS.folder))
    assert not is_run_of(
        record,
        build_lesson_manifest(lesson.build_live_run(lesson.get_comparison_settings()), SCENARIOS.folder),
    )
    assert not is_run_of(
        record, build_lesson_manifest(catalogue.load("fencing").build_live_run(), SCENARIOS.folder)
    )


@pytest.fixture
def tool(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> ModuleType:
    monkeypatch.setattr(recordings, "FOLDER", tmp_path)
    spec = importlib.util.spec_from_file_location("record", ROOT / "tools/recordings.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def test_a_stored_run_is_recorded_for_the_settings_that_it_had(
    tool: ModuleType, stored: Path, run: Run
) -> None:
    lesson = catalogue.load(LESSON)
    assert tool.main([LESSON, "--from", str(stored)]) == 0
    recorded = recordings.load(lesson)
    assert (recorded.origin, recorded.facts, recorded.steps) == ("recorded", run.facts, run.steps)
    with pytest.raises(CourseError, match=f"make recordings LESSONS={LESSON}"):
        recordings.load(lesson, lesson.get_comparison_settings())


def test_an_inconclusive_run_is_not_recorded(tool: ModuleType, tmp_path: Path) -> None:
    assert tool.main([LESSON, "--from", str(write_run(tmp_path / "run", verdict="Inconclusive"))]) == 1
    assert not list(tmp_path.glob("*.json"))


def test_there_is_a_recording_for_each_offered_setting_and_no_other() -> None:
    lessons = map(catalogue.load, RECORDED)
    wanted = {
        recordings.get_path(lesson, settings)
        for lesson in lessons
        for settings in recordings.list_setting_combinations(lesson)
    }
    assert set(recordings.FOLDER.glob("*.json")) == wanted


@pytest.mark.parametrize("name", RECORDED)
def test_a_recording_fits_its_lesson_and_names_no_path(name: str) -> None:
    lesson = catalogue.load(name)
    for settings in recordings.list_setting_combinations(lesson):
        text, run = recordings.get_path(lesson, settings).read_text(), recordings.load(lesson, settings)
        assert not re.search(r"[\s\"]/\w+/", text)
        assert run == adapt_to_lesson(run, lesson, settings), (
            "the lesson's scenario has changed: record it again"
        )
        assert play.build_outcome(lesson, run).problems == ()
