"""A LockComparison as the subject of a search. Pure.

A fault at a random moment rarely meets a holder, so each experiment pauses the holder just before its write.
Either the pause outlasts the lease, or the servers get a reason to forget the lock while the lease is valid.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab_operator.faults.shapes import SHAPES, Aim, Step
from faultlab_operator.systems.locks import MUTUAL_EXCLUSION, STALE_WRITES_REFUSED
from faultlab_operator.systems.locks.members import HOLDER, get_locker_names, list_server_names
from faultlab_operator.systems.locks.resource import Backend, LockComparisonSpec
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.find.experiments import Experiment, Explanation, Shape
from faultlab_search.find.observations import Observation
from faultlab_search.find.subject import Subject
from faultlab_search.find.timelines import build_timeline

_RULE: Final = "Only one client at a time may act under a lock."
PAUSED_HOLDER: Final = Shape(
    "pausedHolder",
    explanation=Explanation(
        _RULE, "Use a lock that gives fencing tokens, and let the resource refuse an older token."
    ),
)
CLOCK_JUMP: Final = Shape(
    "clockJump",
    explanation=Explanation(_RULE, "Use a lock with a monotonic clock and fencing tokens, such as etcd's."),
)
FORGETFUL_RESTART: Final = Shape(
    "forgetfulRestart",
    explanation=Explanation(
        _RULE, "Sync each lock to disk, or keep a restarted server out of service for a lease."
    ),
)

TURN_S: Final = 4
"""The time allowed for a client to get a lock that others compete for."""
NEXT_HOLDER_WAIT_S: Final = 15
"""How much longer a pause may last on a busy machine, until another client has the lock."""
VALID_SHARE: Final = 0.75
"""The share of the lease for which a holder is paused if its write must still be in time."""


class Locks(Subject):
    """A LockComparison, which has clients of its own."""

    has_load = False

    def list_experiments(self, control: Observation | None, rule: DataRule) -> Iterator[Experiment]:
        del control, rule  # The spec says all.
        name = self.load["system"]["name"]
        spec = LockComparisonSpec.model_validate(self.system)
        backends = sorted(spec.backends, key=lambda backend: backend.type != "redlock")
        yield from (_build_paused_holder(name, spec, backend) for backend in backends)
        for shape in (CLOCK_JUMP, FORGETFUL_RESTART):
            yield from (_build_server_fault(shape, name, spec, backend) for backend in backends)

    def list_data_checks(self) -> Sequence[str]:
        # The judge checks the other invariants unasked. A named one must be tested by each run.
        return (MUTUAL_EXCLUSION,)

    def describe_load(self, place: str) -> str:
        return f"The clients of {place} are the load."


def _pause_before_write(holder: str, spec: LockComparisonSpec, **fields: str) -> Step:
    """Returns a pause of the holder that lasts long enough for its next turn and a whole lease."""
    own_s = spec.holder.after.seconds + spec.holder.rest.seconds + spec.holder.work_per_hold.seconds
    turn_s = TURN_S + own_s + spec.clients * spec.work_per_hold.seconds
    fault = {"target": {"members": [holder]}, "action": "pause", "when": "beforeWrite", **fields}
    return Step("ProcessFault", fault, round(turn_s + spec.lease.seconds))


def _build_paused_holder(name: str, spec: LockComparisonSpec, backend: Backend) -> Experiment:
    """Returns the experiment in which the holder writes after another client has taken the lock."""
    holder = get_locker_names(name, backend)[HOLDER]
    return Experiment(
        PAUSED_HOLDER,
        backend.name,
        f"Pause the holder of {backend.name} before its write, for longer than its lease",
        build_timeline([_pause_before_write(holder, spec, waitForNextHolder=f"{NEXT_HOLDER_WAIT_S}s")]),
        bounds=[{"check": STALE_WRITES_REFUSED, "of": backend.name}],
        wait_s=NEXT_HOLDER_WAIT_S,
    )


def _build_server_fault(shape: Shape, name: str, spec: LockComparisonSpec, backend: Backend) -> Experiment:
    """Returns the experiment that hits the servers on which a valid lease rests."""
    holder = get_locker_names(name, backend)[HOLDER]
    servers = list(list_server_names(name, backend))
    pause = _pause_before_write(holder, spec, restartAfter=f"{round(VALID_SHARE * spec.lease.ms)}ms")
    steps = []
    phrase = f"{'every' if len(servers) > 1 else 'the'} server of {backend.name}"
    condition = "while a client holds the lock"
    if backend.type == "redlock" and len(servers) > 1:
        # Keys that the holder set before the cut need a lease to expire.
        pause = pause._replace(at_s=spec.lease.seconds + 0.5)
        majority = len(servers) // 2 + 1
        aim = Aim({"members": [holder]}, pause.at_s + pause.duration_s, {"members": servers[majority:]})
        steps += SHAPES["partition"].build(aim)
        servers = servers[:1]
        phrase = "one server of redlock"
        condition += " on a bare majority"
    if shape is CLOCK_JUMP:
        (fault,) = SHAPES["clock"].build(Aim({"members": servers}, 2))
        title = f"Move the clock of {phrase} an hour ahead, {condition}"
    else:
        (fault,) = SHAPES["kill"].build(Aim({"members": servers}, 0.2))
        title = f"Restart {phrase}, {condition}"
    # A fault waits until the earlier ones have taken effect, so this one follows the pause at once.
    steps += [pause, fault._replace(at_s=pause.at_s + 0.01)]
    return Experiment(shape, backend.name, title, build_timeline(steps), frozenset(range(len(steps) - 1)))
