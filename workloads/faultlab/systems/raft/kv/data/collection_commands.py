"""Sets, hashes and sorted sets: the subset of Redis' commands that redis-benchmark and small programs use."""

import re
from collections.abc import Callable, Iterator
from enum import IntEnum
from functools import partial
from math import inf
from typing import Any
from zlib import crc32

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import CommandSpec, Shape
from faultlab.runtime.resp.handler import Kind as Access
from faultlab.systems.raft.kv.data.collection import (
    MAX_COLLECTION_BYTES,
    TOO_LARGE,
    Collection,
    Item,
    Kind,
    size_of_item,
)
from faultlab.systems.raft.kv.data.instruction import (
    KEY_TOO_LONG,
    MAX_KEY_BYTES,
    MAX_REPLY_BYTES,
    MAX_VALUE_BYTES,
    NOT_AN_INTEGER,
    READ_FLAGS,
    REMOVE_FLAGS,
    REPLY_TOO_LONG,
    SYNTAX_ERROR,
    UNSTAMPED,
    VALUE_TOO_LONG,
    WRITE_FLAGS,
    Command,
    Instruction,
    Op,
    Prepared,
    are_integers,
    are_keys,
    are_values,
    encode,
    parse_integer,
)
from faultlab.systems.raft.kv.data.keyspace import WRONG_TYPE, Keyspace


class PopOrder(IntEnum):
    """Which members a pop takes."""

    ANY = 0
    LOWEST = 1
    HIGHEST = 2


_KINDS: dict[int, Kind] = {0: "set", 1: "hash", 2: "zset"}
_SET, _HASH, _SORTED = _KINDS
_ANY, _LOWEST, _HIGHEST = map(int, PopOrder)
_NO_COUNT = -1
"""Marks an omitted count: the reply is a single member."""

_SCORE = re.compile(
    rb"[+-]?(?:(?P<decimal>\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|inf(?:inity)?"
    rb"|0x(?P<hex>[\da-f]+(?:\.[\da-f]*)?|\.[\da-f]+)(?:p[+-]?\d+)?)",
    re.IGNORECASE,
)
_NOT_A_SCORE = error_line("ERR value is not a valid float")
_NOT_POSITIVE = error_line("ERR value is out of range, must be positive")


def _make_arity_error(name: str) -> str:
    """Returns the error line for a command with the wrong number of arguments."""
    return error_line(f"ERR wrong number of arguments for '{name}' command")


def _prepare(op: Op, kind: int, args: list[bytes]) -> Prepared:
    """Encodes a command that takes a key and zero or more members, or returns an error reply if one of them
    is too long.
    """
    if len(args[1]) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    if any(len(member) > MAX_VALUE_BYTES for member in args[2:]):
        return VALUE_TOO_LONG
    return encode((int(op), args[1], kind, *args[2:]))


def _prepare_sadd(args: list[bytes]) -> Prepared:
    """Encodes SADD as a PUT_MEMBERS whose members have no values, or returns an error line."""
    _, key, *members = args
    pairs: list[Item] = []
    for member in members:
        pairs += (member, None)
    return _prepare_put(key, _SET, pairs)


def _prepare_hset(args: list[bytes]) -> Prepared:
    """Encodes HSET's field-value pairs as a PUT_MEMBERS, or returns an error line."""
    return _make_arity_error("hset") if len(args) % 2 else _prepare_put(args[1], _HASH, args[2:])


def _parse_score(text: bytes) -> float | None:
    """Returns the score, or None. Like Redis, rejects numbers that overflow or underflow."""
    match = _SCORE.fullmatch(text)
    if match is None:
        return None
    try:
        score = float.fromhex(text.decode()) if match["hex"] else float(text)
    except OverflowError:
        return None
    digits = match["hex"] or match["decimal"] or b""
    return score if 0 < abs(score) < inf or not digits.strip(b"0.") else None


def _prepare_zadd(args: list[bytes]) -> Prepared:
    """Encodes ZADD as a PUT_MEMBERS, or returns an error line. Redis' options are refused."""
    if len(args) % 2:
        return SYNTAX_ERROR
    pairs: list[Item] = []
    for text, member in zip(args[2::2], args[3::2], strict=True):
        if text.upper() in (b"NX", b"XX", b"GT", b"LT", b"CH", b"INCR"):
            return error_line(
                "ERR syntax error: ZADD KEY SCORE MEMBER ... is expected; it has no options here"
            )
        score = _parse_score(text)
        if score is None:
            return _NOT_A_SCORE
        pairs += (member, score)
    return _prepare_put(args[1], _SORTED, pairs)


