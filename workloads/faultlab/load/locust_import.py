"""Imports Locust quickly and quietly."""

import importlib
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from importlib import metadata

from faultlab.garbage_collector import fast_imports


def import_locust(module: str = "locust") -> None:
    """Imports a module of Locust, which patches the whole process with gevent."""
    # Locust's warnings about its own imports would precede the reason why a Locust file cannot start.
    show = warnings.showwarning
    warnings.showwarning = lambda *_, **__: None
    with fast_imports(), _cache_entry_points():
        importlib.import_module(module)
    warnings.showwarning = show


@contextmanager
def _cache_entry_points() -> Iterator[None]:
    """Reads the installed entry points only once within the block.

    gevent looks for plugins before and after each module that it patches, and each time Python would read the
    metadata of all installed packages again.
    """
    read = metadata.entry_points
    metadata.entry_points = read().select
    try:
        yield
    finally:
        metadata.entry_points = read
