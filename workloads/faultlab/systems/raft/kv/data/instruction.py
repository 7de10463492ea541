"""Describes a command in its two forms: the client's request and the log's instruction."""

from collections.abc import Callable
from enum import IntEnum, unique
from typing import Any, NamedTuple

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import CommandSpec, Kind
from faultlab.systems.raft.kv.data.keyspace import Keyspace

MAX_KEY_BYTES = 64 * 1024
MAX_VALUE_BYTES = 1024 * 1024
MAX_REPLY_BYTES = 8 * 1024 * 1024
"""The limit on the values in the reply to one MGET or LRANGE."""

INT64_MIN, INT64_MAX = -(2**63), 2**63 - 1
_INT64_DIGITS = 20


@unique
class Op(IntEnum):
    """Operation codes. They are part of the log format, so a number never changes its meaning."""

    SET = 1
    DEL = 2
    INCR = 3
    CAS = 4
    MSET = 5
    GET = 6
    EXISTS = 7
    MGET = 8
    RPUSH = 9
    LRANGE = 10
    LLEN = 11
    SESSION_OPEN = 12
    SESSION_CLOSE = 13
    REQ = 14
    APPEND = 15
    SET_UNTIL = 16
    EXPIRE = 17
    PERSIST = 18
    TTL = 19
    TICK = 20
    WATCH = 21
    EXEC = 22
    SETNX = 23
    GETDEL = 24
    STRLEN = 25
    LPUSH = 26
    POP = 27
    TYPE = 28
    DBSIZE = 29
    KEYS = 30
    SCAN = 31
    PUT_MEMBERS = 32
    REMOVE_MEMBERS = 33
    POP_MEMBERS = 34
    COUNT_MEMBERS = 35
    GET_MEMBER = 36
    GET_MEMBERS = 37
    ALL_MEMBERS = 38
    ZRANGE = 39


UNSTAMPED = 2**63
"""The placeholder for a timestamp; it takes eight bytes as a MessagePack integer."""

type Prepared = bytes | str
"""A command's encoding, or an error line."""


class Command(NamedTuple):
    """One command as clients send it."""

    spec: CommandSpec
    prepare: Callable[[list[bytes]], Prepared]
    """Checks the limits and syntax of a request with the right arity, and encodes it as an `Instruction`."""


class Instruction(NamedTuple):
    """One operation in its encoded form, a MessagePack array `[op, ...arguments]`, as the log stores it."""

    op: Op
    since: int
    """The version of the log format that introduced it (node/version_gate.py)."""
    kind: Kind
    run: Callable[[Keyspace, list[Any]], Result]
    """Executes the instruction, given the whole array. Must be deterministic: no clock, no randomness."""
    is_valid: Callable[[list[Any]], bool]
    """Validates the arguments of a forwarded command against what `prepare` produces."""
    keys: slice = slice(1, 2)
    """The elements of the array that are keys which a write may change."""
    stamped: bool = False
    """Whether the operation depends on the time.

    If so, its last argument is UNSTAMPED, which the leader replaces with its clock. Log time
    (`Keyspace.now_ms`) advances to that timestamp before a write runs.
    """
    grows: bool = False
    """Whether a full store refuses the operation. Its commands have WRITE_FLAGS."""


encode = msgspec.msgpack.Encoder().encode

KEY_TOO_LONG = error_line(f"ERR key is longer than {MAX_KEY_BYTES} bytes")
VALUE_TOO_LONG = error_line(f"ERR value is longer than {MAX_VALUE_BYTES} bytes")
SYNTAX_ERROR = error_line("ERR syntax error")
NOT_AN_INTEGER = error_line("ERR value is not an integer or out of range")
REPLY_TOO_LONG = error_line(
    f"ERR the values are longer than {MAX_REPLY_BYTES} bytes together; ask for fewer keys or values"
)

WRITE_FLAGS = ("write", "denyoom")
REMOVE_FLAGS = ("write",)
"""The flags of the writes that remove data or change a deadline, which a full store accepts."""
READ_FLAGS = ("readonly",)


def parse_integer(text: bytes) -> int | None:
    """Parses a 64-bit integer by Redis' strict rules (no spaces, plus or leading zeros); None if invalid."""
    if len(text) > _INT64_DIGITS:
        return None
    try:
        number = int(text)
    except ValueError:
        return None
    return number if b"%d" % number == text and INT64_MIN <= number <= INT64_MAX else None


def prepare_keys(op: Op) -> Callable[[list[bytes]], Prepared]:
    """Returns the `prepare` function for a command whose arguments are all keys."""
    number = int(op)

    def run(args: list[bytes]) -> Prepared:
        for key in args[1:]:
            if len(key) > MAX_KEY_BYTES:
                return KEY_TOO_LONG
        args[0] = number  # type: ignore[call-overload]
        return encode(args)

    return run


def prepare_values(op: Op) -> Callable[[list[bytes]], Prepared]:
    """Returns the `prepare` function for a command that takes a key and one or more values."""
    number = int(op)

    def run(args: list[bytes]) -> Prepared:
        if len(args[1]) > MAX_KEY_BYTES:
            return KEY_TOO_LONG
        if any(len(value) > MAX_VALUE_BYTES for value in args[2:]):
            return VALUE_TOO_LONG
        return encode((number, *args[1:]))

    return run


def are_keys(args: list[Any]) -> bool:
    """Whether there is at least one argument, and all are valid keys."""
    return bool(args) and all(type(arg) is bytes and len(arg) <= MAX_KEY_BYTES for arg in args)


def are_values(args: list[Any]) -> bool:
    """Whether there is at least one argument, and all are valid values."""
    return bool(args) and all(type(arg) is bytes and len(arg) <= MAX_VALUE_BYTES for arg in args)


def are_integers(args: list[Any], low: int = INT64_MIN, high: int = INT64_MAX) -> bool:
    """Whether all arguments are integers in the range."""
    return all(type(arg) is int and low <= arg <= high for arg in args)


def is_key(args: list[Any]) -> bool:
    """Returns whether the arguments are exactly one valid key."""
    return len(args) == 1 and are_keys(args)


def is_key_with_values(args: list[Any]) -> bool:
    """Returns whether the arguments are one valid key and at least one valid value."""
    return are_keys(args[:1]) and are_values(args[1:])
