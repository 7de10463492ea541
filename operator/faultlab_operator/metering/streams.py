"""Divides the traces of a run into streams of similar messages, and classifies each stream. No I/O."""

import math
from collections.abc import Collection, Iterator
from typing import Final, NamedTuple

from faultlab_chaos.contract.metering import CONNECT, OTHER_SIZE, SCRAPE
from faultlab_operator.metering import background_traffic
from faultlab_operator.metering.background_traffic import RunSpans, TrafficClass, Witness
from faultlab_operator.metering.series import Series, Span
from faultlab_operator.metering.traces import NODE, Flow, FlowKey, Shape, Trace, Traces

LAST_EFFECT_S: Final = 1.0
"""How long the load's last requests may still have consequences."""
START_UP_S: Final = 2.5
"""The time after the load's first message in which its users log in, and caches fill."""
MIN_START_UP_MESSAGES: Final = 3
"""The smallest start-up burst. Fewer messages may be a rare task, which could have come at any time."""
MAX_WITNESSES: Final = 8


class Stream(NamedTuple):
    """The messages of one shape in one flow of a pod."""

    flow: FlowKey
    series: Series
    traffic_class: TrafficClass


class Streams:
    """Classifies the streams of the current traces.

    `probes_per_s` is the rate of the load's connection probe.
    """

    def __init__(self, traces: Traces, faults: Collection[Span], probes_per_s: float) -> None:
        self._traces = traces
        self._faults = faults
        self._probes_per_s = probes_per_s
        self.members = [trace for trace in traces.by_uid.values() if not trace.pod.is_load]
        self.load = self._find_load_span()
        """The time from the first reading with a message of the load to the last.

        None if there is no such reading.
        """
        self._quiet_until_s = -math.inf
        if self.load is not None:
            # Meters are read one after the other, so an effect of the load may show one reading before it.
            self._quiet_until_s = traces.readings.list_growth_times(Span(-math.inf, self.load.start_s))[-3:][
                0
            ]
        # Behind an ingress in the node's network, or with masquerading, requests come from the node too.
        self._node_relays = self.load is not None and not any(self._iter_load_flows())

    def iter_streams(self, trace: Trace, fault: Span) -> Iterator[Stream]:
        """Yields the pod's streams that had a message between the load's start and the fault's end, except
        probes.
        """
        only_probes = self._has_only_probes_from_node(trace, self.compute_spans(trace, fault))
        for key, flow in trace.flows.items():
            if key.address != NODE or not only_probes:
                for shape, traffic_class in self._classify_flow(trace, key, fault).items():
                    yield Stream(key, flow[shape], traffic_class)

    def compute_spans(self, trace: Trace, fault: Span) -> RunSpans:
        """Returns the periods of the run in which this pod was measured, for the fault with this span."""
        now_s = self._traces.now_s
        began_s = max(self._quiet_until_s, trace.since_s)
        ended_s = now_s if self.load is None else self.load.end_s + LAST_EFFECT_S
        ended_s = max([ended_s, trace.since_s, *(span.end_s for span in self._faults)])
        return RunSpans(
            before=Span(trace.since_s, began_s),
            calm=Span(began_s, min((span.start_s for span in self._faults), default=now_s)),
            loaded=Span(began_s, min(fault.end_s, trace.until_s)),
            after=Span(ended_s, trace.until_s),
        )

    def ended_with_the_start_up(self, series: Series) -> bool:
        """Returns whether all messages of the series came while the load's users were starting."""
        if self.load is None or series.times_s[0] <= self._quiet_until_s:
            return False
        return series.times_s[-1] <= self.load.start_s + START_UP_S

    def _find_load_span(self) -> Span | None:
        """Returns the span from the first to the last message of the load, or None if none was seen."""
        flows = list(self._iter_load_flows())
        for trace in self._traces.by_uid.values():
            if trace.pod.is_load:
                flows += [flow for key, flow in trace.flows.items() if self._is_sent_by_users(key)]
        first_times_s: list[float] = []
        last_times_s: list[float] = []
        for flow in flows:
            for series in flow.values():
                first_times_s.append(series.times_s[0])
                last_times_s.append(series.times_s[-1])
        if not first_times_s:
            return None
        return Span(min(first_times_s), max(last_times_s))

    def _is_sent_by_users(self, key: FlowKey) -> bool:
        """Returns whether a load pod's flow is neither a poll nor a worker's link to its master."""
        peer = self._traces.get_pod_by_address(key.address)
        return (key.address != NODE or key.is_client) and not (peer and peer.is_load)

    def _iter_load_flows(self) -> Iterator[Flow]:
        """Yields the members' flows whose peer is the load's pod."""
        for trace in self.members:
            for key, flow in trace.flows.items():
                if (peer := self._traces.get_pod_by_address(key.address)) is not None and peer.is_load:
                    yield flow

    def _has_only_probes_from_node(self, trace: Trace, times: RunSpans) -> bool:
        """Returns whether all traffic from the pod's node is the kubelet's or the operator's.

        This is assumed without a load, and for a pod that is polled.
        """
        if self.load is None or trace.pod.is_polled:
            return True
        from_node: list[Series] = []
        for key, flow in trace.flows.items():
            if key.address == NODE:
                from_node += flow.values()
        return not (self._node_relays or background_traffic.exceeds_probes(from_node, times))

    def _classify_flow(self, trace: Trace, key: FlowKey, fault: Span) -> dict[Shape, TrafficClass]:
        """Classifies each shape of message that a flow carried under load as work, background or unclear."""
        flow = trace.flows[key]
        times = self.compute_spans(trace, fault)
        # Attempts to connect only say something if nothing else passed: a dead pod gets many.
        has_payload = any(shape.size != CONNECT and flow[shape].times_s[0] <= fault.end_s for shape in flow)
        shapes = [shape for shape in flow if flow[shape].count(times.loaded)]
        shapes = [shape for shape in shapes if not (shape.size == CONNECT and has_payload)]
        if self._traces.are_partners(trace.pod, key.address):
            return dict.fromkeys(shapes, "work")
        classes = {shape: self._classify_shape(trace, key, shape, fault) for shape in shapes}
        by_products = background_traffic.find_handshakes(flow, classes, times, trace.connections[key])
        if background_traffic.has_one_way_messages(flow, times):
            classes |= {shape: "unclear" for shape in shapes if shape.size > 0 and classes[shape] != "work"}
        greetings = background_traffic.find_greetings(flow, shapes, times, is_client=key.is_client)
        if greetings and self._forwards_the_probe(trace, key, times):
            by_products += greetings
        return classes | dict.fromkeys(by_products, "chatter")

    def _classify_shape(self, trace: Trace, key: FlowKey, shape: Shape, fault: Span) -> TrafficClass:
        """Returns whether a flow's messages of one shape are work, background traffic or unclear."""
        series = trace.flows[key][shape]
        times = self.compute_spans(trace, fault)
        if shape.size == OTHER_SIZE:  # Background traffic repeats itself, and has few sizes.
            return "unclear" if key.address == NODE else "work"
        if shape.size == SCRAPE:  # Their period may be longer than the run.
            return "work" if background_traffic.grew_with_the_load(series, times) else "chatter"
        if self.ended_with_the_start_up(series) and series.count(times.loaded) >= MIN_START_UP_MESSAGES:
            return "work"
        replicas = list(self._find_witnesses(trace, key, shape, fault))[:MAX_WITNESSES]
        return background_traffic.classify(
            series, times, replicas, is_client=key.is_client, connections=trace.connections[key]
        )

    def _forwards_the_probe(self, trace: Trace, key: FlowKey, times: RunSpans) -> bool:
        """Returns whether the flow's client opens about as many connections to this port as the load's probe
        does.

        A TCP proxy passes each of the probe's connections on, from a port of its own.
        """
        if not self._probes_per_s or self.load is None:
            return False
        span = Span(self.load.start_s, times.calm.end_s)
        client = self._get_client_group(trace, key)
        opened = 0
        for other in self.members:
            for other_key, flow in other.flows.items():
                if (
                    other_key._replace(address=key.address) == key
                    and self._get_client_group(other, other_key) == client
                ):
                    opened += background_traffic.count_opened_connections(flow, span)
        return 0.5 <= opened / max(self._probes_per_s * span.length_s, 1) <= 1.5

    def _get_client_group(self, trace: Trace, key: FlowKey) -> str:
        """Returns the group of the side that opened the flow, which is the traced pod or its peer."""
        return trace.pod.group if key.is_client else self._to_group_key(key).address

    def _find_witnesses(self, trace: Trace, key: FlowKey, shape: Shape, fault: Span) -> Iterator[Witness]:
        """Yields the messages of the same shape and flow at the pod's replicas."""
        group_key = self._to_group_key(key)
        for other in self.members:
            if other is trace or other.pod.group != trace.pod.group:
                continue
            for other_key, flow in other.flows.items():
                if self._to_group_key(other_key) != group_key:
                    continue
                for other_shape, series in flow.items():
                    if other_shape.resembles(shape):
                        yield Witness(series, self.compute_spans(other, fault))

    def _to_group_key(self, key: FlowKey) -> FlowKey:
        """Returns the key with the peer's address replaced by its group, if the peer is a known pod."""
        peer = self._traces.get_pod_by_address(key.address)
        return key if peer is None else key._replace(address=peer.group)
