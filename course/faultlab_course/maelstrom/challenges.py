"""The challenges of Gossip Glomers (fly.io/dist-sys), as options. Some take two runs."""

from dataclasses import replace
from typing import Final, NamedTuple

from faultlab_course.maelstrom.options import Bounds, Options, numbered_nodes


class Challenge(NamedTuple):
    """A challenge, which is passed if each of its runs passes."""

    title: str
    runs: tuple[Options, ...]


def _with_partition(options: Options) -> Options:
    """Returns a copy of the options with network partitions as the only fault."""
    return replace(options, nemesis=("partition",))


def _build_efficient_broadcast_runs(bounds: Bounds) -> tuple[Options, ...]:
    """Returns two broadcast runs on 25 nodes: one judged by the bounds, and one with partitions."""
    options = Options("broadcast", numbered_nodes(25), time_limit=20, rate=100, latency=100)
    return replace(options, bounds=bounds), _with_partition(options)


def _build_transaction_options(count: int, level: str) -> Options:
    """Returns the options of a `txn-rw-register` run on `count` nodes, judged at an isolation level."""
    return Options("txn-rw-register", numbered_nodes(count), 20, 1000, "2n", consistency_models=(level,))


def _build_totally_available_runs(level: str) -> tuple[Options, ...]:
    """Returns two runs of transactions on two nodes. The second has partitions and demands availability."""
    options = _build_transaction_options(2, level)
    return options, replace(_with_partition(options), availability=1)


_IDS: Final = Options("unique-ids", numbered_nodes(3), time_limit=30, rate=1000, availability=1)
_BROADCAST: Final = Options("broadcast", numbered_nodes(5), time_limit=20, rate=10)
_COUNTER: Final = Options("g-counter", numbered_nodes(3), time_limit=20, rate=100)
_LOG: Final = Options("kafka", numbered_nodes(2), time_limit=20, rate=1000, concurrency="2n")

CHALLENGES: Final = {
    "1": Challenge("Echo", (Options("echo", numbered_nodes(1), time_limit=10),)),
    "2": Challenge("Unique ids", (_with_partition(_IDS),)),
    "3a": Challenge("Broadcast on one node", (replace(_BROADCAST, nodes=numbered_nodes(1)),)),
    "3b": Challenge("Broadcast on five nodes", (_BROADCAST,)),
    "3c": Challenge("Broadcast through a partition", (_with_partition(_BROADCAST),)),
    "3d": Challenge("Fast broadcast", _build_efficient_broadcast_runs(Bounds(30, 400, 600))),
    "3e": Challenge("Frugal broadcast", _build_efficient_broadcast_runs(Bounds(20, 1000, 2000))),
    "4": Challenge("A counter that only grows", (_with_partition(_COUNTER),)),
    "5a": Challenge("A log on one node", (replace(_LOG, nodes=numbered_nodes(1)),)),
    "5b": Challenge("A log on two nodes", (_LOG,)),
    "5c": Challenge("A log with fewer messages", (_LOG,)),
    "6a": Challenge(
        "Transactions on one node",
        (replace(_build_transaction_options(1, "read-uncommitted"), availability=1),),
    ),
    "6b": Challenge(
        "Available transactions, read uncommitted", _build_totally_available_runs("read-uncommitted")
    ),
    "6c": Challenge(
        "Available transactions, read committed", _build_totally_available_runs("read-committed")
    ),
}
