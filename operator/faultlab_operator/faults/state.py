"""Derives from the resources alone which faults should be active now.

A fault's spec and status decide whether its lease is renewed. So a restarted operator renews the same
faults, and a deleted fault ends.
"""

import logging
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any

import msgspec
from pydantic import ValidationError

from faultlab_chaos.contract.wire import MAX_BODY_BYTES, MAX_INJECTIONS_PER_OWNER, AnyInjection
from faultlab_operator.common.times import parse_time
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.core.keys import Key, get_object_key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.extension import may_go_on
from faultlab_operator.faults.leases import InjectionsByNode
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.resource import FaultResource

log = logging.getLogger(__name__)

OBSTACLES = frozenset(
    {
        "HealNotProven",
        "Leaderless",
        "NamespaceNotEnabled",
        "NoConsent",
        "NoLeader",
        "NodeCannot",
        "NodeFull",
        "NoSystem",
        "NotMembers",
        "NothingSelected",
        "UnknownMember",
        "VersionMismatch",
    }
)
"""Reasons for refusals that may go away by themselves. Kinds add their own."""

BEGIN_AT = "faultlab.dev/begin-at"
"""The annotation with the time before which the fault does not begin. A scenario creates its faults early."""

HEAL_NOW = "faultlab.dev/heal"
"""The annotation whose value `now` ends the fault early. A scenario that is aborted sets it."""

STARTING_DEADLINE = timedelta(seconds=60)
"""How late a fault or a scheduled round may begin. It allows for a restart of the operator, and for its clock
to differ from the API server's, which sets the time of creation."""

EXPIRED = "Expired"
"""The reason of a fault that did not begin in time; see `expiry`."""

_MAX_BYTES_PER_NODE = MAX_BODY_BYTES * 3 // 4
"""Leaves room in a request for faults that grow, as when members join."""

PodLocator = Callable[[FaultResource], Mapping[str, PodLocation]]


def parse_fault(obj: Mapping[str, Any]) -> FaultResource | None:
    """Parses a fault of any kind. Returns None if it is invalid, such as one that is older than its CRD."""
    try:
        fault: FaultResource = FAULTS[obj["kind"]].resource.parse(obj)
    except ValidationError:
        return None
    return fault


class FaultIndex:
    """The valid faults in the cache, each version parsed once. Treat them as read-only."""

    def __init__(self, cache: Cache) -> None:
        self._all: dict[Key, FaultResource] = {}
        self._open: dict[Key, FaultResource] = {}
        self._changed: dict[Key, Object] = {}
        for kind in FAULTS:
            self._changed.update((get_object_key(obj), obj) for obj in cache.list(kind))
        cache.listen(self._on_change)

    def all(self) -> list[FaultResource]:
        """Returns the valid faults of every kind."""
        self._parse_changes()
        return list(self._all.values())

    def open(self) -> list[FaultResource]:
        """Returns those whose heal has not been proven, which are few even late in a long timeline."""
        self._parse_changes()
        return list(self._open.values())

    def _on_change(self, key: Key, _before: Object | None, now: Object | None) -> None:
        if key.kind not in FAULTS:
            return
        if now is not None:
            self._changed[key] = now
            return
        for known in (self._changed, self._all, self._open):
            known.pop(key, None)

    def _parse_changes(self) -> None:
        for key, obj in self._changed.items():
            self._open.pop(key, None)
            if (fault := parse_fault(obj)) is None:
                self._all.pop(key, None)
                continue
            self._all[key] = fault
            if not fault.status.heal_verified_at:
                self._open[key] = fault
        self._changed.clear()


def seconds_until_begin(fault: FaultResource, now: datetime) -> float:
    """Returns the seconds until the time in the annotation BEGIN_AT, or 0 without a valid one."""
    try:
        return (parse_time(fault.metadata.annotations[BEGIN_AT]) - now).total_seconds()
    except KeyError, ValueError, TypeError:
        return 0.0


