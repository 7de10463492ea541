"""Clients of a hosted group: each asks for one thing after another, of whoever understands it."""

from collections.abc import Callable
from random import Random

from faultlab.runtime.hosted.node import encode_request
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind

from .world import HostedWorld

Draw = Callable[[Random, int], list[bytes]]
"""The arguments of the next request, the command's name first; the number counts requests."""

_PATIENCE = 250_000_000
"""Nanoseconds after which a client without a reply sends another request to another member."""


class Answer:
    """One request: the Slot in which its answer arrives."""

    def __init__(self, crowd: "Crowd", client: int, args: list[bytes], member: str) -> None:
        self._crowd, self.client, self.args, self.member = crowd, client, args, member
        self.open = True
        self.remembered = crowd.world.observer.asked()

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Sends the reply to the client over the simulated network."""
        del member, term
        delay_ns = self._crowd.world.network.delay_ns(self.member, "clients")
        self._crowd.world.loop.after(delay_ns, self._crowd.answered, self, result)


class Crowd:
    """All clients of one run."""

    def __init__(self, world: HostedWorld, draw: Draw) -> None:
        self.world = world
        self._draw = draw
        self._rng = world.streams.clients
        self.operations = 0
        self.answers = 0
        """That were no errors."""
        self.endless = False
        """Whether there is no end of requests."""

    def start(self) -> None:
        """Every client asks for the first time, at once or nearly so: they compete."""
        for client in range(self.world.options.clients.count):
            self.world.loop.after(int(self._pause_ns() * self._rng.random()), self._ask, client)

    def answered(self, answer: Answer, result: Result) -> None:
        """A client hears."""
        if not isinstance(result, str):
            # Also one that comes too late to be read binds whoever has given it.
            self.world.observer.answered(answer.member, answer.args, result, answer.remembered)
            self.answers += 1
        if answer.open:
            self.world.recorder.note("complete", number=answer.client, text=_shown(result))
            self._go_on(answer)

    def _ask(self, client: int) -> None:
        options = self.world.options.clients
        if self.operations >= options.operations and not self.endless:
            return
        self.operations += 1
        args = self._draw(self._rng, self.operations)
        command = self.world.system.commands[args[0].decode()]
        name = self._rng.choice([name for role in command.roles for name in self.world.options.group[role]])
        self.world.recorder.note("invoke", name, number=client, text=b" ".join(args).decode())
        answer = Answer(self, client, args, name)
        self.world.loop.after(self.world.network.delay_ns("clients", name), self._arrive, answer)
        self.world.loop.after(_PATIENCE, self._give_up, answer)

    def _arrive(self, answer: Answer) -> None:
        process = self.world.machines[answer.member].process
        if process is not None:
            process.enter(process.node.submit, Kind.WRITE, encode_request(answer.args), answer)

    def _give_up(self, answer: Answer) -> None:
        if answer.open:
            self.world.recorder.note("complete", number=answer.client, text="no answer in time")
            self._go_on(answer)

    def _go_on(self, answer: Answer) -> None:
        answer.open = False
        self.world.loop.after(self._pause_ns(), self._ask, answer.client)

    def _pause_ns(self) -> int:
        return int(self.world.options.clients.pause_ns * self._rng.uniform(0.1, 1.9))


def _shown(result: Result) -> str:
    return result.decode(errors="replace") if isinstance(result, bytes) else str(result)
