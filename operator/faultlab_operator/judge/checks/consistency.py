"""Checks a run's history against a consistency model below linearizability."""

import math
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Final, Literal, NamedTuple

from faultlab.checker.consistency import CONSISTENCY_MODELS, ConsistencyResult, check_consistency
from faultlab.checker.consistency.steps import describe_operation, get_session, is_transaction
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab.history.limits import MAX_EVENTS_IN_MEMORY
from faultlab.history.operations import Operation
from faultlab.text import format_count
from faultlab_operator.judge.checks.outcomes import INCOMPLETE_HISTORY, make_unknown
from faultlab_operator.judge.linearizability import build_cycle_evidence
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.windows import to_history_ns
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.checks import Check
from faultlab_operator.systems.damage import counted_damage

_RESULTS: dict[str, Literal["pass", "fail"]] = {"valid": "pass", "invalid": "fail"}
_SHARE_OF_TIME = 0.5
"""The share of the remaining time that one model may use. It must leave time for the checks after it."""


@dataclass
class _RequiredState:
    """What one session must see of one key from now on."""

    version: int | None = None
    elements: set[str] = field(default_factory=set)

    def is_missed_by(self, read: Operation) -> bool:
        """Returns whether the read lacks a required element or, if none is required, has an older version."""
        if self.elements:
            return not self.elements <= _parse_elements(read.result)
        return self.version is not None and read.version is not None and read.version < self.version

    def require(self, operation: Operation, *, is_list: bool) -> None:
        """Makes later reads show what the operation wrote or read: a list's elements, or its version."""
        if is_list:
            self.elements |= _parse_elements(operation.value if operation.is_write else operation.result)
        elif operation.version is not None:
            self.version = max(operation.version, self.version or 0)


def _find_reads_missing_own_writes(operations: Iterable[Operation]) -> list[Operation]:
    """Returns the reads that lack a write which had been acknowledged to their own session."""
    return list(_find_violating_reads(operations, of_writes=True))


def _find_non_monotonic_reads(operations: Iterable[Operation]) -> list[Operation]:
    """Returns the reads that lack something that their session had read before."""
    return list(_find_violating_reads(operations, of_writes=False))


def _find_violating_reads(operations: Iterable[Operation], *, of_writes: bool) -> Iterator[Operation]:
    """Yields the reads that miss their session's earlier writes if `of_writes`, or else its earlier reads."""
    lists: set[str | None] = set()
    required_by_session: dict[tuple[int | str, str | None], _RequiredState] = {}
    for operation in operations:
        if operation.f == "append":
            lists.add(operation.key)
        if operation.outcome != "ok" or is_transaction(operation):
            continue
        required = required_by_session.setdefault((get_session(operation), operation.key), _RequiredState())
        if not operation.is_write and required.is_missed_by(operation):
            yield operation
        if operation.is_write == of_writes:
            required.require(operation, is_list=operation.key in lists)


def _parse_elements(value: object) -> set[str]:
    """Returns the elements of a list, given as a real list or as text with a comma after each."""
    if value is None:
        return set()
    elements = value if isinstance(value, list) else str(value).split(",")
    return {str(element).removesuffix(",") for element in elements} - {""}


class ReadCount(NamedTuple):
    """How to count the reads that violate a model, although the checker stops at the first.

    Only what a read shows by itself counts, a lower version or a missing element of a list, so the number is
    a lower bound.
    """

    find: Callable[[Sequence[Operation]], list[Operation]]
    plural: str
    """The text that follows their number if that is not 1."""
    figure: str
    label: str


class ModelRule(NamedTuple):
    """Sizes the damage when the checker refutes a consistency model."""

    singular: str
    """The text that follows "at least 1". Empty for `eventual`, whose damage is a number of keys."""
    read_count: ReadCount | None = None


def _declare(name: str, held: str, violated: str, by: ModelRule) -> Check[ModelRule]:
    """Returns the check for one of the checker's consistency models."""
    return Check(
        name=name,
        question=CONSISTENCY_MODELS[name].question,
        held=held,
        violated=violated,
        anomaly=f"{name}Violated",
        workloads=("register", "list-append"),
        by=by,
    )


