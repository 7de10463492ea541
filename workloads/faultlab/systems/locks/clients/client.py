"""One client of a lock: acquire, enter, write, work, leave, release, over and over.

Between its last check of its lease and its write it raises SIGWINCH, which is ignored. A tracer sees the
signal, and can pause the client exactly there: at the one point where no check of its own can help it.
"""

import signal
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

import msgspec

from faultlab.contract.lock_reports import CallName, CallOutcome
from faultlab.contract.locks import CONTENTS, LOST, UNAVAILABLE_AFTER_S, WAIT, LockersConfig, WriteResults
from faultlab.locks import Busy, Hold, Locker, LockError, Lost
from faultlab.locks.lease_renewal import LeaseRenewer
from faultlab.locks.servers import Servers
from faultlab.runtime.failpoints import is_awaited, moment
from faultlab.systems.locks.clients.acquire_failpoint import AcquireFailpoint
from faultlab.systems.locks.clients.record import Recorder
from faultlab.systems.locks.clients.time_slots import TimeSlots

MARKER_SIGNAL: Final = getattr(signal, "SIGWINCH", None)
"""A signal that every process ignores by default."""
BEFORE_LONG_WORK: Final = "beforeLongWork"
"""A failpoint for faults that must meet a client at work. If a fault waits for it, the work is long."""
LONG_WORK_LEASES: Final = 1.5
"""The length of such work, so that a lease can run out in it even if it was renewed once."""
WAIT_S: Final = 1.0
"""The time limit of one acquisition attempt, after which the client checks for shutdown."""
POLL_S: Final = 0.05
"""How often a working client checks for shutdown."""
GUARD_TIMEOUT_S: Final = 30.0
"""Generous, because late writes are exactly what the comparison is meant to observe."""
NOTICE_SHARE: Final = 0.05
"""The share of the lease that is left when a client is notified of a failed renewal, so it can leave."""
PAUSE_S: Final = 0.05
"""The pause after an unanswered attempt."""
STALE_TOKEN: Final = "refused: a later holder has a higher fencing token"