def _prepare_put(key: bytes, kind: int, pairs: list[Any]) -> Prepared:
    """Encodes a PUT_MEMBERS from alternating members and values, or returns a size limit's error."""
    if len(key) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    if any(isinstance(element, bytes) and len(element) > MAX_VALUE_BYTES for element in pairs):
        return VALUE_TOO_LONG
    return encode((int(Op.PUT_MEMBERS), key, kind, *pairs))


def _prepare_pop(name: str, kind: int, order: int, args: list[bytes]) -> Prepared:
    """Encodes a pop with an optional count from a set or sorted set, or returns an error line."""
    if len(args) > 3:
        return _make_arity_error(name)
    if len(args[1]) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    count = _NO_COUNT if len(args) == 2 else parse_integer(args[2])
    if count is None or (count < 0 and len(args) == 3):
        return _NOT_POSITIVE
    return encode((int(Op.POP_MEMBERS), args[1], kind, order, count, UNSTAMPED))


def _prepare_zrange(args: list[bytes]) -> Prepared:
    """Encodes `ZRANGE KEY START STOP [REV] [WITHSCORES]`, or returns an error line."""
    if len(args[1]) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    start, stop = parse_integer(args[2]), parse_integer(args[3])
    if start is None or stop is None:
        return NOT_AN_INTEGER
    options = [option.upper() for option in args[4:]]
    if not {*options} <= {b"REV", b"WITHSCORES"}:
        return error_line("ERR syntax error: ZRANGE KEY START STOP [REV] [WITHSCORES] is expected")
    return encode((int(Op.ZRANGE), args[1], start, stop, b"REV" in options, b"WITHSCORES" in options))


def _find(data: Keyspace, key: bytes, kind: int) -> Collection | str | None:
    """Returns the collection, None for a missing key, or an error line for another type."""
    value = data.get(key)
    if value is None:
        return None
    return value if isinstance(value, Collection) and value.kind == _KINDS[kind] else WRONG_TYPE


def _make_writable(data: Keyspace, value: Collection) -> Collection:
    """Returns the collection, or a copy of it if a frozen store shares it."""
    return value if value.generation == data.generation else value.copy(data.generation)


def _put_members(data: Keyspace, args: list[Any]) -> Result:
    """Adds or replaces members, creating the collection if necessary; returns the number added.

    Returns an error reply, and changes nothing, for a key of another type or a collection that could grow too
    large.
    """
    _, key, kind, *flat_pairs = args
    pairs = list(zip(flat_pairs[::2], flat_pairs[1::2], strict=True))
    value = _find(data, key, kind)
    if isinstance(value, str):
        return value
    if value is None:
        value = Collection(_KINDS[kind], {}, 0, data.generation)
    if value.size + sum(size_of_item(*pair) for pair in pairs) > MAX_COLLECTION_BYTES:
        return TOO_LARGE
    value = _make_writable(data, value)
    added = sum([value.put(member, payload) for member, payload in pairs])
    data.assign(key, value)
    return added


def _remove_members(data: Keyspace, args: list[Any]) -> Result:
    """Removes members, and the key with its last member; returns the number removed, or an error reply for a
    key of another type.
    """
    _, key, kind, *members = args
    value = _find(data, key, kind)
    if not isinstance(value, Collection):
        return value or 0
    value = _make_writable(data, value)
    removed = sum([value.remove(member) for member in members])
    _store_or_remove(data, key, value)
    return removed


def _pop_members(data: Keyspace, args: list[Any]) -> Result:
    """Removes and returns the lowest, highest or random members, with their scores for a sorted set.

    Random choices derive from log time and contents, so all replicas agree. A key of another type or too long
    a reply yields an error and removes nothing.
    """
    _, key, kind, order, count, _ = args
    value = _find(data, key, kind)
    if not isinstance(value, Collection):
        return value if value is not None or (count == _NO_COUNT and kind == _SET) else []
    ranked = value.ranked
    popped: list[tuple[float, bytes]] = []
    size = 0
    positions = _choose_positions(
        order, len(ranked), 1 if count == _NO_COUNT else count, b"%d %b" % (data.now_ms, key)
    )
    for position in positions:
        popped.append(ranked[position])
        size += len(ranked[position][1])
        if size > MAX_REPLY_BYTES:
            return REPLY_TOO_LONG
    value = _make_writable(data, value)
    for _, member in popped:
        value.remove(member)
    _store_or_remove(data, key, value)
    if kind == _SET:
        return popped[0][1] if count == _NO_COUNT else dict.fromkeys([member for _, member in popped])
    if count == _NO_COUNT:
        return [popped[0][1], popped[0][0]]
    return {member: score for score, member in popped}


