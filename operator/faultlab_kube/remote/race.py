"""Runs tasks concurrently until the first one ends."""

import asyncio
import logging
from collections.abc import Coroutine
from typing import Any

log = logging.getLogger(__name__)


async def race(*coroutines: Coroutine[Any, Any, None]) -> set[int]:
    """Runs all coroutines until one ends or fails, then cancels the others and waits for them.

    Returns the indexes of those that ended without an error. Any error other than a lost connection is a bug
    of ours, and is logged.
    """
    tasks = [asyncio.create_task(coroutine) for coroutine in coroutines]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            if (error := task.exception()) is not None and not _is_connection_lost(error):
                log.error("a connection to a pod ended: %r", error, exc_info=error)
        return {number for number, task in enumerate(tasks) if task in done and task.exception() is None}
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


def _is_connection_lost(error: BaseException) -> bool:
    """Returns whether the error, or every error of a group, is a ConnectionError."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(_is_connection_lost, error.exceptions))
    return isinstance(error, ConnectionError)
