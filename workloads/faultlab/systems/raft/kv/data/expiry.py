"""Key expiry as in Redis: SET with EX and related options, EXPIRE, TTL and PERSIST.

Deadlines are in log time (sessions.py). A command that sets a deadline ends with a timestamp from the
leader's clock, and a relative deadline counts from that. When a key is due, the leader appends a TICK entry,
which only advances log time (node/expiry.py).
"""

from collections.abc import Callable
from enum import IntEnum
from functools import partial
from typing import Any

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import CommandSpec, Kind
from faultlab.systems.raft.kv.data.instruction import (
    KEY_TOO_LONG,
    MAX_KEY_BYTES,
    MAX_VALUE_BYTES,
    NOT_AN_INTEGER,
    READ_FLAGS,
    REMOVE_FLAGS,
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
    is_key,
    parse_integer,
    prepare_keys,
)
from faultlab.systems.raft.kv.data.keyspace import WRONG_TYPE, Keyspace
from faultlab.systems.raft.kv.data.strings import ALL_SET_FLAGS, SetFlags, parse_set_flag, prepare_plain_set

MAX_DEADLINE_MS = 2**53
"""The latest deadline, about 285,000 years. A later one is refused, just as Redis refuses an overflow."""


class DeadlineKind(IntEnum):
    """How a command specifies a key's deadline."""

    KEEP = 0
    """Keeps the existing deadline."""
    AFTER = 1
    """Milliseconds after the command's stamp."""
    AT = 2
    """Milliseconds since 1970."""


class Condition(IntEnum):
    """The options of EXPIRE as bit flags: conditions on the key's previous deadline."""

    NX = 1
    XX = 2
    GT = 4
    LT = 8


_KEEP = int(DeadlineKind.KEEP)
_AFTER = int(DeadlineKind.AFTER)
_AT = int(DeadlineKind.AT)
_SET_OPTIONS = {b"EX": (_AFTER, 1000), b"PX": (_AFTER, 1), b"EXAT": (_AT, 1000), b"PXAT": (_AT, 1)}
_CONDITIONS = {condition.name.encode(): int(condition) for condition in Condition}
_NX, _XX, _GT, _LT = map(int, Condition)
_ALL_CONDITIONS = (0, _NX, _XX, _GT, _LT, _XX | _GT, _XX | _LT)


def _make_invalid_time_error(name: str) -> str:
    return error_line(f"ERR invalid expire time in '{name}' command")


def _prepare_set(args: list[bytes]) -> Prepared:
    """Parses SET's options and returns the encoded command, or an error reply.

    Without an expiry option or KEEPTTL, the command keeps the original encoding of a plain SET.
    """
    if len(args) == 3:
        return prepare_plain_set(args)
    _, key, value, *options = args
    flags = 0
    expiry = b""
    amount = b""
    rest = iter(options)
    for option in map(bytes.upper, rest):
        if option not in _SET_OPTIONS and option != b"KEEPTTL":
            flag = parse_set_flag(option)
            if isinstance(flag, str):
                return flag
            flags |= flag
            continue
        text = b"" if option == b"KEEPTTL" else next(rest, None)
        if text is None or expiry not in (b"", option):  # As in Redis, the same option may be repeated.
            return SYNTAX_ERROR
        expiry = option
        amount = text
    if flags and flags not in ALL_SET_FLAGS:
        return error_line("ERR syntax error: NX and XX exclude each other")
    if not expiry:
        return prepare_plain_set(args)
    if expiry == b"KEEPTTL":
        return _encode_set(key, value, flags, _KEEP, 0)
    when, unit_ms = _SET_OPTIONS[expiry]
    amount_ms = _parse_ms("set", amount, unit_ms, min_ms=1)
    return amount_ms if isinstance(amount_ms, str) else _encode_set(key, value, flags, when, amount_ms)


def _encode_set(key: bytes, value: bytes, flags: int, when: int, amount_ms: int) -> Prepared:
    """Encodes a SET_UNTIL with an unset timestamp, or returns the error for a long key or value."""
    if len(key) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    if len(value) > MAX_VALUE_BYTES:
        return VALUE_TOO_LONG
    return encode((int(Op.SET_UNTIL), key, value, flags, when, amount_ms, UNSTAMPED))


def _parse_ms(command: str, text: bytes, unit_ms: int, min_ms: int | None = None) -> int | str:
    """Parses a number of units of `unit_ms` into milliseconds.

    Returns an error line if the text is not an integer, or the time is too large or below `min_ms`.
    """
    number = parse_integer(text)
    if number is None:
        return NOT_AN_INTEGER
    amount_ms = number * unit_ms
    if abs(amount_ms) > MAX_DEADLINE_MS or (min_ms is not None and amount_ms < min_ms):
        return _make_invalid_time_error(command)
    return amount_ms


