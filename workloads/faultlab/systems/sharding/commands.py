"""The commands of a ShardedStore: the key commands of a RaftCluster, and some of its own.

There are no transactions or sessions, because these would depend on one shard's log while keys move between
shards. A command for one key is prepared as in a RaftCluster. A command that may concern several shards
becomes a `CrossShardCommand`, and goes to router/scatter_gather.py.
"""

from collections.abc import Callable, Mapping
from types import MappingProxyType

import msgspec

from faultlab.runtime.resp.encoder import error_line
from faultlab.runtime.resp.handler import CommandSpec, Kind
from faultlab.systems.raft.kv import commands as raft
from faultlab.systems.raft.kv.data import table
from faultlab.systems.raft.kv.data.instruction import (
    KEY_TOO_LONG,
    MAX_KEY_BYTES,
    NOT_AN_INTEGER,
    READ_FLAGS,
    SYNTAX_ERROR,
    Prepared,
    encode,
    parse_integer,
)
from faultlab.systems.sharding.router.cross_shard import CrossShardCommand
from faultlab.systems.sharding.router.scans.ranges import END_CURSOR, parse_cursor
from faultlab.systems.sharding.router.scatter_gather import CONNECTION_MODES, COUNT_IN_SLOT

from .placement.space import SLOTS
from .router.cluster import SUBCOMMANDS
from .store.shard_store import MAX_RANGE_KEYS

DEFAULT_LIMIT = 1000
"""The default LIMIT of RANGE."""

_Prepare = Callable[[list[bytes]], Prepared]


def prepare(spec: CommandSpec, args: list[bytes], _user: str = "") -> Prepared:
    """Validates and encodes a request with the right arity; returns an error reply if it is invalid."""
    return _PREPARE[spec.name](args)


def confine(command: bytes, prefixes: tuple[bytes, ...]) -> bytes:
    """Restricts a command that lists keys to the given prefixes."""
    return CrossShardCommand(raft.confine(command, prefixes))


def _mark_cross_shard(prepare_command: _Prepare, single_key_length: int = 0) -> _Prepare:
    """Wraps a `prepare` function so that it marks commands as cross-shard, unless they have a single key."""

    def run(args: list[bytes]) -> Prepared:
        count = len(args)
        command = prepare_command(args)
        return (
            command if count == single_key_length or isinstance(command, str) else CrossShardCommand(command)
        )

    return run


def _prepare_range(args: list[bytes]) -> Prepared:
    """Encodes RANGE with its VALUES, STATS, LIMIT and CURSOR options, or returns an error line."""
    _, start, end, *options = args
    limit = DEFAULT_LIMIT
    values = False
    stats = False
    options.reverse()
    while options:
        match options.pop().upper():
            case b"VALUES":
                values = True
            case b"STATS":
                stats = True
            case b"LIMIT" if options:
                number = parse_integer(options.pop())
                if number is None or number < 1:
                    return NOT_AN_INTEGER
                limit = min(number, MAX_RANGE_KEYS)
            case b"CURSOR" if options:
                begin = parse_cursor(options.pop())
                if begin is None:
                    return error_line(
                        f"ERR invalid cursor: {END_CURSOR.decode()}, or what the last RANGE answered"
                    )
                start = max(start, begin)
            case _:
                return SYNTAX_ERROR
    return _encode_range_command(b"RANGE", start, end, limit, values, stats)


def _prepare_aggregate(args: list[bytes]) -> Prepared:
    """Encodes COUNT or SUM over all keys or between two bounds, with an optional STATS; returns a syntax
    error for other arguments.
    """
    name, *bounds = args
    stats = len(bounds) % 2 == 1 and bounds[-1].upper() == b"STATS"
    if stats:
        bounds.pop()
    if len(bounds) not in (0, 2):
        return SYNTAX_ERROR
    start, end = bounds or (b"", b"")
    return _encode_range_command(name.upper(), start, end, 0, False, stats)


