"""A leadership or membership that cannot move: the cluster serves on, and whoever asks gets an answer."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from faultlab.contract.member import PeerAddress
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.node.membership import Blocked, Goal, HandOver, Reached
from faultlab.systems.raft.node.raft_node import RaftNode

from tests.unit.workloads.systems.raft.node.raft_trio import HOST, Answer, Trio

ELECTION_TICKS = 50
"""An election timeout, at the trio's 10 ms a tick."""


def goal_of(*names: str) -> Goal:
    return Goal({name: PeerAddress(name, HOST) for name in names}, frozenset())


def others(trio: Trio, leader: RaftNode) -> list[RaftNode]:
    return [node for node in trio.nodes.values() if node is not leader]


@pytest.fixture
def trio(tmp_path: Path) -> Iterator[Trio]:
    made = Trio(tmp_path)
    yield made
    made.close()


def test_scaling_down_to_members_that_are_down_changes_nothing_and_is_not_kept(trio: Trio) -> None:
    leader = trio.lead()
    down = others(trio, leader)[0].member_id
    trio.down.add(down)
    trio.run(ELECTION_TICKS)
    for wanted in (goal_of(leader.member_id, down), goal_of(down)):
        assert isinstance(leader.changes.set_goal(wanted), Blocked)
        trio.run(3 * ELECTION_TICKS)
        assert trio.write(leader, "k").results == ["+OK"]
    trio.down.clear()
    trio.run(3 * ELECTION_TICKS)
    assert isinstance(leader.changes.set_goal(goal_of("a", "b", "c")), Reached), (
        "the wish may have been withdrawn"
    )


def test_a_hand_over_that_comes_to_nothing_is_not_begun_again_at_once(trio: Trio) -> None:
    leader = trio.lead()
    heir = others(trio, leader)[0]
    trio.run(ELECTION_TICKS)
    trio.disks[heir.member_id].stalled = True  # it is heard, and cannot vote for itself
    assert trio.write(leader, "k").results == ["+OK"]
    assert isinstance(leader.changes.set_goal(goal_of(heir.member_id)), HandOver)
    handing_over = 0
    for _ in range(8 * ELECTION_TICKS):
        trio.run(1)
        leader.changes.set_goal(goal_of(heir.member_id))  # as the operator does
        handing_over += leader.core.is_transferring
    assert leader.core.role == "leader"
    assert handing_over <= ELECTION_TICKS
    assert trio.write(leader, "k").results == ["+OK"]


def test_requests_that_are_kept_are_refused_in_time_however_often_the_leader_hands_over(
    trio: Trio, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = trio.lead()
    heir, follower = others(trio, leader)
    trio.down.add(heir.member_id)
    monkeypatch.setattr(leader.changes, "advance", lambda: leader.core.transfer_leadership(heir.member_id))
    trio.run(1)
    answers = [trio.write(leader, "k"), trio.read(leader, "k"), trio.write(follower, "k")]
    trio.run(round(leader.requests.timeout_s * 100))
    assert [str(answer.results[0]).split()[0] for answer in answers] == ["-BUSY"] * 3


def test_an_answer_names_who_gave_it_also_where_the_leader_that_was_asked_has_handed_over(trio: Trio) -> None:
    leader = trio.lead()
    heir, follower = others(trio, leader)
    trio.disks[heir.member_id].stalled = True
    leader.core.transfer_leadership(heir.member_id)
    leader.wake()
    trio.turn()
    answer = trio.write(follower, "k")
    assert not answer.results, "kept by the old leader"
    trio.disks[heir.member_id].stalled = False
    trio.disks[heir.member_id].resume()
    trio.run(20)
    assert heir.core.role == "leader"
    assert (answer.results, answer.by, answer.term) == (["+OK"], heir.member_id, heir.core.term)


def test_the_old_leader_relays_late_requests_only_briefly_after_a_transfer(trio: Trio) -> None:
    leader = trio.lead()
    heir, follower = others(trio, leader)
    trio.run(ELECTION_TICKS)
    leader.changes.transfer_leadership([heir.member_id])
    trio.run(1)
    assert leader.core.leader == heir.member_id

    def forwarded_late() -> str:
        answer, command = Answer(), prepare(COMMANDS["SET"], [b"SET", b"k", b"v"])
        follower.forwarder.forward(leader.member_id, [(Kind.WRITE, command, answer)], float("inf"))
        trio.run(1)
        return answer.results[0]

    assert forwarded_late() == "+OK"
    trio.run(ELECTION_TICKS)
    assert forwarded_late().startswith("-NOTLEADER")
