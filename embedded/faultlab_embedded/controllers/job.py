"""The Job controller: runs pods until enough succeed. Indexed Jobs do not start."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from faultlab_embedded.controllers import pods
from faultlab_embedded.controllers.job_pods import Tally, restarts, waits_for_termination
from faultlab_embedded.controllers.runtime import Key, Source, controller_of, own_key
from faultlab_embedded.node.recorder import Recorder
from faultlab_embedded.node.status import now
from faultlab_embedded.store.registry import Registry

Object = Mapping[str, Any]
RESOURCE = "jobs.batch"
_FIRST_BACKOFF_S = 10.0
_MAX_BACKOFF_S = 360.0
_DEFAULT_BACKOFF_LIMIT = 6
_OWN_NAME = "kubernetes.io/job-controller"
"""A Job whose `managedBy` names another controller is left to that one."""


class _Ending(NamedTuple):
    """How a Job ends."""

    kind: str
    """The condition: Complete or Failed."""
    reason: str
    message: str


class JobReconciler:
    """Kubernetes keeps pods by a finalizer until they are counted; here a `Tally` remembers them."""

    def __init__(self, registry: Registry, recorder: Recorder) -> None:
        self._registry = registry
        self._recorder = recorder
        self._tallies: dict[Key, Tally] = {}

    def sources(self) -> list[Source]:
        """Jobs and their pods."""
        return [Source(RESOURCE, own_key), Source("pods", self._of_pod)]

    def _of_pod(self, event: str, pod: Object) -> list[Key]:
        owner = controller_of(pod)
        if owner is None or owner["kind"] != "Job":
            return []
        key = (pod["metadata"]["namespace"], owner["name"])
        if event == "DELETED" and key in self._tallies and self._tallies[key].uid == owner["uid"]:
            self._tallies[key].saw(pod)
        return [key]

    def reconcile(self, namespace: str, name: str) -> float | None:
        """Reconciles one Job; returns the seconds until a deadline, a back-off or the time to live is
        over."""
        tally = self._tallies.pop((namespace, name), None)
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return None
        obj = found.decode()
        if "deletionTimestamp" in obj["metadata"]:
            return None
        if finished_at := _finished_at(obj):
            return self._expire(obj, finished_at)
        spec = obj["spec"]
        if spec.get("completionMode") == "Indexed" or spec.get("managedBy", _OWN_NAME) != _OWN_NAME:
            return None
        held = pods.owned_pods(self._registry, obj)
        if tally is None or tally.uid != found.uid:
            tally = Tally.resumed(obj, held)
        self._tallies[namespace, name] = tally
        tally.count(obj, held)
        return self._advance(obj, held, tally)

    def _expire(self, obj: Object, finished_at: datetime) -> float | None:
        ttl = obj["spec"].get("ttlSecondsAfterFinished")
        if ttl is None:
            return None
        left = float(ttl) - (datetime.now(UTC) - finished_at).total_seconds()
        if left > 0:
            return left
        self._registry.delete(RESOURCE, obj["metadata"]["namespace"], obj["metadata"]["name"])
        return None

    def _advance(self, obj: Object, held: Sequence[Object], tally: Tally) -> float | None:
        """Deletes and creates pods, writes the status, and returns the seconds until a back-off or the
        deadline is over."""
        suspended = bool(obj["spec"].get("suspend"))
        # The deadline counts from the start time, which a suspended Job does not have.
        start_time = None if suspended else (obj.get("status") or {}).get("startTime") or now()
        active: list[Object] = [pod for pod in held if pods.is_active(pod)]
        ending = _ending(obj, tally, active, start_time)
        if ending and ending.kind == "Failed":
            tally.failed += len(active)
        allowed = 0 if ending or suspended else _parallelism(obj)
        active, surplus = active[:allowed], active[allowed:]
        for pod in surplus:
            self._delete(obj, pod, tally)
        terminating = _count_terminating(held) + len(surplus)
        backoff_left = _backoff_left(tally)
        if allowed and backoff_left is None:
            occupied = len(active) + (terminating if waits_for_termination(obj) else 0)
            active += self._create_missing(obj, occupied, tally.succeeded)
        status = {
            "ready": sum(map(pods.is_ready, active)),
            "terminating": terminating,
            "uncountedTerminatedPods": {},
            **self._optional_status(obj, len(active), tally, start_time, ending),
        }
        pods.set_status(self._registry, RESOURCE, obj, status)
        waits = (backoff_left, _deadline_left(obj, start_time))
        return min((seconds for seconds in waits if seconds is not None), default=None)

    def _delete(self, obj: Object, pod: Object, tally: Tally) -> None:
        tally.dismiss(pod)
        self._registry.delete("pods", pod["metadata"]["namespace"], pod["metadata"]["name"])
        self._recorder.normal(obj, "SuccessfulDelete", f"Deleted pod: {pod['metadata']['name']}")

    def _optional_status(
        self, obj: Object, active: int, tally: Tally, start_time: str | None, ending: _Ending | None
    ) -> dict[str, Any]:
        """Returns the fields of the status that Kubernetes leaves out while they are empty or zero."""
        fields = {
            "startTime": start_time,
            "completionTime": now() if ending and ending.kind == "Complete" else None,
            "conditions": self._conditions(obj, ending),
            "active": active,
            "succeeded": tally.succeeded,
            "failed": tally.failed,
        }
        return {key: value for key, value in fields.items() if value}

    def _conditions(self, obj: Object, ending: _Ending | None) -> list[Object]:
        """The Job's conditions from now on; each change is also recorded as an Event."""
        conditions = {each["type"]: each for each in (obj.get("status") or {}).get("conditions") or ()}
        suspended = bool(obj["spec"].get("suspend"))
        if ending:
            kind, reason, message = ending
            decided = "SuccessCriteriaMet" if kind == "Complete" else "FailureTarget"
            conditions |= {each: _condition(each, reason, message) for each in (decided, kind)}
            record = self._recorder.normal if kind == "Complete" else self._recorder.warning
            record(obj, "Completed" if kind == "Complete" else reason, message)
        elif suspended != (conditions.get("Suspended", {}).get("status") == "True"):
            change = "Suspended" if suspended else "Resumed"
            message = f"Job {change.lower()}"
            conditions["Suspended"] = _condition("Suspended", f"Job{change}", message, true=suspended)
            self._recorder.normal(obj, change, message)
        return list(conditions.values())

    def _create_missing(self, obj: Object, active: int, succeeded: int) -> list[dict[str, Any]]:
        spec = obj["spec"]
        parallelism = _parallelism(obj)
        completions = spec.get("completions")
        if completions is not None:
            room = int(completions) - succeeded - active
        else:  # a work queue: once one has succeeded, no more are started
            room = parallelism - active if not succeeded else 0
        made = []
        for _ in range(max(0, min(parallelism - active, room))):
            uid = obj["metadata"]["uid"]
            labels = {
                "batch.kubernetes.io/controller-uid": uid,
                "batch.kubernetes.io/job-name": obj["metadata"]["name"],
                "controller-uid": uid,
                "job-name": obj["metadata"]["name"],
            }
            pod = pods.from_template(obj, spec["template"], labels)
            pod["metadata"]["generateName"] = f"{obj['metadata']['name']}-"
            made.append(self._registry.create("pods", pod))
            self._recorder.normal(obj, "SuccessfulCreate", f"Created pod: {made[-1]['metadata']['name']}")
        return made


