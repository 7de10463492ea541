"""Every kind of the lab's, by name."""

from faultlab_operator.faults import FAULTS
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.resources.base import Resource
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems import SYSTEMS

KINDS: dict[str, type[Resource]] = {
    **{kind: system.resource for kind, system in SYSTEMS.items()},
    LoadTest.kind_name: LoadTest,
    **{kind: fault.resource for kind, fault in FAULTS.items()},
    Scenario.kind_name: Scenario,
}