def _prepare_setex(name: str, unit_ms: int, args: list[bytes]) -> Prepared:
    """Encodes SETEX or PSETEX as a SET with a relative deadline, or returns an error line."""
    _, key, time, value = args
    amount_ms = _parse_ms(name, time, unit_ms, min_ms=1)
    return amount_ms if isinstance(amount_ms, str) else _encode_set(key, value, 0, _AFTER, amount_ms)


def _prepare_expire(name: str, when: int, unit_ms: int, args: list[bytes]) -> Prepared:
    """Encodes EXPIRE or a variant with its NX, XX, GT and LT conditions, or returns an error line."""
    _, key, time, *options = args
    if len(key) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    amount_ms = _parse_ms(name, time, unit_ms)
    if isinstance(amount_ms, str):
        return amount_ms
    conditions = 0
    for option in options:
        condition = _CONDITIONS.get(option.upper())
        if condition is None:
            return error_line(f"ERR Unsupported option {option[:32].decode('utf-8', 'replace')}")
        conditions |= condition
    if conditions not in _ALL_CONDITIONS:
        return error_line("ERR NX and XX, GT or LT options at the same time are not compatible")
    return encode((int(Op.EXPIRE), key, when, amount_ms, conditions, UNSTAMPED))


def _prepare_ttl(unit_ms: int, absolute: bool, args: list[bytes]) -> Prepared:
    """Encodes a read of a key's remaining time, or its deadline if `absolute`; or an error line."""
    if len(args[1]) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    return encode((int(Op.TTL), args[1], unit_ms, int(absolute), UNSTAMPED))


def _set_until(data: Keyspace, args: list[Any]) -> Result:
    """Executes a SET that has an expiry option or KEEPTTL.

    Returns the old value with GET; otherwise OK, or None if NX or XX prevented the write.
    """
    _, key, value, flags, when, amount_ms, _ = args
    old = data.get(key)
    returns_old = flags & SetFlags.GET
    if returns_old and old is not None and type(old) is not bytes:
        return WRONG_TYPE
    stored = not (flags & SetFlags.NX and old is not None) and not (flags & SetFlags.XX and old is None)
    if stored:
        data.assign(key, value)
        if when != _KEEP:
            data.expire_at(key, amount_ms if when == _AT else data.now_ms + amount_ms)
    if returns_old:
        return old  # type: ignore[return-value]
    return "+OK" if stored else None


def _expire(data: Keyspace, args: list[Any]) -> Result:
    """Sets a key's deadline and returns 1; returns 0 if the key is missing or a condition fails.

    A deadline in the past deletes the key.
    """
    _, key, when, amount_ms, conditions, _ = args
    if key not in data:
        return 0
    old_deadline = data.expires.get(key)
    new_deadline = amount_ms if when == _AT else data.now_ms + amount_ms
    if (
        (conditions & _NX and old_deadline is not None)
        or (conditions & _XX and old_deadline is None)
        or (conditions & _GT and (old_deadline is None or new_deadline <= old_deadline))
        or (conditions & _LT and old_deadline is not None and new_deadline >= old_deadline)
    ):
        return 0
    data.expire_at(key, new_deadline)
    return 1


def _persist(data: Keyspace, args: list[Any]) -> Result:
    """Removes a key's deadline; returns 1 if the key had a deadline, otherwise 0."""
    return int(data.expires.pop(args[1], None) is not None)


