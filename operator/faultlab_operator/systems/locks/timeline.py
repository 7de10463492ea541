"""Derives what the picture of a past run draws from its history. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import chain

import msgspec

from faultlab.contract.facts.locks import LeaseExpiry
from faultlab.contract.locks import LEASE_EXPIRED
from faultlab.contract.web_ui import Mark
from faultlab.contract.web_ui.locks import LockOutage, LockTimeline, TenureSpan, append_tenure
from faultlab.history.events import Event
from faultlab.history.operations import Operation, pair_events
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.locks.tenures import Tenure, extract_stalls, extract_tenures, extract_waits


def build_timeline(marks: Sequence[Mark], history: Iterable[Event], since_ms: int) -> LockTimeline:
    """Returns all tenures and outages of all locks. `since_ms` is the Unix time of the history's time 0."""
    operations_by_lock: defaultdict[str, list[Operation]] = defaultdict(list)
    for op in pair_events(history):
        operations_by_lock[op.key or ""].append(op)
    expiries_ms = _index_expiries(marks)
    spans_by_pod: defaultdict[str, list[TenureSpan]] = defaultdict(list)
    outages: list[LockOutage] = []
    for lock, operations in operations_by_lock.items():
        tenures = extract_tenures(operations)
        for tenure in tenures.values():
            span = _build_span(lock, tenure, since_ms, expiries_ms.get(tenure.name))
            append_tenure(spans_by_pod[tenure.pod], span)
        outages += [
            LockOutage(lock, since_ms + from_ns // NS_PER_MS, since_ms + until_ns // NS_PER_MS, waited=True)
            for from_ns, until_ns in extract_stalls(tenures, extract_waits(operations, tenures))
        ]
    return LockTimeline(0, tuple(chain.from_iterable(spans_by_pod.values())), tuple(outages))


def _index_expiries(marks: Sequence[Mark]) -> dict[str, int]:
    """Returns when the guard saw leases run out, by the tenure's name."""
    expiries_ms: dict[str, int] = {}
    for mark in marks:
        if mark.event == LEASE_EXPIRED:
            expiry = msgspec.convert(mark.facts, LeaseExpiry)
            expiries_ms[expiry.tenure] = mark.at_ms - expiry.ago_ms
    return expiries_ms


def _build_span(lock: str, tenure: Tenure, since_ms: int, expiry_ms: int | None) -> TenureSpan:
    """Returns a tenure's span. A killed holder cannot record its lease's end, but the guard does."""
    from_ms = since_ms + tenure.from_ns // NS_PER_MS
    if expiry_ms is not None and not (tenure.released or tenure.expired):
        return TenureSpan(lock, tenure.pod, from_ms, expiry_ms, tenure.token, expired=True)
    until_ms = None if tenure.until_ns is None else since_ms + tenure.until_ns // NS_PER_MS
    return TenureSpan(lock, tenure.pod, from_ms, until_ms, tenure.token, expired=tenure.expired)
