"""Keeps the trial's tests independent of the machine's speed."""

import pytest

from faultlab_search.openapi import trial


@pytest.fixture(autouse=True)
def no_waiting(monkeypatch):
    monkeypatch.setattr(trial, "WORKER_WAIT_S", 0)
    monkeypatch.setattr(trial, "WATCH_S", 0)
    monkeypatch.setattr(trial, "WATCH_INTERVAL_S", 0)
    monkeypatch.setattr(trial, "SLOW_S", 60)
