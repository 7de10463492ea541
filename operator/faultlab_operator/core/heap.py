"""Returns freed memory to the system. glibc keeps what was freed in the middle of its heap until asked."""

import asyncio
import ctypes
from typing import Final

FIRST_TRIM_S: Final = 5.0
"""The delay of the first trim, by which the first lists and kopf's API discovery have left their garbage."""
TRIM_INTERVAL_S: Final = 60.0


def trim() -> None:
    """Returns free heap memory to the system.

    Does nothing if the C library lacks `malloc_trim`, as musl does.
    """
    malloc_trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
    if malloc_trim is not None:
        malloc_trim(ctypes.c_size_t(0))


async def keep_trimmed() -> None:
    """Trims the heap at intervals, until cancelled."""
    await asyncio.sleep(FIRST_TRIM_S)
    while True:
        trim()
        await asyncio.sleep(TRIM_INTERVAL_S)
