"""Measures the rates of messages between workloads, before the faults and after them. No I/O.

As in `links.py`, a link is read from its callee's trace.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from faultlab_chaos.contract.metering import CONNECT, SCRAPE
from faultlab_operator.metering.series import Series, Span
from faultlab_operator.metering.traces import Traces

PERIOD_S: Final = 2.0
PERIODS_BEFORE: Final = 3
WINDOW_S: Final = 4.0
"""The time over which a rate after the heal is measured, so that one retry does not look like work."""


def measure_rates(
    traces: Traces, onset_s: float, healed_s: float, expected: Iterable[tuple[str, str]]
) -> Iterator[tuple[str, str, tuple[float, ...], float]]:
    """Yields each link's caller and callee, its rates before `onset_s`, and its highest one after the heal.

    The `expected` pairs of a caller and a callee are included even if they had no traffic. A link whose
    callee is no longer measured is left out.
    """
    links: dict[tuple[str, str], list[Series]] = {pair: [] for pair in expected}
    measured = set()
    for trace in traces.by_uid.values():
        if trace.until_s >= traces.now_s - WINDOW_S and not trace.pod.is_load:
            measured.add(trace.pod.group)
        for key, flow in trace.flows.items():
            caller = traces.get_pod_by_address(key.address)
            if caller and not (key.is_client or traces.are_partners(trace.pod, key.address)):
                messages = [series for shape, series in flow.items() if shape.size not in (CONNECT, SCRAPE)]
                links.setdefault((caller.group, trace.pod.group), []).extend(messages)
    starts_before_s = [onset_s - PERIOD_S * count for count in range(PERIODS_BEFORE, 0, -1)]
    # What the fault had held back arrives just after the heal, even if its sender has given up.
    starts_after_s = traces.readings.list_growth_times(Span(healed_s + PERIOD_S, traces.now_s))
    for (caller_name, callee), messages in links.items():
        if callee in measured:
            before = tuple(_measure_rate(messages, start_s, PERIOD_S) for start_s in starts_before_s)
            after = max((_measure_rate(messages, start_s, WINDOW_S) for start_s in starts_after_s), default=0)
            yield caller_name, callee, before, after


def _measure_rate(messages: Sequence[Series], start_s: float, length_s: float) -> float:
    """Returns the messages per second in that time."""
    return sum(series.count(Span(start_s, start_s + length_s)) for series in messages) / length_s
