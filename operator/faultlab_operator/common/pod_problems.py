"""Explains why a pod does not start or is not ready, and whether waiting can help. Pure.

A pod must never count as hopeless if it is only slow, waits for another pod, or is still in back-off after an
earlier run's fault.
"""

from collections.abc import Mapping, Sequence, Set
from datetime import UTC, datetime, timedelta
from typing import Any, Final, Literal, NamedTuple

from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.printed import mask_printed
from faultlab_kube.objects import get_status, has_ended
from faultlab_operator.common.containers import get_container_status, list_container_statuses, list_containers
from faultlab_operator.common.controllers import Pod, find_superseded_pods
from faultlab_operator.common.readiness import get_condition, get_last_termination, is_pod_ready
from faultlab_operator.common.times import parse_time

MAX_DETAIL_LENGTH: Final = 600
"""How many characters of a node's or a container's own message are kept."""
MIN_CRASHES: Final = 5
"""The number of crashes that count as a crash loop.

Kubelet's back-off spreads them over more than a minute.
"""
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
"""Phrases by which container runtimes report a missing image. Other failures to pull may be temporary."""
_TIMEOUT_S: Final = {
    "InvalidImageName": 0,
    "ErrImageNeverPull": 0,
    "CreateContainerConfigError": 30,  # A controller may still create the Secret or the ConfigMap.
    **dict.fromkeys(_PULL_FAILED, 300),
}
"""The pod's age from which each waiting reason counts as permanent.

Unschedulable is not listed, because an autoscaler may fix it at any age.
"""
_KILLED_EXIT_CODES: Final = (137, 143)
_LONG_AGO: Final = datetime.min.replace(tzinfo=UTC)


class PodProblem(NamedTuple):
    """What keeps a pod from running."""

    pod: str
    reason: str
    """The reason as `kubectl get pods` shows it, such as ImagePullBackOff."""
    detail: str
    permanent_from: datetime | None = None
    """The time from which only a user's change can fix the problem; None if it may go away by itself."""
    crashed_at: datetime | None = None
    """When the container last started, if it has crashed `MIN_CRASHES` times."""

    def is_permanent(self, now: datetime) -> bool:
        """Returns whether only a user's change can still fix the problem."""
        return self.permanent_from is not None and self.permanent_from <= now

    @property
    def message(self) -> str:
        """The problem as `pod: reason: detail`, without the last part if there is no detail."""
        return f"{self.pod}: {self.reason}: {self.detail}".rstrip(": ")

    @property
    def cause(self) -> str:
        """An identifier that stays the same while the problem lasts, although kubelet alternates pull
        reasons.
        """
        return f"{self.pod}, {_PULL_FAILED[0] if self.reason in _PULL_FAILED else self.reason}"


class Crash(NamedTuple):
    """A container that has ended by itself."""

    pod: str
    container: str
    exit_code: int


UnreadyState = Literal["crashed", "restarting", "starting", "stuck", "standby"]
"""Why a container is not ready. `restarting` waits for the kubelet after a kill.

In the last three states it is running: `stuck` has exceeded its time, and `standby` has handed over to
another pod, as when only the primary's probe succeeds.
"""


class UnreadyContainer(NamedTuple):
    """A container that is not ready, in a pod that was Ready until a fault."""

    pod: str
    container: str
    state: UnreadyState
    exit_code: int | None = None
    """The exit code, if the container has crashed."""


def find_pod_problem(pod: Pod) -> PodProblem | None:
    """Returns what keeps the pod from running, or None if it runs or is starting normally."""
    for container in list_container_statuses(pod):
        if problem := _find_container_problem(pod, container):
            return problem
    return find_scheduling_problem(pod)


def find_scheduling_problem(pod: Pod) -> PodProblem | None:
    """Returns why the scheduler has found no node for the pod, or None."""
    scheduled = get_condition(pod, "PodScheduled")
    # The scheduler tries again at once after an error of its own, such as a conflict over a volume's claim.
    if scheduled.get("status") == "False" and scheduled.get("reason") != "SchedulerError":
        reason = scheduled.get("reason") or "Unschedulable"
        detail = scheduled.get("message") or ""
        return PodProblem(pod["metadata"]["name"], reason, detail[:MAX_DETAIL_LENGTH])
    return None


def find_first_problem(pods: Sequence[Pod]) -> PodProblem | None:
    """Returns the first problem among the pods, ignoring those that have finished or are being replaced."""
    return next(filter(None, map(find_pod_problem, _filter_remaining(pods))), None)


def find_awaited_images(pods: Sequence[Pod]) -> tuple[str, ...]:
    """Returns the images that the pods' nodes may be pulling.

    A pod's status does not tell a pull from the other steps of creating a container, which are brief.
    """
    return tuple(dict.fromkeys(filter(None, map(_find_awaited_image, _filter_remaining(pods)))))


