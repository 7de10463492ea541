"""Measures how late gevent's loop runs, and samples the main thread meanwhile from a real thread.

Nothing is added to a request or to a switch of greenlets. A signal would find the line too, but it would
interrupt the system calls of the user's libraries. `blocking.py` decides what the samples mean.
"""

import ctypes
import os
import resource
import sys
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from types import FrameType
from typing import Final, NamedTuple

import gevent
from gevent.monkey import get_original

from faultlab.load.service.blocking import (
    SAMPLE_NS,
    SHORT_DELAY_NS,
    CodeLocation,
    Sample,
    Stall,
    StallDetector,
)
from faultlab.load.service.errors import UserCode
from faultlab.masking.load import SECRETS

SCHEDSTAT: Final = Path("/proc/thread-self/schedstat")
"""The file whose second number is the time that the thread has waited for a core."""
MAX_SAMPLES: Final = 20_000
"""The limit on stored samples. Only the last quarter of an hour of a longer stall is examined."""
MAX_SAMPLE_WAIT_NS: Final = 2_000_000_000
LOGGED_AFTER_NS: Final = 10_000_000_000
"""After a stall this long, its line is written to the log: a call that never returns lets the load serve
nothing.
"""
MAX_PAGE_FAULT_NS: Final = 200_000_000
"""The longest delay that one major page fault explains."""
MAX_WAITS_WITH_GIL: Final = 10
"""How many of the sampler's waits for a core can hold up the main thread in one sample."""
_LAB: Final = f"{Path(__file__).parent}/"
_PSYCOPG2_CALLS: Final = frozenset({"execute", "executemany", "callproc", "commit", "rollback"})

_sleep: Final = get_original("time", "sleep")
_start_thread: Final = get_original("_thread", "start_new_thread")
_thread_id: Final = get_original("_thread", "get_ident")
# Unlike os.pread this keeps the GIL, so the main thread cannot run on in the middle of a sample.
_pread: Final = ctypes.PyDLL(None).pread
_pread.argtypes = ctypes.c_int, ctypes.c_char_p, ctypes.c_size_t, ctypes.c_long


class _Counters(NamedTuple):
    at_ns: int
    cpu_ns: int
    queued_ns: int
    sampler_queued_ns: int
    sampler_sleeps: int
    page_faults: int


class LoopWatch:
    """Detects stalls of one process's event loop.

    Create it in the main thread, after Locust has forked its workers.
    """

    def __init__(
        self, source: UserCode, is_running: Callable[[], bool], on_stall: Callable[[Stall], None]
    ) -> None:
        """`on_stall` gets each stall that began while `is_running` was true. It needs the file SCHEDSTAT."""
        self._source = source
        self._is_running = is_running
        self._on_stall = on_stall
        self._main = _thread_id()
        self._cpu_clock = time.pthread_getcpuclockid(self._main)
        self._schedstat = os.open(SCHEDSTAT, os.O_RDONLY)
        self._samples: deque[Sample] = deque(maxlen=MAX_SAMPLES)
        self._due_ns = time.monotonic_ns()
        """When the loop should next wake `_measure_delays`."""
        self._was_running = False
        """Whether the load was running when the loop last woke it. Only then can a delay be a stall."""

    def start(self) -> None:
        """Starts the sampling thread, and the greenlet that measures the loop's delays."""
        _start_thread(self._sample_forever, ())
        gevent.spawn(self._measure_delays)

    def _measure_delays(self) -> None:
        """Measures forever how late a short sleep ends, and reports the delays that amount to a stall."""
        stalls = StallDetector()
        samples = self._samples
        delays: deque[tuple[int, int]] = deque()
        while True:
            self._due_ns = time.monotonic_ns() + SAMPLE_NS
            self._was_running = self._is_running()
            gevent.sleep(SAMPLE_NS / 1e9)
            now_ns = time.monotonic_ns()
            if self._was_running and now_ns - self._due_ns >= SHORT_DELAY_NS:
                delays.append((self._due_ns, now_ns))
            # Only a sample from after a delay knows how long the thread waited for a core in it. A stall
            # must be reported even if none comes.
            known_until_ns = max(samples[-1].at_ns if samples else 0, now_ns - MAX_SAMPLE_WAIT_NS)
            while delays and delays[0][1] < known_until_ns:
                if stall := stalls.add_delay(*delays.popleft(), list(samples)):
                    self._on_stall(stall)
            needed_from_ns = delays[0][0] if delays else now_ns
            while samples and samples[0].at_ns < needed_from_ns:
                samples.popleft()

    def _sample_forever(self) -> None:
        """Samples the main thread's counters, and its line while the loop is late. Logs a long stall once."""
        own_schedstat = os.open(SCHEDSTAT, os.O_RDONLY)
        before = self._read_counters(own_schedstat)
        logged_ns = 0
        while True:
            _sleep(SAMPLE_NS / 1e9)
            # If a call has held the GIL, this thread gets it as that call returns, still at the same line.
            now = self._read_counters(own_schedstat)
            due_ns = self._due_ns
            # Another thread's frames are read only if a stall or the log can use them.
            needs_line = now.at_ns - due_ns > (0 if self._was_running else LOGGED_AFTER_NS)
            location, greenlet = self._locate() if needs_line else (None, 0)
            self._samples.append(_build_sample(before, now, location, greenlet))
            before = now
            if location and now.at_ns - due_ns > LOGGED_AFTER_NS and logged_ns != due_ns:
                logged_ns = due_ns
                where = f"{location.file}, line {location.line}"
                text = f"the load has stood still for {(now.at_ns - due_ns) / 1e9:.0f} s, in {where}\n"
                os.write(2, text.encode(errors="replace"))  # Python's own streams have gevent's locks.

    def _read_counters(self, own_schedstat: int) -> _Counters:
        """Returns the current CPU time, waits for a core, sleeps of the sampler, and major page faults."""
        return _Counters(
            at_ns=time.monotonic_ns(),
            cpu_ns=time.clock_gettime_ns(self._cpu_clock),
            queued_ns=_read_queued_ns(self._schedstat),
            sampler_queued_ns=_read_queued_ns(own_schedstat),
            sampler_sleeps=resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw,
            page_faults=resource.getrusage(resource.RUSAGE_SELF).ru_majflt,
        )

    def _locate(self) -> tuple[CodeLocation | None, int]:
        """Returns the main thread's line in the user's code and its greenlet's id; (None, 0) if it is
        elsewhere.
        """
        innermost = frame = sys._current_frames().get(self._main)
        while frame is not None and not self._source.contains(frame.f_code.co_filename):
            if frame.f_code.co_filename.startswith(_LAB):
                return None, 0  # In Locust's own HTTP clients, which never block, or between two tasks.
            frame = frame.f_back
        if frame is None or innermost is None:
            return None, 0
        file = os.path.relpath(frame.f_code.co_filename, self._source.file.parent)
        library = "" if frame is innermost else str(innermost.f_globals.get("__name__")).partition(".")[0]
        if library in ("", "sqlalchemy", "django") and _calls_psycopg2(innermost):
            library = "psycopg2"
        location = CodeLocation(SECRETS.mask(file), frame.f_lineno or frame.f_code.co_firstlineno, library)
        while frame.f_back is not None:
            frame = frame.f_back
        return location, id(frame)


