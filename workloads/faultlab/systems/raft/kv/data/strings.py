"""Strings and counters: SET, GET, CAS, INCR and similar commands. SET's options are parsed in expiry.py."""

from collections.abc import Callable
from enum import IntEnum
from functools import partial
from typing import Any

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import CommandSpec, Kind
from faultlab.systems.raft.kv.data.instruction import (
    INT64_MAX,
    INT64_MIN,
    KEY_TOO_LONG,
    MAX_KEY_BYTES,
    MAX_REPLY_BYTES,
    MAX_VALUE_BYTES,
    NOT_AN_INTEGER,
    READ_FLAGS,
    REMOVE_FLAGS,
    REPLY_TOO_LONG,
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
    is_key,
    is_key_with_values,
    parse_integer,
    prepare_keys,
    prepare_values,
)
from faultlab.systems.raft.kv.data.keyspace import WRONG_TYPE, Keyspace


class SetFlags(IntEnum):
    """The options of SET as bit flags."""

    NX = 1
    XX = 2
    GET = 4


_SET = int(Op.SET)
_INCR = int(Op.INCR)
_CAS = int(Op.CAS)
_MSET = int(Op.MSET)
_NX = int(SetFlags.NX)
_XX = int(SetFlags.XX)
_GET = int(SetFlags.GET)
_SET_FLAGS = {b"NX": _NX, b"XX": _XX, b"GET": _GET}
ALL_SET_FLAGS = (1, 2, 4, 5, 6)
"""The valid combinations of `SetFlags`. NX and XX exclude each other."""
_OVERFLOW = error_line("ERR increment or decrement would overflow")


def parse_set_flag(option: bytes) -> int | str:
    """Returns the flag for an upper-case option of SET, or an error reply."""
    flag = _SET_FLAGS.get(option)
    if flag is not None:
        return flag
    return error_line(
        f"ERR syntax error: SET option '{option[:32].decode('utf-8', 'replace')}' is not supported; NX, XX,"
        " GET, EX, PX, EXAT, PXAT and KEEPTTL are"
    )


def prepare_plain_set(args: list[bytes]) -> Prepared:
    """Encodes a SET without expiry options, or returns an error reply for invalid options or a key or value
    that is too long.
    """
    _, key, value, *options = args
    if len(key) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    if len(value) > MAX_VALUE_BYTES:
        return VALUE_TOO_LONG
    flags = 0
    for option in options:
        flag = parse_set_flag(option.upper())
        if isinstance(flag, str):
            return flag
        flags |= flag
    if flags & _NX and flags & _XX:
        return error_line("ERR syntax error: NX and XX exclude each other")
    return encode((_SET, key, value, flags) if flags else (_SET, key, value))


def _prepare_getset(args: list[bytes]) -> Prepared:
    """Encodes GETSET as a SET with the GET option, or returns an error line."""
    return prepare_plain_set([*args, b"GET"])


def _prepare_cas(args: list[bytes]) -> Prepared:
    """Encodes `CAS KEY EXPECTED NEW`, or returns the error for a key or value that is too long."""
    _, key, expected, new = args
    if len(key) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    if max(len(expected), len(new)) > MAX_VALUE_BYTES:
        return VALUE_TOO_LONG
    return encode((_CAS, key, expected, new))


def _prepare_mset(args: list[bytes]) -> Prepared:
    """Encodes MSET's key-value pairs, or returns the error for an unpaired key or a size limit."""
    if len(args) % 2 == 0:
        return error_line("ERR wrong number of arguments for 'mset' command")
    if any(len(key) > MAX_KEY_BYTES for key in args[1::2]):
        return KEY_TOO_LONG
    if any(len(value) > MAX_VALUE_BYTES for value in args[2::2]):
        return VALUE_TOO_LONG
    return encode((_MSET, *args[1:]))


def _prepare_increment(sign: int, args: list[bytes]) -> Prepared:
    """Encodes an INCR by `sign` times the given step, which defaults to 1, or returns an error line."""
    if len(args[1]) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    step = 1 if len(args) == 2 else parse_integer(args[2])
    if step is None:
        return NOT_AN_INTEGER
    if step * sign > INT64_MAX:
        return error_line("ERR decrement would overflow")
    return encode((_INCR, args[1], step * sign))


