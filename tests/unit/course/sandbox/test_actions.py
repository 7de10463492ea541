"""What each action does to each system."""

from random import Random

import pytest

from faultlab_course.mechanism import Logs
from faultlab_course.run import Value
from faultlab_course.sandbox.engine import commands
from faultlab_course.sandbox.engine.network import MAX_FLIGHTS

from tests.support.budget import seeds
from tests.support.sentences import Fact, Mentioning, assert_mentions
from tests.unit.course.sandbox.playing import answers, broken, played, random_action, roles, story

pytestmark = pytest.mark.slow


def leaders(actions: str, **settings: Value) -> list[str]:
    return [name for name, role in roles(played("raft", actions, **settings)).items() if role == "leader"]


def test_any_raft_member_takes_writes_and_reads() -> None:
    view = played("raft", "write node-3, wait 200, read node-4, wait 200")
    assert answers(view) == ["OK", "1"]
    assert view.verdict.result == "valid"


@pytest.mark.parametrize("fault", ["crash", "isolate"])
def test_a_lost_leader_is_replaced(fault: str) -> None:
    (leader,) = leaders(f"{fault} node-0, wait 1500")
    assert leader != "node-0"


def test_a_crash_leaves_a_write_unknown_and_the_disk_keeps_it() -> None:
    view = played(
        "raft", "write node-0, crash node-0, wait 1500, restart node-0, wait 500, read node-0, wait 200"
    )
    assert answers(view) == ["unknown: connection lost", "1"]
    assert view.verdict.result == "valid"


def test_a_paused_leader_believes_that_it_leads_until_it_resumes() -> None:
    paused = "pause node-0, read node-0, wait 1500"
    assert answers(played("raft", paused)) == ["waiting"]
    assert len(leaders(f"{paused}, resume node-0, wait 100")) == 1
    assert roles(played("raft", f"{paused}, resume node-0, wait 100"))["node-0"] == "follower"


def test_the_flood_after_a_long_pause_hides_no_important_message() -> None:
    view = played("raft", "pause node-1, wait 9000, resume node-1, write node-0", members=3)
    assert len(view.flights) == MAX_FLIGHTS
    assert [flight.target for flight in view.flights if flight.label == "entry 2"] == ["node-1", "node-2"]


def test_a_log_of_many_terms_shows_its_end_and_who_is_behind() -> None:
    elections = ",".join(f"timeout node-{1 - number % 2}, wait 100" for number in range(10))
    view = played("raft", f"crash node-2, {elections}", members=3, pre_vote=False, check_quorum=False)
    panel = view.state[0]
    assert isinstance(panel, Logs)
    assert [entry.term for entry in panel.logs[0].entries] == [None, 7, 8, 9, 10, 11]
    assert [entry.text for entry in panel.logs[2].entries] == ["to 1"]


def test_pre_vote_protects_a_leader_from_a_timeout() -> None:
    assert leaders("timeout node-1, wait 100", pre_vote=False, check_quorum=False) == ["node-1"]
    assert leaders("timeout node-1, wait 100") == ["node-0"]
    assert "ignore PreVote" in story(played("raft", "timeout node-1, step"))


def test_a_local_read_at_an_isolated_follower_is_not_linearizable() -> None:
    view = played("raft", "read node-0, isolate node-1, write node-0, wait 100, read node-1", reads="stale")
    assert (view.verdict.result, broken(view)) == ("invalid", [])
    assert [request.blamed for request in view.requests] == [False, True, True]


def test_added_members_count_towards_the_majority() -> None:
    losses = "crash node-1, crash node-2, write node-0, wait 100"
    assert answers(played("raft", losses, members=3)) == ["waiting"]
    grown = played("raft", f"add node-3, add node-4, wait 1500, {losses}", members=3)
    assert answers(grown) == ["OK"]
    assert "joint consensus" in story(grown)


def test_a_removed_leader_hands_over_and_can_be_added_again() -> None:
    removal = "write node-0, remove node-0, wait 1000"
    assert sorted(roles(played("raft", removal, members=3)).values()) == ["follower", "leader"]
    view = played("raft", f"{removal}, add node-0, wait 1000, read node-0, wait 200", members=3)
    assert (roles(view)["node-0"], answers(view)) == ("follower", ["OK", "1"])


@pytest.mark.parametrize("pause_ms", range(100, 400, 50))
def test_a_member_that_is_added_soon_after_its_removal_runs(pause_ms: int) -> None:
    view = played("raft", f"remove node-2, wait {pause_ms}, add node-2, wait 1000", members=3)
    assert roles(view) == {"node-0": "leader", "node-1": "follower", "node-2": "follower"}


