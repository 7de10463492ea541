"""The steps that the reconcilers of all systems share. `BaseReconciler.reconcile` lists them."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final, NamedTuple

from pydantic import ValidationError

from faultlab_operator.children.apply import ChildrenApplier
from faultlab_operator.children.availability import (
    Needs,
    assess_availability,
    assess_node_loss,
    locate_members,
)
from faultlab_operator.children.ownership import (
    get_controller_uid,
    has_leftover_volumes,
    is_terminating,
    list_own_pods,
)
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.common.pod_problems import find_first_problem
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import BadSpec, Blocked, Refused, SecretUnusable
from faultlab_operator.kube.conditions import has_condition, set_condition
from faultlab_operator.resources.base import Resource, find_condition
from faultlab_operator.resources.system import AVAILABLE, SURVIVES_NODE_LOSS, SystemStatus
from faultlab_operator.services import Services

CHILD_REFUSED: Final = "ChildRefused"
WAITING_FOR_PREDECESSOR: Final = "WaitingForPredecessor"


class Prerequisites(NamedTuple):
    """What a system needs before its children can be applied."""

    stateful_sets: Sequence[str] = ()
    """The names of its StatefulSets, which nobody else may be using."""
    volume_selector: dict[str, str] | None = None
    """The labels of its volumes, of which no earlier system may have left any. None if it has no volumes."""
    key_labels: dict[str, str] | None = None
    """The labels for the Secret with its members' key. None if its members need no key."""


