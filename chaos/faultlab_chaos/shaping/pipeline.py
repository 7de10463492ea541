"""Passes each packet through the stages of all faults that cover it, so that overlapping faults add up.

Does no I/O.
"""

import heapq
import itertools
import random
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from ipaddress import ip_address
from typing import Any, Final

from msgspec.structs import replace

from faultlab_chaos.contract import effects, traffic
from faultlab_chaos.contract.address_set import AddressSet
from faultlab_chaos.contract.wire import Counter
from faultlab_chaos.shaping.messages import Rule
from faultlab_chaos.traffic import dns, packets
from faultlab_chaos.traffic.stages import STAGES, Stage, make_certain

MAX_HELD_BYTES: Final = 64 << 20
"""The memory for delayed packets on the whole node.

Beyond it packets are dropped, and counted as overflow.
"""
_OVERHEAD_BYTES: Final = 300
"""The memory that a held packet takes beside its own bytes."""
_MAX_COPIES: Final = 16
"""Bounds the work for one packet where many duplicating faults overlap."""
_EXTERNAL: Final = -1
"""The number of the peer that stands for all hosts outside the cluster."""

type Route = tuple[Stage[Any], ...]
type Deliver = Callable[[bytes], None]


class Edge:
    """The stages of one fault for the packets from one peer."""

    def __init__(
        self, fault_effects: Sequence[effects.Effect], counters: Mapping[str, Counter], rng: random.Random
    ) -> None:
        self.route: Route = tuple(
            STAGES[type(effect)](effect, counters[effect.name], rng) for effect in fault_effects
        )
        self.uncounted: Route = tuple(
            STAGES[type(effect)](effect, Counter(), random.Random(0)) for effect in fault_effects
        )
        """The same stages for the packets of probes, which must not show in the counters."""
        tests = {effect.name: make_certain(effect) for effect in fault_effects} | {
            traffic.COVERAGE_TEST: effects.Loss(1)
        }
        self.tests: dict[bytes, Route] = {
            name.encode(): (STAGES[type(effect)](effect, Counter(), random.Random(0)),)
            for name, effect in tests.items()
        }
        """The route for each test datagram, by test name: one effect, applied with certainty."""


class Filter:
    """One fault in one pod: selects the packets that it covers."""

    def __init__(self, rule: Rule, counters: Mapping[str, Counter]) -> None:
        self.rule = rule
        self.counters = counters
        self._tag = traffic.make_tag(rule.id)
        self._ports = frozenset(rule.ports)
        dns_effects = [effect for effect in rule.effects if isinstance(effect, effects.Dns)]
        self._peer_effects = [effect for effect in rule.effects if effect not in dns_effects]
        self._seed = f"{rule.seed} {rule.pod.name}" + " out" * rule.outgoing
        self.name_server = Edge(dns_effects, counters, random.Random(self._seed)) if dns_effects else None
        self.peers: dict[bytes, int] = {}
        """The number of each peer, by its addresses."""
        for index, peer in enumerate(rule.peers):
            for address in peer:
                self.peers[_pack_address(address)] = index
        self.ranges = AddressSet.from_intervals(rule.ranges)
        self._far_end = packets.get_destination if rule.outgoing else packets.get_source
        self._edges: dict[int, Edge] = {}
        self._healed = False

    def try_update(self, rule: Rule) -> bool:
        """Adopts `rule` if it differs from the current one at most in its ranges, and returns whether it did.

        That is better than a new filter, which would release all delayed packets.
        """
        if replace(rule, ranges=self.rule.ranges) != self.rule:
            return False
        if rule.ranges != self.rule.ranges:
            self.rule, self.ranges = rule, AddressSet.from_intervals(rule.ranges)
        return True

    def select_route(self, packet: bytes, layout: packets.Layout) -> Route:
        """Returns the stages that this fault applies to a packet, which are none if it does not cover the
        packet. Test traffic that is marked for this fault gets the stages under test, and other test traffic
        gets none.
        """
        if self.name_server and packets.get_ports(packet, layout)[:1] == (dns.PORT,):
            if packets.get_ports(packet, layout)[1] in traffic.PROBE_PORTS:
                return ()  # The agent looks up the hosts of another fault.
            response = dns.parse_response(packet[layout.payload :])
            if response is None or response.type != traffic.TEST_QUERY_TYPE:
                return self.name_server.route
            return self.name_server.tests[b"dns"] if self._tag.startswith(response.id) else ()
        address = self._far_end(packet)
        peer = self.peers.get(address)
        if peer is None:
            if address not in self.ranges:
                return ()
            peer = _EXTERNAL
        edge = self._edges.get(peer) or self._add_edge(peer)
        covered = not self._ports or not self._ports.isdisjoint(packets.get_ports(packet, layout))
        if not packet.startswith(traffic.TEST_PREFIX, layout.payload):
            if not covered:
                return ()
            return edge.uncounted if _is_probe_packet(packet, layout) else edge.route
        marking = packet[layout.payload + len(traffic.TEST_PREFIX) : layout.payload + traffic.MARKING_BYTES]
        # A TCP probe cannot use a port on which the pod's program listens.
        if marking.startswith(self._tag) and (covered or layout.protocol == packets.TCP):
            return edge.tests.get(marking[traffic.TAG_BYTES :].rstrip(), ())
        return ()

    def heal(self) -> None:
        """Marks the filter and all its stages as healed."""
        self._healed = True
        for edge in list(self._edges.values()):
            for stage in itertools.chain(edge.route, edge.uncounted, *edge.tests.values()):
                stage.healed = True

    def _add_edge(self, peer: int) -> Edge:
        """Creates a peer's edge on first use: an edge takes about 15 kB, and in a large system most are never
        used.
        """
        edge = self._edges[peer] = Edge(
            self._peer_effects, self.counters, random.Random(f"{self._seed} {peer}")
        )
        if self._healed:  # By the other thread, meanwhile.
            self.heal()
        return edge


