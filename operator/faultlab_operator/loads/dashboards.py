"""Finds the pods that serve Locust's page for systems that bring their own clients."""

from collections.abc import Iterable
from typing import NamedTuple

from faultlab_operator.children.ownership import is_descendant
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.core.keys import get_object_key
from faultlab_operator.members.loads import make_hub_name
from faultlab_operator.systems import SYSTEMS


class Dashboard(NamedTuple):
    """The pod with Locust's page for one system."""

    system: Key
    pod: Object

    @property
    def pod_name(self) -> str:
        return str(self.pod["metadata"]["name"])

    @property
    def hub_name(self) -> str:
        """The name under which the LoadsHub follows the pod."""
        return make_hub_name(self.pod_name)


def find_dashboard(cache: Cache, system: Key) -> Dashboard | None:
    """Returns the system's dashboard; None if it has none, or if the pod of that name is not the system's."""
    manifest = cache.get(*system) if system.kind in SYSTEMS else None
    if manifest is None or (get_dashboard_name := SYSTEMS[system.kind].clients.dashboard) is None:
        return None
    name = get_dashboard_name(system.name)
    pod = cache.get("Pod", system.namespace, f"{name}-0")
    if pod is None or not is_descendant(cache, pod, manifest["metadata"].get("uid", "")):
        return None
    return Dashboard(system, pod)


def find_dashboards(cache: Cache, systems: Iterable[Key]) -> list[Dashboard]:
    """Returns the dashboards of these systems, skipping systems that have none."""
    return [dashboard for system in systems if (dashboard := find_dashboard(cache, system)) is not None]


def list_dashboards(cache: Cache) -> list[Dashboard]:
    """Returns the pod that serves Locust's web page for each system that has such a pod, with the system."""
    systems: list[Key] = []
    for kind, system in SYSTEMS.items():
        if system.clients.dashboard is not None:
            systems += map(get_object_key, cache.list(kind))
    return find_dashboards(cache, systems)
