"""Polls, message by message: they disturb nobody, and members of 0.6.0 can read them."""

import msgspec
import pytest

from faultlab.systems.raft.core.messages import (
    AppendResponse,
    Heartbeat,
    HeartbeatResponse,
    Message,
    SnapshotResponse,
    VoteRequest,
    VoteResponse,
    decode,
    encode,
)
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.core.ready import Ready
from faultlab.systems.raft.core.succession import STALL_TIMEOUTS

from tests.unit.workloads.systems.raft.core.single import (
    ELECTION_TICKS,
    accept,
    compacted,
    make,
    sent,
    sync,
)


def ask_for_poll(raft: Raft) -> Ready:
    raft.step(Heartbeat("b", "a", 1, 0, 1, poll=True))
    return sync(raft)


def grant(raft: Raft, poll: int) -> None:
    for voter in "cd":
        raft.step(VoteResponse(voter, "a", 2, True, True, poll))


def test_a_poll_is_won_by_its_own_votes_and_changes_no_term() -> None:
    raft = make(term=1)
    first = ask_for_poll(raft).after_persist[0].poll
    for _ in range(ELECTION_TICKS):
        raft.tick()
        ready = ask_for_poll(raft)
    assert ready.must_sync
    grant(raft, first)
    assert not ask_for_poll(raft).messages[0].won_poll
    grant(raft, ready.after_persist[0].poll)
    assert ask_for_poll(raft).messages[0].won_poll
    assert (raft.role, raft.term, raft.leader) == ("follower", 1, "b")


def test_a_voter_grants_a_poll_only_after_a_sync_and_keeps_its_leader() -> None:
    raft = make(term=1, pre_vote=True, check_quorum=True)
    raft.step(Heartbeat("b", "a", 1, 0, 1))
    sync(raft)
    raft.step(VoteRequest("c", "a", 2, 0, 0, True, True, 7))
    ready = sync(raft)
    assert ready.must_sync
    assert ready.hard_state is not None
    assert ready.after_persist == [VoteResponse("a", "c", 2, True, True, 7)]
    assert (raft.term, raft.vote, raft.leader) == (1, None, "b")


@pytest.mark.parametrize("term", [2, 3])
def test_a_poll_does_not_bring_back_a_later_term(term: int) -> None:
    raft = make(term=term)
    raft.step(VoteRequest("c", "a", 2, 0, 0, True, True, 7))
    assert not sent(sync(raft))


@pytest.mark.parametrize("is_received", [True, False])
def test_a_leader_that_waits_for_a_snapshot_to_arrive_is_not_stalled(is_received: bool) -> None:
    raft = compacted()
    raft.step(AppendResponse("c", "a", raft.term, 5, True, 0, 0))
    raft.propose([b"x"])
    for _ in range((STALL_TIMEOUTS + 1) * ELECTION_TICKS):
        sync(raft)
        accept(raft, "b", 6)
        if is_received:
            raft.step(SnapshotResponse("c", "a", raft.term, 4, 1, False))
        raft.tick()
    heartbeats = [message for message in sync(raft).messages if isinstance(message, Heartbeat)]
    assert any(heartbeat.poll for heartbeat in heartbeats) is not is_received


@pytest.mark.parametrize(
    ("message", "older"),
    [
        (Heartbeat("a", "b", 1, 2, 3, 2, True), Heartbeat("a", "b", 1, 2, 3, 2)),
        (HeartbeatResponse("a", "b", 1, 2, 3, 2, True), HeartbeatResponse("a", "b", 1, 2, 3, 2)),
        (VoteRequest("a", "b", 1, 2, 3, True, True, 7), VoteRequest("a", "b", 1, 2, 3, True, True)),
        (VoteResponse("a", "b", 1, True, True, 7), VoteResponse("a", "b", 1, True, True)),
    ],
)
def test_members_without_the_last_field_exchange_the_rest(message: Message, older: Message) -> None:
    fields = [(field.name, field.type) for field in msgspec.structs.fields(message)[:-1]]
    older_type = msgspec.defstruct("Older", fields, array_like=True, tag=message.__struct_config__.tag)
    received = msgspec.msgpack.decode(encode([message]), type=list[older_type])
    assert decode(msgspec.msgpack.encode(received)) == [older]