def _find_awaited_image(pod: Pod) -> str | None:
    """Returns the image of the container that is being created, unless that image is never pulled."""
    spec = pod.get("spec") or {}
    init_containers = spec.get("initContainers") or ()
    for container in (*init_containers, *(spec.get("containers") or ())):
        status = get_container_status(pod, container["name"])
        state = status.get("state") or {}
        is_created_next = (state.get("waiting") or {}).get("reason") in _STARTING
        if is_created_next and container.get("imagePullPolicy") != "Never":
            return str(container["image"])
        if container in init_containers and not status.get("ready"):
            break  # The later containers wait for this one, and not for their images.
    return None


def find_permanent_problems(pods: Sequence[Pod], waiting_since: datetime, now: datetime) -> list[PodProblem]:
    """Returns the problems that waiting cannot fix. `pods` are all pods that may depend on each other.

    Crashes count only if every unready pod has crashed since `waiting_since`, and after the pods had time to
    settle.
    """
    pods = _filter_remaining(pods)
    problems = [find_pod_problem(pod) for pod in pods if not is_pod_ready(pod)]
    lasting = [problem for problem in problems if problem and problem.is_permanent(now)]
    if lasting or not problems:
        return lasting
    # A crash proves nothing while another pod may still come up, or if it was before the wait.
    settled = max(map(_get_settled_time, pods))
    counts_from = max(waiting_since, settled + DEPENDENCY_TIMEOUT)
    crashing = [
        problem
        for problem in problems
        if problem and problem.crashed_at and problem.crashed_at >= counts_from
    ]
    return crashing if len(crashing) == len(problems) else []


def find_crashes(pods: Sequence[Pod]) -> tuple[Crash, ...]:
    """Returns the containers that are not ready, and that last ended by themselves or ran out of memory.

    A container in a crash loop is not always in back-off: it may just have been started again.
    """
    found = []
    for pod in _filter_remaining(pods):
        for container in list_container_statuses(pod):
            ended = get_last_termination(container)
            if container.get("ready") or not ended or ended.get("exitCode") is None:
                continue
            if ended["exitCode"] not in _KILLED_EXIT_CODES or ended.get("reason") == "OOMKilled":
                found.append(Crash(pod["metadata"]["name"], container.get("name", ""), ended["exitCode"]))
    return tuple(found)


def describe_instability(pod: Pod, healed: datetime, now: datetime) -> str:
    """Describes a container that is down or may be in a crash loop; empty if the pod has none.

    Such a container can be ready between two crashes, so it has to outlive its previous instance.
    """
    for spec in list_containers(pod):
        status = get_container_status(pod, spec["name"])
        ended = get_last_termination(status)
        if not ended:
            continue
        exited = f"its container {spec['name']} exited with code {ended.get('exitCode')}"
        started = ((status.get("state") or {}).get("running") or {}).get("startedAt")
        if not started:
            return f"{exited} and has not been restarted yet"
        if now - parse_time(started) < _compute_min_uptime(ended, healed):
            return f"{exited} and has only just been restarted"
    return ""


def _compute_min_uptime(ended: Mapping[str, Any], healed: datetime) -> timedelta:
    """Returns how long a restarted container must run to count as recovered, given how it last ended."""
    finished = ended.get("finishedAt")
    if finished and parse_time(finished) > healed:
        lifetime = parse_time(finished) - parse_time(ended.get("startedAt") or finished)
        return MIN_UPTIME + min(lifetime, MAX_CRASH_INTERVAL)
    # Before the heal, a signal or a clean exit was the fault's doing.
    return timedelta() if ended.get("exitCode") in (0, *_KILLED_EXIT_CODES) else MIN_UPTIME


def was_restarted(pod: Pod, since: datetime) -> bool:
    """Returns whether the pod was replaced after `since`, or a container was killed and none has crashed."""
    statuses = [get_container_status(pod, spec["name"]) for spec in list_containers(pod)]
    exit_codes = [ended.get("exitCode") for status in statuses if (ended := get_last_termination(status))]
    if exit_codes:
        return all(code in (0, *_KILLED_EXIT_CODES) for code in exit_codes)
    started = get_status(pod).get("startTime")
    return not started or parse_time(started) >= since.replace(microsecond=0)


def find_ready_pods(pods: Sequence[Pod]) -> set[str]:
    """Returns the names of the pods that are Ready."""
    return {pod["metadata"]["name"] for pod in pods if is_pod_ready(pod)}


def find_newly_unready(
    pods: Sequence[Pod], onset: datetime, healed: datetime, now: datetime, standbys: Set[str] = frozenset()
) -> tuple[UnreadyContainer, ...]:
    """Returns the unready containers of the pods that have stopped being Ready since `onset`.

    `standbys` names the pods that were not Ready before `onset`.
    """
    handed_over = bool(standbys & find_ready_pods(pods))
    unready = []
    for pod in _filter_remaining(pods):
        lost_at = find_readiness_loss_time(pod)
        if lost_at is None or lost_at < onset - _ROUNDING:
            continue
        exit_codes = {crash.container: crash.exit_code for crash in find_crashes([pod])}
        for spec in list_containers(pod):
            name = spec["name"]
            status = get_container_status(pod, spec["name"])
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
                state = (
                    "stuck" if waited >= READY_TIMEOUT + _compute_probe_delay(spec, status) else "starting"
                )
            unready.append(UnreadyContainer(pod["metadata"]["name"], name, state, exit_codes.get(name)))
    return tuple(unready)


