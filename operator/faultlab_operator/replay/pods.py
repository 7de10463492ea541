"""Tracks which pods a user's own system had at each time of a past run. Pure."""

from collections.abc import Iterable
from typing import Final

from faultlab.contract.run import RunEvent
from faultlab_operator.runs.record import RunRecord

JOINED: Final = "PodJoined"
LEFT: Final = "PodLeft"


def map_members_to_systems(record: RunRecord) -> dict[str, str]:
    """Returns the name of the system of each member, and of each pod that was replaced."""
    system_by_pod: dict[str, str] = {}
    for name, members in record.members.items():
        system_by_pod |= dict.fromkeys(members, name)
    for name, pods in record.passing.items():
        system_by_pod |= {pod: name for pod in pods if pod in record.workloads and name in record.members}
    return system_by_pod


def select_joins_and_leaves(events: Iterable[RunEvent]) -> list[RunEvent]:
    """Returns the scenario's events in which a pod joined or left a system."""
    return [event for event in events if event.source == "scenario" and event.type in (JOINED, LEFT)]


def find_absent_pods(events: Iterable[RunEvent], wall_time: str = "") -> set[str]:
    """Returns the pods that had left by `wall_time`, or had not joined yet.

    The default is the run's start.
    """
    absent: dict[str, bool] = {}
    for event in sorted(select_joins_and_leaves(events), key=lambda event: event.wall_time):
        if event.wall_time <= wall_time:
            absent[event.subject or ""] = event.type == LEFT
        else:
            absent.setdefault(event.subject or "", event.type == JOINED)
    return {pod for pod, is_absent in absent.items() if is_absent}
