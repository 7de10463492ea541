"""The catalogue of fault shapes that the nemesis draws from, and that `try` and `find` build on. Pure.

A shape is one fault, or a few that belong together, without a target or a length. `Shape.build` adds both.
`SHAPES` has the shapes defined here, and `collect_declared_shapes` returns those that kinds of fault add.
"""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, NamedTuple

from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import NemesisFault

Spec = dict[str, Any]

QUICK_RESTART: Final = "500ms"
"""Shorter than the usual failure detector, so that a killed member returns before it is missed."""
UNSYNCED_S: Final = 4
"""How long writes pile up before a power failure."""
SECOND_FAULT_DELAY_S: Final = 3
"""How long a partition lasts before its member is killed."""
CATCH_UP_S: Final = 6
"""The time between the heal of a partition and the kill of its member."""


@dataclass(frozen=True)
class Aim:
    """What a shape is applied to."""

    target: Mapping[str, Any]
    """A fault's `target`. For a link, it is the side that is called."""
    duration_s: float
    caller: Mapping[str, Any] | None = None
    """The other side of a link. Without it, a network fault affects all links of the target."""
    container: str | None = None
    data_path: str | None = None
    """The folder with the target's data; all files by default."""
    is_minority: bool = False
    """Whether the target names a minority of the members. A partition then leaves them connected to each
    other."""
    rng: random.Random | None = None
    """Draws the fault's parameters, such as the length of a delay. Without it, they have fixed values."""


class Step(NamedTuple):
    """One fault of a shape."""

    kind: str
    spec: Spec
    """The fault's spec without its duration."""
    duration_s: float
    at_s: float = 0
    """The time since the shape's first fault."""
    follows_first: bool = False
    """Whether the fault must hit the members that the shape's first fault hit, whatever their role is by
    then."""
    only_prepares: bool = False
    """Whether the fault has no effect without the next one."""

    def to_manifest(self) -> Spec:
        """Returns the `fault` of an entry of a Scenario's timeline."""
        return {"kind": self.kind, "spec": {**self.spec, "duration": f"{self.duration_s:g}s"}}


@dataclass(frozen=True, eq=False)
class Shape:
    """An entry of the catalogue, with what it needs of its target."""

    name: str
    title: str
    """An imperative sentence without a full stop, in which `{}` stands for the target."""
    build: Callable[[Aim], list[Step]]
    needs_checksums: bool = False
    """Whether it corrupts stored data, which only a store with checksums can be expected to survive."""
    needs_minority: bool = False
    """Whether the target must be a minority of the members."""
    needs_healthy_start: bool = False
    """Whether it may stay unproven if it begins during another fault, as a disk fault without writes does."""


def _target_container(aim: Aim) -> Spec:
    """Returns the fields `target` and `container` of a fault that acts in a container."""
    return {"target": dict(aim.target), **({"container": aim.container} if aim.container else {})}


def _build_partition(aim: Aim) -> list[Step]:
    topology: Spec = {"type": "isolate", "with": dict(aim.target)}
    if aim.caller:
        topology["towards"] = dict(aim.caller)
    elif aim.is_minority:
        topology |= {"type": "minority", "size": len(aim.target["members"]), "direction": "both"}
    return [Step("NetworkPartition", {"topology": topology}, aim.duration_s)]


def _build_one_way_partition(aim: Aim) -> list[Step]:
    (partition,) = _build_partition(aim)
    partition.spec["topology"]["direction"] = aim.rng.choice(("in", "out")) if aim.rng else "out"
    return [partition]


def _build_flapping_partition(aim: Aim) -> list[Step]:
    (partition,) = _build_partition(aim)
    partition.spec["flapping"] = {}
    return [partition]


def _build_pause(aim: Aim) -> list[Step]:
    return [Step("ProcessFault", {**_target_container(aim), "action": "pause"}, aim.duration_s)]


def _build_kill(aim: Aim) -> list[Step]:
    return [Step("ProcessFault", {**_target_container(aim), "action": "kill"}, aim.duration_s)]


def _build_kill_and_restart(aim: Aim) -> list[Step]:
    spec = {**_target_container(aim), "action": "kill", "restartAfter": QUICK_RESTART}
    return [Step("ProcessFault", spec, aim.duration_s)]


def _build_power_failure(aim: Aim) -> list[Step]:
    spec = {**_target_container(aim), "action": {"loseUnsynced": True}}
    if aim.data_path:
        spec["path"] = aim.data_path
    (kill,) = _build_kill_and_restart(aim)
    return [
        Step("DiskFault", spec, UNSYNCED_S + aim.duration_s, only_prepares=True),
        kill._replace(at_s=UNSYNCED_S, follows_first=True),
    ]


