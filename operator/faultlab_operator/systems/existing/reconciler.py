"""Reconciles an ExistingSystem: finds its pods, polls them and reports their status.

A pod is never changed, labelled or owned. The reconciler writes only the resource's own status, and Events
about it.

The Secrets that it names are never cached.
"""

import asyncio
import base64
import ssl
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from faultlab.contract.own_client import SPEAKS
from faultlab_operator.children.opt_in import read_opted_in
from faultlab_operator.children.reconciler import (
    BaseReconciler,
)
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.errors import Blocked, NotFound
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.conditions import has_condition
from faultlab_operator.kube.resources import is_ours
from faultlab_operator.services import Services
from faultlab_operator.systems.existing.needs import describe_needs
from faultlab_operator.systems.existing.own_client import ClientReader
from faultlab_operator.systems.existing.poller import StatusPoller
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.resource import ExistingSystem, ExistingSystemStatus
from faultlab_operator.systems.existing.selection import (
    ExternalPod,
    check_namespace,
    check_selector,
    find_external_pods,
    is_selected,
)
from faultlab_operator.systems.existing.server_status import Login
from faultlab_operator.systems.existing.service import PodReader, check_service
from faultlab_operator.systems.existing.status import (
    build_refused_status,
    build_service_status,
    build_store_status,
    derive_status_events,
)
from faultlab_operator.systems.existing.tls import TlsTrust

NOT_READY_REQUEUE_S: Final = 1.0
"""The requeue delay while waiting; changes trigger a reconcile sooner."""
READY_REQUEUE_S: Final = 10.0
MEMBER_SOURCE_KINDS: Final = ("Pod", "StatefulSet")
"""The kinds from which members are discovered."""


@dataclass
class _SystemState:
    """The state kept for one resource between reconciliations."""

    identity: tuple[str, int, Login | None, str | None]
    """The uid, generation, login and CA; if any changes, the members count as new."""
    poller: StatusPoller | PodReader
    admitted: dict[str, str] = field(default_factory=dict)
    """The uid by name of each pod that has been verified to be what the manifest says."""


class ExistingSystemReconciler(BaseReconciler[ExistingSystem]):
    """Finds and polls the pods that each ExistingSystem selects. Watches deliver them once it is cached."""

    def __init__(self, services: Services) -> None:
        super().__init__(services, ExistingSystem)
        self._states: dict[Key, _SystemState] = {}

    async def _converge(self, key: Key, system: ExistingSystem) -> float:
        """Observes the selected pods and writes the status. Returns the requeue delay."""
        return await self._write_status(key, system, await self._observe(key, system))

    async def _report_blocked(self, key: Key, system: ExistingSystem, blocked: Blocked) -> float:
        """Stops following the members, and writes a status that says why. Returns the requeue delay."""
        self._services.members.forget(key)
        status = build_refused_status(system, blocked, self._services.clock.now())
        return await self._write_status(key, system, status)

    async def _reject_spec(self, key: Key, obj: Object, problem: str) -> None:
        """Forgets the system and its members, and then raises BadSpec."""
        self._forget(key)  # Its pods must not remain members, which faults can target.
        await super()._reject_spec(key, obj, problem)

    async def _observe(self, key: Key, system: ExistingSystem) -> ExistingSystemStatus:
        """Finds the members, makes the hub follow them, and returns the new status.

        Raises Unsuitable if there are no members that the lab may touch.
        """
        services = self._services
        check_namespace(key.namespace, services.cache.get("Namespace", "", key.namespace))
        check_selector(system.spec)
        state = await self._load_state(key, system)
        pods, stateful_sets = (services.cache.list(kind, key.namespace) for kind in MEMBER_SOURCE_KINDS)
        external_pods = find_external_pods(system, pods, stateful_sets)
        _check_leader(system, external_pods)
        state.poller.pods = {pod.name: pod for pod in external_pods}
        admitted_before = state.admitted
        problems = await self._admit(state, external_pods)
        services.members.follow(
            key,
            tuple(pod.name for pod in external_pods),
            {pod.name: pod.address for pod in external_pods if pod.address and pod.name in state.admitted},
            {pod.name: pod.uid for pod in external_pods},
            state.poller.fetch_status,
        )
        if system.spec.service is not None:
            await services.members.refresh(key)
            problem = None
            sticky = set[str]()
            try:
                sticky = await check_service(services.kube, key.namespace, system.spec.service, pods)
            except Unsuitable as error:
                problem = error
            status = build_service_status(system, external_pods, problem, services.clock.now())
            status.sticky_members = [pod.name for pod in external_pods if pod.name in sticky] or None
            return status
        if state.admitted != admitted_before or system.spec.speaks == SPEAKS:
            # New members, and those that are known only by their pods, need not wait for the next poll.
            await services.members.refresh(key)
        return build_store_status(
            system, external_pods, services.members.get_views(key), problems, self._services.clock.now()
        )

    async def _load_state(self, key: Key, system: ExistingSystem) -> _SystemState:
        """Reads the login and CA, and returns the resource's state, which is new if they or the spec changed.
        With a new state, also caches the resource's pods, since no watch reports earlier pods again.
        """
        metadata = system.metadata
        cache = self._services.cache
        login = await read_login(self._services.kube, system)
        ca = await read_ca(self._services.kube, system)
        state = self._states.get(key)
        identity = (metadata.uid, metadata.generation, login, ca)
        if state is not None and state.identity == identity:
            return state
        self._forget(key)
        for kind in MEMBER_SOURCE_KINDS:
            for obj in await self._services.kube.list(kind, key.namespace):
                if _is_needed(obj, cache):
                    cache.put(obj)
        spec = system.spec
        poller: StatusPoller | PodReader
        if spec.speaks == SPEAKS:
            poller = ClientReader(spec, key, self._services)
        else:
            poller = PodReader(spec) if spec.service else StatusPoller(self._services.http, spec, login, ca)
        self._states[key] = _SystemState(identity, poller)
        return self._states[key]

    async def _admit(self, state: _SystemState, pods: Sequence[ExternalPod]) -> dict[str, Unsuitable]:
        """Verifies every new pod that has an address, and admits those that pass.

        Forgets the pods that are gone or replaced. Returns the current problems by pod name.
        """
        uids = {pod.name: pod.uid for pod in pods}
        state.admitted = {name: uid for name, uid in state.admitted.items() if uids.get(name) == uid}
        state.poller.refusals = {
            name: refusal for name, refusal in state.poller.refusals.items() if name in uids
        }
        problems = {
            name: refusal for name, refusal in state.poller.refusals.items() if name in state.admitted
        }
        new = [pod for pod in pods if pod.address and pod.name not in state.admitted]
        results = await asyncio.gather(*(_find_problem(state.poller, pod) for pod in new))
        for pod, problem in zip(new, results, strict=True):
            if problem is None:
                state.admitted = state.admitted | {pod.name: pod.uid}
            else:
                problems[pod.name] = problem
        return problems

    async def _write_status(self, key: Key, system: ExistingSystem, status: ExistingSystemStatus) -> float:
        """Writes the status, posts Events for changes, and returns the requeue delay."""
        uid = system.metadata.uid
        if await self._store_status(key, system, status, describe_needs(system.spec, status)):
            for event in derive_status_events(system.status, status):
                await self._services.post_event(key, event, uid=uid)
        return READY_REQUEUE_S if has_condition(status.conditions, "Ready") else NOT_READY_REQUEUE_S

    def _forget(self, key: Key) -> None:
        """Forgets the resource, and the pods that no other resource selects."""
        self._states.pop(key, None)
        super()._forget(key)
        cache = self._services.cache
        for kind in MEMBER_SOURCE_KINDS:
            for obj in cache.list(kind, key.namespace):
                if not _is_needed(obj, cache):
                    cache.drop(obj)


