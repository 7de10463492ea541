"""Applies the children of a system's resource and follows its members' pods."""

import copy
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final, NamedTuple

from faultlab.contract.member import MemberStatus
from faultlab_kube.objects import get_status
from faultlab_operator.children.common import IMAGE_ID, compute_digest
from faultlab_operator.children.ownership import adopt_volumes, is_terminating, list_own_pods
from faultlab_operator.children.scheduling import check_pod, postpone_spread
from faultlab_operator.core import Key
from faultlab_operator.services import Services

REAPPLY_S: Final = 10.0
"""Children are applied again after this long even without a change, since not all of them are watched."""


class _AppliedChildren(NamedTuple):
    """A record of the children that were last applied."""

    children_digest: str
    """A digest of the children, and of the uids of their pods."""
    checked_digest: str
    """A digest of the StatefulSets, whose pods were found valid."""
    generations: Mapping[str, int | None]
    """The StatefulSets' generations after the apply; a different one means that somebody changed a spec."""
    applied_at: float


class ChildrenApplier:
    """Applies the child objects of custom resources, and skips the requests while nothing has changed."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._applied: dict[Key, _AppliedChildren] = {}

    def forget(self, key: Key) -> None:
        """Forgets what was applied for a resource that has been deleted."""
        self._applied.pop(key, None)

    def _are_applied(self, key: Key, digest: str) -> bool:
        """Returns whether these children were applied recently, and no StatefulSet has changed since."""
        applied = self._applied.get(key)
        if applied is None or applied.children_digest != digest:
            return False
        if self._services.clock.monotonic() - applied.applied_at >= REAPPLY_S:
            return False
        stateful_sets = {
            name: self._services.cache.get("StatefulSet", key.namespace, name) for name in applied.generations
        }
        return all(
            stateful_set is not None
            and stateful_set["metadata"].get("generation") == applied.generations[name]
            for name, stateful_set in stateful_sets.items()
        )

    async def apply(self, key: Key, uid: str, children: Sequence[dict[str, Any]]) -> None:
        """Applies the children unless they are up to date, and adopts their volumes.

        Raises Refused if the API server refuses a child, and Blocked if it would refuse their pods.
        """
        # A new pod needs its ConfigMap and its Service, whose deletion no watch reports.
        pods = list_own_pods(self._services.cache, key, uid)
        digest = compute_digest(uid, children, [pod["metadata"]["uid"] for pod in pods])
        if self._are_applied(key, digest):
            return
        stateful_sets = [child for child in children if child["kind"] == "StatefulSet"]
        checked_digest = compute_digest(stateful_sets)
        if key not in self._applied or self._applied[key].checked_digest != checked_digest:
            for child in stateful_sets:
                await check_pod(self._services.kube, child)
        now = self._services.clock.monotonic()
        generations: dict[str, int | None] = {}
        for child in children:
            applied = await self._services.kube.apply(self._complete(child))
            if child["kind"] == "StatefulSet":
                generations[child["metadata"]["name"]] = applied["metadata"].get("generation")
        for child in stateful_sets:
            if pods and "volumeClaimTemplates" in child["spec"]:
                await adopt_volumes(self._services.kube, child, pods)
        self._applied[key] = _AppliedChildren(digest, checked_digest, generations, now)

    def _complete(self, child: dict[str, Any]) -> dict[str, Any]:
        """Returns the child, with the image's id in the template if it is a StatefulSet of the lab's image.

        A rebuilt image under the same tag then starts a rollout. The default spread alone starts none.
        """
        settings = self._services.settings
        if child["kind"] != "StatefulSet":
            return child
        child = copy.deepcopy(child)
        template = child["spec"]["template"]
        images = [container["image"] for container in template["spec"]["containers"]]
        if settings.image_id and settings.image in images:
            template["metadata"].setdefault("annotations", {})[IMAGE_ID] = settings.image_id
        metadata = child["metadata"]
        if live := self._services.cache.get("StatefulSet", metadata["namespace"], metadata["name"]):
            postpone_spread(child, live)
        return child


def get_replicas(services: Services, key: Key) -> int | None:
    """Returns the replicas in the spec of the StatefulSet that is named like the system; None without one."""
    stateful_set = services.cache.get("StatefulSet", key.namespace, key.name)
    return None if stateful_set is None else int(stateful_set["spec"].get("replicas", 1))


def follow_pods(
    services: Services,
    key: Key,
    names: Sequence[str],
    pods: Collection[Mapping[str, Any]],
    status_type: type[MemberStatus],
) -> None:
    """Tells the members hub to follow the members in `names`, at the addresses of their pods.

    `pods` may include unrelated and terminating pods.
    """
    live_pods = {pod["metadata"]["name"]: pod for pod in pods if not is_terminating(pod)}
    addresses = {
        name: str(address)
        for name in names
        if (address := get_status(live_pods.get(name) or {}).get("podIP"))
    }
    uids = {name: pod["metadata"]["uid"] for name, pod in live_pods.items()}
    services.members.follow(key, tuple(names), addresses, uids, status_type=status_type)
