"""The table of all commands on keys: what clients may send, and what the log may contain.

**To add a command**, write its functions in the module of its data type, and add two rows there:

1. a `Command` in COMMANDS: how clients send it, and the function that checks and encodes it;
2. an `Instruction` in INSTRUCTIONS: a new number in `Op` (logs store the numbers, so never reuse or change
   one), the log format version that introduces it, the function that executes it, the validator of its
   arguments, which arguments are keys that it may change, unless only the first is, and whether it adds data.

List a new module in `_MODULES`. Everything else follows from the rows: REQ, transactions, permissions,
forwarding by followers, and the gate that keeps a new command out of the log while a member runs an older
version (version_gate.py). An existing operation never changes its arguments or meaning, because logs contain
it and older members must execute it identically. A new option, of SET for example, needs a new operation.

`since` of a new row is LOG_VERSION. The first row added after a release raises LOG_VERSION by one.
"""

from collections.abc import Mapping
from itertools import chain
from types import MappingProxyType

from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.data import collection_commands, expiry, keys, listing, lists, strings
from faultlab.systems.raft.kv.data.instruction import Command, Instruction

LOG_VERSION = 2
"""The version of the log format that this program knows. Version 1 is that of the first release."""

_MODULES = (strings, lists, collection_commands, keys, listing, expiry)

_ALL_COMMANDS: tuple[Command, ...] = tuple(chain.from_iterable(module.COMMANDS for module in _MODULES))
_ALL_INSTRUCTIONS: tuple[Instruction, ...] = tuple(
    chain.from_iterable(module.INSTRUCTIONS for module in _MODULES)
)

COMMANDS: Mapping[str, Command] = MappingProxyType({row.spec.name: row for row in _ALL_COMMANDS})
"""The commands by upper-case name."""

INSTRUCTIONS: Mapping[int, Instruction] = MappingProxyType({int(row.op): row for row in _ALL_INSTRUCTIONS})
"""The instructions by operation code."""


def _check(commands: Mapping[str, Command], instructions: Mapping[int, Instruction]) -> None:
    """Asserts that the tables are consistent. A duplicate name or op would silently replace another row."""
    assert len(commands) == sum(len(module.COMMANDS) for module in _MODULES), "duplicate command"
    assert len(instructions) == sum(len(module.INSTRUCTIONS) for module in _MODULES), "duplicate Op"
    assert all(1 <= row.since <= LOG_VERSION for row in instructions.values()), "since is beyond LOG_VERSION"
    assert all(row.kind is not Kind.LOCAL for row in instructions.values())


_check(COMMANDS, INSTRUCTIONS)
