"""The systems that the lab runs: each a folder here and a line in SYSTEMS.

`contract.System` is all that the rest of the operator knows of a system: it uses the table and never
imports a system's folder.
"""

from typing import Any, Final

from faultlab_operator.systems import (
    byzantine,
    existing,
    locks,
    multi_leader_store,
    orders,
    paxos,
    quorum_store,
    raft,
    replicated_store,
    sharding,
)
from faultlab_operator.systems.contract import System

SYSTEMS: Final[dict[str, System[Any]]] = {
    system.resource.kind_name: system
    for system in (
        raft.SYSTEM,
        existing.SYSTEM,
        paxos.SYSTEM,
        byzantine.SYSTEM,
        locks.SYSTEM,
        sharding.SYSTEM,
        quorum_store.SYSTEM,
        replicated_store.SYSTEM,
        multi_leader_store.SYSTEM,
        orders.SYSTEM,
    )
}
"""All systems, by the kind of their resource."""
