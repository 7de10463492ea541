"""Runs the checker on the clients' history and converts its results into check records."""

import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import msgspec

from faultlab.checker import CheckResult, check
from faultlab.checker.consistency.steps import describe_operation
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.history.events import Event, HistoryError
from faultlab.history.operations import Operation
from faultlab.history.parallel import count_usable_cores
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.systems.damage import counted_damage

MODEL = "mixed"
"""The model of the load: each key is a register with compare-and-set, a list or a counter."""
STALE_MODEL = "stale-reads"
"""The checker's model for `reads: stale`."""

STALE_NOTE = "judged by what {} promises (reads may be stale, but must return a written value): "

MAX_EVIDENCE = 200
"""The limit on the operations of a violating window that are recorded. Minimal windows are far smaller."""

Checker = Callable[[Iterable[Event], str, float], CheckResult]
"""A checker's arguments are the events, the model and a time limit in seconds.

Its result is `unknown` if it runs out of time or memory.
"""


def run_faultlab_checker(events: Iterable[Event], model: str, time_limit_s: float) -> CheckResult:
    """Checks the history against the model with the project's own checker, on all usable cores."""
    return check(events, model, time_limit_s=time_limit_s, cores=count_usable_cores())


@dataclass
class HistoryChecks:
    """Runs the checker on a history. Each check runs once, when it is first needed.

    `deadline` is a value of `time.monotonic()`. A check that runs out of time or memory is `unknown`, never a
    guess.
    """

    events: Iterable[Event]
    weak_reads: str
    """The setting that allows stale reads, as a manifest would write it. Empty if reads must not be stale."""
    checker: Checker
    deadline: float

    @cached_property
    def linearizable(self) -> CheckRecord:
        """The result of checking each key as a register with compare-and-set, a list or a counter."""
        return self._check("linearizable", MODEL, "")

    @cached_property
    def promised_consistency(self) -> CheckRecord:
        """The result of checking the consistency that the settings promise.

        That is `linearizable`. With weak reads, only the writes must be linearizable, and no read may return
        a value that nobody wrote.
        """
        if not self.weak_reads:
            return self.linearizable
        return self._check("promisedReads", STALE_MODEL, STALE_NOTE.format(self.weak_reads))

    def check_subset(self, events: Iterable[Event], model: str) -> CheckRecord:
        """Checks part of the history against another model, and returns a record named after the model."""
        return replace(self, events=events)._check(model, model, "")

    def _check(self, name: str, model: str, note: str) -> CheckRecord:
        """Checks the history against this model, and returns a record whose message begins with `note`.

        The result is `unknown` if the history is empty or malformed, or if the checker cannot decide by the
        deadline.
        """
        if not self.events:
            return make_unknown(name, f"{note}there is no history")
        started = time.perf_counter()
        try:
            outcome = self.checker(self.events, model, max(0.1, self.deadline - time.monotonic()))
        except HistoryError as error:
            message = f"{note}the history is not well formed: {error}"
            return CheckRecord(name, "unknown", 0, (time.perf_counter() - started) * 1000, message)
        elapsed_ms = (time.perf_counter() - started) * 1000
        message = note + outcome.message
        if outcome.result != "invalid":
            result = "pass" if outcome.result == "valid" else "unknown"
            return CheckRecord(name, result, outcome.operations, elapsed_ms, message)  # type: ignore[arg-type]
        return CheckRecord(
            name,
            "fail",
            outcome.operations,
            elapsed_ms,
            message,
            _serialize_window(outcome),
            damage=_estimate_damage(outcome),
        )


def _estimate_damage(result: CheckResult) -> Damage:
    """Returns a damage of "at least 1", because the search ends at the first key that has no valid order."""
    left_over = [operation for operation in result.window if operation.index not in result.order]
    onset_ns = max((operation.start for operation in left_over or result.window), default=None)
    clause = (
        f"answer is inconsistent with the other operations{f' on key {result.key}' if result.key else ''}"
    )
    return counted_damage(1, clause, clause, [onset_ns], at_least=True)


def _serialize_window(result: CheckResult) -> dict[str, Any]:
    """Returns a violation's evidence as JSON: the key, its operations, and the longest valid order."""
    return {
        "key": result.key,
        "window": [serialize_operation(operation) for operation in result.window[:MAX_EVIDENCE]],
        "fromStart": result.window_from_start,
        "longestOrder": list(result.order),
    }


def serialize_operation(operation: Operation) -> dict[str, Any]:
    """Converts a client's operation to a dict for JSON, which a check attaches to its result as evidence."""
    return {
        "index": operation.index,
        "process": operation.process,
        "f": operation.f,
        "key": operation.key,
        "value": operation.value,
        "result": operation.result,
        "outcome": operation.outcome,
        "startNs": operation.start,
        "endNs": operation.end,
        "member": operation.last_member,
        "term": operation.term,
        "error": operation.error,
    }


def build_cycle_evidence(
    anomaly: str | None, operations: Iterable[Operation], cycle: Iterable[Any], premises: Iterable[Any] = ()
) -> dict[str, Any]:
    """Returns the evidence of an anomaly as JSON: its operations, and the dependencies between them."""
    return {
        "anomaly": anomaly,
        "operations": [{**serialize_operation(op), "label": describe_operation(op)} for op in operations],
        "cycle": msgspec.to_builtins(list(cycle)),
        "premises": msgspec.to_builtins(list(premises)),
    }
