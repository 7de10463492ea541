"""Analyses the traces of a run: which traffic a fault affected, and which pod is busiest. No I/O."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from ipaddress import ip_address
from typing import Final

from faultlab.contract.pod_traffic import FaultTraffic, PodTraffic, TrafficKind
from faultlab.contract.run import FaultRecord
from faultlab_chaos.contract.address_set import AddressSet
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.metering.series import Span
from faultlab_operator.metering.streams import MIN_START_UP_MESSAGES, Stream, Streams
from faultlab_operator.metering.traces import NODE, Trace, Traces

RECENT_S: Final = (2.0, 10.0, math.inf)
"""The windows by which pods are ranked. Later windows break ties.

The most recent traffic counts first, because an earlier fault may have moved the users.
"""
SILENT_S: Final = 3.0
"""After this long without a message, the load's start-up is over for a pod."""


class TrafficAnalysis:
    """Analyses the current traces.

    Faults that were never injected are ignored. `probes_per_s` is the rate of the load's connection probe.
    """

    def __init__(self, traces: Traces, faults: Iterable[FaultRecord] = (), probes_per_s: float = 0) -> None:
        self._traces = traces
        self._spans = {fault.name: self._compute_fault_span(fault) for fault in faults if fault.onset}
        self._streams = Streams(traces, self._spans.values(), probes_per_s)

    def analyze_fault(self, fault: FaultRecord, entry: int | None) -> FaultTraffic:
        """Returns whether a fault hit real work or only background traffic, with each pod's message counts.

        The result also says why a target could not be measured, if that is known. `entry` is the index of the
        fault's timeline entry, if any.
        """
        problems = [
            self._traces.problems[pod] for pod in _get_target_pods(fault) if pod in self._traces.problems
        ]
        pods = self._count_pod_traffic(fault)
        on_links = bool(_get_links(fault) or fault.external_networks)
        return FaultTraffic(
            fault.name, self._classify_affected_traffic(fault), on_links, pods, entry, "".join(problems[:1])
        )

    def is_pending(self, fault: FaultRecord) -> bool:
        """Returns whether more time without the load may show that the fault affected only background
        traffic.
        """
        if (
            self._streams.load is None
            or fault.name not in self._spans
            or self._classify_affected_traffic(fault) != "unclear"
        ):
            return False
        return all(
            stream.traffic_class in ("chatter", "pending") for stream in self._iter_disturbed_streams(fault)
        )

    def rank_by_traffic(self) -> list[str]:
        """Returns the members that carried more than background traffic, the most recently busy first."""
        now_s = self._traces.now_s
        now = Span(now_s, now_s)
        spans = [Span(now_s - length_s, now_s) for length_s in RECENT_S]
        counts: dict[str, list[int]] = {}
        for name, trace in self._find_measured_members(now).items():
            streams = self._streams.iter_streams(trace, now)
            useful = [stream.series for stream in streams if stream.traffic_class != "chatter"]
            if not useful:
                continue
            counts[name] = []
            for span in spans:
                counts[name].append(sum(series.count(span) for series in useful))
        return sorted(counts, key=counts.__getitem__, reverse=True)

    def _compute_fault_span(self, fault: FaultRecord) -> Span:
        """Returns the wall time from the fault's onset to its heal, or to now if it is not healed."""
        assert fault.onset is not None
        end_s = parse_wall_ns(fault.healed_at) / NS_PER_S if fault.healed_at else self._traces.now_s
        return Span(parse_wall_ns(fault.onset) / NS_PER_S, end_s)

    def _classify_affected_traffic(self, fault: FaultRecord) -> TrafficKind:
        """Returns what the fault disturbed: `startUp`, `work`, `unclear`, `nothing` or `unmeasured`."""
        useful = [
            stream for stream in self._iter_disturbed_streams(fault) if stream.traffic_class != "chatter"
        ]
        was_measured = self._was_measured(fault)
        if was_measured and self._are_only_a_start_up(useful, self._spans[fault.name]):
            return "startUp"
        if any(stream.traffic_class == "work" for stream in useful):
            return "work"
        if not was_measured:
            return "unmeasured"
        return "unclear" if useful else "nothing"

    def _are_only_a_start_up(self, streams: Sequence[Stream], fault: Span) -> bool:
        """Returns whether the streams were one burst when the users started, such as logins, and never
        recurred.
        """
        all_series = [stream.series for stream in streams]
        if not all(map(self._streams.ended_with_the_start_up, all_series)):
            return False
        before = Span(-math.inf, fault.start_s - SILENT_S)
        if any(series.times_s[-1] > before.end_s for series in all_series):
            return False
        # One request of the load is an attempt to connect, a message and a response.
        return sum(series.count(before) for series in all_series) >= 3 * MIN_START_UP_MESSAGES

    def _find_measured_members(self, fault: Span) -> dict[str, Trace]:
        """Returns the traces of the members that were being measured when the fault began, by name.

        If a pod has a successor of the same name, the successor's trace wins.
        """
        latest_s = max(
            self._traces.readings.list_growth_times(Span(-math.inf, fault.start_s)), default=-math.inf
        )
        members = self._streams.members
        return {trace.pod.name: trace for trace in members if trace.since_s <= latest_s <= trace.until_s}

    def _was_measured(self, fault: FaultRecord) -> bool:
        """Returns whether every message of the fault's members was seen, from the load's start to the fault's
        end.

        That is false for a pod that has replaced another.
        """
        span = self._spans[fault.name]
        present = self._find_measured_members(span)
        loads = {trace.pod.name for trace in self._traces.by_uid.values() if trace.pod.is_load}
        began_s = (self._streams.load or span).start_s
        members = _get_target_pods(fault) - loads
        for name in members:
            trace = present.get(name)
            if trace is None or trace.since_s >= began_s:
                return False
            if trace.gaps.count(self._streams.compute_spans(trace, span).loaded):
                return False
        return bool(members)

    def _iter_disturbed_streams(self, fault: FaultRecord) -> Iterator[Stream]:
        """Yields the target pods' network traffic on the fault's ports and links, or to its external hosts.

        Each stream is the messages of one shape in one flow. Traffic with the pod's node may belong to an
        affected link, so it is yielded as `unclear`, unless it is background traffic.
        """
        span = self._spans[fault.name]
        links = _get_links(fault)
        ports = _get_ports(fault)
        present = self._find_measured_members(span)
        external = AddressSet.of(fault.external_networks) - AddressSet.of(fault.exempt_networks)
        for name in _get_target_pods(fault) & present.keys():
            for stream in self._streams.iter_streams(present[name], span):
                if ports and stream.flow.port and stream.flow.port not in ports:
                    continue
                peer = self._traces.get_pod_by_address(stream.flow.address)
                if external:
                    if peer is None and _may_be_among(stream.flow.address, external):
                        yield stream
                elif not links or (peer is not None and frozenset((name, peer.name)) in links):
                    yield stream
                elif stream.flow.address == NODE and stream.traffic_class != "chatter":
                    yield stream._replace(
                        traffic_class="unclear"
                    )  # The node may hide the other end of the link.

    def _count_pod_traffic(self, fault: FaultRecord) -> tuple[PodTraffic, ...]:
        """Returns each measured pod's messages before and during the fault, and share of its group."""
        span = self._spans[fault.name]
        present = self._find_measured_members(span)
        targets = _get_target_pods(fault)
        counts = {
            name: _count_messages(
                self._streams.iter_streams(trace, span), self._streams.compute_spans(trace, span).loaded, span
            )
            for name, trace in present.items()
        }
        useful = {name: pod_counts.total() - pod_counts["chatter"] for name, pod_counts in counts.items()}
        useful_by_group: Counter[str] = Counter()
        for name, trace in present.items():
            useful_by_group[trace.pod.group] += useful[name]
        figures: list[PodTraffic] = []
        for name in sorted(present, key=lambda name: (present[name].pod.group, len(name), name)):
            group = present[name].pod.group
            pod_counts = counts[name]
            share = round(useful[name] / useful_by_group[group], 6) if useful_by_group[group] else None
            work = (pod_counts["before"], pod_counts["during"])
            figures.append(
                PodTraffic(
                    name, group, name in targets, *work, pod_counts["unclear"], pod_counts["chatter"], share
                )
            )
        return tuple(figures)


