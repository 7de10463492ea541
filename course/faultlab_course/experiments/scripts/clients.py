"""Sends a script's requests, and records them as the lab's load does."""

from dataclasses import dataclass
from typing import Any

from faultlab.history.events import Event, EventType
from faultlab.runtime.resp.encoder import Versioned
from faultlab.sim.loop import MS

from ..adapters.adapter import Adapter
from ..adapters.requests import Command, KeyValueCommands, ReplySlot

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
    outcome: EventType = "invoke"
    value: Any = None
    """What a read returned, as text or as a list of siblings."""
    took_ns: int = 0
    shards: tuple[int, int] | None = None
    """How many shards a query asked, and how many there are."""


class ScriptClients:
    """The clients of a script. Each sits beside its member, so no fault comes between them."""

    def __init__(self, store: Adapter) -> None:
        self._store = store
        self._loop = store.simulation.loop
        self._commands = KeyValueCommands(has_siblings=store.has_siblings)
        self.history: list[Event] = []

    def read(self, client: str, member: str, key: str) -> Call:
        """Sends a read, and returns the call that gets its outcome as the simulation runs."""
        return self.send(client, member, key, self._commands.make_read(key))

    def write(self, client: str, member: str, key: str, value: str) -> Call:
        """Sends a write, and returns the call that gets its outcome as the simulation runs."""
        return self.send(client, member, key, self._commands.make_write(client, key, value))

    def send(self, client: str, member: str, key: str, command: Command) -> Call:
        """Records and sends a command about `key`, and returns the call that will get its outcome.

        The call ends at the reply, or after `TIMEOUT_NS`. Raises ExperimentError if the store does not accept
        the command.
        """
        self._store.check_command(command.words)
        # A history's process ends at its first timeout, so each request gets a process of its own. The
        # session links the requests of one client.
        invocation = Event(
            len(self.history),
            "invoke",
            command.f,
            key,
            command.value,
            self._loop.now,
            member=member,
            session=client,
        )
        if self._store.has_siblings:
            invocation.model = "siblings"
        self.history.append(invocation)
        call = Call(invocation)
        slot = ReplySlot(lambda result: self._loop.after(_CLIENT_LATENCY_NS, self._complete, call, result))
        self._loop.after(_CLIENT_LATENCY_NS, self._store.submit, member, command.words, slot)
        self._loop.after(TIMEOUT_NS, self._complete, call, "-TIMEOUT no reply")
        return call

    def _complete(self, call: Call, result: Any) -> None:
        """Records a request's result in `call` and in the history, unless the request has already ended."""
        if call.outcome != "invoke":
            return
        invocation = call.invocation
        error = None
        version: Any = None
        if isinstance(result, Versioned):
            result, version = result
        call.took_ns = self._loop.now - invocation.time
        call.outcome = "ok"
        call.value = invocation.value
        if isinstance(result, str) and result.startswith("-"):
            # A write that is not acknowledged may have reached some copies all the same.
            call.outcome = "fail" if invocation.f in ("read", "query") else "info"
            error = result[1:]
        elif invocation.f == "query":
            call.value, call.shards = result[0], (result[1]["asked"], result[1]["shards"])
        elif invocation.f == "incr":
            call.value = result
        elif invocation.f == "read":
            call.value = self._commands.finish_read(str(invocation.session), str(invocation.key), result)
        completion = Event(
            invocation.process, call.outcome, invocation.f, invocation.key, call.value, self._loop.now
        )
        completion.member = invocation.member
        completion.error = error
        completion.version = version
        self.history.append(completion)
