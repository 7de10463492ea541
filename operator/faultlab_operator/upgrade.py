"""Brings what earlier releases left in a cluster into today's form, so that no reconciler knows another.

The API version is the number of the resources' format. Within one version, each step below recognizes an
older form by what it lacks. A release that stores something which this one would misread serves a new API
version, and this operator then refuses to start.
"""

from typing import Final

from pydantic import ValidationError

from faultlab import __version__
from faultlab_kube.objects import get_status, has_ended
from faultlab_operator.children.ownership import get_controller_uid, get_own_pod
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core import Key, Reconciler
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import OperatorError
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.conditions import set_condition
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.loads.standing import POD_ENDED, POD_GONE, can_restart
from faultlab_operator.loads.status import advise_rerun
from faultlab_operator.resources.base import GROUP, VERSION
from faultlab_operator.resources.system import SURVIVES_NODE_LOSS
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND

REQUEUE_S: Final = 0.5


async def refuse_later_release(kube: KubeClient) -> None:
    """Raises OperatorError if the lab's CRDs have an API version that this release does not know."""
    if unknown := set(await kube.list_api_versions(GROUP)) - {VERSION}:
        raise OperatorError(
            f"the cluster's resources have the API version {GROUP}/{max(unknown)} of a later release, and "
            f"Faultlab {__version__} reads only {VERSION}: install that release again"
        )


class UpgradingReconciler:
    """Passes a resource on to its reconciler once it has today's form.

    It checks before every pass, because a backup can bring an older form back at any time.
    """

    def __init__(self, services: Services, reconciler: Reconciler) -> None:
        self._services = services
        self._reconciler = reconciler

    async def reconcile(self, key: Key) -> float | None:
        """Upgrades and reconciles the resource, and returns the seconds until the next pass."""
        if await upgrade_resource(self._services, key):
            return await self._reconciler.reconcile(key)
        return REQUEUE_S


async def upgrade_resource(services: Services, key: Key) -> bool:
    """Upgrades the resource and its children, and returns whether that is complete. Raises KubeError."""
    obj = services.cache.get(*key)
    if obj is None:
        return True
    if key.kind == LoadTest.kind_name:
        return await _upgrade_standing_load(services, key, obj)
    if key.kind in SYSTEMS:
        await _end_rolling_updates(services, key, obj["metadata"]["uid"])
        await _note_past_readiness(services, key, obj)
    return True


async def _end_rolling_updates(services: Services, key: Key, uid: str) -> None:
    """Takes over the rollouts of a system's StatefulSets, which Kubernetes did up to 0.6.0.

    An apply would be refused, because it keeps the `rollingUpdate` that the API server filled in.
    """
    patch = {"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": None}}}
    for child in services.cache.list("StatefulSet", key.namespace):
        if get_controller_uid(child) == uid and "rollingUpdate" in child["spec"]["updateStrategy"]:
            await services.kube.patch("StatefulSet", key.namespace, child["metadata"]["name"], patch)


async def _note_past_readiness(services: Services, key: Key, obj: Object) -> None:
    """Takes a system from 0.6.0 or before for one that has been Ready, which those releases did not store.

    Its standing loads get new pods at the upgrade, and must come back even if it lacks a member then.
    """
    status = get_status(obj)
    reported = {condition["type"] for condition in status.get("conditions") or ()}
    if reported and SURVIVES_NODE_LOSS not in reported:
        await services.kube.patch_status(*key, {**status, "hasBeenReady": True}, uid=obj["metadata"]["uid"])


async def _upgrade_standing_load(services: Services, key: Key, obj: Object) -> bool:
    """Decides whether a standing load from 0.5.0 or before comes back, and starts its count of restarts.

    Such a load ended with its pod. One that has lost its pod comes back, unless it loads a user's system,
    whose owner may not expect new requests. Returns False while its old pod is still to be deleted.
    """
    stored = get_status(obj)
    if "pod" not in stored or "restarts" in stored:
        return True
    try:
        load = LoadTest.parse(obj)
    except ValidationError:
        return True  # The reconciler reports it.
    if not load.is_standing:
        return True
    status = load.status
    pod = get_own_pod(services.cache, key.namespace, get_load_pod_name(key.name), load.metadata.uid)
    if load.spec.system.kind != EXTERNAL_SYSTEM_KIND:
        if status.phase == "Failed" and any(
            condition.reason in (POD_GONE, POD_ENDED) for condition in status.conditions
        ):
            status.phase = "Starting"
    elif can_restart(load) and not is_pod_ready(pod):
        status.phase = "Failed"
        message = advise_rerun(load, f"the load's pod {status.pod} no longer runs")
        status.conditions = set_condition(
            status.conditions,
            "Ready",
            False,
            POD_GONE,
            message,
            generation=load.metadata.generation,
            now=services.clock.now(),
        )
    status.restarts = 0
    # The old pod exits with 0 at SIGTERM, which would count as the load's own decision to end.
    if pod is not None and has_ended(pod) and can_restart(load):
        await services.kube.delete("Pod", key.namespace, pod["metadata"]["name"], uid=pod["metadata"]["uid"])
        return False
    await services.kube.patch_status(*key, status.wire(), uid=load.metadata.uid)
    return True
