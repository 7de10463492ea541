"""Turns what a load and its pod report into the fields and messages of a LoadTest's status. Pure."""

import re
import textwrap
from collections.abc import Mapping
from typing import Any, Final

from faultlab import __version__
from faultlab.contract.load import OTHER_VERSION, LoadProgress, LoadStatus
from faultlab.contract.locustfile.settings import describe_ignored_settings
from faultlab_kube.objects import get_status
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.common.containers import get_container_status
from faultlab_operator.common.limit import describe_limit
from faultlab_operator.common.times import compute_load_start_ns, format_wall_ns
from faultlab_operator.loads.limit import convert_limit
from faultlab_operator.loads.resource import LoadTest

MAX_DETAIL_LENGTH: Final = 1500
"""How many characters of a container's message are kept. A condition's message may have 2048."""
MIN_COMPLETED_SHARE: Final = 0.9
"""The share of scheduled operations that a load must complete to count as keeping up."""
_CONFIG_REFUSED: Final = re.compile(
    rf"faultlab-load: \S+: ((?:{OTHER_VERSION}|Object contains unknown field).*)"
)
"""A load's refusal of another version. One that cannot compare versions does not know the field."""
_LAST_OWN_EXIT_CODE: Final = 128
"""Higher codes stand for signals. A container runtime reports this one if the program cannot be started."""


def extract_counters(status: LoadStatus, earlier: LoadProgress) -> dict[str, Any]:
    """Returns the fields of a LoadTest's status that hold the load's counts, rates and latencies.

    The counts include those of `earlier` pods.
    """
    window = status.window
    ok = earlier.ok + status.ok
    fail = earlier.fail + status.fail
    info = earlier.info + status.info
    return {
        "operations": ok + fail + info,
        "ok": ok,
        "fail": fail,
        "info": info,
        "busy": earlier.busy + status.busy,
        "missed": earlier.missed + status.missed,
        "users": status.users,
        "offered_per_second": status.offered_per_second,
        "times": status.times,
        "ended": status.ended or None,
        "limit": convert_limit(status.limit),
        "operations_per_second": round(window.operations_per_second, 1),
        "p50_ms": None if window.p50_ms is None else round(window.p50_ms, 2),
        "p99_ms": None if window.p99_ms is None else round(window.p99_ms, 2),
    }


def find_start_time(status: LoadStatus) -> str | None:
    """Returns when the pod's first operation completed, in RFC 3339; None if none has."""
    if status.running_since_monotonic_ns is None:
        return None
    delay_ns = status.running_since_monotonic_ns - status.started_at_monotonic_ns
    return format_wall_ns(compute_load_start_ns(status) + delay_ns)


def describe_load(status: LoadStatus) -> str:
    """Returns the load's own message, or else its users (actual and requested) and phase.

    Also mentions a rate that falls short, ignored settings and the latest change.
    """
    if status.message:
        return status.message
    requested_users = status.users if status.told is None else status.told.users
    if status.times is not None:
        requested_users = status.users_wanted
    message = (
        f"{status.users} users"
        if status.users == requested_users
        else f"{status.users} of {requested_users} users"
    )
    if status.shaped_by:
        message = f"{status.users} users, set by {status.shaped_by}"
    message = f"{message}; {status.phase}"
    done = status.window.operations_per_second
    due = status.offered_per_second
    if status.phase == "running" and due is not None and done < MIN_COMPLETED_SHARE * due:
        message = f"{message}, with {done:.0f} of the {due:.0f} operations/s that are due"
    if status.limit is not None and status.limit.steps:
        message = f"{message}; {describe_limit(status.limit)}"
    if status.set_aside:
        message = f"{message}; {describe_ignored_settings(status.set_aside)}"
    changes = [change.message for change in status.changes if change.by != "machine"]
    return f"{message}; {changes[-1]}" if changes else message


def describe_image_problem(load: LoadTest, pod: Mapping[str, Any]) -> str:
    """Returns why the user's own image cannot run, or "" if it can or the load has none."""
    user_code = load.spec.client or load.spec.locustfile
    field = load.spec.own_field
    image = user_code and user_code.image
    if not image:
        return ""
    for container in get_status(pod).get("containerStatuses") or ():
        state = container.get("state") or {}
        state_details = state.get("waiting") or state.get("terminated") or {}
        detail = (state_details.get("message") or state_details.get("reason") or "")[:MAX_DETAIL_LENGTH]
        if state_details.get("reason") in (
            "ErrImagePull",
            "ImagePullBackOff",
            "ErrImageNeverPull",
            "InvalidImageName",
        ):
            return (
                f"the image {image} cannot be pulled: {detail}. If you need only Python packages, write "
                f"{field}.requirements instead of {field}.image"
            )
        if state_details.get("reason") in ("StartError", "ContainerCannotRun", "RunContainerError"):
            return f"the image {image} cannot run the load: build it FROM the lab's own image ({detail})"
        if refusal := _CONFIG_REFUSED.search(detail):
            return (
                f"the image {image} has another version than the operator ({refusal[1]}): build it FROM the "
                f"lab's image of version {__version__}, and write its new tag in {field}.image"
            )
    return ""


def get_termination(pod: Mapping[str, Any]) -> Mapping[str, Any]:
    """Returns the state in which the load's container ended; empty if it never ran."""
    return (get_container_status(pod, "load").get("state") or {}).get("terminated") or {}


def has_exited_by_itself(pod: Mapping[str, Any]) -> bool:
    """Returns whether the load's process chose to exit, and no signal, eviction or reboot ended it."""
    exit_code = get_termination(pod).get("exitCode")
    is_removed = is_terminating(pod) or get_status(pod).get("reason")
    return exit_code is not None and exit_code <= _LAST_OWN_EXIT_CODE and not is_removed


def describe_pod_end(pod: Mapping[str, Any]) -> str:
    """Returns a sentence on how the load's pod ended, with the error if the process exited by itself."""
    termination = get_termination(pod)
    if reason := get_status(pod).get("reason"):
        return f"the load's pod ended ({reason})"
    if not termination:
        return "the load's pod ended"
    ending = f"the load's process ended with exit code {termination.get('exitCode')}"
    if termination.get("reason") == "OOMKilled":
        return f"{ending}, out of memory"
    # The message is the end of the log. Its last line is the error, but only if there was one.
    error = (termination.get("message") or "").strip().rpartition("\n")[2]
    if not error or not has_exited_by_itself(pod):
        return ending
    return f"{ending}: {textwrap.shorten(error, MAX_DETAIL_LENGTH)}"


def advise_rerun(load: LoadTest, message: str) -> str:
    """Returns the message with the command that starts the load afresh, unless a Scenario owns the load."""
    metadata = load.metadata
    if metadata.belongs_to_scenario:
        return message
    reason = "A load that records a history runs once; to" if load.spec.record else "To"
    command = (
        f"kubectl -n {metadata.namespace} get loadtest {metadata.name} -o yaml | kubectl replace --force -f -"
    )
    return f"{message.rstrip('.')}. {reason} start it afresh, type `{command}`"
