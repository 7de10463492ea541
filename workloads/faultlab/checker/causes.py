"""The likely cause of a history without an order: a write that is recorded as failed, and did happen.

`fail` says that an operation certainly did not take effect. A client that records timeouts or lost
connections so gives a wrong history of a store that may be right.
"""

import math
import re
import time
from collections.abc import Sequence

import msgspec

from faultlab.checker.explain import in_words
from faultlab.checker.models.base import Model
from faultlab.history.operations import Operation

_BUDGET = 2_000
_TIME_S = 1.0
_NOT_HELD = re.compile(r"not[-_ ]?(held|(lock[-_ ]?)?owne[rd])", re.IGNORECASE)
"""Errors by which a lock service refuses a release for certain."""


def likely_cause(
    model: Model, window: Sequence[Operation], operations: Sequence[Operation], *, from_start: bool
) -> str | None:
    """In words, which failed operation would give the window an order if it had happened; None: none does.

    Conditional ones (cas) fail rightly all the time, so they are suspects only where a single answer
    shows what they alone would have made.
    """
    keys = {key for operation in window for key in model.keys(operation)}
    last = max((operation.end for operation in window if operation.end is not None), default=math.inf)
    deadline = time.monotonic() + _TIME_S
    for suspect in operations:
        if suspect.outcome != "fail" or suspect.start > last or model.reads_only(suspect):
            continue
        if keys.isdisjoint(model.keys(suspect)) or (suspect.f == "cas" and len(window) > 1):
            continue
        if time.monotonic() > deadline:
            return None
        if _is_plain_refusal(suspect, window):
            continue
        happened = msgspec.structs.replace(suspect, outcome="info", end=None, result=None)
        trial = sorted([*window, happened], key=lambda operation: operation.start)
        searches = [model.search(trial)] if from_start else model.searches_from_any(trial)
        if any(search.run(_BUDGET, deadline) for search in searches or ()):
            return (
                f"likely cause: {in_words(suspect)} (process {suspect.process}, event {suspect.index}) is "
                "recorded as fail, which says that it certainly did not happen; write info where it may have"
            )
    return None


def _is_plain_refusal(suspect: Operation, window: Sequence[Operation]) -> bool:
    """Whether it is a lock operation that nothing suggests took effect.

    Any extra release would explain two holders, so only a holder's own is suspect. An acquire is suspect only
    if its process went on to release the lock.
    """
    if suspect.f not in ("acquire", "release"):
        return False
    own = sorted((op for op in window if op.process == suspect.process), key=lambda op: op.index)
    if suspect.f == "acquire":
        return [op.f for op in own if op.index > suspect.index][:1] != ["release"]
    holds = [op.f for op in own if op.index < suspect.index][-1:] == ["acquire"]
    return not holds or bool(_NOT_HELD.search(suspect.error or ""))
