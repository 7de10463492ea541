"""The Job controller: runs pods until enough succeed. Indexed Jobs do not start."""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from faultlab_embedded.controllers import pods
from faultlab_embedded.controllers.job_pods import JobTally, count_restarts, waits_for_termination
from faultlab_embedded.controllers.runtime import Key, Source, get_controller_of, list_owned, map_to_self
from faultlab_embedded.kinds.conditions import get_conditions
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object, get_status

RESOURCE = "jobs.batch"
_FIRST_BACKOFF_S = 10.0
_MAX_BACKOFF_S = 360.0
_DEFAULT_BACKOFF_LIMIT = 6
_CONTROLLER_NAME = "kubernetes.io/job-controller"
"""This controller's name. A Job whose `managedBy` names another controller is ignored."""


class _JobOutcome(NamedTuple):
    """The terminal condition of a Job."""

    kind: str
    """The condition: Complete or Failed."""
    reason: str
    message: str


class JobReconciler:
    """Runs Jobs. Kubernetes keeps pods with a finalizer until they are counted; here a `JobTally` counts
    them.
    """

    def __init__(self, registry: Registry, recorder: EventRecorder) -> None:
        self._registry = registry
        self._recorder = recorder
        self._tallies: dict[Key, JobTally] = {}

    def sources(self) -> list[Source]:
        """Returns the watches on Jobs and their pods."""
        return [Source(RESOURCE, map_to_self), Source("pods", self._map_pod_to_job)]

    def _map_pod_to_job(self, event: str, pod: Object) -> list[Key]:
        """Returns a list with the namespace and name of the Job that controls the pod, or an empty list.

        Remembers a deleted pod's last state, so that the Job can still count it as succeeded or failed.
        """
        owner = get_controller_of(pod)
        if owner is None or owner["kind"] != "Job":
            return []
        key = (pod["metadata"]["namespace"], owner["name"])
        if event == "DELETED" and key in self._tallies and self._tallies[key].uid == owner["uid"]:
            self._tallies[key].observe(pod)
        return [key]

    def reconcile(self, namespace: str, name: str) -> float | None:
        """Counts a Job's pods and advances the Job, or deletes a finished Job whose time to live has expired.
        Returns the seconds until the next deadline, back-off or time to live expires, or None. Ignores
        Indexed Jobs and those of other controllers.
        """
        tally = self._tallies.pop((namespace, name), None)
        found = self._registry.find(RESOURCE, namespace, name)
        if found is None:
            return None
        obj = found.decode()
        if "deletionTimestamp" in obj["metadata"]:
            return None
        if finished_at := _get_finish_time(obj):
            return self._expire(obj, finished_at)
        spec = obj["spec"]
        if (
            spec.get("completionMode") == "Indexed"
            or spec.get("managedBy", _CONTROLLER_NAME) != _CONTROLLER_NAME
        ):
            return None
        owned = list_owned(self._registry, "pods", obj)
        if tally is None or tally.uid != found.uid:
            tally = JobTally.from_job(obj, owned)
        self._tallies[namespace, name] = tally
        tally.count(obj, owned)
        return self._advance(obj, owned, tally)

    def _expire(self, obj: Object, finished_at: datetime) -> float | None:
        """Deletes a finished Job whose time to live has expired.

        Otherwise returns the seconds left, if any.
        """
        ttl = obj["spec"].get("ttlSecondsAfterFinished")
        if ttl is None:
            return None
        remaining_s = float(ttl) - (datetime.now(UTC) - finished_at).total_seconds()
        if remaining_s > 0:
            return remaining_s
        self._registry.delete(RESOURCE, obj["metadata"]["namespace"], obj["metadata"]["name"])
        return None

    def _advance(self, obj: Object, owned: Sequence[Object], tally: JobTally) -> float | None:
        """Deletes and creates pods, and writes the status.

        Returns the seconds until the back-off or the deadline expires, or None if there is neither.
        """
        suspended = bool(obj["spec"].get("suspend"))
        # The deadline counts from the start time, which a suspended Job does not have.
        start_time = None if suspended else get_status(obj).get("startTime") or now_rfc3339()
        active: list[Object] = [pod for pod in owned if pods.is_active(pod)]
        outcome = _decide_outcome(obj, tally, active, start_time)
        if outcome and outcome.kind == "Failed":
            tally.failed += len(active)
        allowed = 0 if outcome or suspended else _get_parallelism(obj)
        active, surplus = active[:allowed], active[allowed:]
        for pod in surplus:
            self._delete(obj, pod, tally)
        terminating = _count_terminating(owned) + len(surplus)
        backoff_left = _seconds_of_backoff_left(tally)
        if allowed and backoff_left is None:
            occupied = len(active) + (terminating if waits_for_termination(obj) else 0)
            active += self._create_missing(obj, occupied, tally.succeeded)
        status = {
            "ready": sum(map(pods.is_ready, active)),
            "terminating": terminating,
            "uncountedTerminatedPods": {},
            **self._build_optional_status(obj, len(active), tally, start_time, outcome),
        }
        pods.set_status(self._registry, RESOURCE, obj, status)
        waits = (backoff_left, _seconds_to_deadline(obj, start_time))
        return min((seconds for seconds in waits if seconds is not None), default=None)

    def _delete(self, obj: Object, pod: Object, tally: JobTally) -> None:
        """Dismisses the pod from the tally, deletes the pod, and records an event on the Job."""
        tally.dismiss(pod)
        self._registry.delete("pods", pod["metadata"]["namespace"], pod["metadata"]["name"])
        self._recorder.normal(obj, "SuccessfulDelete", f"Deleted pod: {pod['metadata']['name']}")

    def _build_optional_status(
        self, obj: Object, active: int, tally: JobTally, start_time: str | None, outcome: _JobOutcome | None
    ) -> dict[str, Any]:
        """Returns the fields of the status that Kubernetes leaves out while they are empty or zero."""
        fields = {
            "startTime": start_time,
            "completionTime": now_rfc3339() if outcome and outcome.kind == "Complete" else None,
            "conditions": self._update_conditions(obj, outcome),
            "active": active,
            "succeeded": tally.succeeded,
            "failed": tally.failed,
        }
        return {key: value for key, value in fields.items() if value}

    def _update_conditions(self, obj: Object, outcome: _JobOutcome | None) -> list[Object]:
        """Returns the Job's updated conditions, and records each change as an Event."""
        conditions = get_conditions(obj)
        suspended = bool(obj["spec"].get("suspend"))
        if outcome:
            kind, reason, message = outcome
            interim_type = "SuccessCriteriaMet" if kind == "Complete" else "FailureTarget"
            conditions |= {
                condition_type: _build_condition(condition_type, reason, message)
                for condition_type in (interim_type, kind)
            }
            record = self._recorder.normal if kind == "Complete" else self._recorder.warning
            record(obj, "Completed" if kind == "Complete" else reason, message)
        elif suspended != (conditions.get("Suspended", {}).get("status") == "True"):
            change = "Suspended" if suspended else "Resumed"
            message = f"Job {change.lower()}"
            conditions["Suspended"] = _build_condition(
                "Suspended", f"Job{change}", message, is_true=suspended
            )
            self._recorder.normal(obj, change, message)
        return list(conditions.values())

    def _create_missing(self, obj: Object, active: int, succeeded: int) -> list[dict[str, Any]]:
        """Creates as many pods as the Job's parallelism and completions allow, and returns the new pods."""
        spec = obj["spec"]
        parallelism = _get_parallelism(obj)
        completions = spec.get("completions")
        if completions is not None:
            room = int(completions) - succeeded - active
        else:  # a work queue: once one has succeeded, no more are started
            room = parallelism - active if not succeeded else 0
        created: list[dict[str, Any]] = []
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
            created.append(self._registry.create("pods", pod))
            self._recorder.normal(obj, "SuccessfulCreate", f"Created pod: {created[-1]['metadata']['name']}")
        return created


