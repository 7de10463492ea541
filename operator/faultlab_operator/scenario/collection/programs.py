"""Collects the programs and versions that a run's servers report."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Any, Final

from faultlab_kube.objects import get_status
from faultlab_operator.core import Key
from faultlab_operator.scenario.manifests import list_member_pods
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

SUBSTITUTED: Final = "ImageSubstituted"
"""The condition of a pod whose node runs another version than an image's tag names."""

Object = Mapping[str, Any]


class ProgramCollector:
    """Keeps every reported version, because a member may be upgraded or dead by the end of the run."""

    def __init__(self, services: Services) -> None:
        self.by_system: defaultdict[Key, set[str]] = defaultdict(set)
        self.substitutions: set[str] = set()
        self.has_queried = False
        self._services = services

    async def query(self, systems: Mapping[Key, Object]) -> None:
        """Queries and records the versions of the servers that the members' hub does not poll."""
        self.has_queried = True
        for key, manifest in list(systems.items()):
            if programs := SYSTEMS[key.kind].topology.programs:
                self.by_system[key] |= await programs(self._services, manifest)

    def refresh(self, systems: Mapping[Key, Object], other_pods: Iterable[Object]) -> None:
        """Records the members' software, and the substitutions in their pods and in `other_pods`."""
        pods = list(other_pods)
        for key, manifest in systems.items():
            views = self._services.members.get_views(key).values()
            self.by_system[key] |= {view.status.software for view in views if view.status is not None}
            pods += list_member_pods(self._services.cache, key, manifest)
        for pod in pods:
            for condition in get_status(pod).get("conditions") or ():
                if condition["type"] == SUBSTITUTED:
                    self.substitutions.update(condition.get("message", "").splitlines())