def _ttl(data: Keyspace, args: list[Any]) -> Result:
    """Returns a key's remaining time or deadline; -2 if it does not exist, and -1 if it has no deadline.

    The remaining time is computed from the leader's timestamp. The key's existence does not depend on that.
    """
    _, key, unit_ms, absolute, stamp_ms = args
    if key not in data:
        return -2
    deadline_ms = data.expires.get(key)
    if deadline_ms is None:
        return -1
    now_ms = data.now_ms if stamp_ms == UNSTAMPED else max(data.now_ms, stamp_ms)
    reply_ms = deadline_ms if absolute else max(0, deadline_ms - now_ms)
    return reply_ms if unit_ms == 1 else (reply_ms + unit_ms // 2) // unit_ms


def _tick(_data: Keyspace, _args: list[Any]) -> Result:
    """Returns OK and changes nothing: a TICK entry exists only to advance log time."""
    return "+OK"


def _is_unstamped(args: list[Any]) -> bool:
    """Returns whether the last argument is the placeholder for the leader's timestamp."""
    return bool(args) and type(args[-1]) is int and args[-1] == UNSTAMPED


def _is_valid_set_until(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, a value, SET flags, a deadline and an unset timestamp."""
    if len(args) != 6 or not _is_unstamped(args):
        return False
    _, _, flags, when, amount_ms, _ = args
    return (
        are_keys(args[:1])
        and are_values(args[1:2])
        and are_integers([flags, when, amount_ms])
        and (flags == 0 or flags in ALL_SET_FLAGS)
        and (amount_ms == 0 if when == _KEEP else when in (_AFTER, _AT) and 0 < amount_ms <= MAX_DEADLINE_MS)
    )


def _is_valid_expire(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, a deadline, conditions and an unset timestamp."""
    return (
        len(args) == 5
        and _is_unstamped(args)
        and are_keys(args[:1])
        and are_integers(args[1:2], _AFTER, _AT)
        and are_integers(args[2:3], -MAX_DEADLINE_MS, MAX_DEADLINE_MS)
        and are_integers(args[3:4])
        and args[3] in _ALL_CONDITIONS
    )


def _is_valid_ttl(args: list[Any]) -> bool:
    """Returns whether the arguments are a key, a unit, the `absolute` flag and an unset timestamp."""
    return (
        len(args) == 4
        and _is_unstamped(args)
        and are_keys(args[:1])
        and are_integers(args[1:3])
        and args[1] in (1, 1000)
        and args[2] in (0, 1)
    )


def _is_valid_tick(args: list[Any]) -> bool:
    """Returns whether the only argument is an unset timestamp."""
    return len(args) == 1 and _is_unstamped(args)


def _define_write(name: str, arity: int, summary: str, prepare: Callable[[list[bytes]], Prepared]) -> Command:
    """Returns the command table's entry for a write whose first argument is its only key."""
    flags = WRITE_FLAGS if name in ("SETEX", "PSETEX") else REMOVE_FLAGS
    return Command(CommandSpec(name, arity, Kind.WRITE, summary, flags, 1, 1, 1), prepare)


def _define_ttl_read(name: str, summary: str, unit_ms: int, absolute: bool) -> Command:
    """Returns the command table's entry for TTL or a variant that replies in units of `unit_ms`."""
    spec = CommandSpec(name, 2, Kind.READ, summary, READ_FLAGS, 1, 1, 1)
    return Command(spec, partial(_prepare_ttl, unit_ms, absolute))


COMMANDS = (
    Command(
        CommandSpec(
            "SET",
            -3,
            Kind.WRITE,
            "Sets a key; NX, XX, GET, EX, PX, EXAT, PXAT and KEEPTTL as in Redis.",
            WRITE_FLAGS,
            1,
            1,
            1,
            b"GET",
        ),
        _prepare_set,
    ),
    _define_write(
        "SETEX", 4, "Sets a key that expires after N seconds.", partial(_prepare_setex, "setex", 1000)
    ),
    _define_write(
        "PSETEX", 4, "Sets a key that expires after N milliseconds.", partial(_prepare_setex, "psetex", 1)
    ),
    _define_write(
        "EXPIRE", -3, "Expires a key after N seconds.", partial(_prepare_expire, "expire", _AFTER, 1000)
    ),
    _define_write(
        "PEXPIRE",
        -3,
        "Expires a key after N milliseconds.",
        partial(_prepare_expire, "pexpire", _AFTER, 1),
    ),
    _define_write(
        "EXPIREAT",
        -3,
        "Expires a key at a Unix time in seconds.",
        partial(_prepare_expire, "expireat", _AT, 1000),
    ),
    _define_write(
        "PEXPIREAT",
        -3,
        "Expires a key at a Unix time in milliseconds.",
        partial(_prepare_expire, "pexpireat", _AT, 1),
    ),
    _define_write("PERSIST", 2, "Removes a key's expiry.", prepare_keys(Op.PERSIST)),
    _define_ttl_read("TTL", "In how many seconds a key expires.", 1000, False),
    _define_ttl_read("PTTL", "In how many milliseconds a key expires.", 1, False),
    _define_ttl_read("EXPIRETIME", "The Unix time in seconds at which a key expires.", 1000, True),
    _define_ttl_read("PEXPIRETIME", "The Unix time in milliseconds at which a key expires.", 1, True),
)

INSTRUCTIONS = (
    Instruction(Op.SET_UNTIL, 2, Kind.WRITE, _set_until, _is_valid_set_until, stamped=True, grows=True),
    Instruction(Op.EXPIRE, 2, Kind.WRITE, _expire, _is_valid_expire, stamped=True),
    Instruction(Op.PERSIST, 2, Kind.WRITE, _persist, is_key),
    Instruction(Op.TTL, 2, Kind.READ, _ttl, _is_valid_ttl, stamped=True),
    Instruction(Op.TICK, 2, Kind.WRITE, _tick, _is_valid_tick, stamped=True),
)
