"""Commands for keys of any type: DEL, EXISTS, TYPE."""

from typing import Any

from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import CommandSpec, Kind
from faultlab.systems.raft.kv.data.instruction import (
    READ_FLAGS,
    REMOVE_FLAGS,
    Command,
    Instruction,
    Op,
    are_keys,
    is_key,
    prepare_keys,
)
from faultlab.systems.raft.kv.data.keyspace import Keyspace, type_name


def _del(data: Keyspace, args: list[Any]) -> Result:
    """Removes the given keys, and returns how many of them existed."""
    return sum(data.remove(key) is not None for key in args[1:])


def _exists(data: Keyspace, args: list[Any]) -> Result:
    """Returns how many of the given keys exist; a repeated key counts each time."""
    return sum(key in data for key in args[1:])


def _type(data: Keyspace, args: list[Any]) -> Result:
    """Returns the name of the key's type as a status reply."""
    return "+" + type_name(data.get(args[1]))


COMMANDS = (
    Command(
        CommandSpec("DEL", -2, Kind.WRITE, "Removes keys; returns how many existed.", REMOVE_FLAGS, 1, -1, 1),
        prepare_keys(Op.DEL),
    ),
    Command(CommandSpec("UNLINK", -2, Kind.WRITE, "As DEL.", REMOVE_FLAGS, 1, -1, 1), prepare_keys(Op.DEL)),
    Command(
        CommandSpec("EXISTS", -2, Kind.READ, "How many of the keys exist.", READ_FLAGS, 1, -1, 1),
        prepare_keys(Op.EXISTS),
    ),
    Command(
        CommandSpec("TYPE", 2, Kind.READ, "What a key holds: string, list or none.", READ_FLAGS, 1, 1, 1),
        prepare_keys(Op.TYPE),
    ),
)

INSTRUCTIONS = (
    Instruction(Op.DEL, 1, Kind.WRITE, _del, are_keys, slice(1, None)),
    Instruction(Op.EXISTS, 1, Kind.READ, _exists, are_keys),
    Instruction(Op.TYPE, 2, Kind.READ, _type, is_key),
)