def _set(data: Keyspace, args: list[Any]) -> Result:
    """Executes a SET without an expiry option, which clears the key's deadline.

    Returns the old value with GET; otherwise OK, or None if NX or XX prevented the write.
    """
    if len(args) == 3:
        data.assign(args[1], args[2])
        if data.expires:
            data.expires.pop(args[1], None)
        return "+OK"
    _, key, value, flags = args
    old = data.get(key)
    if flags & _GET and old is not None and type(old) is not bytes:
        return WRONG_TYPE
    stored = not (flags & _NX and old is not None) and not (flags & _XX and old is None)
    if stored:
        data.put(key, value)
    if flags & _GET:
        return old  # type: ignore[return-value]
    return "+OK" if stored else None


def _incr(data: Keyspace, args: list[Any]) -> Result:
    """Adds a step to an integer value, treating a missing key as 0, and returns the new value.

    Returns an error reply if the value is not an integer or would overflow 64 bits.
    """
    _, key, step = args
    value = data.get(key, b"0")
    if type(value) is not bytes:
        return WRONG_TYPE
    current = parse_integer(value)
    if current is None:
        return NOT_AN_INTEGER
    total: int = current + step
    if not INT64_MIN <= total <= INT64_MAX:
        return _OVERFLOW
    data.assign(key, b"%d" % total)
    return total


def _cas(data: Keyspace, args: list[Any]) -> Result:
    """Sets a key if it has the expected value, keeping its deadline; returns 1 if it did, and 0 otherwise.

    A key that is not a string yields an error reply.
    """
    _, key, expected, new = args
    value = data.get(key)
    if value != expected:
        return 0 if value is None or type(value) is bytes else WRONG_TYPE
    data.assign(key, new)
    return 1


def _mset(data: Keyspace, args: list[Any]) -> Result:
    """Sets each key to its value, removes the keys' deadlines, and returns OK."""
    for key, value in zip(args[1::2], args[2::2], strict=True):
        data.put(key, value)
    return "+OK"


def _append(data: Keyspace, args: list[Any]) -> Result:
    """Appends to a string, creating it if necessary, and returns its new length."""
    _, key, suffix = args
    value = data.get(key, b"")
    if type(value) is not bytes:
        return WRONG_TYPE
    if len(value) + len(suffix) > MAX_VALUE_BYTES:
        return VALUE_TOO_LONG
    data.assign(key, value + suffix)
    return len(value) + len(suffix)


def _setnx(data: Keyspace, args: list[Any]) -> Result:
    """Sets the key unless it exists; returns 1 if the key was set, otherwise 0."""
    if args[1] in data:
        return 0
    data.put(args[1], args[2])
    return 1


def _getdel(data: Keyspace, args: list[Any]) -> Result:
    """Removes a string and returns its value: null for a missing key, an error for another type."""
    value = data.get(args[1])
    if value is None:
        return None
    if type(value) is not bytes:
        return WRONG_TYPE
    data.remove(args[1])
    return value


def _strlen(data: Keyspace, args: list[Any]) -> Result:
    """Returns a string's length in bytes: 0 for a missing key, an error for another type."""
    value = data.get(args[1], b"")
    return len(value) if type(value) is bytes else WRONG_TYPE


def _get(data: Keyspace, args: list[Any]) -> Result:
    """Returns a string's value: null for a missing key, an error for another type."""
    value = data.get(args[1])
    return value if value is None or type(value) is bytes else WRONG_TYPE


def _mget(data: Keyspace, args: list[Any]) -> Result:
    """Returns the value of each key. As in Redis, a key of another type yields null."""
    values: list[Result] = []
    size = 0
    for key in args[1:]:
        value = data.get(key)
        if type(value) is bytes:
            size += len(value)
            if size > MAX_REPLY_BYTES:
                return REPLY_TOO_LONG
            values.append(value)
        else:
            values.append(None)
    return values


