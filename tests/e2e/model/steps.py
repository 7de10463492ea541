"""Draws a sequence of steps from a seed. Pure."""

import random
from enum import StrEnum
from typing import NamedTuple

from tests.e2e.model.systems import Desired, System

DEFAULT_LENGTH = 4
USERS = (3, 4)


class Action(StrEnum):
    EDIT = "edit"
    KILL_CONTAINER = "kill a container"
    DELETE_POD = "delete a pod"
    DELETE_VOLUME = "delete a volume"
    DELETE_CHILD = "delete another child"
    RECREATE = "delete and create again"
    RESTART_WORLD = "restart the world"


WEIGHTS = {
    Action.EDIT: 4,
    Action.KILL_CONTAINER: 3,
    Action.DELETE_POD: 3,
    Action.DELETE_VOLUME: 1,
    Action.DELETE_CHILD: 4,
    Action.RECREATE: 2,
    Action.RESTART_WORLD: 2,
}


class Step(NamedTuple):
    action: Action
    desired: Desired
    """What is applied once the step has been taken."""
    pick: int
    """Chooses the target: an index, modulo their number, into the sorted candidates that exist by then."""
    crash_after: int | None
    """The operator crashes after so many writes from the step's start. None leaves it alone."""
    pause_s: float | None
    """The time until the next step. None waits until the system has recovered."""
    mistyped: str | None
    """A field whose image is mistyped at first, and corrected once a pod has failed to start."""


class Sequence(NamedTuple):
    first: Desired
    steps: list[Step]


def draw_sequence(system: System, seed: int, length: int = DEFAULT_LENGTH) -> Sequence:
    """Returns the seed's sequence. A shorter sequence of the same seed is a prefix of a longer one."""
    rng = random.Random(f"{system.kind} {seed}")
    first = Desired(rng.randrange(len(system.specs)), USERS[0])
    desired = first
    steps = []
    for _ in range(length):
        (action,) = rng.choices(list(WEIGHTS), list(WEIGHTS.values()))
        if action == Action.EDIT:
            desired = _draw_edit(rng, system, desired)
        elif action == Action.RECREATE:
            desired = desired._replace(spec=rng.randrange(len(system.specs)))
        crash_after = rng.randrange(8) if rng.random() < 0.4 else None
        pause_s = rng.choice((0.0, 0.3, 1.0, 2.0, None))
        pick = rng.randrange(1000)
        mistyped = None
        if action in (Action.EDIT, Action.RECREATE) and system.image_fields and pick >= 600:
            mistyped = system.image_fields[pick % len(system.image_fields)]
        steps.append(Step(action, desired, pick, crash_after, pause_s, mistyped))
    return Sequence(first, steps)


def _draw_edit(rng: random.Random, system: System, desired: Desired) -> Desired:
    """Returns what one valid edit, of the system or of its load, makes of `desired`."""
    edits = []
    if system.editable:
        edits += [desired._replace(spec=spec) for spec in range(len(system.specs))]
    if system.mix is not None:
        edits += [desired._replace(users=users) for users in USERS]
    return rng.choice([edit for edit in edits if edit != desired])
