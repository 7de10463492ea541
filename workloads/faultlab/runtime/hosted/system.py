"""Describes a protocol once, so that both a process and the simulator can host it."""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import msgspec

from ..resp.handler import CommandSpec
from .protocol import Place, Protocol


class Command(NamedTuple):
    """A command of the client port."""

    spec: CommandSpec
    roles: tuple[str, ...]
    """The roles that accept the command."""


class HostedSystem(NamedTuple):
    """One system."""

    name: str
    """The system's name in `faultlab-node` and `faultlab sim`."""
    roles: Mapping[str, Callable[[Place, Any], Protocol]]
    """For each role, a factory that builds a member from its place and its durable state."""
    first: msgspec.Struct
    """A member's initial durable state."""
    messages: Any
    """The union of all messages between members, for the decoder."""
    commands: Mapping[str, Command]
    """By upper-case name."""
    needs: str
    """The role of whose members one has to reach a majority, or it cannot serve."""
    own_rules: tuple[str, ...]
    """The guards in the protocol that a test of the lab may switch off."""

    @property
    def rules(self) -> tuple[str, ...]:
        """Returns the rules, including the host's own: a member sends a promise only once it is on disk."""
        return (*self.own_rules, "ackBeforeSync")
