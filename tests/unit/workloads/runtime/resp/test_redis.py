"""The same bytes to a real Redis and to the client port: the same answers, whatever they look like."""

import itertools
import os
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import hiredis
import pytest

from faultlab.runtime.resp.connection import RespConnection

from tests.support.programs import REDIS, executable
from tests.unit.workloads.runtime.resp.test_acl import Applied
from tests.unit.workloads.runtime.resp.test_fuzzing import Port, Socket
from tests.unit.workloads.runtime.resp.test_parser import pack

_END = b"$15\r\nthat was all it\r\n"
_ASK_FOR_END = pack(b"ECHO", b"that was all it")


@pytest.fixture(scope="module")
def redis(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Runs a Redis server and yields the path of its socket."""
    binary = os.environ.get("FAULTLAB_TEST_REDIS") or executable(REDIS)
    folder = tmp_path_factory.mktemp("redis")
    path = folder / "socket"
    settings = ("--port", "0", "--unixsocket", str(path), "--save", "", "--appendonly", "no")
    server = subprocess.Popen((binary, *settings), cwd=folder, stdout=subprocess.PIPE)
    assert server.stdout is not None
    try:
        for line in server.stdout:
            if b"ready to accept connections" in line.lower():
                break
        else:
            raise AssertionError("redis-server does not start")
        yield path
    finally:
        server.kill()
        server.communicate()


def ask_redis(path: Path, sent: bytes) -> bytes:
    """Sends the bytes to Redis and returns its replies.

    They are sent in one piece. Otherwise a server that refuses them would reset the connection, and its
    replies would be lost.
    """
    with socket.socket(socket.AF_UNIX) as client:
        client.settimeout(10)
        client.connect(str(path))
        client.sendall(pack(b"FLUSHALL") + sent + _ASK_FOR_END)
        found = b""
        while not found.endswith(_END) and (data := client.recv(65536)):
            found += data
    return found.removeprefix(b"+OK\r\n")


def ask_port(chunks: list[bytes], store: Applied | None = None) -> bytes:
    port, transport = Port(store or Applied()), Socket()
    connection = RespConnection(port)
    connection.connection_made(transport)
    for chunk in (*chunks, _ASK_FOR_END):
        if not transport.closed:
            connection.data_received(chunk)
            port.turn()
    return bytes(transport.out)


def lines(answers: bytes) -> list[bytes]:
    """Splits replies into comparable lines, with only one kind of null.

    Error texts differ, so an error keeps only its code and whether it blames the protocol.
    """
    found = answers.replace(b"*-1\r\n", b"$-1\r\n").split(b"\r\n")
    return [
        line.split()[0] + (b" Protocol error" if b"Protocol error" in line else b"")
        if line[:1] == b"-"
        else line
        for line in found
    ]


STREAMS = {
    "an empty line, as redis-cli --pipe sends one": pack(b"SET", b"a", b"1") + b"\r\n" + pack(b"GET", b"a"),
    "empty arrays": b"*0\r\n*-1\r\n*0\r\nPING\r\n*0\r\n*-7\r\n",
    "spaces before, between and behind words": b"  SET  a\t 1 \r\n \t \nGET a\n",
    "quotes": b'SET a "hello"\r\nGET a\r\nSET b ""\r\nGET b\r\nSET "c d" \'e f\'\r\nGET "c d"\r\n',
    "escapes": rb'''SET a "\x41\n\t\"\\\q\xZZ" '''.strip() + b"\nGET a\nSET b 'it\\'s \\n'\nGET b\n",
    "half a word in quotes": b'SET a b"c d"\nGET a\n',
    "a quote that is not closed": b'PING\nSET a "b\nPING\n',
    "a quote that is not closed behind a backslash": b"SET a 'b\\'\nPING\n",
    "a quote that is closed inside a word": b'SET a "b"c\nPING\n',
    "inline commands behind arrays": (pack(b"SET", b"a", b"x") + b"GET a\r\n") * 3 + b"PING\n",
    "values that look like requests": pack(b"SET", b"a", b"\r\nPING\r\n*1\r\n$4\r\n") + b"GET a\n",
    "values without an end that is theirs": b"*3\r\n$3\r\nSET??$1\r\na\r\n$2\r\nbcxy" + pack(b"GET", b"a"),
    "a count that is no number": b"*1x\r\n",
    "a count with a zero before it": b"*01\r\n$4\r\nPING\r\n",
    "a count that is too large": b"*1048577\r\n",
    "a length that is no number": b"*1\r\n$x\r\n",
    "a length that is too large": b"*2\r\n$3\r\nGET\r\n$9999999999\r\n",
    "a null as an argument": b"*1\r\n$-1\r\n",
    "an integer as an argument": b"*2\r\n$4\r\nECHO\r\n:1\r\n",
    "an array as an argument": b"*1\r\n*1\r\n$4\r\nPING\r\n",
    "a command without a name": b"*1\r\n$0\r\n\r\n''\r\n",
    "an unknown command": b"1 2 3\r\n/nope\r\n_ a\r\n#t\r\n",
}  # fmt: skip


CONVERSATION = """
SETNX a 1 | SETNX a 2 | GETSET a 3 | GETSET b 1 | GET b | GETDEL a | GETDEL a | STRLEN a | STRLEN b
APPEND b xyz | APPEND c xyz | STRLEN b | TYPE b | TYPE nope
LPUSH l 1 2 3 | RPUSH l 4 | TYPE l | LRANGE l 0 -1 | LLEN l
SET b 1 | RPUSH l x | LPUSH b 1 | STRLEN l | GETDEL l | GETSET l x | SETNX l x
RPUSH l x | SET b 1 | APPEND l x | RPOP b | LPOP b 1
RPUSH l a b c d e | LPOP l | RPOP l | LPOP l 0 | LPOP l 2 | LPOP l | LPOP l 2 | EXISTS l
RPUSH l a b c | LPOP l x | LPOP l -1 | LPOP l 1 2
RPUSH l a b c d | RPOP l 3 | LRANGE l 0 -1 | RPOP l 99 | TYPE l | DBSIZE | DBSIZE x | UNLINK b c | \
UNLINK b
SCAN 0 COUNT 5000 | SCAN x | SCAN 0 COUNT 0 | SCAN 0 COUNT x | SCAN 0 MATCH | SCAN 0 FOO bar
KEYS | SCAN | GETDEL | SETNX a | STRLEN | LPUSH l | LPOP | TYPE
SET k v EX 100 | GETSET k w | TTL k | SET k v EX 100 | APPEND k w | TTL k | KEYS * | SETNX k v | TTL k
SCAN 0 COUNT 5000 | SCAN 0 COUNT 5000 TYPE list | SCAN 0 COUNT 5000 TYPE STRING MATCH [a-k]
SADD s a b a | SADD s a c | SCARD s | SISMEMBER s a | SISMEMBER s x | SREM s a x | SREM s b c | EXISTS s | \
TYPE s
SADD s a | SPOP s | SPOP s | SPOP s 2 | SADD s a | SPOP s 0 | SPOP s 2 | SCARD s | SMEMBERS s | SADD s a | \
SMEMBERS s
SADD s a | TYPE s | GET s | SET s 1 GET | GETDEL s | APPEND s x | RPUSH s x | LLEN s | HSET s a b | \
ZADD s 1 a | INCR s
SPOP s x | SPOP s -1 | SPOP s 1 2 | SADD s | SPOP | SREM x y | SISMEMBER x y | SCARD x
HSET h a 1 b 2 | HSET h a 3 c 4 | HGET h a | HGET h x | HGET x x | HMGET h a x b | HMGET x a | HGETALL h | \
HGETALL x
HSET h a 1 b 2 | HLEN h | HDEL h a x | HDEL h b | EXISTS h | HSET h a | HSET h a 1 b | TYPE h | HLEN x | \
HDEL x a
HSET h a 1 | SADD h a | SMEMBERS h | ZRANGE h 0 -1 | HGET h a | SCAN 0 COUNT 5000 TYPE hash | TYPE h | \
MGET h
ZADD z 2 b 1 a 3 c | ZADD z 5 a 4 d | ZCARD z | ZSCORE z a | ZSCORE z x | ZSCORE x x | \
ZRANGE z 0 -1 WITHSCORES
ZADD z 2 b 1 a 3 c 2 aa 2 ab | ZRANGE z 0 1 | ZRANGE z -2 -1 | ZRANGE z 3 1 | ZRANGE z 0 -1 REV | \
ZRANGE z 0 99
ZADD z 2 b 1 a 3 c 4 d | ZPOPMIN z | ZPOPMAX z | ZPOPMIN z 5 | ZPOPMIN z | ZPOPMAX z 2 | EXISTS z | \
ZRANGE z 0 -1
ZADD z inf a -inf b 1.5 c 1e3 d .25 e -0.5 f 1e20 g | ZRANGE z 0 -1 WITHSCORES | ZREM z a x | \
ZREM z b c d e f g
ZADD z 0x10 a -0X.8p2 b 0x0p9 c | ZRANGE z 0 -1 WITHSCORES | ZADD z 0x a | ZADD z 0x1p9999 a | \
  ZADD z 0x1p-9999 a
SET k v EX 1 EX 200 | TTL k | SET k v KEEPTTL KEEPTTL | TTL k | SET k v EX 1 PX 2 | SET k v EX x EX 100
ZADD z x a | ZADD z nan a | ZADD z 1 | ZADD z 1 a 2 | ZADD z 1_0 a | TYPE z | ZPOPMIN z 0 | ZPOPMIN z x | \
ZRANGE z a b
SETEX k 10 v | GETDEL k | TTL k | CONFIG GET save | CONFIG GET nothing
"""


def test_everyday_commands_answer_as_in_redis(redis: Path) -> None:
    for line in CONVERSATION.strip().splitlines():
        # Each line begins with an empty store.
        sent = line.replace(" | ", "\n").encode() + b"\n"
        assert lines(ask_port([sent])) == lines(ask_redis(redis, sent)), line


CHARACTERS = [b"a", b"b", b"*", b"]", b"\\"]
PATTERNS = [
    b"*", b"", b"**", b"a", b"a*", b"*a", b"*a*", b"a*b*c", b"?", b"a?", b"?*", b"*?", b"*a*?b", b"[ab]",
    b"[^ab]", b"[a-c]1", b"[c-a]1", b"[^a-c]*", b"[]", b"[^]", b"[a", b"[a-", b"[a-]", b"[-a]", b"[]a]",
    b"a[", b"\\*", b"\\a", b"a\\", b"[\\]]", b"[\\-x]", b"*\\**", b"a.c", b"(a|b)", b"a$", b"^a", b"*\n*",
    b"A*", b"*ab", b"aab*b", b"*[1-3]", b"[^", b"[a-c",
]  # fmt: skip


def test_patterns_match_what_they_match_in_redis(redis: Path) -> None:
    keys = [b"".join(key) for n in range(1, 4) for key in itertools.product(CHARACTERS, repeat=n)]
    keys += [b"a1", b"c1", b"d3", b"a.c", b"(a|b)", b"a$", b"^a", b"\n", b"a\nb", b"A", b"aabab", b"\xff"]
    sent = pack(b"MSET", *[key for key in keys for _ in range(2)]) + b"".join(
        pack(b"KEYS", pattern) for pattern in PATTERNS
    )
    for pattern, theirs, ours in zip(
        PATTERNS, key_lists(ask_redis(redis, sent)), key_lists(ask_port([sent])), strict=True
    ):
        assert ours == theirs, pattern


def key_lists(answers: bytes) -> list[list[bytes]]:
    reader = hiredis.Reader()
    reader.feed(answers)
    return [sorted(answer) for answer in iter(reader.gets, False) if isinstance(answer, list)]


@pytest.mark.parametrize("sent", STREAMS.values(), ids=STREAMS)
def test_a_stream_is_read_as_redis_reads_it_wherever_it_is_cut(redis: Path, sent: bytes) -> None:
    expected = lines(ask_redis(redis, sent))
    for cuts in ([], [len(sent) // 3, len(sent) // 2], range(len(sent))):
        bounds = [0, *cuts, len(sent)]
        assert lines(ask_port([sent[a:b] for a, b in itertools.pairwise(bounds)])) == expected
