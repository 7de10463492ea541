"""The registry of protocol drivers, each defined in its own file."""

from typing import Final

import msgspec

from faultlab.contract.load import LoadConfig
from faultlab.load.dialects import (
    byzantine,
    etcd,
    faultlab,
    hosted,
    paxos,
    postgres,
    redis,
    redis_cluster,
    sharded,
    shop,
)
from faultlab.load.dialects.contract import Dialect

DIALECTS: Final[dict[str, Dialect]] = {
    "faultlab": faultlab.DIALECT,
    "redis": redis.DIALECT,
    "redis-cluster": redis_cluster.DIALECT,
    "etcd": etcd.DIALECT,
    "postgres": postgres.DIALECT,
    "paxos": paxos.DIALECT,
    "byzantine": byzantine.DIALECT,
    "sharded": sharded.DIALECT,
    "hosted": hosted.DIALECT,
    "shop": shop.DIALECT,
}
"""The drivers, keyed by the configuration's `speaks`."""


def problem_of(config: LoadConfig) -> str | None:
    """Describes a setting that the driver does not support, with the alternatives; None if there is none."""
    driver = DIALECTS.get(config.speaks)
    if driver is None:
        return f"speaks: {config.speaks} is not supported; write one of {', '.join(DIALECTS)}"
    weights: dict[str, int] = msgspec.structs.asdict(config.mix)
    lacking = [f for f, weight in weights.items() if weight and f not in driver.operations]
    if lacking:
        supported = ", ".join(driver.operations)
        return f"mix: {config.speaks} has no {' and no '.join(lacking)}; it has {supported}"
    if config.transactions is None:
        if config.mix.txn and driver is postgres.DIALECT:
            return "mix: txn needs an isolation level; write transactions: {isolation: serializable}"
    elif driver is not postgres.DIALECT:
        return f"transactions: only for postgres, and this system speaks {config.speaks}; leave it out"
    elif {f for f, weight in weights.items() if weight} - {"read"} != {"txn"}:
        return "mix: a load of transactions has only read and txn; write {read: 20, write: 0, txn: 80}"
    if config.reads not in driver.reads:
        return f"reads: {config.speaks} has no {config.reads} reads; it has {', '.join(driver.reads)}"
    if config.fixed_map and (driver is not sharded.DIALECT or config.roam):
        return "fixedMap needs a sharded store and clients that do not roam; leave it out"
    if config.roam and driver.guide is not None:
        return f"roam: clients of {config.speaks} follow the primary, so they cannot roam; leave it out"
    return None
