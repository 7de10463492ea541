"""Starts and stops the probe of new connections, and sums up its output for the history."""

import logging
import os
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, cast

import msgspec

import faultlab
from faultlab.contract.connections import CONNECTIONS, MAX_ENTRIES, Attempts, ConnectionsReport, Outcome
from faultlab.contract.load import LoadConfig
from faultlab.history.events import Event, encode_event
from faultlab.history.operations import NEMESIS
from faultlab.load.service import probe_process

log = logging.getLogger("faultlab.load")

STOP_TIMEOUT_S: Final = 2
MAX_GAP_NS: Final = round(2 * probe_process.INTERVAL_S * 1e9)
"""Attempts that are further apart are not joined: the probe was held up between them."""


class ConnectionProbe:
    """Runs the probe of new connections, from the process that serves the history.

    Only a scenario's load probes, since no other load is judged.
    """

    def __init__(self, config: LoadConfig, start_ns: int) -> None:
        self._service = config.members[0]
        self._start_ns = start_ns
        self._is_enabled = config.held_back and config.connection_probe
        self._output = Path(config.data_dir, "connections.log")
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Starts the probe if it is enabled.

        If that fails the load still runs, and the judge uses the Service's endpoints.
        """
        try:
            if self._is_enabled:
                self._start()
        except OSError as error:
            log.warning("the probe of new connections cannot start: %s", error)

    def _start(self) -> None:
        """Starts the probe as a child process that writes its attempts to the output file."""
        # -P and PYTHONPATH: the Locust file's own modules must not shadow those of the standard library.
        command = [sys.executable, "-P", "-m", probe_process.__name__]
        self._output.parent.mkdir(parents=True, exist_ok=True)
        with self._output.open("wb") as output:
            self._process = subprocess.Popen(
                [*command, self._service.host, str(self._service.client_port)],
                stdin=subprocess.PIPE,  # It closes also if this process is killed.
                stdout=output,
                env=os.environ | {"PYTHONPATH": str(Path(faultlab.__file__).parent.parent)},
            )

    def stop(self) -> None:
        """Tells the probe to stop, and returns at once. It may be called repeatedly."""
        if self._process is not None and self._process.stdin is not None:
            self._process.stdin.close()

    def history(self) -> Iterator[bytes]:
        """Yields one history line with the probe's findings so far, or nothing if it was never started.

        If the probe was told to stop, first waits up to `STOP_TIMEOUT_S` for it to exit.
        """
        if self._process is None:
            return
        if self._process.stdin is not None and self._process.stdin.closed:
            with suppress(subprocess.TimeoutExpired):  # It still reports the attempts that were open.
                self._process.wait(STOP_TIMEOUT_S)
        with self._output.open() as lines:
            report = msgspec.to_builtins(summarize_attempts(lines, self._start_ns))
        now_ns = time.monotonic_ns() - self._start_ns
        yield encode_event(Event(NEMESIS, "info", CONNECTIONS, None, report, now_ns)) + b"\n"


def summarize_attempts(lines: Iterable[str], start_ns: int) -> ConnectionsReport:
    """Turns the probe's output into a report of at most `MAX_ENTRIES` entries, each for a series of like
    attempts. `start_ns` is the history's zero on the monotonic clock.
    """
    attempts: list[Attempts] = []
    # The probe may be in the middle of the last line. It prints an attempt when that ends.
    rows = (line.split() for line in lines if line.endswith("\n"))
    parsed = sorted((int(began_ns) - start_ns, outcome, int(waited)) for began_ns, outcome, waited in rows)
    for time_ns, outcome, waited_ms in parsed:
        last = attempts[-1] if attempts else None
        if (
            last is not None
            and (last.outcome, last.waited_ms) == (outcome, waited_ms)
            and time_ns - last.last_ns <= MAX_GAP_NS
        ):
            last.last_ns = time_ns
            last.count = last.count + 1
        else:
            attempts.append(Attempts(time_ns, time_ns, 1, cast(Outcome, outcome), waited_ms))
    return ConnectionsReport(tuple(attempts[:MAX_ENTRIES]))
