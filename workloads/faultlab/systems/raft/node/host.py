"""The interfaces through which a `RaftNode` does I/O, so that the simulator can replace them."""

from typing import NamedTuple

from faultlab.runtime.clock import Clock
from faultlab.runtime.disk import DiskQueue
from faultlab.runtime.host import Link, Peers, Scheduler
from faultlab.systems.raft.node.memory import MemoryBudget
from faultlab.systems.raft.storage.store import Storage

__all__ = ["Host", "Link", "Peers", "Scheduler"]


class Host(NamedTuple):
    """The I/O interfaces of one node."""

    scheduler: Scheduler
    clock: Clock
    storage: Storage
    disk: DiskQueue
    peers: Peers
    shares_log: bool = False
    """Whether other groups of the process wait for the same disk."""
    memory: MemoryBudget = MemoryBudget()
