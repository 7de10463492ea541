"""Effects on all threads of a container: pause, kill and throttle."""

import math
import os
import signal
import time
from contextlib import suppress
from typing import ClassVar

from faultlab_chaos.tracing.effects.base import Effect
from faultlab_chaos.tracing.processes import CpuMeter, awaits_exec, read_status

PERIOD_S = 0.2
_STOP_SIGNALS = sum(1 << (number - 1) for number in (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT))


class Pause(Effect):
    holding = awaits_stop = True


class PauseAtStart(Effect):
    """Pauses a new container before the first instruction of its program, or at once if that has begun.

    The runtime's own setup runs on: a start that hangs would keep the kubelet from deleting the pod.
    """

    def begin(self) -> None:
        """Pauses the container now, unless it has yet to execute its program."""
        self.on_exec()

    def on_exec(self) -> None:
        """Holds the container's threads once the process no longer waits to execute its program."""
        self.holding = not awaits_exec(self.process)

    def end(self) -> None:
        """Kills the process if a request to stop came during the pause and it has no handler for that signal.

        A PID 1 without a handler would ignore the request.
        """
        status = read_status(self.process)
        if status and int(status["ShdPnd"], 16) & ~int(status["SigCgt"], 16) & _STOP_SIGNALS:
            with suppress(ProcessLookupError):
                os.kill(self.process, signal.SIGKILL)


class Kill(Effect):
    def __init__(self, process: int, signal: int, hides_exit: bool) -> None:
        super().__init__(process)
        self._signal = signal
        self.hides_exit = hides_exit

    def begin(self) -> None:
        """Sends the configured signal to the container's process."""
        os.kill(self.process, self._signal)


class Throttle(Effect):
    """Stops the threads for a share of each period, like a CPU quota that is used up.

    If there are several throttles, the oldest stops the threads for all of them. Each takes its share of the
    time that the others leave.
    """

    _active: ClassVar[list[Throttle]] = []
    """The active throttles. A worker serves one container, so they all act on the same container."""

    problem = "its threads have not been seen stopped yet"

    def __init__(self, process: int, share: float) -> None:
        super().__init__(process)
        self._share = share
        self._meter = CpuMeter(process)
        self._period_began = self._held_s = self._owed_s = 0.0
        self._seen_stopped = False

    def begin(self) -> None:
        """Joins the container's active throttles; the first of them times the periods for all."""
        self._active.append(self)
        if len(self._active) == 1:
            self._take_lead()

    def end(self) -> None:
        """Leaves the active throttles and, if this throttle timed the periods, hands over to the next."""
        was_leader = self._active[0] is self
        self._active.remove(self)
        if was_leader and self._active:
            self._active[0]._take_lead()

    def wake(self, now: float) -> None:
        """Ends the stopped phase of a throttling period, or else counts the period and begins the next."""
        if self.holding:
            # On a busy node a thread may not even get the CPU to stop; it does not run then either.
            self._held_s = now - self._period_began
            self._seen_stopped |= read_status(self.process).get("State", "").startswith("t")
            self.holding = False
            self.wake_at = now + (1 - self._total_share) * PERIOD_S
            return
        period_s = now - self._period_began
        used_s = self._meter.read_s()
        if self._seen_stopped:
            for throttle in self._active:
                throttle.problem = ""
                throttle.counters["seconds"] += period_s
                throttle.counters["heldSeconds"] += self._held_s
                throttle.counters["cpuSeconds"] += used_s
        # The worker may wake late; the next periods make up for that.
        owed_s = self._owed_s + self._total_share * period_s - self._held_s
        self._owed_s = max(-PERIOD_S, min(PERIOD_S / 4, owed_s))
        self._begin_period(now)

    @property
    def _total_share(self) -> float:
        """The share of time for which all active throttles together stop the threads."""
        return 1 - math.prod(1 - throttle._share for throttle in self._active)

    def _take_lead(self) -> None:
        """Makes this throttle time the periods: resets its CPU meter, and begins a period."""
        self._meter.read_s()
        self._begin_period(time.monotonic())

    def _begin_period(self, now: float) -> None:
        """Stops the threads, and schedules their release after the total share plus any time owed."""
        self._period_began = now
        self.holding = True
        self.wake_at = now + max(0.001, self._total_share * PERIOD_S + self._owed_s)
