"""Systems and scripts that were written for a release go on working."""

import shutil
import subprocess
import sys
from importlib import import_module
from random import Random
from typing import ClassVar

import msgspec
import pytest

from faultlab.byzantine import messages as byzantine
from faultlab.course.exercises.exercise import list_exercises, load_definitions
from faultlab.course.exercises.student import Student
from faultlab.paxos.protocol import DurableState, Prepare
from faultlab.paxos.system import SYSTEM
from faultlab.runtime.hosted.protocol import Part, Place
from faultlab.sim.hosted.observer import FinalState, Observer, Watched
from faultlab.sim.hosted.run import HostedCase, speech_of
from faultlab_chaos.agent import capabilities, injections
from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.contract.wire import Injection, InjectionState, PodRef
from faultlab_chaos.injectors.contract import Trial
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import Account, ReportSection, System

from tests.support import ROOT

OLD_SYSTEM = """
import sys
from faultlab_operator.api.base import Column, Model, Rule
from faultlab_operator.api.duration import Duration
from faultlab_operator.api.group import Group, GroupSpec
from faultlab_operator.render.group import Plan, group_addresses, group_members
assert "faultlab_operator.kinds" not in sys.modules, "a system that imports these would close a cycle"
from faultlab_operator.handlers.group import GroupReconciler
from faultlab_operator.faults.contract import FaultKind, Gesture, Verb
from faultlab_operator.faults.resource import FaultResource, FaultSpec, FaultStatus, Side
from faultlab_operator.faults.roles import Members, members_of
from faultlab.runtime.hosted.protocol import Answer, Message, Part, Place, Ready, Request
from faultlab.runtime.hosted.system import Command, HostedSystem
from faultlab.sim.hosted.observer import Observer
from faultlab.sim.hosted.run import HostedCase, Simulated, speech_of
from faultlab_chaos.injectors.contract import Trial
"""


@pytest.mark.slow
def test_the_imports_of_the_released_guides_still_work():
    subprocess.run([sys.executable, "-c", OLD_SYSTEM], check=True)


@pytest.mark.parametrize(
    ("earlier", "now"),
    [
        ("faultlab.raft.core.messages", "faultlab.systems.raft.core.messages"),
        ("faultlab.sharding.placement.space", "faultlab.systems.sharding.placement.space"),
        ("faultlab.shop.servers.commands", "faultlab.systems.shop.servers.commands"),
        ("faultlab.leaderless.versions", "faultlab.systems.leaderless.versions"),
        ("faultlab.multileader.messages", "faultlab.systems.multileader.messages"),
        ("faultlab.keeper.protocol", "faultlab.systems.postgres.protocol"),
        ("faultlab.lock_clients.client", "faultlab.systems.locks.clients.client"),
        ("faultlab.critical_section", "faultlab.systems.locks.critical_section"),
        ("faultlab.experiments.stage", "faultlab.course.experiments.stage"),
        ("faultlab.experiments.exercises.checking", "faultlab.course.exercises.checking"),
        ("faultlab.contract.lesson", "faultlab.contract.summary"),
        ("faultlab.contract.observatory.drawing", "faultlab.contract.web_ui.drawing"),
        ("faultlab.load.dialects.contract", "faultlab.load.drivers.contract"),
        ("faultlab.runtime.moments", "faultlab.runtime.failpoints"),
        ("faultlab_operator.handlers.group", "faultlab_operator.children.group_reconciler"),
        ("faultlab_operator.systems.quorum_store.resource", "faultlab_operator.systems.leaderless.resource"),
    ],
)
def test_an_earlier_path_gives_the_module_itself_and_no_copy(earlier, now):
    assert import_module(earlier) is import_module(now)
    assert import_module(now).__spec__.name == now


@pytest.mark.parametrize("name", load_definitions())
def test_an_answer_with_the_imports_of_a_released_exercise_file_still_loads(name):
    (solution,) = (each.solution for each in list_exercises() if each.name == name)
    released = solution.replace("faultlab.systems.", "faultlab.").replace("TransactionResult", "Outcome")
    with Student(released, load_definitions()[name].functions).installed():
        pass


@pytest.mark.parametrize(
    ("module", "earlier", "now"),
    [
        ("faultlab_chaos.contract.wire", "Deafness", "DropRule"),
        ("faultlab_operator.faults.contract", "Gesture", "UiAction"),
        ("faultlab_operator.systems.checks", "Outcome", "CheckOutcome"),
    ],
)
def test_an_earlier_name_gives_the_class_itself(module, earlier, now):
    assert getattr(import_module(module), earlier) is getattr(import_module(module), now)


def test_a_module_that_never_existed_is_missing_under_the_name_that_was_asked_for():
    with pytest.raises(ModuleNotFoundError, match=r"'faultlab\.raft\.nothing'"):
        import_module("faultlab.raft.nothing")


