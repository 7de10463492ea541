"""Derives from a past run's record when its members were down, paused or unready, which they cannot report.

Pure. Times are Unix milliseconds.
"""

from collections.abc import Iterator, Sequence
from math import inf
from typing import Any, Final, Literal, NamedTuple

import msgspec

from faultlab.contract.run import FaultRecord, RunEvent
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.faults.process.resource import ProcessFault, ProcessFaultSpec
from faultlab_operator.replay.view_model import parse_fault, parse_unix_ms
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import format_fault_name

IN_FLIGHT_MS: Final = 500
"""A member may still report an event so long after the earliest time at which a fault can have hit it."""


class Outage(NamedTuple):
    """A member did not serve from `from_ms` until `until_ms`, which is None if it never did again."""

    member: str
    from_ms: int
    until_ms: int | None
    state: Literal["down", "paused", "unready"] = "down"
    """A pod that is `unready` runs, but its Service sends it nothing."""

    def covers(self, at_ms: int) -> bool:
        """Returns whether the outage lasts at this time."""
        return self.from_ms <= at_ms and (self.until_ms is None or at_ms < self.until_ms)


def find_outages(record: RunRecord, events: Sequence[RunEvent]) -> list[Outage]:
    """Returns the outages of all members of a run. They may overlap."""
    outages = list(_iter_unready_times(record))
    for fault in record.faults:
        outages += iter_process_outages(record, fault, events)
        outages += _iter_replacement_outages(fault)
    return outages


def explain_paused_starts(events: Sequence[RunEvent], outages: Sequence[Outage]) -> list[RunEvent]:
    """Returns the events, rewording each start of a container that a kill still kept from running."""
    kills = [outage for outage in outages if outage.state == "down"]
    explained: list[RunEvent] = []
    for event in events:
        # A start without a role was read from the pod's status, and does not show that the program runs.
        is_container = event.type == "Started" and not event.role and event.weight == "news"
        at_ms = (parse_unix_ms(event.wall_time) or 0) if is_container else 0
        if is_container and any(kill.member == event.subject and kill.covers(at_ms) for kill in kills):
            message = f"{event.subject} has a new container, which does not run yet"
            explained.append(msgspec.structs.replace(event, message=message))
        else:
            explained.append(event)
    return explained


def rebuild_fault_manifest(record: RunRecord, fault: FaultRecord) -> dict[str, Any]:
    """Returns the fault's manifest, with the spec from the scenario's timeline if it comes from there."""
    spec = fault.spec
    for index, entry in enumerate(record.spec.get("timeline", ())):
        if format_fault_name(record.scenario, index) == fault.name:
            spec = entry["fault"]["spec"]
            if entry.get("extendUpTo") and "duration" in fault.spec:
                spec = {**spec, "duration": fault.spec["duration"]}
            break
    return {"kind": fault.kind, "metadata": {"name": fault.name, "namespace": "-"}, "spec": spec}


def iter_process_outages(
    record: RunRecord, fault: FaultRecord, events: Sequence[RunEvent]
) -> Iterator[Outage]:
    """Yields the outages that a kill or a pause caused, and nothing for another fault."""
    parsed = parse_fault(rebuild_fault_manifest(record, fault))
    if fault.onset is None or not isinstance(parsed, ProcessFault) or parsed.spec.action == "killChild":
        return
    spec = parsed.spec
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


def _iter_replacement_outages(fault: FaultRecord) -> Iterator[Outage]:
    """Yields an outage for each new pod until it is Ready. It begins when a pod of that name was gone."""
    if fault.replacement is None:
        return
    gone_at = {pod.name: pod.gone_at for pod in fault.replacement.removed}
    for pod in fault.replacement.successors:
        from_ms = parse_unix_ms(gone_at.get(pod.name) or pod.seen_at) or 0
        yield Outage(pod.name, from_ms, parse_unix_ms(pod.ready_at))


def _iter_unready_times(record: RunRecord) -> Iterator[Outage]:
    """Yields each time in which a pod had left the endpoints of the load's Service."""
    left_ms: dict[str, int] = {}
    for change in record.endpoints.changes if record.endpoints else ():
        at_ms = change.time_ns // NS_PER_MS
        for pod in left_ms.keys() & change.joined:
            yield Outage(pod, left_ms.pop(pod), at_ms, "unready")
        if change.ready is not None:
            left_ms |= dict.fromkeys(change.left, at_ms)
    yield from (Outage(pod, from_ms, None, "unready") for pod, from_ms in left_ms.items())
