"""Commands that count and list keys: DBSIZE, KEYS and SCAN, as in Redis.

With logins, a listing contains only keys that the user may read: the receiving member appends the user's
prefixes to the command (`confine`).
"""

from typing import Any

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import CommandSpec, Kind
from faultlab.systems.raft.kv.data.glob import MAX_PATTERN_BYTES, compile_glob
from faultlab.systems.raft.kv.data.instruction import (
    MAX_REPLY_BYTES,
    NOT_AN_INTEGER,
    READ_FLAGS,
    REPLY_TOO_LONG,
    SYNTAX_ERROR,
    Command,
    Instruction,
    Op,
    Prepared,
    are_integers,
    encode,
    parse_integer,
)
from faultlab.systems.raft.kv.data.key_index import BUCKETS, KeyIndex
from faultlab.systems.raft.kv.data.keyspace import Keyspace, type_name

MAX_KEYS = 50_000
"""The most keys that KEYS scans; more would block other clients."""
MAX_COUNT = 5000
"""The most keys that one SCAN examines, regardless of COUNT."""
_DEFAULT_COUNT = 10
_MAX_SCAN_BYTES = MAX_REPLY_BYTES // 8
"""A SCAN returns once it has collected this many bytes of keys."""

_PATTERN_TOO_LONG = error_line(f"ERR pattern is longer than {MAX_PATTERN_BYTES} bytes")
_INVALID_CURSOR = error_line("ERR invalid cursor")


def _prepare_dbsize(_args: list[bytes]) -> Prepared:
    """Encodes DBSIZE, which takes no arguments."""
    return encode((int(Op.DBSIZE),))


def _prepare_keys(args: list[bytes]) -> Prepared:
    """Encodes KEYS without a restriction to prefixes, or returns the error for a long pattern."""
    if len(args[1]) > MAX_PATTERN_BYTES:
        return _PATTERN_TOO_LONG
    return encode((int(Op.KEYS), args[1], None))


def _prepare_scan(args: list[bytes]) -> Prepared:
    """Encodes SCAN with its MATCH, TYPE and COUNT options, or returns an error line. Caps COUNT."""
    _, cursor, *options = args
    if not cursor.isdigit() or len(cursor) > 20:
        return _INVALID_CURSOR
    pattern = b"*"
    count = _DEFAULT_COUNT
    kind = b""
    if len(options) % 2:
        return SYNTAX_ERROR
    for option, value in zip(options[::2], options[1::2], strict=True):
        match option.upper():
            case b"MATCH":
                pattern = value
            case b"TYPE":
                kind = value.lower()
            case b"COUNT":
                number = parse_integer(value)
                if number is None:
                    return NOT_AN_INTEGER
                if number < 1:
                    return SYNTAX_ERROR
                count = min(number, MAX_COUNT)
            case _:
                return SYNTAX_ERROR
    if max(len(pattern), len(kind)) > MAX_PATTERN_BYTES:
        return _PATTERN_TOO_LONG
    return encode((int(Op.SCAN), min(int(cursor), BUCKETS + 1), pattern, count, kind, None))


def _dbsize(data: Keyspace, _args: list[Any]) -> Result:
    """Returns the number of keys in the store."""
    return len(data)


def _keys(data: Keyspace, args: list[Any]) -> Result:
    """Executes KEYS: returns all matching keys, or an error if the store is too large to scan at once."""
    if len(data) > MAX_KEYS:
        return error_line(
            f"ERR KEYS scans at most {MAX_KEYS} keys and there are {len(data)}; SCAN goes through them step "
            "by step"
        )
    _, pattern, prefixes = args
    keys = _filter_keys(list(data), pattern, prefixes)
    return REPLY_TOO_LONG if sum(map(len, keys)) > MAX_REPLY_BYTES else list[Result](keys)


