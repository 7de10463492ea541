"""The table of consistency models, and the check of a history against one."""

import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import permutations
from typing import Final, NamedTuple

import msgspec

from faultlab.checker.consistency import causal
from faultlab.checker.consistency.direct import prove_sequential
from faultlab.checker.consistency.eventual import check_eventual, find_heal_time
from faultlab.checker.consistency.explain import explain
from faultlab.checker.consistency.graph import Cycle, DependencyGraph
from faultlab.checker.consistency.history import ResolvedHistory
from faultlab.checker.consistency.result import Budget, ConsistencyResult, Undecided, Violation
from faultlab.checker.consistency.sequential import check_sequential, find_order
from faultlab.checker.consistency.sessions import Guarantee, check_sessions
from faultlab.checker.consistency.steps import list_steps
from faultlab.checker.errors import CheckerError, UnknownModelError
from faultlab.checker.result import CheckResult, Verdict
from faultlab.garbage_collector import pause_garbage_collector
from faultlab.history import limits
from faultlab.history.events import Event, HistoryError
from faultlab.history.gaps import collect_nemesis_events, cut_at_gaps, explain_undecided, find_gaps
from faultlab.history.keyed import extract_keys
from faultlab.history.operations import READS, Operation, pair_events
from faultlab.text import format_count

SETTLE_S: Final = 1.0
"""How long members get to converge by default."""
_MAX_WINDOW_OPERATIONS: Final = 200


class ConsistencyModel(NamedTuple):
    """A rule about which orders of operations are allowed."""

    question: str
    anomaly: str
    """The name of a cycle that violates the model."""
    check: Callable[[ResolvedHistory], None] | None
    """None for `eventual`, which is about final values and not about order."""


def _make_session_check(*guarantees: Guarantee) -> Callable[[ResolvedHistory], None]:
    """Returns a function that checks a history for these session guarantees."""
    return partial(check_sessions, guarantees)


CONSISTENCY_MODELS: Final[Mapping[str, ConsistencyModel]] = {
    "sequential": ConsistencyModel(
        "Does one order of all operations explain every answer and respect each client's own order?",
        "no common order",
        check_sequential,
    ),
    "causalConvergence": ConsistencyModel(
        "Did clients see causes before their effects, and agree on the order of concurrent writes?",
        "no common causal order",
        causal.check_causal_convergence,
    ),
    "causalMemory": ConsistencyModel(
        "Did each client see causes before their effects, in an order that never changed?",
        "no causal order for one session",
        causal.check_causal_memory,
    ),
    "causal": ConsistencyModel(
        "Did clients see causes before their effects?", "causality violation", causal.check_causal
    ),
    "session": ConsistencyModel(
        "Did every client get all four session guarantees?",
        "broken session guarantee",
        _make_session_check(*Guarantee),
    ),
    "readYourWrites": ConsistencyModel(
        "Did every client see its own writes?",
        "own write missed",
        _make_session_check(Guarantee.READ_YOUR_WRITES),
    ),
    "monotonicReads": ConsistencyModel(
        "Did every client keep seeing what it had seen?",
        "non-monotonic read",
        _make_session_check(Guarantee.MONOTONIC_READS),
    ),
    "monotonicWrites": ConsistencyModel(
        "Did everybody see each client's writes in their order?",
        "writes out of order",
        _make_session_check(Guarantee.MONOTONIC_WRITES),
    ),
    "writesFollowReads": ConsistencyModel(
        "Did everybody who saw a write also see what its writer had read?",
        "write seen without its cause",
        _make_session_check(Guarantee.WRITES_FOLLOW_READS),
    ),
    "eventual": ConsistencyModel("Did all members end with the same data?", "divergence", None),
    "readAtomic": ConsistencyModel(
        "Did transactions see all of another's writes or none?", "fractured read", causal.check_read_atomic
    ),
    "readCommitted": ConsistencyModel(
        "Did transactions read only committed data, and never go back?",
        "no commit order",
        causal.check_read_committed,
    ),
}
"""All models but linearizability, which `faultlab.checker.check` decides key by key."""


def get_model(name: str) -> ConsistencyModel:
    """Returns the consistency model with this name. Raises UnknownModelError."""
    if name not in CONSISTENCY_MODELS:
        raise UnknownModelError(
            f"there is no consistency model {name!r}; "
            f"below linearizable there are {', '.join(CONSISTENCY_MODELS)}"
        )
    return CONSISTENCY_MODELS[name]


