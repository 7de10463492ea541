"""Finds a likely cause of a non-linearizable history: a write that is recorded as failed, but did happen.

`fail` means that an operation certainly did not take effect. A client that records timeouts or lost
connections as `fail` produces a wrong history of a store that may be correct.
"""

import math
import re
import time
from collections.abc import Sequence

import msgspec

from faultlab.checker.explain import format_operation
from faultlab.checker.models.base import Model
from faultlab.history.operations import Operation

_MAX_CONFIGURATIONS = 2_000
_TIME_LIMIT_S = 1.0
_NOT_HELD = re.compile(r"not[-_ ]?(held|(lock[-_ ]?)?owne[rd])", re.IGNORECASE)
"""Errors by which a lock service refuses a release for certain."""


def describe_likely_cause(
    model: Model, window: Sequence[Operation], operations: Sequence[Operation], *, from_start: bool
) -> str | None:
    """Describes a failed operation that would make the window linearizable if it had happened; None if none
    is found.

    A cas often fails legitimately, so it is a suspect only if the window is a single operation.
    """
    keys: set[str | None] = set()
    for operation in window:
        keys.update(model.keys(operation))
    last_end = max((operation.end for operation in window if operation.end is not None), default=math.inf)
    deadline = time.monotonic() + _TIME_LIMIT_S
    for suspect in operations:
        if suspect.outcome != "fail" or suspect.start > last_end or model.is_read_only(suspect):
            continue
        if keys.isdisjoint(model.keys(suspect)) or (suspect.f == "cas" and len(window) > 1):
            continue
        if time.monotonic() > deadline:
            return None
        if _is_plain_refusal(suspect, window):
            continue
        as_unknown = msgspec.structs.replace(suspect, outcome="info", end=None, result=None)
        trial = sorted([*window, as_unknown], key=lambda operation: operation.start)
        searches = [model.search(trial)] if from_start else model.searches_from_any_state(trial)
        if any(search.run(_MAX_CONFIGURATIONS, deadline) for search in searches or ()):
            return (
                f"likely cause: {format_operation(suspect)} (process {suspect.process}, "
                f"event {suspect.index}) is "
                "recorded as fail, which says that it certainly did not happen; write info where it may have"
            )
    return None


def _is_plain_refusal(suspect: Operation, window: Sequence[Operation]) -> bool:
    """Returns whether the suspect is a failed lock operation, and nothing suggests that it took effect.

    Any extra release would explain two holders, so only a holder's own release is suspect. An acquire is
    suspect only if its process went on to release the lock.
    """
    if suspect.f not in ("acquire", "release"):
        return False
    own_operations = sorted((op for op in window if op.process == suspect.process), key=lambda op: op.index)
    if suspect.f == "acquire":
        return [op.f for op in own_operations if op.index > suspect.index][:1] != ["release"]
    held_lock = [op.f for op in own_operations if op.index < suspect.index][-1:] == ["acquire"]
    return not held_lock or bool(_NOT_HELD.search(suspect.error or ""))
