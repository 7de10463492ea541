"""Keeps the agent's start short: after a crash it must serve again before its leases run out.

The leases have 2 to 3 s left, and nearly all of the start is spent importing libraries.
"""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def fast_imports() -> Iterator[None]:
    """Pauses the garbage collector within the block, because imports leave little garbage to collect."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
