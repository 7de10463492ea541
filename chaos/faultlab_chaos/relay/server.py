"""Accepts connections, and carries out the agent's requests."""

import asyncio
import errno
import socket
import time
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from faultlab_chaos.contract.http import RelayCounts
from faultlab_chaos.relay.connection import Connection, SharedState
from faultlab_chaos.relay.endpoint import close_with_reset
from faultlab_chaos.relay.messages import Request, Settings
from faultlab_chaos.relay.rules import Rules

_ACCEPTS_AT_ONCE: Final = 64
_DRAIN_TICK_S: Final = 0.05
_QUIET_S: Final = 0.5
"""While draining, a connection is closed once it has been idle for this long."""


class Relay:
    """The server of a relay process, which owns its listeners, connections and rules."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, listeners: Sequence[socket.socket], settings: Settings
    ) -> None:
        self._loop = loop
        self._listeners = list(listeners)
        self._settings = settings
        self._rules = Rules(settings)
        self._connections = SharedState(loop, self._rules)
        self._expiry: asyncio.TimerHandle | None = None
        self._drain_until: float | None = None
        self.drained: asyncio.Future[None] = loop.create_future()
        for listener in listeners:
            listener.setblocking(False)
            loop.add_reader(listener, self._accept, listener, _ACCEPTS_AT_ONCE)

    def handle_request(self, request: Request) -> RelayCounts:
        """Replaces the rules if the agent's request has leases, starts draining if it has a deadline for
        that, and returns the current counters.
        """
        rules = self._rules
        if request.leases is not None:
            generation = rules.generation
            rules.replace(request.leases)
            self._expire(generation)
        if request.drain_until is not None:
            self._drain(request.drain_until)
        return replace(
            rules.counts,
            open_connections=len(self._connections.open),
            cpu_seconds=time.process_time(),
            rules=rules.rule_counts(),
        )

    def _expire(self, generation: int) -> None:
        """Ends the rules whose time is up, schedules itself for the next expiry, and steps the connections if
        rules changed since `generation`.
        """
        rules = self._rules
        rules.expire(self._loop.time())
        if self._expiry is not None:
            self._expiry.cancel()
        if rules.active:
            soonest = min(rule.until for rule in rules.active)
            self._expiry = self._loop.call_at(soonest, self._expire, rules.generation)
        if rules.generation != generation:
            for connection in list(self._connections.open):
                connection.step()

    def _accept(self, listener: socket.socket, at_most: int) -> None:
        """Accepts up to `at_most` waiting connections, and starts relaying each to the server.

        Resets and counts those that the relay cannot take.
        """
        counts = self._rules.counts
        for _ in range(at_most):
            try:
                accepted, source = listener.accept()
            except OSError as error:
                if error.errno == errno.ECONNABORTED:
                    continue
                return
            counts.connections += 1
            try:
                if len(self._connections.open) >= self._settings.max_connections:
                    raise OSError(errno.EMFILE, "too many connections")
                host, _, *scope = accepted.getsockname()
                destination = (host, self._settings.port, *scope)
                address = source[0].removeprefix("::ffff:")
                Connection(self._connections, accepted, address, destination).step()
            except OSError:
                counts.refused_connections += 1
                close_with_reset(accepted)

    def _drain(self, until: float) -> None:
        """Stops listening, and begins to close the connections by `until`.

        A repeat only moves the deadline.
        """
        was_draining = self._drain_until is not None
        self._drain_until = until
        if was_draining:
            return
        for listener in self._listeners:
            self._accept(listener, self._settings.max_connections)  # Closing would reset those that wait.
            self._loop.remove_reader(listener)
            listener.close()
        for connection in list(self._connections.open):
            connection.draining = True
            connection.step()
        self._continue_draining()

    def _continue_draining(self) -> None:
        """Closes idle connections, and resets busy ones after the deadline.

        Repeats until none is open, and then resolves `drained`.
        """
        assert self._drain_until is not None
        overdue = self._loop.time() >= self._drain_until
        for connection in list(self._connections.open):
            if overdue and not connection.is_idle():
                self._rules.counts.cut_connections += 1
                connection.abort()
            else:
                connection.close_if_idle(0 if overdue else _QUIET_S)
        if self._connections.open:
            self._loop.call_later(_DRAIN_TICK_S, self._continue_draining)
        else:
            self.drained.set_result(None)
