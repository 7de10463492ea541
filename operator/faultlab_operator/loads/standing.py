"""Decides whether a load gets another pod, and carries its progress from one pod to the next. Pure.

A standing load records no history and belongs to no Scenario. All that outlives its pod is in the LoadTest's
status. A new pod gets a copy of that, so the totals follow from the pod alone, in any operator process.

The kubelet must not restart the pod, because that would revive a load that has met its `stop`.
"""

from datetime import datetime
from typing import Final

import msgspec

from faultlab.contract.load import PROGRESS, LoadProgress
from faultlab_operator.common.times import parse_time
from faultlab_operator.core.cache import Object
from faultlab_operator.loads.resource import LoadTest

POD_GONE: Final = "PodGone"
POD_ENDED: Final = "PodEnded"


def can_restart(load: LoadTest) -> bool:
    """Returns whether the load may get another pod: it is standing, and has not stopped or failed."""
    return load.is_standing and load.status.phase not in ("Stopped", "Finishing", "Finished", "Failed")


def describe_passed_limit(load: LoadTest, now: datetime) -> str | None:
    """Describes the limit of time or operations that the load has reached, or returns None."""
    stop = load.spec.stop
    status = load.status
    if stop is None:
        return None
    if stop.operations is not None and (status.operations or 0) >= stop.operations:
        return f"after {status.operations} operations"
    if stop.after is not None and status.started_at is not None:
        elapsed_s = (now - parse_time(status.started_at)).total_seconds()
        if elapsed_s * 1000 >= stop.after.ms:
            return f"after {stop.after.ms / 1000:g} s"
    return None


def build_progress(load: LoadTest) -> LoadProgress:
    """Returns what the load's earlier pods have done, for its next pod."""
    status = load.status
    if status.pod is None:
        return LoadProgress()
    return LoadProgress(
        restarts=(status.restarts or 0) + 1,
        started_at=None if status.started_at is None else parse_time(status.started_at),
        ok=status.ok or 0,
        fail=status.fail or 0,
        info=status.info or 0,
        busy=status.busy or 0,
        missed=status.missed or 0,
    )


def read_progress(pod: Object) -> LoadProgress:
    """Returns the progress with which the pod was created, or none if it was given none."""
    for variable in pod["spec"]["containers"][0].get("env") or ():
        if variable["name"] == PROGRESS:
            return msgspec.json.decode(variable["value"], type=LoadProgress)
    return LoadProgress()
