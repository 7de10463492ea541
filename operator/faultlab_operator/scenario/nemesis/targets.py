"""Chooses the members that the nemesis's faults hit. Pure."""

import random
from typing import Any, Final

from faultlab_operator.core.cache import Object
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.selectors import MAX_NAMED_MEMBERS
from faultlab_operator.faults.shapes import Aim
from faultlab_operator.scenario.nemesis.plan import DrawnFault
from faultlab_operator.scenario.nemesis.spec import Nemesis, TargetName, list_nemesis_faults, outline_steps
from faultlab_operator.systems import SYSTEMS

MAX_MINORITY: Final = 8
SAME_MEMBERS_SHARE: Final = 0.5
"""How often an overlapping fault hits the members of the first one, if it may also hit others."""


def _list_members(system: Object) -> tuple[str, ...]:
    return SYSTEMS[system["kind"]].topology.members(system)


def count_minority(system: Object) -> int:
    """Returns how many members may fail at once: a minority of the system's smallest group or voters."""
    kind = SYSTEMS[system["kind"]]
    spec = system.get("spec") or {}
    members = kind.topology.members(system)
    group_size = kind.topology.smallest_group(spec) or len(kind.topology.voters(members, spec) or members)
    return max(0, (group_size - 1) // 2)


def find_target_errors(nemesis: Nemesis, system: Object) -> list[str]:
    """Returns the reasons why the nemesis cannot act on the system, whose members may not be known yet."""
    kind = SYSTEMS[system["kind"]]
    name = f"{system['kind']} {system['metadata']['name']}"
    drawable = list_nemesis_faults()
    members = kind.topology.members(system)
    shapes = [drawable[fault] for fault in dict.fromkeys(nemesis.faults)]
    errors = [
        f"nemesis: {shape.name} corrupts stored data, and {name} is not known to checksum all of it: leave "
        "it out"
        for shape in shapes
        if shape.needs_checksums and not kind.topology.checksums
    ]
    if not members:
        return errors
    if not (targets := _list_possible_targets(nemesis, system)):
        errors.append(
            f"nemesis: {name} has no minority that may fail: give it at least three replicas, or write "
            "targets: [majority]"
        )
    elif not count_minority(system):
        errors += [
            f"nemesis: {shape.name} only hits a minority, and {name} has none that may fail: leave it out"
            for shape in shapes
            if shape.needs_minority
        ]
    for target, count in (("majority", len(members) // 2 + 1), ("all", len(members))):
        if target in targets and count > MAX_NAMED_MEMBERS:
            errors.append(
                f"nemesis.targets: {target} would be {count} members of {name}, and a drawn fault hits at "
                f"most {MAX_NAMED_MEMBERS}: leave it out"
            )
    if nemesis.overlap and len(members) == 1:
        errors.append(f"nemesis.overlap needs two members or more, and {name} has one: leave it out")
    return errors


def find_faults_without_links(nemesis: Nemesis, system: Object) -> dict[str, str]:
    """Returns why each fault on links is impossible, by its name, if the system has a single member."""
    if len(_list_members(system)) != 1:
        return {}
    drawable = list_nemesis_faults()
    reasons: dict[str, str] = {}
    for name in nemesis.faults:
        if any(FAULTS[step.kind].probes_links for step in outline_steps(drawable[name])):
            reasons[name] = f"{system['metadata']['name']} has one member, and so no links between members"
    return reasons


def draw_spec(nemesis: Nemesis, drawn: DrawnFault, system: Object) -> dict[str, Any]:
    """Draws the fault's targets and parameters, and returns them as a spec without a selector."""
    rng = random.Random(drawn.seed)
    targets = _draw_members(nemesis, drawn, system, rng)
    is_minority = 2 * len(targets) < len(_list_members(system))
    aim = Aim({"members": targets}, drawn.duration_ms / 1000, is_minority=is_minority, rng=rng)
    step = list_nemesis_faults()[drawn.name].build(aim)[drawn.step]
    return {**step.spec, "duration": f"{drawn.duration_ms}ms", "seed": drawn.seed}


def _list_possible_targets(nemesis: Nemesis, system: Object) -> list[TargetName]:
    """Returns the nemesis's `targets`, without `minority` if the system has none."""
    targets: list[TargetName] = nemesis.targets or ["minority"]
    return [target for target in targets if target != "minority" or count_minority(system)]


def _draw_members(nemesis: Nemesis, drawn: DrawnFault, system: Object, rng: random.Random) -> list[str]:
    """Draws the members that the fault hits. `rng` is new, and has the fault's seed."""
    shape = list_nemesis_faults()[drawn.name]
    members = _list_members(system)
    if (first := drawn.follows) is not None:
        first_members = _draw_members(nemesis, first, system, random.Random(first.seed))
        if first.spares_a_member:
            members = tuple(member for member in members if member not in first_members)
        elif drawn.step or not nemesis.allows_majority or rng.random() < SAME_MEMBERS_SHARE:
            return first_members[: count_minority(system)] if shape.needs_minority else first_members
    if shape.needs_checksums:
        # Corruption outlasts its fault unnoticed, so it must not add up to a majority over the run.
        members = members[: count_minority(system)]
    count = _draw_count(nemesis, system, rng, needs_minority=shape.needs_minority)
    total = len(_list_members(system))
    return rng.sample(members, min(count, len(members), total - drawn.spares_a_member))


def _draw_count(nemesis: Nemesis, system: Object, rng: random.Random, *, needs_minority: bool) -> int:
    """Draws an entry of the nemesis's `targets`, and returns for how many members it stands."""
    targets = _list_possible_targets(nemesis, system)
    # A choice from one entry also uses up random numbers, which would change what released seeds draw.
    target = targets[0] if len(targets) == 1 else rng.choice(targets)
    if target == "one":
        return 1
    if target == "minority" or needs_minority:
        return rng.randint(1, min(count_minority(system), MAX_MINORITY))
    total = len(_list_members(system))
    return total if target == "all" else total // 2 + 1
