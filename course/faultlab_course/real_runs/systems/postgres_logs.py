"""What the course shows of replication: how far each server's log goes, and which writes got an OK. Pure."""

from bisect import bisect_right
from collections.abc import Iterator, Mapping
from itertools import pairwise
from statistics import median
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import ReplicaState
from faultlab.contract.postgres import Progress
from faultlab_course.mechanism import Cell, Entry, Log, Logs, Panel, Table, make_row
from faultlab_course.real_runs.teaching import FinishedRun
from faultlab_course.texts import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S

_MAX_REPORT_INTERVAL_NS: Final = NS_PER_S
"""A member whose writes grow reports more often than this."""
_NOTE: Final = (
    "Writes are numbered, and t1 is the term of the leader that took them. Dashed writes are on one server "
    "only. Positions are estimated between the servers' reports."
)


class _LogPosition(NamedTuple):
    epoch: str
    """`TERM/LEADER` of the log's last segment."""
    writes: int


_Reports = Mapping[str, list[tuple[int, Progress]]]
"""Each member's progress reports, as (time in ns, progress)."""


def get_caption(run: FinishedRun, member: str, at_ns: int) -> str:
    """Returns roughly how many writes the server has at this time, as text."""
    position = _estimate_positions(_collect_reports(run), at_ns).get(member)
    return "" if position is None else f"~{position.writes:,} writes"


def draw_panels(run: FinishedRun, at_ns: int) -> Iterator[Panel]:
    """Yields the servers' logs side by side and, once the fault has begun, the outcomes of later writes."""
    reports = _collect_reports(run)
    if len(reports) > 1:
        yield Logs(title="Each server's log", note=_NOTE, logs=tuple(_draw_logs(reports, at_ns)))
    if reports and run.fault and run.fault[0] <= at_ns:
        yield _draw_write_outcomes(run, run.fault[0], at_ns)


def _collect_reports(run: FinishedRun) -> _Reports:
    """Returns the log positions that each server reported, each with its time."""
    reports: dict[str, list[tuple[int, Progress]]] = {}
    for event, facts in with_facts(run.events, ReplicaState):
        progress = msgspec.convert(facts.picture or {}, Progress)
        if event.subject and progress.epoch and progress.writes is not None:
            reports.setdefault(event.subject, []).append((event.time_ns or 0, progress))
    return reports


def _estimate_position(reports: _Reports, member: str, at_ns: int) -> _LogPosition | None:
    """Estimates a member's log position at a time between two of its reports; None before the first."""
    member_reports = reports.get(member, [])
    index = bisect_right(member_reports, at_ns, key=lambda report: report[0])
    if index == 0:
        return None
    before_ns, before = member_reports[index - 1]
    epoch = before.epoch or ""
    writes = before.writes or 0
    after_ns, after = member_reports[min(index, len(member_reports) - 1)]
    # After a longer silence, the log began to grow only shortly before the next report.
    since_ns = max(before_ns, after_ns - _MAX_REPORT_INTERVAL_NS)
    if after.epoch != epoch or not since_ns < at_ns < after_ns:
        return _LogPosition(epoch, writes)
    growth = (after.writes or 0) - writes
    grown = round(growth * (at_ns - since_ns) / (after_ns - since_ns))
    # A replica keeps up with its leader until it is cut off. An even growth would show a lag before that.
    if (leader := _get_epoch_leader(epoch)) != member and leader in reports:
        then, now = (
            _estimate_position({leader: reports[leader]}, leader, time_ns) for time_ns in (since_ns, at_ns)
        )
        if then and now and then.epoch == now.epoch == epoch:
            grown = max(grown, min(now.writes - then.writes, growth))
    return _LogPosition(epoch, writes + grown)


def _get_epoch_leader(epoch: str) -> str:
    """Returns the leader's name from an epoch of the form `TERM/LEADER`."""
    return epoch.partition("/")[2]


def _estimate_positions(reports: _Reports, at_ns: int) -> dict[str, _LogPosition]:
    """Estimates every member's log position at a time.

    Members report at different times, so a leader is moved up wherever a replica would seem to be ahead of
    it.
    """
    positions = {
        member: estimate
        for member in sorted(reports)
        if (estimate := _estimate_position(reports, member, at_ns))
    }
    # Whatever a replica has, the leader of its epoch had first.
    for position in list(positions.values()):
        leader = _get_epoch_leader(position.epoch)
        if leader in positions and positions[leader].epoch == position.epoch:
            positions[leader] = max(positions[leader], position)
    return positions


def _draw_logs(reports: _Reports, at_ns: int) -> Iterator[Log]:
    """Yields each server's log at `at_ns` in aligned segments, marking the writes that only it has."""
    promotions: dict[str, _LogPosition] = {}
    for member_reports in reports.values():
        for _, progress in member_reports:
            if progress.epoch and progress.parent and progress.writes_at_promotion is not None:
                promotions[progress.epoch] = _LogPosition(progress.parent, progress.writes_at_promotion)
    segments_by_member = {
        member: _split_into_segments(position, promotions)
        for member, position in _estimate_positions(reports, at_ns).items()
    }
    # All logs are cut wherever any segment ends, so that their entries line up.
    ends = {0}
    for segments in segments_by_member.values():
        ends.update(segment.writes for segment in segments)
    for member, segments in segments_by_member.items():
        entries: list[Entry] = []
        for before, last in pairwise(sorted(ends)):
            if epoch := _find_epoch(segments, last):
                copies = sum(_find_epoch(other, last) == epoch for other in segments_by_member.values())
                text = "" if copies > 1 else f"~{last - before:,} only here"
                term = int(epoch.partition("/")[0])
                entries.append(Entry(first=before + 1, last=last, text=text, term=term, settled=copies > 1))
        yield Log(name=member, entries=tuple(entries), position=f"at {segments[-1].writes:,}")


def _split_into_segments(
    position: _LogPosition, promotions: Mapping[str, _LogPosition]
) -> list[_LogPosition]:
    """Returns where each epoch ends in a log, oldest first.

    Up to a promotion, it is the former leader's log.
    """
    segments = [position]
    for _ in promotions:
        if parent := promotions.get(segments[0].epoch):
            segments.insert(0, _LogPosition(parent.epoch, min(parent.writes, segments[0].writes)))
    return segments


def _find_epoch(segments: list[_LogPosition], write: int) -> str | None:
    """Returns the epoch of the segment that contains write number `write`; None if the log is shorter."""
    return next((segment.epoch for segment in segments if write <= segment.writes), None)


def _draw_write_outcomes(run: FinishedRun, since_ns: int, at_ns: int) -> Table:
    """Returns a table of each server's acknowledged, unanswered and failed writes in the period."""
    sent = [op for op in run.operations if op.is_write and since_ns <= op.start <= at_ns]
    rows = []
    for member in run.members:
        member_writes = [write for write in sent if write.last_member == member]
        ended = [write for write in member_writes if write.completed is not None and write.completed <= at_ns]
        waits_ns = [(write.completed or 0) - write.start for write in ended if write.outcome == "ok"]
        refused = sum(write.outcome == "fail" for write in ended)
        unanswered = len(member_writes) - len(waits_ns) - refused
        if member_writes:
            wait = f"median {format_duration(median(waits_ns) / NS_PER_MS)}" if waits_ns else ""
            rows.append(
                make_row(
                    member, Cell(text=f"{len(waits_ns):,}", detail=wait), f"{unanswered:,}", f"{refused:,}"
                )
            )
    columns = ("sent to", "acknowledged", "no answer", "failed")
    return Table(title="Writes since the fault began", columns=columns, rows=tuple(rows))
