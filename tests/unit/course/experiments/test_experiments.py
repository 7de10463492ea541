"""Experiments: their faults take effect, their steps are true, and bad ones are refused."""

import subprocess
import sys
from typing import Any

import pytest

from faultlab.sim.loop import Loop
from faultlab_course import catalogue
from faultlab_course.experiments import ExperimentError, run_experiment
from faultlab_course.experiments.storyboard import MAX_STEPS, Snapshot, Storyboard, describe_exchange
from faultlab_course.run import Message, Run, Value

from tests.support.sentences import Mentioning, assert_mentions

PAXOS: dict[str, Any] = {
    "system": "paxos",
    "members": {"proposer": 1, "acceptor": 3, "learner": 0},
    "lasts_ms": 300,
    "clients": {"Ana": {"script": [{"at_ms": 10, "send": "PROPOSE red"}]}},
}
RAFT: dict[str, Any] = {"system": "raft", "members": {"node": 3}, "lasts_ms": 100}


def with_fault(**fault: Any) -> dict[str, Any]:
    return PAXOS | {"faults": {"it": {"at_ms": 5, "members": ["acceptor-0", "acceptor-1"], **fault}}}


def run_of(name: str, **settings: Value) -> Run:
    lesson = catalogue.load(name)
    return run_experiment(lesson.build_experiment(settings), lesson.seed)


def test_a_seed_decides_the_whole_run() -> None:
    assert run_experiment(PAXOS, 1) == run_experiment(PAXOS, 1)
    assert run_experiment(PAXOS, 1).hash != run_experiment(PAXOS, 2).hash


@pytest.mark.parametrize(
    "fault",
    [
        {"kind": "partition"},
        {"kind": "partition", "direction": "send"},
        {"kind": "partition", "direction": "receive"},
        {"kind": "loss", "amount": 1},
        {"kind": "crash"},
        {"kind": "power"},
        {"kind": "pause"},
    ],
    ids=str,
)
def test_a_fault_of_the_majority_stops_a_decision_until_it_ends(fault: dict[str, Any]) -> None:
    assert run_experiment(with_fault(**fault), 1).facts["values_chosen"] == 0
    healed = run_experiment(with_fault(**fault, for_ms=50), 1).facts
    assert healed["values_chosen"] == 1
    assert float(healed["undecided_s"]) >= 0.045


def test_a_crash_waits_for_its_failpoint() -> None:
    run = run_experiment(with_fault(kind="crash", members=["proposer-0"], moment="prepared"), 1)
    crash = next(step for step in run.steps if step.members[0].state == "down")
    assert [member.caption for member in crash.members].count("promised 1.0") >= 2
    assert run.facts["values_chosen"] == 0


def test_a_step_shows_the_direction_of_a_cut() -> None:
    run = run_experiment(
        with_fault(kind="partition", members=["Ana"], others=["proposer-0"], direction="send"), 1
    )
    assert (run.steps[0].cut, run.steps[1].cut) == ((), (("Ana", "proposer-0"),))


@pytest.mark.parametrize(
    ("pause", "bound", "values"), [("fixed", 50, 0), ("random", 50, 1), ("random", 0, 0)], ids=str
)
def test_random_pauses_beat_only_a_scheduler_with_a_bound(pause: str, bound: int, values: int) -> None:
    facts = run_of("flp", pause=pause, bound=bound).facts
    assert (facts["values_chosen"], facts["messages_lost"]) == (values, 0)


def test_a_lost_write_is_found_even_if_no_client_reads_it() -> None:
    table = catalogue.load("stale-candidate").build_experiment({"voting": "first"})
    table["clients"] = {"Ana": {"member": "leader", "script": table["clients"]["Ana"]["script"][:1]}}
    assert run_experiment(table, 1).facts["lost_writes"] == 1
    assert run_experiment(table | {"rule": ""}, 1).facts["lost_writes"] == 0


@pytest.mark.parametrize(
    ("table", "message"),
    [
        ({}, "there is no system None"),
        (PAXOS | {"lasts_ms": 1e9}, "lasts_ms"),
        (PAXOS | {"members": {"node": 3}}, "the roles of paxos"),
        (PAXOS | {"rule": "none"}, "there is no rule"),
        (PAXOS | {"show": ["all"]}, "show: there is no 'all'"),
        (PAXOS | {"clients": {"Ana": {"repeat": ["PROPOSE"]}}}, "wrong number of arguments"),
        (PAXOS | {"clients": {"Ana": {"repeat": [""]}}}, "there is no command"),
        (PAXOS | {"clients": {"Ana": {"member": "acceptor-9"}}}, "clients.Ana.member"),
        (with_fault(kind="flood"), "faults.it.kind"),
        (with_fault(kind="crash", members=["Ana"]), "there is no 'Ana'"),
        (with_fault(kind="crash", members=[]), "affects nobody"),
        (with_fault(kind="crash", moment="never"), "has no moment"),
        (with_fault(kind="drift"), "faults.it.amount"),
        (RAFT | {"members": {"node": 0}}, "there must be a member"),
        (RAFT | {"settings": {"timeout": 1}}, "settings: .*unknown field"),
        (RAFT | {"settings": {"reads": "lease", "check_quorum": False}}, "lease needs check_quorum"),
        (RAFT | {"clients": {"Ana": {"repeat": ["DEL x"]}}}, "is none of"),
    ],
)
def test_a_bad_experiment_is_refused_with_the_reason(table: dict[str, Any], message: str) -> None:
    with pytest.raises(ExperimentError, match=message):
        run_experiment(table, 1)


def test_a_long_run_loses_its_inessential_steps_first_and_keeps_its_end() -> None:
    story = Storyboard(Loop(), Snapshot, 0, 0)
    for number in range(MAX_STEPS + 5):
        story.add("detail", essential=False)
        story.add(str(number))
    assert [step.text for step in story.list_steps()] == [*map(str, range(MAX_STEPS - 1)), str(MAX_STEPS + 4)]


def test_a_late_message_is_not_shown_with_its_round() -> None:
    loop = Loop()
    story = Storyboard(loop, Snapshot, 0, 10)
    for at_ns, source in ((0, "a"), (5, "b"), (50, "c")):
        loop.run(at_ns)
        story.add_to_round("yes", Message(source=source, target="z", label="yes"), describe_exchange)
    assert [step.text for step in story.list_steps()] == [
        Mentioning("a and b", "yes", "to z", absent="c"),
        "c sends yes to z.",
    ]


def test_lost_messages_are_named_by_who_misses_them() -> None:
    arrows = [Message(source=source, target=to, label="M", lost=to == "y") for source in "ab" for to in "xy"]
    assert_mentions(describe_exchange(arrows), "a and b", "M", "x and y", "Nothing", "y")


@pytest.mark.slow
def test_experiments_import_nothing_that_a_browser_lacks() -> None:
    code = (
        "import sys; sys.modules.update(dict.fromkeys(['pydantic', 'greenlet', 'hiredis', 'yaml', 'redis']));"
        "from faultlab_course.experiments.systems import byzantine, paxos, raft"
    )
    subprocess.run([sys.executable, "-c", code], check=True)
