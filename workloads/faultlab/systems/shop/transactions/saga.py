"""A service's role in a saga (Garcia-Molina and Salem, 1987): one local transaction for each message.

Nothing is locked between the steps, so others see an order half done. A step that cannot be done is answered
by compensating the earlier ones. Messages come at least once, so the transaction that handles one also notes
it in an inbox, and puts the reply into an outbox: all three happen, or none does.
"""

from collections.abc import Sequence
from typing import Final

from faultlab.contract.facts.shop import SagaAction
from faultlab.contract.shop import FINAL, Order, strip_load_prefix

from ..member import Member
from ..messaging.consumer import Consumer
from ..messaging.outbox import Relay, enqueue
from ..messaging.publisher import Publisher
from ..messaging.routes import CANCELLING, PLACED, UNDONE, get_reactions
from ..rules import BrokenRule
from ..servers.commands import LOCKED, Delivery, Envelope, Sql, Transaction, TransactionResult
from ..services.contract import STEPS, failpoint_before, get_action_result
from ..services.database import DUPLICATE, Database, once

_LEAVE_NOTE: Final = "INSERT INTO inbox VALUES (:step, TRUE) ON CONFLICT DO NOTHING"
_FIND_NOTE: Final = "SELECT 1 FROM inbox WHERE id = :step AND cancelled"


def idempotency_key(order: Order, action: str) -> str:
    """Names a message in the inbox: the same for all of its copies, and different for any other message."""
    return f"{order.id}/{action}"


class _Worker:
    """A service that consumes messages, and publishes through its outbox."""

    def __init__(self, member: Member, database: Database) -> None:
        self._member = member
        self._database = database
        self._actions = database.service.actions
        self._reactions = get_reactions(member.settings)[database.service.name]
        self._publisher = Publisher(member)
        Consumer(member, database.service.name, self._handle)
        self._relay = Relay(member, database, self._publisher)

    async def _handle(self, delivery: Delivery) -> None:
        """Processes one message from the broker. Each subclass implements this method."""
        raise NotImplementedError

    async def commit(self, order: Order, *statements: Sql) -> TransactionResult:
        """Tries a transaction until the database commits or refuses it, and returns the result.

        An unavailable database and a locked row both cause a retry. Afterwards notifies the outbox's relay.
        """
        while True:
            transaction = self._database.transaction(order, statements)
            outcome: TransactionResult = await self._member.execute_until_answered(
                self._database.server, transaction
            )
            if outcome.refusal != LOCKED:
                self._relay.notify(statements)
                return outcome


class SagaStep(_Worker):
    """Inventory, payments or shipping: each has one step, and the compensation that undoes it."""

    def __init__(self, member: Member, database: Database) -> None:
        super().__init__(member, database)
        self._step = next(step for step in STEPS if step.service == database.service.name)

    async def _handle(self, delivery: Delivery) -> None:
        """Performs the service's step or its compensation, whichever the message calls for."""
        envelope = delivery.envelope
        action = self._reactions[envelope.kind]
        await self._member.reach_failpoints(failpoint_before(action))
        if action == self._step.action:
            await self._do_step(envelope.order)
        else:
            await self._compensate(envelope.order, cancelled=envelope.cancelled)

    async def commit_once(self, order: Order, key: str, effects: Sequence[Sql]) -> TransactionResult:
        """The idempotent consumer: commits a message's effects, unless the inbox has its key already.

        Key and effects share one transaction. With two, a crash between them would lose or repeat the work.
        """
        if not self._member.settings.deduplicate:
            return await self.commit(order, *effects)
        return await self.commit(order, once(key), *effects)

    async def _do_step(self, order: Order) -> None:
        """Commits the step at most once, with a message that says whether it was done or refused.

        Ignores a duplicate, and a step whose compensation came first.
        """
        step = self._step
        key = idempotency_key(order, step.action)
        result = step.done
        effects = [*self._actions[step.action], enqueue(Envelope(result, order))]
        outcome = await self.commit_once(order, key, effects)
        if outcome.refusal == step.refused:
            # That transaction was rolled back, but the saga needs its answer.
            result = step.refused
            outcome = await self.commit_once(order, key, [enqueue(Envelope(result, order))])
        if outcome.refusal is None:
            self._member.work.step(order, result)
        elif await self._has_note(key):
            text = (
                f"ignores {step.action} for {strip_load_prefix(order.id)}: its {step.compensation} came first"
            )
            self._member.report("LateStepIgnored", text, SagaAction(order.id, step.action))
        else:
            self._report_duplicate(order, step.action)

    async def _compensate(self, order: Order, *, cancelled: bool) -> None:
        """Undoes this service's step.

        A compensation can overtake its step, which another worker may hold. It then has nothing to undo, and
        leaves a note under the step's key, so that the step will do nothing.
        """
        member = self._member
        step = self._step
        note = {"step": idempotency_key(order, step.action)}
        effects: list[Sql] = []
        if member.settings.deduplicate and member.rule != BrokenRule.FORGET_CANCEL:
            effects.append(Sql(_LEAVE_NOTE, values=note))
        effects += self._actions[step.compensation]
        effects.append(enqueue(Envelope(step.compensated, order, cancelled)))
        effects.append(Sql(_FIND_NOTE, values=note))  # Only for the report below.
        outcome = await self.commit_once(order, idempotency_key(order, step.compensation), effects)
        if outcome.refusal == DUPLICATE:
            self._report_duplicate(order, step.compensation)
            return
        member.work.step(order, step.compensated)
        if outcome.rows:
            text = f"has nothing to {step.compensation} for {strip_load_prefix(order.id)} yet"
            facts = SagaAction(order.id, step.compensation)
            member.report(
                "CompensatedEarly", f"{text}, and leaves a note that stops its {step.action}", facts
            )

    async def _has_note(self, key: str) -> bool:
        """Returns whether a compensation that came first has left a note for the step with this key."""
        query = Transaction([Sql(_FIND_NOTE)], {"step": key})
        outcome: TransactionResult = await self._member.execute_until_answered(self._database.server, query)
        return bool(outcome.rows)

    def _report_duplicate(self, order: Order, action: str) -> None:
        """Emits DuplicateIgnored for an action that was already done for the order."""
        text = f"ignores a second {action} for {strip_load_prefix(order.id)}"
        self._member.report("DuplicateIgnored", text, SagaAction(order.id, action))


