"""What every member of the shop is built on: tasks, calls to servers, and requests to other members."""

from collections.abc import Awaitable, Callable, Set
from typing import Any, Final

import msgspec

from faultlab.contract.facts import Facts
from faultlab.contract.member import Weight
from faultlab.contract.shop import Settings
from faultlab.runtime.hosted.protocol import CallResult, MemberContext, Message, ProtocolRole
from faultlab.text import format_error

from .tasks import Task, Tasks
from .work_log import WorkLog

_IDLE_POLLS: Final = 3
_REQUEST_TIMEOUT_MS: Final = 2000


class DurableState(msgspec.Struct, frozen=True):
    offset: int = 0
    """The next message that this member reads from its log."""
    origins: tuple[tuple[str, int], ...] = ()
    """The last offset that it has read of each origin, the latest last; see `LogPosition`."""


class Ask(Message):
    """A request for one of the procedures that the recipient offers."""

    number: int
    procedure: str
    arguments: list[Any]


class Reply(Message):
    number: int
    value: Any


class Unavailable(Exception):
    """A server or a member did not answer. What it was asked to do may have happened."""


class Member(ProtocolRole[DurableState]):
    """One process. Its role consists of the components that register their handlers and tasks here."""

    settings: Settings

    def __init__(self, context: MemberContext, durable: DurableState) -> None:
        super().__init__(context, durable)
        self.tasks = Tasks()
        self.work = WorkLog()
        self.waits_for: set[str] = set()
        """The servers that have not been set up yet."""
        self._peers = {*self.group["orders"], *self.group["coordinator"], *self.group["projector"]}
        self._handlers: dict[type, Callable[[Any], Task | None]] = {Ask: self._serve}
        self._procedures: dict[str, Callable[..., Awaitable[Any]]] = {"idle": self._is_idle}
        self._idle_polls: dict[str, int] = {}

    def step(self, message: Message) -> None:
        """Wakes the task that awaits a result or reply, or calls the message's handler, then runs tasks."""
        if isinstance(message, CallResult):
            self.tasks.wake(("call", message.number), message)
        elif isinstance(message, Reply):
            self.tasks.wake(("reply", message.number), message)
        elif handler := self._handlers.get(type(message)):
            task = handler(message)
            if task is not None:
                self.tasks.spawn(task)
        self.tasks.run()

    def tick(self) -> None:
        """Advances the tasks' timers, runs the tasks, and emits a summary of the work when one is due."""
        self.tasks.tick()
        self.tasks.run()
        if work := self.work.tick():
            # Always the same sentence, which `faultlab events` then prints only once.
            self.emit("Worked", "reports its latest steps and messages", facts=work, weight="detail")

    def why_not_ready(self, reachable: Set[str]) -> str | None:
        """Returns what the member still waits for, or which peers it has never reached, or else None."""
        if self.waits_for:
            return f"waits for {' and '.join(sorted(self.waits_for))}"
        # Only at the start: a shop that has lost a member still serves.
        self._peers -= reachable
        return f"has not reached {', '.join(sorted(self._peers))} yet" if self._peers else None

    def on(self, kind: type[Message], handler: Callable[[Any], Task | None]) -> None:
        """Registers the handler of a kind of message. A coroutine runs as a task of its own."""
        self._handlers[kind] = handler

    def register_procedure(self, name: str, procedure: Callable[..., Awaitable[Any]]) -> None:
        """Lets other members call a procedure, whose arguments and result are plain values."""
        self._procedures[name] = procedure

    async def execute(self, server: str, command: Any) -> Any:
        """Sends a command to a server once, and returns the result.

        Raises Unavailable if the call fails or times out.
        """
        result: CallResult = await self.tasks.wait(("call", self.call(server, command)))
        if result.error is not None:
            reason = format_error(result.error).splitlines()[0]
            raise Unavailable(f"{server}: {reason}")
        return result.result

    async def execute_until_answered(self, server: str, command: Any) -> Any:
        """Sends a command until the server answers, and returns the result.

        The command may then have been executed several times. The first failure emits a `Retrying` event.
        """
        reported = False
        while True:
            try:
                return await self.execute(server, command)
            except Unavailable as error:
                if not reported:
                    self.emit("Retrying", f"will try again: {error}", weight="detail")
                reported = True
                await self.tasks.sleep(self.settings.poll_ms // 2)

    async def set_up(self, server: str, command: Any) -> None:
        """Runs a command that creates tables or queues, and retries until the server answers.

        The member is not ready until then.
        """
        self.waits_for.add(server)
        await self.execute_until_answered(server, command)
        self.waits_for.discard(server)

    async def call_procedure(
        self, member: str, procedure: str, *arguments: Any, timeout_ms: int = _REQUEST_TIMEOUT_MS
    ) -> Any:
        """Runs another member's procedure and returns its result.

        Raises Unavailable if no reply comes within `timeout_ms`.
        """
        number = self.rng.getrandbits(62)  # A counter would repeat after a restart.
        self.send(member, Ask, number, procedure, msgspec.to_builtins(list(arguments)))
        reply: Reply | None = await self.tasks.wait(("reply", number), timeout_ms)
        if reply is None:
            raise Unavailable(f"{member} did not answer in time")
        return reply.value

    async def reach_failpoints(self, *failpoints: str) -> None:
        """Returns once everything so far is durable, and a fault has had its chance at these failpoints."""
        for name in failpoints:
            self.moment(name)
        # The host sends no message, not even this one to itself, before the step is on disk.
        number = self.rng.getrandbits(62)
        self.send(self.name, Reply, number, None)
        await self.tasks.wait(("reply", number), _REQUEST_TIMEOUT_MS)

    def report(self, event: str, message: str, facts: Facts, weight: Weight = "news") -> None:
        """Emits an event with facts for the judge."""
        self.emit(event, message, facts=facts, weight=weight)

    def record_poll(self, duty: str, *, idle: bool) -> None:
        """Records whether a task found nothing to do. An audit waits until all tasks are idle."""
        self._idle_polls[duty] = self._idle_polls.get(duty, 0) + 1 if idle else 0

    async def watch_idle(self, duty: str, is_idle: Callable[[], bool]) -> None:
        """Polls a condition for ever, and passes each result to `record_poll`."""
        while True:
            self.record_poll(duty, idle=is_idle())
            await self.tasks.sleep(self.settings.poll_ms)

    async def _is_idle(self) -> bool:
        """Returns whether the member waits for nothing, and all its pollers have been idle for a while."""
        return not self.waits_for and all(polls >= _IDLE_POLLS for polls in self._idle_polls.values())

    async def _serve(self, request: Ask) -> None:
        """Runs the procedure that another member asks for, and replies unless it raises Unavailable."""
        try:
            value = await self._procedures[request.procedure](*request.arguments)
        except Unavailable:
            return  # The caller times out.
        self.send(request.sender, Reply, request.number, msgspec.to_builtins(value))
