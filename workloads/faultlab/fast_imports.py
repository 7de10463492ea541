"""Shortens the start of a program, most of which is spent on imports."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def pause_garbage_collection() -> Iterator[None]:
    """Disables the garbage collector within the block, to speed up large imports.

    Imports leave little garbage, and looking for it takes a tenth of their time. Objects that exist at the
    end of the block are never scanned again.
    """
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
