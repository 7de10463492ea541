"""Draws the operations of a script's clients, on one time line for each client."""

from collections.abc import Sequence
from typing import NamedTuple

from faultlab_course.mechanism import Cell, Table, make_row


class ShownOperation(NamedTuple):
    """A request that a step has shown. Its `bar` has the request and, once that is known, its result."""

    client: str
    start_ms: float
    bar: Cell


def build_history(clients: Sequence[str], operations: Sequence[ShownOperation]) -> Table:
    """Returns a row for each client and a column for each operation. A script's operations never overlap."""
    rows = []
    for client in clients:
        bars = [operation.bar if operation.client == client else Cell() for operation in operations]
        rows.append(make_row(client, *bars))
    return Table(
        title="Each client's operations",
        note="Time runs to the right, and is not to scale. Each operation ended before the next began. "
        "A read is stale if it misses an acknowledged write to its left.",
        columns=("sent at", *(f"{operation.start_ms:,.0f} ms" for operation in operations)),
        rows=tuple(rows),
        figure="history",
    )
