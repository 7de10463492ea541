"""Which members have a role at this moment. Pure: where several fit, the given chance chooses."""

import random
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.resource import LED, FaultSpec, Side
from faultlab_operator.systems.contract import Place

MOST: Final = 16
"""The most members that a fault's status can list."""


@dataclass(frozen=True)
class Members:
    """A system's members in order, and who leads them as far as is known."""

    names: tuple[str, ...]
    leader: str | None
    places: Mapping[str, Place] = field(default_factory=dict)
    """Each member's role and part; see `System.places`."""


def members_of(side: Side | None, members: Members, choose: random.Random) -> list[str]:
    """The members that a side names, or that have its role; none where there is no side.

    Raises Refusal for a name that no member has, or a role or part, and NotYet for a role while nobody leads.
    """
    if side is None:
        return []
    if side.members is not None:
        unknown = sorted(set(side.members) - set(members.names))
        if unknown:
            raise Refusal(
                "UnknownMember",
                f"{', '.join(unknown)} is not a member: write one of {', '.join(members.names)}",
            )
        return list(dict.fromkeys(side.members))
    if side.role not in LED:
        fitting = _placed(side, members)
        return [choose.choice(fitting)] if side.role == "any" else fitting
    if side.part is not None:
        raise Refusal(
            "NoSuchRole",
            f"role {side.role} applies to the whole system: leave part out, or write members",
        )
    if members.leader is None:
        raise NotYet("NoLeader", f"role {side.role} cannot be resolved: no member leads at the moment")
    followers = [name for name in members.names if name != members.leader]
    if side.role == "leader":
        return [members.leader]
    return followers if side.role == "followers" else [choose.choice(followers)]


def _placed(side: Side, members: Members) -> list[str]:
    """Returns the members in the side's part that have its role, or any role if it names none."""
    places = members.places
    parts = dict.fromkeys(place.part for place in places.values() if place.part is not None)
    if side.part is not None and side.part not in parts:
        known = f"write one of {', '.join(parts)}" if parts else "this system has none, leave part out"
        raise Refusal("NoSuchPart", f"there is no part {side.part}: {known}")
    inside = list(members.names)
    if side.part is not None:
        inside = [name for name in inside if name in places and places[name].part == side.part]
    if side.role == "any":
        return inside
    fitting = [name for name in inside if name in places and places[name].role == side.role]
    if not fitting:
        roles = dict.fromkeys(places[name].role for name in inside if name in places)
        known = ", ".join([*roles, "any"] if roles else [*LED, "any"])
        raise Refusal("NoSuchRole", f"no member has role {side.role}: write one of {known}")
    if len(fitting) > MOST:
        raise Refusal(
            "TooManyAffected",
            f"{len(fitting)} members have role {side.role}, and a fault takes {MOST} at most: write part: "
            f"NAME with it, one of {', '.join(parts)}",
        )
    return fitting


def check_member_limit(spec: FaultSpec, affected: int) -> None:
    """Raises Refusal where more members would be affected than `maxAffected` allows."""
    if spec.max_affected is not None and affected > spec.max_affected:
        raise Refusal(
            "TooManyAffected",
            f"{affected} members would be affected and maxAffected allows {spec.max_affected}: write "
            f"maxAffected: {affected}, or choose fewer",
        )
