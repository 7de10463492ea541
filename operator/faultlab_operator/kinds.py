"""The tables of all kinds that the operator handles, by name."""

from typing import Final

from faultlab_operator.faults import FAULTS
from faultlab_operator.kube.resources import BUILT_IN, WATCHED_BUILT_IN, ResourceInfo
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.resources.base import API_VERSION, Resource
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems import SYSTEMS

KINDS: dict[str, type[Resource]] = {
    **{kind: system.resource for kind, system in SYSTEMS.items()},
    LoadTest.kind_name: LoadTest,
    **{kind: fault.resource for kind, fault in FAULTS.items()},
    Scenario.kind_name: Scenario,
}

CUSTOM_RESOURCES: Final = {kind: ResourceInfo(API_VERSION, model.plural) for kind, model in KINDS.items()}
RESOURCES: Final = {**CUSTOM_RESOURCES, **BUILT_IN}
"""The API location of every kind that the operator reads or writes."""

WATCHED: Final = (*KINDS, *WATCHED_BUILT_IN)
"""The kinds that the cache holds."""
