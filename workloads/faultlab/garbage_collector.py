"""Pauses the garbage collector during work in which it would scan many objects and free few."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def pause_garbage_collector() -> Iterator[None]:
    """Disables the garbage collector within the block, or within the function that this decorates."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@contextmanager
def fast_imports() -> Iterator[None]:
    """Speeds up the large imports within the block.

    Imports leave little garbage, and looking for it takes a tenth of their time. Objects that exist at the
    end of the block are never scanned again.
    """
    with pause_garbage_collector():
        try:
            yield
        finally:
            gc.freeze()
