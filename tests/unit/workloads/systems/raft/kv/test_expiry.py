"""Keys with a deadline go by log time: on every member at the same entry, and never by a clock alone."""

from collections.abc import Callable
from typing import Any

import pytest

from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.kv.command_validation import is_read
from faultlab.systems.raft.kv.commands import COMMANDS, prepare, stamp
from faultlab.systems.raft.kv.data import keyspace
from faultlab.systems.raft.kv.store import KeyValueStore

from tests.unit.workloads.systems.raft.node.raft_trio import Trio

MakeTrio = Callable[..., Trio]


class Member:
    """Runs commands as if each had been committed at once, by a leader whose clock is `now_ms`."""

    def __init__(self) -> None:
        self.store = KeyValueStore()
        self.now_ms = 1_000_000

    def run(self, *args: str) -> Any:
        spec = COMMANDS[args[0]]
        assert spec.accepts_arg_count(len(args)), "the connection refuses a wrong arity"
        command = prepare(spec, [arg.encode() for arg in args])
        if isinstance(command, str):
            return command
        reads = is_read(command)
        command = stamp(command, self.now_ms)
        if reads:
            return self.store.read(command)
        return self.store.apply(Entry(self.store.applied_index + 1, 1, command))


@pytest.fixture
def member() -> Member:
    return Member()


def test_a_key_goes_when_log_time_has_reached_its_deadline(member: Member) -> None:
    assert member.run("SET", "k", "v", "PX", "50") == "+OK"
    assert member.run("SET", "s", "v", "EX", "2") == "+OK"
    member.now_ms += 50
    assert member.run("GET", "k") == b"v", "no entry has said that it is time"
    member.run("PEXPIRE", "none", "1")
    assert member.run("GET", "k") is None
    assert member.run("TTL", "s") == 2
    assert member.run("PTTL", "s") == 1950
    assert member.run("PEXPIRETIME", "s") == 1_002_000
    assert member.run("EXPIRETIME", "s") == 1002


@pytest.mark.parametrize(
    ("change", "left"),
    [
        (["SET", "k", "w"], -1), (["MSET", "k", "w"], -1), (["PERSIST", "k"], -1), (["DEL", "k"], -2),
        (["SET", "k", "w", "KEEPTTL"], 10), (["INCR", "k"], 10), (["APPEND", "k", "1"], 10),
        (["CAS", "k", "1", "2"], 10), (["SET", "k", "w", "NX"], 10), (["SET", "k", "w", "XX", "GET"], -1),
        (["SET", "k", "w", "EX", "7", "XX"], 7), (["SETEX", "k", "8", "w"], 8), (["EXPIRE", "k", "9"], 9),
        (["SET", "k", "w", "EX", "0", "ex", "2"], 2), (["SET", "k", "w", "KEEPTTL", "KEEPTTL"], 10),
        (["EXPIRE", "k", "9", "GT"], 10), (["EXPIRE", "k", "9", "LT"], 9), (["EXPIRE", "k", "9", "NX"], 10),
        (["EXPIRE", "k", "11", "xx"], 11), (["EXPIRE", "k", "0"], -2), (["EXPIREAT", "k", "1005"], 5),
        (["SET", "k", "w", "EXAT", "999"], -2), (["SET", "k", "w", "PXAT", "1003000"], 3),
    ],
)  # fmt: skip
def test_what_becomes_of_a_deadline_is_as_in_redis(member: Member, change: list[str], left: int) -> None:
    member.run("SET", "k", "1", "EX", "10")
    assert not str(member.run(*change)).startswith("-")
    assert member.run("TTL", "k") == left
    assert member.run("EXISTS", "k") == int(left != -2)


def test_a_key_made_anew_does_not_inherit_a_deadline(member: Member) -> None:
    member.run("SET", "k", "1", "PX", "10")
    member.run("DEL", "k")
    member.run("RPUSH", "k", "a")
    assert member.run("TTL", "k") == -1
    member.now_ms += 100
    member.run("PEXPIRE", "none", "1")
    assert member.run("LLEN", "k") == 1


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (["SET", "k", "v", "EX"], "syntax"), (["SET", "k", "v", "EX", "1", "PX", "1"], "syntax"),
        (["SET", "k", "v", "KEEPTTL", "EX", "1"], "syntax"), (["SET", "k", "v", "EX", "x"], "not an integer"),
        (["SET", "k", "v", "EX", "0"], "invalid expire time in 'set'"),
        (["SET", "k", "v", "NX", "XX", "EX", "1"], "exclude"), (["SETEX", "k", "-1", "v"], "in 'setex'"),
        (["EXPIRE", "k", "9223372036854775807"], "invalid expire time in 'expire'"),
        (["EXPIRE", "k", "1", "NX", "XX"], "not compatible"),
        (["EXPIRE", "k", "1", "ZZ"], "Unsupported option ZZ"),
    ],
)  # fmt: skip
def test_a_deadline_that_cannot_be_is_refused_at_once(member: Member, args: list[str], message: str) -> None:
    assert message in member.run(*args)
    assert member.store.applied_index == 0


