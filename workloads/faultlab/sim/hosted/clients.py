"""The simulated clients of a hosted group. Each sends one request at a time."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Any, NamedTuple

from faultlab.runtime.hosted.node import encode_request
from faultlab.runtime.resp.encoder import Result, Versioned
from faultlab.runtime.resp.handler import Kind

from .observer import Reply
from .simulation import HostedSimulation

Draw = Callable[[Random, int], list[bytes]]
"""Returns the next request, the command's name first. The number is unique to the request."""


class Client:
    """The behaviour of one client. A system overrides `draw`, and the rest if it compares answers."""

    def __init__(self, settings: Any) -> None:
        self.settings = settings

    def draw(self, rng: Random, number: int, last: Reply | None) -> list[bytes]:
        """Returns the next request. `last` is the reply to the previous one; None if that failed."""
        raise NotImplementedError

    def targets(self, rng: Random, members: Sequence[str]) -> Sequence[str]:
        """Chooses the recipients of the request among the members that accept its command."""
        return [rng.choice(members)]

    def accepts(self, result: Result, results: Mapping[str, Result]) -> bool:
        """Returns whether to believe `result`.

        `results` has all results so far by member, including this one.
        """
        del result, results
        return True


class StatelessClient(Client):
    """Draws its requests from a function."""

    def __init__(self, draw: Draw) -> None:
        super().__init__(None)
        self._draw = draw

    def draw(self, rng: Random, number: int, last: Reply | None) -> list[bytes]:
        """Returns the request that the function draws, regardless of the last reply."""
        del last
        return self._draw(rng, number)


@dataclass
class _Operation:
    client: int
    args: list[bytes]
    remembered: Any
    unanswered: int
    results: dict[str, Result] = field(default_factory=dict)
    accepted: bool = False
    open: bool = True


class _ReplySlot(NamedTuple):
    """The destination of one member's reply to one operation."""

    pool: ClientPool
    operation: _Operation
    member: str

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Sends the reply to the client over the simulated network."""
        del member, term
        simulation = self.pool.simulation
        simulation.loop.after(
            simulation.network.draw_delay_ns(self.member, "clients"), self.pool.on_reply, self, result
        )


class ClientPool:
    """All clients of one run."""

    def __init__(self, simulation: HostedSimulation, clients: Sequence[Client]) -> None:
        self.simulation = simulation
        self._clients = clients
        self._idle = list(range(len(clients)))
        self._last: dict[int, Reply | None] = {}
        self._rng = simulation.streams.clients
        self.operations = 0
        self.successes = 0
        """The number of operations that succeeded."""
        self.limit: float = simulation.options.clients.operations
        """Clients become idle once they have sent this many requests."""

    def start(self) -> None:
        """Starts the idle clients at nearly the same time, so that they compete."""
        idle = self._idle
        self._idle = []
        for client in idle:
            self.simulation.loop.after(
                int(self._draw_pause_ns() * self._rng.random()), self._send_next, client
            )

    def on_reply(self, slot: _ReplySlot, result: Result) -> None:
        """Shows one member's reply to the observer, and completes the operation if the client accepts the
        reply or all members have answered. The observer also sees a reply that arrives after the client gave
        up.
        """
        operation = slot.operation
        observer = self.simulation.observer
        operation.unanswered -= 1
        result, version = result if isinstance(result, Versioned) else (result, None)
        if not isinstance(result, str):
            observer.answered(slot.member, operation.args, result, operation.remembered)
        if not operation.accepted and not (isinstance(result, str) and result.startswith("-")):
            operation.results[slot.member] = result
            if self._clients[operation.client].accepts(result, operation.results):
                operation.accepted = True
                self.successes += 1
                reply = Reply(
                    operation.client,
                    slot.member,
                    operation.args,
                    result,
                    operation.remembered,
                    not operation.open,
                    version,
                )
                observer.replied(reply)
                self._complete(operation, _format_result(result), reply)
        if not operation.unanswered:
            self._complete(operation, "no convincing answer" if operation.results else _format_result(result))

    def _send_next(self, client: int) -> None:
        """Draws a client's next request, sends it to the members that the client chooses, and starts its
        timeout. Makes the client idle instead once the limit of operations is reached.
        """
        if self.operations >= self.limit:
            self._idle.append(client)
            return
        self.operations += 1
        simulation = self.simulation
        behaviour = self._clients[client]
        args = behaviour.draw(self._rng, self.operations, self._last.get(client))
        roles = simulation.system.commands[args[0].decode().upper()].roles
        candidates: list[str] = []
        for role in roles:
            candidates += simulation.options.group[role]
        targets = behaviour.targets(self._rng, candidates)
        operation = _Operation(client, args, simulation.observer.requested(client, args), len(targets))
        for name in targets:
            simulation.recorder.record("invoke", name, number=client, text=_format_result(b" ".join(args)))
            simulation.loop.after(
                simulation.network.draw_delay_ns("clients", name),
                self._arrive,
                _ReplySlot(self, operation, name),
            )
        simulation.loop.after(
            simulation.options.clients.timeout_ns, self._complete, operation, "no answer in time"
        )

    def _arrive(self, slot: _ReplySlot) -> None:
        """Submits a client's request to the member's node. The request is lost if the member is down."""
        process = self.simulation.machines[slot.member].process
        if process is not None:
            process.enter(process.node.submit, Kind.WRITE, encode_request(slot.operation.args), slot)

    def _complete(self, operation: _Operation, text: str, reply: Reply | None = None) -> None:
        """Records the end of an operation that is still open, and schedules the client's next request."""
        if operation.open:
            operation.open = False
            self._last[operation.client] = reply
            self.simulation.recorder.record("complete", number=operation.client, text=text)
            self.simulation.loop.after(self._draw_pause_ns(), self._send_next, operation.client)

    def _draw_pause_ns(self) -> int:
        """Returns a random pause between two requests, from 0.1 to 1.9 times the configured pause."""
        return int(self.simulation.options.clients.pause_ns * self._rng.uniform(0.1, 1.9))


def _format_result(result: Result) -> str:
    """Returns the result as text, decoding bytes as UTF-8."""
    return result.decode(errors="replace") if isinstance(result, bytes) else str(result)