def _is_valid_set(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, a value and optionally a known combination of flags."""
    return (
        len(args) in (2, 3)
        and are_keys(args[:1])
        and are_values(args[1:2])
        and all(flags in ALL_SET_FLAGS for flags in args[2:])
    )


def _is_valid_incr(args: list[Any]) -> bool:
    """Returns whether the arguments are a key and an integer step."""
    return len(args) == 2 and are_keys(args[:1]) and are_integers(args[1:])


def _is_valid_cas(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, the expected value and the new value."""
    return len(args) == 3 and are_keys(args[:1]) and are_values(args[1:])


def _is_valid_mset(args: list[Any]) -> bool:
    """Returns whether the arguments alternate between valid keys and valid values."""
    return len(args) % 2 == 0 and are_keys(args[::2]) and are_values(args[1::2])


def _is_key_with_value(args: list[Any]) -> bool:
    """Returns whether the arguments are exactly one valid key and one valid value."""
    return len(args) == 2 and is_key_with_values(args)


def _define_counter_command(
    name: str, arity: int, summary: str, prepare: Callable[[list[bytes]], Prepared]
) -> Command:
    """Returns the command table's entry for a single-key write whose reply reveals the key's value."""
    return Command(CommandSpec(name, arity, Kind.WRITE, summary, WRITE_FLAGS, 1, 1, 1, True), prepare)


COMMANDS = (
    _define_counter_command("INCR", 2, "Adds one to an integer.", partial(_prepare_increment, 1)),
    _define_counter_command("INCRBY", 3, "Adds to an integer.", partial(_prepare_increment, 1)),
    _define_counter_command("DECR", 2, "Subtracts one from an integer.", partial(_prepare_increment, -1)),
    _define_counter_command("DECRBY", 3, "Subtracts from an integer.", partial(_prepare_increment, -1)),
    _define_counter_command("CAS", 4, "Sets a key if its value is the one expected; 1 or 0.", _prepare_cas),
    Command(
        CommandSpec(
            "APPEND", 3, Kind.WRITE, "Appends to a value; returns its length.", WRITE_FLAGS, 1, 1, 1, True
        ),
        prepare_values(Op.APPEND),
    ),
    Command(
        CommandSpec(
            "SETNX", 3, Kind.WRITE, "Sets a key if it does not exist; returns 1 or 0.", WRITE_FLAGS, 1, 1, 1
        ),
        prepare_values(Op.SETNX),
    ),
    Command(
        CommandSpec(
            "GETSET", 3, Kind.WRITE, "Sets a key; returns the previous value.", WRITE_FLAGS, 1, 1, 1, True
        ),
        _prepare_getset,
    ),
    Command(
        CommandSpec(
            "GETDEL", 2, Kind.WRITE, "Removes a key; returns its value.", REMOVE_FLAGS, 1, 1, 1, True
        ),
        prepare_keys(Op.GETDEL),
    ),
    Command(
        CommandSpec("STRLEN", 2, Kind.READ, "How long a value is.", READ_FLAGS, 1, 1, 1),
        prepare_keys(Op.STRLEN),
    ),
    Command(
        CommandSpec("MSET", -3, Kind.WRITE, "Sets several keys at once.", WRITE_FLAGS, 1, -1, 2),
        _prepare_mset,
    ),
    Command(
        CommandSpec("GET", 2, Kind.READ, "The value of a key.", READ_FLAGS, 1, 1, 1), prepare_keys(Op.GET)
    ),
    Command(
        CommandSpec("MGET", -2, Kind.READ, "The values of several keys at one time.", READ_FLAGS, 1, -1, 1),
        prepare_keys(Op.MGET),
    ),
)

INSTRUCTIONS = (
    Instruction(Op.SET, 1, Kind.WRITE, _set, _is_valid_set, grows=True),
    Instruction(Op.INCR, 1, Kind.WRITE, _incr, _is_valid_incr, grows=True),
    Instruction(Op.CAS, 1, Kind.WRITE, _cas, _is_valid_cas, grows=True),
    Instruction(Op.MSET, 1, Kind.WRITE, _mset, _is_valid_mset, slice(1, None, 2), grows=True),
    Instruction(Op.APPEND, 2, Kind.WRITE, _append, _is_key_with_value, grows=True),
    Instruction(Op.SETNX, 2, Kind.WRITE, _setnx, _is_key_with_value, grows=True),
    Instruction(Op.GETDEL, 2, Kind.WRITE, _getdel, is_key),
    Instruction(Op.GET, 1, Kind.READ, _get, is_key),
    Instruction(Op.MGET, 1, Kind.READ, _mget, are_keys),
    Instruction(Op.STRLEN, 2, Kind.READ, _strlen, is_key),
)
