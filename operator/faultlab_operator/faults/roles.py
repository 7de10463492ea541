"""Resolves names, roles, labels and modes to members. Where several fit, the seed chooses. Does no I/O."""

import difflib
import math
import random
from collections.abc import Mapping
from itertools import chain
from typing import Final

from faultlab_operator.faults.contract import Members as Members
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.pods import ContainerChoice
from faultlab_operator.faults.resource import (
    LEADERSHIP_ROLES,
    ContainerSpec,
    ContainerStatus,
    FaultResource,
    FaultSpec,
    Side,
    TargetedSpec,
    TargetedStatus,
)
from faultlab_operator.faults.selectors import MAX_CONTAINERS, MAX_PORTS, TargetContainer

MAX_TARGETS: Final = 16
"""The maximum number of members in whose processes one fault can act, because an agent traces no more."""


def get_targets(fault: FaultResource) -> frozenset[str]:
    """Returns the names of the members that `choose_targets` has chosen for the fault."""
    assert isinstance(fault.status, TargetedStatus)
    return frozenset(fault.status.targets)


def choose_targets(
    spec: TargetedSpec, status: TargetedStatus, scope: Scope, max_targets: int = MAX_TARGETS
) -> None:
    """Writes the targets into the status.

    Pinned targets stay; followed ones are resolved again. Raises Refusal if they exceed `max_targets` or the
    spec's `maxAffected`.
    """
    if not status.targets or (spec.target is not None and spec.target.follow):
        targets = members_of(spec.aim(spec.target), scope.roster, random.Random(status.seed or 0))
        if len(targets) > max_targets:
            raise Refusal(
                "TooManyAffected",
                f"{len(targets)} members match, and this fault takes {max_targets} at most: "
                "narrow the target with part or mode",
            )
        status.targets = targets
    check_member_limit(spec, len(status.targets))


def choose_containers(spec: ContainerSpec, status: ContainerStatus, scope: Scope) -> None:
    """Writes the targets into the status, and the chosen container of each target that has several.

    Earlier choices stay. Raises Refusal for a container that a target does not have.
    """
    choose_targets(spec, status, scope)
    chosen = {container.pod: container for container in status.target_containers}
    for pod in status.targets:
        choice = scope.containers.get(pod)
        if choice is None or pod in chosen:
            continue
        if spec.container and spec.container not in choice.candidates:
            raise _refuse_unknown_container(pod, choice)
        if others := [name for name in choice.candidates if name != choice.name][:MAX_CONTAINERS]:
            ports = list(choice.ports[:MAX_PORTS])
            chosen[pod] = TargetContainer(pod=pod, name=choice.name, others=others, ports=ports)
    status.target_containers = [chosen[pod] for pod in status.targets if pod in chosen]


def _refuse_unknown_container(pod: str, choice: ContainerChoice) -> Refusal:
    """Returns the refusal for a missing or init container, which lists the containers to choose from."""
    problem = f"pod {pod} has no container {choice.name}"
    if choice.name in choice.init_containers:
        problem = f"{choice.name} is an init container of pod {pod}, which ends before the others start"
    return Refusal("NoSuchContainer", f"{problem}: write container: {' or '.join(choice.candidates)}")


def members_of(side: Side | None, members: Members, choose: random.Random) -> list[str]:
    """Returns the members that a side selects by name, labels or role. Without a side, it returns none.

    Raises Refusal for a name, role or `part` that no member has, and NotYet for a role that needs a leader
    while there is none.
    """
    if side is None:
        return []
    candidates = _list_candidates(side, members)
    if side.mode is None and side.role in ("any", "follower"):
        return [choose.choice(candidates)]
    if side.mode == "busiest":
        return [_choose_busiest(candidates, members, choose)]
    count = _compute_count(side, len(candidates), choose)
    if count == len(candidates):
        return candidates
    return sorted(choose.sample(candidates, count), key=candidates.index)


def list_possible_members(side: Side | None, members: Members) -> list[str]:
    """Returns all members that the side may select later, whoever leads by then. Raises Refusal."""
    if side is None:
        return []
    return list(members.names) if side.role in LEADERSHIP_ROLES else _list_candidates(side, members)


def _choose_busiest(candidates: list[str], members: Members, rng: random.Random) -> str:
    """Returns the candidate with the most traffic, or a random one if all are idle."""
    if members.by_traffic is None:
        raise Refusal("NodeCannot", "mode: busiest needs the traffic of real pods: write mode: one")
    return next((name for name in members.by_traffic if name in candidates), rng.choice(candidates))


