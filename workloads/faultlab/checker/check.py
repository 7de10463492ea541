"""Checks a history: pairs its events, partitions them by key and searches each partition for an order."""

import math
import re
import time
from collections.abc import Collection, Iterable, Sequence
from itertools import chain, islice

import msgspec

from faultlab.checker.errors import UnknownModelError
from faultlab.checker.explain import explain, format_operation
from faultlab.checker.models.append import AppendModel
from faultlab.checker.models.base import Model, MutexModel, RegisterModel
from faultlab.checker.models.fenced import FencedMutexModel
from faultlab.checker.models.kv import KvModel
from faultlab.checker.models.mixed import MixedModel
from faultlab.checker.models.siblings import SiblingsModel
from faultlab.checker.models.stale import StaleReadsModel
from faultlab.checker.models.transactions import TransactionsModel
from faultlab.checker.models.write_once import WriteOnceModel
from faultlab.checker.owners import OwnerAwareMutexModel
from faultlab.checker.partition import partition
from faultlab.checker.result import CheckResult, Verdict
from faultlab.checker.scope import HistorySearchResult, search_in_memory, search_on_disk
from faultlab.checker.search.direct import prove_registers
from faultlab.checker.window import Window, find_window
from faultlab.contract.locks import CONTENTS, LOST, WAIT
from faultlab.history.buckets import GroupedBuckets
from faultlab.history.events import Event
from faultlab.history.gaps import TimedGap, collect_nemesis_events, cut_at_gaps, explain_undecided, find_gaps
from faultlab.history.operations import Operation, pair_events, stream_operations
from faultlab.history.table import StoredHistory
from faultlab.text import format_count, pluralize

MODELS: dict[str, Model] = {
    model.name: model
    for model in (
        RegisterModel("register", cas=False),
        RegisterModel("cas-register", cas=True),
        AppendModel(),
        KvModel(),
        MutexModel(),
        FencedMutexModel(),
        OwnerAwareMutexModel(),
        WriteOnceModel(),
        SiblingsModel(),
        TransactionsModel(),
    )
}
MODELS |= {model.name: model for model in (MixedModel(dict(MODELS)), StaleReadsModel(dict(MODELS)))}

_NON_LOCK_OPERATIONS = frozenset({"enter", "guarded", WAIT, LOST, CONTENTS})
"""Operations that the lab's lock clients record besides acquire and release. None of it changes the lock."""

MAX_IN_MEMORY_EVENTS = 200_000
"""A stream of more events is sorted by key on disk."""
_SECONDS_PER_OPERATION = 0.0005
_WINDOW_TIME_S = 10.0
"""The time for shrinking the window of an invalid history. A key with many operations gets more."""
_NOT_BY_LINES = "there is no order in which equal times are in the order of lines"
_TOO_COARSE = (
    f"on {{}} {_NOT_BY_LINES}, which proves nothing: the times are too coarse, or the clocks too "
    "uncertain, to say which of two processes came first; record nanoseconds of one clock"
)
_CAUSE_MAX_CONFIGURATIONS = 2_000
_CAUSE_TIME_LIMIT_S = 1.0
_NOT_HELD = re.compile(r"not[-_ ]?(held|(lock[-_ ]?)?owne[rd])", re.IGNORECASE)
"""Errors by which a lock service refuses a release for certain."""


