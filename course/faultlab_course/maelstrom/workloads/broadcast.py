"""The workload `broadcast`."""

import math
from collections.abc import Iterator, Sequence
from itertools import count
from random import Random
from typing import Final

from faultlab.contract.summary import Figure
from faultlab.percentiles import percentile
from faultlab.sim.loop import MS
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.options import Bounds, Options
from faultlab_course.maelstrom.protocol import ReplyField, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, Request
from faultlab_course.maelstrom.workloads.base import Workload, retry_until_ok
from faultlab_course.maelstrom.workloads.sets import NOTHING_INVENTED, NOTHING_LOST, GrowingSet, null_as_empty

TOPOLOGY: Final = Rpc(
    "topology",
    "Suggests neighbours for each node, after `init`. A node may ignore them.",
    {"topology": {"n0": ["n1", "n2"], "n1": ["n0"], "n2": ["n0"]}},
)
BROADCAST: Final = Rpc("broadcast", "Gives one node an integer that all must get.", {"message": 17})
READ: Final = Rpc(
    "read",
    "Asks for all integers that this node has, in any order.",
    {},
    ReplyField("messages", list[int] | None, [3, 17]),
    changes=False,
)
FEW_MESSAGES: Final = Check("fewMessages", "In 3d and 3e: were the messages per operation under the bound?")
FAST_ENOUGH: Final = Check("fastEnough", "In 3d and 3e: were the stable latencies under their bounds?")
BUSY_NS: Final = 5 * MS
"""The machine is busy if one in a hundred of the router's timers is later than this."""


def build_topology(nodes: Sequence[str], topology: str) -> dict[str, list[str]]:
    """Returns each node's neighbours. Links are two-way, and grids and trees are filled row by row."""
    width = math.ceil(math.sqrt(len(nodes)))
    links: dict[str, list[str]] = {node: [] for node in nodes}
    for index, node in enumerate(nodes[1:], start=1):
        if topology == "grid":
            above = [index - width] if index >= width else []
            left = [index - 1] if index % width > 0 else []
            earlier = above + left
        elif topology == "line":
            earlier = [index - 1]
        elif topology == "total":
            earlier = list(range(index))
        else:
            earlier = [(index - 1) // int(topology.removeprefix("tree") or 2)]
        for other in earlier:
            links[node].append(nodes[other])
            links[nodes[other]].append(node)
    return links


class Broadcast(Workload):
    """Each integer that one node is given must reach all others. Half of the operations are reads."""

    rpcs = (BROADCAST, READ)
    setup_rpcs = (TOPOLOGY,)
    checks = (NOTHING_LOST, NOTHING_INVENTED, FEW_MESSAGES, FAST_ENOUGH)
    has_final_reads = True

    def __init__(self, options: Options, rng: Random) -> None:
        super().__init__(options, rng)
        self._messages = count()

    def setup(self) -> list[Request]:
        """Returns the `topology` request, which tells a node all nodes' neighbours."""
        return [Request(TOPOLOGY, {"topology": build_topology(self.options.nodes, self.options.topology)})]

    def next_operation(self, _client: Client) -> ClientScript:
        """Yields a read or the broadcast of a new integer, with equal probability."""
        if self.rng.random() < 0.5:
            yield Request(READ, convert_reply=null_as_empty)
        else:
            message = next(self._messages)
            yield Request(BROADCAST, {"message": message}, message)

    def final_read(self, _client: Client) -> ClientScript:
        """Reads the node's values, and retries if the read does not succeed."""
        return retry_until_ok(Request(READ, convert_reply=null_as_empty))

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields the findings on lost and invented values and, given bounds, on messages and latency."""
        values = GrowingSet(record, "broadcast")
        lost, invented = values.judge()
        latencies = values.stable_latencies_ms()
        if lost.result != "pass" or not latencies:
            yield from (lost, invented)
            return
        yield lost._replace(
            figures=[
                Figure("stableLatencyMedian", "Stable latency, median", percentile(latencies, 50), "ms"),
                Figure("stableLatencyP95", "Stable latency, 95 %", percentile(latencies, 95), "ms"),
                Figure("stableLatencyMax", "Stable latency, maximum", latencies[-1], "ms"),
            ]
        )
        yield invented
        if bounds := record.options.bounds:
            yield _check_message_count(record, bounds)
            yield _check_latency(record, values, latencies, bounds)


def _was_load_held_back(record: Record) -> bool:
    """Returns whether the machine was busy and the run made less than 80% of the planned operations."""
    offered = record.options.rate * record.options.time_limit
    return record.lateness.p99_ns > BUSY_NS and record.operation_count < 0.8 * offered


def _check_message_count(record: Record, bounds: Bounds) -> Finding:
    """Judges the servers' messages per operation by the bound. Too many is unknown on a busy machine."""
    measured = record.messages_per_operation
    bound = bounds.messages_per_operation
    text = f"{measured:.1f} messages between servers for each operation, where the bound is {bound:g}"
    if measured < bound:
        return FEW_MESSAGES.passed(text)
    if _was_load_held_back(record):
        return FEW_MESSAGES.unknown(f"{text}, but the machine was too busy to offer the whole load")
    advice = "Replies count too. Send a value over fewer links, or several values in one message."
    return FEW_MESSAGES.failed(text, advice=advice)


def _check_latency(record: Record, values: GrowingSet, latencies: Sequence[int], bounds: Bounds) -> Finding:
    """Judges the median and longest of the sorted latencies by the bounds.

    The result is unknown if a busy machine can explain the excess.
    """
    median = percentile(latencies, 50)
    longest = latencies[-1]
    text = (
        f"values took {median:,} ms to reach all nodes in the median and {longest:,} ms at most, where the "
        f"bounds are {bounds.median_latency_ms:,} and {bounds.max_latency_ms:,} ms"
    )
    if median < bounds.median_latency_ms and longest < bounds.max_latency_ms:
        return FAST_ENOUGH.passed(text)
    late = record.lateness
    if late.p99_ns > BUSY_NS:
        # A read takes no time on the network, so its round trip shows how long a node waits for a CPU.
        trips = [(read.end or 0) - read.start for read in values.reads]
        per_hop_ms = (late.mean_ns + sum(trips) / len(trips)) / MS
        network_share = record.options.latency / (record.options.latency + per_hop_ms)
        stall_ms = (late.max_ns + max(trips)) / MS
        if (
            median * network_share < bounds.median_latency_ms
            and (longest - stall_ms) * network_share < bounds.max_latency_ms
        ):
            return FAST_ENOUGH.unknown(
                f"{text}, but the machine was so busy that it added about {per_hop_ms:.0f} ms to each hop "
                f"and stalled for up to {stall_ms:.0f} ms: close other programs, and try again"
            )
    advice = f"Each hop takes {record.options.latency:g} ms: use fewer of them, or wait less before sending."
    return FAST_ENOUGH.failed(text, advice=advice)
