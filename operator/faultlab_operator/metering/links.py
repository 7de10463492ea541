"""Finds the links between member pods in the traces of a run without faults. No I/O.

Links are read from the callee's trace. Its packets have the caller's address and the pod's own port, whereas
the caller's may only have those of a Service. So the caller is unknown if a gateway or the network rewrites
its source address.
"""

import math
from collections import Counter
from typing import Final

from faultlab.contract.pod_traffic import UNKNOWN_CALLER, Link
from faultlab_operator.metering.background_traffic import MIN_SPAN_S, RunSpans, grew_with_the_load
from faultlab_operator.metering.series import Span
from faultlab_operator.metering.streams import LAST_EFFECT_S, Stream, Streams
from faultlab_operator.metering.traces import FlowKey, Trace, Traces

MAX_LINKS: Final = 512
MIN_WORK_READINGS: Final = 3
"""The number of readings that must have unclear messages before these can count as work."""
MAX_WORK_GAP_S: Final = 3.0
"""The longest mean gap between unclear messages that count as work.

A heartbeat with a longer period may not have come in the quiet time before the load.
"""


def find_links(traces: Traces, probes_per_s: float = 0, until_s: float = math.inf) -> tuple[Link, ...]:
    """Returns up to MAX_LINKS links: first those that carry work, and the busiest first within each kind.

    `probes_per_s` is the rate of the load's connection probe. Messages after the wall time `until_s` are
    no work: a fault cannot meet the calls that only an audit causes.
    """
    load = Streams(traces, (), probes_per_s).load
    end_s = traces.now_s if load is None else min(load.end_s + LAST_EFFECT_S, traces.now_s)
    end_s = min(end_s, until_s)
    # The analysis looks at the time from the load's start to a fault. An empty one at the end covers it all.
    end = Span(end_s, end_s)
    streams = Streams(traces, [end], probes_per_s)
    payloads: Counter[tuple[str, str, int, str]] = Counter()
    with_work: set[tuple[str, str, int, str]] = set()
    for trace in streams.members:
        working_flows = _find_working_flows(traces, streams, trace, end)
        for (key, protocol), payload_bytes in trace.payload_bytes.items():
            caller = traces.get_pod_by_address(key.address)
            if key.is_client or not key.port or (caller.is_load if caller else key not in working_flows):
                continue
            # A link may have several flows: a pod has an address in each family, and a name may be reused.
            link = (caller.name if caller else UNKNOWN_CALLER, trace.pod.name, key.port, protocol)
            payloads[link] += payload_bytes
            if key in working_flows:
                with_work.add(link)
    links = [Link(*link, payloads[link], link in with_work) for link in sorted(payloads)]
    links.sort(key=lambda link: (link.carries_work, link.bytes), reverse=True)
    return tuple(links[:MAX_LINKS])


def _find_working_flows(traces: Traces, streams: Streams, trace: Trace, end: Span) -> set[FlowKey]:
    """Returns the pod's flows that carried work between the load's start and `end`."""
    times = streams.compute_spans(trace, end)
    working: set[FlowKey] = set()
    new_streams: dict[FlowKey, list[Stream]] = {}
    for stream in streams.iter_streams(trace, end):
        is_work = stream.traffic_class == "work"
        if not trace.pod.is_polled and traces.are_partners(trace.pod, stream.flow.address):
            # For a fault, all traffic between replicas counts as work, even their heartbeats.
            is_work = grew_with_the_load(stream.series, times)
        if is_work:
            working.add(stream.flow)
        elif stream.traffic_class != "chatter" and not stream.series.count(times.before):
            new_streams.setdefault(stream.flow, []).append(stream)
    return working | {key for key, unclear in new_streams.items() if _are_frequent(unclear, times)}


def _are_frequent(streams: list[Stream], times: RunSpans) -> bool:
    """Returns whether the streams together had messages too often to be a heartbeat with a long period."""
    growth_times: list[float] = []
    for stream in streams:
        growth_times += stream.series.list_growth_times(times.loaded)
    # A request and its response may fall into neighbouring readings, so those count once.
    count = 0
    last_s = -math.inf
    for time_s in sorted(growth_times):
        if time_s - last_s >= MIN_SPAN_S:
            count = count + 1
            last_s = time_s
    return count >= max(MIN_WORK_READINGS, times.loaded.length_s / MAX_WORK_GAP_S)
