"""Where members run, and when their machine counts as lost: on the page, in a run and in its report."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import Machine
from faultlab.contract.member import MemberStatus
from faultlab.contract.run import MemberView
from faultlab.contract.web_ui import Change, Fault, Mark, System
from faultlab_operator.common.times import format_time, parse_unix_ms
from faultlab_operator.http.masked_scenarios import MaskedScenarios
from faultlab_operator.http.web_ui.journal import Journal
from faultlab_operator.http.web_ui.lab_snapshot import LabSnapshots
from faultlab_operator.http.web_ui.watcher import LabWatcher
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.runs.reading import read_run_events
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.scenario.collection.event_collector import EventCollector
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import assert_mentions
from tests.unit.operator.http.pages_lab import NOW, scenario
from tests.unit.operator.http.pages_lab import Lab as Room
from tests.unit.operator.judge.sample import MEMBERS, S, at, sample
from tests.unit.operator.report.test_many_pods import rows

NODES = {"demo-0": "a", "demo-1": "b", "demo-2": "a"}


def place(lab: Room, nodes: dict[str, str] = NODES, not_ready: str = "") -> None:
    members = [
        {"name": name, "node": node, "zone": f"zone-{node}", "nodeReady": node != not_ready}
        for name, node in nodes.items()
    ]
    metadata = {"name": "demo", "namespace": "lab", "uid": "u"}
    lab.cache.put(
        {"kind": "RaftCluster", "metadata": metadata, "spec": {"replicas": 3}, "status": {"members": members}}
    )


def put_pod(lab: Room, name: str, ready: str = "True", **metadata: str) -> None:
    conditions = [{"type": kind, "status": ready} for kind in ("Ready", "ContainersReady")]
    metadata |= {"name": name, "namespace": "lab"}
    lab.cache.put({"kind": "Pod", "metadata": metadata, "status": {"conditions": conditions}})


def silence(lab: Room, *silent: str) -> None:
    """Makes all members answer but these, which have answered before."""
    for name in NODES:
        lab.hub.members[name] = MemberView(name, name not in silent, MemberStatus(system="", member=name))


def put_fault(lab: Room, kind: str, spec: dict[str, Any], **status: Any) -> None:
    selected = {"type": "Selected", "status": "True", "reason": "Chosen", "message": ""}
    status |= {"injectedAt": format_time(NOW), "conditions": [selected]}
    metadata = {"name": "hit", "namespace": "lab", "uid": "f"}
    lab.cache.put({"kind": kind, "metadata": metadata, "spec": {"duration": "10s", **spec}, "status": status})


@pytest.fixture(autouse=True)
def two_machines(lab: Room) -> None:
    for node in "ab":
        lab.cache.put({"kind": "Node", "metadata": {"name": node}})
    for name in NODES:
        put_pod(lab, name)
    place(lab)
    silence(lab)


def take_system(lab: Room) -> System:
    return next(document for document in LabSnapshots(lab.services).take() if isinstance(document, System))


def list_losses(lab: Room) -> list[str | None]:
    return [member.node_loss for member in take_system(lab).members]


def test_members_have_their_node_and_zone_unless_the_cluster_has_one_node(lab: Room) -> None:
    assert [(member.node, member.zone) for member in take_system(lab).members] == [
        (node, f"zone-{node}") for node in "aba"
    ]
    lab.cache.drop({"kind": "Node", "metadata": {"name": "b"}})
    assert {member.node for member in take_system(lab).members} == {None}


def test_a_machine_is_silent_only_if_none_of_its_members_answers(lab: Room) -> None:
    silence(lab, "demo-0")
    assert list_losses(lab) == [None, None, None]
    silence(lab, "demo-0", "demo-2")
    assert list_losses(lab) == ["silent", None, "silent"]


@pytest.mark.parametrize("cause", ["crash", "deletion", "pause", "never answered"])
def test_a_machine_is_not_blamed_for_a_silence_that_has_another_cause(lab: Room, cause: str) -> None:
    silence(lab, "demo-1")
    assert list_losses(lab) == [None, "silent", None]
    if cause == "crash":
        put_pod(lab, "demo-1", "False")
    elif cause == "deletion":
        put_pod(lab, "demo-1", deletionTimestamp=format_time(NOW))
    elif cause == "pause":
        selector = {"system": {"kind": "RaftCluster", "name": "demo"}}
        put_fault(lab, "ProcessFault", {"selector": selector, "action": "pause"}, targets=["demo-1"])
    else:
        lab.hub.members["demo-1"] = MemberView("demo-1", False)
    assert list_losses(lab) == [None, None, None]


def test_a_member_that_nobody_polls_does_not_look_well_on_a_lost_machine(lab: Room) -> None:
    silence(lab, "demo-0")
    del lab.hub.members["demo-2"]
    assert [member.reachable for member in take_system(lab).members] == [False, True, False]


def test_a_fault_on_machines_names_them(lab: Room) -> None:
    put_fault(lab, "NodeFault", {"nodes": ["a"], "action": "powerOff"}, nodes=[{"name": "a"}])
    (fault,) = (document for document in LabSnapshots(lab.services).take() if isinstance(document, Fault))
    assert (fault.phase, fault.nodes, fault.makes) == ("standing", ("a",), "powered off")


async def test_the_page_and_a_run_get_the_same_events_of_a_loss(lab: Room, tmp_path: Path) -> None:
    journal = Journal("a", "kubernetes")
    watcher = LabWatcher(lab.services, journal, lab.store, MaskedScenarios())
    recorder = Recorder(tmp_path)
    collector = EventCollector(lab.services, recorder)
    manifest = scenario("run", "r", "Fault")
    del manifest["spec"]["systems"]
    both = ("demo-0", "demo-2")
    for silent, not_ready in (((), ""), (both, ""), (both, ""), (both, "a"), (both, ""), ((), "")):
        silence(lab, *silent)
        place(lab, not_ready=not_ready)
        watcher.refresh()
        collector.refresh(Scenario.parse(manifest))
    recorder.close()

    frames, _ = journal.read(1) or (b"", 0)
    lines = [line.removeprefix(b"data: ") for line in frames.splitlines() if line.startswith(b"data: ")]
    changes = [msgspec.json.decode(line, type=Change) for line in lines]
    marks = [change for change in changes if isinstance(change, Mark)]
    news = [event for event in read_run_events(tmp_path) if event.weight == "news"]
    assert [(mark.event, mark.facts) for mark in marks] == [(event.type, event.facts) for event in news]
    assert [(event.type, machine.loss) for event, machine in with_facts(news, Machine)] == [
        ("NodeLost", "silent"),
        ("NodeLost", "notReady"),
        ("NodeBack", None),
    ]
    assert {mark.of for mark in marks} == {"RaftCluster/lab/demo"}
    assert_mentions(marks[1].message, "demo-0", "demo-2", "NotReady")


@pytest.mark.slow
def test_replay_and_report_follow_a_member_that_moves_away_from_a_lost_machine(tmp_path: Path) -> None:
    mover = MEMBERS[1]
    made = sample()
    for type_, second, machine in (
        ("NodeSeen", 0, Machine("a", "zone-a", (mover,))),
        ("NodeLost", 2, Machine("a", "zone-a", (mover,), (mover,), "silent")),
        ("NodeSeen", 4, Machine("b", None, (mover,))),
    ):
        made.say(type_, second * S, source="scenario", subject="demo", facts=machine.as_json())
    folder = made.write(tmp_path)
    judge_directory(folder)
    systems = [change for change in build_replay(folder).changes if isinstance(change, System)]

    def locate(second: int) -> tuple[object, ...]:
        system = [system for system in systems if system.at_ms <= (parse_unix_ms(at(second * S)) or 0)][-1]
        member = next(member for member in system.members if member.name == mover)
        return member.node, member.node_loss, member.reachable

    assert [locate(second) for second in (1, 3, 5)] == [
        ("a", None, True),
        ("a", "silent", False),
        ("b", None, True),
    ]
    assert f"{mover} a, then b zone-a, then –" in rows(folder)
