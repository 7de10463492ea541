"""The public names of the custom resources. The operator itself imports them from where they are defined.

`KINDS` maps the name of every kind to its model; `generate` writes the CRDs from these models.
"""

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