def test_a_snapshot_holds_deadlines_and_log_time(member: Member) -> None:
    for number in range(5):
        member.run("SET", f"k{number}", "v", "PX", str(10 * number + 10))
    member.run("SET", "stays", "v")
    other = Member()
    other.store.restore(member.store.freeze().chunks())
    assert other.store.expiring_count == 5
    for replica in (member, other):
        replica.now_ms = 1_000_030
        replica.run("PEXPIRE", "k4", "1000")
        assert len(replica.store) == 3
    assert member.store.fingerprint() == other.store.fingerprint()


def test_many_keys_go_a_part_at_a_time_and_alike_after_a_snapshot(
    member: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(keyspace, "MAX_EXPIRED_AT_ONCE", 3)
    for number in (4, 2, 6, 0, 5, 1, 3):
        member.run("SET", f"k{number}", "v", "PX", "900")
        member.run("PEXPIRE", f"k{number}", "10")
    other = Member()
    other.store.restore(member.store.freeze().chunks())
    for replica in (member, other):
        replica.now_ms += 1000
        replica.run("PEXPIRE", "none", "1")
        assert replica.run("MGET", "k0", "k2", "k3", "k6") == [None, None, b"v", b"v"]
        assert replica.store.is_due(replica.now_ms)
        replica.run("PEXPIRE", "none", "1")
        replica.run("PEXPIRE", "none", "1")
        assert (len(replica.store), replica.store.expiring_count) == (0, 0)


def test_the_leader_says_when_it_is_time(make_trio: MakeTrio) -> None:
    """Nobody asks for anything, and the key goes on all members."""
    trio = make_trio()
    leader = trio.lead()
    trio.run(10)
    answer = trio.ask(leader, "SET", "k", "v", "PX", "100")
    trio.run(8)
    assert answer.results == ["+OK"]
    assert [len(node.store) for node in trio.nodes.values()] == [1, 1, 1]
    before = leader.store.applied_index
    trio.run(20)
    assert [len(node.store) for node in trio.nodes.values()] == [0, 0, 0]
    trio.run(50)
    assert leader.store.applied_index == before + 1, "one entry, and none while no key is due"


@pytest.mark.parametrize("reads", ["linearizable", "lease"])
def test_a_request_finds_no_key_whose_time_is_over(make_trio: MakeTrio, reads: str) -> None:
    trio = make_trio(reads=reads)
    leader = trio.lead()
    trio.run(10)
    for request, answer in ((["GET", "k"], None), (["INCR", "k"], 1), (["TTL", "k"], -2)):
        trio.ask(leader, "SET", "k", "5", "PX", "100")
        trio.run(5)
        assert 45 <= trio.ask(leader, "PTTL", "k").results[0] <= 60 if reads == "lease" else True
        trio.loop.now_s += 0.2  # no timer has gone off yet
        asked = trio.ask(leader, *request)
        trio.run(10)
        assert asked.results == [answer]


def test_a_deadline_outlives_its_leader(make_trio: MakeTrio) -> None:
    trio = make_trio()
    leader = trio.lead()
    trio.run(10)
    trio.ask(leader, "SET", "k", "v", "PX", "300")
    trio.run(5)
    trio.down.add(next(name for name, node in trio.nodes.items() if node is leader))
    later = trio.lead_among_the_living()
    while later is leader:
        trio.run(1)
        later = trio.lead_among_the_living()
    trio.run(60)
    assert [len(node.store) for node in trio.nodes.values() if node is not leader] == [0, 0]


def test_how_long_a_key_stays_is_the_leaders_to_say(make_trio: MakeTrio) -> None:
    trio = make_trio(reads="follower")
    leader = trio.lead()
    trio.run(10)
    trio.ask(leader, "SET", "k", "v", "EX", "100")
    trio.run(500)
    follower = next(node for node in trio.nodes.values() if node is not leader)
    left = trio.ask(follower, "TTL", "k")
    value = trio.ask(follower, "GET", "k")
    trio.run(10)
    assert (left.results, value.results) == ([95], [b"v"])
    assert value.by == follower.member_id
    assert left.by == leader.member_id
