"""New commands get into the log once every member knows them, and not before."""

from collections.abc import Callable

import msgspec
import pytest

from faultlab.systems.raft.core.messages import Append, Entry, HeartbeatResponse, decode, encode
from faultlab.systems.raft.errors import NewerVersion
from faultlab.systems.raft.kv.command_validation import required_log_version
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.kv.data.table import INSTRUCTIONS, LOG_VERSION
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.raft_node import RaftNode

from tests.unit.workloads.systems.raft.node.raft_trio import Trio

MakeTrio = Callable[..., Trio]


def set_log_version(node: RaftNode, log_version: int) -> None:
    """Makes the node announce `log_version` from now on, as if another version had replaced it."""
    state = node.core._state
    state.config = msgspec.structs.replace(state.config, log_version=log_version)


def test_a_new_command_waits_for_the_last_member_to_be_new(make_trio: MakeTrio) -> None:
    trio = make_trio(older="c")
    leader = trio.lead()
    if leader.core.leader == "c":
        leader.core.transfer_leadership("a")
        trio.run(60)
        leader = trio.lead()
    follower = next(node for name, node in trio.nodes.items() if node is not leader and name != "c")
    trio.run(10)
    for node in (leader, follower):
        session = trio.ask(node, "SESSION", "OPEN")
        trio.run(3)
        for args in (["APPEND", "k", "v"], ["REQ", str(session.results[0]), "1", "APPEND", "k", "v"]):
            answer = trio.ask(node, *args)
            trio.run(3)
            assert "c runs an older version" in str(answer.results)
            assert "nothing happened" in str(answer.results)
        answer = trio.write(node, "k")
        trio.run(3)
        assert answer.results == ["+OK"]
    assert leader.store.log_version == 1
    set_log_version(trio.nodes["c"], LOG_VERSION)
    trio.run(10)
    answer = trio.ask(follower, "APPEND", "k", "w")
    trio.run(10)
    assert answer.results == [2]
    assert {node.store.log_version for node in trio.nodes.values()} == {2}


def test_a_silent_member_counts_as_older_until_the_log_needs_the_new_version(
    make_trio: MakeTrio,
) -> None:
    trio = make_trio()
    leader = trio.lead()
    silent = next(name for name, node in trio.nodes.items() if node is not leader)
    trio.down.add(silent)
    trio.run(120)
    answer = trio.ask(leader, "APPEND", "k", "v")
    assert f"{silent} was not reachable recently" in str(answer.results)
    trio.down.clear()
    trio.run(120)
    leader = trio.lead()
    answer = trio.ask(leader, "APPEND", "k", "v")
    trio.run(10)
    assert answer.results == [1]
    trio.down.add(next(name for name, node in trio.nodes.items() if node is not leader))
    trio.run(120)
    answer = trio.ask(trio.lead_among_the_living(), "APPEND", "k", "v")
    trio.run(10)
    assert answer.results == [2], "one is in the log, so nobody can be put back any more"


def test_a_follower_asks_nothing_of_an_older_leader_that_it_does_not_know(make_trio: MakeTrio) -> None:
    trio = make_trio()
    leader = trio.lead()
    set_log_version(leader, 1)
    trio.run(10)
    follower = next(node for node in trio.nodes.values() if node is not leader)
    answer = trio.ask(follower, "APPEND", "k", "v")
    assert "older version" in str(answer.results)
    answer = trio.write(follower, "k")
    trio.run(3)
    assert answer.results == ["+OK"]


def test_a_member_put_back_to_an_older_version_is_named(
    make_trio: MakeTrio, caplog: pytest.LogCaptureFixture
) -> None:
    trio = make_trio()
    leader = trio.lead()
    trio.run(10)
    trio.ask(leader, "APPEND", "k", "v")
    trio.run(10)
    back = next(name for name, node in trio.nodes.items() if node is not leader)
    set_log_version(trio.nodes[back], 1)
    trio.run(30)
    assert leader.gate.outdated == {back}
    assert leader.core.progress[back].language == 1
    warnings = [record.message for record in caplog.records if "older version" in record.message]
    assert len(warnings) == 1
    assert warnings[0].startswith(back)


def test_a_command_of_a_later_version_ends_the_member_with_a_word_why() -> None:
    store = KeyValueStore()
    with pytest.raises(NewerVersion, match=r"entry 1.*command 120.*newer"):
        store.apply(Entry(1, 1, msgspec.msgpack.encode([120, b"k"])))


def test_a_snapshot_needs_no_more_than_the_state(member_run: Callable[..., KeyValueStore]) -> None:
    store = member_run(["SET", "k", "v"])
    assert b"".join(store.freeze().chunks())[9:11] == b"\x00\x02", "what members of log format 1 read"
    store = member_run(["SET", "k", "v"], ["APPEND", "k", "v"], ["DEL", "k"])
    restored = KeyValueStore()
    restored.restore(store.freeze().chunks())
    assert (store.log_version, restored.log_version) == (2, 2)


@pytest.fixture
def member_run() -> Callable[..., KeyValueStore]:
    def run(*commands: list[str]) -> KeyValueStore:
        store = KeyValueStore()
        for args in commands:
            command = prepare(COMMANDS[args[0]], [arg.encode() for arg in args])
            assert isinstance(command, bytes)
            store.apply(Entry(store.applied_index + 1, 1, command))
        return store

    return run


def test_messages_without_a_log_version_count_as_version_1() -> None:
    old = msgspec.msgpack.encode([[6, "a", "b", 1, 7, 0], [3, "a", "b", 1, 0, 0, 0, []]])
    assert decode(old) == [HeartbeatResponse("a", "b", 1, 7), Append("a", "b", 1, 0, 0, 0, [])]
    assert decode(encode([HeartbeatResponse("a", "b", 1, 7, 0, 3)]))[0].log_version == 3  # type: ignore[union-attr]


def test_long_commands_and_wrapped_ones_are_seen_through() -> None:
    many = prepare(COMMANDS["DEL"], [b"DEL", *[b"k"] * 40])
    wrapped = prepare(COMMANDS["REQ"], [b"REQ", b"7", b"1", b"APPEND", b"k", b"v"])
    plain = prepare(COMMANDS["REQ"], [b"REQ", b"7", b"1", b"SET", b"k", b"v"])
    assert [required_log_version(bytes(c)) for c in (many, wrapped, plain) if isinstance(c, bytes)] == [
        1,
        2,
        1,
    ]
    assert {row.since for op, row in INSTRUCTIONS.items() if op <= 11} == {1}
