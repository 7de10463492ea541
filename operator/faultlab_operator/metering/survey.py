"""Answers questions about the traces of a run: which traffic a fault met, and which pod is busiest. Pure."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from faultlab.contract.pod_traffic import FaultTraffic, Met, PodTraffic
from faultlab.contract.run import FaultRecord
from faultlab_chaos.contract.metering import CONNECT, OTHER_SIZE, SCRAPE
from faultlab_operator.common.times import NS_PER_S, wall_ns
from faultlab_operator.metering import chatter
from faultlab_operator.metering.chatter import Nature, Times, Witness
from faultlab_operator.metering.series import Series, Span
from faultlab_operator.metering.traces import NODE, Flow, FlowKey, Shape, Trace, Traces

LAST_ANSWERS_S: Final = 1.0
"""How long the load's last requests may still have consequences."""
RECENT_S: Final = 10.0
"""The time over which pods are ranked."""
MOST_WITNESSES: Final = 8


class Stream(NamedTuple):
    """The messages of one shape between a pod and an address."""

    address: str
    series: Series
    nature: Nature


class Survey:
    """A view of the traces as they are now. Of `faults`, only those that were injected matter."""

    def __init__(self, traces: Traces, faults: Iterable[FaultRecord] = ()) -> None:
        self._traces = traces
        self._members = [trace for trace in traces.by_uid.values() if not trace.pod.is_load]
        self._now_s = traces.readings.times_s[-1] if traces.readings.times_s else 0.0
        self._spans = {fault.name: self._span_of(fault) for fault in faults if fault.onset}
        self._calm_until_s = min((span.start_s for span in self._spans.values()), default=self._now_s)
        self._load = self._span_of_the_load()
        # Behind an ingress in the node's network, or with masquerading, requests come from the node too.
        self._node_relays = self._load is not None and not any(self._flows_with_a_load())

    def of_fault(self, fault: FaultRecord, entry: int | None) -> FaultTraffic:
        span = self._spans[fault.name]
        streams = {name: list(self._streams(trace, span)) for name, trace in self._present(span).items()}
        natures = self._natures(fault)
        met: Met = "nothing"
        if "work" in natures:
            met = "work"
        elif not self._was_measured(fault):
            met = "unmeasured"
        elif natures - {"chatter"}:
            met = "unclear"
        problems = [self._traces.problems[pod] for pod in _targets(fault) if pod in self._traces.problems]
        pods = self._pod_figures(fault, streams)
        return FaultTraffic(fault.name, met, bool(_links(fault)), pods, entry, "".join(problems[:1]))

    def is_pending(self, fault: FaultRecord) -> bool:
        """Whether more time without the load may show that the fault met nothing but chatter."""
        if self._load is None or fault.name not in self._spans or not self._was_measured(fault):
            return False
        return self._natures(fault) - {"chatter"} == {"pending"}

    def by_traffic(self) -> list[str]:
        """Returns the members that carried more than chatter, the busiest of late first."""
        whole, recent = Span(self._now_s, self._now_s), Span(self._now_s - RECENT_S, self._now_s)
        counts = {}
        for name, trace in self._present(whole).items():
            useful = [each.series for each in self._streams(trace, whole) if each.nature != "chatter"]
            loaded = self._times(trace, whole).loaded
            if useful:
                counts[name] = [sum(series.count(span) for series in useful) for span in (recent, loaded)]
        return sorted(counts, key=counts.__getitem__, reverse=True)

    def _span_of(self, fault: FaultRecord) -> Span:
        assert fault.onset is not None
        end_s = wall_ns(fault.healed_at) / NS_PER_S if fault.healed_at else self._now_s
        return Span(wall_ns(fault.onset) / NS_PER_S, end_s)

    def _span_of_the_load(self) -> Span | None:
        """From the first reading with a message of the load to the last; None if there is none."""
        flows = list(self._flows_with_a_load())
        for trace in self._traces.by_uid.values():
            if trace.pod.is_load:
                flows += [flow for key, flow in trace.flows.items() if key.address != NODE or key.is_client]
        times_s = [series.times_s for flow in flows for series in flow.values()]
        if not times_s:
            return None
        return Span(min(each[0] for each in times_s), max(each[-1] for each in times_s))

    @cached_property
    def _quiet_until_s(self) -> float:
        """Meters are read one after the other, so an effect of the load may show one reading before it."""
        if self._load is None:
            return -math.inf
        return self._traces.readings.times(Span(-math.inf, self._load.start_s))[-3:][0]

    def _flows_with_a_load(self) -> Iterator[Flow]:
        for trace in self._members:
            for key, flow in trace.flows.items():
                if (peer := self._traces.pod_at(key.address)) is not None and peer.is_load:
                    yield flow

    def _times(self, trace: Trace, fault: Span) -> Times:
        began_s = max(self._quiet_until_s, trace.since_s)
        ended_s = self._now_s if self._load is None else self._load.end_s + LAST_ANSWERS_S
        ended_s = max([ended_s, trace.since_s, *(span.end_s for span in self._spans.values())])
        return Times(
            before=Span(trace.since_s, began_s),
            calm=Span(began_s, self._calm_until_s),
            loaded=Span(began_s, min(fault.end_s, trace.until_s)),
            after=Span(ended_s, trace.until_s),
        )

    def _present(self, fault: Span) -> dict[str, Trace]:
        """The members that were measured when the fault began, by name. A successor of the same name comes
        later, and takes its predecessor's place."""
        latest_s = max(self._traces.readings.times(Span(-math.inf, fault.start_s)), default=-math.inf)
        return {
            trace.pod.name: trace for trace in self._members if trace.since_s <= latest_s <= trace.until_s
        }

    def _was_measured(self, fault: FaultRecord) -> bool:
        """Whether every message of the fault's members was seen, from the load's start to the fault's end.
        That is not so for a pod that has replaced another."""
        span = self._spans[fault.name]
        present = self._present(span)
        loads = {trace.pod.name for trace in self._traces.by_uid.values() if trace.pod.is_load}
        began_s = span.start_s if self._load is None else self._load.start_s
        members = _targets(fault) - loads
        for name in members:
            trace = present.get(name)
            if trace is None or trace.since_s >= began_s or trace.gaps.count(self._times(trace, span).loaded):
                return False
        return bool(members)

    def _natures(self, fault: FaultRecord) -> set[Nature]:
        """Of all streams that the fault can have disturbed."""
        span, links, natures = self._spans[fault.name], _links(fault), set[Nature]()
        present = self._present(span)
        for name in _targets(fault) & present.keys():
            for stream in self._streams(present[name], span):
                peer = self._traces.pod_at(stream.address)
                if not links or (peer is not None and frozenset((name, peer.name)) in links):
                    natures.add(stream.nature)
                elif stream.address == NODE and stream.nature != "chatter":
                    natures.add("unclear")  # The node may hide the other end of the link.
        return natures

    def _streams(self, trace: Trace, fault: Span) -> Iterator[Stream]:
        """Those that had a message between the load's start and the fault's end, without probes."""
        times = self._times(trace, fault)
        only_probes = self._node_only_probes(trace, times)
        for key, flow in trace.flows.items():
            if key.address == NODE and only_probes:
                continue
            # Attempts to connect only say something if nothing else passed: a dead pod gets many.
            has_payload = any(
                shape.size != CONNECT and series.times_s[0] <= fault.end_s for shape, series in flow.items()
            )
            for shape, series in flow.items():
                if series.count(times.loaded) and not (shape.size == CONNECT and has_payload):
                    yield Stream(key.address, series, self._nature(trace, key, shape, fault))

    def _node_only_probes(self, trace: Trace, times: Times) -> bool:
        """Whether all that came from the pod's node is the kubelet's or the operator's."""
        if self._load is None or trace.pod.is_polled:
            return True
        flows = [flow for key, flow in trace.flows.items() if key.address == NODE]
        from_node = [series for flow in flows for series in flow.values()]
        return not (self._node_relays or chatter.exceeds_probes(from_node, times))

    def _nature(self, trace: Trace, key: FlowKey, shape: Shape, fault: Span) -> Nature:
        series, times = trace.flows[key][shape], self._times(trace, fault)
        if self._traces.are_partners(trace.pod, key.address):
            return "work"
        if shape.size == OTHER_SIZE:  # Chatter repeats itself, and has few sizes.
            return "unclear" if key.address == NODE else "work"
        if shape.size == SCRAPE:  # Their period may be longer than the run.
            return "work" if chatter.grew_with_the_load(series, times) else "chatter"
        replicas = list(self._witnesses(trace, key, shape, fault))[:MOST_WITNESSES]
        return chatter.nature_of(
            series, times, replicas, is_client=key.is_client, connections=trace.connections[key]
        )

    def _witnesses(self, trace: Trace, key: FlowKey, shape: Shape, fault: Span) -> Iterator[Witness]:
        wanted = self._of_groups(key)
        for other in self._members:
            if other is trace or other.pod.group != trace.pod.group:
                continue
            for flow in (flow for each, flow in other.flows.items() if self._of_groups(each) == wanted):
                for series in (series for each, series in flow.items() if each.resembles(shape)):
                    yield Witness(series, self._times(other, fault))

    def _of_groups(self, key: FlowKey) -> FlowKey:
        peer = self._traces.pod_at(key.address)
        return key if peer is None else key._replace(address=peer.group)

    def _pod_figures(self, fault: FaultRecord, streams: dict[str, list[Stream]]) -> tuple[PodTraffic, ...]:
        span = self._spans[fault.name]
        present, targets = self._present(span), _targets(fault)
        counts = {
            name: _counts(streams[name], self._times(trace, span).loaded, span)
            for name, trace in present.items()
        }
        useful = {name: each.total() - each["chatter"] for name, each in counts.items()}
        of_group: Counter[str] = Counter()
        for name, trace in present.items():
            of_group[trace.pod.group] += useful[name]
        figures = []
        for name in sorted(present, key=lambda name: (present[name].pod.group, len(name), name)):
            group, each = present[name].pod.group, counts[name]
            share = round(useful[name] / of_group[group], 6) if of_group[group] else None
            work = (each["before"], each["during"])
            figures.append(
                PodTraffic(name, group, name in targets, *work, each["unclear"], each["chatter"], share)
            )
        return tuple(figures)


def _counts(streams: Sequence[Stream], loaded: Span, fault: Span) -> Counter[str]:
    counts: Counter[str] = Counter()
    for stream in streams:
        total = stream.series.count(loaded)
        if stream.nature == "work":
            during = stream.series.count(fault)
            counts.update(before=total - during, during=during)
        else:
            counts["chatter" if stream.nature == "chatter" else "unclear"] += total
    return counts


def _targets(fault: FaultRecord) -> set[str]:
    """The pods that it acted on, without the successors of those that it removed."""
    if fault.replacement is None:
        return set(fault.pods or ())
    removed = {pod.name for pod in fault.replacement.removed}
    return removed or set(fault.pods or ())


def _links(fault: FaultRecord) -> set[frozenset[str]]:
    """The pairs of pods between which it acted. Either direction will do, since TCP needs both."""
    return {frozenset((edge.source, edge.target)) for edge in (*fault.cut_edges, *fault.degraded_edges)}
