"""A run as a lesson needs it, whether it was simulated, recorded or has just ended on real processes."""

from typing import Final, Literal

import msgspec

from faultlab_course.mechanism import Panel, RunDocument
from faultlab_course.mechanism import Tone as Tone

Value = bool | int | float | str
"""The value of a fact or a setting."""
MAX_SEED: Final = 2**32 - 1


class Member(RunDocument, frozen=True, kw_only=True):
    """A member or a client, as it is after a step."""

    name: str
    role: str = ""
    """The role in the protocol's own word, such as `leader` or `acceptor`. Clients have the role `client`."""
    caption: str = ""
    """What matters of its state, in at most 16 characters: `term 3`, `x = 7`."""
    tone: Tone = "plain"
    state: Literal["up", "paused", "down"] = "up"


class Message(RunDocument, frozen=True, kw_only=True):
    """A message that a step shows as an arrow."""

    source: str
    target: str
    label: str = ""
    lost: bool = False


class Step(RunDocument, frozen=True, kw_only=True):
    """One step of a run. It contains the whole state, so a student can step back as well as forward."""

    at_ms: float
    text: str
    """What happens, in one sentence that does not explain it."""
    members: tuple[Member, ...]
    messages: tuple[Message, ...] = ()
    cut: tuple[tuple[str, str], ...] = ()
    """The links that carry nothing, each as source and target."""
    slow: tuple[Message, ...] = ()
    """The links that a fault has slowed down, each with a label that says how."""
    state: tuple[Panel, ...] = ()
    """What the members know after the step. Empty if not recorded."""
    routine: bool = False
    """Whether this happens all the time, like a heartbeat, so that a player may fold it."""


class Series(RunDocument, frozen=True, kw_only=True):
    """A quantity over the run's time, such as the acknowledged writes a second."""

    title: str
    points: tuple[tuple[float, float], ...]
    """The points as (milliseconds, value)."""


class Run(RunDocument, frozen=True, kw_only=True):
    """What a lesson shows, and the facts from which it computes which answers are right."""

    origin: Literal["simulated", "recorded", "live"]
    settings: dict[str, Value]
    """The values of the lesson's settings."""
    facts: dict[str, Value]
    steps: tuple[Step, ...]
    series: tuple[Series, ...] = ()
    seed: int | None = None
    hash: str = ""
    """The simulator's hash of all events."""
    programs: dict[str, str] = msgspec.field(default_factory=dict)
    """The real servers of each system, with their versions, by the system's name."""
    command: str = ""
    """The command that runs the same experiment on real processes."""


def format_setting_value(value: Value) -> str:
    """Formats a setting's value as it is written on a command line and in a link."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return str(value).removesuffix(".0") if isinstance(value, float) else str(value)