def _build_kill_during_partition(aim: Aim) -> list[Step]:
    (partition,) = _build_partition(aim)
    (kill,) = _build_kill_and_restart(aim)
    return [
        partition._replace(duration_s=SECOND_FAULT_DELAY_S + aim.duration_s),
        kill._replace(at_s=SECOND_FAULT_DELAY_S, follows_first=True),
    ]


def _build_kill_after_partition(aim: Aim) -> list[Step]:
    (kill,) = _build_kill_and_restart(aim)
    return [*_build_partition(aim), kill._replace(at_s=aim.duration_s + CATCH_UP_S, follows_first=True)]


def _build_clock_jump(aim: Aim) -> list[Step]:
    # The heal sets the clock back, so one fault tests both directions.
    jump = aim.rng.choice(("-1h", "-5s", "5s", "1h")) if aim.rng else "1h"
    return [Step("ClockFault", {**_target_container(aim), "jump": jump}, aim.duration_s)]


def _build_cpu_starvation(aim: Aim) -> list[Step]:
    percent = aim.rng.randint(30, 80) if aim.rng else 70
    return [Step("StressFault", {**_target_container(aim), "cpu": {"percent": percent}}, aim.duration_s)]


def build_network_fault(aim: Aim, **effect: Any) -> list[Step]:
    """Returns a NetworkFault with the effect, on one link or on all links of the target."""
    links = {"between": [dict(aim.target), dict(aim.caller)]} if aim.caller else {"of": dict(aim.target)}
    return [Step("NetworkFault", {**links, **effect}, aim.duration_s)]


def _build_delay(aim: Aim) -> list[Step]:
    delays = ({"time": "20ms"}, {"time": "50ms", "jitter": "20ms"}, {"time": "200ms"})
    return build_network_fault(aim, delay=aim.rng.choice(delays) if aim.rng else {"time": "50ms"})


def _build_reset(aim: Aim) -> list[Step]:
    reset: Spec = {"percent": aim.rng.choice(("1", "10"))} if aim.rng else {"idle": True}
    return build_network_fault(aim, reset=reset)


_DECLARED: Final = (
    Shape("partition", "Cut off {}", _build_partition),
    Shape("oneWay", "Cut off {} in one direction", _build_one_way_partition),
    Shape("flapping", "Cut off {} again and again", _build_flapping_partition),
    Shape("pause", "Pause {}", _build_pause),
    Shape("kill", "Kill {}", _build_kill),
    Shape("killAndRestart", "Kill {} and restart it at once", _build_kill_and_restart),
    Shape("powerFailure", "Cut the power of {}", _build_power_failure),
    Shape("killDuringPartition", "Cut off {}, and kill it meanwhile", _build_kill_during_partition),
    Shape("killAfterPartition", "Cut off {}, and kill it after the heal", _build_kill_after_partition),
    Shape("clock", "Move the clock of {} an hour ahead, and back", _build_clock_jump),
    Shape("cpu", "Take 70 % of the CPU time from {}", _build_cpu_starvation),
    Shape("delay", "Slow {} by 50 ms each way", _build_delay),
    Shape("reset", "Reset the connections of {}", _build_reset),
)
SHAPES: Final[Mapping[str, Shape]] = {shape.name: shape for shape in _DECLARED}


def collect_declared_shapes() -> dict[str, Shape]:
    """Returns a shape for each fault in a kind's `nemesis`, by name. Its target must name `members`."""
    shapes: dict[str, Shape] = {}
    for kind_name, kind in FAULTS.items():
        for fault in kind.nemesis:
            shapes[fault.name] = Shape(
                fault.name,
                f"Apply {fault.name} to {{}}",
                partial(_build_declared_fault, kind_name, fault),
                needs_checksums=fault.needs_checksums,
                needs_minority=fault.needs_minority or fault.needs_checksums,
                # Probes bring their own traffic. Any other proof may depend on the member's work.
                needs_healthy_start=not kind.probes_links,
            )
    return shapes


def _build_declared_fault(kind: str, fault: NemesisFault, aim: Aim) -> list[Step]:
    spec = fault.spec(list(aim.target["members"]), aim.rng or random.Random(0))
    return [Step(kind, dict(spec), aim.duration_s)]


def is_graceful_replacement(fault: Any) -> bool:
    """Returns whether an unvalidated fault replaces pods, and gives them time to finish their requests."""
    match fault:
        case {"kind": "PodFault", "spec": {"gracePeriod": str(period)}}:
            return bool(period.strip("0.hms"))
        case {"kind": "PodFault"}:
            return True
    return False
