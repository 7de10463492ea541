"""The schedule by which compared locks take turns.

Two hundred clients saturate a machine and would distort another lock's measurement. So the locks run one at a
time, each with a growing number of clients. The schedule is a pure function of the wall clock, so no process
has to wait for the others to start.
"""

import math
from typing import NamedTuple

from faultlab.contract.locks import RAMP_DOWN_SHARE, RAMP_UP_SHARE


class TimeSlots(NamedTuple):
    """The time slots in which one lock's clients run."""

    steps: tuple[int, ...]
    """The number of clients in each step."""
    step_s: float
    turn: int
    """This lock's position in the order of turns, from 0."""
    locks: int

    def at(self, time_s: float, number: int = 0) -> tuple[int, float]:
        """Returns the number of active clients at a wall-clock time, and the time until that changes. The
        count is 0 until client `number` is due: clients that all start at once get only timeouts."""
        if not self.steps:
            return 0, math.inf
        begun, into_s = divmod(time_s, self.step_s)
        turn, step = divmod(int(begun) % (self.locks * len(self.steps)), len(self.steps))
        left_s = self.step_s * (1 - RAMP_DOWN_SHARE) - into_s
        if turn != self.turn or left_s <= 0:
            return 0, self.step_s - into_s
        contenders = self.steps[step]
        late_s = self.step_s * RAMP_UP_SHARE * number / contenders - into_s
        return (0, late_s) if number < contenders and late_s > 0 else (contenders, left_s)
