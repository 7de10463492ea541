"""Describes the store to its hosts."""

from faultlab.runtime.hosted.protocol import Group
from faultlab.runtime.hosted.system import Command, HostedSystem
from faultlab.runtime.resp.handler import CommandSpec, Kind

from .messages import DurableState, Messages, Row, Settings
from .protocol import Node
from .rules import BrokenRule

_COMMANDS = (
    ("get", 2, Kind.READ, "The value of a key; among siblings, the one with the latest timestamp."),
    ("set", 3, Kind.WRITE, "Set a key."),
    ("del", 2, Kind.WRITE, "Write a tombstone. The reply is always 1."),
    ("mvget", 2, Kind.READ, "A context, and all concurrent values of a key."),
    ("mvset", 4, Kind.WRITE, "KEY CONTEXT VALUE: replace the values that were read with this context."),
)


def _check_settings(settings: Settings, group: Group) -> None:
    """Raises ValueError for too many copies, a quorum above the copies, or `sloppy` without hints."""
    if settings.copies > len(group["node"]):
        raise ValueError(f"copies is {settings.copies}, which is more than there are members")
    if max(settings.write_quorum, settings.read_quorum) > settings.copies:
        raise ValueError(f"writeQuorum and readQuorum must be at most copies, which is {settings.copies}")
    if settings.sloppy and not settings.hints:
        raise ValueError("a sloppy quorum needs hints")


SYSTEM = HostedSystem(
    name="leaderless",
    roles={"node": Node},
    first=DurableState(),
    messages=Messages,
    commands={
        # may_overtake keeps pipelined writes to one key in order, even if they would get the same timestamp.
        name.upper(): Command(
            CommandSpec(
                name, arity, kind, summary, first_key=1, last_key=1, step=1, may_overtake=kind is Kind.WRITE
            ),
            ("node",),
        )
        for name, arity, kind, summary in _COMMANDS
    },
    own_rules=tuple(rule.value for rule in BrokenRule),
    settings=Settings,
    check_settings=_check_settings,
    table=dict[tuple[str, bytes], Row],
)
