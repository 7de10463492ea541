"""A MultiLeaderStore's section of a report: the conflicting writes, and what became of each.

It also compares the counters at the end of a run with the increments that clients sent.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, NamedTuple

from faultlab.checker.consistency.steps import abbreviate_value
from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import ReplicaState
from faultlab.contract.facts.stores import ConflictingWrite as Write
from faultlab.contract.facts.stores import Conflicts
from faultlab.contract.run import RunEvent, TableRecord
from faultlab.contract.summary import Damage, Figure
from faultlab.history.operations import Operation
from faultlab.text import format_count, join_names, pluralize
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.systems.checks import CheckOutcome, Violation
from faultlab_operator.systems.contract import ReportSection, SystemRun
from faultlab_operator.systems.replicas import count_sibling_reads, describe_partition_writes, is_expected

Resolution = Literal["won", "lost", "kept", "merged"]

MAX_ROWS: Final = 3000
_OUTCOMES: Final[Mapping[Resolution, str]] = {
    "won": "won",
    "lost": "lost to a later one",
    "kept": "kept as siblings",
    "merged": "merged",
}


class CounterTotals(NamedTuple):
    """The final values of a run's counters, beside the increments that clients sent."""

    keys: int
    total: int
    """The sum of the counters' final values."""
    acknowledged: int
    unknown: int
    """Increments that may or may not have happened."""


def compute_counter_totals(operations: Sequence[Operation]) -> CounterTotals | None:
    """Returns the sum of the final counters, with the numbers of acknowledged and unknown increments.

    Returns None without increments, or unless every counter was read after the last write and those reads
    agree.
    """
    keys: set[str | None] = set()
    acknowledged = unknown = quiet_ns = 0
    for op in operations:
        if op.is_write:
            quiet_ns = max(quiet_ns, op.completed or op.start)
        if op.f == "incr":
            keys.add(op.key)
            acknowledged += op.outcome == "ok"
            unknown += op.outcome == "info"
    if not keys:
        return None
    final: dict[str | None, dict[str | None, int]] = defaultdict(dict)
    for op in operations:
        if op.key in keys and not op.is_write and op.outcome == "ok" and op.start > quiet_ns:
            final[op.key][op.last_member] = int(op.result or 0)
    values = [set(final[key].values()) for key in keys]
    if any(len(key_values) != 1 for key_values in values):
        return None
    return CounterTotals(len(keys), sum(key_values.pop() for key_values in values), acknowledged, unknown)


class ConflictOutcome(NamedTuple):
    """What became of a conflicting write."""

    write: Write
    outcome: Resolution
    rivals: tuple[str, ...]
    """The sites that had written its key by the time it arrived."""
    winner: Write | None = None
    """The write that displaced this one, if it lost."""


def resolve_conflicts(events: Iterable[RunEvent], conflicts: str) -> list[ConflictOutcome]:
    """Returns the outcome of each conflicting write, in order of timestamp.

    `conflicts` is the store's setting.
    """
    rivals: dict[Write, set[str]] = defaultdict(set)
    for event, reported in with_facts(events, Conflicts):
        for write in reported.writes:
            rivals[write].add(event.subject or "")
    by_key: dict[str, list[Write]] = defaultdict(list)
    for write in sorted(rivals, key=lambda write: -write.timestamp):
        by_key[write.key].append(write)
    outcomes: list[ConflictOutcome] = []
    for key_writes in by_key.values():
        for write, outcome, winner in _resolve_key(key_writes, conflicts):
            outcomes.append(ConflictOutcome(write, outcome, tuple(sorted(rivals[write])), winner))
    return sorted(outcomes, key=lambda fate: fate.write.timestamp)


def _resolve_key(
    newest_first: list[Write], conflicts: str
) -> Iterator[tuple[Write, Resolution, Write | None]]:
    """Yields (write, resolution, winner) for the conflicting writes of one key.

    With last-writer-wins, the final value was based on an earlier write, that write on another, and so on.
    The writes on this chain won, and those that it skips are lost.
    """
    type_winner = min(newest_first, key=lambda write: write.type)  # As the sites decide between data types.
    winner = None
    for write in newest_first:
        if write.type != type_winner.type:
            yield write, "lost", type_winner
        elif write.type != "value":
            yield write, "merged", None
        elif conflicts == "keepBoth":
            yield write, "kept", None
        elif winner is not None and write.timestamp > winner.base:
            yield write, "lost", winner
        else:
            winner = write
            yield write, "won", None


