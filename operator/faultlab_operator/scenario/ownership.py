"""Decides whether an object belongs to this scenario, is orphaned, or is in use by somebody else. Pure."""

from collections.abc import Mapping
from typing import Any, Final, Literal

from faultlab_kube.objects import get_phase
from faultlab_operator.core import Cache
from faultlab_operator.scenario.resource import Scenario

RUN_AGAIN: Final = "then run this one again: `faultlab run FILE`, or `kubectl replace --force -f FILE`"
"""A scenario runs only once, even if it was refused, so applying it again changes nothing."""

KIND: Final = "Scenario"

Ownership = Literal["ours", "leftover", "foreign"]


def list_scenario_owners(obj: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Returns the object's owner references whose kind is Scenario."""
    return [owner for owner in obj["metadata"].get("ownerReferences") or () if owner.get("kind") == KIND]


def classify_ownership(obj: Mapping[str, Any], scenario: Scenario, cache: Cache) -> Ownership:
    """Returns whether the object is this scenario's, a leftover, or somebody else's.

    A leftover is being deleted, or belongs to a scenario that no longer exists.
    """
    owners = list_scenario_owners(obj)
    if any(owner.get("uid") == scenario.metadata.uid for owner in owners):
        return "ours"
    if obj["metadata"].get("deletionTimestamp"):
        return "leftover"
    for owner in owners:
        owner_object = cache.get("Scenario", scenario.metadata.namespace, owner["name"])
        if owner_object is None or owner_object["metadata"].get("uid") != owner.get("uid"):
            return "leftover"
    return "foreign"


def is_busy(obj: Mapping[str, Any], scenario: Scenario, cache: Cache) -> bool:
    """Returns whether the object belongs to another scenario that is still running."""
    if classify_ownership(obj, scenario, cache) != "foreign":
        return False
    for owner in list_scenario_owners(obj):
        other = cache.get(KIND, scenario.metadata.namespace, owner["name"]) or {}
        if get_phase(other) != "Done":
            return True
    return False


def describe_name_conflict(obj: Mapping[str, Any], scenario: Scenario, cache: Cache) -> str:
    """Says why the scenario cannot use this object's name, and what to do about it."""
    kind = obj["kind"]
    name = obj["metadata"]["name"]
    owner = next(iter(list_scenario_owners(obj)), None)
    if owner is None:
        taken = f"{kind} {name} exists already and does not belong to a scenario"
        if kind == "LoadTest":
            return f"{taken}: delete it, or give the scenario another name; {RUN_AGAIN}"
        return (
            f"{taken}: leave it out of systems to use it as it is, delete it, or give the scenario's own "
            f"another name; {RUN_AGAIN}"
        )
    other = cache.get("Scenario", scenario.metadata.namespace, owner["name"]) or {}
    if get_phase(other) == "Done":
        kept = f"{kind} {name} is kept by the finished scenario {owner['name']}"
        return f"{kept}: delete that scenario; {RUN_AGAIN}"
    return (
        f"{kind} {name} is in use by the scenario {owner['name']}: two scenarios on one cluster would spoil "
        f"each other's verdict; wait until it is done, or give this one's system another name; {RUN_AGAIN}"
    )
