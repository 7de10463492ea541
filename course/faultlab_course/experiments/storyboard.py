"""Collects the steps of a run, and keeps them few enough for a student to follow."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from faultlab.sim.loop import MS, Loop
from faultlab.text import join_names
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member, Message, Step

MAX_STEPS = 30


class Snapshot(NamedTuple):
    """What a step shows besides its messages."""

    members: tuple[Member, ...] = ()
    cut: tuple[tuple[str, str], ...] = ()
    state: tuple[Panel, ...] = ()
    slow: tuple[Message, ...] = ()


@dataclass
class _Draft:
    """A step that can still change, or be left out."""

    at_ns: int
    text: str
    essential: bool
    routine: bool = False
    arrows: list[Message] = field(default_factory=list)
    snapshot: Snapshot = field(default_factory=Snapshot)


class Storyboard:
    """The steps of one run."""

    def __init__(
        self, loop: Loop, take_snapshot: Callable[[], Snapshot], from_ns: int, round_ns: int
    ) -> None:
        """Steps before `from_ns` are dropped. `round_ns` is how far apart the arrows of one round may be."""
        self._round_ns = round_ns
        self._loop = loop
        self._take_snapshot = take_snapshot
        self._from_ns = from_ns
        self._drafts: list[_Draft] = []
        self._topics: Counter[object] = Counter()
        self._rounds: dict[object, _Draft] = {}

    def add(self, text: str, arrows: Iterable[Message] = (), *, essential: bool = True) -> None:
        """Adds a step at the current time. An inessential step is left out if the run has too many."""
        if self._loop.now >= self._from_ns:
            self._drafts.append(_Draft(self._loop.now, text, essential, arrows=list(arrows)))
            self._schedule_snapshot(self._drafts[-1])

    def add_before_delivery(self, text: str, arrows: Iterable[Message], *, essential: bool = False) -> None:
        """Adds a step and takes its snapshot now, before the receivers handle the messages."""
        if self._loop.now >= self._from_ns:
            self._drafts.append(
                _Draft(self._loop.now, text, essential, arrows=list(arrows), snapshot=self._take_snapshot())
            )

    def count_occurrence(self, topic: object, times: int = 1) -> bool:
        """Counts an occurrence of `topic`, and returns whether it is among the first `times`.

        Before the time at which the steps begin, counts nothing and returns False.
        """
        if self._loop.now < self._from_ns:
            return False
        self._topics[topic] += 1
        return self._topics[topic] <= times

    def add_to_round(
        self,
        round_: object,
        arrow: Message,
        describe: Callable[[Sequence[Message]], str],
        *,
        routine: bool = False,
        before_delivery: bool = False,
    ) -> None:
        """Adds an arrow to the one step that shows its round, such as a broadcast or its replies.

        `round_` is any key that identifies the round. `describe` builds the step's text from all arrows of
        the round so far. With `before_delivery`, the step shows the state before any receiver has acted.
        """
        if self._loop.now < self._from_ns:
            return
        if round_ not in self._rounds or self._loop.now - self._rounds[round_].at_ns > self._round_ns:
            if before_delivery:
                self.add_before_delivery("", ())
            else:
                self.add("", essential=False)
            self._rounds[round_] = self._drafts[-1]
            self._drafts[-1].routine = routine
        draft = self._rounds[round_]
        if arrow not in draft.arrows:
            draft.arrows.append(arrow)
            draft.text = describe(draft.arrows)
            if draft is self._drafts[-1] and not before_delivery:
                draft.at_ns = self._loop.now
                self._schedule_snapshot(draft)

    def update_round(self, round_: object, *, has_replies: bool = False) -> None:
        """Shows the current state in a round's step, unless another step has followed it.

        This is for an effect that comes some time after the round's messages have arrived. With
        `has_replies`, one inessential step may have followed, which then gets the current state too.
        """
        draft = self._rounds.get(round_)
        last_two = self._drafts[-2:]
        if draft is None:
            return
        if draft is last_two[-1]:
            self._schedule_snapshot(draft)
        elif has_replies and draft is last_two[0] and not last_two[1].essential:
            for recent in last_two:
                self._schedule_snapshot(recent)

    def list_steps(self) -> tuple[Step, ...]:
        """Returns at most `MAX_STEPS` steps.

        The latest inessential steps are dropped first, and then the steps just before the last.
        """
        kept = list(self._drafts)
        while len(kept) > MAX_STEPS:
            inessential = [index for index, draft in enumerate(kept) if not draft.essential]
            del kept[inessential[-1] if inessential else -2]
        return tuple(
            Step(
                at_ms=round(draft.at_ns / MS, 1),
                text=draft.text,
                members=draft.snapshot.members,
                messages=tuple(draft.arrows),
                cut=draft.snapshot.cut,
                slow=draft.snapshot.slow,
                state=draft.snapshot.state,
                routine=draft.routine,
            )
            for draft in kept
        )

    def _schedule_snapshot(self, draft: _Draft) -> None:
        """Schedules the snapshot for a draft step, to be taken after the current event is handled."""

        # The simulator reports a message before its receiver has handled it, and a step shows the result.
        def take() -> None:
            draft.snapshot = self._take_snapshot()

        self._loop.after(0, take)


def describe_exchange(arrows: Sequence[Message], phrase: str = "") -> str:
    """Describes arrows with one label: `a sends Prepare to b and c. Nothing arrives at c.`

    `phrase` replaces the label.
    """
    senders = sorted({arrow.source for arrow in arrows})
    targets = sorted({arrow.target for arrow in arrows} - {*senders})
    if any(arrow.target in senders for arrow in arrows):
        targets.insert(0, "each other")
    text = (
        f"{join_names(senders)} {'sends' if len(senders) == 1 else 'send'} {phrase or arrows[0].label} to "
        f"{join_names(targets)}."
    )
    lost = [arrow for arrow in arrows if arrow.lost]
    if not lost:
        return text
    if len(lost) == len(arrows):
        return f"{text} {'It does not arrive' if len(lost) == 1 else 'None arrives'}."
    unreached = {arrow.target for arrow in lost}
    if unreached.isdisjoint(arrow.target for arrow in arrows if not arrow.lost):
        return f"{text} Nothing arrives at {join_names(sorted(unreached))}."
    return f"{text} Not all of them arrive."
