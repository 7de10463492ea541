"""Returns freed memory to the system. glibc keeps what was freed in the middle of its heap until asked."""

import asyncio
import ctypes
from typing import Final

FIRST_TRIM_S: Final = 5.0
"""By then the first lists and kopf's discovery of the API have left their garbage."""
TRIM_S: Final = 60.0


def trim() -> None:
    """Does nothing with a C library that has no `malloc_trim`, such as musl."""
    malloc_trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
    if malloc_trim is not None:
        malloc_trim(ctypes.c_size_t(0))


async def keep_trimmed() -> None:
    """Runs until it is cancelled."""
    await asyncio.sleep(FIRST_TRIM_S)
    while True:
        trim()
        await asyncio.sleep(TRIM_S)
