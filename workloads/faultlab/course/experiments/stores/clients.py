"""Sends a script's requests, and records them as the lab's load does."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from faultlab.history.events import Event, EventType
from faultlab.runtime.resp.encoder import Result, Versioned
from faultlab.sim.loop import MS

from .store import Store

TIMEOUT_NS = 2000 * MS
"""How long a client waits for a reply."""
_CLIENT_LATENCY_NS = 4 * MS // 5
"""The one-way latency between a client and its member, which is always near.

It exceeds the latency between two near members, so a write has reached those by the time of its reply.
"""


@dataclass
class Call:
    """A request and its outcome."""

    invocation: Event
    on_reply: Callable[["Call", Result], None]
    outcome: EventType = "invoke"
    value: Any = None
    """What a read returned, as text or as a list of siblings."""
    took_ns: int = 0
    shards: tuple[int, int] | None = None
    """How many shards a query asked, and how many there are."""

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Takes the member's reply."""
        del member, term
        self.on_reply(self, result)


class Clients:
    """All clients of a run."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._loop = store.simulation.loop
        self.history: list[Event] = []
        self._last_read: dict[tuple[str, str | None], tuple[bytes, list[str]]] = {}
        """The context and the values that each client last read of each key, in a store with siblings."""

    def read(self, client: str, member: str, key: str) -> Call:
        """Sends a read."""
        command = b"MVGET" if self._store.has_siblings else b"GET"
        return self.send(client, member, "read", key, None, [command, key.encode()])

    def write(self, client: str, member: str, key: str, value: str) -> Call:
        """Sends a write."""
        if not self._store.has_siblings:
            return self.send(client, member, "write", key, value, [b"SET", key.encode(), value.encode()])
        context, replaced = self._last_read.get((client, key), (b"", []))
        args = [b"MVSET", key.encode(), context, value.encode()]
        return self.send(client, member, "update", key, {"value": value, "replaces": replaced}, args)

    def send(self, client: str, member: str, f: str, key: str, value: Any, args: list[bytes]) -> Call:
        """Sends a command. The history records it as `f`, `key` and `value`."""
        # A process of a history ends at its first timeout, so each request is one. The session joins them.
        invocation = Event(
            len(self.history), "invoke", f, key, value, self._loop.now, member=member, session=client
        )
        if self._store.has_siblings:
            invocation.model = "siblings"
        self.history.append(invocation)
        call = Call(
            invocation,
            lambda call, result: self._loop.after(_CLIENT_LATENCY_NS, self._complete, call, result),
        )
        self._loop.after(_CLIENT_LATENCY_NS, self._store.submit, member, args, call)
        self._loop.after(TIMEOUT_NS, self._complete, call, "-TIMEOUT no reply")
        return call

    def _complete(self, call: Call, result: Any) -> None:
        if call.outcome != "invoke":
            return
        invocation, error = call.invocation, None
        version: Any = None
        if isinstance(result, Versioned):
            result, version = result
        call.took_ns = self._loop.now - invocation.time
        call.outcome, call.value = "ok", invocation.value
        if isinstance(result, str) and result.startswith("-"):
            # A write that is not acknowledged may have reached some copies all the same.
            call.outcome, error = "fail" if invocation.f in ("read", "query") else "info", result[1:]
        elif invocation.f == "query":
            call.value, call.shards = result[0], (result[1]["asked"], result[1]["shards"])
        elif invocation.f == "incr":
            call.value = result
        elif invocation.f == "read" and self._store.has_siblings:
            call.value = [value.decode() for value in result[1]]
            self._last_read[str(invocation.session), invocation.key] = result[0], call.value
        elif invocation.f == "read":
            call.value = None if result is None else result.decode()
        completion = Event(
            invocation.process, call.outcome, invocation.f, invocation.key, call.value, self._loop.now
        )
        completion.member, completion.error, completion.version = invocation.member, error, version
        self.history.append(completion)
