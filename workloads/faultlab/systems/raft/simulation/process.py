"""The simulated process of a Raft member."""

from typing import TypeAlias

from faultlab.sim.hardware.machine import Process as AnyProcess
from faultlab.systems.raft.node.raft_node import RaftNode

Process: TypeAlias = AnyProcess[RaftNode]
