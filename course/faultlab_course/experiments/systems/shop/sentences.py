"""The sentences and captions of a shop's run."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from faultlab.contract.shop import LOCKED, SERVICES, Order
from faultlab.systems.shop.servers import commands
from faultlab.text import format_count, join_names
from faultlab_course.run import Message

_ACTIONS: Final = {
    "pending": "stores {id} as pending",
    "reserved": "reserves {goods} for {id}",
    "outOfStock": "has no {item} for {id}",
    "released": "releases the reservation of {id}",
    "charged": "charges {customer} ${price} for {id}",
    "declined": "declines the payment of ${price} for {id}",
    "refunded": "refunds {id}",
    "shipped": "ships a parcel for {id}",
    "undeliverable": "cannot fit {id} into a parcel",
    "recalled": "recalls the parcel of {id}",
}
_REFUSALS: Final = {
    commands.LOCKED: "a row that it needs is locked",
    "declined": "the payment is declined",
    "outOfStock": "the item is sold out",
    "undeliverable": "it fits into no parcel",
}


def format_services(names: Iterable[str]) -> str:
    """Lists participants by name, or as `all four services`."""
    names = sorted(names)
    return "all four services" if len(names) == len(SERVICES) else join_names(dict.fromkeys(names))


def _format_services_capitalized(names: Iterable[str]) -> str:
    """Returns the services as `format_services` does, with `All four` capitalized."""
    return format_services(names).replace("all four", "All four")


def describe_inquiries(order: str, arrows: Sequence[Message]) -> str:
    """Describes how participants asked their coordinator for a decision in vain."""
    asking = _format_services_capitalized(arrow.source for arrow in arrows)
    return f"{asking} asked {arrows[0].target} for the decision on {order}, and got no answer."


def describe_action(order: Order, result: str) -> str:
    """Describes a local transaction, as the predicate of a sentence."""
    return _ACTIONS.get(result, "marks {id} as {result}").format(
        id=order.id,
        customer=order.customer,
        item=order.item,
        goods=format_count(order.units, order.item),
        price=order.price,
        result=result,
    )


def describe_request(client: str, words: Sequence[str]) -> str:
    """Describes a customer's command in a sentence."""
    match words:
        case ["ORDER", _, order, item, units]:
            goods = f"{units} {item}{'' if units == '1' else 's'}"
            return f"{client} orders {goods}. The order is called {order}."
        case ["CANCEL", _, order]:
            return f"{client} cancels {order}."
        case ["ORDERS", customer, *_]:
            whose = "her" if client == customer else f"{customer}'s"
            return f"{client} asks for the list of {whose} orders."
    return f"{client} sends {' '.join(words)}."


def describe_failure(client: str, error: str) -> str:
    """Returns a sentence that tells whether a customer's request hit a lock, is in doubt, or was refused."""
    if LOCKED in error:
        return f"{client}'s request fails: a row that it needs is locked."
    if error.startswith("-UNKNOWN"):
        return f"{client}'s request ends with an error that does not say whether it took effect."
    return f"{client}'s request is refused."


def describe_votes(order: str, arrows: Sequence[Message], refusals: Mapping[str, str]) -> str:
    """Returns sentences that say which services have voted yes on committing the order, and which no.

    `refusals` has the reason of each no.
    """
    sentences: list[str] = []
    if ayes := sorted(arrow.source for arrow in arrows if arrow.source not in refusals):
        sentences.append(
            f"{_format_services_capitalized(ayes)} {'votes' if len(ayes) == 1 else 'vote'} yes on {order}."
        )
    for voter, refusal in refusals.items():
        reason = f": {_REFUSALS[refusal]}" if refusal in _REFUSALS else ""
        sentences.append(f"{voter} votes no{reason}.")
    return " ".join(sentences)
