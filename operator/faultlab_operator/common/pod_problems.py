"""Why a pod does not start or is not ready, and whether waiting can help. Pure.

What may never happen: that a pod counts as hopeless although it is only slow, waits for another one, or still
backs off after an earlier run's fault.
"""

from collections.abc import Mapping, Sequence, Set
from datetime import UTC, datetime, timedelta
from typing import Any, Final, Literal, NamedTuple

from faultlab_operator.common.containers import container_status, container_statuses, containers_of
from faultlab_operator.common.controllers import Pod, superseded
from faultlab_operator.common.masking import Secrets
from faultlab_operator.common.times import parse_time

LONGEST_DETAIL: Final = 600
"""Characters of a node's or a container's own message."""
CRASHES: Final = 5
"""Kubelet's back-off spreads this many starts over more than a minute."""
DEPENDENCY_TIMEOUT: Final = timedelta(seconds=60)
"""How long a pod may need to serve after it is Ready, as a database without a readiness probe does."""
READY_TIMEOUT: Final = timedelta(seconds=60)
"""How long a running container may stay unready after a fault, beyond the delays of its probes."""
MIN_UPTIME: Final = timedelta(seconds=5)
"""How long a container must run after a crash to count as recovered."""
MAX_CRASH_INTERVAL: Final = timedelta(seconds=30)
"""The longest time between a start and a crash that is recognized as a crash loop."""

_ROUNDING: Final = timedelta(seconds=1)
"""Kubernetes gives times in whole seconds."""
_STARTING: Final = ("ContainerCreating", "PodInitializing")
_PULL_FAILED: Final = ("ErrImagePull", "ImagePullBackOff")
_NO_SUCH_IMAGE: Final = (": not found", "manifest unknown", "repository does not exist", "has no registry")
"""Container runtimes give only text. Other failures to pull, such as a timeout, may pass."""
_TIMEOUT_S: Final = {
    "InvalidImageName": 0,
    "ErrImageNeverPull": 0,
    "CreateContainerConfigError": 30,  # A controller may still create the Secret or the ConfigMap.
    **dict.fromkeys(_PULL_FAILED, 300),
}
"""From this age of the pod, the reason is taken to last. An autoscaler may cure Unschedulable at any age."""
_KILLED: Final = (137, 143)
_LONG_AGO: Final = datetime.min.replace(tzinfo=UTC)


class PodProblem(NamedTuple):
    """What keeps a pod from running."""

    pod: str
    reason: str
    """As `kubectl get pods` shows it, such as ImagePullBackOff."""
    detail: str
    lasts_from: datetime | None = None
    """From this time on, only somebody's change can cure it; None if it may pass by itself."""
    crashed_at: datetime | None = None
    """For a container that has crashed CRASHES times: when its last attempt started."""

    @property
    def message(self) -> str:
        return f"{self.pod}: {self.reason}: {self.detail}".rstrip(": ")

    @property
    def cause(self) -> str:
        """The same for as long as the problem is: kubelet alternates between two reasons for a pull."""
        return f"{self.pod}, {_PULL_FAILED[0] if self.reason in _PULL_FAILED else self.reason}"


class Crash(NamedTuple):
    """A container that has ended by itself."""

    pod: str
    container: str
    exit_code: int


UnreadyState = Literal["crashed", "restarting", "starting", "stuck", "standby"]
"""`restarting` waits for the kubelet after a kill. The last three run: `stuck` has had its time; `standby`
has handed over to another pod, as where only the primary's probe succeeds."""


class Unready(NamedTuple):
    """A container that is not ready, in a pod that was Ready until a fault."""

    pod: str
    container: str
    state: UnreadyState
    exit_code: int | None = None
    """Of one that has crashed."""


def problem_of(pod: Pod) -> PodProblem | None:
    """Returns None for a pod that runs, or is starting normally."""
    for container in container_statuses(pod):
        if problem := _of_container(pod, container):
            return problem
    scheduled = _condition(pod, "PodScheduled")
    if scheduled.get("status") == "False":
        reason, detail = scheduled.get("reason") or "Unschedulable", scheduled.get("message") or ""
        return PodProblem(pod["metadata"]["name"], reason, detail[:LONGEST_DETAIL])
    return None


def first_problem(pods: Sequence[Pod]) -> PodProblem | None:
    """Returns the problem of the first pod that has one and is meant to stay."""
    return next(filter(None, map(problem_of, _staying(pods))), None)


