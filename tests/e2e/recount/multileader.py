"""The conflicts and counters of a MultiLeaderStore."""

import re

from .files import Json, Run
from .rules import Values, figure, rule


def _conflicts(run: Run) -> dict[int, Json]:
    fields = ("key", "type", "timestamp", "site", "base")
    rows = [row for event in run.of_type("Conflicts") for row in event["facts"]["writes"]]
    return {row[2]: dict(zip(fields, row, strict=True)) for row in rows}


def _values(run: Run) -> list[Json]:
    return [write for write in _conflicts(run).values() if write["type"] == "value"]


def _lost(run: Run) -> int:
    """Counts the lost writes.

    For counters it uses only what clients saw: the increments that the final reads lack.
    """
    increments = [call for call in run.calls if call.invoke["f"] == "incr"]
    if increments and all(call.outcome == "ok" for call in increments):
        last = {call.invoke["key"]: call.completion for call in run.calls if call.outcome == "ok"}
        keys = {call.invoke["key"] for call in increments}
        return len(increments) - sum(int((last[key] or {})["value"]) for key in keys)
    skipped: list[Json] = []
    for write in sorted(_values(run), key=lambda write: -write["timestamp"]):
        later = [other for other in _values(run) if other["key"] == write["key"] and other not in skipped]
        if any(other["base"] < write["timestamp"] < other["timestamp"] for other in later):
            skipped.append(write)
    return len(skipped)


@figure("writesConflicted")
def writes_conflicted(run: Run) -> int:
    return len(_conflicts(run))


@rule(r"<n> writes? conflicted with a write at another site")
def conflicted(run: Run, _: re.Match[str]) -> Values:
    yield (writes_conflicted(run),)


@rule(r"^Of the conflicting writes, <n> won(?:,| and) <n> lost")
def won_and_lost(run: Run, _: re.Match[str]) -> Values:
    yield len(_values(run)) - _lost(run), _lost(run)


@rule(r"^Of the conflicting writes.* <n> (?:was|were) kept as siblings")
def kept(run: Run, _: re.Match[str]) -> Values:
    yield (len(_values(run)),)


@rule(r"^Of the conflicting writes.* <n> (?:was|were) merged")
def merged(run: Run, _: re.Match[str]) -> Values:
    yield (len(_conflicts(run)) - len(_values(run)),)


def _increments(run: Run, outcome: str) -> int:
    return sum(call.invoke["f"] == "incr" and call.outcome == outcome for call in run.calls)


def _counters(run: Run) -> list[int]:
    """What the last read of each counter returned."""
    keys = {call.invoke["key"] for call in run.calls if call.invoke["f"] == "incr"}
    last = {call.invoke["key"]: call for call in run.calls if call.outcome == "ok" and not call.is_write}
    return [int((last[key].completion or {})["value"] or 0) for key in keys]


@figure("counterTotal")
def counter_total(run: Run) -> int:
    return sum(_counters(run))


@figure("incrementsAcknowledged")
def increments_acknowledged(run: Run) -> int:
    return _increments(run, "ok")


@rule(
    r"^The (?:counter ended at|<n> counters added up to) <n> after <n> acknowledged increments?"
    r"(?: and <n> with an unknown outcome)?"
)
def counters(run: Run, _: re.Match[str]) -> Values:
    several = len(_counters(run)) if len(_counters(run)) > 1 else None
    yield several, counter_total(run), _increments(run, "ok"), _increments(run, "info") or None
