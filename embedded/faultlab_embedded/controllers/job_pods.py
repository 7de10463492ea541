"""Counts a Job's succeeded and failed pods according to its podFailurePolicy. No I/O."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime

from faultlab_embedded.controllers import pods
from faultlab_embedded.kinds.podspec import list_container_statuses
from faultlab_kube.objects import Object, get_status


@dataclass(slots=True)
class JobTally:
    """Counts each pod of one Job once, even if the pod is deleted afterwards."""

    uid: str
    succeeded: int = 0
    failed: int = 0
    failures_in_a_row: int = 0
    last_failure: datetime | None = None
    fail_job_message: str = ""
    """Why a FailJob rule ends the Job; empty if none has matched."""
    _uncounted: dict[str, Object] = field(default_factory=dict)
    """The pods that are not counted yet, by uid, as last seen."""
    _counted: set[str] = field(default_factory=set)
    """The uids of the pods that are already counted, or must not be counted."""

    @classmethod
    def from_job(cls, job: Object, owned: Iterable[Object]) -> JobTally:
        """Creates a Job's tally, restoring the counts from its status after a restart of the world."""
        tally = cls(job["metadata"]["uid"])
        status = get_status(job)
        tally.count(job, owned)
        tally.succeeded = max(tally.succeeded, int(status.get("succeeded") or 0))
        tally.failed = max(tally.failed, int(status.get("failed") or 0))
        return tally

    def observe(self, pod: Object) -> None:
        """Remembers the latest state of a pod that is not counted yet, so that `count` sees it even after
        deletion.
        """
        if pod["metadata"]["uid"] not in self._counted:
            self._uncounted[pod["metadata"]["uid"]] = pod

    def dismiss(self, pod: Object) -> None:
        """Excludes a pod from further counting, for example because the controller itself deletes it."""
        self._uncounted.pop(pod["metadata"]["uid"], None)
        self._counted.add(pod["metadata"]["uid"])

    def count(self, job: Object, owned: Iterable[Object]) -> None:
        """Counts the pods that have succeeded or failed since the last call.

        `owned` are those that exist. A vanished pod is treated as failed, and so is a terminating pod unless
        the Job waits for termination.
        """
        present: set[str] = set()
        for pod in owned:
            present.add(pod["metadata"]["uid"])
            self.observe(pod)
        for uid, pod in list(self._uncounted.items()):
            given_up = pods.is_terminating(pod) and not waits_for_termination(job)
            if pods.get_phase(pod) == "Succeeded":
                self.succeeded += 1
                self.failures_in_a_row = 0
            elif pods.get_phase(pod) == "Failed" or given_up or uid not in present:
                self._count_failure(job, pod)
            else:
                continue
            self.dismiss(pod)

    def _count_failure(self, job: Object, pod: Object) -> None:
        """Counts a failed pod as the podFailurePolicy directs, and updates the failure streak and time."""
        action, message = match_failure_policy(job["spec"].get("podFailurePolicy") or {}, pod)
        if action == "FailJob":
            self.fail_job_message = self.fail_job_message or message
        if action != "Ignore":
            self.failed += 1
        self.failures_in_a_row += 1
        finish_times = [
            terminated["finishedAt"]
            for _, terminated in _list_terminations(pod)
            if terminated.get("finishedAt")
        ]
        if finish_times:
            self.last_failure = datetime.fromisoformat(max(finish_times))


def waits_for_termination(job: Object) -> bool:
    """Returns whether a pod that is being deleted is replaced and counted only after it has terminated."""
    return job["spec"].get("podReplacementPolicy") == "Failed" or "podFailurePolicy" in job["spec"]


def match_failure_policy(policy: Object, pod: Object) -> tuple[str, str]:
    """Returns (action, message) of the first rule that matches a failed pod, else ("Count", "")."""
    for index, rule in enumerate(policy.get("rules") or ()):
        if match := _match_exit_codes(rule.get("onExitCodes"), pod) or _match_conditions(rule, pod):
            return rule["action"], f"{match} matching {rule['action']} rule at index {index}"
    return "Count", ""


def count_restarts(pod: Object) -> int:
    """Returns the total restart count of the pod's containers."""
    return sum(status.get("restartCount", 0) for status in list_container_statuses(pod))


def _match_exit_codes(requirement: Object | None, pod: Object) -> str:
    """Describes the container that matches a rule's onExitCodes, or returns "" if none does."""
    for name, terminated in _list_terminations(pod):
        code = terminated.get("exitCode")
        if not requirement or not code or requirement.get("containerName") not in (None, name):
            continue
        if (code in (requirement.get("values") or ())) == (requirement.get("operator") == "In"):
            return f"Container {name} for pod {_format_full_name(pod)} failed with exit code {code}"
    return ""


def _match_conditions(rule: Object, pod: Object) -> str:
    """Describes the pod condition that matches a rule's onPodConditions, or returns "" if none does."""
    conditions = {
        (condition["type"], condition["status"]) for condition in get_status(pod).get("conditions") or ()
    }
    for pattern in rule.get("onPodConditions") or ():
        if (pattern.get("type"), pattern.get("status")) in conditions:
            return f"Pod {_format_full_name(pod)} has condition {pattern['type']}"
    return ""


def _list_terminations(pod: Object) -> list[tuple[str, Object]]:
    """Returns the (name, terminated state) of each terminated container."""
    states = [(status["name"], status.get("state") or {}) for status in list_container_statuses(pod)]
    return [(name, state["terminated"]) for name, state in states if "terminated" in state]


def _format_full_name(pod: Object) -> str:
    """Returns the pod's name as "namespace/name"."""
    return f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"