def _count_messages(streams: Iterable[Stream], loaded: Span, fault: Span) -> Counter[str]:
    """Counts the messages under load: work `before` and `during` the fault, `chatter` and `unclear`."""
    counts: Counter[str] = Counter()
    for stream in streams:
        total = stream.series.count(loaded)
        if stream.traffic_class == "work":
            during = stream.series.count(fault)
            counts.update(before=total - during, during=during)
        else:
            counts["chatter" if stream.traffic_class == "chatter" else "unclear"] += total
    return counts


def _may_be_among(address: str, addresses: AddressSet) -> bool:
    """Returns whether a peer's IP address is, or may be, in the set.

    The placeholder for merged flows gives True, and that for the pod's node gives False.
    """
    try:
        return ip_address(address).packed in addresses
    except ValueError:  # The node, or the flows beyond the limit, which were merged.
        return address != NODE


def _get_target_pods(fault: FaultRecord) -> set[str]:
    """Returns the pods that the fault acted on, without the successors of pods that it removed."""
    if fault.replacement is None:
        return set(fault.pods or ())
    removed = {pod.name for pod in fault.replacement.removed}
    return removed or set(fault.pods or ())


def _get_ports(fault: FaultRecord) -> Sequence[int]:
    """Returns the ports to which the fault was limited, if any.

    The ports of a local HTTP fault do not count, because what a sidecar passes on has come in on another
    port.
    """
    if fault.http is not None and not fault.http.local:
        return fault.http.ports
    return fault.spec.get("ports") or ()


def _get_links(fault: FaultRecord) -> set[frozenset[str]]:
    """Returns the pairs of pods between which the fault acted.

    They are unordered, as TCP needs both directions.
    """
    return {frozenset((edge.source, edge.target)) for edge in (*fault.cut_edges, *fault.degraded_edges)}
