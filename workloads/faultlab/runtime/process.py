"""A member as an operating-system process: its log lines, its signals, its loop, its exit code."""

import asyncio
import gc
import logging
import os
import signal
import sys
import time
from collections.abc import Awaitable, Callable
from typing import NoReturn, Protocol

import uvloop

from faultlab.contract.member import EXIT_DATA

_SWITCH_INTERVAL_S = 0.0005
"""The disk thread asks for the interpreter lock when a sync ends; Python's default makes it wait 5 ms."""

SHUTDOWN_S = 0.8
"""How long a member may take to close cleanly before the process exits anyway."""

EXIT_BROKEN = 70
"""EX_SOFTWARE of sysexits.h: the process is in a state from which it must not continue."""


def exit_broken(log: logging.Logger, error: BaseException, code: int = EXIT_BROKEN) -> NoReturn:
    """Exits at once, because a member that has failed half-way through a step must not answer again."""
    log.critical("broken, ending now: %s", error, exc_info=error)
    sys.stderr.flush()
    os._exit(code)


def exit_refused(log: logging.Logger, message: str) -> NoReturn:
    """Ends the process now: a member that has lost acknowledged state must not continue under its name."""
    log.critical("refused by a peer, ending now: %s", message)
    sys.stderr.flush()
    os._exit(EXIT_DATA)


class Member(Protocol):
    """Something that runs until it is stopped."""

    async def start(self) -> None:
        """Opens the member's ports and starts it. Raises MemberError."""
        ...

    async def hand_over(self) -> None:
        """Lets others take over what this member does, in bounded time; `stop` comes next."""
        ...

    async def stop(self) -> None:
        """Stops the member and closes its ports and storage."""
        ...


class _LineFormatter(logging.Formatter):
    """Formats a record as one line: time in UTC, level, logger and message, with any traceback folded in."""

    converter = staticmethod(time.gmtime)
    default_time_format = "%Y-%m-%dT%H:%M:%S"
    default_msec_format = "%s.%03dZ"

    def format(self, record: logging.LogRecord) -> str:
        """Formats a record, and replaces each line break by ` | `."""
        return super().format(record).replace("\n", " | ")


def log_to_stderr(level: int = logging.INFO) -> None:
    """Sends the process's log records of `level` and above to standard error, replacing all root handlers."""
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(_LineFormatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
    logging.basicConfig(level=level, handlers=[handler], force=True)


def run(make: Callable[[], Member]) -> None:
    """Runs a member until SIGTERM or SIGINT. Raises what `make` and `start` raise, MemberError above all."""
    sys.setswitchinterval(_SWITCH_INTERVAL_S)
    uvloop.run(_run(make))


async def _run(make: Callable[[], Member]) -> None:
    """Runs a member until SIGTERM or SIGINT, then lets it hand over and stops it."""
    loop = asyncio.get_running_loop()
    stop = asyncio.Event()
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(signal_number, stop.set)
    member = make()
    try:
        await member.start()
        gc.collect()
        gc.freeze()  # objects from start-up are permanent: later collections need not scan them
        await stop.wait()
        logging.getLogger("faultlab").info("stopping")
        await member.hand_over()
    finally:
        await _close_within(SHUTDOWN_S, member.stop())


async def _close_within(seconds: float, closing: Awaitable[None]) -> None:
    """Awaits `closing` for at most `seconds`, and logs a warning instead of raising on a timeout."""
    try:
        async with asyncio.timeout(seconds):
            await closing
    except TimeoutError:
        logging.getLogger("faultlab").warning("not closed within %.1f s; ending anyway", seconds)
