"""Measures the history of a user's own client by its workload. Pure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from faultlab.contract.own_client import FinalReads
from faultlab.history.operations import Operation
from faultlab_operator.judge.lost_writes import Moment, check_durability
from faultlab_operator.judge.own_client import logs, queues, sets
from faultlab_operator.judge.own_client.contents import Contents
from faultlab_operator.judge.own_client.ending import confirmed

COLLECTIONS: Final = {"set": sets.contents_of, "queue": queues.contents_of, "log": logs.contents_of}
"""The workloads that the general checkers do not know."""


def contents_of(
    workload: str,
    operations: Sequence[Operation],
    final_reads: FinalReads | None,
    moments: Mapping[str, Moment],
) -> Contents:
    if workload in COLLECTIONS:
        return COLLECTIONS[workload](operations, final_reads, moments)
    # The final reads wait for copies that lag, so no write is too recent for them.
    kept = confirmed(check_durability(operations, 0, list(moments.values())), operations, final_reads)
    return Contents(kept, refuted=_refuted(operations))


def _refuted(operations: Iterable[Operation]) -> Operation | None:
    """For registers and lists, whose values are unique in a run."""
    failed = {value: op for op in operations if op.outcome == "fail" for value in _written(op)}
    seen = (value for op in (operations if failed else ()) if op.outcome == "ok" for value in _seen(op))
    return next((failed[value] for value in seen if value in failed), None)


def _written(operation: Operation) -> Iterator[Any]:
    if operation.f == "write":
        yield operation.value
    elif operation.f == "cas":
        yield operation.value[1]
    elif operation.f == "txn":
        yield from (value for f, _, value in operation.value if f == "append")


def _seen(operation: Operation) -> Iterator[Any]:
    if operation.model is not None:
        yield from (value for f, _, values in operation.result if f == "r" for value in values)
    elif operation.f == "read":
        yield operation.result
