"""Sends the requests of a pod's Locust users to the dashboard. No user ever waits for the dashboard."""

import http.client
import itertools
import logging
import secrets
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import closing
from typing import Any, Final

import msgspec

from faultlab.contract.lock_reports import (
    MAX_CALLS_PER_REPORT,
    MAX_ERROR_LENGTH,
    REPORT_INTERVAL_S,
    REPORTS_PATH,
    Call,
    CallName,
    CallOutcome,
    ClientsReport,
)

log = logging.getLogger("faultlab.lock_clients")

MAX_PENDING_CALLS: Final = 50_000
"""While the dashboard is away, the oldest calls beyond this number are dropped. The history keeps them."""
TIMEOUT_S: Final = 2.0


class Reporter:
    """Buffers calls until the dashboard has acknowledged them.

    `send` delivers a report or raises OSError. `usage` returns the process's CPU percentage and memory bytes.
    """

    def __init__(
        self,
        pod: str,
        users: int,
        send: Callable[[ClientsReport], None],
        usage: Callable[[], tuple[float, int]],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._pod = pod
        self._incarnation = secrets.token_hex(8)
        self._users = users
        self._send = send
        self._usage = usage
        self._clock = clock
        self._pending: deque[tuple[float, CallName, CallOutcome, float, str]] = deque(
            maxlen=MAX_PENDING_CALLS
        )
        self._added = 0
        self._lock = threading.Lock()
        self._users_ended = threading.Event()
        self._delivered_all = threading.Event()
        self._is_failing = False

    def add_request(
        self, name: CallName, response_time: float, exception: Exception | None, context: Any, **_: Any
    ) -> None:
        """Buffers one call. This is a thread-safe listener for Locust's `request` event."""
        error = "" if exception is None else str(exception)[:MAX_ERROR_LENGTH]
        with self._lock:
            self._pending.append((self._clock(), name, context["outcome"], max(0.0, response_time), error))
            self._added += 1

    def end_user(self) -> bool:
        """Counts a user as ended, and returns whether it was the last one.

        The last one also wakes `run` for the final report.
        """
        with self._lock:
            self._users -= 1
            if self._users:
                return False
        self._users_ended.set()
        return True

    def await_delivery(self) -> None:
        """Waits up to TIMEOUT_S for the dashboard to acknowledge the final report."""
        self._delivered_all.wait(TIMEOUT_S)

    def run(self) -> None:
        """Sends reports at intervals, retrying after failures, until the final one has been acknowledged."""
        while not self._delivered_all.is_set():
            if not self.report():
                time.sleep(REPORT_INTERVAL_S)
            elif len(self._pending) < MAX_CALLS_PER_REPORT:
                self._users_ended.wait(REPORT_INTERVAL_S)

    def report(self) -> bool:
        """Sends the oldest buffered calls in one report, and returns whether the dashboard acknowledged it.

        Acknowledged calls leave the buffer, and the others stay for the next report.
        """
        with self._lock:
            first_call = self._added - len(self._pending)
            users = self._users
            batch = list(itertools.islice(self._pending, MAX_CALLS_PER_REPORT))
            finished = not users and len(batch) == len(self._pending)
        now = self._clock()
        calls = [
            Call(name, outcome, round(latency_ms, 3), round(max(0.0, now - ended) * 1000), error)
            for ended, name, outcome, latency_ms, error in batch
        ]
        try:
            self._send(
                ClientsReport(
                    self._pod, first_call, calls, users, finished, *self._usage(), self._incarnation
                )
            )
        except OSError as error:
            if not self._is_failing:
                log.info("Locust's dashboard does not answer (%s); the clients continue", error)
            self._is_failing = True
            return False
        self._is_failing = False
        with self._lock:
            unacknowledged = self._added - first_call - len(batch)
            while len(self._pending) > unacknowledged:
                self._pending.popleft()
        if finished:
            self._delivered_all.set()
        return True


class DashboardConnection:
    """A connection to the dashboard that is kept open, and opened again after an error."""

    def __init__(self, host: str, port: int) -> None:
        self._connection = http.client.HTTPConnection(host, port, timeout=TIMEOUT_S)

    def send(self, report: ClientsReport) -> None:
        """Posts a report to the dashboard. Raises OSError unless the dashboard acknowledges the report."""
        try:
            self._connection.request("POST", REPORTS_PATH, msgspec.json.encode(report))
            with closing(self._connection.getresponse()) as response:
                body = response.read()
        except (OSError, http.client.HTTPException) as error:
            self._connection.close()
            raise OSError(str(error) or type(error).__name__) from error
        if response.status != http.client.NO_CONTENT:
            raise OSError(f"status {response.status}: {body[:MAX_ERROR_LENGTH].decode(errors='replace')}")