class Client:
    """A lock client with its own thread and connections."""

    def __init__(
        self,
        number: int,
        config: LockersConfig,
        make_locker: Callable[[], Locker],
        connect_guard: Callable[[float], Servers],
        recorder: Recorder,
        stopping: threading.Event,
    ) -> None:
        self.number = number
        self.tenure: Hold | None = None
        """The current tenure of the lock, or None."""
        self.on_call: Callable[[CallName, float, CallOutcome, str], None] = lambda *_: None
        """Called with each call's name, duration in seconds, outcome and error.

        Unlike the history, which ends a tenure with its lease, it gets the time that the call really took.
        """
        self._locker: Locker | None = None
        self._config = config
        self._lease_s = config.lease_ms / 1000
        # A timeout loses the queue position, so wait twice as long as a round of all clients takes.
        self._wait_s = min(8 * WAIT_S, max(WAIT_S, 2 * config.clients * (config.work_ms + 10) / 1000))
        self._time_slots = TimeSlots(config.steps, config.step_ms / 1000, config.turn, config.locks)
        self._make_locker = make_locker
        self._guard = connect_guard(GUARD_TIMEOUT_S)
        self._renewal_guard = connect_guard(self._lease_s / 10)
        self._ahead_s: float | None = None
        """A lower bound on how far the guard's clock is ahead of ours."""
        self._recorder = recorder
        self._stopping = stopping
        self._is_standing = not config.record
        # A client that restarts must not use the names of its earlier tenures again.
        self._tenure_count = time.time_ns() // 1000 if self._is_standing else recorder.holds
        self._failpoint = AcquireFailpoint()
        self._waiting_since: float | None = None
        """When the first of the attempts for the next tenure began."""

    @property
    def backend(self) -> str:
        """The name of the backend that provides this client's lock."""
        return self._config.backend

    @property
    def is_stopping(self) -> bool:
        return self._stopping.is_set()

    def open(self) -> None:
        """Waits for the configured start delay, and connects.

        If the run has steps, also warms up the locker.
        """
        self._stopping.wait(self._config.after_ms / 1000)
        self._locker = self._make_locker()
        if self._time_slots.steps:
            self._warm_up(self._locker)

    def contend(self) -> None:
        """Makes one attempt to get the lock and, if it succeeds, runs the critical section and rests.

        A client that has no turn in the current step only waits for the step's end.
        """
        assert self._locker is not None, "the client is open"
        contenders, left_s = self._time_slots.at(time.time(), self.number)
        if self._time_slots.steps and self.number >= contenders:
            self._waiting_since = None
            self._stopping.wait(left_s)
            return
        self._waiting_since = self._waiting_since or time.monotonic()
        tenure = self._acquire(self._locker, contenders or None, min(self._wait_s, left_s))
        if tenure is not None:
            self._run_critical_section(self._locker, tenure, time.monotonic() - self._waiting_since)
            self._waiting_since = None
            self._stopping.wait(self._config.rest_ms / 1000)
        elif self._time_slots.steps:  # a step is probably ending, so do not retry at once
            self._stopping.wait(PAUSE_S)

    def close(self) -> None:
        """Closes the connections. The last client of the process first reads what the lock protects."""
        if self._locker is not None:
            self._locker.close()
        if self._recorder.mark_finished() == self._config.clients:
            self._read_contents()
        self._guard.close()
        self._renewal_guard.close()

    def _read_contents(self) -> None:
        """Reads the final result of all writes from the guard, and records it, or the failure, in the
        history.
        """
        attempt = self._recorder.begin(self.number, CONTENTS)
        (answer,) = self._guard.send("CONTENTS", self._config.backend)
        if isinstance(answer, bytes):
            attempt.end("ok", msgspec.json.decode(answer))
        else:
            attempt.end("fail", error=str(answer))

    def _warm_up(self, locker: Locker) -> None:
        """Takes an uncontended lock, so that the first step does not measure connection setup."""
        with suppress(LockError):
            locker.release(locker.acquire(f"{self._config.name}/{self.number}", self._lease_s, WAIT_S))
        self._recorder.mark_ready()

    def _acquire(self, locker: Locker, contenders: int | None, wait_s: float) -> Hold | None:
        """Waits up to `wait_s` for the lock, records the attempt, and returns the tenure.

        Returns None if the lock stayed busy or an error left the outcome unknown. `contenders` is their
        current number, if that varies.
        """
        attempt = self._recorder.begin(self.number, "acquire", contenders)
        began = time.monotonic()
        try:
            tenure = self._wait_for_lock(locker, wait_s)
        except Busy as error:
            attempt.end("fail", error=str(error))
            self._report("acquire", began, "fail", str(error))
            return None
        except LockError as error:
            attempt.end("info", error=str(error))
            self._report("acquire", began, "info", str(error))
            self._stopping.wait(PAUSE_S)
            return None
        self._tenure_count += 1
        # A delayed reply may arrive after the lease has expired.
        attempt.end("ok", [self._tenure_name, tenure.token], at=min(time.monotonic(), tenure.valid_until))
        self._report("acquire", began)
        return tenure

    def _report(self, name: CallName, began: float, outcome: CallOutcome = "ok", error: str = "") -> None:
        """Passes a finished call to `on_call`, with its outcome and the seconds since `began`."""
        self.on_call(name, time.monotonic() - began, outcome, error)

    def _wait_for_lock(self, locker: Locker, wait_s: float) -> Hold:
        """Waits for the lock, like `Locker.acquire`. Wake-ups are recorded as a separate operation that spans
        the wait, because they cost the servers work whatever the outcome."""
        began = time.monotonic()
        attempts_before = locker.attempts
        try:
            return self._failpoint.acquire(locker, self._config.backend, self._lease_s, wait_s)
        finally:
            wakes = locker.attempts - attempts_before - 1
            if wakes > 0:
                self._recorder.begin(self.number, WAIT, at=began).end("ok", wakes)

    @property
    def _tenure_name(self) -> str:
        """The name of the current tenure, unique within the comparison."""
        return f"{self._config.name}/{self.number}-{self._tenure_count}"

    def _run_critical_section(self, locker: Locker, tenure: Hold, waited_s: float) -> None:
        """Enters at the guard, writes, works for the configured time, leaves, and releases the lock.

        With `extend`, the lease is renewed meanwhile, and its loss ends the work early.
        """
        self.tenure = tenure
        lost = threading.Event()
        token = "" if tenure.token is None else str(tenure.token)
        if self._is_standing:
            # Clocks drift apart over days, and the guard may have restarted on another node.
            self._ahead_s = None
        self._notify_guard("enter", "ENTER", token, self._get_lease_end_ms(tenure))
        if self._is_standing and waited_s > UNAVAILABLE_AFTER_S:
            self._guard.send("WAITED", self._config.backend, self._tenure_name, round(waited_s * 1000))
        work_s = self._config.work_ms / 1000
        if is_awaited(BEFORE_LONG_WORK):
            work_s = LONG_WORK_LEASES * self._lease_s
            moment(BEFORE_LONG_WORK)
        if self._config.extend:
            name = self._tenure_name

            def on_lost(_why: str) -> None:
                lost.set()
                self._recorder.begin(self.number, LOST, name).end("ok", [name])

            with LeaseRenewer(
                locker,
                tenure,
                self._lease_s,
                on_lost,
                notice_s=self._lease_s * NOTICE_SHARE,
                at_most_s=work_s + self._lease_s,
                on_extended=self._on_extended,
            ) as kept:
                self._write(lambda: kept.hold.valid_until, lost)
                self._wait_for_work_end(work_s, lost)
            tenure = kept.hold
        else:
            self._write(lambda: tenure.valid_until, lost)
            self._wait_for_work_end(work_s, lost)
        left_at = time.monotonic()
        self._guard.send("LEAVE", self._config.backend, self._tenure_name)
        self._release(locker, tenure, left_at)
        self.tenure = None

    def _wait_for_work_end(self, work_s: float, lost: threading.Event) -> None:
        """Blocks for the time of the work, or until the lock is lost or the client is stopping."""
        until = time.monotonic() + work_s
        while not self._stopping.is_set() and (left_s := until - time.monotonic()) > 0:
            if lost.wait(min(left_s, POLL_S)):
                return

    def _write(self, valid_until: Callable[[], float], lost: threading.Event) -> None:
        """Writes to what the lock protects, and reports the result, unless the lock is lost or has expired.

        First raises the marker signal, if there is one.
        """
        if lost.is_set() or time.monotonic() >= valid_until():
            return
        if MARKER_SIGNAL is not None:
            signal.pthread_kill(threading.get_ident(), MARKER_SIGNAL)
        began = time.monotonic()
        answer = self._notify_guard("guarded", "WRITE", self._tenure_name)
        if isinstance(answer, Exception):
            self._report("write", began, "info", str(answer) or type(answer).__name__)
        elif WriteResults(*answer).fenced:
            self._report("write", began)
        else:
            self._report("write", began, "fail", STALE_TOKEN)

    def _notify_guard(self, f: str, command: str, *args: str | int) -> Any:
        """Sends a command about the current tenure to the guard, and records it.

        Returns the reply or the error.
        """
        attempt = self._recorder.begin(self.number, f, self._tenure_name)
        (answer,) = self._guard.send(command, self._config.backend, self._tenure_name, *args)
        if isinstance(answer, Exception):
            self._ahead_s = None  # The guard may restart with another clock.
            attempt.end("info", error=str(answer) or type(answer).__name__)
        else:
            verdicts = WriteResults(*map(bool, answer)) if isinstance(answer, list) else ()
            attempt.end("ok", [self._tenure_name, *verdicts])
        return answer

    def _get_lease_end_ms(self, tenure: Hold) -> int:
        """Returns a lower bound of the lease's end on the guard's clock, or 0 if that clock cannot be read.

        With a lower bound, the guard never counts an expired lease as valid.
        """
        if self._ahead_s is None:
            (now_ms,) = self._guard.send("CLOCK")
            if not isinstance(now_ms, int):
                return 0
            self._ahead_s = now_ms / 1000 - time.monotonic()
        return int((tenure.valid_until + self._ahead_s) * 1000)

    def _on_extended(self, tenure: Hold) -> None:
        """Tells the guard the new end of a renewed lease, if the guard's clock offset is known.

        Runs in the renewing thread, and so uses its own connection.
        """
        if (ahead_s := self._ahead_s) is not None:
            until_ms = int((tenure.valid_until + ahead_s) * 1000)
            self._renewal_guard.send("EXTEND", self._config.backend, self._tenure_name, until_ms)

    def _release(self, locker: Locker, tenure: Hold, left_at: float) -> None:
        """Releases the lock, and records the release.

        The tenure ends at `left_at`, or when its lease expired. A LockError is recorded and reported, not
        raised.
        """
        value = [self._tenure_name, tenure.token]
        expired = time.monotonic() >= tenure.valid_until
        began = min(left_at, tenure.valid_until)
        release = self._recorder.begin(self.number, "release", value, at=began)
        called = time.monotonic()
        try:
            locker.release(tenure)
            release.end("ok", value, at=tenure.valid_until if expired else None)
            self._report("release", called)
        except LockError as error:
            if isinstance(error, Lost):
                self._recorder.count_lost()
            # Either way nobody relies on it beyond its lease.
            release.end("ok", value, at=min(tenure.valid_until, time.monotonic()), error=str(error))
            self._report("release", called, "fail" if isinstance(error, Lost) else "info", str(error))
