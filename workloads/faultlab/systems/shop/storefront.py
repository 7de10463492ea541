"""The customers' commands, which the orders service takes, and the audit of all databases.

The databases and the broker have no common snapshot, so the audit waits until every member is idle. A fixed
pause would turn a slow machine into a violation.
"""

import re
from typing import Any, Final, Protocol

import msgspec

from faultlab.contract.shop import LOCKED, MAX_UNITS, PRICES, PROGRESS, SERVICES, Books, Order
from faultlab.runtime.hosted.protocol import Answer, Request

from .member import Member, Unavailable
from .servers import commands
from .services.contract import STEPS
from .services.database import Database
from .services.orders import EXISTS, FIND, LATEST, TOO_LATE
from .transactions.coordinators import NoCoordinator

_NAME: Final = re.compile(rb"[\w.:-]{1,80}")
_LATEST_ORDERS: Final = 10
_READ_TIMEOUT_MS: Final = 5000
_AUDIT_WAIT_MS: Final = 3000
_REPLIES: Final[dict[str, bytes | str]] = {
    **{state: state.encode() for state in PROGRESS},
    **{step.refused: b"rejected" for step in STEPS},
    TOO_LATE: b"declined",
    EXISTS: "-ERR an order of this name exists",
    commands.LOCKED: f"-{LOCKED} another transaction holds a row that this one needs; nothing happened",
}


class Transactions(Protocol):
    """Places and cancels orders.

    Both methods return the order's state or a refusal, and raise Unavailable or NoCoordinator.
    """

    async def place(self, order: Order) -> str: ...

    async def cancel(self, order: Order) -> str: ...


class Storefront:
    """Validates each command and answers it."""

    def __init__(self, member: Member, database: Database, transactions: Transactions) -> None:
        self._member = member
        self._database = database
        self._transactions = transactions
        self._commands = {
            "ORDER": self._handle_order,
            "CANCEL": self._cancel,
            "ORDERS": self._read,
            "AUDIT": self._handle_audit,
        }
        member.on(Request, self._serve)

    async def _serve(self, request: Request) -> None:
        """Validates the arguments of a customer's request, runs it, and answers with a result or error."""
        result: bytes | str = "-ERR write each argument with at most 80 letters, digits and _.:-"
        if all(map(_NAME.fullmatch, request.args)):
            try:
                result = await self._commands[request.command](*(arg.decode() for arg in request.args))
            except NoCoordinator:
                result = "-TRYAGAIN no coordinator is running; nothing happened"
            except Unavailable as error:
                result = f"-UNKNOWN {error}"
        self._member.send(request.sender, Answer, result)

    async def _handle_order(self, *arguments: str) -> bytes | str:
        """Validates the item and units of an ORDER, places the order, and returns the reply."""
        customer, name, item, units = arguments
        if item not in PRICES:
            return f"-ERR there is no {item}; the shop has {', '.join(PRICES)}"
        if not units.isdigit() or not 1 <= int(units) <= MAX_UNITS:
            return f"-ERR order 1 to {MAX_UNITS} units"
        return _format_reply(await self._transactions.place(Order(name, customer, item, int(units))))

    async def _cancel(self, *arguments: str) -> bytes | str:
        """Cancels a customer's order, and returns the reply. An order that is not found is too late."""
        customer, name = arguments
        rows = await self._database.query(FIND, id=name, customer=customer)
        return _format_reply(await self._transactions.cancel(Order(*rows[0])) if rows else TOO_LATE)

    async def _read(self, *arguments: str) -> bytes | str:
        """Answers ORDERS with the states of a customer's latest orders, as JSON.

        They come from a random projector if there is a read model, or else from the database. The arguments
        after the customer's name are orders that she has placed and not yet seen.
        """
        member = self._member
        (customer, *unseen) = arguments
        if not member.settings.read_model:
            rows = await self._database.query(LATEST, customer=customer, limit=_LATEST_ORDERS)
            return msgspec.json.encode({row[0]: row[1] for row in reversed(rows)})
        projector = member.rng.choice(member.group["projector"])
        states = await member.call_procedure(
            projector, "orders", customer, unseen, _LATEST_ORDERS, timeout_ms=_READ_TIMEOUT_MS
        )
        return msgspec.json.encode(states)

    async def _handle_audit(self, *arguments: str) -> bytes | str:
        """Answers AUDIT with a customer's books from all services and projectors, as JSON.

        First waits until no member has had work for a while, as the databases share no snapshot. Returns
        `-TRYAGAIN` if that takes longer than `_AUDIT_WAIT_MS`.
        """
        member = self._member
        (customer,) = arguments
        deadline_ms = member.tasks.now_ms + _AUDIT_WAIT_MS
        while busy := await self._find_busy():
            if member.tasks.now_ms >= deadline_ms:
                return f"-TRYAGAIN {busy} is still at work"
            await member.tasks.sleep(member.settings.poll_ms // 2)
        found = {
            role: await member.call_procedure(member.group[role][0], "books", customer) for role in SERVICES
        }
        projected = {
            name: await member.call_procedure(name, "books", customer) for name in member.group["projector"]
        }
        return msgspec.json.encode(combine_books(found, projected))

    async def _find_busy(self) -> str | None:
        """Asks each service, coordinator and projector, and returns the first that is not idle, or None."""
        for role in (*SERVICES, "coordinator", "projector"):
            for name in self._member.group[role]:
                if not await self._member.call_procedure(name, "idle"):
                    return name
        return None


def combine_books(services: dict[str, Any], projectors: dict[str, Any]) -> Books:
    """Combines the rows and the total of each service with the states and the mails of each projector."""
    ledger: list[Any] = []
    for step in STEPS:
        ledger += services[step.service][0]
    all_mails: dict[str, int] = {}
    for _, mails in projectors.values():
        all_mails.update(mails)
    return msgspec.convert(
        {
            "orders": services["orders"][0],
            "ledger": ledger,
            "spent": services["payments"][1],
            "unitsTaken": services["inventory"][1],
            "unitsShipped": services["shipping"][1],
            "readModels": {name: states for name, (states, _) in projectors.items()},
            "mails": all_mails,
        },
        Books,
    )


def _format_reply(result: str) -> bytes | str:
    """Returns the customer's reply for a result. Any unknown result becomes a TRYAGAIN error."""
    return _REPLIES.get(result, "-TRYAGAIN the transaction was aborted; nothing happened")
