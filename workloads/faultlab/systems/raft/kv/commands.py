"""The commands of the key-value store: what a client may send, and the bytes that go into the log.

A request is checked here, before it is proposed, as far as that is possible without the data. Any other
error, such as INCR of a non-number, is detected by the state machine, identically on every member.

The commands on keys are in `data`, whose table.py explains how to add one. This module adds those for
sessions and transactions. A command is encoded as a MessagePack array `[op, ...arguments]`. Logs contain this
encoding, so an op's number and arguments never change.

Session commands end with a timestamp, eight bytes that the leader fills in when it proposes them (`stamp`).
If the client had to log in, its user name precedes the timestamp. The member that the client is connected to
inserts the name, so a client cannot forge it.
"""

import struct
from collections.abc import Callable
from itertools import chain, product
from types import MappingProxyType

import msgspec

from faultlab.runtime.resp.encoder import error_line
from faultlab.runtime.resp.handler import CommandSpec, Kind
from faultlab.systems.raft.kv.data import table
from faultlab.systems.raft.kv.data.instruction import (
    INT64_MAX,
    INT64_MIN,
    MAX_KEY_BYTES,
    MAX_VALUE_BYTES,
    NOT_AN_INTEGER,
    UNSTAMPED,
    Command,
    Op,
    Prepared,
    parse_integer,
    prepare_keys,
)
from faultlab.systems.raft.kv.data.instruction import encode as _encode
from faultlab.systems.raft.kv.sessions import DEFAULT_TTL_MS, MAX_TTL_MS

__all__ = [
    "COMMANDS", "INT64_MAX", "INT64_MIN", "MAX_KEY_BYTES", "MAX_VALUE_BYTES", "NOT_AN_INTEGER", "UNSTAMPED",
    "Op", "Prepared", "confine", "is_stamped", "parse_integer", "prepare", "prepare_transaction", "stamp",
    "unwrap",
]  # fmt: skip

_INT64_DIGITS = 20
_decode = msgspec.msgpack.Decoder(list).decode
_ZERO = b"0"[0]

_SESSION_OPEN = int(Op.SESSION_OPEN)
_SESSION_CLOSE = int(Op.SESSION_CLOSE)
_REQ = int(Op.REQ)

_STAMP = struct.Struct(">Q")
_UNSTAMPED_BYTES = len(_encode(UNSTAMPED))
_STAMPED_OPS = (
    *(_SESSION_OPEN, _SESSION_CLOSE, _REQ, int(Op.EXEC)),
    *(op for op, row in table.INSTRUCTIONS.items() if row.stamped),
)
_STAMPED_PREFIXES = frozenset(
    _encode((op, *[0] * argument_count, UNSTAMPED))[:2]
    for op, argument_count in product(_STAMPED_OPS, range(14))
)
"""The encoding prefixes of commands that end with a timestamp."""


def prepare(spec: CommandSpec, args: list[bytes], user: str = "") -> Prepared:
    """Checks limits and syntax of a request whose arity is right, and encodes it.

    `user` is the logged-in user, who owns the session; "" without authentication.
    """
    command = _PREPARE[spec.name](args)
    if user and spec.name in _COMMANDS_WITH_USER and isinstance(command, bytes):
        return _insert_user(command, user)
    return command


def stamp(command: bytes, now_ms: int) -> bytes:
    """Returns the command with the leader's wall clock time filled in, if the command takes a timestamp."""
    if command[:2] in _STAMPED_PREFIXES:
        return command[: -_STAMP.size] + _STAMP.pack(now_ms)
    return command


def is_stamped(command: bytes) -> bool:
    """Returns whether the command is of a kind that has a timestamp field, filled in or not."""
    return command[:2] in _STAMPED_PREFIXES


def _insert_user(command: bytes, user: str) -> bytes:
    """Inserts the user's name before the command's timestamp field."""
    end = len(command) - _UNSTAMPED_BYTES
    return bytes((command[0] + 1,)) + command[1:end] + _encode(user) + command[end:]


def unwrap(spec: CommandSpec, args: list[bytes]) -> tuple[CommandSpec, list[bytes]] | str:
    """Returns the command inside a REQ with its arguments, or any other command unchanged.

    Returns an error reply if the REQ does not contain a write with the right number of arguments.
    """
    if spec.name != "REQ":
        return spec, args
    inner = _ALLOWED_IN_REQ.get(args[3]) or _ALLOWED_IN_REQ.get(args[3].upper())
    if args[3].upper() == b"EXEC" and len(args) == 4:
        return COMMANDS["EXEC"], args[3:]
    if inner is None:
        name = args[3][:64].decode("utf-8", "replace")
        return error_line(f"ERR REQ takes a write, which '{name}' is not; send anything else by itself")
    if not inner.accepts_arg_count(len(args) - 3):
        return error_line(f"ERR wrong number of arguments for '{inner.name.lower()}' command")
    return inner, args[3:]


