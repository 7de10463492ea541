"""Records a student's actions by position.

Each action takes one position, and so does each 10 ms of waiting.
"""

from bisect import bisect_right
from collections.abc import Iterable
from typing import Final

from faultlab_course.sandbox.actions import TICK_MS, Action

TICK: Final = Action("wait", number=TICK_MS)


class Tape:
    """A student's actions in order. Consecutive waits are merged, so playing does not make a link longer."""

    def __init__(self, actions: Iterable[Action] = ()) -> None:
        self.actions: list[Action] = []
        self.texts: list[str] = []
        """Each action as a link spells it. They are kept because every view's link contains them all."""
        self._ends: list[int] = []
        for action in actions:
            self.append(action)

    @property
    def end(self) -> int:
        """The position after the last action."""
        return self._ends[-1] if self._ends else 0

    def append(self, action: Action) -> None:
        """Adds an action at the end, and merges a wait into a wait just before it.

        A wait takes one position for each tick, and any other action takes one.
        """
        end = self.end + ((action.number or 0) // TICK_MS if action.verb == "wait" else 1)
        if action.verb == "wait" and self.actions and self.actions[-1].verb == "wait":
            self._ends.pop()
            self.texts.pop()
            action = Action("wait", number=(self.actions.pop().number or 0) + (action.number or 0))
        self.actions.append(action)
        self.texts.append(str(action))
        self._ends.append(end)

    def get_action_after(self, position: int) -> Action:
        """Returns the action that leads from a position before the end to the next one."""
        action = self.actions[bisect_right(self._ends, position)]
        return TICK if action.verb == "wait" else action

    def copy_until(self, position: int) -> Tape:
        """Returns a copy that ends at `position`, which counts one for each action and for each 10 ms of
        waiting. A wait that spans the position is shortened.
        """
        whole = bisect_right(self._ends, position)
        tape = Tape()
        tape.actions = self.actions[:whole]
        tape.texts = self.texts[:whole]
        tape._ends = self._ends[:whole]
        if position > tape.end:
            tape.append(Action("wait", number=(position - tape.end) * TICK_MS))
        return tape