def _compute_count(side: Side, candidates: int, rng: random.Random) -> int:
    """Returns how many of the candidates the side's mode selects: all, a fixed number, a percentage, or a
    random number up to a percentage. Raises Refusal if a percentage comes to less than one.
    """
    if side.mode in (None, "all"):
        return candidates
    value = int(side.value or 1)
    if side.mode in ("one", "fixed"):
        return min(value, candidates)
    max_count = (math.ceil if side.rounding == "up" else math.floor)(candidates * value / 100)
    if not max_count:
        raise Refusal(
            "NothingSelected",
            f"{value} % of {candidates} members is less than one: write a larger value, or mode: one",
        )
    return max_count if side.mode == "fixed-percent" else rng.randint(1, max_count)


def _list_candidates(side: Side, members: Members) -> list[str]:
    """Returns the members that match the side's names, labels or role, before its mode narrows them.

    Raises Refusal for an unknown member or role, and NotYet while a needed leader is missing.
    """
    if side.members is not None:
        unknown = sorted(set(side.members) - set(members.names))
        if unknown:
            similar = difflib.get_close_matches(unknown[0], members.names, cutoff=0.8)
            guess = f"; did you mean {similar[0]}?" if len(similar) == len(unknown) == 1 else ""
            raise Refusal(
                "UnknownMember",
                f"{', '.join(unknown)} is not a member: write one of {', '.join(members.names)}{guess}",
            )
        return list(dict.fromkeys(side.members))
    if side.labels is not None:
        return _match_labels(side.labels, members)
    if side.role not in LEADERSHIP_ROLES:
        return _match_role(side, members)
    if any(place.leads for place in members.places.values()):
        return _match_leadership(side, members)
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
    if not followers:
        raise Refusal(
            "NoSuchRole", f"{members.leader} is the only member and has no followers: write role: leader"
        )
    return followers


def _match_labels(selector: Mapping[str, str], members: Members) -> list[str]:
    """Returns the members that have all the selector's labels. Raises Refusal if there are none."""
    found = [name for name in members.names if selector.items() <= members.labels.get(name, {}).items()]
    if found:
        return found
    all_pairs: set[tuple[str, str]] = set()
    for labels in members.labels.values():
        all_pairs.update(labels.items())
    pairs = sorted(all_pairs)
    known = [pair for pair in pairs if pair[0] in selector] or pairs
    advice = ", ".join(f"{key}: {value}" for key, value in known[:MAX_TARGETS])
    raise Refusal(
        "NothingSelected",
        f"no member has the labels {', '.join(f'{key}: {value}' for key, value in selector.items())}; "
        + (f"the members have {advice}" if advice else "write role or members"),
    )


def _match_role(side: Side, members: Members) -> list[str]:
    """Returns the members in `side.part` that have the side's role, or all of them for the role `any`.

    Raises Refusal for an unknown part, or if no member has the role.
    """
    places = members.places
    parts = dict.fromkeys(place.part for place in places.values() if place.part is not None)
    if side.part is not None and side.part not in parts:
        known = f"write one of {', '.join(parts)}" if parts else "this system has none, leave part out"
        raise Refusal("NoSuchPart", f"there is no part {side.part}: {known}")
    in_part = list(members.names)
    if side.part is not None:
        in_part = [name for name in in_part if name in places and places[name].part == side.part]
    if side.role == "any":
        return in_part
    roles_of = {name: (places[name].role, *places[name].further_roles) for name in in_part if name in places}
    with_role = [name for name in roles_of if side.role in roles_of[name]]
    if not with_role:
        roles = dict.fromkeys(chain.from_iterable(roles_of.values()))
        known = ", ".join([*roles, "any"] if roles else [*LEADERSHIP_ROLES, "any"])
        raise Refusal("NoSuchRole", f"no member has role {side.role}: write one of {known}")
    return with_role


def _match_leadership(side: Side, members: Members) -> list[str]:
    """Returns the leaders or the followers in a system in which each `part` has a leader of its own. Without
    a mode, the role leader gives only one member, the system's leader if possible.

    Raises NotYet while nobody leads, and Refusal if followers are requested and there are none.
    """
    in_part = _match_role(side.model_copy(update={"role": "any"}), members)
    leaders = [name for name in in_part if name in members.places and members.places[name].leads]
    where = side.part or "the system"
    if not leaders:
        raise NotYet("NoLeader", f"role {side.role} cannot be resolved: nobody leads {where} at the moment")
    if side.role != "leader":
        if followers := [name for name in in_part if name in members.places and name not in leaders]:
            return followers
        raise Refusal("NoSuchRole", f"{where} has no followers: write role: leader")
    if side.mode is not None:
        return leaders
    return [members.leader if members.leader in leaders else leaders[0]]


def check_member_limit(spec: FaultSpec, affected: int) -> None:
    """Raises Refusal where more members would be affected than `maxAffected` allows."""
    if spec.max_affected is not None and affected > spec.max_affected:
        raise Refusal(
            "TooManyAffected",
            f"{affected} members would be affected and maxAffected allows {spec.max_affected}: write "
            f"maxAffected: {affected}, or choose fewer",
        )