def _prepare_session(args: list[bytes]) -> Prepared:
    """Encodes `SESSION OPEN [TTL MS]` or `SESSION CLOSE ID` for the log, or returns an error line."""
    subcommand = args[1].upper()
    if subcommand == b"OPEN" and (len(args) == 2 or (len(args) == 4 and args[2].upper() == b"TTL")):
        ttl_ms = DEFAULT_TTL_MS if len(args) == 2 else parse_integer(args[3])
        if ttl_ms is None or not 0 < ttl_ms <= MAX_TTL_MS:
            return error_line(f"ERR a session's TTL is 1 to {MAX_TTL_MS} milliseconds")
        return _encode((_SESSION_OPEN, ttl_ms, UNSTAMPED))
    if subcommand == b"CLOSE" and len(args) == 3:
        session = _parse_positive(args[2])
        return _NO_SESSION_ID if session is None else _encode((_SESSION_CLOSE, session, UNSTAMPED))
    return error_line("ERR syntax error: SESSION OPEN [TTL MILLISECONDS] or SESSION CLOSE ID is expected")


def _prepare_req(args: list[bytes], transaction: bytes | None = None) -> Prepared:
    """Encodes a REQ, which wraps a command with a session and a number, or returns an error line.

    A given `transaction` is already encoded, and is used as the wrapped command.
    """
    session = _parse_positive(args[1])
    number = _parse_positive(args[2])
    if session is None:
        return _NO_SESSION_ID
    if number is None:
        return error_line("ERR the number of a request is an integer from 1 upwards")
    unwrapped = unwrap(COMMANDS["REQ"], args)
    if isinstance(unwrapped, str):
        return unwrapped
    command = prepare(*unwrapped) if transaction is None else transaction
    return command if isinstance(command, str) else _encode((_REQ, session, number, command, UNSTAMPED))


def _prepare_exec(_args: list[bytes]) -> Prepared:
    """Handles an EXEC outside a transaction; real ones go through `prepare_transaction`."""
    return error_line("ERR EXEC without MULTI")


def prepare_transaction(
    spec: CommandSpec, args: list[bytes], user: str, commands: list[bytes], watches: list[tuple[bytes, int]]
) -> Prepared:
    """Encodes a transaction as a single entry of the log.

    `spec` and `args` are the request that ends it: EXEC, or a REQ that contains EXEC. `commands` are already
    prepared. `watches` are pairs of a key and the index of its WATCH.
    """
    watched = list(chain.from_iterable(watches))
    transaction = _encode((int(Op.EXEC), watched, commands, UNSTAMPED))
    if spec.name != "REQ":
        return transaction
    command = _prepare_req(args, transaction)
    return _insert_user(command, user) if user and isinstance(command, bytes) else command


def confine(command: bytes, prefixes: tuple[bytes, ...]) -> bytes:
    """Returns a command that lists keys, re-encoded to list only the keys with one of `prefixes`."""
    *rest, _ = _decode(command)
    return _encode((*rest, prefixes))


def _parse_positive(text: bytes) -> int | None:
    """Returns the positive 64-bit integer in `text`, or None for any other text."""
    if text.isdigit() and text[0] != _ZERO and len(text) < _INT64_DIGITS - 1:
        return int(text)
    number = parse_integer(text)
    return number if number is not None and number > 0 else None


_NO_SESSION_ID = error_line("ERR the id of a session is the integer that SESSION OPEN answered")

_SESSION_AND_TRANSACTION_COMMANDS = (
    Command(
        CommandSpec(
            "SESSION",
            -2,
            Kind.WRITE,
            "OPEN [TTL MILLISECONDS]: a session's id; CLOSE ID.",
            ("write", "no_multi"),
        ),
        _prepare_session,
    ),
    Command(
        CommandSpec(
            "REQ",
            -4,
            Kind.WRITE,
            "ID NUMBER COMMAND ...: applies a write once in a session, however often it is sent.",
            ("write", "denyoom", "movablekeys", "no_multi"),
        ),
        _prepare_req,
    ),
    Command(
        CommandSpec(
            "WATCH",
            -2,
            Kind.WRITE,
            "Aborts the next transaction if one of these keys changes.",
            ("readonly",),
            1,
            -1,
            1,
            changes=False,
        ),
        prepare_keys(Op.WATCH),
    ),
    Command(
        CommandSpec("EXEC", 1, Kind.WRITE, "Runs the commands queued since MULTI atomically.", ("write",)),
        _prepare_exec,
    ),
)

_COMMANDS_WITH_USER = frozenset(("SESSION", "REQ"))
"""The commands that carry the user's name."""

_ALL = (*table.COMMANDS.values(), *_SESSION_AND_TRANSACTION_COMMANDS)

_PREPARE: dict[str, Callable[[list[bytes]], Prepared]] = {
    command.spec.name: command.prepare for command in _ALL
}

COMMANDS = MappingProxyType({command.spec.name: command.spec for command in _ALL})
"""The commands by upper-case name."""

_ALLOWED_IN_REQ = {
    command.spec.name.encode(): command.spec
    for command in table.COMMANDS.values()
    if command.spec.kind is Kind.WRITE
}
"""The commands allowed inside REQ."""
