"""Puts the operator's clock on the event loop's virtual time, so that waiting for a timer costs little."""

import asyncio
from types import SimpleNamespace

import pytest

from faultlab_embedded.schema import times
from faultlab_operator.core import SystemClock

from tests.support.virtual_time import use_virtual_time


def skip_idle_time(
    loop: asyncio.AbstractEventLoop, monkeypatch: pytest.MonkeyPatch, *, has_sockets: bool = True
) -> None:
    """Puts the loop and the operator's SystemClock on one virtual clock."""
    clock = use_virtual_time(loop, monkeypatch, has_sockets=has_sockets)
    monkeypatch.setattr(SystemClock, "monotonic", lambda _: clock.monotonic())
    monkeypatch.setattr(SystemClock, "now", lambda _: clock.now())
    # The API server too, or on a slow machine it would create objects in the operator's future.
    monkeypatch.setattr(times, "datetime", SimpleNamespace(now=lambda _zone: clock.now()))
