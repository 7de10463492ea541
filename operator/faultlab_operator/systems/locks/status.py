"""Builds a comparison's status from what its members report. Pure."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from typing import Any

import msgspec

from faultlab.contract.locks import LockCounts, LockersStatus
from faultlab.contract.member import MemberStatus
from faultlab.contract.run import MemberView
from faultlab.contract.web_ui.locks import LockTotals
from faultlab_operator.children.availability import Needs, require_majority
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.kube.conditions import set_condition
from faultlab_operator.resources.system import LocatedMember
from faultlab_operator.systems.locks.members import get_guard_name, get_locker_names, list_server_names
from faultlab_operator.systems.locks.resource import (
    Backend,
    BackendStatus,
    Counts,
    LockComparison,
    LockComparisonStatus,
)


class LocksStatus(LockersStatus, frozen=True, rename="camel", kw_only=True):
    """The `/status` document of a comparison's client pods and of its guard. Each fills in its own fields."""

    backend: str = ""
    shows: dict[str, Any] = msgspec.field(default_factory=dict)
    """The guard's counts, by backend."""


def build_comparison_status(
    comparison: LockComparison,
    pods: Mapping[str, bool],
    views: Mapping[str, MemberView],
    blocker: ConditionValue | None,
    now: datetime,
) -> LockComparisonStatus:
    """Builds the comparison's status.

    `pods` says for every member whether it is ready. `blocker` is the Ready condition if waiting for the pods
    would not help.
    """
    missing = [name for name, ready in pods.items() if not ready]
    condition: ConditionValue
    if blocker:
        condition = blocker
    elif missing:
        condition = (False, "MembersNotReady", f"not ready: {', '.join(missing)}")
    else:
        condition = (True, "AllMembersReady", f"{len(pods)} of {len(pods)} members are ready")
    guard = _get_locks_status(views.get(get_guard_name(comparison.metadata.name)))
    backends = [
        _build_backend_status(comparison, backend, guard, views) for backend in comparison.spec.backends
    ]
    return LockComparisonStatus(
        observed_generation=comparison.metadata.generation,
        conditions=set_condition(
            comparison.status.conditions,
            "Ready",
            *condition,
            generation=comparison.metadata.generation,
            now=now,
        ),
        members=[LocatedMember(name=name) for name in pods],
        backends=backends,
        ready_members=f"{len(pods) - len(missing)}/{len(pods)}",
        started_clients=comparison.status.started_clients,
        etcd_volumes=comparison.status.etcd_volumes,
        guard_started_at=comparison.status.guard_started_at if guard is None else guard.started_at,
        overlaps=_format_by_backend(backends, lambda backend: backend.overlaps),
        stale_writes=_format_by_backend(backends, lambda backend: backend.stale_writes),
        stale_accepted=_format_by_backend(
            backends, lambda backend: (backend.stale_writes or 0) - (backend.stale_refused or 0)
        ),
        stale_refused=_format_by_backend(backends, lambda backend: backend.stale_refused),
        holds=_format_by_backend(backends, lambda backend: backend.holds),
        acquire_p50=_format_by_backend(backends, lambda backend: backend.acquire_p50_ms),
        acquire_p99=_format_by_backend(backends, lambda backend: backend.acquire_p99_ms),
        available=_format_by_backend(backends, lambda backend: backend.available_percent),
    )


def describe_needs(comparison: LockComparison, pods: Mapping[str, bool]) -> Needs:
    """Returns what the locks need: a majority of each one's servers. The guard and clients only use them.

    `pods` says for every member whether it is ready.
    """
    quorums = [
        require_majority(f"{backend.name} servers", list_server_names(comparison.metadata.name, backend))
        for backend in comparison.spec.backends
    ]
    return Needs(quorums, {name for name, ready in pods.items() if ready})


def _get_locks_status(view: MemberView | None) -> LocksStatus | None:
    """Returns the member's last status if it is a `LocksStatus`, and otherwise None."""
    status: MemberStatus | None = None if view is None else view.status
    return status if isinstance(status, LocksStatus) else None


