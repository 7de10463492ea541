"""Status conditions that follow Kubernetes' API conventions."""

from datetime import datetime

from faultlab.masking.masker import mask_text
from faultlab_operator.common.times import format_time
from faultlab_operator.resources.base import Condition, find_condition


def set_condition(
    conditions: list[Condition],
    kind: str,
    status: bool | None,
    reason: str,
    message: str = "",
    *,
    generation: int | None = None,
    now: datetime,
) -> list[Condition]:
    """Returns a copy of the list with the condition of type `kind` set. A `status` of None means Unknown.

    lastTransitionTime is kept while the status stays the same. The order is kept, and a new condition goes
    last.
    """
    text = {True: "True", False: "False", None: "Unknown"}[status]
    before = find_condition(conditions, kind)
    since = before.last_transition_time if before is not None and before.status == text else format_time(now)
    new = Condition(
        type=kind,
        status=text,  # type: ignore[arg-type]
        reason=reason,
        message=mask_text(message, "prose")[:2048],
        observed_generation=generation,
        last_transition_time=since,
    )
    if before is None:
        return [*conditions, new]
    return [new if condition.type == kind else condition for condition in conditions]


def has_condition(conditions: list[Condition], kind: str, status: str = "True") -> bool:
    """Returns whether the condition of type `kind` exists and has this status."""
    return any(condition.type == kind and condition.status == status for condition in conditions)
