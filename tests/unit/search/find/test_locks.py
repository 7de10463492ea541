"""`faultlab find` on a LockComparison."""

from pathlib import Path

import pytest
import yaml

from faultlab_cli.alternatives.variants import RunRequest
from faultlab_cli.errors import CliError
from faultlab_cli.validation.destination import Destination
from faultlab_operator.resources.duration import Duration
from faultlab_search.find.location import locate_subject
from faultlab_search.find.locks import Locks
from faultlab_search.find.source import read_source
from faultlab_search.find.subject import Subject

from tests.support import ROOT

LESSON = ROOT / "chaos/scenarios/lock-holder-pauses.yaml"
LOAD = {"system": {"kind": "LockComparison", "name": "locks"}}


def read_subject(file: Path, *settings: str) -> Subject:
    source = read_source(RunRequest(file, settings=settings), Destination())
    return locate_subject(None, "ns", source, has_one_user=True)


def write_lesson(folder: Path, **fields) -> Path:
    scenario = yaml.safe_load(LESSON.read_text())
    scenario["spec"] = {"systems": scenario["spec"]["systems"], **fields}
    (folder / "locks.yaml").write_text(yaml.safe_dump(scenario))
    return folder / "locks.yaml"


@pytest.mark.parametrize("fields", [{}, {"load": LOAD}])
def test_a_comparison_is_searched_with_its_own_clients(tmp_path, fields):
    subject = read_subject(write_lesson(tmp_path, **fields))
    assert isinstance(subject, Locks)
    assert subject.load == LOAD
    assert "load" not in subject.source.written["spec"]


def test_a_comparison_that_the_scenario_does_not_create_is_refused(tmp_path):
    with pytest.raises(CliError, match="exactly one LockComparison"):
        read_subject(write_lesson(tmp_path, systems=[], load=LOAD))


def test_a_bare_comparison_is_copied_under_another_name_and_records_its_history():
    subject = read_subject(ROOT / "examples/locks.yaml")
    assert subject.is_created_per_run
    assert subject.load["system"]["name"] == "copy-my-locks"
    assert subject.system["record"]


def test_only_the_paused_holder_has_to_show_a_refused_write():
    subject = read_subject(LESSON)
    assert subject.source.spec["expect"] == [{"check": "mutualExclusion"}]
    for experiment in subject.list_experiments(None, subject.build_data_rule()):
        refused = {"check": "staleWritesRefused", "of": experiment.target}
        assert (refused in experiment.bounds) == (experiment.shape.name == "pausedHolder")


@pytest.mark.slow
@pytest.mark.parametrize("lease_s", [2, 300])
def test_experiments_are_valid_and_only_the_paused_holder_outlasts_its_lease(lease_s):
    subject = read_subject(LESSON, f"lease={lease_s}s")
    experiments = list(subject.list_experiments(None, subject.build_data_rule()))
    assert len(experiments) == 4 * 3
    for experiment in experiments:
        spec = {**subject.source.spec, "timeline": experiment.timeline, "timeout": "20m"}
        assert Destination().find_mistakes({**subject.source.applied, "spec": spec}) == []
        faults = [entry["fault"]["spec"] for entry in experiment.timeline]
        (pause,) = [fault for fault in faults if fault.get("action") == "pause"]
        pause_s = Duration(pause.get("restartAfter", pause["duration"])).seconds
        assert (pause_s > lease_s) == (experiment.shape.name == "pausedHolder")


@pytest.mark.parametrize("servers", [3, 5, 9])
def test_the_server_that_forgets_completes_a_second_majority(servers):
    subject = read_subject(LESSON, f"backends=[{{type: redlock, servers: {servers}}}]")
    _, clock_jump, restart = list(subject.list_experiments(None, subject.build_data_rule()))
    for experiment in (clock_jump, restart):
        cut, _, fault = (entry["fault"]["spec"] for entry in experiment.timeline)
        unreachable = cut["topology"]["towards"]["members"]
        assert len(unreachable) == servers // 2
        assert len({*unreachable, *fault["target"]["members"]}) == servers // 2 + 1


def test_a_short_lease_is_raised_unless_a_setting_or_a_timeline_needs_it(tmp_path):
    file = write_lesson(tmp_path)
    raised = read_subject(file)
    assert raised.system["lease"] == raised.source.written["spec"]["systems"][0]["spec"]["lease"] == "8s"
    for kept in (read_subject(file, "lease=2s"), read_subject(LESSON)):
        assert kept.system["lease"] == "2s"
        assert "can hide failures" in kept.source.notes[-1]


@pytest.mark.parametrize("kind", ["NodeFault", "OutsideFault"])
def test_a_timeline_with_a_fault_that_find_cannot_repeat_is_refused(tmp_path: Path, kind: str) -> None:
    timeline = [{"at": "1s", "fault": {"kind": kind, "spec": {"duration": "5s"}}}]
    with pytest.raises(CliError, match=f"{kind}.*faultlab run"):
        read_subject(write_lesson(tmp_path, timeline=timeline))
