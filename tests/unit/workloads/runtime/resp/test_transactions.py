"""MULTI, EXEC, DISCARD and WATCH at the client port, before a state machine that applies at once."""

import json
from collections.abc import AsyncIterator
from pathlib import Path

import hiredis
import pytest

from faultlab.runtime.resp import transaction
from faultlab.runtime.resp.acl import AccessControl
from faultlab.runtime.resp.handler import CommandSpec
from faultlab.systems.raft.kv.commands import prepare_transaction

from tests.support.polling import until
from tests.unit.workloads.runtime.resp.test_acl import USERS, Applied, code, serving
from tests.unit.workloads.runtime.resp.test_connection import Client, World
from tests.unit.workloads.runtime.resp.test_redis import ask_port, ask_redis, lines, redis  # noqa: F401 - a fixture


class Store(Applied):
    """A store that behaves like a member, but has no log."""

    def prepare_transaction(
        self,
        spec: CommandSpec,
        args: list[bytes],
        user: str,
        commands: list[bytes],
        watches: list[tuple[bytes, int]],
    ) -> bytes | str:
        return prepare_transaction(spec, args, user, commands, watches)


@pytest.fixture
async def world() -> AsyncIterator[World]:
    async with serving(Store(), None) as made:
        yield made


def applied(world: World) -> int:
    return world.handler.store.applied_index  # type: ignore[attr-defined,no-any-return]


async def say(client: Client, line: str) -> object:
    return await client.ask(*line.encode().split())


async def test_what_is_queued_happens_at_once_and_as_one_entry(world: World) -> None:
    client, other = await world.client(), await world.client()
    assert await say(client, "MULTI") == b"OK"
    for line in ("SET a 1", "INCR a", "GET a", "PING", "RPUSH l x", "INCR l", "ECHO y"):
        assert await say(client, line) == b"QUEUED"
    assert (await say(other, "GET a"), applied(world)) == (None, 0)
    answers = await say(client, "EXEC")
    assert isinstance(answers, list)
    assert answers[:5] == [b"OK", 2, b"2", b"PONG", 1]
    assert "WRONGTYPE" in str(answers[5]), "the others happen all the same, as in Redis"
    assert answers[6] == b"y"
    assert applied(world) == 1
    assert await say(client, "GET a") == b"2"


async def test_after_a_refusal_nothing_of_it_happens(world: World) -> None:
    client = await world.client()
    for wrong in ("NONSENSE", "GET", "SET a 1 SOON", "SESSION OPEN", "REQ 1 1 INCR a", "HELLO 3"):
        assert await say(client, "MULTI") == b"OK"
        assert await say(client, "INCR a") == b"QUEUED"
        assert isinstance(await say(client, wrong), hiredis.ReplyError)
        assert str(await say(client, "EXEC")).startswith("EXECABORT"), wrong
    assert await say(client, "GET a") is None
    assert "without MULTI" in str(await say(client, "EXEC"))
    assert "without MULTI" in str(await say(client, "DISCARD"))


async def test_words_that_redis_only_refuses_do_not_spoil_a_transaction(world: World) -> None:
    client = await world.client()
    await say(client, "MULTI")
    assert "nested" in str(await say(client, "MULTI"))
    assert "WATCH inside MULTI" in str(await say(client, "WATCH a"))
    assert await say(client, "EXEC") == []
    await say(client, "MULTI")
    await say(client, "INCR a")
    assert await say(client, "DISCARD") == b"OK"
    await say(client, "MULTI")
    await say(client, "INCR a")
    assert await say(client, "RESET") == b"RESET"
    assert await say(client, "GET a") is None


