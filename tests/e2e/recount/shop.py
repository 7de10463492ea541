"""The books of an OrderProcessing, and the size of what is wrong with them."""

import re
from collections import Counter
from typing import NamedTuple

from .files import Call, Json, Run
from .rules import Values, figure, rule

PRICES = {"book": 12, "candle": 5, "chair": 60, "clock": 30, "kettle": 25}
PRICES |= {"lamp": 40, "mug": 8, "piano": 300, "rug": 55, "vase": 18}
DONE, UNDONE = ("reserved", "charged", "shipped"), ("released", "refunded", "recalled")


def placed_of(run: Run) -> dict[str, Call]:
    return {call.invoke["value"]["order"]: call for call in run.calls if call.invoke["f"] == "order"}


def reads_of(run: Run, *, audits: bool) -> list[tuple[Call, Json]]:
    reads = (call for call in run.calls if call.invoke["f"] == "read" and call.outcome == "ok")
    return [(c, c.completion["value"]) for c in reads if (c.invoke["value"] is None) == audits]


def books_of(run: Run) -> list[Json]:
    return [books for _, books in reads_of(run, audits=True)]


def states_of(run: Run) -> dict[str, str]:
    return {row[0]: row[3] for books in books_of(run) for row in books["orders"]}


def _price(call: Call) -> int:
    return PRICES[call.invoke["value"]["item"]] * call.invoke["value"]["units"]


@rule(r"^The books balance: <n> of <n> orders? were shipped and paid \(\$<n>\)")
def balanced(run: Run, _: re.Match[str]) -> Values:
    placed = placed_of(run)
    confirmed = [order for order, state in states_of(run).items() if state == "confirmed"]
    if not wrong_orders(run):
        yield len(confirmed), len(placed), sum(_price(placed[order]) for order in confirmed)


def effects_of(run: Run) -> dict[str, Counter[str]]:
    """How often each order of the load had each effect."""
    effects = {order: Counter[str]() for order in placed_of(run)}
    for books in books_of(run):
        for order, effect, *_ in books["ledger"]:
            effects[order][effect] += 1
    return effects


def wrong_orders(run: Run) -> list[str]:
    """Returns the orders that went wrong.

    It lists what each final state allows, whereas the lab applies rules in turn.
    """
    allowed = {
        "confirmed": [set(DONE)],
        "cancelled": [{*DONE, *UNDONE}],
        "rejected": [{*DONE[:steps], *UNDONE[:steps]} for steps in range(4)],
        None: [set()],
    }
    states, ledger, wrong = states_of(run), effects_of(run), []
    for order, call in placed_of(run).items():
        effects = ledger[order]
        accepted = call.outcome == "ok" and call.completion["value"] != "rejected"
        whole = set(effects) in allowed.get(states.get(order), []) and set(effects.values()) <= {1}
        if not whole or (accepted and order not in states):
            wrong.append(order)
    return wrong


@rule(r'could not be audited.* the last attempt ended with "(.*)"')
def not_audited(run: Run, _: re.Match[str]) -> Values:
    audits = (call for call in run.calls if call.invoke["f"] == "read" and call.invoke["value"] is None)
    errors = [call.completion["error"] for call in audits if "error" in (call.completion or {})]
    yield (errors[-1],)


@figure("ordersGoneWrong")
def gone_wrong(run: Run) -> int:
    return len(wrong_orders(run))


@rule(r"<n> of <n> orders? went wrong")
def unbalanced(run: Run, _: re.Match[str]) -> Values:
    yield gone_wrong(run), len(placed_of(run))


class _Balance(NamedTuple):
    """What is left of an order after all compensations."""

    call: Call
    units_taken: int
    paid: int
    parcels: int

    @property
    def order(self) -> str:
        return str(self.call.invoke["value"]["order"])

    @property
    def owed(self) -> int:
        return _price(self.call) if self.parcels > 0 else 0


def _balances(run: Run) -> list[_Balance]:
    placed, left = placed_of(run), []
    for order, effects in effects_of(run).items():
        call = placed[order]
        taken, charged, parcels = (effects[do] - effects[undo] for do, undo in zip(DONE, UNDONE, strict=True))
        left.append(_Balance(call, taken * call.invoke["value"]["units"], charged * _price(call), parcels))
    return left


def mispaid_orders(run: Run) -> list[str]:
    return [balance.order for balance in _balances(run) if balance.paid != balance.owed]


@figure("dollarsWronglyCharged")
def wrongly_charged(run: Run) -> int:
    return sum(balance.paid - balance.owed for balance in _balances(run) if balance.paid > balance.owed)


@rule(r"<n> customers? w(?:as|ere) wrongly charged \$<n>")
def overcharged(run: Run, _: re.Match[str]) -> Values:
    victims = {balance.call.invoke["key"] for balance in _balances(run) if balance.paid > balance.owed}
    yield len(victims), wrongly_charged(run)


@figure("dollarsGivenAway")
def given_away(run: Run) -> int:
    sent = ((max(balance.parcels, 0) * _price(balance.call), balance) for balance in _balances(run))
    return sum(worth - min(balance.paid, balance.owed) for worth, balance in sent)


@rule(r"the shop gave away \$<n> in goods")
def gave_away(run: Run, _: re.Match[str]) -> Values:
    yield (given_away(run),)


