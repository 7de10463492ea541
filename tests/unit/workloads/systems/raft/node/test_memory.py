"""A store at the bound on its data: what it refuses, what it still does, and how it counts."""

import random
from collections.abc import Callable
from pathlib import Path

import pytest

from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.kv.commands import COMMANDS, prepare, prepare_transaction, stamp
from faultlab.systems.raft.kv.growth import OUT_OF_MEMORY, estimate_growth
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.memory import MemoryBudget
from faultlab.systems.raft.node.raft_node import RaftNode

from tests.unit.workloads.runtime.resp.test_redis import ask_redis, redis  # noqa: F401
from tests.unit.workloads.systems.raft.node.raft_trio import Answer, Trio

MakeTrio = Callable[..., Trio]
BUDGET = MemoryBudget()
BUDGET.max_data_bytes = 100_000
VALUE = b"x" * 10_000
WRITES = (
    *(
        "SET a 1",
        "SET a 1 EX 5",
        "SETEX a 5 22",
        "PSETEX a 5000 1",
        "SETNX a 1",
        "GETSET a 333",
        "APPEND a 1",
    ),
    *("INCR a", "INCRBY a 10", "DECR a", "DECRBY a 1", "MSET a 1 b 2", "MSET" + " a 1" * 8, "CAS a 1 4444"),
    *("LPUSH a x", "RPUSH a x yy", "SADD a x yy", "HSET a x 1 y 22", "HSET a x 333", "ZADD a 1 x 2 y"),
    *("DEL a", "UNLINK a", "GETDEL a", "LPOP a", "RPOP a", "SREM a x", "SPOP a", "HDEL a x", "ZREM a x"),
    *("ZPOPMIN a", "ZPOPMAX a", "EXPIRE a 5", "PEXPIRE a 5", "EXPIREAT a 5", "PEXPIREAT a 5", "PERSIST a"),
)


def encode(line: str) -> bytes:
    command = prepare(COMMANDS[line.split()[0]], line.encode().split())
    assert isinstance(command, bytes)
    return command


def fill(trio: Trio, leader: RaftNode) -> int:
    """Writes until the store refuses, and returns the number of keys that it accepted."""
    replies = [trio.write(leader, f"k{number}", VALUE).results[0] for number in range(20)]
    count = replies.index(OUT_OF_MEMORY)
    assert replies == ["+OK"] * count + [OUT_OF_MEMORY] * (20 - count)
    return count


def transact(trio: Trio, leader: RaftNode, lines: list[str], watches: list[tuple[bytes, int]]) -> Result:
    command = prepare_transaction(COMMANDS["EXEC"], [b"EXEC"], "", list(map(encode, lines)), watches)
    assert isinstance(command, bytes)
    answer = Answer()
    leader.submit(Kind.WRITE, command, answer)
    trio.turn()
    return answer.results[0]


def test_a_full_store_refuses_writes_until_keys_are_deleted_or_expire(make_trio: MakeTrio) -> None:
    trio = make_trio(memory=BUDGET)
    leader = trio.lead()
    count = fill(trio, leader)
    assert 0 <= leader.store.used_bytes - BUDGET.max_data_bytes < len(VALUE) + 200
    follower = next(node for node in trio.nodes.values() if node is not leader)
    assert trio.write(follower, "new").results == [OUT_OF_MEMORY]
    assert trio.read(follower, "k0").results == [VALUE]
    assert trio.ask(leader, "DBSIZE").results == [count]
    assert trio.ask(follower, "DEL", "k0").results == [1]
    assert trio.write(leader, "k0", VALUE).results == ["+OK"]
    assert trio.ask(leader, "PEXPIRE", "k0", "50").results == [1]
    assert trio.write(leader, "new").results == [OUT_OF_MEMORY]
    trio.run(10)
    assert trio.write(leader, "new").results == ["+OK"]


@pytest.mark.slow
def test_a_full_store_refuses_the_commands_that_redis_refuses(make_trio: MakeTrio, redis: Path) -> None:  # noqa: F811
    trio = make_trio(memory=BUDGET)
    leader = trio.lead()
    fill(trio, leader)
    full = b"CONFIG SET maxmemory 1\r\n"
    restore = b"CONFIG SET maxmemory 0\r\n"
    for line in WRITES:
        in_redis = line.replace("CAS a 1", "SET a")
        expected = ask_redis(redis, full + f"{in_redis}\r\n".encode() + restore).decode().split("\r\n")[1]
        reply = trio.ask(leader, *line.split()).results[0]
        assert reply == expected if expected.startswith("-") else not str(reply).startswith("-"), line


def test_every_write_is_flagged_denyoom_exactly_if_a_full_store_refuses_it() -> None:
    names = {name for name, spec in COMMANDS.items() if spec.kind is Kind.WRITE}
    assert {line.split()[0] for line in WRITES} == names - {"SESSION", "REQ", "WATCH", "EXEC"}
    for line in WRITES:
        assert ("denyoom" in COMMANDS[line.split()[0]].flags) == (estimate_growth(encode(line)) > 0), line