class BaseReconciler[ResourceT: Resource](ABC):
    """Reconciles the resources of one kind of system.

    A subclass implements `_converge` and `_report_blocked`. If it creates children, it also overrides
    `_list_prerequisites`, and if it keeps state for each resource, it extends `_forget`.
    """

    def __init__(self, services: Services, kind: type[ResourceT]) -> None:
        self._services = services
        self._kind = kind
        self._keys = PeerKeys(services.kube, services.clock)
        self._children = ChildrenApplier(services)
        self._uids: dict[Key, str] = {}
        """The uid of the resource that was last reconciled under each name."""

    async def run(self) -> None:
        """Works in the background until cancelled. By default there is nothing to do."""
        await asyncio.Event().wait()

    async def reconcile(self, key: Key) -> float | None:
        """Reconciles one resource; returns the seconds until the next pass, or None to wait for a change.

        Forgets a resource that is being deleted, and rejects an invalid spec. Otherwise checks that no other
        StatefulSet or old volume is in the way, establishes the members' key and converges, or reports what
        blocks the resource.
        """
        obj = self._services.cache.get(*key)
        if obj is None or is_terminating(obj):
            self._uids.pop(key, None)
            self._forget(key)
            return None
        self._forget_predecessor(key, obj)

        try:
            resource = self._parse(obj)
        except BadSpec as error:
            await self._reject_spec(key, obj, str(error))
            return None

        prerequisites = self._list_prerequisites(resource)
        try:
            self._check_names_are_free(key, resource, prerequisites)
            await self._check_old_volumes_are_gone(key, resource, prerequisites)
            await self._establish_key(key, resource, prerequisites)
            return await self._converge(key, resource)
        except Blocked as blocked:
            return await self._report_blocked(key, resource, blocked)

    # What a subclass supplies.

    @abstractmethod
    async def _converge(self, key: Key, resource: ResourceT, /) -> float:
        """Applies the children, follows the members and writes the status.

        Returns the seconds until the next pass. Raises Blocked.
        """

    @abstractmethod
    async def _report_blocked(self, key: Key, resource: ResourceT, blocked: Blocked, /) -> float:
        """Writes a status that says what blocks the system. Returns the seconds until the next pass."""

    def _list_prerequisites(self, _resource: ResourceT, /) -> Prerequisites:
        """Returns what the resource needs before its children can be applied; by default nothing."""
        return Prerequisites()

    def _parse(self, obj: Object) -> ResourceT:
        """Parses the object into this kind's resource model. Raises BadSpec if it is invalid."""
        try:
            return self._kind.parse(obj)
        except ValidationError as error:
            raise BadSpec(describe_validation_error(error)) from error

    async def _reject_spec(self, key: Key, _obj: Object, problem: str, /) -> None:
        """Handles an invalid spec. By default it raises BadSpec, which the queue logs before it retries."""
        raise BadSpec(f"{key}: {problem}")

    def _forget(self, key: Key) -> None:
        """Forgets a resource's applied children, its members' key and its members' views; safe to repeat."""
        self._children.forget(key)
        self._keys.forget(key)
        self._services.members.forget(key)

    # The shared steps.

    async def _store_status(self, key: Key, resource: ResourceT, status: SystemStatus, needs: Needs) -> bool:
        """Adds what all systems report to the status, writes it, and returns whether it has changed.

        That is where the members run, the conditions that follow from `needs`, and `hasBeenReady`.
        """
        services = self._services
        before = resource.status
        assert isinstance(before, SystemStatus)
        self._report_unschedulable(key, resource, status)
        locate_members(services.cache, key.namespace, status, before)
        for kind, assessment in (
            (AVAILABLE, assess_availability(needs)),
            (SURVIVES_NODE_LOSS, assess_node_loss(needs, status.members)),
        ):
            status.conditions = set_condition(
                status.conditions,
                kind,
                *assessment,
                generation=resource.metadata.generation,
                now=services.clock.now(),
            )
        status.has_been_ready = has_condition(status.conditions, "Ready") or before.has_been_ready
        return await services.kube.patch_status(*key, status.wire(), uid=resource.metadata.uid)

    def _report_unschedulable(self, key: Key, resource: ResourceT, status: SystemStatus) -> None:
        """Adds to a false Ready condition why the first pod without a node has none, unless it is there."""
        ready = find_condition(status.conditions, "Ready")
        if ready is None or ready.status == "True":
            return
        pods = list_own_pods(self._services.cache, key, resource.metadata.uid)
        problem = find_first_problem([pod for pod in pods if not pod["spec"].get("nodeName")])
        if problem is not None and f"{problem.pod}: {problem.reason}" not in ready.message:
            ready.message = f"{ready.message[:1024]}; {problem.message}"

    def _forget_predecessor(self, key: Key, obj: Object) -> None:
        """Forgets an earlier resource of this name, which may have been replaced between two passes."""
        uid = obj["metadata"]["uid"]
        if self._uids.get(key, uid) != uid:
            self._forget(key)
        self._uids[key] = uid

    def _check_names_are_free(self, key: Key, resource: ResourceT, prerequisites: Prerequisites) -> None:
        """Raises Blocked if one of the StatefulSets exists and belongs to somebody else."""
        for name in prerequisites.stateful_sets:
            stateful_set = self._services.cache.get("StatefulSet", key.namespace, name)
            if stateful_set is None:
                continue
            owner_uid = get_controller_uid(stateful_set)
            if owner_uid is None:
                advice = f"delete it, or give this {key.kind} another name"
                raise Blocked("NameTaken", f"there is a StatefulSet {name} that is not the lab's: {advice}")
            if owner_uid != resource.metadata.uid:
                raise Blocked(WAITING_FOR_PREDECESSOR, f"another StatefulSet {name} has to be deleted first")

    async def _check_old_volumes_are_gone(
        self, key: Key, resource: ResourceT, prerequisites: Prerequisites
    ) -> None:
        """Raises Blocked if a new system's members would start with the data of an earlier one."""
        cache = self._services.cache
        selector = prerequisites.volume_selector
        if selector is None:
            return
        if any(cache.get("StatefulSet", key.namespace, name) for name in prerequisites.stateful_sets):
            return  # The system has started, so the volumes are its own.
        if await has_leftover_volumes(self._services.kube, key.namespace, selector, resource.metadata.uid):
            message = f"volumes of an earlier {key.kind} {key.name} are still being deleted"
            raise Blocked(WAITING_FOR_PREDECESSOR, message)

    async def _establish_key(self, key: Key, resource: ResourceT, prerequisites: Prerequisites) -> None:
        """Reads or creates the members' key, unless the system needs none.

        Members read the key once, so all pods that are older than its Secret are deleted together.
        Raises Blocked if the API server refuses, or the Secret is unusable.
        """
        if prerequisites.key_labels is None:
            return
        pods = list_own_pods(self._services.cache, key, resource.metadata.uid)
        pod_uids = {pod["metadata"]["uid"] for pod in pods}
        try:
            with block_on_refusal():
                created_at = await self._keys.establish(
                    key, resource.metadata, prerequisites.key_labels, pod_uids
                )
        except SecretUnusable as error:
            raise Blocked("KeyUnusable", str(error)) from error
        for pod in pods:
            metadata = pod["metadata"]
            if not is_terminating(pod) and parse_time(metadata["creationTimestamp"]) < created_at:
                await self._services.kube.delete("Pod", key.namespace, metadata["name"], uid=metadata["uid"])


@contextmanager
def block_on_refusal() -> Iterator[None]:
    """Raises Blocked if the API server refuses a child that is applied inside the `with` statement."""
    try:
        yield
    except Refused as error:
        raise Blocked(CHILD_REFUSED, f"the API server refused a child: {error}") from error
