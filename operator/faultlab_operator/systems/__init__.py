"""The systems that the lab runs. Each has a folder here, and a line in `SYSTEMS`.

`contract.System` is all that the rest of the operator knows about a system: other code uses the table, and
never imports a system's folder.
"""

from typing import Any, Final

from faultlab.moved import keep_earlier_paths
from faultlab_operator.systems import (
    byzantine,
    existing,
    leaderless,
    locks,
    multileader,
    paxos,
    postgres,
    raft,
    sharding,
    shop,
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
        leaderless.SYSTEM,
        postgres.SYSTEM,
        multileader.SYSTEM,
        shop.SYSTEM,
    )
}
"""All systems, by the kind of their resource."""

keep_earlier_paths(
    {
        f"{__name__}.multi_leader_store": f"{__name__}.multileader",
        f"{__name__}.orders": f"{__name__}.shop",
        f"{__name__}.quorum_store": f"{__name__}.leaderless",
        f"{__name__}.replicated_store": f"{__name__}.postgres",
    }
)
