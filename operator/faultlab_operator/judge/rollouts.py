"""Finds the rollouts of a scenario's changes to its own workloads in the run's events. Pure."""

from collections.abc import Iterable
from typing import NamedTuple

from faultlab.contract.run import RunEvent
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.runs.record import ROLLOUT_COMPLETED, ROLLOUT_STARTED


class Rollout(NamedTuple):
    """One change to a Deployment or StatefulSet, on the history's clock."""

    clause: str
    """What was done, as in `the Deployment web was scaled to 3 replicas`."""
    start_ns: int
    end_ns: int | None
    """When the workload next matched its spec. None if it never did."""

    def describe(self) -> str:
        """Returns two sentences: what was changed, and how long the rollout took."""
        ending = "did not complete"
        if self.end_ns is not None:
            ending = f"was complete {format_duration(self.end_ns - self.start_ns)} later"
        return f"At {format_history_time(self.start_ns)} {self.clause}. The rollout {ending}."


def find_rollouts(events: Iterable[RunEvent]) -> list[Rollout]:
    """Returns the run's rollouts in the order of their start."""
    started: dict[str | None, tuple[str, int]] = {}
    ended: dict[str | None, int] = {}
    for event in events:
        if event.source != "scenario" or event.time_ns is None:
            continue
        if event.type == ROLLOUT_STARTED:
            started.setdefault(event.subject, (event.message, event.time_ns))
        elif event.type == ROLLOUT_COMPLETED:
            ended.setdefault(event.subject, event.time_ns)
    rollouts = [Rollout(*start, ended.get(subject)) for subject, start in started.items()]
    return sorted(rollouts, key=lambda rollout: rollout.start_ns)