def _get_parallelism(obj: Object) -> int:
    return int(obj["spec"].get("parallelism", 1))


def _count_terminating(owned: Sequence[Object]) -> int:
    """Returns how many of the pods are being deleted but have not finished yet."""
    return sum(pods.is_terminating(pod) and not pods.is_finished(pod) for pod in owned)


def _decide_outcome(
    obj: Object, tally: JobTally, active: Sequence[Object], start_time: str | None
) -> _JobOutcome | None:
    """Returns the Job's terminal condition, or None if the Job continues."""
    spec = obj["spec"]
    limit = int(spec.get("backoffLimit", _DEFAULT_BACKOFF_LIMIT))
    completions = spec.get("completions")
    if tally.fail_job_message:
        return _JobOutcome("Failed", "PodFailurePolicy", tally.fail_job_message)
    # With OnFailure a pod does not fail. Its containers are restarted, and those restarts count.
    retried = spec["template"]["spec"].get("restartPolicy") == "OnFailure"
    if tally.failed > limit or (retried and sum(map(count_restarts, active)) >= max(1, limit)):
        return _JobOutcome("Failed", "BackoffLimitExceeded", "Job has reached the specified backoff limit")
    if not active and tally.succeeded >= (1 if completions is None else int(completions)):
        return _JobOutcome("Complete", "CompletionsReached", "Reached expected number of succeeded pods")
    remaining_s = _seconds_to_deadline(obj, start_time)
    if remaining_s is not None and remaining_s <= 0:
        return _JobOutcome("Failed", "DeadlineExceeded", "Job was active longer than specified deadline")
    return None


def _build_condition(kind: str, reason: str, message: str, *, is_true: bool = True) -> dict[str, Any]:
    """Returns a Job condition of type `kind`, with the current time as its probe and transition time."""
    times = {"lastProbeTime": now_rfc3339(), "lastTransitionTime": now_rfc3339()}
    return {"type": kind, "status": str(is_true), "reason": reason, "message": message, **times}


def _get_finish_time(obj: Object) -> datetime | None:
    """Returns when the Job became Complete or Failed, or None if it has not finished."""
    for condition in get_status(obj).get("conditions") or ():
        if condition["type"] in ("Complete", "Failed") and condition["status"] == "True":
            return datetime.fromisoformat(condition["lastTransitionTime"])
    return None


def _seconds_to_deadline(obj: Object, start_time: str | None) -> float | None:
    """Returns the seconds until activeDeadlineSeconds expires, or None if no deadline is running."""
    deadline = obj["spec"].get("activeDeadlineSeconds")
    if deadline is None or start_time is None:
        return None
    return float(deadline) - (datetime.now(UTC) - datetime.fromisoformat(start_time)).total_seconds()


def _seconds_of_backoff_left(tally: JobTally) -> float | None:
    """Returns the seconds until the next pod may be created, or None if it may be created now.

    The back-off is 10 s after the first failure, and doubles up to 6 minutes.
    """
    if not tally.failures_in_a_row or tally.last_failure is None:
        return None
    wait = min(_MAX_BACKOFF_S, _FIRST_BACKOFF_S * 2 ** min(tally.failures_in_a_row - 1, 10))
    remaining_s = wait - (datetime.now(UTC) - tally.last_failure).total_seconds()
    return remaining_s if remaining_s > 0 else None
