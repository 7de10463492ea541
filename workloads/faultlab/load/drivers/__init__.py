"""The registry of protocol drivers, each defined in its own file."""

from typing import Final

import msgspec

from faultlab.contract.load import LoadConfig
from faultlab.load.drivers import (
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
from faultlab.load.drivers.contract import Driver

DRIVERS: Final[dict[str, Driver]] = {
    "faultlab": faultlab.DRIVER,
    "redis": redis.DRIVER,
    "redis-cluster": redis_cluster.DRIVER,
    "etcd": etcd.DRIVER,
    "postgres": postgres.DRIVER,
    "paxos": paxos.DRIVER,
    "byzantine": byzantine.DRIVER,
    "sharded": sharded.DRIVER,
    "hosted": hosted.DRIVER,
    "shop": shop.DRIVER,
}
"""The drivers, keyed by the configuration's `speaks`."""


def find_config_problem(config: LoadConfig) -> str | None:
    """Describes a setting that the driver does not support, with the alternatives; None if there is none."""
    driver = DRIVERS.get(config.speaks)
    if driver is None:
        return f"speaks: {config.speaks} is not supported; write one of {', '.join(DRIVERS)}"
    weights: dict[str, int] = msgspec.structs.asdict(config.mix)
    lacking = [f for f, weight in weights.items() if weight and f not in driver.operations]
    if lacking:
        supported = ", ".join(driver.operations)
        return f"mix: {config.speaks} has no {' and no '.join(lacking)}; it has {supported}"
    if config.transactions is None:
        if config.mix.txn and driver is postgres.DRIVER:
            return "mix: txn needs an isolation level; write transactions: {isolation: serializable}"
    elif driver is not postgres.DRIVER:
        return f"transactions: only for postgres, and this system speaks {config.speaks}; leave it out"
    elif {f for f, weight in weights.items() if weight} - {"read"} != {"txn"}:
        return "mix: a load of transactions has only read and txn; write {read: 20, write: 0, txn: 80}"
    if config.reads not in driver.reads:
        return f"reads: {config.speaks} has no {config.reads} reads; it has {', '.join(driver.reads)}"
    if config.fixed_map and (driver is not sharded.DRIVER or config.roam):
        return "fixedMap needs a sharded store and clients that do not roam; leave it out"
    if config.roam and driver.guide is not None:
        return f"roam: clients of {config.speaks} follow the primary, so they cannot roam; leave it out"
    return None