@pytest.mark.parametrize(
    ("change", "happens"),
    [
        ("SET k 1", False), ("SET k 2", False), ("DEL k", False), ("INCR k", False), ("EXPIRE k 100", False),
        ("MSET x 1 k 1", False), ("DEL x k", False), ("REQ {} 1 SET k 3", False), ("SET k 4 PX 1", False),
        ("SET k 2 NX", True), ("CAS k 7 8", True), ("SET x 1", True), ("GET k", True), ("RPUSH k v", True),
    ],
)  # fmt: skip
async def test_a_watched_key_that_was_changed_stops_it(world: World, change: str, happens: bool) -> None:
    client, other = await world.client(), await world.client()
    session = await say(other, "SESSION OPEN")
    await say(client, "SET k 1")
    assert await say(client, "WATCH k none") == b"OK"
    await say(client, "MULTI")
    await say(client, "SET k mine")
    await say(other, change.format(session))
    assert await say(client, "EXEC") == ([b"OK"] if happens else None)
    await say(client, "MULTI")
    await say(client, "SET k mine")
    assert await say(client, "EXEC") == [b"OK"], "a watch ends with its transaction"
    assert len(world.handler.store._watched) == 0  # type: ignore[attr-defined]


async def test_one_that_does_not_happen_is_null_as_each_protocol_has_it(world: World) -> None:
    client, other = await world.client(), await world.client()
    for hello, expected in (("HELLO 2", b"*-1\r\n"), ("HELLO 3", b"_\r\n")):
        await say(client, hello)
        await say(client, "WATCH k")
        await say(other, "INCR k")
        await say(client, "MULTI")
        client.send(b"EXEC")
        assert await client.reader.readexactly(len(expected)) == expected


async def test_watches_that_no_transaction_follows_are_forgotten(world: World) -> None:
    watched = world.handler.store._watched  # type: ignore[attr-defined]
    client, leaving = await world.client(), await world.client()
    for last in ("UNWATCH", "MULTI DISCARD", "RESET", "MULTI NONSENSE EXEC"):
        await say(client, "WATCH a b")
        assert len(watched) == 2
        for word in last.split():
            await say(client, word)
        assert len(watched) == 0, last
    await say(leaving, "WATCH a")
    leaving.writer.close()
    await until(lambda: len(watched) == 0)


async def test_in_a_session_it_happens_once(world: World) -> None:
    first, second = await world.client(), await world.client()
    session = await say(first, "SESSION OPEN")
    for client in (first, second):
        await say(client, "WATCH n")
        await say(client, "MULTI")
        await say(client, "INCR n")
        await say(client, "RPUSH l x")
        assert await say(client, f"REQ {session} 1 EXEC") == [1, 1]
    await say(second, "MULTI")
    await say(second, "INCR n")
    assert "used for another command" in str(await say(second, f"REQ {session} 1 EXEC"))
    assert "without MULTI" in str(await say(second, f"REQ {session} 2 EXEC"))
    assert await say(first, "GET n") == b"1"


async def test_a_transaction_is_bounded(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transaction, "MAX_TRANSACTION_BYTES", 100)
    client = await world.client()
    await say(client, "MULTI")
    assert await say(client, "SET a " + "v" * 40) == b"QUEUED"
    assert "at most" in str(await say(client, "SET b " + "v" * 40))
    assert str(await say(client, "EXEC")).startswith("EXECABORT")


async def test_rules_for_keys_hold_inside_it(tmp_path: Path) -> None:
    path = tmp_path / "users.json"
    path.write_text(json.dumps(USERS))
    async with serving(Store(), AccessControl(path)) as world:
        client = await world.client()
        assert await code(client, b"MULTI") == "NOAUTH"
        await say(client, "AUTH app secret")
        assert await say(client, "WATCH ro1") == b"OK"
        assert await code(client, b"WATCH", b"wo1") == "NOPERM"
        for line, expected in (("GET ro1", "OK"), ("SET app1 v", "OK"), ("SET ro1 v", "NOPERM")):
            await say(client, "MULTI")
            assert await code(client, *line.encode().split()) == expected
            assert await code(client, b"EXEC") == ("OK" if expected == "OK" else "EXECABORT")