_DECLARED: Final = (
    _declare(
        "sequential",
        "all clients saw one order",
        "no single order explains what clients saw",
        ModelRule("read fits no order that all clients share"),
    ),
    _declare(
        "causalConvergence",
        "all clients saw one causal order",
        "clients saw no common causal order",
        ModelRule("read fits no causal order that all clients share"),
    ),
    _declare(
        "causalMemory",
        "each client saw one causal order",
        "a client saw no consistent causal order",
        ModelRule("client's reads fit no single causal order"),
    ),
    _declare(
        "causal",
        "causes were seen before their effects",
        "an effect was seen without its cause",
        ModelRule("client saw an effect without its cause"),
    ),
    _declare(
        "session",
        "all session guarantees held",
        "a session guarantee was broken",
        ModelRule("read broke a session guarantee"),
    ),
    _declare(
        "readYourWrites",
        "clients saw their own writes",
        "a client missed its own write",
        ModelRule(
            "read missed its client's own write",
            ReadCount(
                _find_reads_missing_own_writes,
                "reads missed their client's own write",
                "ownWritesMissed",
                "Reads without the client's own write",
            ),
        ),
    ),
    _declare(
        "monotonicReads",
        "reads never went back",
        "a client's reads went back",
        ModelRule(
            "read was older than one that its client had made before",
            ReadCount(
                _find_non_monotonic_reads,
                "reads were older than one that their client had made before",
                "ownReadsUndone",
                "Reads older than the client's earlier one",
            ),
        ),
    ),
    _declare(
        "monotonicWrites",
        "writes were seen in order",
        "a client's writes were seen out of order",
        ModelRule("client's writes were seen out of order"),
    ),
    _declare(
        "writesFollowReads",
        "writes followed what their writers had read",
        "a write overtook its cause",
        ModelRule("write was seen without what its writer had read"),
    ),
    _declare(
        "eventual", "all members ended with the same data", "members ended with different data", ModelRule("")
    ),
    _declare(
        "readAtomic",
        "transactions were seen whole",
        "a transaction was missed or seen in part",
        ModelRule("transaction was missed or seen in part"),
    ),
    _declare(
        "readCommitted",
        "only committed data was read",
        "a read contradicts the order of commits",
        ModelRule("read contradicts the order of commits"),
    ),
)
MODEL_CHECKS: Final = {check.name: check for check in _DECLARED}
STOP_AT_FIRST_PROOF: Final = frozenset(
    {"linearizable", *(check.name for check in _DECLARED if check.by.singular and not check.by.read_count)}
)
"""The checks whose damage is dated by a single instance, however many there are."""


def run_consistency_check(run: RecordedRun, deadline: float, model: str) -> CheckRecord:
    """Checks the run's history against a consistency model.

    `deadline` is a value of `time.monotonic()`. Raises HistoryError if the history is malformed.
    """
    if not run.operations or run.record.load_started_at is None:
        return make_unknown(model, "there is no history")
    if not run.record.history_complete:
        return make_unknown(model, INCOMPLETE_HISTORY)
    limit_s = max(1.0, _SHARE_OF_TIME * (deadline - time.monotonic()))
    run.require_well_formed()
    healed_ns = _find_last_heal_ns(run.record)
    operations = run.operations
    if len(operations) <= MAX_EVENTS_IN_MEMORY:  # A longer history is too much for any model with sessions.
        # Uncertain starts may be out of a session's order, which only the lines have.
        operations = sorted(operations, key=attrgetter("index"))
    outcome = check_consistency(operations, model, time_limit_s=limit_s, healed_ns=healed_ns)
    evidence = build_cycle_evidence(outcome.anomaly, outcome.window, outcome.cycle, outcome.premises)
    result = _RESULTS.get(outcome.result) or "unknown"
    count = MODEL_CHECKS[model].by.read_count
    counted_reads = count.find(run.operations) if count and result != "unknown" else []
    return CheckRecord(
        model,
        result,
        outcome.operations,
        outcome.elapsed_ms,
        _format_short_message(outcome),
        evidence if outcome.window else None,
        damage=_measure_damage(outcome, counted_reads) if result == "fail" else None,
        figures=_build_figures(outcome, len(counted_reads)) if result != "unknown" else (),
    )


def _format_short_message(outcome: ConsistencyResult) -> str:
    """Returns a message that names only the step that closes a cycle.

    The evidence has the whole cycle. An outcome without a cycle keeps its own message.
    """
    if not outcome.cycle:
        return outcome.message
    by_index = {operation.index: operation for operation in outcome.window}
    last = outcome.cycle[-1]
    culprit = describe_operation(by_index[last.before])
    cycle = f"a cycle of {format_count(len(outcome.cycle), 'operation')}"
    if last.kind == "rw":
        return (
            f"{outcome.anomaly}: {culprit}, but had to see that "
            f"{describe_operation(by_index[last.after])} ({cycle})"
        )
    return f"{outcome.anomaly}: {culprit}, which closes {cycle}"


def _build_figures(outcome: ConsistencyResult, counted_reads: int) -> tuple[Figure, ...]:
    """Returns the number of diverged keys or violating reads as a figure, if there is a usable count."""
    if outcome.consistency == "eventual":
        return (Figure("keysDiverged", "Keys that differ in the end", outcome.diverged_keys, harm=True),)
    count = MODEL_CHECKS[outcome.consistency].by.read_count
    # The count is a lower bound, so a zero beside a violation would mislead.
    if count and bool(counted_reads) == (outcome.result == "invalid"):
        return (Figure(count.figure, count.label, counted_reads, harm=True),)
    return ()


def _measure_damage(outcome: ConsistencyResult, counted_reads: Sequence[Operation]) -> Damage:
    """Counts the diverged keys for eventual consistency, and otherwise a lower bound of violations."""
    if outcome.consistency == "eventual":
        ended = "ended with different values at different members"
        return counted_damage(outcome.diverged_keys, f"key {ended}", f"keys {ended}")
    # The violation is complete once the last operation of its proof has begun.
    starts_ns = [max((operation.start for operation in outcome.window), default=None)]
    starts_ns = [read.start for read in counted_reads] or starts_ns
    singular, count = MODEL_CHECKS[outcome.consistency].by
    return counted_damage(
        len(starts_ns), singular, count.plural if count else singular, starts_ns, at_least=True
    )


def _find_last_heal_ns(record: RunRecord) -> float:
    """Returns when the last heal was verified: +inf if one never was, and -inf without faults."""
    heals = [fault.heal_verified_at for fault in record.faults if fault.injected_at]
    return max((to_history_ns(record, at) if at else math.inf for at in heals), default=-math.inf)
