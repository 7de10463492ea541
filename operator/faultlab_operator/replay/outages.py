"""Derives from a past run's faults when its members were down or paused, which they cannot report. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from faultlab.contract.run import FaultRecord, RunEvent
from faultlab.contract.web_ui import Fault
from faultlab_operator.replay.view_model import parse_unix_ms

SILENCING_EFFECTS: Final = ("killed", "paused")
"""The values of `Fault.makes` under which a member cannot answer."""


class Outage(NamedTuple):
    """A member gave no answer from `from_ms` until `until_ms`, which is None if it never did again."""

    member: str
    from_ms: int
    until_ms: int | None


def find_outages(faults: Iterable[Sequence[Fault]], events: Sequence[RunEvent]) -> list[Outage]:
    """Returns the outages that kills and pauses caused. `faults` has each fault's documents, in order."""
    starts: dict[str, list[int]] = defaultdict(list)
    for event in events:
        if event.source == "member" and event.type == "Started" and event.subject:
            starts[event.subject].append(parse_unix_ms(event.wall_time) or 0)
    intervals: list[Outage] = []
    for steps in faults:
        last = steps[-1]
        if last.began_ms is None or last.makes not in SILENCING_EFFECTS:
            continue
        onsets = dict.fromkeys(last.members, last.began_ms)
        if last.onsets is not None:
            onsets = {onset.member: onset.began_ms for onset in last.onsets}
        for member, from_ms in onsets.items():
            if last.makes == "paused":
                intervals += _find_pauses(member, from_ms, steps)
                continue
            # A server that reports no start is back once the heal is verified.
            back_ms = min((at_ms for at_ms in starts[member] if at_ms > from_ms), default=last.verified_ms)
            intervals.append(Outage(member, from_ms, back_ms))
    return intervals


def find_startup_outages(faults: Iterable[FaultRecord]) -> Iterator[Outage]:
    """Yields an outage for each replacement pod, from its appearance until it is Ready."""
    for fault in faults:
        if fault.replacement:
            for pod in fault.replacement.successors:
                yield Outage(pod.name, parse_unix_ms(pod.seen_at) or 0, parse_unix_ms(pod.ready_at))


def _find_pauses(member: str, onset_ms: int, steps: Sequence[Fault]) -> Iterator[Outage]:
    """Yields each interval in which a pause was in effect. The fault may have been lifted in between."""
    since_ms: int | None = None
    for step in steps:
        if step.phase == "standing" and since_ms is None:
            since_ms = max(step.at_ms, onset_ms)
        elif step.phase != "standing" and since_ms is not None:
            yield Outage(member, since_ms, max(since_ms, step.at_ms))
            since_ms = None
    if since_ms is not None:
        yield Outage(member, since_ms, None)