def _choose_positions(order: int, length: int, count: int, salt: bytes) -> Iterator[int]:
    """Yields up to `count` distinct positions in `Collection.ranked`: from the lowest up, from the highest
    down, or in sequence from a start that `salt` determines.
    """
    count = min(count, length)
    if order == _LOWEST:
        yield from range(count)
    elif order == _HIGHEST:
        yield from range(length - 1, length - 1 - count, -1)
    else:
        first = crc32(b"%d %b" % (length, salt)) % length
        yield from ((first + offset) % length for offset in range(count))


def _store_or_remove(data: Keyspace, key: bytes, value: Collection) -> None:
    """Stores the collection under its key, or removes the key if the collection is empty."""
    if value.items:
        data.assign(key, value)
    else:
        data.remove(key)


def _count_members(data: Keyspace, args: list[Any]) -> Result:
    """Returns a collection's number of members: 0 for a missing key, an error for another type."""
    value = _find(data, args[1], args[2])
    return len(value.items) if isinstance(value, Collection) else value or 0


def _get_members(data: Keyspace, args: list[Any]) -> Result:
    """Returns each member's value, or null if it is absent. For a set, returns whether it is present."""
    _, key, kind, *members = args
    value = _find(data, key, kind)
    if isinstance(value, str):
        return value
    items = {} if value is None else value.items
    if kind == _SET:
        return [int(member in items) for member in members]
    found = [items.get(member) for member in members]
    return REPLY_TOO_LONG if _count_bytes(found) > MAX_REPLY_BYTES else list[Result](found)


def _get_member(data: Keyspace, args: list[Any]) -> Result:
    """Returns one member's value, or null if absent. For a set, returns 1 or 0 for its presence."""
    found = _get_members(data, args)
    return found[0] if isinstance(found, list) else found


def _get_all_members(data: Keyspace, args: list[Any]) -> Result:
    """Returns a map of members to values: an empty list for a missing key, or an error line."""
    value = _find(data, args[1], args[2])
    if not isinstance(value, Collection):
        return value or []
    return REPLY_TOO_LONG if value.size > MAX_REPLY_BYTES else dict[bytes | str, Result](value.items.items())


def _zrange(data: Keyspace, args: list[Any]) -> Result:
    """Returns a sorted set's members from rank `start` to `stop`, inclusive, optionally with their scores."""
    _, key, start, stop, backwards, with_scores = args
    value = _find(data, key, _SORTED)
    if not isinstance(value, Collection):
        return value or []
    ranked = value.ranked[::-1] if backwards else value.ranked
    first = max(start + len(ranked), 0) if start < 0 else start
    last = stop + len(ranked) if stop < 0 else stop
    found = ranked[first : last + 1] if last >= 0 else []
    if _count_bytes([member for _, member in found]) > MAX_REPLY_BYTES:
        return REPLY_TOO_LONG
    if with_scores and found:
        return {member: score for score, member in found}
    return [member for _, member in found]


def _count_bytes(values: list[Any]) -> int:
    """Returns the total length of the byte strings in `values`, ignoring other types."""
    return sum(len(value) for value in values if isinstance(value, bytes))


def _is_valid_member_command(args: list[Any], min_members: int = 1) -> bool:
    """Returns whether the arguments are a key, a kind of collection and at least `min_members` members."""
    return (
        len(args) >= 2 + min_members
        and are_keys(args[:1])
        and are_integers(args[1:2], _SET, _SORTED)
        and (len(args) == 2 or are_values(args[2:]))
    )