def _is_needed(obj: Object, cache: Cache) -> bool:
    """Returns whether a pod or StatefulSet is the lab's own or is selected by an ExistingSystem."""
    metadata = obj["metadata"]
    return is_ours(obj["kind"], metadata.get("labels")) or any(
        is_selected(manifest, obj)
        for manifest in cache.list(ExistingSystem.kind_name, metadata.get("namespace", ""))
    )


async def _find_problem(poller: StatusPoller | PodReader, pod: ExternalPod) -> Unsuitable | None:
    """Verifies the pod, and returns why it is unsuitable as a member, or None if it is suitable."""
    try:
        await poller.verify(pod)
    except Unsuitable as problem:
        return problem
    return None


def _check_leader(system: ExistingSystem, pods: Sequence[ExternalPod]) -> None:
    """Raises Unsuitable if `spec.leader` names a pod that is not a member."""
    names = [pod.name for pod in pods]
    if system.spec.leader is not None and system.spec.leader not in names:
        raise Unsuitable(
            "UnknownLeader",
            f"spec.leader: {system.spec.leader} is not a member: write one of {', '.join(names)}, or "
            "leave it out to ask the members",
        )


async def read_login(kube: KubeClient, system: ExistingSystem) -> Login | None:
    """Returns the login from the system's Secret, or None if the operator needs none. Raises Blocked.

    With a user's own client, only the load logs in.
    """
    if system.spec.credentials is None or system.spec.speaks == SPEAKS:
        return None
    keys = ["username", "password"]
    secret = await read_opted_in(kube, system.metadata.namespace, system.spec.credentials.secret_name, keys)
    return Login(*(_decode(secret["data"][key]) for key in keys))


async def read_ca(kube: KubeClient, system: ExistingSystem) -> str | None:
    """Reads the CA's certificate from its Secret, as PEM; None if the system has no TLS.

    Raises Unsuitable if the certificate is missing or invalid, or comes with a private key.
    """
    if system.spec.tls is None:
        return None
    secret = system.spec.tls.ca_secret
    namespace = system.metadata.namespace
    try:
        data = (await kube.get("Secret", namespace, secret.name)).get("data") or {}
    except NotFound as error:
        raise Unsuitable(
            "NoSecret",
            f"there is no Secret {secret.name} in namespace {namespace}: make it with "
            f"`kubectl -n {namespace} create secret generic {secret.name} --from-file={secret.key}=FILE`",
        ) from error
    ca = _decode(data.get(secret.key))
    location = f"key {secret.key} of Secret {secret.name}"
    if "PRIVATE KEY" in ca:
        raise Unsuitable("NoCA", f"{location} holds a private key: name one with the CA's certificate alone")
    try:
        TlsTrust(ca, None)
    except (ssl.SSLError, TypeError, ValueError) as error:
        raise Unsuitable("NoCA", f"{location} holds no certificate: put the CA's there, as PEM") from error
    return ca


def _decode(value: str | None) -> str:
    """Returns a value of a Secret as stripped text."""
    return base64.b64decode(value or "").decode(errors="replace").strip()
