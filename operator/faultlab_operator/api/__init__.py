"""The public names of the custom resources. The operator itself imports them from where they are defined.

`KINDS` maps the name of every kind to its model; `generate` writes the CRDs from these models. Names are
imported on first use: a system written for an earlier release imports `api.group` while the table of systems,
which `KINDS` needs, is still being built.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from faultlab_operator.faults.partition.resource import (
        NetworkPartition,
        NetworkPartitionSpec,
        NetworkPartitionStatus,
    )
    from faultlab_operator.kinds import KINDS
    from faultlab_operator.loads.resource import LoadTest, LoadTestSpec, LoadTestStatus
    from faultlab_operator.resources.base import (
        API_VERSION,
        GROUP,
        VERSION,
        Condition,
        Metadata,
        Resource,
        Status,
    )
    from faultlab_operator.resources.duration import Duration
    from faultlab_operator.scenario.resource import Scenario, ScenarioSpec, ScenarioStatus
    from faultlab_operator.systems.raft.resource import RaftCluster, RaftClusterSpec, RaftClusterStatus

__all__ = [
    "API_VERSION",
    "GROUP",
    "KINDS",
    "VERSION",
    "Condition",
    "Duration",
    "LoadTest",
    "LoadTestSpec",
    "LoadTestStatus",
    "Metadata",
    "NetworkPartition",
    "NetworkPartitionSpec",
    "NetworkPartitionStatus",
    "RaftCluster",
    "RaftClusterSpec",
    "RaftClusterStatus",
    "Resource",
    "Scenario",
    "ScenarioSpec",
    "ScenarioStatus",
    "Status",
]

_NAMES_BY_MODULE = {
    "resources.base": ("API_VERSION", "GROUP", "VERSION", "Condition", "Metadata", "Resource", "Status"),
    "resources.duration": ("Duration",),
    "kinds": ("KINDS",),
    "loads.resource": ("LoadTest", "LoadTestSpec", "LoadTestStatus"),
    "faults.partition.resource": ("NetworkPartition", "NetworkPartitionSpec", "NetworkPartitionStatus"),
    "scenario.resource": ("Scenario", "ScenarioSpec", "ScenarioStatus"),
    "systems.raft.resource": ("RaftCluster", "RaftClusterSpec", "RaftClusterStatus"),
}


def __getattr__(name: str) -> Any:
    for module, names in _NAMES_BY_MODULE.items():
        if name in names:
            value = getattr(import_module(f"faultlab_operator.{module}"), name)
            globals()[name] = value
            return value
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return __all__
