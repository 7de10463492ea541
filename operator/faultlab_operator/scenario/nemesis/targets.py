"""Aims the nemesis's faults so that the system is expected to survive them. Pure."""

import random
from typing import Any

from faultlab_operator.core.cache import Object
from faultlab_operator.scenario.nemesis.plan import DrawnFault
from faultlab_operator.scenario.nemesis.spec import Nemesis, list_nemesis_faults
from faultlab_operator.systems import SYSTEMS


def count_minority(system: Object) -> int:
    """Returns how many members may fail at once: a minority of the system's smallest group or voters."""
    kind, spec = SYSTEMS[system["kind"]], system.get("spec") or {}
    members = kind.topology.members(system)
    group_size = kind.topology.smallest_group(spec) or len(kind.topology.voters(members, spec) or members)
    return max(0, (group_size - 1) // 2)


def find_target_errors(nemesis: Nemesis, system: Object) -> list[str]:
    """Returns the reasons why the nemesis cannot act on the system, whose members may not be known yet."""
    kind, name = SYSTEMS[system["kind"]], f"{system['kind']} {system['metadata']['name']}"
    errors = [
        f"nemesis: {fault} corrupts stored data, and {name} is not known to checksum all of it: leave it out"
        for fault in dict.fromkeys(nemesis.faults)
        if list_nemesis_faults()[fault][1].needs_checksums and not kind.topology.checksums
    ]
    if kind.topology.members(system) and not count_minority(system):
        errors.append(f"nemesis: {name} has no minority that may fail: give it at least three replicas")
    return errors


def draw_spec(drawn: DrawnFault, system: Object) -> dict[str, Any]:
    """Draws the fault's parameters and at most a minority of targets, as a spec without a selector."""
    fault, rng = list_nemesis_faults()[drawn.name][1], random.Random(drawn.seed)
    members, minority = SYSTEMS[system["kind"]].topology.members(system), count_minority(system)
    # Corruption outlasts its fault unnoticed, so it must not add up to a majority over the run.
    candidates = members[:minority] if fault.needs_checksums else members
    targets = rng.sample(candidates, rng.randint(1, min(minority, 8)))
    return {**fault.spec(targets, rng), "duration": f"{drawn.duration_ms}ms", "seed": drawn.seed}