def hopeless(pods: Sequence[Pod], waiting_since: datetime, now: datetime) -> list[PodProblem]:
    """Returns the problems that waiting cannot cure. `pods` are all that may depend on each other."""
    pods = _staying(pods)
    problems = [problem_of(pod) for pod in pods if not _is_ready(pod)]
    lasting = [each for each in problems if each and each.lasts_from and each.lasts_from <= now]
    if lasting or not problems:
        return lasting
    # A crash proves nothing while another pod may still come up, or if it was before the wait.
    settled = max(map(_settled_at, pods))
    counts_from = max(waiting_since, settled + DEPENDENCY_TIMEOUT)
    crashing = [each for each in problems if each and each.crashed_at and each.crashed_at >= counts_from]
    return crashing if len(crashing) == len(problems) else []


def crashes(pods: Sequence[Pod]) -> tuple[Crash, ...]:
    """Returns the containers that are not ready, and whose last end was their own doing.

    One in a crash loop is not always backing off: it may just have been started again.
    """
    found = []
    for pod in _staying(pods):
        for container in container_statuses(pod):
            ended = (container.get("state") or {}).get("terminated")
            ended = ended or (container.get("lastState") or {}).get("terminated")
            if container.get("ready") or not ended or ended.get("exitCode") is None:
                continue
            if ended["exitCode"] not in _KILLED or ended.get("reason") == "OOMKilled":
                found.append(Crash(pod["metadata"]["name"], container.get("name", ""), ended["exitCode"]))
    return tuple(found)


def describe_instability(pod: Pod, healed: datetime, now: datetime) -> str:
    """Describes a container that is down or may be in a crash loop; empty if the pod has none.

    Such a container can be ready between two crashes, so it has to outlive its previous instance.
    """
    for spec in containers_of(pod):
        status = container_status(pod, spec["name"])
        state = status.get("state") or {}
        ended = state.get("terminated") or (status.get("lastState") or {}).get("terminated")
        if not ended:
            continue
        exited = f"its container {spec['name']} exited with code {ended.get('exitCode')}"
        started = (state.get("running") or {}).get("startedAt")
        if not started:
            return f"{exited} and has not been restarted yet"
        if now - parse_time(started) < _compute_min_uptime(ended, healed):
            return f"{exited} and has only just been restarted"
    return ""


def _compute_min_uptime(ended: Mapping[str, Any], healed: datetime) -> timedelta:
    finished = ended.get("finishedAt")
    if finished and parse_time(finished) > healed:
        lifetime = parse_time(finished) - parse_time(ended.get("startedAt") or finished)
        return MIN_UPTIME + min(lifetime, MAX_CRASH_INTERVAL)
    # Before the heal, a signal or a clean exit was the fault's doing.
    return timedelta() if ended.get("exitCode") in (0, *_KILLED) else MIN_UPTIME


def ready_pods(pods: Sequence[Pod]) -> set[str]:
    return {pod["metadata"]["name"] for pod in pods if _is_ready(pod)}


def unready_since(
    pods: Sequence[Pod], onset: datetime, healed: datetime, now: datetime, standbys: Set[str] = frozenset()
) -> tuple[Unready, ...]:
    """Returns the unready containers of the pods that have stopped being Ready since `onset`.

    `standbys` are the pods that were not Ready before it.
    """
    handed_over = bool(standbys & ready_pods(pods))
    found = []
    for pod in _staying(pods):
        lost_at = _readiness_lost_at(pod)
        if lost_at is None or lost_at < onset - _ROUNDING:
            continue
        exit_codes = {crash.container: crash.exit_code for crash in crashes([pod])}
        for spec in containers_of(pod):
            name, status = spec["name"], container_status(pod, spec["name"])
            if status.get("ready"):
                continue
            started = ((status.get("state") or {}).get("running") or {}).get("startedAt")
            state: UnreadyState
            if name in exit_codes:
                state = "crashed"
            elif not started:
                state = "restarting"
            elif handed_over:
                state = "standby"
            else:
                waited = now - max(healed, lost_at, parse_time(started))
                state = "stuck" if waited >= READY_TIMEOUT + _probe_delay(spec, status) else "starting"
            found.append(Unready(pod["metadata"]["name"], name, state, exit_codes.get(name)))
    return tuple(found)