def _build_backend_status(
    comparison: LockComparison,
    backend: Backend,
    guard: LocksStatus | None,
    views: Mapping[str, MemberView],
) -> BackendStatus:
    """Returns one lock's entry in the status: its counts, and the highest acquire latencies of its client
    pods.
    """
    counts = _get_counts(guard, backend.name)
    totals, earlier = _accumulate_counts(comparison.status, backend.name, guard, counts)
    lockers = [
        _get_locks_status(views.get(pod))
        for pod in get_locker_names(comparison.metadata.name, backend).values()
    ]
    reporting = [locker for locker in lockers if locker is not None]
    return BackendStatus(
        type=backend.name,
        holds=totals["holds"],
        overlaps=totals["overlaps"],
        stale_writes=totals["stale_writes"],
        stale_refused=totals["stale_refused"],
        before_restart=Counts(**earlier) if earlier.total() else None,
        available_percent=counts.available_percent,
        longest_outage_ms=_find_longest_outage_ms(comparison.status, backend.name, counts),
        acquire_p50_ms=max(
            (locker.acquire_p50_ms for locker in reporting if locker.acquire_p50_ms is not None), default=None
        ),
        acquire_p99_ms=max(
            (locker.acquire_p99_ms for locker in reporting if locker.acquire_p99_ms is not None), default=None
        ),
    )


def compute_totals(status: LockComparisonStatus, lock: str, guard: LocksStatus | None) -> LockTotals:
    """Returns the counters that the next status will have for a lock, given the guard's latest report."""
    counts = _get_counts(guard, lock)
    totals, _ = _accumulate_counts(status, lock, guard, counts)
    return LockTotals(
        accepted=totals["stale_writes"] - totals["stale_refused"],
        refused=totals["stale_refused"],
        overlaps=totals["overlaps"],
        longest_outage_ms=_find_longest_outage_ms(status, lock, counts),
    )


def _get_counts(guard: LocksStatus | None, lock: str) -> LockCounts:
    return msgspec.convert({} if guard is None else guard.shows.get(lock, {}), LockCounts)


def _find_entry(status: LockComparisonStatus, lock: str) -> BackendStatus | None:
    return next((entry for entry in status.backends if entry.type == lock), None)


def _find_longest_outage_ms(status: LockComparisonStatus, lock: str, counts: LockCounts) -> int | None:
    """Returns a lock's longest outage, also if that was before the guard's last start."""
    previous = _find_entry(status, lock)
    earlier_ms = previous.longest_outage_ms if previous else None
    return max(counts.longest_outage_ms or 0, earlier_ms or 0) or None


def _accumulate_counts(
    status: LockComparisonStatus, lock: str, guard: LocksStatus | None, counts: LockCounts
) -> tuple[Counter[str], Counter[str]]:
    """Returns a lock's total counts, and the part of them that dates from before the guard's last start.

    A guard counts from zero at each start, so the previous `status` carries the totals on.
    """
    previous = _find_entry(status, lock)
    totals = _to_counter(previous)
    earlier = _to_counter(previous and previous.before_restart)
    current = Counter(
        holds=counts.holds,
        overlaps=counts.overlaps,
        stale_writes=counts.stale_accepted,
        stale_refused=counts.stale_refused,
    )
    if guard is not None and guard.started_at != status.guard_started_at:
        # The guard's start is None if not measured. The totals may then include this guard's counts.
        earlier = totals - current if status.guard_started_at is None else totals
    return totals | (earlier + current), earlier


def _to_counter(counts: Counts | None) -> Counter[str]:
    """Returns the counters by their field's name; those that are unset are 0."""
    return Counter({name: getattr(counts, name, None) or 0 for name in Counts.model_fields})


def _format_by_backend(
    backends: Sequence[BackendStatus], get_value: Callable[[BackendStatus], float | None]
) -> str:
    """Formats the backends' nonzero values for a column: `redlock 1`, or `0` if there are none."""
    entries = [
        f"{backend.type} {_format_rounded(number)}" for backend in backends if (number := get_value(backend))
    ]
    return ", ".join(entries) or "0"


def _format_rounded(number: float) -> str:
    """Formats an integer as it is, and a float with one decimal."""
    return str(number if isinstance(number, int) else round(number, 1))
