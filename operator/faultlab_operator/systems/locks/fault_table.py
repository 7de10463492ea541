"""The table with a row for each fault and a column for each lock, and what each lock is safe for. Pure."""

import math
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.locks import LateWrite
from faultlab.contract.locks import OVERLAP
from faultlab.contract.run import FaultRecord, LockCell, RunEvent, TableRecord
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.common.times import NS_PER_MS, parse_time
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.locks.members import build_placements
from faultlab_operator.systems.locks.resource import LockComparisonSpec
from faultlab_operator.systems.locks.tenures import UNUSUAL_NS, Tenure

TITLE: Final = "Each fault on each lock"

type _Group = tuple[str, list[str]]
"""A row's title, and the names of its faults."""


class Row(NamedTuple):
    """Faults that are staged together."""

    title: str
    faults: list[FaultRecord]
    """The row's faults that were injected and healed."""
    is_proven: bool
    """Whether all of the row's faults were seen to take effect; if it has a title, also all at once."""
    start_ns: int
    end_ns: int
    """The start of the next row, or the end of the history."""


def group_faults(run: SystemRun) -> list[Row]:
    """Returns the rows: by the timeline's titles, or else one for each group of overlapping faults.

    There are no rows if the clients never began, or if a single group has no title.
    """
    records = {fault.name: fault for fault in run.fault_records}
    windows = dict(zip(records, run.faults, strict=False))
    titled = _group_by_title(run.timeline)
    groups = titled or _group_by_overlap(records, windows)
    if not run.operations or (not titled and len(groups) < 2):
        return []
    end_ns = max((op.completed or op.start for op in run.operations), default=0)
    rows = []
    for title, names in groups:
        faults = [records[name] for name in names if name in records]
        is_proven = len(faults) == len(names) and all(fault.observed_at for fault in faults)
        start_ns = min((windows[fault.name][0] for fault in faults), default=end_ns)
        rows.append(
            Row(title, faults, is_proven and (not titled or _were_concurrent(faults)), start_ns, end_ns)
        )
    return [row._replace(end_ns=_find_next_start_ns(row, rows)) for row in rows]


def _group_by_title(timeline: Iterable[tuple[str, str]]) -> list[_Group]:
    """Returns a group for each entry with a title, which the untitled entries after it join."""
    groups: list[_Group] = []
    for title, name in timeline:
        if title:
            groups.append((title, []))
        if groups:
            groups[-1][1].append(name)
    return groups


def _group_by_overlap(
    records: Mapping[str, FaultRecord], windows: Mapping[str, tuple[int, int]]
) -> list[_Group]:
    """Returns a group for each fault that began after all earlier ones had healed, named by what it does."""
    groups: list[_Group] = []
    healed_ns = 0
    for name, (start_ns, end_ns) in windows.items():
        if not groups or start_ns >= healed_ns:
            groups.append((records[name].does or name, []))
        groups[-1][1].append(name)
        healed_ns = max(healed_ns, end_ns)
    return groups


def _were_concurrent(faults: Sequence[FaultRecord]) -> bool:
    """Returns whether all faults were in effect at once. A slow machine can spare a lock that combination."""
    injected = max(parse_time(str(fault.injected_at)) for fault in faults)
    return all(injected < parse_time(str(fault.healed_at)) for fault in faults)


def _find_next_start_ns(row: Row, rows: Iterable[Row]) -> int:
    """Returns when the next row begins, or the row's own end if it is the last."""
    return min((other.start_ns for other in rows if other.start_ns > row.start_ns), default=row.end_ns)


