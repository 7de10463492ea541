"""A thread that makes bytes durable, so that the loop never waits for the disk.

One job at a time: while one is being synced the owner gathers the next, which is group commit. The thread
holds the interpreter lock only to hand over, as `pwrite` and `fdatasync` release it. It is woken by an
eventfd: writing to it releases the lock, whereas `queue` wakes a thread that then waits for it, which costs
five times as much.

A job that fails ends the process. Linux may mark pages clean after a failed fsync, so trying again and
going on could acknowledge what is not on disk (Rebello et al., "Can Applications Recover from fsync
Failures?", ATC 2020). A restart reads back what is really there.

Syncing on the loop would be a little faster, but a stalled disk would then cause an election.
"""

import asyncio
import errno
import logging
import os
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from typing import NoReturn, Protocol

from .durations import DurationHistogram

log = logging.getLogger("faultlab.disk")

EXIT_DISK_FAILED = 74
"""EX_IOERR of sysexits.h."""


class DiskQueue(Protocol):
    """Runs jobs one after another away from the loop, in the order given."""

    def run(self, job: Callable[[], None], done: Callable[[], None]) -> None:
        """Runs `job`, then `done` on the loop. An OSError in a job ends the member: the job is not tried
        again, and neither that `done` nor any later one is ever called."""
        ...


def exit_on_disk_failure(error: OSError) -> NoReturn:
    """Prints the disk error and ends the process at once, with nothing more acknowledged.

    The exit status is `EXIT_DISK_FAILED`, and no cleanup runs.
    """
    os.write(
        sys.stderr.fileno(),
        f"error disk: writing {error.filename or 'a file'} failed: {error.strerror or error}; nothing since"
        " the last sync was acknowledged; check the volume (space, health), then start this member"
        " again\n".encode(),
    )
    os._exit(EXIT_DISK_FAILED)


class DiskThread:
    """A `DiskQueue` that runs jobs in a thread and calls back on the running loop."""

    def __init__(self, on_failure: Callable[[OSError], None] = exit_on_disk_failure) -> None:
        """Starts the thread.

        After a failed job the thread calls `on_failure` and then ends. Neither that job nor any later one
        gets its callback.
        """
        self.durations = DurationHistogram()
        """The durations of the jobs."""
        self._on_failure = on_failure
        self._loop = asyncio.get_running_loop()
        self._jobs: deque[tuple[Callable[[], None], Callable[[], None]] | None] = deque()
        self._pending_eventfd = os.eventfd(0, os.EFD_SEMAPHORE | os.EFD_CLOEXEC)
        self._thread = threading.Thread(target=self._run_jobs, name="disk", daemon=True)
        self._thread.start()

    def run(self, job: Callable[[], None], done: Callable[[], None]) -> None:
        """Queues a job for the disk thread.

        The owner bounds what waits here: one group of the log at a time, one slice of a snapshot, and
        the chunks that a leader may have in flight.
        """
        self._enqueue((job, done))

    def close(self, timeout_s: float) -> bool:
        """Stops the thread after the queued jobs. Returns False if that took longer than `timeout_s`."""
        self._enqueue(None)
        self._thread.join(timeout_s)
        if self._thread.is_alive():
            return False
        os.close(self._pending_eventfd)
        self._pending_eventfd = -1  # the descriptor may be reused
        return True

    def _enqueue(self, job: tuple[Callable[[], None], Callable[[], None]] | None) -> None:
        """Queues a job with its callback and wakes the disk thread. None tells the thread to stop."""
        self._jobs.append(job)
        os.eventfd_write(self._pending_eventfd, 1)

    def _take_job(self) -> tuple[Callable[[], None], Callable[[], None]] | None:
        """Blocks until a job is queued, and returns it with its callback.

        None means that the thread should end.
        """
        os.eventfd_read(self._pending_eventfd)
        return self._jobs.popleft()

    def _run_jobs(self) -> None:
        """Runs queued jobs in order on the disk thread, and schedules their callbacks on the loop.

        The first job that raises is reported to `on_failure`, and ends the thread.
        """
        while (queued := self._take_job()) is not None:
            job, done = queued
            began_s = time.perf_counter()
            try:
                job()
            except OSError as error:
                self._on_failure(error)
                return
            except Exception as error:
                log.exception("a job for the disk is broken")
                self._on_failure(OSError(errno.EIO, f"broken: {error!r}"))
                return
            self.durations.observe(time.perf_counter() - began_s)
            try:
                self._loop.call_soon_threadsafe(done)
            except RuntimeError:
                return  # the loop closed while the disk was busy: there is nobody left to notify