def check(
    events: Iterable[Event],
    model: str,
    *,
    time_limit_s: float | None = 60,
    memory_limit_mb: int = 1024,
    cores: int = 1,
) -> CheckResult:
    """Checks whether the history's operations have an order that `model` and real time allow.

    A long stream of events (not a list, which is in memory already) is checked key by key from a temporary
    file, by up to `cores` forked processes. Search budgets count configurations, so the verdict does not
    depend on the machine until time runs out. `time_limit_s=None` allows 60 s, and 1 s for every 2,000
    operations.

    The verdict is `unknown` if time or memory runs out. It is also `unknown` if the times are too coarse,
    that is, if there is an order only when events with equal times are taken out of the order of their lines.
    A history with a gap is `invalid` if it is so before the gap, and otherwise `unknown`.

    Raises UnknownModelError, and HistoryError if the history is not well formed or contains operations that
    the model does not know.
    """
    started = time.monotonic()
    implementation = MODELS.get(model)
    if implementation is None:
        raise UnknownModelError(f"there is no model {model!r}; there are {', '.join(sorted(MODELS))}")
    events = _buffer_if_short(events)
    if isinstance(events, Sequence) and model in ("register", "cas-register", "mixed"):
        proven = prove_registers(events, cas=model != "register")
        if proven and (time_limit_s is None or time.monotonic() - started < time_limit_s):
            return CheckResult(
                "valid", model, *proven, _measure_elapsed_ms(started), _describe_valid(model, *proven)
            )
    operations, gaps = _pair_operations(
        events, _NON_LOCK_OPERATIONS if isinstance(implementation, MutexModel | FencedMutexModel) else ()
    )
    count = operations.sizes.total() if isinstance(operations, GroupedBuckets) else len(operations)
    if time_limit_s is None:
        time_limit_s = 60 + int(_SECONDS_PER_OPERATION * count)
    deadline = started + time_limit_s
    if gaps:
        complete = cut_at_gaps(operations, gaps)
        operations = GroupedBuckets(complete) if isinstance(operations, GroupedBuckets) else list(complete)
    if isinstance(operations, GroupedBuckets):
        searched = search_on_disk(implementation, operations, deadline, memory_limit_mb << 20, cores)
    else:
        searched = search_in_memory(implementation, operations, deadline, memory_limit_mb << 20)
    finding = searched.finding
    keys = searched.keys

    def build_result(verdict: Verdict, message: str) -> CheckResult:
        return CheckResult(verdict, model, count, keys, _measure_elapsed_ms(started), message)

    where = f"at {finding.name}" + (f" ({_NOT_BY_LINES})" if finding.doubtful else "")
    if finding.kind == "invalid":
        return _build_invalid_result(implementation, searched, count, started, deadline)
    if finding.kind == "out of memory":
        return build_result("unknown", f"out of memory: more than {memory_limit_mb} MiB, {where}")
    if finding.kind != "ordered":
        return build_result("unknown", f"out of time after {round(time_limit_s, 2):g} s, {where}")
    if gaps:
        return build_result("unknown", explain_undecided(gaps))
    if finding.coarse:
        return build_result("unknown", _TOO_COARSE.format(", ".join(finding.coarse[:5])))
    message = _describe_valid(model, count, keys)
    if release := searched.release:
        message += (
            f", but process {release.process} released a lock that it had not acquired (event "
            f"{release.index}); mutex allows that, so check with owner-aware-mutex if your lock does not"
        )
    return build_result("valid", message)


def _describe_valid(model: str, count: int, keys: int) -> str:
    """Returns the message for a valid history, such as "9 operations on 2 keys are linearizable"."""
    operations = f"{format_count(count, 'operation')} on {format_count(keys, 'key')}"
    caveat = ", apart from any stale reads" if model == StaleReadsModel.name else ""
    return f"{operations} {pluralize(count, 'is', 'are')} linearizable{caveat}"


def _buffer_if_short(events: Iterable[Event]) -> Iterable[Event]:
    """Turns a stream of at most `MAX_IN_MEMORY_EVENTS` into a list.

    A longer stream stays an iterator, and a sequence or a stored history is returned unchanged.
    """
    if isinstance(events, Sequence | StoredHistory):
        return events
    stream = iter(events)
    head = list(islice(stream, MAX_IN_MEMORY_EVENTS + 1))
    # An iterator releases the list once it is exhausted.
    return chain(iter(head), stream) if len(head) > MAX_IN_MEMORY_EVENTS else head


def _pair_operations(
    events: Iterable[Event], ignore: Collection[str]
) -> tuple[list[Operation] | GroupedBuckets, list[TimedGap]]:
    """Returns the operations and the gaps. The operations are a list if the events are in memory, and
    otherwise buckets on disk.

    Without `ignore`, a stored history gives its existing buckets, or raises its error if it is malformed.
    """
    if isinstance(events, StoredHistory) and not ignore:
        if events.malformed is not None:
            raise events.malformed
        return events.operations.keyed, find_gaps(events.nemesis)
    if isinstance(events, Sequence):
        return pair_events(events, ignore=ignore), find_gaps(events)
    nemesis: list[Event] = []
    operations = GroupedBuckets(stream_operations(collect_nemesis_events(events, nemesis), ignore=ignore))
    return operations, find_gaps(nemesis)


