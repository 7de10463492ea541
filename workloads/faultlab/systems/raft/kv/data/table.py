"""All commands on keys: what clients may send, and what the log may hold.

**To add one**, write its functions into the module of its type and put two rows there:

1. in COMMANDS a `Command`: how clients send it, and the function that checks and encodes it;
2. in INSTRUCTIONS an `Instruction`: a number of its own in `Op` (logs keep numbers: never use one twice,
   never change one), the version of the log format that brought it, the function that does it, what its
   arguments look like, and which of them are the keys that it may change, if it is not the first alone.

A new module has its line in `_MODULES`. That is all: REQ, transactions, permissions, followers that pass
commands on, and the gate that keeps a new command out of the log while a member runs an older version
(version_gate.py) follow from the rows. An existing operation never changes its arguments or meaning: logs
hold it, and older members must do the same with it. What clients may say anew (an option of SET) becomes an
operation of its own.

`since` of a new row is LOG_VERSION. The first row added after a release raises that by one.
"""

from collections.abc import Mapping
from types import MappingProxyType

from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.data import collection_commands, expiry, keys, listing, lists, strings
from faultlab.systems.raft.kv.data.instruction import Command, Instruction

LOG_VERSION = 2
"""The version of the log format that this program knows. Version 1 is that of the first release."""

_MODULES = (strings, lists, collection_commands, keys, listing, expiry)

COMMANDS: Mapping[str, Command] = MappingProxyType(
    {row.spec.name: row for module in _MODULES for row in module.COMMANDS}
)
"""The commands by upper-case name."""

INSTRUCTIONS: Mapping[int, Instruction] = MappingProxyType(
    {int(row.op): row for module in _MODULES for row in module.INSTRUCTIONS}
)
"""The instructions by operation code."""


def _check(commands: Mapping[str, Command], instructions: Mapping[int, Instruction]) -> None:
    """Two modules with the same name or number would silently lose one."""
    assert len(commands) == sum(len(module.COMMANDS) for module in _MODULES), "duplicate command"
    assert len(instructions) == sum(len(module.INSTRUCTIONS) for module in _MODULES), "duplicate Op"
    assert all(1 <= row.since <= LOG_VERSION for row in instructions.values()), "since is beyond LOG_VERSION"
    assert all(row.kind is not Kind.LOCAL for row in instructions.values())


_check(COMMANDS, INSTRUCTIONS)