def build_report_section(run: SystemRun) -> ReportSection:
    """Returns the report's section on conflicts, partitions, counters and delivery.

    If writes conflicted, it has a table by site and a table of all conflicting writes.
    """
    conflicting = _resolve_run_conflicts(run)
    counters = compute_counter_totals(run.operations)
    concurrent = count_sibling_reads(run)
    counts = [] if counters is None else [_describe_counters(counters)]
    sides = list(describe_partition_writes(run))
    delivery = list(_describe_delivery(run))
    figures = list(concurrent.figures)
    if counters is not None:
        label = "Counter at the end" if counters.keys == 1 else "Sum of the counters at the end"
        figures.append(Figure("counterTotal", label, counters.total))
        figures.append(Figure("incrementsAcknowledged", "Increments acknowledged", counters.acknowledged))
    conflicts = "No site reported a conflicting write."
    resolved = []
    tables = []
    if conflicting:
        resolved.append(_describe_resolutions(conflicting))
        conflicts = f"{_describe_conflict_count(conflicting)}."
        tables += [_build_site_table(conflicting), _build_writes_table(run, conflicting)]
    # Every run on slow links has conflicts. If the scenario is about something else, only the story mentions
    # them.
    if is_expected(run, "noConflicts", "writesConflicted"):
        remarks = [*sides, *counts, *(concurrent.remarks or resolved)]
    else:
        remarks = [*sides, *counts, *delivery]
    return ReportSection(
        story=(*sides, conflicts, *resolved, *concurrent.remarks, *counts, *delivery),
        headline=tuple(remarks[:2]),
        tables=tuple(tables),
        figures=tuple(figures),
    )


def check_no_conflicts(run: SystemRun) -> CheckOutcome:
    """Reports a violation if any writes conflicted. The proof is the first conflicting writes to one key."""
    conflicting = _resolve_run_conflicts(run)
    writes = sum(op.is_write and op.outcome == "ok" for op in run.operations)
    figures = (Figure("writesConflicted", "Conflicting writes", len(conflicting), harm=True),)
    if not conflicting:
        return CheckOutcome(writes, figures=figures)
    operations = _find_write_operations(run, conflicting)
    first = [fate for fate in conflicting if fate.write.key == conflicting[0].write.key][:4]
    proof = list(_find_write_operations(run, first).values())
    onsets = sorted(op.start for fate in conflicting if (op := operations.get(fate.write.timestamp)))
    damage = Damage(len(conflicting), "count", _describe_conflict_count(conflicting), tuple(onsets))
    message = f"{damage.clause}; the first was to {conflicting[0].write.key} at {conflicting[0].write.site}"
    return CheckOutcome(writes, Violation(message, proof, damage), figures)


def _resolve_run_conflicts(run: SystemRun) -> list[ConflictOutcome]:
    """Returns what became of each conflicting write under the run's `conflicts` setting."""
    return resolve_conflicts(run.events, run.settings.get("conflicts", "lastWriterWins"))


def _find_write_operations(run: SystemRun, conflicting: Sequence[ConflictOutcome]) -> dict[int, Operation]:
    """Returns the operations of these writes and of their winners, by timestamp.

    Unanswered ones are missing.
    """
    timestamps: set[int] = set()
    for fate in conflicting:
        timestamps.update(write.timestamp for write in (fate.write, fate.winner) if write)
    return {
        op.version: op for op in run.operations if op.is_write and op.version and op.version in timestamps
    }


def _describe_conflict_count(conflicting: Sequence[ConflictOutcome]) -> str:
    """Returns a clause that says how many writes conflicted with a write at another site."""
    return f"{format_count(len(conflicting), 'write')} conflicted with a write at another site"


