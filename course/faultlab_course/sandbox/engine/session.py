"""A playground with its past and its future: a student can go to any position, and act there."""

from bisect import bisect_left, bisect_right
from operator import attrgetter
from typing import Final

from msgspec.structs import replace

from faultlab_course.errors import CourseError
from faultlab_course.sandbox.actions import MAX_TIME_MS, TICK_MS, Action, parse_action
from faultlab_course.sandbox.documents import Difference, Note
from faultlab_course.sandbox.links import Setup, Start, check_limits, resolve_setup

from .checkpoint import Checkpoint
from .playground import MAX_STEP_MS, Playground
from .tape import TICK, Tape

_WORK_BETWEEN_CHECKPOINTS: Final = 150
"""The work between two checkpoints, counted in the simulator's events.

Going back replays at most this many events, plus those of one more action.
"""
_WORK_OF_AN_ACTION: Final = 15
"""The work charged for the checks that follow an action, in addition to its events."""
_WORK_BY_VERB: Final = {"wait": 0, "restart": _WORK_BETWEEN_CHECKPOINTS}
"""The work charged for these verbs instead.

A restart reads the member's whole log, so a checkpoint always follows it.
"""
_POSITION = attrgetter("position")


class Session:
    """One sandbox: the student's actions, the current position among them, and the state at that position."""

    def __init__(self, start: Start) -> None:
        """Runs all actions of a valid `start`, and then goes to its position."""
        self._start = start
        self.setup = resolve_setup(start)
        self.tape = Tape(self.setup.parse(*start.actions))
        self.position = 0
        self.playground = _create_playground(self.setup)
        self._notes: list[Note] = []
        """The notes of the tape up to `_reached`, the furthest position that has been simulated."""
        self._reached = self._work = 0
        self._twin: Session | None = None
        """The same challenge with its weakness switched, run as far as the two have been compared."""
        self._difference: Difference | None = None
        self._prepare()
        self._checkpoints = {0: Checkpoint(self.playground)}
        """The checkpoints by position, in ascending order."""
        self.seek(self.tape.end)
        if start.at is not None:
            self.seek(start.at)

    def to_start(self) -> Start:
        """Returns the `Start` that reproduces this session."""
        at = None if self.position == self.tape.end else self.position
        return replace(self._start, actions=tuple(self.tape.texts), at=at)

    def list_notes(self, limit: int) -> tuple[Note, ...]:
        """Returns the latest notes up to the current position."""
        count = bisect_right(self._notes, self.position, key=_POSITION)
        return tuple(self._notes[max(0, count - limit) : count])

    def find_difference(self) -> Difference | None:
        """Returns where a challenge's actions first have another result with its weakness than without.

        Returns None if they have the same result throughout. Each position is compared only once.
        """
        if self._difference is not None:
            return self._difference
        if self._twin is None:
            self._twin = Session(replace(self._start, safe=not self._start.safe, actions=(), at=None))
        twin = self._twin
        twin.tape = self.tape
        while twin.position < self._reached:
            twin.seek(twin.position + 1)
            safe, weak = (session._list_notes_at(twin.position) for session in (self, twin))
            if not self._start.safe:
                safe, weak = weak, safe
            if extra := [note for note in weak if note not in safe and not note.minor]:
                # What the members did says more than the checkers' comments on it.
                telling = [note for note in extra if note.tone != "bad"] or extra[:1]
                instead = " ".join(note.text for note in telling)
                self._difference = Difference(position=twin.position, instead=instead)
                break
        return self._difference

    def _list_notes_at(self, position: int) -> list[Note]:
        """Returns the notes of one position."""
        first = bisect_left(self._notes, position, key=_POSITION)
        return self._notes[first : bisect_right(self._notes, position, key=_POSITION)]

    def act(self, action: Action) -> None:
        """Performs an action at the current position, and forgets what had followed.

        A wait is cut to the time that is left. Raises CourseError, and changes nothing, if the action exceeds
        the sandbox's limits.
        """
        if action.verb in ("wait", "step") and self.playground.is_over:
            raise CourseError(
                f"the {MAX_TIME_MS // 1000} s of this sandbox are over; go back, or start again"
            )
        if action.verb == "wait":
            ticks_left = -((self.playground.now_ms - MAX_TIME_MS) // TICK_MS)
            action = Action("wait", number=min(action.number or 0, ticks_left * TICK_MS))
        tape = self.tape.copy_until(self.position)
        tape.append(action)
        try:
            check_limits(tape.actions)
        except CourseError as error:
            raise CourseError(f"{error}; go back, or start again") from error
        self.forget_future()
        self.tape = tape
        self.seek(tape.end)

    def forget_future(self) -> None:
        """Drops the actions, notes and checkpoints after the current position.

        The run stays a replay for as long as it keeps any part of a replayed solution.
        """
        self._start = replace(self._start, replay=self._start.replay and self.position > 0)
        self.tape = self.tape.copy_until(self.position)
        del self._notes[bisect_right(self._notes, self.position, key=_POSITION) :]
        self._checkpoints = {at: saved for at, saved in self._checkpoints.items() if at <= self.position}
        self._reached = self.position
        if self._twin is not None and self._twin.position > self.position:
            self._twin.close()
            self._twin = self._difference = None

    def step(self) -> None:
        """Goes to the next position at which something happens, but at most `MAX_STEP_MS` ahead.

        At the tape's end, it adds a `step` action.
        """
        if self.position == self.tape.end:
            self.act(Action("step"))
            return
        following = bisect_right(self._notes, self.position, key=_POSITION)
        goal = self._notes[following].position if following < len(self._notes) else self.tape.end
        self.seek(min(goal, self.position + MAX_STEP_MS // TICK_MS))

    def back(self) -> None:
        """Goes to the previous position at which something happened, or else to the start."""
        earlier = bisect_left(self._notes, self.position, key=_POSITION)
        self.seek(self._notes[earlier - 1].position if earlier else 0)

    def play(self, ticks: int) -> None:
        """Advances by up to `ticks` ticks of waiting.

        In a replay, an action other than a wait is played alone, so that the student sees each one.
        """
        if self.position == self.tape.end:
            self.act(Action("wait", number=ticks * TICK_MS))
            return
        goal = self.position
        limit = min(self.tape.end, self.position + ticks)
        while goal < limit and self.tape.get_action_after(goal) is TICK:
            goal += 1
        self.seek(max(goal, self.position + 1))

    def seek(self, position: int) -> None:
        """Goes to a position, or to the nearest end of the tape, by replaying the recorded actions.

        To go back or far ahead, it first replaces the playground with a restored checkpoint.
        """
        position = max(0, min(position, self.tape.end))
        saved = next(at for at in reversed(self._checkpoints) if at <= position)
        if not saved <= self.position <= position:
            self.playground.simulation.close()
            self.playground = self._checkpoints[saved].restore()
            self.position = saved
            self._work = 0
        while self.position < position:
            self._advance()

    def close(self) -> None:
        """Closes the simulations, so that the garbage collector can free them."""
        if self._twin is not None:
            self._twin.close()
        self.playground.simulation.close()

    def _advance(self) -> None:
        """Applies the tape's next action, keeps its notes, and takes a checkpoint if enough work was done."""
        action = self.tape.get_action_after(self.position)
        loop = self.playground.simulation.loop
        steps_before = loop.steps
        self.playground.apply(action)
        self.position += 1
        self._work += loop.steps - steps_before + _WORK_BY_VERB.get(action.verb, _WORK_OF_AN_ACTION)
        notes = self.playground.note_collector.take(self.position)
        if self.position > self._reached:
            self._reached = self.position
            self._notes += notes
            if self._work >= _WORK_BETWEEN_CHECKPOINTS:
                self._checkpoints[self.position] = Checkpoint(self.playground)
        if self.position in self._checkpoints:
            self._work = 0

    def _prepare(self) -> None:
        """Applies a challenge's setup actions, and discards their notes and outcomes.

        The student cannot go back before that state.
        """
        system, settings, challenge = self.setup
        if challenge:
            for text in challenge.setup:
                self.playground.apply(parse_action(text, system.verbs, system.machines(settings)))
                self.playground.note_collector.take(0)
        self.playground.outcomes.clear()


def _create_playground(setup: Setup) -> Playground:
    """Creates the playground of the setup's system.

    Imports only the system that is needed, because imports take seconds in a browser.
    """
    if setup.system.name == "raft":
        from .raft import RaftPlayground

        return RaftPlayground(setup.settings)
    if setup.system.name == "paxos":
        from .paxos import PaxosPlayground

        return PaxosPlayground(setup.settings)
    from .quorum import QuorumPlayground

    return QuorumPlayground(setup.settings)