def _build_invalid_result(
    model: Model, searched: HistorySearchResult, count: int, started: float, deadline: float
) -> CheckResult:
    """Returns the `invalid` result: the violation shrunk to a small window of operations, with an explanation
    and any likely cause.
    """
    finding = searched.finding
    operations = searched.operations
    if finding.phantom_read is None:
        key_operations = partition(operations, model)[finding.partition_index][1]
        timeout_s = _WINDOW_TIME_S + _SECONDS_PER_OPERATION * len(key_operations)
        window = find_window(
            model, key_operations, finding.furthest, min(deadline, time.monotonic() + timeout_s)
        )
    else:
        window = Window([finding.phantom_read], True, True)
    message, attempt = explain(model, finding.name, window.operations, from_start=window.from_start)
    if not window.minimal:
        message += "; there was no time to make the window smaller"
    cause = _describe_likely_cause(model, window.operations, operations, from_start=window.from_start)
    if cause is not None:
        message += f"; {cause}"
    originals = {operation.index: operation for operation in operations}
    return CheckResult(
        "invalid",
        model.name,
        count,
        searched.keys,
        _measure_elapsed_ms(started),
        message,
        finding.name,
        tuple(originals[operation.index] for operation in window.operations),
        window.from_start,
        tuple(operation.index for operation in attempt.order) if attempt else (),
    )


def _measure_elapsed_ms(started: float) -> float:
    """Returns the milliseconds since `started`, a value of `time.monotonic()`."""
    return round((time.monotonic() - started) * 1000, 3)


def _describe_likely_cause(
    model: Model, window: Sequence[Operation], operations: Sequence[Operation], *, from_start: bool
) -> str | None:
    """Describes a failed operation that would make the window linearizable if it had happened; None if none
    is found.

    A client that records timeouts or lost connections as `fail` gives a wrong history of a sound store.
    A cas often fails legitimately, so it is a suspect only if the window is a single operation.
    """
    keys: set[str | None] = set()
    for operation in window:
        keys.update(model.keys(operation))
    last_end = max((operation.end for operation in window if operation.end is not None), default=math.inf)
    deadline = time.monotonic() + _CAUSE_TIME_LIMIT_S
    for suspect in operations:
        if suspect.outcome != "fail" or suspect.start > last_end or model.is_read_only(suspect):
            continue
        if keys.isdisjoint(model.keys(suspect)) or (suspect.f == "cas" and len(window) > 1):
            continue
        if time.monotonic() > deadline:
            return None
        if _is_plain_refusal(suspect, window):
            continue
        as_unknown = msgspec.structs.replace(suspect, outcome="info", end=None, result=None)
        trial = sorted([*window, as_unknown], key=lambda operation: operation.start)
        searches = [model.search(trial)] if from_start else model.searches_from_any_state(trial)
        if any(search.run(_CAUSE_MAX_CONFIGURATIONS, deadline) for search in searches or ()):
            return (
                f"likely cause: {format_operation(suspect)} (process {suspect.process}, "
                f"event {suspect.index}) is "
                "recorded as fail, which says that it certainly did not happen; write info where it may have"
            )
    return None


def _is_plain_refusal(suspect: Operation, window: Sequence[Operation]) -> bool:
    """Returns whether the suspect is a failed lock operation, and nothing suggests that it took effect.

    Any extra release would explain two holders, so only a holder's own release is suspect. An acquire is
    suspect only if its process went on to release the lock.
    """
    if suspect.f not in ("acquire", "release"):
        return False
    own_operations = sorted((op for op in window if op.process == suspect.process), key=lambda op: op.index)
    if suspect.f == "acquire":
        return [op.f for op in own_operations if op.index > suspect.index][:1] != ["release"]
    held_lock = [op.f for op in own_operations if op.index < suspect.index][-1:] == ["acquire"]
    return not held_lock or bool(_NOT_HELD.search(suspect.error or ""))
