"""The systems that the lab runs. Each has a folder here, and a line in `SYSTEMS`.

`contract.System` is all that the rest of the operator knows about a system: other code uses the table, and
never imports a system's folder.
"""

from typing import Any, Final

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
