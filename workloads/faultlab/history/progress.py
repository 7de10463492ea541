"""Progress messages of work on long histories. Work that takes only a few seconds prints none."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

INTERVAL_S = 10.0


@dataclass
class _Listener:
    show: Callable[[str], object]
    shown_at: float


_listener: ContextVar[_Listener | None] = ContextVar("progress", default=None)


@contextmanager
def show_progress(show: Callable[[str], object]) -> Iterator[None]:
    """Within the block, passes the messages of `report_progress` to `show`, at most once in INTERVAL_S."""
    token = _listener.set(_Listener(show, time.monotonic()))
    try:
        yield
    finally:
        _listener.reset(token)


def report_progress(message: str) -> None:
    """Passes the message to the listener, if there is one and INTERVAL_S has passed since the last."""
    listener = _listener.get()
    if listener is not None and time.monotonic() - listener.shown_at >= INTERVAL_S:
        listener.shown_at = time.monotonic()
        listener.show(message)
