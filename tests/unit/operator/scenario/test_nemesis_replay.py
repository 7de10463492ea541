"""How the operations of a nemesis run are counted, and the replay.yaml that a failed one leaves."""

from pathlib import Path
from typing import Any

import pytest
import yaml
from msgspec.structs import replace

from faultlab.contract.run import FaultRecord
from faultlab_cli.simulated.admission import Admission
from faultlab_operator.judge.doubts import NO_PACKET_MATCHED
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.scenario.dry_run import find_hit_by_errors
from faultlab_operator.scenario.resource import MAX_FAULTS, Scenario, ScenarioSpec

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import SPEC, S, Sample, at, sample
from tests.unit.operator.scenario.test_nemesis import step, with_nemesis

LEADER, FOLLOWER = {"role": "leader"}, {"role": "follower"}
FIRST = {"hitBy": "timeline.0"}


def make_fault(what: str, start_s: int, end_s: int, *hit: int, leader: int | None = 0) -> FaultRecord:
    members = [f"demo-{index}" for index in hit]
    spec: dict[str, Any] = {"target": {"members": members}, "action": what}
    kind, action, cut_off = "ProcessFault", what, ()
    if what == "partition":
        spec = {"topology": {"type": "minority", "with": {"members": members}, "size": len(hit)}}
        kind, action, cut_off = "NetworkPartition", "", tuple(members)
    elif what == "flipBits":
        spec |= {"action": {"flipBits": 1}, "path": "/"}
        kind, action = "DiskFault", ""
    return FaultRecord(
        *("", kind, at(start_s * S), at(start_s * S), at(end_s * S), at(end_s * S), cut_off),
        action=action,
        leader=None if leader is None else f"demo-{leader}",
        pods=tuple(members),
        spec={**spec, "duration": f"{end_s - start_s}s"},
    )


def make_run(faults: list[FaultRecord], **spec: Any) -> Sample:
    """Returns a run with 50 operations a second, whose warm-up ends after 5 s."""
    run = sample(rate=50)
    named = [replace(fault, name=f"run-fault-{number}") for number, fault in enumerate(faults, 1)]
    run.change(spec=with_nemesis().wire() | spec, faults=tuple(named))
    return run


def write_replay(directory: Path, faults: list[FaultRecord], **spec: Any) -> dict[str, Any]:
    """Judges a run with a wrong read, and returns the spec in its replay.yaml, which must be valid."""
    run = make_run(faults, **spec)
    reads = (
        event for event in run.history if (event.type, event.f) == ("ok", "read") and event.time > 22 * S
    )
    next(reads).value = -1
    assert judge_directory(run.write(directory)).verdict == "Fail"
    manifest = yaml.safe_load((directory / "replay.yaml").read_text())
    Admission("lab").admit(manifest)
    assert not find_hit_by_errors(Scenario.parse(manifest))
    return manifest["spec"]


def list_targets(spec: dict[str, Any]) -> list[dict[str, Any]]:
    faults = [entry["fault"]["spec"] for entry in spec["timeline"]]
    return [fault.get("target") or fault["topology"].get("with") for fault in faults]


def list_shortfalls(directory: Path, faults: list[FaultRecord], **spec: Any) -> list[str]:
    verdict = judge_directory(make_run(faults, minimumOperationsPerFault=120, **spec).write(directory))
    return [reason for reason in verdict.reasons if "were invoked" in reason]


def by_name(*indexes: int) -> dict[str, list[str]]:
    return {"members": [f"demo-{index}" for index in indexes]}


@pytest.mark.slow
def test_the_replay_has_every_fault_at_its_time(tmp_path: Path) -> None:
    faults = [make_fault("pause", 5 + second, 6 + second, 1) for second in range(20)]
    spec = write_replay(tmp_path, faults, timeout="30s")
    assert "nemesis" not in spec
    assert [entry["at"] for entry in spec["timeline"]] == [f"{second}.0s" for second in range(20)]
    assert spec["timeout"] == "210s"
    assert_mentions((tmp_path / "replay.yaml").read_text(), "not been run", "faultlab find replay.yaml")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("faults", "targets"),
    [
        pytest.param(
            [make_fault("partition", 6, 8, 0), make_fault("kill", 10, 12, 0, leader=2)],
            [LEADER, FIRST],
            id="the deposed leader",
        ),
        pytest.param(
            [make_fault("pause", 6, 8, 1), make_fault("kill", 10, 12, 1, leader=1)],
            [FOLLOWER, LEADER],
            id="a follower that has become the leader",
        ),
        pytest.param(
            [make_fault("partition", 6, 14, 0, 3), make_fault("kill", 8, 10, 3, 0)],
            [LEADER, FIRST],
            id="a kill during a partition",
        ),
        pytest.param(
            [make_fault("kill", 6, 8, 3, 0), make_fault("kill", 10, 12, 1, 2)],
            [
                {"role": "followers", "mode": "fixed", "value": "1"},
                LEADER,
                {"role": "followers", "mode": "fixed", "value": "2"},
            ],
            id="several members",
        ),
        pytest.param(
            [make_fault("pause", 6, 14, 0), make_fault("kill", 8, 10, 1)],
            [by_name(0), by_name(1)],
            id="overlapping faults that must not meet",
        ),
        pytest.param([make_fault("flipBits", 6, 8, 0)], [by_name(0)], id="corruption"),
        pytest.param([make_fault("kill", 6, 8, 0, leader=None)], [by_name(0)], id="no leader"),
    ],
)
def test_targets_do_not_depend_on_who_leads(
    tmp_path: Path, faults: list[FaultRecord], targets: list[dict[str, Any]]
) -> None:
    assert list_targets(write_replay(tmp_path, faults)) == targets


