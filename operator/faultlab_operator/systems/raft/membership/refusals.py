"""Finds the members that refuse to start because their data is gone or damaged. Pure.

Such a member has lost acknowledged state and must not reuse its id. It is removed from the configuration and
rejoins under a new id. The refused id is first recorded on the pod, so that later reconciles can check
whether the replacement is done.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from faultlab.contract.member import ConfigurationStatus
from faultlab.contract.run import MemberView
from faultlab_kube.objects import get_annotations, get_status
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.common.readiness import find_data_loss_exit
from faultlab_operator.systems.raft.membership.configuration import (
    find_following_voters,
    get_names,
    map_names_to_ids,
)

REFUSED_AS: Final = "faultlab.dev/refused-as"
"""The pod annotation that holds the member's id at the time when its refusal was first seen."""

Object = Mapping[str, Any]

_LOG_HEAD: Final = re.compile(r"^\S+ [A-Z]+ [\w.]+: ")


@dataclass(frozen=True, slots=True)
class RefusingMember:
    """A member that refuses to start without its data, and must be replaced. One is replaced at a time."""

    name: str
    id: str
    """The member's id in the configuration, whose data is lost."""
    pod_uid: str
    recorded: bool
    """Whether its id is recorded on its pod, which begins the replacement."""
    explanation: str
    """The member's own explanation; may be empty."""
    blocked: str = ""
    """Why the member cannot be replaced now; empty if it can."""
    queued: bool = False
    """Whether the replacement is only waiting for an earlier step."""
    running: bool = False
    """Whether the member was started once more, and has not ended yet."""


def is_refused(pod: Object) -> bool:
    """Returns whether the member's process ended for lack of its data, and is not running again."""
    return find_data_loss_exit(pod) is not None and not _is_running(pod) and not is_terminating(pod)


def get_refused_id(pod: Object) -> str | None:
    """Returns the member's id when its refusal to start was first seen, or None if none is noted."""
    member_id: str | None = get_annotations(pod).get(REFUSED_AS)
    return member_id


def pick_member_to_replace(
    configuration: ConfigurationStatus | None, pods: Sequence[Object], views: Mapping[str, MemberView]
) -> RefusingMember | None:
    """Picks a member without usable data to replace: the one in progress, otherwise the first by name.

    Returns None if there is none. The result's `blocked` says why it must wait: another change is under way,
    no majority is left, or it has restarted and may recover.
    """
    if configuration is None:
        return None
    id_by_name = map_names_to_ids(configuration)
    open_refusals = [
        RefusingMember(
            str(pod["metadata"]["name"]),
            id_by_name[pod["metadata"]["name"]],
            str(pod["metadata"].get("uid") or ""),
            get_refused_id(pod) is not None,
            _extract_last_log_line(pod),
            running=_is_running(pod),
        )
        for pod in pods
        if _is_without_data(pod, views)
        and pod["metadata"]["name"] in id_by_name
        and get_refused_id(pod) in (None, id_by_name[pod["metadata"]["name"]])
    ]
    if not open_refusals:
        return None
    first = min(open_refusals, key=lambda refusal: (not refusal.recorded, refusal.name))
    if first.recorded:
        return first
    under_way = get_names((*configuration.learners, *configuration.outgoing)) - {first.name}
    if under_way:
        ahead = f"{', '.join(sorted(under_way))} first"
        return replace(first, blocked=f"it is waiting for its turn: {ahead}", queued=True)
    blocked = _explain_missing_majority(first, configuration, views)
    if first.running and not blocked:
        return replace(first, blocked="it has been restarted and may recover", queued=True)
    return replace(first, blocked=blocked)


def find_replaced_pods(configuration: ConfigurationStatus | None, pods: Sequence[Object]) -> list[Object]:
    """Returns the pods whose refused id has been replaced, so that a restart picks up the new id."""
    if configuration is None:
        return []
    id_by_name = map_names_to_ids(configuration)
    return [
        pod
        for pod in pods
        if is_refused(pod)
        and get_refused_id(pod) is not None
        and id_by_name.get(pod["metadata"]["name"]) not in (None, get_refused_id(pod))
    ]


def _explain_missing_majority(
    refusal: RefusingMember, configuration: ConfigurationStatus, views: Mapping[str, MemberView]
) -> str:
    """Returns a message if too few other voters are left to replace the member; empty otherwise."""
    voters = get_names(configuration.voters)
    remaining = find_following_voters(configuration, views) - {refusal.name}
    if len(remaining) * 2 > len(voters):
        return ""
    return (
        f"only {len(remaining)} of {len(voters)} voters are left and follow a leader, which is not a "
        "majority: bring the others back first; data that a majority has lost cannot be recovered"
    )


def _is_without_data(pod: Object, views: Mapping[str, MemberView]) -> bool:
    """Returns whether the member refused to start and has not responded since, even across its restarts."""
    if find_data_loss_exit(pod) is None or is_terminating(pod):
        return False
    view = views.get(pod["metadata"]["name"])
    return not _is_running(pod) or view is None or not view.reachable


def _is_running(pod: Object) -> bool:
    """Returns whether any container of the pod is running."""
    containers = get_status(pod).get("containerStatuses") or ()
    return any("running" in (container.get("state") or {}) for container in containers)


def _extract_last_log_line(pod: Object) -> str:
    """Returns the last line that the member logged before it exited, without the time and level."""
    lines = str((find_data_loss_exit(pod) or {}).get("message") or "").strip().splitlines()
    return _LOG_HEAD.sub("", lines[-1])[:300] if lines else ""
