"""Records the student's reads and writes, and checks them with the lab's checker."""

from dataclasses import dataclass
from typing import Any, Final

from faultlab.checker.check import check
from faultlab.checker.result import Verdict
from faultlab.history.events import Event, EventType
from faultlab.sim.loop import MS, Loop
from faultlab_course.mechanism import Tone
from faultlab_course.sandbox.documents import Request

KEY: Final = "x"
_CHECK_LIMIT_MB: Final = 2
"""The checker's memory limit, which suffices unless many writes overlap.

Unlike a time limit, it gives the same verdict on every machine.
"""
_MAX_REQUESTS_SHOWN: Final = 20
_SIBLINGS_NOTE: Final = (
    "With vector clocks, the model allows siblings: a write replaces only the values that its client has "
    "read, so a read may return several."
)
_TONES: Final[dict[EventType, Tone]] = {"invoke": "plain", "ok": "good", "fail": "warn", "info": "warn"}


@dataclass
class Call:
    """One request. Its client sits beside the member, so no cut comes between them."""

    member: str
    text: str
    """The request as the student sees it, such as `write x = 1`."""
    words: list[str]
    """The command and its arguments."""
    f: str
    value: Any = None
    """`f` and `value` are what the history records."""
    number: int = 0
    start_ns: int = 0
    end_ns: int | None = None
    outcome: EventType = "invoke"
    answer: str = "waiting"
    observer_context: Any = None
    """What the system's observer returned for the request. It is passed back with the answer."""

    @property
    def written(self) -> str | None:
        """The value that the call writes, which no other call writes; None for a read."""
        return None if self.f == "read" else self.words[-1]


class History:
    """All requests of one run."""

    def __init__(self, loop: Loop, model: str) -> None:
        self._loop = loop
        self._model = model
        self.calls: list[Call] = []
        self.result: Verdict = "valid"
        self._events: list[tuple[Any, ...]] = []
        """The fields of each Event. Tuples make a checkpoint quicker."""
        self._values_read: set[str] = set()
        """The values that successful reads and proposals have returned."""
        self._blamed: set[int] = set()
        self._has_new_results = False

    @property
    def writes(self) -> list[Call]:
        """The calls that are not reads."""
        return [call for call in self.calls if call.f != "read"]

    def begin(self, call: Call) -> None:
        """Gives a request its number and start time, and records its invocation."""
        call.number = len(self.calls)
        call.start_ns = self._loop.now
        self.calls.append(call)
        self._record(call, call.value)

    def end(self, call: Call, outcome: EventType, answer: str, value: Any) -> None:
        """Records how a request has ended. `answer` is for the student, and `value` for the checker."""
        call.outcome = outcome
        call.answer = answer
        call.end_ns = self._loop.now
        if outcome == "ok" and call.f in ("read", "propose") and value is not None:
            self._values_read.update(value if isinstance(value, list) else [value])
        self._record(call, value)
        self._has_new_results = True

    def judge(self) -> None:
        """Updates `result`. Later requests cannot repair a history, so only a valid one is checked again.

        An unacknowledged write is left out until an answer has returned its value. Until then it cannot
        explain any answer, and each such write would double the number of orders that the checker has to try.
        """
        if self._has_new_results and self.result == "valid":
            relevant = {
                call.number
                for call in self.calls
                if call.outcome == "ok" or call.written in self._values_read
            }
            events = [Event(*fields) for fields in self._events if fields[0] in relevant]
            checked = check(events, self._model, memory_limit_mb=_CHECK_LIMIT_MB)
            self.result = checked.result
            self._blamed = {int(operation.process) for operation in checked.window}
        self._has_new_results = False

    def summarize(self) -> str:
        """Tells the student whether a single copy could have given the answers so far."""
        sentence = self._describe_result()
        return f"{sentence} {_SIBLINGS_NOTE}" if self._model == "siblings" else sentence

    def _describe_result(self) -> str:
        if self.result == "unknown":
            return "The checker gave up, because too many requests overlap."
        if self.result == "invalid":
            return (
                "A single copy could not have given the marked answers, in any order that their times allow."
            )
        if not any(call.outcome == "ok" for call in self.calls):
            return "No request has succeeded yet."
        return "A single copy could have given every answer so far."

    def list_requests(self, origin_ns: int) -> tuple[Request, ...]:
        """Returns the latest calls and those that the checker blames, with times from `origin_ns` on."""
        return tuple(
            Request(
                text=f"{call.text} at {call.member}",
                answer=call.answer,
                tone=_TONES[call.outcome],
                start_ms=(call.start_ns - origin_ns) // MS,
                end_ms=None if call.end_ns is None else (call.end_ns - origin_ns) // MS,
                blamed=call.number in self._blamed,
            )
            for call in self.calls
            if call.number >= len(self.calls) - _MAX_REQUESTS_SHOWN or call.number in self._blamed
        )

    def _record(self, call: Call, value: Any) -> None:
        """Appends an event with the call's current outcome, the value and the time to the history."""
        # Requests may overlap, so each is a process of its own.
        self._events.append((call.number, call.outcome, call.f, KEY, value, self._loop.now))