def test_the_released_manuals_inspection_pod_still_runs(tmp_path):
    earlier, now = (
        subprocess.run([sys.executable, "-m", module, tmp_path], capture_output=True, text=True, check=False)
        for module in ("faultlab.raft.storage", "faultlab.systems.raft.storage")
    )
    assert str(tmp_path) in earlier.stdout + earlier.stderr
    assert (earlier.returncode, earlier.stdout, earlier.stderr) == (now.returncode, now.stdout, now.stderr)


def test_a_system_in_the_folder_that_the_released_guide_named_still_loads(tmp_path):
    shutil.copytree(ROOT / "tests/example_system/member", tmp_path / "mirror")
    (tmp_path / "systems/mirror/__pycache__").mkdir(parents=True)  # As a change of branches leaves it.
    program = f"""
import faultlab, faultlab.systems
faultlab.systems.__path__.append({str(tmp_path / "systems")!r})
faultlab.__path__.append({str(tmp_path)!r})
faultlab.systems.SIMULATED["mirror"] = "mirror"
from faultlab.systems.simulations import simulation_of
print(simulation_of("mirror").case.__module__)
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert done.stdout == "faultlab.mirror.simulation\n", done.stderr


@pytest.mark.slow
def test_the_judge_still_runs_under_its_released_name(tmp_path):
    command = [sys.executable, "-m", "faultlab_operator.scenario.judge", str(tmp_path)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert "run.json" in done.stderr


def test_a_system_with_the_earlier_names_still_works():
    seen = []

    class OldAcceptor(Part):
        def step(self, message):
            self.kept = DurableState(message.ballot)
            self.tell("Promised", "promises")

    class OldObserver(Observer):
        def heard(self, member, message):
            seen.append((member, type(message)))

        def said(self, member, ready):
            seen.append((member, ready.state.ballot, ready.events[0].message))

    class OldCase(HostedCase, frozen=True):
        speech = speech_of(SYSTEM, {}, Prepare)

    acceptor = OldAcceptor(place=Place("a", {}, Random(1)), kept=DurableState())
    watched = Watched(acceptor, "a", OldObserver(None, None, {}))
    watched.step(Prepare("p", "a", (1, "p")))
    watched.ready()
    assert seen == [("a", Prepare), ("a", (1, "p"), "a promises")]
    assert FinalState(acceptor.kept, {}, None).kept.ballot == (1, "p")
    assert OldCase.formatter is OldCase.speech


def test_a_part_may_have_methods_with_the_newer_names():
    class Old(Part):
        def durable(self):
            return "its own"

        def emit(self, to):
            self.send(to, Prepare, self.kept.ballot)

        def tell(self, event, message, **fields):
            super().tell(event, message.upper(), **fields)

    old = Old(Place("a", {}, Random(1)), DurableState((1, "a")))
    old.emit("b")
    old.follow("b", 1)
    state, messages, events = old.ready()
    assert (old.durable(), state, messages) == ("its own", None, [Prepare("a", "b", (1, "a"))])
    assert [event.message for event in events] == ["a FOLLOWS B IN ROUND 1"]


def test_a_parts_own_attributes_are_not_taken_for_its_durable_state():
    old = Part(Place("a", {}, Random(1)), DurableState())
    old.durable, old._saved = True, "its own"
    assert old.ready().state is None
    old.kept = DurableState((1, "a"))
    assert (old.ready().state, old.durable, old._saved) == (DurableState((1, "a")), True, "its own")


def test_a_byzantine_member_finds_the_votes_that_a_release_stored():
    stored = b'{"view":0,"said":[["PREPARE",0,"dGVh","m-0",-1,[],""]],"prepared":[],"committed":[]}'
    state = msgspec.json.decode(stored, type=byzantine.DurableState)
    assert state.sent == state.said == (byzantine.Signed("PREPARE", 0, b"tea", "m-0"),)


def test_an_injector_with_the_earlier_names_still_works(monkeypatch):
    state = InjectionState("busy", "owner", PodRef("lab", "demo-0", "c"), True)

    class OldInjector:
        trials: ClassVar = {"busy": Trial("a process takes a core", lambda: None)}

        def __init__(self, finder):
            pass

        def standing(self):
            return [state]

    for module in (capabilities, injections):
        monkeypatch.setattr(module, "INJECTORS", {Injection: OldInjector})
    monkeypatch.setattr(capabilities, "enter_new_network", lambda: None)
    monkeypatch.setattr(capabilities, "_UNUSED_CHECKS", {})
    assert injections.InjectionManager(ContainerFinder(())).read().injections == (state,)
    assert [each.name for each in capabilities.detect("1").capabilities] == ["busy"]


def test_a_systems_fields_can_be_given_replaced_and_read_by_their_earlier_names():
    raft = SYSTEMS["RaftCluster"]
    old = System(raft.resource, raft.reconciler, raft.members, doors=min, shows=max)._replace(showed=sum)
    assert (old.clients.endpoints, old.display.live_views, old.display.replay_view) == (min, max, sum)
    assert (old.doors, old.shows, old.showed) == (min, max, sum)
    assert old._replace(doors=len).clients.endpoints is len
    assert Account is ReportSection
