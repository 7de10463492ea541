"""The options of one test, with Maelstrom's names and defaults."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from faultlab_course.maelstrom.errors import OptionError

MAX_NODES: Final = 100
MAX_CLIENTS: Final = 1000
NEMESES: Final = {
    "partition": "cuts the links between groups of nodes",
    "one-way": "cuts one node's links in one direction",
    "loss": "loses a quarter of the messages between nodes",
    "duplicate": "delivers a quarter of the messages between nodes twice",
    "reorder": "delays each message between nodes by up to 500 ms more, so that later ones overtake it",
    "pause": "stops one node, and later lets it continue",
    "kill": "kills one node, and later starts it again: it gets `init` and `topology` anew",
}
SERVICES: Final = ("lin-kv", "seq-kv", "lww-kv", "lin-tso")
TOPOLOGIES: Final = ("grid", "line", "total", "tree", "tree2", "tree3", "tree4")
LATENCY_DISTRIBUTIONS: Final = ("constant", "uniform", "exponential")


class Bounds(NamedTuple):
    """The limits that a broadcast must stay under."""

    messages_per_operation: float
    median_latency_ms: int
    max_latency_ms: int


@dataclass(frozen=True)
class Options:
    """Everything that decides a run, except the program."""

    workload: str = "lin-kv"
    nodes: tuple[str, ...] = ("n1", "n2", "n3", "n4", "n5")
    time_limit: float = 60
    """Seconds of load."""
    rate: float = 5
    """Operations per second, of all clients together."""
    concurrency: str = "1n"
    latency: float = 0
    """The mean, in milliseconds."""
    latency_dist: str = "constant"
    nemesis: tuple[str, ...] = ()
    nemesis_interval: float = 10
    topology: str = "grid"
    availability: float | None = None
    consistency_models: tuple[str, ...] = ("strict-serializable",)
    key_count: int = 10
    max_txn_length: int = 4
    max_writes_per_key: int = 16
    seed: int = 0
    bounds: Bounds | None = None

    @property
    def clients(self) -> int:
        """The number of clients. A concurrency such as `2n` means two for each node."""
        count = int(self.concurrency.removesuffix("n"))
        return count * len(self.nodes) if self.concurrency.endswith("n") else count


def numbered_nodes(count: int) -> tuple[str, ...]:
    """Returns the node names for `--node-count`: n0, n1 and so on."""
    return tuple(f"n{number}" for number in range(count))


def validate_node_names(names: Sequence[str]) -> tuple[str, ...]:
    """Returns the names of `--nodes` as a tuple. They become names of files, and go into JSON unescaped.

    Raises OptionError for a name that is malformed, repeated or looks like a client or a service, or for too
    few or too many names.
    """
    for name in names:
        if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,39}", name):
            raise OptionError(f"--nodes: {name!r} is not a name: use up to 40 letters, digits, _ . and -")
        if name.startswith("c") or name in SERVICES:
            raise OptionError(f"--nodes: {name} would be taken for a client or a service: call it n1, say")
    if len(set(names)) < len(names) or not 1 <= len(names) <= MAX_NODES:
        raise OptionError(f"--nodes takes 1 to {MAX_NODES} different names, with commas between them")
    return tuple(names)


def parse_availability(text: str) -> float:
    """Parses `--availability` as a fraction from 0 to 1, where `total` means 1.

    Raises OptionError for anything else.
    """
    if text == "total":
        return 1
    if not re.fullmatch(r"[01]?\.?[0-9]{1,9}", text) or float(text) > 1:
        raise OptionError(f"--availability is total or a fraction from 0 to 1, not {text!r}")
    return float(text)


def validate(options: Options) -> None:
    """Raises OptionError for a value outside its choices or limits."""
    choices = [
        ("topology", options.topology, TOPOLOGIES),
        ("latency-dist", options.latency_dist, LATENCY_DISTRIBUTIONS),
        *(("nemesis", kind, tuple(NEMESES)) for kind in options.nemesis),
    ]
    for name, chosen, known in choices:
        if chosen not in known:
            raise OptionError(f"--{name} takes {', '.join(known)}; not {chosen!r}")
    if not re.fullmatch("[0-9]{1,4}n?", options.concurrency) or not 1 <= options.clients <= MAX_CLIENTS:
        raise OptionError(
            f"--concurrency is a number, or a multiple of the nodes such as 2n, that gives 1 to "
            f"{MAX_CLIENTS:,} clients; not {options.concurrency!r}"
        )
    limits = [
        ("time-limit", options.time_limit, 0.1, 3600),
        ("rate", options.rate, 0, 100_000),
        ("latency", options.latency, 0, 60_000),
        ("nemesis-interval", options.nemesis_interval, 0.1, 3600),
        ("key-count", options.key_count, 1, 1000),
        ("max-txn-length", options.max_txn_length, 1, 100),
        ("max-writes-per-key", options.max_writes_per_key, 1, 100_000),
    ]
    for name, value, minimum, maximum in limits:
        if not minimum <= value <= maximum:
            raise OptionError(f"--{name} takes {minimum:,} to {maximum:,}, not {value:g}")
