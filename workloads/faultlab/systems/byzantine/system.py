"""Describes the protocol to its hosts: messages, settings and client commands."""

from typing import get_args

from faultlab.runtime.hosted.protocol import Group
from faultlab.runtime.hosted.system import Command, HostedSystem
from faultlab.runtime.resp.handler import CommandSpec, Kind

from .lies import Member
from .messages import Begin, DurableState, LieKind, Repeats, Says, Settings
from .rules import BrokenRule


def _check_settings(settings: Settings, group: Group) -> None:
    """Raises ValueError if the quorum is no possible majority, or the liars do not fit the group."""
    members = len(group["member"])
    if settings.quorum and not members // 2 < settings.quorum <= members:
        raise ValueError(f"quorum is {settings.quorum}; it must be {members // 2 + 1} to {members}")
    if settings.first_liar + settings.liars > members:
        raise ValueError(f"firstLiar and liars add up to more than the {members} members")


SYSTEM = HostedSystem(
    name="byzantine",
    roles={"member": Member},
    first=DurableState(),
    messages=Says | Repeats | Begin,
    commands={
        "PROPOSE": Command(
            CommandSpec("propose", 2, Kind.WRITE, "Propose a value; the reply is the one that is decided."),
            ("member",),
        ),
        "CHOSEN": Command(
            CommandSpec("chosen", 1, Kind.READ, "The decided value or null, as this member tells it."),
            ("member",),
        ),
    },
    own_rules=tuple(rule.value for rule in BrokenRule),
    settings=Settings,
    check_settings=_check_settings,
    moments=("prepared", "decided"),
    lies=get_args(LieKind),
)