@pytest.mark.slow
def test_the_run_s_own_timeline_comes_first(tmp_path: Path) -> None:
    written = {"kind": "ProcessFault", "spec": {"target": LEADER, "action": "pause", "duration": "1s"}}
    faults = [make_fault("pause", 7, 10, 0), make_fault("kill", 12, 14, 0, leader=1)]
    spec = write_replay(tmp_path, faults, timeline=[{"at": "1s", "fault": written, "extendUpTo": "1m"}])
    assert spec["timeline"][0] == {
        "at": "2.0s",
        "fault": written | {"spec": written["spec"] | {"duration": "3s"}},
    }
    assert list_targets(spec) == [LEADER, FIRST]


def test_a_schedule_that_is_too_long_keeps_the_nemesis(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab_operator.scenario.nemesis.reproduction.MAX_FAULTS", 1)
    spec = write_replay(tmp_path, [make_fault("kill", 6, 8, 0, 1)])
    assert (spec["nemesis"]["faults"], spec["seed"], spec["timeline"]) == (["partition"], 42, [])
    assert_mentions((tmp_path / "replay.yaml").read_text(), "2 entries", "room for 1", "seed")


def test_a_fault_that_came_and_went_during_another_shares_the_blame(tmp_path: Path) -> None:
    write_replay(tmp_path, [make_fault("partition", 6, 25, 0), make_fault("kill", 8, 10, 0)])
    assert_mentions(judge_directory(tmp_path).lesson.cause, "which of 2 faults")


@pytest.mark.slow
def test_a_timeline_has_room_for_all_faults_of_a_run() -> None:
    spec = SPEC | {"timeline": SPEC["timeline"] * MAX_FAULTS}
    manifest = {"apiVersion": "faultlab.dev/v1alpha1", "kind": "Scenario", "metadata": {"name": "run"}}
    assert len(Admission("lab").admit({**manifest, "spec": spec})["spec"]["timeline"]) == MAX_FAULTS


SHORT_KILLS = [make_fault("kill", 5, 7, 1), make_fault("kill", 8, 10, 1)]


def test_drawn_faults_of_one_kind_count_together(tmp_path: Path) -> None:
    (reason,) = list_shortfalls(tmp_path, [*SHORT_KILLS, make_fault("pause", 22, 24, 1)])
    assert_mentions(reason, "100 operations", "1 pause", "120")


def test_operations_during_two_faults_count_once(tmp_path: Path) -> None:
    (reason,) = list_shortfalls(tmp_path, [make_fault("kill", 5, 7, 1), make_fault("kill", 6, 7, 2)])
    assert_mentions(reason, "100 operations", "2 kills")


def test_a_replay_counts_as_its_nemesis_did_and_a_written_fault_alone(tmp_path: Path) -> None:
    timeline = write_replay(tmp_path, SHORT_KILLS)["timeline"]
    assert not list_shortfalls(tmp_path, SHORT_KILLS, nemesis=None, timeline=timeline)
    written = [entry | {"drawn": False} for entry in timeline]
    assert len(list_shortfalls(tmp_path, SHORT_KILLS, timeline=written)) == 2


def test_a_replayed_fault_may_meet_idle_links(tmp_path: Path) -> None:
    faults = [replace(make_fault("partition", 6, 8, 0), matched_traffic=False)]
    (entry,) = write_replay(tmp_path, faults)["timeline"]
    for is_drawn in (True, False):
        run = make_run(faults, nemesis=None, timeline=[entry | {"drawn": is_drawn}])
        assert (NO_PACKET_MATCHED.name in judge_directory(run.write(tmp_path)).doubts) != is_drawn


def test_a_long_timeline_has_time_for_the_delays_of_its_entries() -> None:
    spec = ScenarioSpec.model_validate(SPEC | {"timeline": SPEC["timeline"] * 100, "timeout": "1h"})
    assert step(spec, 200).progress.phase == "Fault"
    assert step(spec, 400).progress.phase == "Heal"


@pytest.mark.slow
def test_a_window_is_replayed_from_its_opening_and_not_from_the_effect(tmp_path: Path) -> None:
    window = {"kind": "OutsideFault", "spec": {"duration": "8s", "instruction": "stop it"}}
    outside = replace(make_fault("outside", 9, 12, 0), opened_at=at(6 * S), **window)
    faults = [outside, make_fault("kill", 15, 17, 1)]
    spec = write_replay(tmp_path, faults, timeline=[{"at": "1s", "fault": window}])
    assert spec["timeline"][0] == {"at": "1.0s", "fault": window}
