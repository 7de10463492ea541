"""Decides from the guard's status whether other clients have taken over the locks of paused holders. Pure."""

from collections.abc import Collection, Mapping
from typing import Any

from faultlab.contract.locks import SUPERSEDED
from faultlab.contract.run import MemberView
from faultlab_operator.systems.locks.members import get_guard_name, get_locker_names
from faultlab_operator.systems.locks.resource import LockComparisonSpec
from faultlab_operator.systems.locks.status import LocksStatus


def awaits_next_holder(
    manifest: Mapping[str, Any], views: Mapping[str, MemberView], paused: Collection[str], pause_ms: float
) -> bool:
    """Returns whether the pause is longer than the lease, and the guard has yet to see a successor of one of
    the paused clients.
    """
    name = manifest["metadata"]["name"]
    spec = LockComparisonSpec.model_validate(manifest.get("spec") or {})
    if pause_ms <= spec.lease.ms:
        return False
    guard = views.get(get_guard_name(name))
    sections = guard.status.shows if guard and isinstance(guard.status, LocksStatus) else {}
    return any(
        pod in paused and pod not in sections.get(backend.name, {}).get(SUPERSEDED, ())
        for backend in spec.backends
        for pod in get_locker_names(name, backend).values()
    )
