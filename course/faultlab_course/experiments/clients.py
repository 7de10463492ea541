"""An experiment's clients: each follows its script, one request at a time, and all write one history."""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import count, cycle
from typing import Any, NamedTuple, Protocol

from faultlab.history.events import Event, EventType
from faultlab.runtime.resp.encoder import Result, Versioned
from faultlab.runtime.resp.handler import Slot
from faultlab.sim.simulation import Simulation
from faultlab.sim.trace import EventKind

from .adapters.requests import ReplySlot, decode_reply
from .experiment import ALL, ANY, Client, ms_to_ns

_DEFINITE_ERRORS = ("-NOTLEADER", "-BUSY", "-MOVED", "-ERR")
"""The prefixes of the errors which guarantee that the request had no effect."""


class HistoryOperation(NamedTuple):
    """A command as the history records it: function, key and value."""

    f: str
    key: str | None
    value: Any = None


@dataclass
class Call:
    """One request of a client, and its outcome."""

    client: str
    words: list[str]
    """The command and its arguments."""
    targets: Sequence[str]
    """The members to which the request is sent."""
    scripted: bool
    """Whether the request is a line of the client's `script`, and not one of its repeated commands."""
    start_ns: int
    """The simulated time of the first attempt."""
    attempts: int = 0
    outcome: EventType = "invoke"
    """`ok`; `fail` if it certainly had no effect; `info` if the client cannot know."""
    member: str = ""
    """The member whose answer ended the request; empty if the client gave up."""
    result: Any = None
    """The answer, with bytes decoded."""
    results: dict[str, Result] = field(default_factory=dict)
    """The answers that are not errors, by member."""

    @property
    def command(self) -> str:
        """The request as the client typed it."""
        return " ".join(self.words)


class Service(Protocol):
    """What the clients need from the system under test. `Stage` implements and explains each method."""

    simulation: Simulation[Any]

    def resolve(self, name: str) -> str: ...
    def get_serving_members(self, words: list[str]) -> Sequence[str]: ...
    def submit(self, member: str, words: list[str], slot: Slot) -> None: ...
    def to_history_operation(self, words: list[str]) -> HistoryOperation: ...
    def accepts_result(self, call: Call, result: Result) -> bool: ...
    def on_request(self, call: Call) -> None: ...
    def on_answer(self, call: Call) -> None: ...
    def on_lost_answer(self, call: Call, member: str) -> None: ...


class Clients:
    """All clients of one run."""

    def __init__(self, service: Service, clients: dict[str, Client]) -> None:
        self.service = service
        self.history: list[Event] = []
        self.latest: dict[str, Call] = {}
        """Each client's latest request that has ended."""
        self.waiting: set[str] = set()
        """The clients that wait for the answer to a scripted request."""
        self.labels: dict[str, str] = {}
        """The label, such as "Ana #14", of each write whose key was made up with `{n}`, by that key."""
        self.numbers = count(1)
        self.processes = count()
        self._clients = [_Client(self, name, plan) for name, plan in clients.items()]

    def start(self) -> None:
        """Schedules each client's first request."""
        for client in self._clients:
            client.schedule_next_request()