def _prepare_cluster(args: list[bytes]) -> Prepared:
    """Encodes a CLUSTER subcommand as a cross-shard command, or returns an error line."""
    _, subcommand, *rest = args
    subcommand = subcommand.upper()
    if subcommand == COUNT_IN_SLOT and len(rest) == 1:
        slot = parse_integer(rest[0])
        if slot is None or not 0 <= slot < SLOTS:
            return error_line(f"ERR Invalid slot; there are 0 to {SLOTS - 1}")
        return CrossShardCommand(encode((b"CLUSTER", subcommand, slot)))
    if subcommand in SUBCOMMANDS and len(rest) == SUBCOMMANDS[subcommand][0]:
        return CrossShardCommand(encode((b"CLUSTER", subcommand, *rest)))
    known = ", ".join(name.decode() for name in (*SUBCOMMANDS, COUNT_IN_SLOT))
    return error_line(f"ERR unknown subcommand or wrong number of arguments; CLUSTER knows {known}")


def _prepare_connection_mode(args: list[bytes]) -> Prepared:
    """Encodes only the name of a Redis Cluster connection-mode command, which has no effect here."""
    return CrossShardCommand(encode((args[0].upper(),)))


def _encode_range_command(
    name: bytes, start: bytes, end: bytes, limit: int, values: bool, stats: bool
) -> Prepared:
    """Encodes a cross-shard read of a key range, or returns the error for a bound that is too long.

    An empty `end` means no upper bound.
    """
    if max(len(start) - 1, len(end)) > MAX_KEY_BYTES:
        return KEY_TOO_LONG
    return CrossShardCommand(encode((name, start, end or None, limit, values, stats, None)))


def _define_read(
    name: str, arity: int, summary: str, prepare_command: _Prepare, *, names_keys: bool = True
) -> tuple[CommandSpec, _Prepare]:
    """Returns a read command's spec together with the function that prepares the command."""
    return CommandSpec(name, arity, Kind.READ, summary, READ_FLAGS, names_keys=names_keys), prepare_command


_EXTRA_COMMANDS = (
    _define_read(
        "RANGE",
        -3,
        "START END [LIMIT N] [VALUES] [CURSOR C] [STATS]: a cursor, and keys in order, from START up to but"
        ' without END; "" is the end of all.',
        _prepare_range,
    ),
    _define_read("COUNT", -1, "[START END] [STATS]: how many keys there are.", _prepare_aggregate),
    _define_read("SUM", -1, "[START END] [STATS]: the sum of the integer values.", _prepare_aggregate),
    _define_read(
        "CLUSTER",
        -2,
        "SLOTS, SHARDS, NODES, INFO, MYID, KEYSLOT KEY: the map, for clients of Redis Cluster.",
        _prepare_cluster,
        names_keys=False,
    ),
    *(
        _define_read(
            name.decode(),
            1,
            "Has no effect: every node accepts every command.",
            _prepare_connection_mode,
            names_keys=False,
        )
        for name in CONNECTION_MODES
    ),
)

_SINGLE_KEY_LENGTHS = {
    "MGET": 2,
    "MSET": 3,
    "DEL": 2,
    "UNLINK": 2,
    "EXISTS": 2,
    "DBSIZE": 0,
    "KEYS": 0,
    "SCAN": 0,
}
"""The cross-shard commands, each with the request length at which it has a single key; 0 if it never has."""
_SUMMARIES = {
    "MGET": "The values of several keys; those of different shards are read one after another.",
    "MSET": "Sets several keys, atomically only within each shard: some may succeed while others fail.",
}

COMMANDS: Mapping[str, CommandSpec] = MappingProxyType(
    {
        **{
            name: msgspec.structs.replace(command.spec, summary=_SUMMARIES.get(name, command.spec.summary))
            for name, command in table.COMMANDS.items()
        },
        **{spec.name: spec for spec, _ in _EXTRA_COMMANDS},
    }
)
"""All commands, by upper-case name."""

_PREPARE: Mapping[str, _Prepare] = {
    **{
        name: _mark_cross_shard(command.prepare, _SINGLE_KEY_LENGTHS[name])
        if name in _SINGLE_KEY_LENGTHS
        else command.prepare
        for name, command in table.COMMANDS.items()
    },
    **{spec.name: prepare_command for spec, prepare_command in _EXTRA_COMMANDS},
}