def measure_column(
    rows: Sequence[Row], run: SystemRun, lock: str, tenures: Collection[Tenure], events: Sequence[RunEvent]
) -> tuple[LockCell, ...]:
    """Returns what happened to one lock in each row. `events` are the guard's about that lock."""
    places = build_placements(run.name, LockComparisonSpec.model_validate(run.settings).backends)
    members = {pod for pod, place in places.items() if place.part in (lock, None)}
    complete_until_ns = min((gap.time_ns for gap in run.gaps if gap.pod in members), default=math.inf)
    wanted_until_ns = max(
        (op.start for op in run.operations if (op.key, op.f) == (lock, "acquire")), default=0
    )
    cells = []
    for row in rows:
        within = [event for event in events if row.start_ns <= (event.time_ns or 0) < row.end_ns]
        late = [write.accepted for _, write in with_facts(within, LateWrite)]
        overlaps = sum(event.type == OVERLAP for event in within)
        cell = LockCell(row.title, "notTested", overlaps, late.count(True), late.count(False))
        if row.is_proven and row.end_ns <= complete_until_ns:
            targets = (fault.cut_off or fault.onsets or fault.pods or members for fault in row.faults)
            outages_ns = _measure_outages_ns(tenures, row.start_ns, min(row.end_ns, wanted_until_ns))
            is_taken_later = any(tenure.from_ns >= min(row.end_ns, wanted_until_ns) for tenure in tenures)
            cell = msgspec.structs.replace(
                cell,
                state="notHit" if all(map(members.isdisjoint, targets)) else "tested",
                unavailable_ms=max(outages_ns) / NS_PER_MS if max(outages_ns) > UNUSUAL_NS else 0.0,
                recovered=outages_ns[-1] <= UNUSUAL_NS or is_taken_later,
            )
        cells.append(cell)
    return tuple(cells)


def _measure_outages_ns(tenures: Iterable[Tenure], start_ns: int, end_ns: int) -> list[int]:
    """Returns the lengths of the gaps in the lock's use within a period. The last gap ends the period.

    A holder that never gave the lock back only kept the others waiting, so only its start counts as use.
    """
    gaps_ns = []
    used_until_ns = start_ns
    for tenure in tenures:
        until_ns = (tenure.released and tenure.until_ns) or tenure.from_ns
        if until_ns >= start_ns and tenure.from_ns < end_ns:
            gaps_ns.append(tenure.from_ns - used_until_ns)
            used_until_ns = max(used_until_ns, until_ns)
    return [*gaps_ns, end_ns - used_until_ns]


def build_fault_table(columns: Mapping[str, Sequence[LockCell]], *, is_main: bool) -> TableRecord:
    """Returns the table of the locks' cells. The main table of a run also says what each lock is safe for."""
    rows = [
        (f"{number}. {cells[0].fault}", *map(_describe_cell, cells))
        for number, cells in enumerate(zip(*columns.values(), strict=True), start=1)
    ]
    notes = [_describe_safety(lock, cells) for lock, cells in columns.items() if is_main]
    return TableRecord(TITLE, ("fault", *columns), tuple(rows), is_main=is_main, notes=tuple(notes))


def _describe_cell(cell: LockCell) -> str:
    """Says whether there were two holders, what became of late writes, and how long the outage was."""
    if cell.state == "notHit" and cell == LockCell(cell.fault, "notHit"):
        return "not hit"
    clauses = ["not tested" if cell.state == "notTested" else "one holder"]
    if cell.overlaps:
        clauses = ["✘ two holders"]
    if cell.late_writes_accepted:
        clauses.append("✘ late write accepted")
    elif cell.late_writes_refused:
        clauses.append("✔ late write refused")
    outage = format_history_time(round(cell.unavailable_ms * NS_PER_MS))
    if not cell.recovered:
        clauses.append(f"✘ unavailable {outage}, to the end")
    elif cell.state != "notTested":
        clauses.append(f"unavailable {outage}" if cell.unavailable_ms else "no outage")
    return ",\n".join(clauses)


def _describe_safety(lock: str, cells: Sequence[LockCell]) -> str:
    """Returns one sentence on what the lock is safe for, with the rows that show it."""

    def list_rows(finding: str, applies: Callable[[LockCell], object]) -> list[str]:
        numbers = [str(number) for number, cell in enumerate(cells, start=1) if applies(cell)]
        return [f"{finding} in row{'s' * (len(numbers) > 1)} {join_names(numbers)}"] if numbers else []

    two_holders = list_rows("two holders", lambda cell: cell.overlaps)
    accepted = list_rows("late writes accepted", lambda cell: cell.late_writes_accepted)
    refused = list_rows("late writes refused", lambda cell: cell.late_writes_refused)
    stuck = list_rows("never available again", lambda cell: not cell.recovered)
    untested = list_rows("not tested", lambda cell: cell.state == "notTested" and not cell.overlaps)
    if accepted:
        use = "is safe only for work that may be done twice"
    elif untested or not refused:
        use = "was not shown to protect data"
    elif two_holders:
        use = "protects only data whose storage checks the token"
    else:
        use = "admits one holder at a time, and protects data whose storage checks the token"
    findings = [*two_holders, *accepted, *(refused if refused or accepted else ["no late write"])]
    return f"{lock} {use}: {'; '.join([*findings, *stuck, *untested])}."