class SagaOrders(_Worker):
    """The orders service: begins a saga for each order and each cancellation, and records how it ends."""

    async def place(self, order: Order) -> str:
        """Stores the order and announces it: two writes, unless an outbox makes them one.

        The setting `publishing` decides which comes first. Returns `pending`, or the database's refusal.
        """
        event = Envelope(PLACED, order)
        publishing = self._member.settings.publishing
        if publishing == "outbox":
            refusal = await self._write(
                order, "place:pending", event, before_commit="inserted", after_commit="halfWritten"
            )
            return refusal or "pending"
        if publishing == "queueFirst":
            await self._publisher.publish([event])
            await self._member.reach_failpoints("halfWritten")
            return await self._write(order, "place:pending") or "pending"
        if refusal := await self._write(order, "place:pending"):
            return refusal
        await self._member.reach_failpoints("halfWritten")
        await self._publisher.publish([event])
        return "pending"

    async def cancel(self, order: Order) -> str:
        """Begins a second saga, which compensates all steps of a confirmed order."""
        event = Envelope(CANCELLING, order, cancelled=True)
        return await self._write(order, "cancelling", event) or "cancelling"

    async def _write(
        self,
        order: Order,
        action: str,
        *events: Envelope,
        before_commit: str | None = None,
        after_commit: str | None = None,
    ) -> str | None:
        """Tries an action once, as a customer waits, with `events` for the outbox in the same transaction.

        `before_commit` and `after_commit` name failpoints. Returns the refusal, or None if it was committed.
        """
        statements = (*self._actions[action], *map(enqueue, events))
        outcome = await self._database.run(
            self._database.transaction(order, statements)._replace(moment=before_commit)
        )
        if outcome.refusal is None:
            self._member.work.step(order, get_action_result(action))
        if after_commit:
            await self._member.reach_failpoints(after_commit)
        self._relay.notify(statements)
        return outcome.refusal

    async def _handle(self, delivery: Delivery) -> None:
        """Moves an order to the state that a message implies, and publishes that for any read model."""
        envelope = delivery.envelope
        state = self._reactions[envelope.kind]
        if state == UNDONE:
            state = "cancelled" if envelope.cancelled else "rejected"
        statements = list(self._actions[state])
        if self._member.settings.read_model:
            statements.append(enqueue(Envelope(f"order.{state}", envelope.order)))
        # No inbox: an order's state only moves forward, so a second copy changes nothing.
        outcome = await self.commit(envelope.order, *statements)
        if outcome.refusal is None and state in FINAL:
            self._member.work.step(envelope.order, state)
