"""Collects what happens during one action, and describes it in notes for the student."""

from collections import defaultdict
from typing import Final, NamedTuple

from faultlab.text import join_names
from faultlab_course.mechanism import Tone
from faultlab_course.sandbox.documents import Note

from .network import Fate, Frame

_VERBS: Final[dict[Fate, tuple[str, str]]] = {
    "received": ("receives", "receive"),
    "ignored": ("still hears a leader, and ignores", "still hear a leader, and ignore"),
    "queued": ("is paused, and has yet to read", "are paused, and have yet to read"),
    "lost": ("never gets", "never get"),
}
"""The verb phrases for one receiver and for several."""


class _Sentence(NamedTuple):
    at_ms: int
    text: str
    tone: Tone


class _Arrival(NamedTuple):
    at_ms: int
    frame: Frame


class NoteCollector:
    """Collects what has happened since `take` was last called."""

    def __init__(self) -> None:
        self._action: _Sentence | None = None
        self._arrivals: dict[tuple[str, Fate], list[_Arrival]] = {}
        self._events: list[_Sentence] = []

    def __bool__(self) -> bool:
        return bool(self._action or self._arrivals or self._events)

    def add_action(self, at_ms: int, text: str) -> None:
        """Sets the sentence about what the student did, in place of any earlier one not yet taken."""
        self._action = _Sentence(at_ms, text, "plain")

    def add_arrival(self, at_ms: int, frame: Frame, fate: Fate) -> None:
        """Adds a frame that has arrived or is lost."""
        self._arrivals.setdefault((frame.content.text, fate), []).append(_Arrival(at_ms, frame))

    def add_event(self, at_ms: int, text: str, tone: Tone) -> None:
        """Adds what a member or a checker did."""
        self._events.append(_Sentence(at_ms, text, tone))

    def take(self, position: int) -> list[Note]:
        """Returns the collected sentences as notes at `position`, and forgets them.

        What matters most comes first: the student's action, then what the members did, what the checkers
        say of it, and last the messages that led to it. Each group is in order of time.
        """
        notes: list[Note] = []
        if self._action is not None:
            at_ms, text, _ = self._action
            notes.append(Note(position=position, at_ms=at_ms, text=text, by_student=True))
        for at_ms, text, tone in sorted(self._events, key=lambda event: event.tone == "bad"):
            notes.append(Note(position=position, at_ms=at_ms, text=text, tone=tone))
        sentences: list[_Sentence] = []
        for (text, fate), arrivals in self._arrivals.items():
            sentences += _describe_arrivals(text, fate, arrivals)
        # Messages that were received matter more than those that a cut has swallowed again.
        sentences.sort(key=lambda sentence: (sentence.at_ms, sentence.tone == "warn"))
        if sentences and self._events and sentences[0].at_ms <= min(event.at_ms for event in self._events):
            # The effect is told first, so the reader needs to know that its cause follows.
            sentences[0] = sentences[0]._replace(text=f"Just before that, {sentences[0].text}")
        for at_ms, text, tone in sentences:
            notes.append(Note(position=position, at_ms=at_ms, text=text, tone=tone, minor=True))
        self._action = None
        self._arrivals = {}
        self._events = []
        return notes


def _describe_arrivals(text: str, fate: Fate, arrivals: list[_Arrival]) -> list[_Sentence]:
    """Describes the arrivals of one kind of message.

    Senders that reached the same receivers share a sentence.
    """
    receivers: dict[str, set[str]] = defaultdict(set)
    for _, frame in arrivals:
        receivers[frame.source].add(frame.target)
    senders: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for source, targets in sorted(receivers.items()):
        senders[tuple(sorted(targets))].append(source)
    return [
        _Sentence(
            arrivals[0].at_ms,
            f"{join_names(reached)} {_VERBS[fate][len(reached) > 1]} {text} from {join_names(sources)}.",
            "warn" if fate == "lost" else "plain",
        )
        for reached, sources in senders.items()
    ]
