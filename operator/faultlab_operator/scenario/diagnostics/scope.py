"""Decides which pods belong to a run, and whether the run may keep their logs and responses.

A Scenario's author chooses its labels and selectors, so they only find pods. Permission comes from owner
references or from the namespace's label.
"""

from collections.abc import Mapping
from typing import Final

from faultlab.contract.labels import DIAGNOSTICS, SCENARIO, SYSTEM_KIND, SYSTEM_NAME
from faultlab_kube.objects import get_labels
from faultlab_operator.common.controllers import get_controller
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import NotFound, Refused
from faultlab_operator.scenario.manifests import get_all_systems, get_loaded_system, get_own_systems
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

MAX_OWNER_DEPTH: Final = 5
_OWNER_KINDS: Final = frozenset({"ReplicaSet", "Deployment", "StatefulSet", *SYSTEMS})


class DiagnosticsScope:
    """Decides which pods belong to one Scenario.

    All pods passed to it must be in the Scenario's namespace.
    """

    def __init__(self, services: Services, scenario: Scenario) -> None:
        self.systems: Mapping[Key, Object] = {}
        """The run's systems that exist so far."""
        self._services = services
        self._scenario = scenario
        self._namespace = scenario.metadata.namespace
        self._own_systems = get_own_systems(scenario)
        self._system_keys = get_all_systems(scenario)
        self._service_selectors = {
            key.name: selector
            for key, manifest in self._own_systems.items()
            if key.kind == "Service"
            and isinstance(selector := manifest.spec.wire().get("selector"), dict)
            and selector
        }

    def has_consent(self) -> bool:
        """Returns whether the run may also keep the diagnostics of pods that it did not create."""
        namespace = self._services.cache.get("Namespace", "", self._namespace)
        is_labelled = namespace is not None and get_labels(namespace).get(DIAGNOSTICS) == "enabled"
        return is_labelled or self._services.settings.single_user

    def includes(self, pod: Object) -> bool:
        """Returns whether the pod is part of one of the run's systems or workloads, or may serve its load.

        The load's own pod is never included.
        """
        if get_controller(pod).get("kind") == "LoadTest":
            return False
        return (
            self.has_own_labels(pod)
            or self._get_system(pod) in self._system_keys
            or self.may_serve_load(pod)
            or any(self._selects(key, pod) for key in self.systems)
        )

    def has_own_labels(self, pod: Object) -> bool:
        """Returns whether the pod is labelled as the Scenario's. So are those of an earlier run of it."""
        is_raw = get_labels(pod).get(SCENARIO) == self._scenario.metadata.name
        return is_raw or self._get_system(pod) in self._own_systems

    def may_serve_load(self, pod: Object) -> bool:
        """Returns whether the system under load or one of the Scenario's Services selects the pod."""
        labels = get_labels(pod)
        target = get_loaded_system(self._scenario)
        if any(selector.items() <= labels.items() for selector in self._service_selectors.values()):
            return True
        return target is not None and (self._get_system(pod) == target or self._selects(target, pod))

    def owns_load_route(self) -> bool:
        """Returns false if the load goes through a foreign system or Service, which may lead anywhere."""
        target = get_loaded_system(self._scenario)
        if target is None or target not in self._own_systems or target not in self.systems:
            return False
        port = SYSTEMS[target.kind].topology.client_port(self.systems[target])
        return port is None or port.service is None or port.service in self._service_selectors

    async def check_ownership(self, pod: Object) -> bool:
        """Follows the pod's controllers by uid, and returns whether they lead to the Scenario.

        Raises Unavailable.
        """
        scenario = self._scenario.metadata
        child = pod
        assert scenario.creation_timestamp is not None
        for _ in range(MAX_OWNER_DEPTH):
            # An older object was adopted, not created.
            if parse_time(child["metadata"]["creationTimestamp"]) < parse_time(scenario.creation_timestamp):
                return False
            reference = get_controller(child)
            if reference.get("kind") not in _OWNER_KINDS:
                return reference.get("uid") == scenario.uid
            try:
                child = await self._services.kube.get(reference["kind"], self._namespace, reference["name"])
            except NotFound, Refused:
                return False
            if child["metadata"]["uid"] != reference["uid"]:
                return False
        return False

    def _get_system(self, pod: Object) -> Key:
        """Returns the key of the system that the pod's labels name; kind and name are empty without them."""
        labels = get_labels(pod)
        return Key(labels.get(SYSTEM_KIND, ""), self._namespace, labels.get(SYSTEM_NAME, ""))

    def _selects(self, system: Key, pod: Object) -> bool:
        """Returns whether the system is part of the run and has a selector that matches the pod."""
        selects = SYSTEMS[system.kind].topology.selects
        return selects is not None and system in self.systems and selects(self.systems[system], pod)