@rule(r"the customers' accounts are off by \$<n>")
def accounts_off(run: Run, _: re.Match[str]) -> Values:
    owed = Counter[str]()
    for balance in _balances(run):
        owed[balance.call.invoke["key"]] += balance.owed
    audits = reads_of(run, audits=True)
    yield (sum(abs(books["spent"] - owed[call.invoke["key"]]) for call, books in audits),)


@figure("unitsMiscounted")
def miscounted(run: Run) -> int:
    return sum(
        abs(balance.units_taken - balance.parcels * balance.call.invoke["value"]["units"])
        for balance in _balances(run)
    )


@rule(r"inventory is wrong about <n> units? of stock")
def wrong_stock(run: Run, _: re.Match[str]) -> Values:
    yield (miscounted(run),)


def one_sided_orders(run: Run) -> list[str]:
    """Returns the orders that were paid and not shipped, or the reverse."""
    return [balance.order for balance in _balances(run) if (balance.paid > 0) != (balance.parcels > 0)]


@figure("ordersOnlyPaidOrShipped")
def paid_or_shipped(run: Run) -> int:
    return len(one_sided_orders(run))


@rule(r"<n> orders? w(?:as|ere) paid \(\$<n>\) and not shipped")
def only_paid(run: Run, _: re.Match[str]) -> Values:
    amounts = [balance.paid for balance in _balances(run) if balance.paid > 0 and not balance.owed]
    yield len(amounts), sum(amounts)


@rule(r"<n> orders? w(?:as|ere) shipped and not paid \(\$<n>\)")
def only_shipped(run: Run, _: re.Match[str]) -> Values:
    amounts = [
        balance.owed - balance.paid for balance in _balances(run) if balance.owed and balance.paid <= 0
    ]
    yield len(amounts), sum(amounts)


def unfinished_orders(run: Run) -> list[str]:
    must_remain = {"confirmed": [True] * 3, "rejected": [False] * 3, "cancelled": [False] * 3}
    states, found = states_of(run), []
    for balance in _balances(run):
        state = states.get(balance.order)
        remains = [balance.units_taken > 0, balance.paid > 0, balance.parcels > 0]
        if state is not None and remains != must_remain.get(state):
            found.append(balance.order)
    return found


@figure("ordersUnfinished")
def unfinished(run: Run) -> int:
    return len(unfinished_orders(run))


@rule(r"<n> of <n> orders? stayed (?:unfinished|half done)")
def stuck(run: Run, _: re.Match[str]) -> Values:
    yield unfinished(run), len(placed_of(run))


def repeated_orders(run: Run) -> list[str]:
    return [order for order, effects in effects_of(run).items() if max(effects.values(), default=0) > 1]


@figure("ordersWithRepeatedStep")
def repeated(run: Run) -> int:
    return len(repeated_orders(run))


@rule(rf"<n> orders? w(?:as|ere) ({'|'.join(DONE + UNDONE)}) (twice|more than once)")
def twice(run: Run, match: re.Match[str]) -> Values:
    counts = [effects[match[2]] for effects in effects_of(run).values() if effects[match[2]] > 1]
    yield len(counts), match[2], "twice" if set(counts) == {2} else "more than once"


def invented_orders(run: Run) -> list[str]:
    states = states_of(run)
    return [order for order, effects in effects_of(run).items() if effects and order not in states]


@figure("ordersInvented")
def invented(run: Run) -> int:
    return len(invented_orders(run))


@rule(r"services acted on <n> orders? that the orders service does not have")
def without_order(run: Run, _: re.Match[str]) -> Values:
    yield (invented(run),)


_CAN_BECOME = {
    "refused": {None, "rejected"},
    "rejected": {None, "rejected"},
    "pending": {"pending", "reserved", "charged", "confirmed", "rejected", "cancelling", "cancelled"},
    "reserved": {"reserved", "charged", "confirmed", "rejected", "cancelling", "cancelled"},
    "charged": {"charged", "confirmed", "rejected", "cancelling", "cancelled"},
    "confirmed": {"confirmed", "cancelling", "cancelled"},
    "cancelling": {"cancelling", "cancelled"},
    "cancelled": {"cancelled"},
}


@figure("answersBroken")
def untrue_answers(run: Run) -> int:
    responses = [pair for _, states in reads_of(run, audits=False) for pair in states.items()]
    for call in run.calls:
        if call.is_write and call.outcome == "ok" and call.completion["value"] != "declined":
            responses.append((call.invoke["value"]["order"], call.completion["value"]))
        elif call.invoke["f"] == "order" and call.outcome == "fail":
            responses.append((call.invoke["value"]["order"], "refused"))
    states = states_of(run)
    return len({order for order, state in responses if states.get(order) not in _CAN_BECOME[state]})


@rule(r"customers were told something untrue about <n> order")
def untrue(run: Run, _: re.Match[str]) -> Values:
    yield (untrue_answers(run),)


@rule(r"^<n> orders? failed after the first step")
def compensated(run: Run, _: re.Match[str]) -> Values:
    states = states_of(run)
    yield (
        sum(bool(effects) and states.get(order) == "rejected" for order, effects in effects_of(run).items()),
    )
