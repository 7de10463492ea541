"""Judges kills. They leave nothing to measure, so the pods' records must show what happened, and when."""

from collections import Counter
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

from faultlab_cli.cluster.kube import Document
from faultlab_cli.witness.findings import Result

LOOK_BACK: Final = timedelta(minutes=1)
_FIRST_PODS_WITHIN: Final = timedelta(seconds=3)
"""The time in which a new ReplicaSet creates its pods."""


class ExperimentStart(NamedTuple):
    """The time from which kills count."""

    at: datetime
    assumed: bool = False
    """Whether the real start is unknown, so that `at` is LOOK_BACK ago."""

    def confirm(self, event: str, happened_at: datetime) -> Result:
        """Returns a `confirmed` result that says how many seconds into the experiment the event happened.

        If the experiment's start is unknown, the result says how long ago the event happened.
        """
        after_s = (happened_at - self.at).total_seconds()
        if self.assumed:
            return Result("confirmed", f"{event} {max(0, LOOK_BACK.total_seconds() - after_s):.0f} s ago")
        text = f"{event} {after_s:.0f} s after the experiment began"
        return Result("confirmed", text, {"afterSeconds": after_s})

    def __str__(self) -> str:
        return "in the last minute" if self.assumed else "since the experiment began"


def judge_container_kill(status: Mapping[str, Any], start: ExperimentStart) -> Result:
    """Returns `confirmed` if the container has ended since the experiment started, or else `mismatch`."""
    ended = status.get("state", {}).get("terminated") or status.get("lastState", {}).get("terminated") or {}
    if ended.get("finishedAt") and (finished_at := datetime.fromisoformat(ended["finishedAt"])) >= start.at:
        return start.confirm(f"its container ended with code {ended.get('exitCode')}", finished_at)
    return Result("mismatch", f"its container has not ended {start}")


def judge_pod_kill(pod: Document, controller: Document | None, start: ExperimentStart) -> Result:
    """Confirms the kill of a pod that is being deleted, or that has replaced another.

    A container's restart does not count. `controller` is the pod's owner, if it could be read.
    """
    if (deleted := _get_deletion_time(pod)) is not None and deleted >= start.at:
        return start.confirm("the pod was deleted", deleted)
    created = _get_creation_time(pod)
    not_replaced = Result("mismatch", f"the pod was not deleted or replaced {start}")
    if created < start.at:
        return not_replaced
    if controller is None and start.assumed:
        return Result("inconclusive", "the pod is new, but it is unknown whether it replaces another")
    if controller is not None and _get_creation_time(controller) >= start.at:
        # Its first pods are new as well. Only a ReplicaSet that was never scaled creates them all at once.
        if controller["kind"] != "ReplicaSet" or controller["metadata"].get("generation") != 1:
            return Result("inconclusive", f"the pod is new, but so is its {controller['kind']}")
        if created - _get_creation_time(controller) <= _FIRST_PODS_WITHIN:
            return not_replaced
    return start.confirm("the pod was created", created)


def drop_replaced_pods(pods: list[Document], start: ExperimentStart) -> list[Document]:
    """Returns the pods without those deleted before the start, and those that already have a successor.

    That makes each kill count only once.
    """
    staying = [pod for pod in pods if _get_deletion_time(pod) is None]
    successors = Counter(_get_owner_uids(pod) for pod in staying if _get_creation_time(pod) >= start.at)
    for pod in pods:
        deleted = _get_deletion_time(pod)
        if deleted is None or deleted < start.at:
            continue
        if _get_owner_uids(pod) and successors[_get_owner_uids(pod)]:
            successors[_get_owner_uids(pod)] -= 1
        else:
            staying.append(pod)
    return staying


def _get_owner_uids(pod: Document) -> tuple[str, ...]:
    return tuple(owner["uid"] for owner in pod["metadata"].get("ownerReferences") or ())


def _get_creation_time(obj: Document) -> datetime:
    return datetime.fromisoformat(obj["metadata"]["creationTimestamp"])


def _get_deletion_time(pod: Document) -> datetime | None:
    """Returns when the pod's deletion was requested, or None.

    `deletionTimestamp` is the end of the grace period.
    """
    metadata = pod["metadata"]
    if not metadata.get("deletionTimestamp"):
        return None
    grace = timedelta(seconds=metadata.get("deletionGracePeriodSeconds") or 0)
    return datetime.fromisoformat(metadata["deletionTimestamp"]) - grace