def compute_starting_deadline(fault: FaultResource, now: datetime) -> datetime:
    """Returns the time after which the fault, or its current round, must not begin."""
    status = fault.status
    if status.expires_at:
        return parse_time(status.expires_at)
    created = status.round_started_at or fault.metadata.creation_timestamp
    due = parse_time(created) if created else now
    return due + timedelta(seconds=max(0, seconds_until_begin(fault, due))) + STARTING_DEADLINE


def is_heal_requested(fault: FaultResource) -> bool:
    """Returns whether the fault is annotated to heal now, or is being deleted."""
    return fault.metadata.annotations.get(HEAL_NOW) == "now" or bool(fault.metadata.deletion_timestamp)


def is_transient(kind: str, reason: str | None) -> bool:
    """Returns whether the reason for a refusal may go away by itself."""
    return reason in OBSTACLES or reason in FAULTS[kind].obstacles


def should_retry(fault: FaultResource) -> bool:
    """Returns whether the fault was refused, but begins once the obstacle is gone.

    A scenario's fault does not.
    """
    selected = fault.status.condition("Selected")
    return (
        selected.status == "False" and is_transient(fault.kind_name, selected.reason) and not fault.scenario
    )


def is_finished(fault: FaultResource) -> bool:
    """Returns whether the fault was refused, given up or healed."""
    status = fault.status
    return status.is_false("Selected") or status.is_false("Injected") or bool(status.healed_at)


def is_healing(fault: FaultResource, now: datetime) -> bool:
    """Returns whether the fault's time is over, and its heal is still to be verified."""
    status = fault.status
    decided = status.heal_verified_at or status.is_false("HealVerified") or status.is_false("Injected")
    return bool(status.injected_at) and not decided and not is_wanted(fault, now)


def is_wanted(fault: FaultResource, now: datetime) -> bool:
    """Returns whether the fault's targets are chosen, its time is not over, and no heal was requested."""
    status = fault.status
    if is_finished(fault) or not status.is_true("Selected") or fault.spec.dry_run or is_heal_requested(fault):
        return False
    end = parse_time(status.heals_at) if status.heals_at else compute_starting_deadline(fault, now)
    return now < end or may_go_on(fault, now)  # Its lease must not wait for the new end to be saved.


def check_room(
    fault: FaultResource, faults: Iterable[FaultResource], locate_pods: PodLocator, now: datetime
) -> None:
    """Raises Refusal if an agent could not take the fault beside the wanted ones, lifted or not."""
    by_node = _group_by_node([fault, *(other for other in faults if is_wanted(other, now))], locate_pods)
    for node, injections in by_node.items():
        if injections[0].id != fault.id:
            continue
        if len(injections) > MAX_INJECTIONS_PER_OWNER:
            raise Refusal(
                "NodeFull", f"node {node} has {MAX_INJECTIONS_PER_OWNER} faults, which is the limit"
            )
        if len(msgspec.json.encode(injections)) > _MAX_BYTES_PER_NODE:
            raise Refusal("NodeFull", f"the faults on node {node} would name too many pods and addresses")


def compute_wanted(
    faults: Iterable[FaultResource], locate_pods: PodLocator, now: datetime
) -> InjectionsByNode:
    """Returns the injections that each node should have now, sorted by id."""
    wanted = (fault for fault in faults if is_wanted(fault, now) and not fault.status.lifted)
    return {
        node: tuple(sorted(injections, key=lambda injection: injection.id))
        for node, injections in _group_by_node(wanted, locate_pods).items()
    }


def _group_by_node(faults: Iterable[FaultResource], locate_pods: PodLocator) -> dict[str, list[AnyInjection]]:
    """Returns the faults' injections by node, in the order of the faults."""
    by_node: dict[str, list[AnyInjection]] = {}
    for fault in faults:
        try:
            injections = FAULTS[fault.kind_name].injections(fault, locate_pods(fault))
        except Exception:  # The other faults must still be renewed, and end on time.
            log.exception("%s is left out, because its injections cannot be built", fault.id)
            continue
        for node, injection in injections.items():
            by_node.setdefault(node, []).append(injection)
    return by_node
