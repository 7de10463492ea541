"""Seeded random commands get the same replies, with the same wire types, from Redis and from both stores.

FAULTLAB_TEST_REDIS names another redis-server than the pinned one; FAULTLAB_TEST_SEEDS runs more seeds.
"""

import io
import os
import random
import re

import pytest

from faultlab.runtime.resp.encoder import encode
from faultlab.systems.raft.kv.commands import prepare_transaction

from tests.unit.workloads.runtime.resp.test_acl import Applied
from tests.unit.workloads.runtime.resp.test_redis import ask_port, ask_redis
from tests.unit.workloads.runtime.resp.test_redis import redis as redis
from tests.unit.workloads.systems.sharding.router.shard_world import World
from tests.unit.workloads.systems.sharding.router.test_pipelines import Client

SCORES = {
    "1e17": "100000000000000000", "1e-7": "1e-7", "1e-6": "0.000001", "1.5e-6": "1.5e-6", "0.1": "0.1",
    "5e18": "5e+18", "-1e20": "-1e+20", "1234567890123e7": "12345678901230000000", "1e300": "1e+300",
    "12345.1234567": "1.23451234567e+4", "1234.1234567": "1234.1234567", "-inf": "-inf", "3.0": "3",
    "0.00012345": "1.2345e-4", "-0": "0",
}  # fmt: skip
"""The values as Redis 8 prints them."""
WORDS = {
    "v": ["a", "b", "c", "7", "-1", '""', "07", "9223372036854775807"],
    "i": ["0", "1", "2", "-1", "-2", "9", "-9"],
    "n": ["0", "1", "2", "9"],
    "score": [*SCORES, "nan", "x", "1e999", "1e-999"],
}
KEYS = ("k", "l", "s", "h", "z")
TEMPLATES = """
GET k|SET k v|SET k v NX|SET k v XX|SET k v GET|SET k v EX 9000|SET k v KEEPTTL|SETNX k v|GETSET k v|GETDEL k
SETEX k 9000 v|APPEND k v|STRLEN k|INCR k|DECR k|INCRBY k v|DECRBY k i|MGET k l k|MSET k v k v|DEL k l
UNLINK s h|DEL z|EXISTS k s k|TYPE z|DBSIZE|KEYS *|EXPIRE l 9000|EXPIRE h 0|PERSIST k|PERSIST l|TTL missing
LPUSH l v v|RPUSH l v|LPOP l|RPOP l|LPOP l 2|RPOP l 1|LRANGE l i i|LLEN l
SADD s v v|SREM s v|SPOP s 0|SPOP s 99|SPOP missing|SCARD s|SISMEMBER s v|SMEMBERS s
HSET h v v|HDEL h v v|HGET h v|HMGET h v v|HGETALL h|HLEN h
ZADD z score v|ZADD z score v score v|ZREM z v|ZCARD z|ZSCORE z v|ZRANGE z i i|ZRANGE z 0 -1 WITHSCORES
ZRANGE z i i REV WITHSCORES|ZPOPMIN z|ZPOPMAX z|ZPOPMIN z 2|ZPOPMAX z 9
"""
SINCE_7 = "LPOP l n|ZPOPMIN z n|ZPOPMAX z n|SET k v NX GET|EXPIRE k 9000 NX|EXPIRETIME missing"


def split_templates(text):
    return re.split(r"[|\n]", text.strip())


def fill(template, rng, words=WORDS, name_key=lambda key, rng: key + rng.choice("12")):
    """Returns a command for the template. One key in ten is meant for another type."""

    def fill_word(word):
        if word in KEYS:
            return name_key(word if rng.random() < 0.9 else rng.choice(KEYS), rng)
        return rng.choice(words.get(word, [word]))

    return " ".join(map(fill_word, template.split()))


def script(seed, modern):
    rng = random.Random(seed)
    templates = split_templates(TEMPLATES + SINCE_7 * modern)
    return [fill(rng.choice(templates), rng) for _ in range(600)]


def is_modern(redis):
    version = re.search(rb"redis_version:(\d+)\.(\d+)", ask_redis(redis, b"INFO server\n"))
    return tuple(map(int, version.groups())) >= (7, 2)


def parse(stream):
    """One reply as (type, content); clients' parsers hide the types that are compared here."""
    line = stream.readline()
    kind, text = line[:1], line[1:-2]
    if kind in (b"$", b"*") and text == b"-1":
        return kind, None
    if kind in (b"$", b"="):
        return kind, stream.read(int(text) + 2)[:-2]
    if kind in (b"*", b"~", b"%"):
        return kind, [parse(stream) for _ in range(int(text) * (2 if kind == b"%" else 1))]
    return kind, text.split()[0] if kind == b"-" else text


def comparable(line, reply, modern):
    """Sorts what has no order. Redis before 7.2 prints scores with 17 digits: there their values count."""
    kind, content = reply
    if isinstance(content, list):
        items = [comparable(line, element, modern) for element in content]
        return kind, sorted(items) if line.startswith(("KEYS", "SMEMBERS", "SPOP")) else items
    if not modern and line.startswith("Z") and re.fullmatch(rb"-?[\d.]+(e.\d+)?", content or b""):
        return kind, float(content)
    return reply


def ask_shards(sent):
    world = World(nodes=2, shards=3)
    client = Client(world, world.endpoints["n0"])
    client.connection.data_received(sent + b"PING\n")
    world.wait(lambda: client.port.turn() or client.socket.out.endswith(b"+PONG\r\n"), 60)
    return bytes(client.socket.out)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(int(os.environ.get("FAULTLAB_TEST_SEEDS", "2"))))
@pytest.mark.parametrize("protocol", [2, 3])
def test_both_stores_answer_as_redis_does(redis, protocol, seed):
    modern = is_modern(redis)
    lines = script(seed, modern)
    sent = "".join(f"{line}\n" for line in (f"HELLO {protocol}", *lines)).encode()

    def replies(data):
        stream = io.BytesIO(data)
        parse(stream)
        return [(line, comparable(line, parse(stream), modern)) for line in lines]

    expected = replies(ask_redis(redis, sent))
    assert replies(ask_port([sent])) == expected
    assert replies(ask_shards(sent)) == expected


def test_scores_are_printed_as_in_redis_8():
    assert {text: encode(float(text), True)[1:-2].decode() for text in SCORES} == SCORES


def test_empty_replies_keep_their_type_in_transactions_and_sessions():
    sent = b"HELLO 3\nSESSION OPEN\nZADD z 1 a\nMULTI\nHGETALL h\nPING\nSMEMBERS s\nZPOPMIN z 0\nEXEC\n"
    store = Applied()
    store.prepare_transaction = prepare_transaction
    replies = ask_port([sent + b"REQ 1 1 SPOP s 2\nZPOPMIN z 0\n"], store)
    assert b"*4 %0 +PONG ~0 *0 ~0 *0 " in replies.replace(b"\r\n", b" ")
