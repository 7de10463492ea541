"""Derives from a past run when a ProcessFault kept members down or paused. Times are Unix milliseconds."""

from collections.abc import Iterator, Sequence
from math import inf
from typing import Final

from faultlab.contract.run import FaultRecord, RunEvent
from faultlab_operator.common.times import parse_unix_ms
from faultlab_operator.faults.contract import Outage
from faultlab_operator.faults.process.resource import ProcessFault, ProcessFaultSpec

IN_FLIGHT_MS: Final = 500
"""A member may still report an event so long after the earliest time at which a fault can have hit it."""


def iter_outages(resource: ProcessFault, fault: FaultRecord, events: Sequence[RunEvent]) -> Iterator[Outage]:
    """Yields the outages that a kill or a pause caused."""
    spec = resource.spec
    if fault.onset is None or spec.action == "killChild":
        return
    onsets = fault.onsets
    if not onsets and not fault.when:
        onsets = dict.fromkeys(fault.pods or (), fault.onset)
    for member, onset in onsets.items():
        own = [event for event in events if event.source == "member" and event.subject == member]
        for from_ms, until_ms in _iter_stretches(fault, parse_unix_ms(onset) or 0):
            stretch = Outage(member, from_ms, until_ms, "paused")
            if spec.target is not None and spec.target.follow:
                # The record does not say when the fault moved on, but the member's next event does.
                signs = [at_ms for at_ms in _list_times(own) if at_ms > from_ms + IN_FLIGHT_MS]
                stretch = stretch._replace(until_ms=min(filter(stretch.covers, signs), default=until_ms))
            if spec.action == "pause":
                yield stretch
            else:
                starts = _list_times([event for event in own if event.type == "Started"])
                yield from _iter_kills(fault, spec, stretch, starts)


def _iter_kills(
    fault: FaultRecord, spec: ProcessFaultSpec, stretch: Outage, starts: Sequence[int]
) -> Iterator[Outage]:
    """Yields an outage for each kill while the fault was in effect. `starts` are the member's own reports."""
    member, from_ms, until_ms, _ = stretch
    kills = [from_ms]
    if spec.every is not None and until_ms is not None:
        kills = list(range(from_ms, until_ms, max(1, round(spec.every.ms))))
    held_ms = inf if spec.keeps_down else 0.0
    if spec.restart_after is not None:
        held_ms = spec.restart_after.ms
    for kill_ms in kills:
        # A server that reports no start is back once the heal is verified, or else once it may run.
        is_last = kill_ms == kills[-1] and until_ms == parse_unix_ms(fault.healed_at)
        assumed_ms = (parse_unix_ms(fault.heal_verified_at) or inf) if is_last else kill_ms
        started_ms = min((at_ms for at_ms in starts if at_ms > kill_ms), default=assumed_ms)
        # The kubelet starts a new container at once, which the fault may keep paused.
        back_ms = max(started_ms, min(until_ms or inf, kill_ms + held_ms))
        yield Outage(member, kill_ms, None if back_ms == inf else round(back_ms))


def _list_times(events: Sequence[RunEvent]) -> list[int]:
    return [parse_unix_ms(event.wall_time) or 0 for event in events]


def _iter_stretches(fault: FaultRecord, onset_ms: int) -> Iterator[tuple[int, int | None]]:
    """Yields the start and end of each time in which the fault was in effect, from a member's onset on."""
    starts = [fault.onset, *(gap.ended_at for gap in fault.gaps)]
    ends = [*(gap.started_at for gap in fault.gaps), fault.healed_at]
    for start_ms, end_ms in zip(map(parse_unix_ms, starts), map(parse_unix_ms, ends), strict=True):
        if start_ms is not None and (end_ms is None or end_ms > onset_ms):
            yield max(start_ms, onset_ms), end_ms
