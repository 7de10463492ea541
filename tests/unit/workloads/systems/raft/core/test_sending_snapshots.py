"""How a leader sends a snapshot (thesis, 5.3): a few parts at a time, and again what was lost."""

import pytest

from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import (
    Append,
    AppendResponse,
    HeartbeatResponse,
    InstallSnapshot,
    SnapshotMeta,
    SnapshotResponse,
)
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.core.ready import SnapshotChunkRequest
from faultlab.systems.raft.errors import MalformedMessage

from tests.unit.workloads.systems.raft.core.single import accept, compacted, sync

VOTERS = ("a", "b", "c")


def sending(**settings: object) -> tuple[Raft, list[SnapshotChunkRequest]]:
    """A leader that has begun to send its snapshot of 10 bytes to `c`, and its first requests."""
    raft = compacted(4, tail=0, snapshot_chunk_bytes=2, max_inflight_chunks=3, **settings)
    raft.step(AppendResponse("c", "a", 2, 5, True, 0, 0))
    return raft, sync(raft).chunks


def offsets(raft: Raft) -> list[int]:
    return [request.offset for request in sync(raft).chunks]


def wants(raft: Raft, offset: int, rejected: bool = False) -> None:
    raft.step(SnapshotResponse("c", "a", 2, 4, offset, rejected))


def nudge(raft: Raft, times: int = 5) -> None:
    """Lets the follower answer `times` regular heartbeats."""
    for _ in range(times):
        raft.tick()
        sync(raft)
        raft.step(HeartbeatResponse("c", "a", 2, 0))


def test_the_first_part_goes_alone_and_then_a_few_are_in_flight() -> None:
    raft, requests = sending()
    assert [(r.to, r.meta.index, r.offset, r.length) for r in requests] == [("c", 4, 0, 2)]
    assert requests[0].build_message(b"01") == InstallSnapshot("a", "c", 2, requests[0].meta, 0, b"01")
    wants(raft, 2)
    assert offsets(raft) == [2, 4, 6]
    assert raft.progress["c"].in_flight == 3
    wants(raft, 4)
    wants(raft, 6)
    assert offsets(raft) == [8]
    wants(raft, 10)
    assert offsets(raft) == []


def test_a_follower_that_has_a_part_already_is_sent_the_rest() -> None:
    raft, _ = sending()
    wants(raft, 6, rejected=True)
    assert offsets(raft) == [6, 8]


def test_after_a_lost_part_all_go_again_from_there_and_once() -> None:
    raft, _ = sending()
    wants(raft, 2)
    assert offsets(raft) == [2, 4, 6]
    for _ in range(2):
        wants(raft, 2, rejected=True)
    assert offsets(raft) == [2, 4, 6]
    wants(raft, 4)
    assert offsets(raft) == [8]


def test_parts_or_answers_that_were_all_lost_are_asked_for_after_a_few_heartbeats() -> None:
    raft, _ = sending()
    wants(raft, 2)
    assert offsets(raft) == [2, 4, 6]
    nudge(raft)
    assert offsets(raft) == [2], "one alone, to learn where the follower is"
    wants(raft, 8, rejected=True)
    assert offsets(raft) == [8]


def test_a_lost_answer_to_the_last_part_is_asked_for_without_sending_it_again() -> None:
    raft, _ = sending()
    wants(raft, 10, rejected=True)
    assert offsets(raft) == []
    nudge(raft)
    assert [(r.offset, r.length) for r in sync(raft).chunks] == [(10, 0)]


def test_appends_wait_for_the_snapshot_and_go_on_behind_it() -> None:
    raft, _ = sending()
    raft.propose([b"x"])
    assert not [m for m in sync(raft).messages if isinstance(m, Append) and m.to == "c"]
    accept(raft, "c", 4)
    (message,) = [m for m in sync(raft).messages if isinstance(m, Append) and m.to == "c"]
    assert (message.prev_index, [entry.index for entry in message.entries]) == (4, [5, 6, 7])
    assert raft.progress["c"].state == "replicate"


def test_what_follows_a_snapshot_under_way_is_kept_and_a_third_one_takes_its_place() -> None:
    raft, _ = sending()
    wants(raft, 2)
    assert offsets(raft) == [2, 4, 6]
    raft.compact(SnapshotMeta(5, 1, Configuration(VOTERS), 12, 78), 5)
    assert raft.first_index == 5, "entry 5 follows the snapshot that c is being sent"
    wants(raft, 4)
    assert offsets(raft) == [8], "the one before the latest is still there"
    raft.compact(SnapshotMeta(6, 2, Configuration(VOTERS), 14, 79), 6)
    wants(raft, 6)
    assert [(r.meta.index, r.offset) for r in sync(raft).chunks] == [(6, 0)]


def test_who_comes_back_is_sent_the_latest_snapshot_and_not_the_one_it_did_not_hear_of() -> None:
    raft, _ = sending()
    raft.compact(SnapshotMeta(5, 1, Configuration(VOTERS), 12, 78), 5)
    nudge(raft, 4)
    assert [(r.meta.index, r.offset) for r in sync(raft).chunks] == [(5, 0)]


def test_a_leader_says_that_it_is_bringing_back_somebody_who_answers() -> None:
    raft, _ = sending()
    assert not raft.is_restoring_follower, "who is away holds up nothing"
    wants(raft, 2)
    assert raft.is_restoring_follower
    nudge(raft)
    assert not raft.is_restoring_follower, "it has got no further"
    wants(raft, 4)
    assert raft.is_restoring_follower
    accept(raft, "c", 4)
    assert not raft.is_restoring_follower


def test_who_has_got_a_snapshot_is_brought_back_once_it_has_what_the_next_one_covers() -> None:
    raft, _ = sending()
    wants(raft, 2)
    raft.compact(SnapshotMeta(6, 2, Configuration(VOTERS), 12, 78), 6)
    accept(raft, "c", 4)
    assert raft.is_restoring_follower, "a third snapshot would take entries 5 and 6"
    accept(raft, "c", 6)
    assert not raft.is_restoring_follower


def test_a_follower_that_got_it_damaged_is_sent_all_of_it_again() -> None:
    raft, _ = sending()
    for offset in (2, 4, 6, 8):
        wants(raft, offset)
        offsets(raft)
    wants(raft, 0, rejected=True)
    assert offsets(raft) == [0, 2, 4]


def test_a_follower_that_wants_more_than_there_is_is_refused() -> None:
    raft, _ = sending()
    with pytest.raises(MalformedMessage, match="byte 11"):
        wants(raft, 11)
