"""Describes a protocol once, so that both a process and the simulator can host it."""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple
from typing import Protocol as Structural

import msgspec

from faultlab.contract.group import GroupMember

from ..resp.handler import CommandSpec
from .protocol import Group, MemberContext, Protocol


class Command(NamedTuple):
    """A command of the client port."""

    spec: CommandSpec
    roles: tuple[str, ...]
    """The roles that accept the command."""


class Driver(Structural):
    """The client of one server, such as a database. It connects on first use and after errors."""

    async def execute(self, command: Any) -> Any:
        """Sends the command at most once and returns its result. Calls may overlap and may be cancelled."""

    async def close(self) -> None:
        """Closes the connections."""


class NoSettings(msgspec.Struct, frozen=True):
    """The settings of a system that has none."""


class HostedSystem(NamedTuple):
    """Everything that a host needs to know to run a protocol: its roles, messages, commands and settings."""

    name: str
    """The system's name in `faultlab-node` and `faultlab sim`."""
    roles: Mapping[str, Callable[[MemberContext, Any], Protocol]]
    """A factory for each role, which builds a member from its context and its durable state."""
    first: msgspec.Struct
    """A member's initial durable state."""
    messages: Any
    """The union of all messages between members, for the decoder."""
    commands: Mapping[str, Command]
    """The commands of the client port, by upper-case name."""
    needs: str | None = None
    """A member is ready only while it reaches a majority of this role. See also `why_not_ready`."""
    own_rules: tuple[str, ...] = ()
    """The protocol's safety rules that a test may break."""
    settings: type[msgspec.Struct] = NoSettings
    """The type of `ProtocolRole.settings`."""
    check_settings: Callable[[Any, Group], None] = lambda _settings, _group: None
    """Raises ValueError for settings that do not fit each other or the members."""
    table: Any = None
    """The type of `ProtocolRole.table`, such as `dict[bytes, Row]`; None if the protocol does not use it."""
    drivers: Mapping[str, Callable[[GroupMember], Driver]] = {}
    """A factory for each role that `ProtocolRole.call` can reach, which builds the driver for one server."""
    moments: tuple[str, ...] = ()
    """The failpoints, which are the names that the protocol passes to `ProtocolRole.moment`."""
    patience_s: float = 3.0
    """The timeout of client requests and of calls."""
    slow_links: bool = False
    """Whether connections between members tolerate round trips of up to 800 ms, and notice a partition later.

    Otherwise a sudden round trip of 200 ms ends a connection, and from 500 ms on none can be made.
    """
    lies: tuple[str, ...] = ()
    """The lies that a fault can order; the protocol reads the order from `MemberContext.lies`."""
    optional_roles: tuple[str, ...] = ()
    """The roles that a group may lack."""

    @property
    def rules(self) -> tuple[str, ...]:
        """The breakable rules, including the host's own: a step's output waits until the step is durable."""
        return (*self.own_rules, "ackBeforeSync")

    def parse_settings(self, values: Mapping[str, Any], group: Group) -> Any:
        """Converts plain values to the system's settings, and checks them against the group.

        Raises ValueError for an unknown name or an invalid value.
        """
        known = self.settings.__struct_encode_fields__
        for name in values:
            if name not in known:
                raise ValueError(f"{self.name} has no setting {name!r}; it has {', '.join(known) or 'none'}")
        try:
            settings = msgspec.convert(values, self.settings)
        except msgspec.ValidationError as error:
            raise ValueError(str(error)) from error
        self.check_settings(settings, group)
        return settings
