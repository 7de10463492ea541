"""No transaction at all: the coordinator calls one service after another, and each commits by itself.

It undoes the earlier steps when a service refuses, so all is well without faults. But it keeps no log, and
does not know what became of a call that timed out, so a fault leaves the order where it was.
"""

import msgspec

from faultlab.contract.shop import Order

from ..member import Member
from ..services.contract import REFUSALS, STEPS, Step, failpoint_before, get_action_result
from ..services.database import Database
from .coordinators import Coordinators, send_heartbeats


class Caller:
    """The coordinator.

    It has the other protocols' failpoints where they hurt, so that the same faults apply.
    """

    def __init__(self, member: Member) -> None:
        self._member = member
        self._calls = 0
        member.register_procedure("place", self._place)
        member.register_procedure("cancel", self._cancel)
        member.tasks.spawn(send_heartbeats(member))
        member.tasks.spawn(member.watch_idle("calls", lambda: not self._calls))

    async def _place(self, order: object) -> str:
        """Calls each service in turn, and undoes the earlier steps if one refuses.

        Returns `confirmed`, `rejected` or the orders service's refusal.
        """
        if refusal := await self._call("orders", "place:pending", order):
            return refusal
        for number, step in enumerate(STEPS):
            if await self._call(step.service, step.action, order):
                await self._undo(STEPS[:number], order)
                return await self._call("orders", "rejected", order) or "rejected"
            if step.action == "charge":
                await self._member.reach_failpoints("prepared", "decided", "stepSent")
        return await self._call("orders", "confirmed", order) or "confirmed"

    async def _cancel(self, order: object) -> str:
        """Undoes all steps of an order, and returns `cancelled` or the orders service's refusal."""
        if refusal := await self._call("orders", "cancelling", order):
            return refusal
        await self._undo(STEPS, order)
        return await self._call("orders", "cancelled", order) or "cancelled"

    async def _undo(self, steps: tuple[Step, ...], order: object) -> None:
        """Calls the compensation of each step in reverse order, and ignores refusals."""
        for step in reversed(steps):
            await self._call(step.service, step.compensation, order)
            if step.compensation == "refund":
                await self._member.reach_failpoints("refundSent")

    async def _call(self, service: str, action: str, order: object) -> str | None:
        """Asks a random worker of a service to perform an action, and returns its refusal, or None.

        Raises Unavailable if no answer comes in time, which abandons the order.
        """
        member = self._member
        worker = member.rng.choice(member.group[service])
        member.record_poll("calls", idle=False)
        self._calls += 1
        try:
            timeout_ms = member.settings.step_timeout_ms
            refusal: str | None = await member.call_procedure(
                worker, "act", action, order, timeout_ms=timeout_ms
            )
        finally:
            self._calls -= 1
        return refusal


class Callee:
    """A service that commits each action when it is asked."""

    def __init__(self, member: Member, database: Database) -> None:
        self._member = member
        self._database = database
        member.register_procedure("act", self._act)

    async def _act(self, action: str, order: object) -> str | None:
        """Runs an action on an order as a local transaction, and returns the refusal, or None."""
        database = self._database
        if database.service.name != "orders":
            await self._member.reach_failpoints(failpoint_before(action))
        parsed_order = msgspec.convert(order, Order)
        refusal = (
            await database.run(database.transaction(parsed_order, database.service.actions[action]))
        ).refusal
        if refusal is None or refusal in REFUSALS:
            self._member.work.step(parsed_order, refusal or get_action_result(action))
        return refusal


class CallingOrders(Callee):
    """The orders service: hands each order to a coordinator, and waits for the result."""

    def __init__(self, member: Member, database: Database) -> None:
        super().__init__(member, database)
        self._coordinators = Coordinators(member)

    async def place(self, order: Order) -> str:
        """Asks a coordinator to place the order, and returns the coordinator's result."""
        return str(await self._member.call_procedure(self._coordinators.choose(), "place", order))

    async def cancel(self, order: Order) -> str:
        """Asks a coordinator to cancel the order, and returns the coordinator's result."""
        return str(await self._member.call_procedure(self._coordinators.choose(), "cancel", order))