class _Client:
    """One client. It schedules its next request when the previous request has ended."""

    def __init__(self, clients: Clients, name: str, plan: Client) -> None:
        self._clients = clients
        self._name = name
        self._plan = plan
        self._service = clients.service
        self._simulation = clients.service.simulation
        self._rng = self._simulation.streams.stream(f"client/{name}")
        self._script = deque(sorted(plan.script, key=lambda request: request.at_ms))
        self._repeat = cycle(plan.repeat)
        self._process = next(clients.processes)
        self._failures = 0

    def schedule_next_request(self) -> None:
        """Schedules the next request: the script's next line, or a repeated command if that comes first."""
        plan = self._plan
        loop = self._simulation.loop
        pause_ns = ms_to_ns(plan.every_ms * self._rng.uniform(0.8, 1.2))
        repeat_ns = max(loop.now + pause_ns, ms_to_ns(plan.from_ms))
        repeats = bool(plan.repeat) and repeat_ns < ms_to_ns(plan.until_ms)
        if self._script and not (repeats and repeat_ns < ms_to_ns(self._script[0].at_ms)):
            request = self._script.popleft()
            # Strictly after the previous answer, so that the history shows the order.
            at_ns = max(ms_to_ns(request.at_ms), loop.now + 1000)
            loop.at(at_ns, self._send, request.send, request.member or plan.member, True)
        elif repeats:
            loop.at(repeat_ns, self._send, next(self._repeat), plan.member, False)

    def _send(self, command: str, member: str, scripted: bool) -> None:
        """Replaces `{n}` in a command by a new number, records the call, and makes the first attempt."""
        words = command.split()
        if "{n}" in command:
            number = str(next(self._clients.numbers))
            if len(words) > 1 and words[0].upper() == "SET" and "{n}" in words[1]:
                self._clients.labels[words[1].replace("{n}", number)] = f"{self._name} #{number}"
            words = [word.replace("{n}", number) for word in words]
        call = Call(
            self._name, words, self._choose_targets(words, member), scripted, self._simulation.loop.now
        )
        self._record(call, self._service.to_history_operation(words).value)
        if scripted:
            self._clients.waiting.add(self._name)
        self._attempt(call)

    def _attempt(self, call: Call) -> None:
        """Sends a request to its targets, for the first time or as a retry, and starts its timeout."""
        call.attempts += 1
        self._service.on_request(call)
        for target in call.targets:
            self._transmit(self._name, target, self._deliver_request, call, target)
        self._simulation.loop.after(ms_to_ns(self._plan.timeout_ms), self._on_timeout, call)

    def _on_timeout(self, call: Call) -> None:
        """Retries an unanswered request, or ends it with an unknown outcome if no retry is left."""
        if call.outcome == "invoke" and call.attempts <= self._plan.retries:
            self._attempt(call)
        else:
            self._end(call, "info")

    def _choose_targets(self, words: list[str], member: str) -> Sequence[str]:
        """Returns the recipients of a command: the named member, all serving members, or one for `any`.

        `any` moves to the next member after each failed request.
        """
        serving = self._service.get_serving_members(words)
        if member == ALL:
            return serving
        if member == ANY:
            return [serving[self._failures % len(serving)]]
        return [self._service.resolve(member)]

    def _transmit(self, source: str, target: str, action: Callable[..., None], *args: Any) -> None:
        """Runs `action` when a message from `source` reaches `target`, unless the network loses it."""
        network = self._simulation.network

        def arrive() -> None:
            if network.can_hear(target, source):
                action(*args)

        for at_ns in network.draw_arrivals(network.get_channel(source, target), repeatable=False):
            self._simulation.loop.at(at_ns, arrive)

    def _deliver_request(self, call: Call, member: str) -> None:
        """Submits a request that has reached a member, and sends the answer back over the network."""

        def answer(result: Result) -> None:
            if self._simulation.network.can_hear(self._name, member):
                self._transmit(member, self._name, self._on_answer, call, member, result)
            else:
                self._service.on_lost_answer(call, member)

        self._service.submit(member, call.words, ReplySlot(answer))

    def _on_answer(self, call: Call, member: str, result: Result) -> None:
        """Ends an open call with an accepted result, or with an error if the call has only one target."""
        if call.outcome != "invoke":
            return
        if isinstance(result, Versioned):
            result = result[0]
        if isinstance(result, str) and result.startswith("-"):
            if len(call.targets) == 1:
                call.member = member
                call.result = result
                self._end(
                    call, "fail" if result.startswith(_DEFINITE_ERRORS) and call.attempts == 1 else "info"
                )
            return
        call.results[member] = result
        if self._service.accepts_result(call, result):
            call.member, call.result = member, decode_reply(result)
            self._end(call, "ok")

    def _end(self, call: Call, outcome: EventType) -> None:
        """Records a request's outcome, unless it has one already, and schedules the next request.

        Also notifies the service. After an unknown outcome, the client continues as a new process of the
        history.
        """
        if call.outcome != "invoke":
            return
        call.outcome = outcome
        operation = self._service.to_history_operation(call.words)
        answers_with_value = outcome == "ok" and operation.f not in ("write", "append")
        self._record(call, call.result if answers_with_value else operation.value)
        if outcome == "info":
            # The request may still take effect, so the history continues with a new process.
            self._process = next(self._clients.processes)
        if outcome != "ok":
            self._failures += 1
        self._clients.latest[self._name] = call
        self._clients.waiting.discard(self._name)
        self._service.on_answer(call)
        self.schedule_next_request()

    def _record(self, call: Call, value: Any) -> None:
        """Records a request's invocation or completion, in the history and in the simulator's trace."""
        f, key, _ = self._service.to_history_operation(call.words)
        now = self._simulation.loop.now
        member = call.member or call.targets[0]
        self._clients.history.append(
            Event(self._process, call.outcome, f, key, value, now, member=member, session=self._name)
        )
        kind: EventKind = "invoke" if call.outcome == "invoke" else "complete"
        self._simulation.recorder.record(
            kind, member, number=self._process, text=f"{call.command} {call.result}"
        )
