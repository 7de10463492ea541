"""The challenges of Gossip Glomers (fly.io/dist-sys), as options. Some take two runs."""

from dataclasses import replace
from typing import Final, NamedTuple

from faultlab.maelstrom.options import Bounds, Options, numbered


class Challenge(NamedTuple):
    """A challenge, which is passed if each of its runs passes."""

    title: str
    runs: tuple[Options, ...]


def _partitioned(options: Options) -> Options:
    return replace(options, nemesis=("partition",))


def _efficient(bounds: Bounds) -> tuple[Options, ...]:
    options = Options("broadcast", numbered(25), time_limit=20, rate=100, latency=100)
    return replace(options, bounds=bounds), _partitioned(options)


def _transactions(count: int, level: str) -> Options:
    return Options("txn-rw-register", numbered(count), 20, 1000, "2n", consistency_models=(level,))


def _totally_available(level: str) -> tuple[Options, ...]:
    options = _transactions(2, level)
    return options, replace(_partitioned(options), availability=1)


_IDS: Final = Options("unique-ids", numbered(3), time_limit=30, rate=1000, availability=1)
_BROADCAST: Final = Options("broadcast", numbered(5), time_limit=20, rate=10)
_COUNTER: Final = Options("g-counter", numbered(3), time_limit=20, rate=100)
_LOG: Final = Options("kafka", numbered(2), time_limit=20, rate=1000, concurrency="2n")

CHALLENGES: Final = {
    "1": Challenge("Echo", (Options("echo", numbered(1), time_limit=10),)),
    "2": Challenge("Unique ids", (_partitioned(_IDS),)),
    "3a": Challenge("Broadcast on one node", (replace(_BROADCAST, nodes=numbered(1)),)),
    "3b": Challenge("Broadcast on five nodes", (_BROADCAST,)),
    "3c": Challenge("Broadcast through a partition", (_partitioned(_BROADCAST),)),
    "3d": Challenge("Fast broadcast", _efficient(Bounds(30, 400, 600))),
    "3e": Challenge("Frugal broadcast", _efficient(Bounds(20, 1000, 2000))),
    "4": Challenge("A counter that only grows", (_partitioned(_COUNTER),)),
    "5a": Challenge("A log on one node", (replace(_LOG, nodes=numbered(1)),)),
    "5b": Challenge("A log on two nodes", (_LOG,)),
    "5c": Challenge("A log with fewer messages", (_LOG,)),
    "6a": Challenge(
        "Transactions on one node", (replace(_transactions(1, "read-uncommitted"), availability=1),)
    ),
    "6b": Challenge("Available transactions, read uncommitted", _totally_available("read-uncommitted")),
    "6c": Challenge("Available transactions, read committed", _totally_available("read-committed")),
}