@lru_cache(maxsize=4096)
def _pack_address(address: str) -> bytes:
    """Returns an IP address as its 4 or 16 bytes."""
    return ip_address(address).packed


def _is_probe_packet(packet: bytes, layout: packets.Layout) -> bool:
    """Returns whether the packet is a segment of a probe's connection, or an ICMP error about a probe
    datagram.
    """
    if layout.protocol == packets.TCP:
        source, target = packets.get_ports(packet, layout)
        return traffic.is_probe_port(source) or traffic.is_probe_port(target)
    return not layout.protocol and (traffic.TEST_PREFIX in packet or traffic.BYPASS_PREFIX in packet)


class Pipeline:
    """The packets that are being held, in the order in which they are due."""

    def __init__(self, max_held_bytes: int = MAX_HELD_BYTES) -> None:
        self._held: list[tuple[float, int, float, bytes, Route, Deliver]] = []
        """A heap of (due time, order of entry, entry time, packet, the holding stage and those after it,
        `deliver`).
        """
        self._free_bytes = max_held_bytes
        self._order = itertools.count()

    @property
    def next_due(self) -> float | None:
        """The time at which the first held packet is due, or None if no packet is held."""
        return self._held[0][0] if self._held else None

    def admit(self, packet: bytes, at: float, filters: Sequence[Filter], deliver: Deliver) -> None:
        """Sends a packet that arrived at time `at` through the stages that the filters select, and then to
        `deliver`.
        """
        layout = packets.parse_layout(packet)
        route: Route = ()
        for packet_filter in filters:
            route += packet_filter.select_route(packet, layout)
        self._advance(packet, at, route, deliver)

    def release(self, clock: Callable[[], float], at_most: int) -> None:
        """Passes up to `at_most` packets that are due on to the rest of their routes, earliest first."""
        held = self._held
        for _ in range(at_most):
            if not held or held[0][0] > (now := clock()):
                return
            due, _, entered, packet, route, deliver = heapq.heappop(held)
            self._free_bytes += len(packet) + _OVERHEAD_BYTES
            route[0].on_release(packet, entered, due, now)
            self._advance(packet, due, route[1:], deliver)

    def release_healed(self, now: float) -> None:
        """Passes on at once the packets that healed faults still delay, those furthest along their route
        first.
        """
        healed = [held_packet for held_packet in self._held if held_packet[4][0].healed]
        self._held = [held_packet for held_packet in self._held if not held_packet[4][0].healed]
        heapq.heapify(self._held)
        for *_, packet, route, deliver in sorted(
            healed, key=lambda held_packet: (len(held_packet[4]), held_packet[1])
        ):
            self._free_bytes += len(packet) + _OVERHEAD_BYTES
            self._advance(packet, now, route[1:], deliver)

    def _advance(self, packet: bytes, at: float, route: Route, deliver: Deliver) -> None:
        """Runs a packet through the route, skipping healed stages.

        Copies that a stage delays are queued, or dropped as overflow if the queue is full. The others are
        delivered.
        """
        passing = [packet]
        for index, stage in enumerate(route):
            if stage.healed:
                continue
            entering = passing[:_MAX_COPIES]
            passing = []
            for stage_input in entering:
                for due, output in stage.admit(stage_input, at):
                    if due <= at:
                        passing.append(output)
                    elif self._free_bytes < len(output) + _OVERHEAD_BYTES:
                        stage.counter.overflow += 1
                    else:
                        self._free_bytes -= len(output) + _OVERHEAD_BYTES
                        entry = (due, next(self._order), at, output, route[index:], deliver)
                        heapq.heappush(self._held, entry)
        for final_packet in passing:
            deliver(final_packet)
