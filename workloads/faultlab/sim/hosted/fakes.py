"""Simulated servers that answer a protocol's calls. They crash, pause and are cut off like any member."""

from collections.abc import Callable, Mapping
from typing import Any

from faultlab.runtime.hosted.protocol import Call, CallResult

from ..hardware.machine import Process
from ..simulation import Simulation


class Fake:
    """Replaces one server. The object lives for the whole run, so its attributes are durable."""

    writes = 0
    """Counts the server's work. A run is not calm while this grows."""

    def execute(self, caller: str, command: Any) -> Any:
        """Returns the result that the driver would return, or raises its error."""
        raise NotImplementedError

    def restart(self) -> None:
        """Discards the state that the real server loses in a crash."""


class FakeCalls:
    """Carries one process's calls over the simulated network, which may lose the call or its result."""

    def __init__(self, simulation: Simulation[Any], fakes: Mapping[str, Fake], caller: Process[Any]) -> None:
        self._simulation = simulation
        self._fakes = fakes
        self._caller = caller

    def start(self, call: Call, done: Callable[[CallResult], None]) -> None:
        """Sends the call to its fake server; `done` gets the result or the server's error.

        `done` is never called if the server is down or a message is lost.
        """

        def execute() -> None:
            try:
                result = call.returned(self._fakes[call.to].execute(call.sender, call.command))
            except Exception as error:
                result = call.failed(error)
            text = f"{call.to} executes {call.command!r} for {call.sender}: {result.error or result.result!r}"
            self._simulation.recorder.record("told", call.to, text=text)
            self._carry(call.to, self._caller, lambda: done(result))

        server = self._simulation.machines[call.to].process
        if server is not None:
            self._carry(call.sender, server, execute)

    def _carry(self, source: str, target: Process[Any], action: Callable[[], None]) -> None:
        """Runs `action` in the target process after the network's delay, unless it is lost or cut off."""
        channel = self._simulation.network.get_channel(source, target.machine.name)

        def arrive() -> None:
            if not channel.cuts:
                target.enter(action)

        for when in self._simulation.network.draw_arrivals(channel, repeatable=False):
            self._simulation.loop.at(when, arrive)
