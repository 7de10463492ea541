"""Lists: LPUSH, RPUSH, LPOP, RPOP, LRANGE and LLEN, as in Redis.

A list is grown in place unless a frozen copy of the store shares it; then it is copied first, once for
each freeze, so that freezing costs nothing for each list.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import CommandSpec, Kind, Shape
from faultlab.systems.raft.kv.data.instruction import (
    KEY_TOO_LONG,
    MAX_KEY_BYTES,
    MAX_REPLY_BYTES,
    NOT_AN_INTEGER,
    READ_FLAGS,
    REMOVE_FLAGS,
    REPLY_TOO_LONG,
    WRITE_FLAGS,
    Command,
    Instruction,
    Op,
    Prepared,
    are_integers,
    are_keys,
    encode,
    is_key,
    is_key_with_values,
    parse_integer,
    prepare_keys,
    prepare_values,
)
from faultlab.systems.raft.kv.data.keyspace import WRONG_TYPE, Keyspace, ListValue, Value

MAX_LIST_BYTES = 64 * 1024 * 1024
"""The size limit of a list, with ITEM_OVERHEAD_BYTES added per value. A push beyond it is refused."""
ITEM_OVERHEAD_BYTES = 16

_LPUSH = int(Op.LPUSH)
_LEFT, _RIGHT = 0, 1
_NO_COUNT = -1
"""Marks an omitted count: the reply is a single value."""

_NOT_POSITIVE = error_line("ERR value is out of range, must be positive")
_TOO_LONG = error_line(f"ERR the list would be longer than {MAX_LIST_BYTES} bytes")


def size_of(items: Sequence[bytes]) -> int:
    """Returns the size that values count against MAX_LIST_BYTES."""
    return sum(map(len, items)) + ITEM_OVERHEAD_BYTES * len(items)


def make_writable(data: Keyspace, value: ListValue) -> ListValue:
    """Returns the list, or a copy of it if a frozen store shares it. Store the result after changing it."""
    if value.generation == data.generation:
        return value
    return ListValue(value.items.copy(), value.size, data.generation)


def _prepare_lrange(args: list[bytes]) -> Prepared:
    """Encodes `LRANGE KEY START STOP`, or returns an error line."""
    if len(args[1]) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    start, stop = parse_integer(args[2]), parse_integer(args[3])
    if start is None or stop is None:
        return NOT_AN_INTEGER
    return encode((int(Op.LRANGE), args[1], start, stop))


def _prepare_pop(name: str, end: int, args: list[bytes]) -> Prepared:
    """Encodes LPOP or RPOP with an optional count, or returns an error line."""
    if len(args) > 3:
        return error_line(f"ERR wrong number of arguments for '{name}' command")
    if len(args[1]) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    count = _NO_COUNT if len(args) == 2 else parse_integer(args[2])
    if count is None or (count < 0 and len(args) == 3):
        return _NOT_POSITIVE
    return encode((int(Op.POP), args[1], end, count))


def _push(data: Keyspace, args: list[Any]) -> Result:
    """Adds values to one end of a list, creating it if necessary, and returns its new length.

    Returns an error reply for a key of another type or a list that would grow too large.
    """
    op, key, *items = args
    value = data.get(key)
    if value is None:
        value = ListValue([], 0, data.generation)
    elif type(value) is not ListValue:
        return WRONG_TYPE
    else:
        value = make_writable(data, value)
    added = size_of(items)
    if value.size + added > MAX_LIST_BYTES:
        return _TOO_LONG
    if op == _LPUSH:
        items.reverse()
        value.items[:0] = items
    else:
        value.items += items
    value.size += added
    data.assign(key, value)
    return len(value.items)


def _pop(data: Keyspace, args: list[Any]) -> Result:
    """Pops and returns one value, or a list of `count` values, from one end of a list; None for a missing
    key. Removes the key if the list becomes empty. A key of another type or too long a reply yields an error
    and removes nothing.
    """
    _, key, end, count = args
    value = data.get(key)
    if value is None:
        return None
    if type(value) is not ListValue:
        return WRONG_TYPE
    pop_count = min(1 if count == _NO_COUNT else count, len(value.items))
    if not pop_count:
        return []
    popped = value.items[:pop_count] if end == _LEFT else value.items[-pop_count:][::-1]
    size = size_of(popped)
    if size > MAX_REPLY_BYTES:
        return REPLY_TOO_LONG
    if pop_count == len(value.items):
        data.remove(key)
    else:
        value = make_writable(data, value)
        del value.items[slice(None, pop_count) if end == _LEFT else slice(-pop_count, None)]
        value.size -= size
        data.assign(key, value)
    return popped[0] if count == _NO_COUNT else list[Result](popped)


def _llen(data: Keyspace, args: list[Any]) -> Result:
    """Returns the list's length; 0 for a missing key."""
    value = data.get(args[1])
    if value is None:
        return 0
    return len(value.items) if type(value) is ListValue else WRONG_TYPE


