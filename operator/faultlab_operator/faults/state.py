"""Which faults are to stand now, told from the resources alone. Pure.

Nothing is remembered beside the API: what a fault's spec and status say decides whether its lease is
renewed. So a restarted operator renews the same faults, and a deleted fault is in nobody's way.
"""

from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from typing import Any

from pydantic import ValidationError

from faultlab.contract.run import CutEdge
from faultlab_chaos.contract.wire import AnyInjection
from faultlab_operator.core.clock import parse_rfc3339
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.leases import Wanted
from faultlab_operator.faults.pods import PodAt
from faultlab_operator.faults.resource import FaultResource

OBSTACLES = frozenset(
    {
        "HealNotProven",
        "NamespaceNotEnabled",
        "NoConsent",
        "NoLeader",
        "NodeCannot",
        "NoSystem",
        "NotMembers",
        "NothingSelected",
        "UnknownMember",
    }
)
"""Reasons of refusals that pass without a change of the fault, which cannot be changed. Kinds have more."""

HEAL_NOW = "faultlab.dev/heal"
"""An annotation: with `now`, the fault ends before its time. A scenario that breaks off sets it."""


def parsed(obj: Mapping[str, Any]) -> FaultResource | None:
    """None for one that its model refuses, as one older than its CRD may be: it is in nobody's way."""
    try:
        fault: FaultResource = FAULTS[obj["kind"]].resource.parse(obj)
    except ValidationError:
        return None
    return fault


def fault_id(obj: Mapping[str, Any]) -> str:
    """Computes `FaultResource.id` from a raw object."""
    metadata = obj["metadata"]
    return f"{metadata.get('namespace')}/{metadata['name']}/{metadata.get('uid')}"


def cut_edges(obj: Mapping[str, Any]) -> tuple[CutEdge, ...]:
    """Returns the cut edges from the fault's status; none if it is not a network fault."""
    cut = (obj.get("status") or {}).get("cutEdges") or ()
    return tuple(CutEdge(edge["source"], edge["target"]) for edge in cut)


def namespace_of(obj: Mapping[str, Any]) -> str:
    """Returns the namespace of the fault's targets, as pinned in its status."""
    return str((obj.get("status") or {}).get("namespace") or obj["metadata"].get("namespace"))


def heal_asked(obj: Mapping[str, Any]) -> bool:
    metadata = obj["metadata"]
    return (metadata.get("annotations") or {}).get(HEAL_NOW) == "now" or bool(
        metadata.get("deletionTimestamp")
    )


def of_scenario(obj: Mapping[str, Any]) -> bool:
    """Whether it belongs to a run, which has a time for it."""
    return any(owner.get("kind") == "Scenario" for owner in obj["metadata"].get("ownerReferences") or ())


def passes(kind: str, reason: str | None) -> bool:
    """Whether what stood in the fault's way may go by itself."""
    return reason in OBSTACLES or reason in FAULTS[kind].obstacles


def tries_again(obj: Mapping[str, Any]) -> bool:
    """Whether it was refused and begins all the same once what stood in its way is gone."""
    refused = any(
        each["type"] == "Selected" and each["status"] == "False" and passes(obj["kind"], each.get("reason"))
        for each in (obj.get("status") or {}).get("conditions") or ()
    )
    return refused and not of_scenario(obj)


def is_finished(obj: Mapping[str, Any]) -> bool:
    """It was refused, given up, or healed: it will never stand again, unless it `tries_again`."""
    conditions = _conditions(obj)
    return (
        conditions.get("Selected") == "False"
        or conditions.get("Injected") == "False"
        or bool((obj.get("status") or {}).get("healedAt"))
    )


def is_healing(obj: Mapping[str, Any], now: datetime) -> bool:
    """It was injected, its time is over, and whether packets pass again is still to be proven."""
    status = obj.get("status") or {}
    conditions = _conditions(obj)
    proven = status.get("healVerifiedAt") or "False" in (
        conditions.get("HealVerified"),
        conditions.get("Injected"),
    )
    return bool(status.get("injectedAt")) and not proven and not is_wanted(obj, now)


def is_wanted(obj: Mapping[str, Any], now: datetime) -> bool:
    """Its lease is to be renewed: what it does is pinned, its time is not over, nobody asked for the heal."""
    status = obj.get("status") or {}
    if _conditions(obj).get("Selected") != "True" or (obj.get("spec") or {}).get("dryRun"):
        return False
    if is_finished(obj) or heal_asked(obj):
        return False
    heals_at = status.get("healsAt")
    return not heals_at or now < parse_rfc3339(heals_at)


def wanted(
    faults: Iterable[Mapping[str, Any]],
    pods_of: Callable[[FaultResource], Mapping[str, PodAt]],
    now: datetime,
) -> Wanted:
    """Everything that every node should hold."""
    by_node: dict[str, list[AnyInjection]] = {}
    for obj in faults:
        fault = parsed(obj) if is_wanted(obj, now) else None
        if fault is not None:
            for node, injection in FAULTS[fault.kind_name].injections(fault, pods_of(fault)).items():
                by_node.setdefault(node, []).append(injection)
    return {node: tuple(sorted(some, key=lambda each: each.id)) for node, some in by_node.items()}


def _conditions(obj: Mapping[str, Any]) -> dict[str, str]:
    return {each["type"]: each["status"] for each in (obj.get("status") or {}).get("conditions") or ()}