def _parallelism(obj: Object) -> int:
    return int(obj["spec"].get("parallelism", 1))


def _count_terminating(held: Sequence[Object]) -> int:
    return sum(pods.is_terminating(pod) and not pods.is_finished(pod) for pod in held)


def _ending(obj: Object, tally: Tally, active: Sequence[Object], start_time: str | None) -> _Ending | None:
    """Returns how the Job ends now; None if it goes on."""
    spec = obj["spec"]
    limit = int(spec.get("backoffLimit", _DEFAULT_BACKOFF_LIMIT))
    completions = spec.get("completions")
    if tally.fatal:
        return _Ending("Failed", "PodFailurePolicy", tally.fatal)
    # Under OnFailure a pod does not fail: its containers are started again, and those tries count.
    retried = spec["template"]["spec"].get("restartPolicy") == "OnFailure"
    if tally.failed > limit or (retried and sum(map(restarts, active)) >= max(1, limit)):
        return _Ending("Failed", "BackoffLimitExceeded", "Job has reached the specified backoff limit")
    if not active and tally.succeeded >= (1 if completions is None else int(completions)):
        return _Ending("Complete", "CompletionsReached", "Reached expected number of succeeded pods")
    left = _deadline_left(obj, start_time)
    if left is not None and left <= 0:
        return _Ending("Failed", "DeadlineExceeded", "Job was active longer than specified deadline")
    return None


def _condition(kind: str, reason: str, message: str, *, true: bool = True) -> dict[str, Any]:
    times = {"lastProbeTime": now(), "lastTransitionTime": now()}
    return {"type": kind, "status": str(true), "reason": reason, "message": message, **times}


def _time(text: str) -> datetime:
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


def _finished_at(obj: Object) -> datetime | None:
    for condition in (obj.get("status") or {}).get("conditions") or ():
        if condition["type"] in ("Complete", "Failed") and condition["status"] == "True":
            return _time(condition["lastTransitionTime"])
    return None


def _deadline_left(obj: Object, start_time: str | None) -> float | None:
    deadline = obj["spec"].get("activeDeadlineSeconds")
    if deadline is None or start_time is None:
        return None
    return float(deadline) - (datetime.now(UTC) - _time(start_time)).total_seconds()


def _backoff_left(tally: Tally) -> float | None:
    """Seconds until the next pod may be tried: 10 s after the first failure, doubling to 6 min."""
    if not tally.failures_in_a_row or tally.last_failure is None:
        return None
    wait = min(_MAX_BACKOFF_S, _FIRST_BACKOFF_S * 2 ** min(tally.failures_in_a_row - 1, 10))
    left = wait - (datetime.now(UTC) - tally.last_failure).total_seconds()
    return left if left > 0 else None