def _build_sample(before: _Counters, now: _Counters, location: CodeLocation | None, greenlet: int) -> Sample:
    """Returns the sample between two readings: CPU time, wait for a core, and whether the process was stopped
    or paging.
    """
    length_ns = now.at_ns - before.at_ns
    sampler_queued_ns = now.sampler_queued_ns - before.sampler_queued_ns
    sleeps = now.sampler_sleeps - before.sampler_sleeps
    # A thread that waits for the GIL wakes once in each switch interval. One in a stopped process does not.
    waited_ns = sleeps * sys.getswitchinterval() * 1e9
    is_unexplained = length_ns - sampler_queued_ns > SAMPLE_NS + 3 * waited_ns
    is_paging = (now.page_faults - before.page_faults) * MAX_PAGE_FAULT_NS >= length_ns / 2
    # While the sampler waits for a core it may hold the GIL, so its wait is the machine's doing too. But if
    # it woke many times, it was mostly waiting for the GIL itself.
    queued_with_gil_ns = sampler_queued_ns * MAX_WAITS_WITH_GIL // max(sleeps, MAX_WAITS_WITH_GIL)
    return Sample(
        at_ns=now.at_ns,
        length_ns=length_ns,
        cpu_ns=now.cpu_ns - before.cpu_ns,
        queued_ns=now.queued_ns - before.queued_ns + queued_with_gil_ns,
        was_stopped=is_unexplained or is_paging,
        location=location,
        greenlet=greenlet,
    )


def _read_queued_ns(schedstat: int) -> int:
    """Returns how long a thread has waited for a core in total, from its open `schedstat` file."""
    buffer = ctypes.create_string_buffer(80)
    _pread(schedstat, buffer, len(buffer) - 1, 0)
    return int(buffer.value.split()[1])


def _calls_psycopg2(frame: FrameType) -> bool:
    """Returns whether the frame seems to make a blocking psycopg2 call.

    psycopg2's cursors are written in C and have no frames, so only the names that their caller uses can show
    it.
    """
    extensions = sys.modules.get("psycopg2.extensions")
    wait_callback = getattr(extensions, "get_wait_callback", None)
    if wait_callback is None or wait_callback() is not None:
        return False
    return not _PSYCOPG2_CALLS.isdisjoint(frame.f_code.co_names)