def test_a_transaction_that_adds_data_is_refused_whole_and_ends_its_watches(make_trio: MakeTrio) -> None:
    trio = make_trio(memory=BUDGET)
    leader = trio.lead()
    fill(trio, leader)
    (index,) = trio.ask(leader, "WATCH", "k0").results
    assert isinstance(index, int)
    reply = transact(trio, leader, ["DEL k0", "SET a 1"], [(b"k0", index)])
    assert reply == f"-EXECABORT Transaction discarded because of: {OUT_OF_MEMORY[1:]}"
    assert not leader.store.freeze().watched
    assert transact(trio, leader, ["STRLEN k0", "DEL k0"], []) == [len(VALUE), 1]


def test_a_session_gets_its_earlier_reply_again_and_may_reuse_a_refused_number(make_trio: MakeTrio) -> None:
    trio = make_trio(memory=BUDGET)
    leader = trio.lead()
    session = str(trio.ask(leader, "SESSION", "OPEN").results[0])
    assert trio.ask(leader, "REQ", session, "1", "INCR", "n").results == [1]
    fill(trio, leader)
    assert trio.ask(leader, "REQ", session, "1", "INCR", "n").results == [1]
    assert trio.ask(leader, "REQ", session, "2", "INCR", "n").results == [OUT_OF_MEMORY]
    other = str(trio.ask(leader, "SESSION", "OPEN").results[0])
    assert trio.ask(leader, "REQ", other, "1", "DEL", "k0", "k1").results == [2]
    assert trio.ask(leader, "REQ", session, "2", "INCR", "n").results == [2]


def test_writes_in_flight_count_until_they_are_applied(make_trio: MakeTrio) -> None:
    trio = make_trio(memory=BUDGET)
    leader = trio.lead()
    for disk in trio.disks.values():
        disk.stalled = True
    answers = [trio.write(leader, "same", VALUE) for _ in range(20)]
    assert [answer.results for answer in answers] == [[]] * 10 + [[OUT_OF_MEMORY]] * 10
    for disk in trio.disks.values():
        disk.stalled = False
        disk.resume()
    trio.run(2)
    assert trio.write(leader, "same", VALUE).results == ["+OK"]


def test_one_command_cannot_take_a_store_far_beyond_its_bound(make_trio: MakeTrio) -> None:
    trio = make_trio(memory=BUDGET)
    leader = trio.lead()
    assert trio.ask(leader, "SADD", "set", *map(str, range(1000))).results == [OUT_OF_MEMORY]
    assert trio.ask(leader, "SADD", "set", *map(str, range(100))).results == [100]


def test_a_store_beyond_its_bound_opens_follows_and_fails_over(make_trio: MakeTrio) -> None:
    trio = make_trio(snapshot_log_bytes=100_000)
    leader = trio.lead()
    lagging = next(name for name, node in trio.nodes.items() if node is not leader)
    trio.down.add(lagging)
    for number in range(40):
        assert trio.write(leader, f"k{number}", VALUE).results == ["+OK"]
    trio.close()
    trio = make_trio(memory=BUDGET)
    leader = trio.lead()
    trio.run(50)
    assert trio.nodes[lagging].snapshots.installed == 1
    assert trio.nodes[lagging].store.used_bytes == leader.store.used_bytes > 3 * BUDGET.max_data_bytes
    trio.down.add(leader.member_id)
    leader = trio.lead_among_the_living()
    trio.run(5)
    assert trio.write(leader, "new").results == [OUT_OF_MEMORY]
    assert trio.read(leader, "k39").results == [VALUE]
    assert trio.ask(leader, "DEL", *(f"k{number}" for number in range(35))).results == [35]
    assert trio.write(leader, "new").results == ["+OK"]


def test_small_entries_cause_a_snapshot_before_they_outgrow_their_memory(make_trio: MakeTrio) -> None:
    budget = MemoryBudget(1_200_000)
    trio = make_trio(memory=budget)
    leader = trio.lead()
    for _ in range(budget.snapshot_log_bytes // 160):
        leader.submit(Kind.WRITE, encode("INCR n"), Answer())
    trio.run(10)
    assert all(node.snapshots.taken for node in trio.nodes.values())


def test_writes_wait_for_a_snapshot_once_the_log_has_taken_all_its_memory(make_trio: MakeTrio) -> None:
    trio = make_trio(memory=MemoryBudget(1_200_000))
    leader = trio.lead()
    disk = trio.disks[leader.member_id]
    disk.stalled = True
    for _ in range(500):
        leader.submit(Kind.WRITE, encode("DEL n"), Answer())
    trio.turn()
    assert str(trio.write(leader, "k").results).startswith("['-BUSY the log")
    disk.stalled = False
    disk.resume()
    trio.run(2)
    assert trio.write(leader, "k").results == ["+OK"]


def test_the_counted_memory_depends_only_on_the_contents() -> None:
    rng = random.Random(1)
    store = KeyValueStore()
    for index in range(1, 3000):
        line = rng.choice(WRITES).replace(" a", " " + rng.choice("abcde"))
        store.apply(Entry(index, 1, stamp(encode(line), index * 100)))
        if index % 10 == 0:
            restored = KeyValueStore()
            restored.restore(store.freeze().chunks())
            assert restored.used_bytes == store.used_bytes, index
    store.apply(Entry(3000, 1, encode("DEL a b c d e")))
    assert store.used_bytes == 0
