"""Describes the store to its hosts."""

from faultlab.runtime.hosted.system import Command, HostedSystem
from faultlab.runtime.resp.handler import CommandSpec, Kind

from .datatypes import READS
from .messages import DurableState, Messages, Register, Settings, Write
from .protocol import Site
from .rules import BrokenRule

_COMMANDS = {
    "GET": (2, "A value or a counter; among siblings, the one with the latest timestamp."),
    "SET": (3, "Replace all values of a key that this site has."),
    "DEL": (2, "Delete a value. The reply is always 1."),
    "MVGET": (2, "A context, and all concurrent values of a key."),
    "MVSET": (4, "KEY CONTEXT VALUE: replace the values that were read with this context."),
    "INCR": (2, "Add 1 to a number."),
    "INCRBY": (3, "Add to a number, or subtract from it."),
    "SADD": (3, "Add one element to a set."),
    "SREM": (3, "Remove one element from a set, unless another site adds it concurrently."),
    "SMEMBERS": (2, "The elements of a set, sorted."),
    "RPUSH": (3, "Append one element to a list."),
    "LRANGE": (4, "KEY START STOP: elements of a list, in the order of their timestamps."),
}


def _define_command(name: str, arity: int, summary: str) -> Command:
    """Returns a read or write command that any site accepts, with its key as the first argument."""
    kind = Kind.READ if name in READS else Kind.WRITE
    return Command(
        CommandSpec(name.lower(), arity, kind, summary, first_key=1, last_key=1, step=1), ("site",)
    )


SYSTEM = HostedSystem(
    name="multileader",
    roles={"site": Site},
    first=DurableState(),
    messages=Messages,
    commands={name: _define_command(name, *described) for name, described in _COMMANDS.items()},
    own_rules=tuple(rule.value for rule in BrokenRule),
    settings=Settings,
    table=dict[tuple[str, bytes, bytes], Register | Write],
    slow_links=True,
)
