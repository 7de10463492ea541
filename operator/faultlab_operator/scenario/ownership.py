"""Decides whether an object belongs to this scenario, is orphaned, or is in use by somebody else. Pure."""

from collections.abc import Mapping
from typing import Any, Final, Literal

from faultlab_operator.core import Cache
from faultlab_operator.scenario.resource import Scenario

RUN_AGAIN: Final = "then run this one again: `faultlab run FILE`, or `kubectl replace --force -f FILE`"
"""A scenario runs once, also one that was refused: to apply it again changes nothing."""

KIND: Final = "Scenario"

Whose = Literal["ours", "leftover", "foreign"]


def whose(obj: Mapping[str, Any], scenario: Scenario, cache: Cache) -> Whose:
    """`leftover`: of a scenario that is deleted; it is about to go."""
    owners = [each for each in obj["metadata"].get("ownerReferences") or () if each.get("kind") == "Scenario"]
    if any(owner.get("uid") == scenario.metadata.uid for owner in owners):
        return "ours"
    if obj["metadata"].get("deletionTimestamp"):
        return "leftover"
    for owner in owners:
        known = cache.get("Scenario", scenario.metadata.namespace, owner["name"])
        if known is None or known["metadata"].get("uid") != owner.get("uid"):
            return "leftover"
    return "foreign"


def is_busy(obj: Mapping[str, Any], scenario: Scenario, cache: Cache) -> bool:
    """Whether another scenario that still runs made the object."""
    if whose(obj, scenario, cache) != "foreign":
        return False
    owners = [each for each in obj["metadata"].get("ownerReferences") or () if each.get("kind") == KIND]
    known = [cache.get(KIND, scenario.metadata.namespace, owner["name"]) or {} for owner in owners]
    return any((each.get("status") or {}).get("phase") != "Done" for each in known)


def foreign_message(obj: Mapping[str, Any], scenario: Scenario, cache: Cache) -> str:
    """Why the scenario cannot use the name, and what to do."""
    kind, name = obj["kind"], obj["metadata"]["name"]
    owner = next(
        (each for each in obj["metadata"].get("ownerReferences") or () if each.get("kind") == "Scenario"),
        None,
    )
    if owner is None:
        taken = f"{kind} {name} exists already and does not belong to a scenario"
        if kind == "LoadTest":
            return f"{taken}, and a load is called as its system: delete it; {RUN_AGAIN}"
        return (
            f"{taken}: leave it out of systems to use it as it is, delete it, or give the scenario's own "
            f"another name; {RUN_AGAIN}"
        )
    other = cache.get("Scenario", scenario.metadata.namespace, owner["name"]) or {}
    if (other.get("status") or {}).get("phase") == "Done":
        kept = f"{kind} {name} is kept by the finished scenario {owner['name']}"
        return f"{kept}: delete that scenario; {RUN_AGAIN}"
    return (
        f"{kind} {name} is in use by the scenario {owner['name']}: two scenarios on one cluster would spoil "
        f"each other's verdict; wait until it is done, or give this one's system another name; {RUN_AGAIN}"
    )
