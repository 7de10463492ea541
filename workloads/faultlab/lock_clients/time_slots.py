"""When which clients of a lock are at work, where locks that are compared take turns.

Two hundred clients keep a machine busy, and another lock's clients on it would be measured with them. So one
lock after the other has its turn, with few clients at first and then with more. Whose turn it is, everybody
reads off the wall clock: nobody has to wait until the others have started. Pure.
"""

import math
from typing import NamedTuple

from faultlab.contract.locks import ARRIVING, LEAVING


class TimeSlots(NamedTuple):
    """The time slots in which one lock's clients run."""

    steps: tuple[int, ...]
    """So many clients, one step after the other."""
    step_s: float
    turn: int
    """Which of the locks this is, from 0."""
    locks: int

    def at(self, time_s: float, number: int = 0) -> tuple[int, float]:
        """How many clients are at work at a time of the wall clock, and for how much longer. It is 0 for one
        whose `number` has not come yet: a crowd that asks in the same instant gets nothing but timeouts."""
        if not self.steps:
            return 0, math.inf
        begun, into_s = divmod(time_s, self.step_s)
        turn, step = divmod(int(begun) % (self.locks * len(self.steps)), len(self.steps))
        left_s = self.step_s * (1 - LEAVING) - into_s
        if turn != self.turn or left_s <= 0:
            return 0, self.step_s - into_s
        crowd = self.steps[step]
        late_s = self.step_s * ARRIVING * number / crowd - into_s
        return (0, late_s) if number < crowd and late_s > 0 else (crowd, left_s)