def _readiness_lost_at(pod: Pod) -> datetime | None:
    """None for a pod that is Ready, or never was: its condition is then as old as its start."""
    since = _condition(pod, "Ready").get("lastTransitionTime")
    if not since or _is_ready(pod):
        return None
    started = pod["status"].get("startTime")
    started_at = parse_time(started) if started else _created_at(pod)
    return parse_time(since) if parse_time(since) > started_at + _ROUNDING else None


def _probe_delay(spec: Mapping[str, Any], status: Mapping[str, Any]) -> timedelta:
    """The time that a container's probes give it, or need to find it ready."""
    rounds = {"readinessProbe": ("successThreshold", 1)}
    if not status.get("started"):
        rounds["startupProbe"] = ("failureThreshold", 3)
    return timedelta(
        seconds=sum(
            probe.get("initialDelaySeconds", 0) + probe.get("periodSeconds", 10) * probe.get(*threshold)
            for kind, threshold in rounds.items()
            if (probe := spec.get(kind))
        )
    )


def _of_container(pod: Pod, container: Mapping[str, Any]) -> PodProblem | None:
    state = container.get("state") or {}
    waiting, ended = state.get("waiting") or {}, state.get("terminated") or {}
    reason, detail = waiting.get("reason"), waiting.get("message") or ""
    if reason == "CrashLoopBackOff":
        return _crash(pod, container, (container.get("lastState") or {}).get("terminated") or {})
    if ended.get("exitCode") and container.get("restartCount"):
        return _crash(pod, container, ended)  # Kubelet reports the back-off late, or not at all.
    if reason is None or reason in _STARTING:
        return None
    timeout_s = _TIMEOUT_S.get(reason)
    if reason in _PULL_FAILED and any(text in detail for text in _NO_SUCH_IMAGE):
        timeout_s = 0
    lasts_from = None if timeout_s is None else _created_at(pod) + timedelta(seconds=timeout_s)
    return PodProblem(pod["metadata"]["name"], reason, _masked(pod, detail)[:LONGEST_DETAIL], lasts_from)


def _masked(pod: Pod, message: str) -> str:
    """A container's last words may repeat a secret of its variables or arguments."""
    return Secrets(pod.get("spec")).masker.mask(message) if message else ""


def _crash(pod: Pod, container: Mapping[str, Any], ended: Mapping[str, Any]) -> PodProblem:
    metadata, name = pod["metadata"], container.get("name", "")
    code, out_of_memory = ended.get("exitCode"), ended.get("reason") == "OOMKilled"
    how = "ended" if code is None else f"exited with code {code}"
    last_line = _masked(pod, (ended.get("message") or "").strip()).rpartition("\n")[2][:LONGEST_DETAIL]
    if why := "out of memory" if out_of_memory else last_line:
        how += f" ({why})"
    logs = f"kubectl -n {metadata.get('namespace')} logs {metadata['name']} -c {name} --previous"
    # A fault or a probe may have killed it.
    by_itself = out_of_memory or code not in _KILLED
    often = container.get("restartCount", 0) + 1 >= CRASHES
    # A container that could not be started has no start time, or that of 1970.
    attempt = ended.get("finishedAt" if ended.get("reason") == "StartError" else "startedAt")
    crashed_at = parse_time(attempt) if attempt and by_itself and often else None
    detail = f"container {name} {how}; read its log with `{logs}`"
    return PodProblem(metadata["name"], "CrashLoopBackOff", detail, crashed_at=crashed_at)


def _staying(pods: Sequence[Pod]) -> list[Pod]:
    """Leaves out pods that are over, and those that a rollout replaces, perhaps to cure them."""
    live = [
        pod
        for pod in pods
        if not pod["metadata"].get("deletionTimestamp")
        and (pod.get("status") or {}).get("phase") not in ("Succeeded", "Failed")
    ]
    old = superseded(live)
    return [pod for pod in live if pod["metadata"]["name"] not in old]


def _condition(pod: Pod, kind: str) -> Mapping[str, Any]:
    conditions = (pod.get("status") or {}).get("conditions") or ()
    return next((each for each in conditions if each.get("type") == kind), {})


def _is_ready(pod: Pod) -> bool:
    return _condition(pod, "Ready").get("status") == "True"


def _created_at(pod: Pod) -> datetime:
    created = pod["metadata"].get("creationTimestamp")
    return parse_time(created) if created else _LONG_AGO


def _settled_at(pod: Pod) -> datetime:
    """When it became Ready; when it was created, if it is not."""
    since = _condition(pod, "Ready").get("lastTransitionTime")
    return parse_time(since) if since and _is_ready(pod) else _created_at(pod)