def _describe_resolutions(conflicting: Sequence[ConflictOutcome]) -> str:
    """Returns a sentence on how many conflicting writes won, lost, were merged or were kept as siblings."""
    counts = Counter(fate.outcome for fate in conflicting)
    if counts["merged"] == len(conflicting):
        return "The sites merged all conflicting writes, so each of them counts."
    if counts["kept"] == len(conflicting):
        return "The sites kept all conflicting writes as siblings."
    clauses: list[str] = []
    for outcome, text in _OUTCOMES.items():
        if count := counts[outcome]:
            verb = pluralize(count, "was ", "were ")
            if outcome in ("won", "lost"):
                verb = ""
            clauses.append(f"{count:,} {verb}{text}")
    return f"Of the conflicting writes, {join_names(clauses)}."


def _describe_counters(counters: CounterTotals) -> str:
    """Returns a sentence that compares the counters' final total with the acknowledged increments."""
    ended = "The counter ended at" if counters.keys == 1 else f"The {counters.keys:,} counters added up to"
    unknown = f" and {counters.unknown:,} with an unknown outcome" if counters.unknown else ""
    increments = format_count(counters.acknowledged, "acknowledged increment")
    return f"{ended} {counters.total:,} after {increments}{unknown}."


def _describe_delivery(run: SystemRun) -> Iterator[str]:
    """Yields a sentence if sites apply writes as they arrive, or held writes back for causal order."""
    if run.settings.get("delivery") == "asItComes":
        yield "Each site applies a write as soon as it arrives, even ahead of the writes that led to it."
    elif any(state.behind for _, state in with_facts(run.events, ReplicaState)):
        yield "Sites held writes back until the writes that led to them had arrived."


def _build_site_table(conflicting: Sequence[ConflictOutcome]) -> TableRecord:
    """Returns a table of how many of each site's conflicting writes won, lost, were kept or were merged."""
    counts = Counter((fate.write.site, fate.outcome) for fate in conflicting)
    rows: list[tuple[str, ...]] = []
    for site in sorted({site for site, _ in counts}):
        cells = [f"{counts[site, outcome]:,}" for outcome in _OUTCOMES]
        rows.append((site, *cells))
    return TableRecord("Conflicting writes by site", ("conflicting writes of", *_OUTCOMES), tuple(rows))


def _build_writes_table(run: SystemRun, conflicting: Sequence[ConflictOutcome]) -> TableRecord:
    """Returns a folded table of the first `MAX_ROWS` conflicting writes, each with its outcome."""
    listed = conflicting[:MAX_ROWS]
    operations = _find_write_operations(run, listed)
    rows = []
    for fate in listed:
        op = operations.get(fate.write.timestamp)
        when = (f"#{op.index}", format_history_time(op.start)) if op else ("-", "-")
        rows.append(
            (*when, fate.write.site, fate.write.key, _describe_request(op), _describe_fate(fate, operations))
        )
    scope = (
        "each conflicting write" if listed == conflicting else f"the first {MAX_ROWS:,} conflicting writes"
    )
    heads = ("operation", "at", "site", "key", "write", "outcome")
    return TableRecord(f"What became of {scope}", heads, tuple(rows), folded=True)


def _describe_request(op: Operation | None) -> str:
    """Returns a write's function and value for a table cell, or a note that the history has no reply."""
    if op is None:
        return "no reply in the history"
    if op.f == "incr":
        return f"incr to {op.result}"
    value = op.value.get("value") if isinstance(op.value, dict) else op.value
    return op.f if value is None else f"{op.f} {abbreviate_value(value)}"


def _describe_fate(fate: ConflictOutcome, operations: Mapping[int, Operation]) -> str:
    """Returns a phrase on which write this write lost to, or whose writes it beat, was kept beside or merged
    with.
    """
    if fate.winner is not None:
        op = operations.get(fate.winner.timestamp)
        return f"lost to {f'#{op.index}' if op else 'a write'} of {fate.winner.site}"
    verb = {"won": "won against", "kept": "kept beside", "merged": "merged with"}[fate.outcome]
    return f"{verb} what {join_names(fate.rivals)} wrote"
