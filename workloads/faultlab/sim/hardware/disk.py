"""The disk queue of one process: jobs run one after another, and each takes some time.

A job does its work at the end of its time. If the power fails before that, the job may have run as far as its
first sync. What it wrote then reaches the disk completely, partly or not at all.
"""

from collections import deque
from collections.abc import Callable
from random import Random

from faultlab.sim.hardware.files import PowerCut, SimFiles
from faultlab.sim.loop import Loop

Job = Callable[[], None]


class SimDiskQueue:
    """`runtime/disk.py`'s DiskQueue in virtual time."""

    def __init__(
        self,
        loop: Loop,
        rng: Random,
        files: SimFiles,
        latency_ns: Callable[[], int],
        enter: Callable[..., None],
        on_failure: Callable[[OSError], None],
        on_broken: Callable[[BaseException], None],
    ) -> None:
        """Creates a queue whose jobs take `latency_ns()` each.

        `enter(done)` runs a completion callback in the process. `on_failure` ends the process after a disk
        error (OSError), and `on_broken` after any other exception from a job.
        """
        self._loop = loop
        self._rng = rng
        self._files = files
        self._latency_ns = latency_ns
        self._enter = enter
        self._on_failure = on_failure
        self._on_broken = on_broken
        self._jobs: deque[tuple[Job, Job]] = deque()
        self._ended = False
        self._hangs = False
        self._is_overdue = False
        """Whether the oldest job would have finished if the disk did not hang."""
        self.interrupt: Callable[[], None] | None = None
        """Called once in the middle of the next job."""

    def run(self, job: Job, done: Job) -> None:
        """Queues a disk job and calls back when it completes."""
        self._jobs.append((job, done))
        if len(self._jobs) == 1:
            self._start()

    def hang(self) -> None:
        """Lets no job finish until `resume`. The process keeps running, and gets no error."""
        self._hangs = True

    def resume(self) -> None:
        """Ends a hang."""
        self._hangs = False
        if self._is_overdue:
            self._is_overdue = False
            self._start()

    def end(self, power: bool) -> None:
        """Drops all jobs because the process ended.

        After a power cut, the current job may have partly run.
        """
        self._ended = True
        if power and self._jobs and self._rng.random() < 0.7:
            self._files.is_losing_power = True
            try:
                self._jobs[0][0]()
            except PowerCut, OSError:
                pass
            finally:
                self._files.is_losing_power = False
        self._jobs.clear()

    def _start(self) -> None:
        """Schedules the end of the next job after the disk's latency, and any pending interrupt halfway."""
        latency_ns = self._latency_ns()
        if self.interrupt is not None:
            self._loop.after(latency_ns // 2, self.interrupt)
            self.interrupt = None
        self._loop.after(latency_ns, self._finish)

    def _finish(self) -> None:
        """Runs the oldest job, starts the next and calls the job's callback.

        An error goes to the error handlers instead, and an OSError also drops all jobs and ends the disk's
        work.
        """
        if self._ended:
            return
        if self._hangs:
            self._is_overdue = True
            return
        job, done = self._jobs.popleft()
        try:
            job()
        except OSError as error:
            self._ended = True
            self._jobs.clear()
            self._on_failure(error)
            return
        except Exception as error:
            self._on_broken(error)
            return
        if self._jobs:
            self._start()
        self._enter(done)
