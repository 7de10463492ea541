"""DBSIZE, KEYS and SCAN over the whole store, with replies as if it were not sharded.

SCAN's cursor is the same as for one shard (raft/kv/data/key_index.py): the number of a bucket, by a hash that
is the same everywhere. All shards continue from that bucket. Whatever they read beyond the shard that got
least far is left for the next call. So the scan advances through all shards side by side, and finds a key in
its bucket whichever shard has it by then.
"""

import zlib
from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result
from faultlab.systems.raft.kv.data.glob import compile_glob
from faultlab.systems.raft.kv.data.instruction import MAX_REPLY_BYTES, REPLY_TOO_LONG, Op
from faultlab.systems.raft.kv.data.key_index import BUCKETS
from faultlab.systems.sharding.router.scans.shard_scan import ShardReplies
from faultlab.systems.sharding.router.stored_names import to_client_key

MIN_SCAN_COUNT = 10
"""The minimum number of keys that a scan examines per shard."""

_encode = msgspec.msgpack.Encoder().encode


def encode_for_shard(args: list[Any], shards: int) -> bytes:
    """Encodes the command that each shard gets. SCAN's COUNT is divided among the `shards` shards."""
    if args[0] == Op.SCAN:
        _, cursor, pattern, count, kind, prefixes = args
        count = min(count, max(MIN_SCAN_COUNT, 2 * count // max(shards, 1)))
        args = [Op.SCAN, cursor, pattern, count, kind, prefixes]
    return _encode(args)


def _merge_sizes(replies: ShardReplies) -> Result:
    """Returns the sum of the shards' DBSIZE replies."""
    return sum(reply for reply in replies.values() if isinstance(reply, int))


def _merge_keys(replies: ShardReplies) -> Result:
    """Concatenates the shards' KEYS replies, or returns an error if they exceed `MAX_REPLY_BYTES`."""
    keys: list[Result] = []
    for reply in replies.values():
        if isinstance(reply, list):
            keys += reply
    size = sum(len(key) for key in keys if isinstance(key, bytes))
    return keys if size <= MAX_REPLY_BYTES else REPLY_TOO_LONG


def _merge_scans(replies: ShardReplies) -> Result:
    """Returns the lowest of the shards' cursors, and the keys in the buckets before it.

    A cursor is a bucket number plus one, and 0 means that the scan is complete.
    """
    pages: list[Any] = list(replies.values())
    end = min((int(cursor) or BUCKETS + 1 for cursor, _ in pages), default=BUCKETS + 1)
    complete: list[Result] = []
    for _, keys in pages:
        complete += [key for key in keys if zlib.crc32(key) % BUCKETS < end - 1]
    return [b"%d" % (end if end <= BUCKETS else 0), complete]


MERGE_LISTINGS: Mapping[int, Callable[[ShardReplies], Result]] = {
    Op.DBSIZE: _merge_sizes,
    Op.KEYS: _merge_keys,
    Op.SCAN: _merge_scans,
}
"""The function that merges the shards' replies into the store's reply, by op."""


def remove_filters(args: list[Any]) -> list[Any]:
    """Returns KEYS or SCAN without its pattern and prefixes, which would not match names that
    rules produced."""
    if args[0] == Op.KEYS:
        return [Op.KEYS, b"*", None]
    return [Op.SCAN, args[1], b"*", *args[3:5], None]


def restore_client_keys(args: list[Any], result: Any) -> Result:
    """Converts the result of `remove_filters(args)` into the reply to `args`.

    Maps the stored names back to the client's keys, and applies the pattern and prefixes.
    """
    if isinstance(result, str):
        return result
    pattern = args[1 if args[0] == Op.KEYS else 2]
    prefixes = args[-1]
    matches = compile_glob(pattern).fullmatch
    allowed_prefixes = (b"",) if prefixes is None else tuple(prefixes)
    names = result if args[0] == Op.KEYS else result[1]
    keys = dict.fromkeys(map(to_client_key, names))
    matching: list[Result] = [key for key in keys if key.startswith(allowed_prefixes) and matches(key)]
    return matching if args[0] == Op.KEYS else [result[0], matching]
