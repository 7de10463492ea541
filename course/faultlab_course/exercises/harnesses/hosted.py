"""Hosts the members of a `HostedSystem` in a harness. Their disks sync at once."""

from collections.abc import Callable, Mapping
from random import Random
from typing import Any, Final

from faultlab.runtime.hosted.protocol import Answer, Group, MemberContext, Message, Moment, Ready, Request
from faultlab.runtime.hosted.system import HostedSystem
from faultlab.runtime.hosted.table import Table

from .harness import NetworkHarness

CLIENT: Final = "client"


class HostedHarness(NetworkHarness):
    """A harness for a hosted protocol.

    Messages between members wait for a move. Those to the sender itself or to a client arrive at once.
    """

    def __init__(
        self, forget: Callable[[], None], system: HostedSystem, group: Group, settings: Mapping[str, Any]
    ) -> None:
        super().__init__(forget)
        self._system = system
        self._group = group
        self._settings = system.settings(**settings)
        self._roles: dict[str, str] = {}
        for role in system.roles:
            self._roles.update(dict.fromkeys(group[role], role))
        self.states: dict[str, Any] = dict.fromkeys(self._roles, system.first)
        """What each member has made durable, besides its table."""
        self._tables: dict[str, Table[Any, Any]] = {name: Table() for name in self._roles}
        self._rng = Random(0)
        self._requests = 0
        self.clock_us = 0
        self.running: dict[str, Any] = {}
        for name in self._roles:
            self.start(name)

    def start(self, name: str) -> None:
        """Starts a member from its durable state."""
        context = MemberContext(
            name,
            self._group,
            self._rng,
            settings=self._settings,
            clock=lambda: self.clock_us,
            table=self._tables[name],
        )
        self.running[name] = self._system.roles[self._roles[name]](context, self.states[name])

    def make_client(self) -> str:
        """Returns a new client address, which receives the answer to one request."""
        self._requests += 1
        return f"{CLIENT}/{self._requests}"

    def request(self, client: str, member: str, command: str, *args: str) -> None:
        """Hands a client's command to a member at once, without passing through the network."""
        self.handle(Request(client, member, command, tuple(arg.encode() for arg in args)))

    def handle(self, message: Message) -> None:
        """Passes a message to its receiver's protocol, and processes the protocol's output."""
        self.running[message.to].step(message)
        self.flush(message.to)

    def tick(self, name: str) -> None:
        """Advances a member's protocol by one tick, and processes the protocol's output."""
        self.running[name].tick()
        self.flush(name)

    def flush(self, name: str) -> None:
        """Takes a member's pending output: stores its state, calls `observe`, and sends its messages.

        Answers to clients go to `on_answer`, and failpoints are ignored.
        """
        ready: Ready = self.running[name].ready()
        if ready.state is not None:
            self.states[name] = ready.state
        self.observe(name, ready)
        for message in ready.messages:
            if isinstance(message, Answer):
                self.on_answer(message)
            elif not isinstance(message, Moment):
                self.send(message)

    def send(self, message: Message) -> None:
        """Puts a message in flight, or handles it at once if a member sends it to itself."""
        if message.to == message.sender:
            self.handle(message)
        else:
            self.in_flight.append(message)

    def observe(self, name: str, ready: Ready) -> None:
        """Called with each member's output."""

    def on_answer(self, answer: Answer) -> None:
        """Called with each answer to a client."""
