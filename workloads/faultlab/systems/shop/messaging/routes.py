"""Who reacts to which message, and how.

Events are named in the past tense and commands in the imperative. `order.STATE` is the orders service's event
that an order has reached a state.
"""

from collections.abc import Mapping
from typing import Final

from faultlab.contract.shop import PROGRESS, Settings

from ..servers.commands import Declare
from ..services.contract import STEPS

PLACED: Final = "order.pending"
CANCELLING: Final = "order.cancelling"
UNDONE: Final = "undone"
"""The orders service's action once everything is compensated: the order is rejected, or cancelled."""

Reactions = Mapping[str, Mapping[str, str]]
"""Maps each service to the action that each kind of message triggers."""

CHOREOGRAPHY: Final[Reactions] = {
    "inventory": {PLACED: "reserve", "declined": "release", "refunded": "release"},
    "payments": {"reserved": "charge", "undeliverable": "refund", "recalled": "refund"},
    "shipping": {"charged": "ship", CANCELLING: "recall"},
    "orders": {"shipped": "confirmed", "outOfStock": UNDONE, "released": UNDONE},
}
"""Each service reacts to its neighbours' events. The saga as a whole exists only in this table."""

ORCHESTRATION: Final[Reactions] = {
    **{step.service: {step.action: step.action, step.compensation: step.compensation} for step in STEPS},
    "orders": {"markReserved": "reserved", "markCharged": "charged", "confirm": "confirmed", "close": UNDONE},
}
"""Each service obeys commands, and only the orchestrator listens to events."""


def get_reactions(settings: Settings) -> Reactions:
    """Returns the table of reactions to messages, for orchestration or choreography as set."""
    return ORCHESTRATION if settings.coordination == "orchestration" else CHOREOGRAPHY


def build_topology(settings: Settings) -> Declare:
    """Returns the declaration of a queue or a log for each role that consumes."""
    subscriptions = {service: list(kinds) for service, kinds in get_reactions(settings).items()}
    if settings.coordination == "orchestration":
        subscriptions["coordinator"] = [PLACED, CANCELLING]
        for step in STEPS:
            subscriptions["coordinator"] += [step.done, step.refused, step.compensated]
    if settings.read_model:
        subscriptions["projector"] = [f"order.{state}" for state in PROGRESS]
    return Declare(subscriptions, settings.retention_s if settings.messages == "log" else None)