def find_readiness_loss_time(pod: Pod) -> datetime | None:
    """Returns when the pod stopped being Ready, or None if it is Ready or never was.

    A pod that never was Ready has a condition that is as old as its start.
    """
    since = get_condition(pod, "Ready").get("lastTransitionTime")
    if not since or is_pod_ready(pod):
        return None
    started = pod["status"].get("startTime")
    started_at = parse_time(started) if started else _get_creation_time(pod)
    return parse_time(since) if parse_time(since) > started_at + _ROUNDING else None


def _compute_probe_delay(spec: Mapping[str, Any], status: Mapping[str, Any]) -> timedelta:
    """Returns the time that a container's probes allow it for starting, or need to find it ready."""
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


def _find_container_problem(pod: Pod, container: Mapping[str, Any]) -> PodProblem | None:
    """Returns why the container with this status crashes or cannot start; None if it runs or is starting
    normally.
    """
    state = container.get("state") or {}
    waiting = state.get("waiting") or {}
    ended = state.get("terminated") or {}
    reason = waiting.get("reason")
    detail = waiting.get("message") or ""
    if reason == "CrashLoopBackOff":
        return _describe_crash(pod, container, (container.get("lastState") or {}).get("terminated") or {})
    if ended.get("exitCode") and container.get("restartCount"):
        return _describe_crash(pod, container, ended)  # Kubelet reports the back-off late, or not at all.
    if reason is None or reason in _STARTING:
        return None
    timeout_s = _TIMEOUT_S.get(reason)
    if reason in _PULL_FAILED and any(text in detail for text in _NO_SUCH_IMAGE):
        timeout_s = 0
    lasts_from = None if timeout_s is None else _get_creation_time(pod) + timedelta(seconds=timeout_s)
    return PodProblem(
        pod["metadata"]["name"], reason, _mask_message(pod, detail)[:MAX_DETAIL_LENGTH], lasts_from
    )


def _mask_message(pod: Pod, message: str) -> str:
    """Masks a container's message, which may repeat a secret from its variables or arguments."""
    return mask_printed(ManifestSecrets(pod.get("spec")).masker, message) if message else ""


def _describe_crash(pod: Pod, container: Mapping[str, Any], ended: Mapping[str, Any]) -> PodProblem:
    """Returns a CrashLoopBackOff problem with the exit code, the cause and the command for the log.

    `crashed_at` is set only if the container crashes repeatedly and by itself.
    """
    metadata = pod["metadata"]
    name = container.get("name", "")
    code = ended.get("exitCode")
    out_of_memory = ended.get("reason") == "OOMKilled"
    ending = "ended" if code is None else f"exited with code {code}"
    last_line = _mask_message(pod, (ended.get("message") or "").strip()).rpartition("\n")[2][
        :MAX_DETAIL_LENGTH
    ]
    if cause := "out of memory" if out_of_memory else last_line:
        ending += f" ({cause})"
    logs = f"faultlab logs {metadata['name']} -n {metadata.get('namespace')} -c {name} --previous"
    # A fault or a probe may have killed it.
    by_itself = out_of_memory or code not in _KILLED_EXIT_CODES
    in_crash_loop = container.get("restartCount", 0) + 1 >= MIN_CRASHES
    # A container that could not be started has no start time, or that of 1970.
    attempt = ended.get("finishedAt" if ended.get("reason") == "StartError" else "startedAt")
    crashed_at = parse_time(attempt) if attempt and by_itself and in_crash_loop else None
    detail = f"container {name} {ending}; read its log with `{logs}` (on a cluster, add --context)"
    return PodProblem(metadata["name"], "CrashLoopBackOff", detail, crashed_at=crashed_at)


def _filter_remaining(pods: Sequence[Pod]) -> list[Pod]:
    """Returns the pods that are not finished, terminating, or being replaced by a rollout, which may fix
    them.
    """
    live = [pod for pod in pods if not pod["metadata"].get("deletionTimestamp") and not has_ended(pod)]
    old = find_superseded_pods(live)
    return [pod for pod in live if pod["metadata"]["name"] not in old]


def _get_creation_time(pod: Pod) -> datetime:
    """Returns the pod's `creationTimestamp`, or the earliest possible time if it has none."""
    created = pod["metadata"].get("creationTimestamp")
    return parse_time(created) if created else _LONG_AGO


def _get_settled_time(pod: Pod) -> datetime:
    """Returns when the pod became Ready, or when it was created if it is not Ready."""
    since = get_condition(pod, "Ready").get("lastTransitionTime")
    return parse_time(since) if since and is_pod_ready(pod) else _get_creation_time(pod)
