"""Adds the levels of Plume and AWDIT, which `faultlab.checker.consistency` decides, to a check of all levels.

They include session order, and lie in a chain between `strong-session-read-committed` and
`strongSessionSnapshotIsolation` (Biswas and Enea 2019), so most histories need no further work.
"""

import time
from collections.abc import Sequence
from operator import attrgetter
from typing import Final

import msgspec

from faultlab.checker.consistency.check import check_consistency
from faultlab.checker.consistency.result import ConsistencyResult
from faultlab.checker.isolation.levels import LEVELS
from faultlab.checker.isolation.result import IsolationResult
from faultlab.checker.isolation.transactions import Transactions
from faultlab.history.events import HistoryError
from faultlab.history.operations import Operation

RELATED: Final = ("readCommitted", "readAtomic", "causal")
"""The levels that are added. Each includes the ones before it."""
NEXT_WEAKER_LEVEL: Final = LEVELS["strong-session-read-committed"]
_NEXT_STRONGER_LEVEL: Final = LEVELS["strongSessionSnapshotIsolation"]


def add_related_levels(
    result: IsolationResult, transactions: Transactions, deadline: float
) -> IsolationResult:
    """Returns the result with verdicts on `RELATED` added.

    If one of them is violated, the stronger levels and the whole result become invalid too. `deadline` is a
    value of `time.monotonic()`.
    """
    levels = dict(result.levels)
    doubts = dict(result.doubts)
    if levels[_NEXT_STRONGER_LEVEL.name] == "valid" or levels[NEXT_WEAKER_LEVEL.name] == "invalid":
        levels |= dict.fromkeys(RELATED, levels[_NEXT_STRONGER_LEVEL.name])
        return msgspec.structs.replace(result, levels=levels)
    operations = sorted(map(transactions.operation, range(len(transactions))), key=attrgetter("index"))
    for index, name in enumerate(RELATED):
        related_result = _check_related_level(operations, name, deadline)
        if related_result.result == "invalid":
            stronger = [level.name for level in LEVELS.values() if level.includes(_NEXT_STRONGER_LEVEL)]
            levels |= dict.fromkeys((*RELATED[index:], *stronger), related_result.result)
            message = result.message if result.result == "invalid" else related_result.message
            result = msgspec.structs.replace(
                result, result="invalid", message=message, violation=related_result
            )
            break
        levels[name] = related_result.result
        doubts[name] = related_result.message
    doubts = {name: why for name, why in doubts.items() if levels[name] == "unknown"}
    return msgspec.structs.replace(result, levels=levels, doubts=doubts)


def _check_related_level(operations: Sequence[Operation], name: str, deadline: float) -> ConsistencyResult:
    """Checks the history against a consistency model. The result is unknown if the model rejects it."""
    try:
        return check_consistency(operations, name, time_limit_s=deadline - time.monotonic())
    except HistoryError as error:  # sessions that overlap, which the other levels can judge
        return ConsistencyResult("unknown", name, len(operations), 0, str(error))