def test_a_dropped_message_never_arrives_and_a_delayed_one_is_overtaken() -> None:
    dropped = played("quorum", "write node-0, drop node-0 node-1, wait 100")
    assert [member.caption for member in dropped.members] == ["x = 1", "no x", "x = 1"]
    delayed = played("quorum", "write node-0, write node-0, delay node-0 node-1 1, wait 100")
    assert [(flight.label, round(flight.left_ms)) for flight in delayed.flights if not flight.routine] == [
        ("x=1", 120)
    ]
    assert delayed.members[1].caption == "x = 2"


def test_a_cut_loses_only_what_arrives_while_it_lasts() -> None:
    assert "node-1 never gets" in story(played("quorum", "write node-0, cut node-0 node-1, step"))
    assert "never" not in story(played("quorum", "cut node-0 node-1, write node-0, mend node-0 node-1, step"))


def test_reconnecting_a_member_leaves_another_isolated() -> None:
    view = played("quorum", "isolate node-0, isolate node-1, reconnect node-0")
    assert [(wire.one, wire.other) for wire in view.wires if not wire.cut] == [("node-0", "node-2")]


def test_a_write_needs_its_quorum_and_a_sloppy_one_takes_substitutes() -> None:
    owners = [member.name for member in played("quorum", members=5).members if member.role == "replica"]
    actions = f"crash {owners[0]}, crash {owners[1]}, wait 1000, write {owners[2]}, wait 100"
    assert answers(played("quorum", actions, members=5)) == ["unknown: no quorum"]
    assert answers(played("quorum", actions, members=5, w=1)) == ["OK"]
    assert answers(played("quorum", actions, members=5, sloppy=True)) == ["OK"]


def test_vector_clocks_keep_concurrent_writes_until_a_reader_replaces_them() -> None:
    read = "wait 100, read node-2, wait 100"
    view = played(
        "quorum", f"write node-0, write node-1, {read}, write node-2, {read}", versions="vectorClocks"
    )
    assert answers(view) == ["OK", "OK", "1 and 2", "OK", "3"]
    assert view.verdict.result == "valid"


@pytest.mark.parametrize(("reader", "result"), [(1, "valid"), (2, "invalid")])
def test_writes_that_nobody_has_seen_do_not_stop_the_checker(reader: int, result: str) -> None:
    # node-0 has 40 writes that nobody has acknowledged, and node-2 misses the one that is acknowledged.
    actions = "isolate node-0, " + "write node-0, " * 40 + "wait 100, isolate node-2, mend node-0 node-1, "
    actions += f"write node-1, wait 50, read node-{reader}"
    view = played("quorum", actions, versions="vectorClocks", r=1)
    assert view.verdict.result == result


def test_the_checker_says_when_it_gives_up() -> None:
    actions = "write node-0, " * 40 + "isolate node-0, write node-1, wait 100, read node-0"
    verdict = played("quorum", actions, versions="vectorClocks", r=1).verdict
    assert (verdict.result, verdict.text) == ("unknown", Mentioning("gave up", "overlap"))


def test_paxos_keeps_its_choice_unless_the_rule_is_off() -> None:
    actions = "isolate proposer-1, write proposer-0, wait 200, heal, write proposer-1, wait 100"
    safe, unsafe = played("paxos", actions), played("paxos", actions, rule="ignoreAccepted")
    assert (answers(safe), safe.verdict.result, broken(safe)) == (["A", "A"], "valid", [])
    assert (answers(unsafe), unsafe.verdict.result, broken(unsafe)) == (["A", "B"], "invalid", ["one value"])


def test_a_proposers_timeout_starts_a_higher_ballot() -> None:
    view = played("paxos", "write proposer-0, timeout proposer-0")
    assert {flight.text for flight in view.flights if not flight.routine} == {"Prepare 1.0", "Prepare 2.0"}


@pytest.mark.parametrize(
    ("system", "actions", "reason"),
    [
        ("raft", "crash node-1, write node-1", ["node-1 is down"]),
        ("raft", "restart node-1", ["node-1 has not crashed"]),
        ("raft", "timeout node-0", ["leader", "no election timer"]),
        ("raft", "crash node-6", ["node-6 is not a member"]),
        ("raft", "drop node-1 node-2", ["no such message"]),
        ("paxos", "write acceptor-0", ["acceptor-0 is not a proposer"]),
    ],
)
def test_an_action_that_cannot_apply_says_why(system: str, actions: str, reason: list[Fact]) -> None:
    assert_mentions(played(system, actions).notes[-1].text, "does nothing", *reason)


@pytest.mark.seeds
@pytest.mark.parametrize("seed", seeds(2))
@pytest.mark.parametrize(
    ("system", "settings"),
    [("raft", {}), ("raft", {"members": 3, "pre_vote": False, "check_quorum": False}), ("paxos", {})],
)
def test_no_action_breaks_a_system_whose_rules_are_on(
    system: str, settings: dict[str, Value], seed: int
) -> None:
    rng, view = Random(seed), played(system, **settings)
    for _ in range(120):
        view = commands.act(view.link, random_action(rng, view))
    assert (view.verdict.result, broken(view)) == ("valid", []), view.link
