"""The simulated process of a Raft member."""

from faultlab.sim.hardware.machine import Process as AnyProcess
from faultlab.systems.raft.node.raft_node import RaftNode

Process = AnyProcess[RaftNode]
