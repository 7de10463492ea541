"""Decides what becomes of a Schedule whose rounds last until the next one is due.

The lab skips a time that falls into a round, and Chaos Mesh does not. With `concurrencyPolicy: Allow` it
begins the next round beside the last. With `Forbid` it begins the missed round as soon as the last is over,
unless `startingDeadlineSeconds` has passed.
"""

import enum
from dataclasses import dataclass

from faultlab_cli.convert.cron import compute_interval_range_ms
from faultlab_cli.convert.draft import NoEquivalent, format_ms
from faultlab_cli.witness.manifests import Experiment


@dataclass(frozen=True)
class Schedule:
    """When an experiment runs."""

    times: str
    """The times, in the syntax of a fault's `schedule`."""
    allows_overlap: bool = False
    has_starting_deadline: bool = False


class Rounds(enum.Enum):
    """How the lab carries out a Schedule."""

    ON_SCHEDULE = enum.auto()
    BACK_TO_BACK = enum.auto()
    UNBROKEN = enum.auto()
    """The rounds become one continuous fault."""


def choose_rounds(schedule: Schedule, experiment: Experiment, duration_ms: float, notes: list[str]) -> Rounds:
    """Chooses how the lab carries out rounds of this duration so that they keep their meaning.

    Appends the differences to `notes`. Raises NoEquivalent if there is no such way.
    """
    shortest_ms, longest_ms = compute_interval_range_ms(schedule.times)
    if experiment.kills or duration_ms < shortest_ms:  # In Chaos Mesh, a kill is over at once.
        return Rounds.ON_SCHEDULE
    advice = f"write a duration below {format_ms(shortest_ms)}"
    if duration_ms < longest_ms:
        raise NoEquivalent(f"only some of its rounds last until the next, which the lab would skip: {advice}")
    spec = experiment.spec
    if not schedule.allows_overlap:
        if not spec.duration:
            notes.append("its first round has no end, so it becomes one fault")
            return Rounds.UNBROKEN
        if schedule.has_starting_deadline:
            raise NoEquivalent(
                "its rounds last until the next, and startingDeadlineSeconds decides which of them Chaos "
                f"Mesh skips: leave it out, or {advice}"
            )
    else:
        overlaps = duration_ms > shortest_ms
        if overlaps and experiment.kind == "StressChaos":
            raise NoEquivalent(f"its rounds overlap and add up, and those of a fault cannot: {advice}")
        if spec.mode == "all" and (spec.target is None or spec.target.mode == "all"):
            notes.append(
                "its rounds leave no gap, so it becomes one unbroken fault, whose effect does not add up "
                "where they overlap"
            )
            return Rounds.UNBROKEN
        if overlaps:
            raise NoEquivalent(
                "its rounds overlap and choose their own pods, and those of a fault cannot overlap: write "
                f"mode: all or concurrencyPolicy: Forbid, or {advice}"
            )
    notes.append("its rounds last until the next is due, so each begins as soon as the last has healed")
    return Rounds.BACK_TO_BACK
