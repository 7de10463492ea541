"""Pairs invocations with their completions into operations.

A history is well formed when each process has at most one open operation, each completion answers
the invocation before it (same `f`, same key), a process's times never go back, and a process never
appears again after `info`. Anything else is refused with the event's number, because a checker that
guesses at what was meant proves nothing.

Within a process, the order of events is the order of lines. Between processes, time decides which event came
first, and the order of lines only breaks ties.
"""

import math
from collections.abc import Container, Iterable, Iterator
from operator import attrgetter
from typing import Any, Literal

import msgspec

from faultlab.history.events import Event, HistoryError, ImpliedInvocation
from faultlab.history.steps import has_steps, to_elle_format

Outcome = Literal["ok", "fail", "info"]

NEMESIS = "nemesis"
"""Jepsen's name for the process that injects faults. It is never treated as a client."""


READS = frozenset({"read", "get", "poll", "dequeue"})
"""The operations that store nothing. All others count as writes."""

REQUEST = "request"
"""The `f` of a request to a service. Its key is the endpoint, and its result the status code.

Its value, if any, is a fingerprint that equal requests share.
"""

CAS_MISMATCH = "the value was another"
"""The error of a cas that did not swap, because the key held a value other than the expected one."""

_NOT_WIDENED = (0, 0)


class Operation(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True, gc=False):
    """One invocation with its completion, its ends already widened by the events' uncertainty.

    `start` and `end` are nanoseconds since the start of the run. If the operation took effect, it did so at
    some time in between, both included. `end` is None if the outcome is unknown: the operation may take
    effect at any time after `start`, or never.

        from faultlab.history import Event, pair_events

        events = [Event(0, "invoke", "read", "x", None, 100), Event(0, "ok", "read", "x", 7, 250)]
        (operation,) = pair_events(events)
        assert (operation.result, operation.latency) == (7, 150)
    """

    index: int
    """The number of the invocation among the history's events, from 1.

    It is the line number if no line is blank. In a file without invocations, it is the number of the
    completion.
    """
    process: int | str
    f: str
    key: str | None
    value: Any
    """The invocation's value."""
    result: Any
    """The value of an ok completion, or of the completion of a service request that failed; otherwise None.
    """
    outcome: Outcome
    start: int
    end: int | None
    member: str | None = None
    error: str | None = None
    completion: int | None = None
    """Number of the completion among the history's events."""
    widened: tuple[int, int] = _NOT_WIDENED
    """How many nanoseconds `start` was moved back and `end` forward for the uncertainty of the clocks."""
    intended: int | None = None
    """The scheduled start under a constant rate, if recorded."""
    given_up: int | None = None
    """When the client stopped waiting and called it `info`; None for other outcomes."""
    last_member: str | None = None
    """The member contacted last, which sent the reply if there was one.

    `member` is the one contacted first.
    """
    term: int | None = None
    """The term in which the leader that answered proposed or served it."""
    session: int | str | None = None
    """See `Event.session`."""
    version: int | None = None
    """See `Event.version`."""
    model: str | None = None
    """See `Event.model`."""

    @property
    def is_write(self) -> bool:
        """Whether the operation's function is not a read, whatever its outcome."""
        return self.f not in READS

    @property
    def invoked(self) -> int:
        """When the client sent the operation, as recorded. Durations count from here, not from `start`."""
        return self.start + self.widened[0]

    @property
    def latest_start(self) -> float:
        """A time by which the operation had certainly begun."""
        if not any(self.widened):
            return self.start
        return math.inf if self.end is None else self.end

    @property
    def completed(self) -> int | None:
        """When the client learned the outcome or gave up; None if the history ends before that."""
        return self.given_up if self.end is None else self.end - self.widened[1]

    @property
    def due(self) -> int:
        """When the operation should have started. Its latency counts from this time."""
        invoked = self.start + self.widened[0]
        return invoked if self.intended is None else min(self.intended, invoked)

    @property
    def latency(self) -> int | None:
        """Nanoseconds from when the operation was due until the client learned the outcome or gave up."""
        completed = self.completed
        return None if completed is None else completed - self.due

    def describe(self) -> str:
        """Returns a few words that identify the operation in a message."""
        what = f"{self.f} {self.key}" if self.key is not None else self.f
        return f"process {self.process}, {what} (event {self.index})"


def pair_events(events: Iterable[Event], *, ignore: Container[str] = ()) -> list[Operation]:
    """Returns the operations of all clients in the order of invocation, except those whose `f` is in
    `ignore`.

    Operations that are still open at the end are `info`. Events of the nemesis are skipped, and so are those
    of named processes that only ever log `info`. Raises HistoryError at the first event that is not well
    formed.
    """
    return sorted(stream_operations(events, ignore=ignore), key=attrgetter("index"))