def _scan(data: Keyspace, args: list[Any]) -> Result:
    """Returns the next cursor, which is 0 at the end, and a possibly empty list of keys.

    A cursor is the number of the next bucket plus one. It does not advance while the index is being built.
    """
    _, cursor, pattern, count, kind, prefixes = args
    if data.index is None:
        data.index = KeyIndex(data)
    index = data.index
    bucket = max(cursor - 1, 0)
    if not index.build_step():
        return [b"%d" % (bucket + 1), []]
    found: list[bytes] = []
    scanned = size = 0
    while bucket < BUCKETS and scanned < count and size < _MAX_SCAN_BYTES:
        keys = index.read(bucket, data)
        bucket += 1
        if keys:
            scanned += len(keys)
            keys = _filter_keys(keys, pattern, prefixes)
            if kind:
                keys = [key for key in keys if type_name(data[key]).encode() == kind]
            size += sum(map(len, keys))
            found += keys
    return [b"%d" % (bucket + 1 if bucket < BUCKETS else 0), list[Result](found)]


def _filter_keys(keys: list[bytes], pattern: bytes, prefixes: list[bytes] | None) -> list[bytes]:
    """Returns the keys that match the glob `pattern` and, unless `prefixes` is None, one of the prefixes."""
    if prefixes is not None:
        allowed_prefixes = tuple(prefixes)
        keys = [key for key in keys if key.startswith(allowed_prefixes)]
    if pattern == b"*":
        return keys
    matches = compile_glob(pattern).fullmatch
    return [key for key in keys if matches(key)]


def _is_valid_dbsize(args: list[Any]) -> bool:
    """Returns whether there are no arguments."""
    return not args


def _is_valid_keys(args: list[Any]) -> bool:
    """Returns whether the arguments are a pattern and an optional list of prefixes."""
    return len(args) == 2 and _is_pattern(args[0]) and _are_prefixes(args[1])


def _is_valid_scan(args: list[Any]) -> bool:
    """Returns whether the arguments are a cursor, a pattern, a count, a type and optional prefixes."""
    return (
        len(args) == 5
        and are_integers(args[:1], 0, BUCKETS + 1)
        and _is_pattern(args[1])
        and are_integers(args[2:3], 1, MAX_COUNT)
        and _is_pattern(args[3])
        and _are_prefixes(args[4])
    )


def _is_pattern(argument: object) -> bool:
    """Returns whether the argument is a byte string of at most `MAX_PATTERN_BYTES`."""
    return type(argument) is bytes and len(argument) <= MAX_PATTERN_BYTES


def _are_prefixes(argument: object) -> bool:
    """Returns whether the argument is None or a list of byte strings."""
    if argument is None:
        return True
    return isinstance(argument, list) and all(type(prefix) is bytes for prefix in argument)


_FLAGS = (*READ_FLAGS, "no_multi")
"""The replies of KEYS and SCAN may differ between members, so they are not allowed in transactions."""

COMMANDS = (
    Command(CommandSpec("DBSIZE", 1, Kind.READ, "How many keys there are.", READ_FLAGS), _prepare_dbsize),
    Command(
        CommandSpec(
            "KEYS",
            2,
            Kind.READ,
            "Keys that match a pattern; see SCAN.",
            _FLAGS,
            names_keys=True,
        ),
        _prepare_keys,
    ),
    Command(
        CommandSpec(
            "SCAN",
            -2,
            Kind.READ,
            "CURSOR [MATCH PATTERN] [COUNT NUMBER] [TYPE TYPE]: all keys, step by step.",
            _FLAGS,
            names_keys=True,
        ),
        _prepare_scan,
    ),
)

INSTRUCTIONS = (
    Instruction(Op.DBSIZE, 2, Kind.READ, _dbsize, _is_valid_dbsize),
    Instruction(Op.KEYS, 2, Kind.READ, _keys, _is_valid_keys),
    Instruction(Op.SCAN, 2, Kind.READ, _scan, _is_valid_scan),
)