def _lrange(data: Keyspace, args: list[Any]) -> Result:
    """Executes LRANGE: returns a list's values from `start` to `stop`, inclusive."""
    _, key, start, stop = args
    values = _slice_list(data.get(key), start, stop)
    if values is None:
        return WRONG_TYPE
    if sum(map(len, values)) > MAX_REPLY_BYTES:
        return REPLY_TOO_LONG
    return list[Result](values)


def _slice_list(value: Value | None, start: int, stop: int) -> list[bytes] | None:
    """Returns the values from `start` to `stop`, inclusive; None if the value is not a list.

    Negative positions count from the end.
    """
    if value is None:
        return []
    if type(value) is not ListValue:
        return None
    count = len(value.items)
    first = max(start + count, 0) if start < 0 else start
    last = stop + count if stop < 0 else stop
    return value.items[first : last + 1] if last >= 0 else []


def _is_valid_lrange(args: list[Any]) -> bool:
    """Returns whether the arguments are a key and two integer positions."""
    return len(args) == 3 and are_keys(args[:1]) and are_integers(args[1:])


def _is_valid_pop(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, an end of the list, and a count or `_NO_COUNT`."""
    return (
        len(args) == 3
        and are_keys(args[:1])
        and are_integers(args[1:2], _LEFT, _RIGHT)
        and are_integers(args[2:], _NO_COUNT)
    )


def _define_write(name: str, arity: int, summary: str, prepare: Callable[[list[bytes]], Prepared]) -> Command:
    """Returns the command table's entry for a list write; a pop is marked as revealing data."""
    reveals = name.endswith("POP")
    shape: Shape | None = "arrayIfCount" if reveals else None
    flags = REMOVE_FLAGS if reveals else WRITE_FLAGS
    return Command(
        CommandSpec(name, arity, Kind.WRITE, summary, flags, 1, 1, 1, reveals, shape=shape), prepare
    )


COMMANDS = (
    _define_write("RPUSH", -3, "Appends to a list; returns its length.", prepare_values(Op.RPUSH)),
    _define_write("LPUSH", -3, "Prepends values to a list; returns its length.", prepare_values(Op.LPUSH)),
    _define_write(
        "LPOP", -2, "Pops the first value of a list, or COUNT.", partial(_prepare_pop, "lpop", _LEFT)
    ),
    _define_write(
        "RPOP", -2, "Pops the last value of a list, or COUNT.", partial(_prepare_pop, "rpop", _RIGHT)
    ),
    Command(
        CommandSpec("LRANGE", 4, Kind.READ, "Values of a list, from start to stop.", READ_FLAGS, 1, 1, 1),
        _prepare_lrange,
    ),
    Command(
        CommandSpec("LLEN", 2, Kind.READ, "How long a list is.", READ_FLAGS, 1, 1, 1), prepare_keys(Op.LLEN)
    ),
)

INSTRUCTIONS = (
    Instruction(Op.RPUSH, 1, Kind.WRITE, _push, is_key_with_values, grows=True),
    Instruction(Op.LPUSH, 2, Kind.WRITE, _push, is_key_with_values, grows=True),
    Instruction(Op.POP, 2, Kind.WRITE, _pop, _is_valid_pop),
    Instruction(Op.LRANGE, 1, Kind.READ, _lrange, _is_valid_lrange),
    Instruction(Op.LLEN, 1, Kind.READ, _llen, is_key),
)