CONVERSATION = """
MULTI | SET a 1 | INCR a | GET a | EXEC | GET a
MULTI | EXEC | EXEC | DISCARD | MULTI | DISCARD | DISCARD
MULTI | MULTI | SET a 1 | EXEC | GET a
MULTI | WATCH a | SET a 1 | EXEC | GET a
MULTI | NONSENSE | SET a 1 | EXEC | GET a
MULTI | GET | SET a 1 | EXEC | GET a
MULTI | SET a b | INCR a | SET c d | EXEC | GET c
MULTI | PING | ECHO x | SELECT 0 | EXEC | PING
MULTI | SET a 1 | RESET | EXEC | GET a
WATCH a | SET a 1 | MULTI | SET a 2 | EXEC | GET a
WATCH a | GET a | MULTI | SET a 2 | EXEC | GET a
WATCH a b | UNWATCH | SET a 1 | MULTI | SET a 2 | EXEC | GET a
WATCH a | SET a 1 | MULTI | DISCARD | MULTI | SET a 2 | EXEC | GET a
SET a 1 | WATCH a | SET a 1 | MULTI | SET a 2 | EXEC | GET a
SET a 1 | WATCH a | SET a 2 NX | MULTI | SET a 3 | EXEC | GET a
SET a 1 | WATCH a | EXPIRE a 100 | MULTI | SET a 2 | EXEC | GET a
SET a 1 | WATCH a | DEL b | DEL a | MULTI | SET a 2 | EXEC | GET a
SET a 1 | WATCH a | APPEND a x | MULTI | GET a | EXEC
RPUSH l 1 2 | WATCH l | LPOP l | MULTI | LLEN l | EXEC | WATCH l | LLEN l | MULTI | LLEN l | EXEC
WATCH | UNWATCH x | MULTI x | DISCARD x | UNWATCH
SET a 1 EX 100 | TTL a | SET a 1 | TTL a | TTL b | PTTL b
SET a 1 EX 100 | SET a 2 KEEPTTL | TTL a | PERSIST a | PERSIST a | TTL a | PERSIST b
SET a 1 EX 0 | SET a 1 EX -1 | SET a 1 PX x | SET a 1 EX | SET a 1 EX 1 PX 1 | SET a 1 EX 1 KEEPTTL | GET a
SET a 1 EX 9223372036854775807 | SETEX a 0 1 | SETEX a x 1 | PSETEX a -5 1 | SETEX a 9 | GET a
SETEX a 100 1 | TTL a | PSETEX a 100000 2 | TTL a | GET a
EXPIRE a 100 | SET a 1 | EXPIRE a 100 | EXPIRE a x | EXPIRE a 100 ZZ | EXPIRE a | TTL a
SET a 1 | EXPIRE a 10 NX XX | EXPIRE a 10 GT LT | EXPIRE a 10 NX GT | EXPIRE a 9223372036854775807 | TTL a
SET a 1 | EXPIRE a -1 | EXISTS a | SET a 1 | EXPIRE a 0 | EXISTS a | SET a 1 | PEXPIREAT a 1 | EXISTS a
SET a 1 EXAT 1 | GET a | SET a 1 PXAT 99999999999999 GET | GET a | SET a 2 XX GET EX 10
SET a 5 EX 100 | INCR a | TTL a | MSET a 1 | TTL a | SET a 5 EX 100 | DEL a | SET a 5 | TTL a
RPUSH l 1 | EXPIRE l 100 | RPUSH l 2 | TTL l | SET l x EX 10 GET | SET l x EX 10 | TTL l
"""


def test_transactions_and_deadlines_answer_as_in_redis(redis: Path) -> None:  # noqa: F811
    for line in CONVERSATION.strip().splitlines():
        # Each line begins with an empty store.
        sent = line.replace(" | ", "\n").encode() + b"\n"
        assert lines(ask_port([sent], Store())) == lines(ask_redis(redis, sent)), line
