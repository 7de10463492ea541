"""The part of `faultlab check` that is about isolation levels."""

import time
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Final

import msgspec

from faultlab.checker.consistency import drawing
from faultlab.checker.consistency.check import (
    build_too_many_events_error,
    enforce_event_limit,
)
from faultlab.checker.errors import CheckerError
from faultlab.checker.isolation.check import check_transactions
from faultlab.checker.isolation.descriptions import draw
from faultlab.checker.isolation.levels import LEVELS, SPELLINGS
from faultlab.checker.isolation.names import ALL
from faultlab.checker.isolation.reading import is_too_long, read_regular_file
from faultlab.checker.isolation.related import NEXT_WEAKER_LEVEL, RELATED, add_related_levels
from faultlab.checker.isolation.result import IsolationResult
from faultlab.checker.isolation.transactions import from_operations
from faultlab.checker.result import Verdict
from faultlab.garbage_collector import pause_garbage_collector
from faultlab.history.events import Event
from faultlab.history.gaps import TimedGap, collect_nemesis_events, cut_at_gaps, explain_undecided, find_gaps
from faultlab.history.keyed import extract_keys
from faultlab.history.operations import NEMESIS, pair_events
from faultlab.history.reading import HistoryReader
from faultlab.history.steps import has_steps

MODELS: Final = {"list-append": "append", "rw-register": "w"}
"""Maps each model of transactions to the function with which it writes."""
DEFAULT: Final = "strictSerializable"
"""Elle's default, and what linearizability means for transactions."""
_FIRST_EVENTS: Final = 10_000
"""Enough to tell whether a history has transactions."""


@pause_garbage_collector()
def check_file(
    path: Path, events: HistoryReader, model: str | None, level: str, time_limit_s: float
) -> IsolationResult:
    """Checks the file that `events` would read. `all` is met if every level is.

    Raises OSError, HistoryError, and CheckerError if the history is too long, belongs to the other model or,
    without a model, has no transactions.
    """
    started = time.monotonic()
    is_file = str(path) != "-"
    checked = "each isolation level" if level == ALL else level
    if is_file and is_too_long(path):
        if model is None:
            next(
                islice(_require_transactions(events), _FIRST_EVENTS, None), None
            )  # The missing model comes first.
        raise build_too_many_events_error(checked)
    transactions = read_regular_file(path) if is_file else None
    gaps: list[TimedGap] = []
    if transactions is None:
        nemesis: list[Event] = []
        stream = collect_nemesis_events(enforce_event_limit(events, checked), nemesis)
        operations = pair_events(_require_transactions(stream) if model is None else stream)
        gaps = find_gaps(nemesis)
        transactions = from_operations(cut_at_gaps(extract_keys(operations), gaps))
    else:
        events.has_success = "ok" in transactions.outcomes
    for key in transactions.keys:
        if model in MODELS and key.function not in ("", MODELS[model]):
            raise CheckerError(f"the writes to {key.name} are not those of {model}: omit --model")
    if level != ALL:
        result = check_transactions(transactions, SPELLINGS[level], False, started, time_limit_s)
        return _allow_for_gaps(result, gaps)
    deadline = time.monotonic() + time_limit_s
    result = check_transactions(transactions, LEVELS[DEFAULT], True, started, time_limit_s)
    result = add_related_levels(result, transactions, deadline)
    elapsed_ms = round((time.monotonic() - started) * 1000, 3)
    return _allow_for_gaps(msgspec.structs.replace(result, consistency=ALL, elapsed_ms=elapsed_ms), gaps)


def _allow_for_gaps(result: IsolationResult, gaps: Sequence[TimedGap]) -> IsolationResult:
    """Turns the result for the part before any gap into that of the whole: only violations stand."""
    if not gaps:
        return result
    message = explain_undecided(gaps)
    doubts = {name: message for name, verdict in result.levels.items() if verdict != "invalid"}
    unknown: dict[str, Verdict] = dict.fromkeys(doubts, "unknown")
    result = msgspec.structs.replace(result, levels={**result.levels, **unknown}, doubts=doubts)
    if result.result == "invalid":
        return result
    return msgspec.structs.replace(result, result="unknown", message=message)


def _require_transactions(events: Iterable[Event]) -> Iterator[Event]:
    """Yields the events, but raises CheckerError early if the history does not begin with a transaction."""
    stream = iter(events)
    has_transaction = False
    has_clients = False
    for event in stream:
        yield event
        if event.process != NEMESIS:
            has_transaction = event.f == "txn" or has_steps(event.value)
            has_clients = True
            if has_transaction or event.type == "ok":
                break
    if has_clients and not has_transaction:
        raise CheckerError(
            "this is not a history of transactions, so give --model (such as register), --consistency (such "
            "as causal), or both"
        )
    yield from stream


def format_result(result: IsolationResult, requested_level: str | None = None) -> list[str]:
    """Returns the lines of a result: the verdict, for `all` a table of the levels, and the proofs.

    `requested_level` is the level as the user spelled it, if they gave one.
    """
    text = [f"{result.result}: {result.message} ({result.consistency}, {result.elapsed_ms / 1000:.2f} s)"]
    if requested_level is None:
        text.append(f"Note: these are {result.model} transactions; --consistency all checks every level.")
    elif requested_level == "repeatable-read":
        text.append(
            "Note: repeatable-read is Adya's level, which without predicates is serializable; what "
            "PostgreSQL calls REPEATABLE READ is snapshotIsolation."
        )
    if result.consistency == ALL:
        text += ["", *_format_level_table(result)]
    for anomaly in result.anomalies:
        text += ["", f"{anomaly.title}, forbidden from {anomaly.level} on:", *draw(anomaly)]
    if violation := result.violation:
        text += ["", f"{violation.anomaly}, forbidden from {violation.consistency} on:"]
        text += drawing.draw(violation.window, violation.cycle, violation.premises)
        text += [] if violation.cycle else [f"  {violation.message}"]
    return text


def _format_level_table(result: IsolationResult) -> Iterator[str]:
    """Yields a line for each isolation level, with its verdict and its anomalies or its doubt."""
    names = list(LEVELS)
    names[names.index(NEXT_WEAKER_LEVEL.name) + 1 : 0] = RELATED
    for name in names:
        verdict = result.levels[name]
        level = LEVELS.get(name, NEXT_WEAKER_LEVEL)
        reasons = [anomaly.title for anomaly in result.anomalies if level.includes(LEVELS[anomaly.level])]
        if verdict == "unknown":
            reasons = ["as above" if result.doubts[name] == result.message else result.doubts[name]]
        elif verdict == "invalid" and not reasons and result.violation:
            reasons = [result.violation.anomaly or ""]
        yield f"  {name:<32}{verdict:<9}{', '.join(dict.fromkeys(reasons))}".rstrip()
