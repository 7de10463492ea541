"""Computes the share of a load that the system had capacity to serve. Pure."""

from collections.abc import Sequence
from typing import Final

from faultlab.history.operations import Operation, was_served
from faultlab.history.totals import compute_totals

NO_CAPACITY: Final = "BUSY"
"""The error code for a request rejected because of overload."""


def compute_served_share(operations: Sequence[Operation], missed: int = 0) -> float | None:
    """Returns the share of the offered operations that were served, or None if none was refused for overload.

    `missed` is the number of operations that were due but never began. Reads after the last write are not
    part of the load, because they are retried until they succeed.
    """
    run_totals = compute_totals(operations)
    if not any(code.startswith(NO_CAPACITY) for code in run_totals.error_codes):
        return None
    offered = missed
    answered = 0
    refused = 0
    for operation in operations:
        if run_totals.last_write_ns is None or operation.start <= run_totals.last_write_ns:
            offered += 1
            answered += was_served(operation)
            refused += (operation.error or "").startswith(NO_CAPACITY)
    return answered / offered if refused else None
