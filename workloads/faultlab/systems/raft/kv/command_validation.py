"""Validates that a forwarded command has the form that `commands.prepare` produces.

An entry that cannot be applied would crash every member at every start. So an unknown op, a wrong number of
arguments or a non-canonical encoding is refused before it reaches the log.
"""

from collections.abc import Callable
from typing import Annotated, Any

import msgspec

from faultlab.runtime.resp.handler import MAX_USER_BYTES, Kind
from faultlab.systems.raft.kv.commands import INT64_MAX, MAX_KEY_BYTES, MAX_VALUE_BYTES, UNSTAMPED, Op, stamp
from faultlab.systems.raft.kv.data import table
from faultlab.systems.raft.kv.data.instruction import are_integers, are_keys
from faultlab.systems.raft.kv.sessions import MAX_TTL_MS

_Key = Annotated[bytes, msgspec.Meta(max_length=MAX_KEY_BYTES)]
_Value = Annotated[bytes, msgspec.Meta(max_length=MAX_VALUE_BYTES)]
_FAST_DECODERS: dict[bytes, msgspec.msgpack.Decoder[Any]] = {
    bytes((0x93, Op.SET)): msgspec.msgpack.Decoder(tuple[int, _Key, _Value]),
    bytes((0x92, Op.GET)): msgspec.msgpack.Decoder(tuple[int, _Key]),
}
"""Frequent commands by encoding prefix. msgspec checks their arguments six times faster."""

_FIXED_ARRAY_END = 0xA0
_ARRAY_16 = 0xDC

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode


def is_read(command: bytes) -> bool:
    """Returns whether an encoded command only reads; raises ValueError for an invalid command.

    Any timestamp in the command is ignored, because the leader replaces it with its own.
    """
    decoder = _FAST_DECODERS.get(command[:2])
    if decoder is None:
        return _validate(stamp(command, UNSTAMPED), _OPS) in _READS
    try:
        decoder.decode(command)
    except msgspec.MsgspecError as error:
        raise ValueError(f"a command with the op {command[1]} has invalid arguments") from error
    return command[1] in _READS


def required_log_version(command: bytes) -> int:
    """Returns the log format version that a member must support to execute a validly encoded command."""
    # The op is the array's first element. MessagePack's array header takes 1, 3 or 5 bytes.
    head = command[0]
    if head < _FIXED_ARRAY_END:
        op = command[1]
    elif head == _ARRAY_16:
        op = command[3]
    else:
        op = command[5]
    if op == _REQ:
        return required_log_version(_decode(command)[3])
    if op == _EXEC:
        return max([_MIN_LOG_VERSIONS[op], *map(required_log_version, _decode(command)[2])])
    return _MIN_LOG_VERSIONS[op]


def _validate(command: bytes, ops: frozenset[int]) -> int:
    """Returns the command's op; raises ValueError unless the op is in `ops` and the encoding is valid."""
    try:
        args = _decode(command)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(f"{len(command)} bytes are not a command") from error
    op = args[0] if args else None
    if type(op) is not int or op not in ops:
        raise ValueError(f"the op {op!r:.40} is an unknown command; all members must run the same version")
    if not _VALIDATORS[op](args[1:]) or _encode(args) != command:
        raise ValueError(f"a command with the op {op} has invalid arguments")
    return op


def _is_valid_session_open(args: list[Any]) -> bool:
    """Returns whether the arguments are a TTL in range, an optional user and an unset timestamp."""
    return are_integers(args[:1], 1, MAX_TTL_MS) and _is_valid_session_tail(args[1:])


def _is_valid_session_close(args: list[Any]) -> bool:
    """Returns whether the arguments are a session id, an optional user and an unset timestamp."""
    return are_integers(args[:1], 1, INT64_MAX) and _is_valid_session_tail(args[1:])


def _is_valid_req(args: list[Any]) -> bool:
    """Returns whether a REQ has a session id, a request number, a command and a valid tail.

    Raises ValueError if the wrapped command is invalid or not allowed in a REQ.
    """
    if (
        not are_integers(args[:2], 1, INT64_MAX)
        or not _is_valid_session_tail(args[3:])
        or type(args[2]) is not bytes
    ):
        return False
    return bool(_validate(args[2], _ALLOWED_IN_REQ))


def _is_valid_session_tail(args: list[Any]) -> bool:
    """Returns whether `args` are a session command's tail: an optional user name, then an unstamped timestamp
    field.
    """
    if not args or type(args[-1]) is not int or args[-1] != UNSTAMPED:
        return False
    if len(args) == 1:
        return True
    return len(args) == 2 and type(args[0]) is str and 0 < len(args[0].encode()) <= MAX_USER_BYTES


def _is_valid_exec(args: list[Any]) -> bool:
    """Returns whether `args` are an unstamped transaction: watched (key, index) pairs and commands.

    Raises ValueError if one of the commands is invalid or not allowed in a transaction.
    """
    if len(args) != 3 or args[2] != UNSTAMPED or type(args[0]) is not list or type(args[1]) is not list:
        return False
    watched, commands, _ = args
    keys = watched[::2]
    indexes = watched[1::2]
    return (
        len(keys) == len(indexes)
        and (not keys or are_keys(keys))
        and are_integers(indexes, 1, INT64_MAX)
        and all(type(command) is bytes and _validate(command, _ALLOWED_IN_EXEC) for command in commands)
    )


_REQ = int(Op.REQ)
_EXEC = int(Op.EXEC)

_STORE_OPS: dict[int, tuple[int, Callable[[list[Any]], bool]]] = {
    Op.SESSION_OPEN: (1, _is_valid_session_open),
    Op.SESSION_CLOSE: (1, _is_valid_session_close),
    Op.REQ: (1, _is_valid_req),
    Op.WATCH: (2, are_keys),
    Op.EXEC: (2, _is_valid_exec),
}
"""The operations that are not key commands, each with its log format version and its validator."""

_VALIDATORS = {
    **{op: row.is_valid for op, row in table.INSTRUCTIONS.items()},
    **{op: is_valid for op, (_, is_valid) in _STORE_OPS.items()},
}
_MIN_LOG_VERSIONS = {
    **{op: row.since for op, row in table.INSTRUCTIONS.items()},
    **{op: version for op, (version, _) in _STORE_OPS.items()},
}
_OPS = frozenset(_VALIDATORS)
_READS = frozenset(op for op, row in table.INSTRUCTIONS.items() if row.kind is Kind.READ)
_ALLOWED_IN_EXEC = frozenset(table.INSTRUCTIONS) - {Op.KEYS, Op.SCAN}
"""KEYS and SCAN are excluded, because their replies may differ between members."""
_ALLOWED_IN_REQ = (frozenset(table.INSTRUCTIONS) - _READS) | {_EXEC}