# The graph stays alive until the verdict, so the collector would scan it repeatedly in vain.
@pause_garbage_collector()
def check_consistency(
    operations: Sequence[Operation],
    consistency: str,
    *,
    time_limit_s: float = 60,
    memory_limit_mb: int = 1024,
    healed_ns: float = -math.inf,
    settle_s: float = SETTLE_S,
) -> ConsistencyResult:
    """Checks operations, in the order of their invocations, against one of `CONSISTENCY_MODELS`.

    `eventual` compares the reads from `settle_s` after both the last write and `healed_ns`, the end of the
    last fault. Raises UnknownModelError, and HistoryError for a malformed operation.
    """
    model = get_model(consistency)
    started = time.monotonic()

    def build_result(verdict: Verdict, message: str) -> ConsistencyResult:
        elapsed_ms = round((time.monotonic() - started) * 1000, 3)
        return ConsistencyResult(verdict, consistency, len(operations), elapsed_ms, message)

    try:
        if model.check is None:
            return build_result("valid", check_eventual(operations, healed_ns, settle_s))
        budget = Budget(started + time_limit_s, memory_limit_mb << 20)
        if model.check is check_sequential and (reads := prove_sequential(operations, budget)) is not None:
            return build_result("valid", _describe_no_violation(reads))
        history = ResolvedHistory(operations, budget)
        model.check(history)
    except Undecided as reason:
        return build_result("unknown", str(reason))
    except (Cycle, Violation) as error:
        proof = explain(error, model.anomaly) if isinstance(error, Cycle) else error
        invalid = build_result("invalid", f"{proof.anomaly}: {proof}")
        return msgspec.structs.replace(
            invalid,
            anomaly=proof.anomaly,
            window=proof.operations,
            cycle=proof.cycle,
            premises=proof.premises,
            diverged_keys=proof.diverged_keys,
        )
    if history.doubt:
        return build_result("unknown", history.doubt)
    return build_result("valid", _describe_no_violation(sum(len(node.reads) for node in history.nodes)))


def _describe_no_violation(reads: int) -> str:
    """Returns the message for a valid history, such as "no violation in 9 reads"."""
    return f"no violation in {format_count(reads, 'read')}"


def find_linearizability_cycle(result: CheckResult) -> Violation | None:
    """Restates the window of a history that is not linearizable as a violation with a cycle.

    Returns None if the window is too large, its values are not unique, or no cycle is found within a second.
    """
    if len(result.window) > _MAX_WINDOW_OPERATIONS:
        return None
    try:
        window = sorted(result.window, key=lambda operation: operation.index)
        written: list[object] = []
        for operation in window:
            written.extend(value for f, _, value in list_steps(operation) if f != "r")
        # A value from before the window is treated as the initial value.
        rebased = [
            msgspec.structs.replace(op, result=None) if op.f in READS and op.result not in written else op
            for op in window
        ]
        registers = all(op.f in (*READS, "write", "cas") and not op.model for op in window)
        budget = Budget(time.monotonic() + 1, 1 << 28)
        graph = DependencyGraph(
            ResolvedHistory(rebased if registers and not result.window_from_start else window, budget)
        )
        originals = {operation.index: operation for operation in window}
        for node in graph.history.nodes:
            node.operation = originals[node.operation.index]
        for first, second in permutations(graph.history.nodes, 2):
            if first.operation.end is not None and first.operation.end < second.operation.start:
                graph.add(first, second, "realtime")
        find_order(graph)
    except Cycle as cycle:
        return explain(cycle, "not linearizable")
    except Violation, Undecided, HistoryError:
        pass  # the window is proof by itself
    return None


def build_too_many_events_error(consistency: str) -> CheckerError:
    """Returns the error for a history that is too long for this model or level."""
    return CheckerError(
        f"{consistency} is checked in memory, for up to {limits.MAX_EVENTS_IN_MEMORY:,} events"
    )


def enforce_event_limit(events: Iterable[Event], consistency: str) -> Iterator[Event]:
    """Yields the events, and raises CheckerError as soon as there are more than MAX_EVENTS_IN_MEMORY."""
    for number, event in enumerate(events):
        if number >= limits.MAX_EVENTS_IN_MEMORY:
            raise build_too_many_events_error(consistency)
        yield event


@pause_garbage_collector()
def check_events(
    events: Iterable[Event], consistency: str, *, time_limit_s: float = 60, settle_s: float = SETTLE_S
) -> ConsistencyResult:
    """Like `check_consistency`, for a stream of events. The nemesis's events show when the faults ended.

    A history with a gap is `invalid` if it is so before the gap, and otherwise `unknown`.
    """
    get_model(consistency)
    nemesis: list[Event] = []
    stream = collect_nemesis_events(enforce_event_limit(events, consistency), nemesis)
    operations = extract_keys(pair_events(stream))
    gaps = find_gaps(nemesis)
    result = check_consistency(
        list(cut_at_gaps(operations, gaps)) if gaps else operations,
        consistency,
        time_limit_s=time_limit_s,
        healed_ns=find_heal_time(nemesis),
        settle_s=settle_s,
    )
    if not gaps or result.result == "invalid":
        return result
    return msgspec.structs.replace(
        result, result="unknown", operations=len(operations), message=explain_undecided(gaps)
    )
