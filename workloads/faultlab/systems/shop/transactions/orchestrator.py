"""The orchestrator of sagas: one state machine for each order, whose state is the command that it sent last.

It stores a state before it sends that state's command, and after a restart sends the command again. It gives
up on a step that takes too long, and compensates that step too, because it may yet happen. It never gives up
on a compensation.
"""

from typing import Final

from faultlab.contract.facts.shop import ResumedSagas, SagaAction
from faultlab.contract.shop import strip_load_prefix

from ..member import Member, Unavailable
from ..messaging.consumer import Consumer
from ..messaging.publisher import Publisher
from ..messaging.routes import CANCELLING, PLACED
from ..rules import BrokenRule
from ..servers.commands import Delivery, Envelope

_TIMEOUT: Final = "timeout"
_NEXT_COMMAND: Final = {
    (None, PLACED): "reserve",
    ("reserve", "reserved"): "charge",
    ("reserve", "outOfStock"): "close",
    ("reserve", _TIMEOUT): "release",
    ("charge", "charged"): "ship",
    ("charge", "declined"): "release",
    ("charge", _TIMEOUT): "refund",
    ("ship", "shipped"): "confirm",
    ("ship", "undeliverable"): "refund",
    ("ship", _TIMEOUT): "recall",
    (None, CANCELLING): "recall",
    ("recall", "recalled"): "refund",
    ("refund", "refunded"): "release",
    ("release", "released"): "close",
}
"""Maps the last command and its result to the next command. Any other result is late or a duplicate."""
_FINAL_COMMANDS: Final = ("confirm", "close")
_PROGRESS: Final = {"charge": "markReserved", "ship": "markCharged"}
"""The message to the orders service that goes with a command, so that customers can follow their order."""
_FAILPOINTS: Final = {"refund": ("refundSent",), "ship": ("prepared", "decided")}
"""The further failpoints of each command.

Those of two-phase commit come between charge and shipment, so that the same faults apply to sagas.
"""
_FINISHED: Final = "finished"
"""A finished saga keeps its row, or a duplicate of its first event would begin it again."""


class Orchestrator:
    """Drives all sagas. Its table contains each saga's current command."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self._publisher = Publisher(member)
        Consumer(member, "coordinator", self._handle)
        self._running = 0
        unfinished = {key: command for key, command in member.table.items() if command.kind != _FINISHED}
        if unfinished and member.rule != BrokenRule.FORGET_SAGAS:
            commands = {command.order.id: command.kind for command in unfinished.values()}
            summary = ", ".join(
                f"{strip_load_prefix(order)} at {kind}" for order, kind in list(commands.items())[:5]
            )
            member.report("SagasResumed", f"resumes the sagas in its log: {summary}", ResumedSagas(commands))
            for key in unfinished:
                member.tasks.spawn(self._run(key))
        member.tasks.spawn(member.watch_idle("sagas", lambda: not self._running))

    async def _handle(self, delivery: Delivery) -> None:
        """Advances the order's saga with an event, and starts a task to drive the saga if it is new."""
        event = delivery.envelope
        # A cancellation is a saga of its own.
        key = event.order.id + ("/cancel" if event.cancelled else "")
        is_new = key not in self._member.table
        if self._advance(key, event, event.kind) and is_new:
            self._member.tasks.spawn(self._run(key))

    def _advance(self, key: str, about: Envelope, result: str) -> bool:
        """Stores a saga's next command for a result, wakes the saga's task, and returns True.

        Returns False, and changes nothing, for a result that the saga does not wait for.
        """
        table = self._member.table
        last_command = table[key].kind if key in table else None
        command = _NEXT_COMMAND.get((last_command, result))
        if command is not None:
            table[key] = Envelope(command, about.order, about.cancelled)
            self._member.tasks.wake(key)
        return command is not None

    async def _run(self, key: str) -> None:
        """Sends each command of one saga, and waits until `_advance` has replaced it.

        A result can arrive during any `await`, so the loop checks that its command is still the current one.
        """
        member = self._member
        table = self._member.table
        self._running += 1
        while True:
            command: Envelope = table[key]
            await self._send(command)
            if command.kind in _FINAL_COMMANDS:
                break
            if table[key] == command:
                await member.reach_failpoints("stepSent", *_FAILPOINTS.get(command.kind, ()))
            # Only a step can time out. A compensation has to succeed, however long that takes.
            timeout_ms = (
                member.settings.step_timeout_ms if (command.kind, _TIMEOUT) in _NEXT_COMMAND else None
            )
            if table[key] == command and not await member.tasks.wait(key, timeout_ms):
                self._give_up(key, command)
        table[key] = Envelope(_FINISHED, command.order)
        self._running -= 1

    def _give_up(self, key: str, command: Envelope) -> None:
        """Times out a saga's command if it is still current, so that compensation begins, and reports it."""
        if self._member.table[key] == command and self._advance(key, command, _TIMEOUT):
            text = f"gives up on {command.kind} for {strip_load_prefix(command.order.id)}, and compensates"
            self._member.report("StepTimedOut", text, SagaAction(command.order.id, command.kind), "detail")

    async def _send(self, command: Envelope) -> None:
        """Publishes a command, after its progress event if it has one, until the broker confirms.

        A copy too many is harmless: the services have inboxes.
        """
        envelopes = [command]
        if command.kind in _PROGRESS:
            envelopes.insert(0, Envelope(_PROGRESS[command.kind], command.order))
        while True:
            try:
                return await self._publisher.publish(envelopes)
            except Unavailable:
                await self._member.tasks.sleep(self._member.settings.poll_ms // 2)
