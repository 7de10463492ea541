"""Skips most of the time in which the operator and its surroundings only wait for a timer.

It is for tests in which all parties run in one event loop. Work takes its real time, so a timeout does not
expire sooner while somebody is answering. Another process would look ten times as slow as it is.
"""

import asyncio
import selectors
import time
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from faultlab_operator.core import SystemClock

SPEED_UP = 10
"""Some real waiting remains, for data that is still on its way through the kernel."""


def skip_idle_time(loop: asyncio.AbstractEventLoop, monkeypatch: pytest.MonkeyPatch) -> None:
    """Puts the loop and the operator's SystemClock on a clock that jumps ahead whenever the loop is idle."""
    skipped_s = 0.0
    jobs_in_threads: set[asyncio.Future[Any]] = set()
    selector: selectors.BaseSelector = loop._selector  # type: ignore[attr-defined]
    real_select, real_run_in_executor = selector.select, loop.run_in_executor

    def select(timeout: float | None) -> Any:
        nonlocal skipped_s
        if not timeout or jobs_in_threads:
            return real_select(timeout)
        timer_is_due = time.monotonic() + timeout
        ready = real_select(timeout / SPEED_UP)
        if not ready:
            skipped_s += max(0.0, timer_is_due - time.monotonic())
        return ready

    def run_in_executor(*arguments: Any) -> asyncio.Future[Any]:
        job = real_run_in_executor(*arguments)
        jobs_in_threads.add(job)
        job.add_done_callback(jobs_in_threads.discard)
        return job

    monkeypatch.setattr(selector, "select", select)
    monkeypatch.setattr(loop, "run_in_executor", run_in_executor)
    monkeypatch.setattr(loop, "time", lambda: time.monotonic() + skipped_s)
    monkeypatch.setattr(SystemClock, "monotonic", lambda _: loop.time())
    monkeypatch.setattr(SystemClock, "now", lambda _: datetime.now(UTC) + timedelta(seconds=skipped_s))
