"""The ways in which a shop's settings let an order break, and which of them explains a run's damage. Pure."""

from collections.abc import Callable
from typing import Final, NamedTuple

from faultlab.contract.facts.shop import OffsetJump
from faultlab_operator.systems.shop.history import ShopRun


class Weakness(NamedTuple):
    """A setting of the shop that lets orders break, with the sentence that explains how."""

    applies: Callable[[ShopRun], bool]
    breaks: str
    """The check that the weakness violates first."""
    explanation: str


BROKER: Final = Weakness(
    lambda shop: shop.settings.messages == "log" and bool(shop.find_fault_windows("broker")),
    "ordersFinished",
    "The broker lost messages that it had confirmed: a stream confirms before it syncs to disk, unlike a "
    "quorum queue.",
)
_WEAKNESSES: Final = (
    BROKER,
    Weakness(
        lambda shop: shop.settings.transactions == "none",
        "ordersFinished",
        "Each step commits by itself and the coordinator keeps no log, so nobody finishes or undoes an order "
        "that was interrupted.",
    ),
    Weakness(
        lambda shop: shop.settings.publishing == "databaseFirst",
        "ordersFinished",
        "Storing an order and publishing its event are two writes. Where only the first happened, no other "
        "service ever heard of the order.",
    ),
    Weakness(
        lambda shop: shop.settings.publishing == "queueFirst",
        "effectsHaveOrders",
        "Publishing an order's event and storing the order are two writes. Where only the first happened, "
        "the other services acted on the event all the same.",
    ),
    Weakness(
        lambda shop: not shop.settings.confirms,
        "ordersFinished",
        "Without publisher confirms a message counts as sent once it is in the socket, so nobody sends it "
        "again if the broker never got it.",
    ),
    Weakness(
        lambda shop: shop.settings.acknowledge == "first",
        "ordersFinished",
        "A consumer acknowledges each message before it acts on it, so the message never comes again if the "
        "consumer dies in between.",
    ),
    Weakness(
        lambda shop: not shop.settings.deduplicate,
        "effectsOnce",
        "A message comes again after a crash, and a service without an inbox cannot tell it from a new one.",
    ),
)


def find_culprit(shop: ShopRun) -> Weakness | None:
    """Returns the one weakness that can have caused the damage; None if there are none or several.

    The books are audited once every outbox is empty and every log is read to its end. An order that is
    unfinished by then waits for a message that is gone.
    """
    if shop.run.settings.get("breakRule") or shop.list_reports("MessagesMissed", OffsetJump):
        return None
    suspects = [
        weakness for weakness in _WEAKNESSES if shop.problems[weakness.breaks] and weakness.applies(shop)
    ]
    return suspects[0] if len(suspects) == 1 else None