def _is_valid_put(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, a kind, and members with values that suit the kind."""
    if (
        len(args) < 4
        or len(args) % 2
        or not _is_valid_member_command(args[:2], 0)
        or not are_values(args[2::2])
    ):
        return False
    items = args[3::2]
    match args[1]:
        case 0:
            return all(payload is None for payload in items)
        case 1:
            return are_values(items)
        case _:
            # Only NaN is not equal to itself.
            return all(type(score) is float and score == score for score in items)


def _is_valid_pop(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, a kind, its pop order, a count and an unset timestamp."""
    return (
        len(args) == 5
        and _is_valid_member_command(args[:2], 0)
        and (args[1] == _SET) == (args[2] == _ANY)
        and args[1] != _HASH
        and are_integers(args[2:3], _ANY, _HIGHEST)
        and are_integers(args[3:4], _NO_COUNT)
        and type(args[4]) is int
        and args[4] == UNSTAMPED
    )


def _is_valid_zrange(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, two integer positions and two boolean options."""
    return (
        len(args) == 5
        and are_keys(args[:1])
        and are_integers(args[1:3])
        and all(type(option) is bool for option in args[3:])
    )


_SHAPES: dict[str, Shape] = {
    "HGETALL": "map",
    "SMEMBERS": "set",
    "SPOP": "set",
    "ZPOPMIN": "array",
    "ZPOPMAX": "array",
}


def _define_write(
    name: str, arity: int, summary: str, prepare: Callable[[list[bytes]], Prepared], reveals: bool = False
) -> Command:
    """Returns the command table's entry for a collection write whose first argument is its only key."""
    flags = WRITE_FLAGS if name in ("SADD", "HSET", "ZADD") else REMOVE_FLAGS
    return Command(
        CommandSpec(name, arity, Access.WRITE, summary, flags, 1, 1, 1, reveals, shape=_SHAPES.get(name)),
        prepare,
    )


def _define_read(name: str, arity: int, summary: str, prepare: Callable[[list[bytes]], Prepared]) -> Command:
    """Returns the command table's entry for a collection read whose first argument is its only key."""
    return Command(
        CommandSpec(name, arity, Access.READ, summary, READ_FLAGS, 1, 1, 1, shape=_SHAPES.get(name)), prepare
    )


COMMANDS = (
    _define_write("SADD", -3, "Adds members to a set; returns how many are new.", _prepare_sadd),
    _define_write("SREM", -3, "Removes members of a set.", partial(_prepare, Op.REMOVE_MEMBERS, _SET)),
    _define_write(
        "SPOP", -2, "Pops any member of a set, or COUNT.", partial(_prepare_pop, "spop", _SET, _ANY), True
    ),
    _define_read("SCARD", 2, "How many members a set has.", partial(_prepare, Op.COUNT_MEMBERS, _SET)),
    _define_read("SISMEMBER", 3, "Whether a set has a member.", partial(_prepare, Op.GET_MEMBER, _SET)),
    _define_read("SMEMBERS", 2, "The members of a set.", partial(_prepare, Op.ALL_MEMBERS, _SET)),
    _define_write("HSET", -4, "Sets fields of a hash; returns how many are new.", _prepare_hset),
    _define_write("HDEL", -3, "Removes fields of a hash.", partial(_prepare, Op.REMOVE_MEMBERS, _HASH)),
    _define_read("HLEN", 2, "How many fields a hash has.", partial(_prepare, Op.COUNT_MEMBERS, _HASH)),
    _define_read("HGET", 3, "A field of a hash.", partial(_prepare, Op.GET_MEMBER, _HASH)),
    _define_read("HMGET", -3, "Fields of a hash.", partial(_prepare, Op.GET_MEMBERS, _HASH)),
    _define_read(
        "HGETALL", 2, "All fields of a hash and their values.", partial(_prepare, Op.ALL_MEMBERS, _HASH)
    ),
    _define_write(
        "ZADD", -4, "Adds members with their scores to a sorted set; returns how many are new.", _prepare_zadd
    ),
    _define_write(
        "ZREM", -3, "Removes members of a sorted set.", partial(_prepare, Op.REMOVE_MEMBERS, _SORTED)
    ),
    _define_write(
        "ZPOPMIN",
        -2,
        "Pops the member with the lowest score, or COUNT.",
        partial(_prepare_pop, "zpopmin", _SORTED, _LOWEST),
        True,
    ),
    _define_write(
        "ZPOPMAX",
        -2,
        "Pops the member with the highest score, or COUNT.",
        partial(_prepare_pop, "zpopmax", _SORTED, _HIGHEST),
        True,
    ),
    _define_read(
        "ZCARD", 2, "How many members a sorted set has.", partial(_prepare, Op.COUNT_MEMBERS, _SORTED)
    ),
    _define_read("ZSCORE", 3, "The score of a member.", partial(_prepare, Op.GET_MEMBER, _SORTED)),
    _define_read(
        "ZRANGE", -4, "Members by their scores, from start to stop; REV, WITHSCORES.", _prepare_zrange
    ),
)

INSTRUCTIONS = (
    Instruction(Op.PUT_MEMBERS, 2, Access.WRITE, _put_members, _is_valid_put, grows=True),
    Instruction(Op.REMOVE_MEMBERS, 2, Access.WRITE, _remove_members, _is_valid_member_command),
    Instruction(Op.POP_MEMBERS, 2, Access.WRITE, _pop_members, _is_valid_pop, stamped=True),
    Instruction(
        Op.COUNT_MEMBERS, 2, Access.READ, _count_members, partial(_is_valid_member_command, min_members=0)
    ),
    Instruction(Op.GET_MEMBER, 2, Access.READ, _get_member, _is_valid_member_command),
    Instruction(Op.GET_MEMBERS, 2, Access.READ, _get_members, _is_valid_member_command),
    Instruction(
        Op.ALL_MEMBERS, 2, Access.READ, _get_all_members, partial(_is_valid_member_command, min_members=0)
    ),
    Instruction(Op.ZRANGE, 2, Access.READ, _zrange, _is_valid_zrange),
)