def stream_operations(events: Iterable[Event], *, ignore: Container[str] = ()) -> Iterator[Operation]:
    """Like `pair_events`, but yields each operation when it completes and keeps only the open ones.

    Operations that are open at a malformed event are yielded as `info` before the error is raised.
    """
    open_invocations: dict[int | str, tuple[int, Event]] = {}
    last_time: dict[int | str, int] = {}
    last_start: dict[int | str, int] = {}
    """The latest widened start of each process, from the first uncertain invocation on."""
    retired_at: dict[int | str, int] = {}
    watchers: dict[int | str, int] = {}
    """Processes with an `info` before any invocation, and the number of that event."""
    problem = ""
    number = 0
    implied = False
    for event in events:
        number += not implied
        implied = type(event) is ImpliedInvocation
        if ignore and event.f in ignore:
            continue
        process = event.process
        kind = event.type
        now = event.time
        if type(process) is str:
            if process == NEMESIS:
                continue
            if kind == "info" and process not in last_time:
                watchers.setdefault(process, number)
                continue
        if process in retired_at or now < last_time.get(process, now) or event.uncertainty_ns < 0:
            problem = _explain_invalid_event(event, retired_at.get(process), last_time.get(process, now))
            break
        last_time[process] = now
        if kind == "invoke":
            if process in open_invocations:
                invoked_at = open_invocations[process][0]
                problem = f"the process still has an open operation, invoked at event {invoked_at}"
                break
            if process in watchers:
                problem = (f"the process's info at event {watchers[process]} completes nothing: the line "
                           "that invoked its operation is missing")  # fmt: skip
                break
            if event.uncertainty_ns or last_start:
                # A growing uncertainty must not move an operation before its process's previous one.
                start = now - event.uncertainty_ns
                if start < last_start.get(process, start):
                    start = last_start[process]
                    event = msgspec.structs.replace(event, uncertainty_ns=now - start)
                last_start[process] = start
            open_invocations[process] = (number, event)
            continue
        if process not in open_invocations:
            problem = f"{kind} completes nothing: the process has no open operation"
            break
        index, invoke = open_invocations[process]
        if invoke.f != event.f or invoke.key != event.key:
            problem = f"completes {_describe_call(event)}, but event {index} invoked {_describe_call(invoke)}"
            break
        del open_invocations[process]
        plain = invoke.key is not None and not (type(invoke.value) is list and has_steps(invoke.value))
        if kind == "ok" and plain and not (invoke.uncertainty_ns or event.uncertainty_ns):
            # The common case of `_build_operation`, inlined for speed.
            yield Operation(
                index, process, invoke.f, invoke.key, invoke.value, event.value, "ok", invoke.time, now,
                invoke.member, event.error, number, _NOT_WIDENED, invoke.intended, None,
                event.member or invoke.member, event.term, invoke.session, event.version, invoke.model,
            )  # fmt: skip
            continue
        if kind == "info":
            retired_at[process] = number
        yield _build_operation(index, invoke, number, event)
    yield from (_build_operation(index, invoke, None, None) for index, invoke in open_invocations.values())
    if problem:
        raise _build_malformed_error(number, event, problem)


def _describe_call(event: Event) -> str:
    """Returns the event's `f`, and its key if it has one, for an error message."""
    return repr(event.f) if event.key is None else f"{event.f} {event.key!r}"


def _explain_invalid_event(event: Event, retired_at: int | None, last_time: int) -> str:
    """Says why an event is invalid: its process already ended with `info`, its time runs backwards, or its
    uncertainty is negative.
    """
    if retired_at is not None:
        return (
            f"its operation ended as info at event {retired_at}, so the process must never appear again; "
            f"give its client a new {'name' if isinstance(event.process, str) else 'number'}"
        )
    if event.time < last_time:
        return f"its time {event.time} lies before the process's previous one, {last_time}"
    return f"uncertaintyNs is {event.uncertainty_ns}; it must be 0 or more"


def _build_operation(
    number: int, invoke: Event, completed_at: int | None, completion: Event | None
) -> Operation:
    """Combines an invocation and its completion, and widens the times by their uncertainty.

    Without a completion, the outcome is `info`.
    """
    outcome: Outcome = "info"
    end = result = error = given_up = term = version = None
    member = invoke.member
    widened = _NOT_WIDENED
    if invoke.uncertainty_ns:
        widened = (invoke.uncertainty_ns, 0)
    if completion is not None and completion.type != "invoke":
        outcome = completion.type
        error = completion.error
        term = completion.term
        member = completion.member or member
        if outcome == "info":
            given_up = completion.time
        else:
            end = completion.time + completion.uncertainty_ns
            if invoke.uncertainty_ns or completion.uncertainty_ns:
                widened = (invoke.uncertainty_ns, completion.uncertainty_ns)
        if outcome == "ok":
            result = completion.value
            version = completion.version
        elif invoke.f == REQUEST:
            result = completion.value
    f = invoke.f
    value = invoke.value
    if invoke.model is None and (has_steps(value) or (invoke.key is None and has_steps(result))):
        f = "txn"
        value = to_elle_format(value)
        result = to_elle_format(result)
    return Operation(
        number, invoke.process, f, invoke.key, value, result, outcome,
        invoke.time - invoke.uncertainty_ns, end, invoke.member, error, completed_at, widened,
        invoke.intended, given_up, member, term, invoke.session, version, invoke.model,
    )  # fmt: skip


def _build_malformed_error(number: int, event: Event, reason: str) -> HistoryError:
    """Returns a HistoryError that names the event, its process and its call, followed by `reason`."""
    what = f"{event.type} {event.f}" + (f" {event.key}" if event.key is not None else "")
    return HistoryError(f"event {number} (process {event.process}, {what}): {reason}", number)


def was_served(operation: Operation) -> bool:
    """Returns whether the system did what it was asked. A cas that found another value counts as served."""
    return operation.outcome == "ok" or operation.error == CAS_MISMATCH
