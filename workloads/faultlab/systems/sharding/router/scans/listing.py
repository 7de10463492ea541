"""DBSIZE, KEYS and SCAN over the whole store, answered as if it were not sharded.

SCAN's cursor is that of one shard (raft/kv/data/key_index.py): the number of a bucket, by a hash that is the
same everywhere. All shards are asked to go on from there; what they have read beyond the one that came least
far is left for next time. So the scan goes through all shards side by side, and a key is met in its bucket
wherever it lies by then.
"""

import zlib
from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result
from faultlab.systems.raft.kv.data.glob import compile_glob
from faultlab.systems.raft.kv.data.instruction import MAX_REPLY_BYTES, REPLY_TOO_LONG, Op
from faultlab.systems.raft.kv.data.key_index import BUCKETS
from faultlab.systems.sharding.router.names import original
from faultlab.systems.sharding.router.scans.shard_scan import Answers

LEAST_COUNT = 10
"""The minimum number of keys that a scan examines per shard."""

_encode = msgspec.msgpack.Encoder().encode


def ask_shard(args: list[Any], shards: int) -> bytes:
    """Builds the request that each shard gets for such a command. A COUNT of SCAN is meant for all of them
    together."""
    if args[0] == Op.SCAN:
        _, cursor, pattern, count, kind, prefixes = args
        count = min(count, max(LEAST_COUNT, 2 * count // max(shards, 1)))
        args = [Op.SCAN, cursor, pattern, count, kind, prefixes]
    return _encode(args)


def _size(answers: Answers) -> Result:
    return sum(answer for answer in answers.values() if isinstance(answer, int))


def _keys(answers: Answers) -> Result:
    keys = [key for answer in answers.values() if isinstance(answer, list) for key in answer]
    return (
        keys if sum(len(key) for key in keys if isinstance(key, bytes)) <= MAX_REPLY_BYTES else REPLY_TOO_LONG
    )


def _scan(answers: Answers) -> Result:
    """Cursors are numbers of buckets plus one; 0 is behind the last."""
    pages: list[Any] = list(answers.values())
    end = min((int(cursor) or BUCKETS + 1 for cursor, _ in pages), default=BUCKETS + 1)
    read = [key for _, keys in pages for key in keys if zlib.crc32(key) % BUCKETS < end - 1]
    return [b"%d" % (end if end <= BUCKETS else 0), read]


SUM_UP: Mapping[int, Callable[[Answers], Result]] = {Op.DBSIZE: _size, Op.KEYS: _keys, Op.SCAN: _scan}
"""By op: the store's answer from those of its shards."""


def without_names(args: list[Any]) -> list[Any]:
    """KEYS or SCAN for all keys: where rules have changed names, no pattern fits what shards have."""
    if args[0] == Op.KEYS:
        return [Op.KEYS, b"*", None]
    return [Op.SCAN, args[1], b"*", *args[3:5], None]


def renamed(args: list[Any], result: Any, only: Callable[[bytes], bool] = lambda _name: True) -> Result:
    """The answer to that, as the client would have it: with its own names, of the keys that it asked for."""
    if isinstance(result, str):
        return result
    pattern, prefixes = args[1 if args[0] == Op.KEYS else 2], args[-1]
    matches = compile_glob(pattern).fullmatch
    begins = (b"",) if prefixes is None else tuple(prefixes)
    names = result if args[0] == Op.KEYS else result[1]
    keys = dict.fromkeys(map(original, filter(only, names)))
    chosen: list[Result] = [key for key in keys if key.startswith(begins) and matches(key)]
    return chosen if args[0] == Op.KEYS else [result[0], chosen]
