"""What keeps the operator's memory at rest low. Each program runs in a process of its own."""

import asyncio
import json
import subprocess
import sys

import pytest

from faultlab_operator.core import heap

START = """
import sys
from types import SimpleNamespace
from faultlab_operator import main

def assemble_only(run):
    from faultlab_operator.core import Cache
    from faultlab_operator.kube.client import KubeClient

    async def connect():
        connection = SimpleNamespace(server="http://127.0.0.1", proxy=None, tls=None, impersonation=[])
        async with KubeClient(connection, Cache()) as kube:
            assert kube._api

    run.close()
    really_run(connect())

really_run, main.asyncio.run = main.asyncio.run, assemble_only
assert main.main([]) == 0
"""
"""The console script up to its first request."""
REPORT = """
report = {"modules": list(sys.modules)}

from faultlab_operator.faults.resource import FaultStatus
from faultlab_operator.kinds import KINDS

models = (FaultStatus, *KINDS.values())
report["validators"] = [each.__name__ for each in models if each.__pydantic_complete__]

import faultlab_operator.systems.existing.reconciler

report["modules for existing systems"] = list(sys.modules)

import json

print(json.dumps(report))
"""

NEEDED = {
    "kopf",
    "faultlab_operator.http.server",
    "faultlab_operator.process",
}
HEAVY = {
    "jinja2",
    "faultlab_operator.report.page",  # The judge's process writes the report.
    "faultlab.systems.sharding.placement.space",
}


@pytest.fixture(scope="module")
def started() -> dict[str, list[str]]:
    """What `REPORT` finds in an operator that has just started."""
    done = subprocess.run([sys.executable, "-c", START + REPORT], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    report: dict[str, list[str]] = json.loads(done.stdout)
    return report


@pytest.mark.slow
def test_the_operator_starts_without_heavy_modules(started: dict[str, list[str]]) -> None:
    modules = set(started["modules"])
    assert not NEEDED - modules
    assert not HEAVY & modules


@pytest.mark.slow
def test_the_operator_starts_without_the_validators_of_its_kinds(started: dict[str, list[str]]) -> None:
    assert started["validators"] == []


@pytest.mark.slow
def test_psycopg_is_loaded_only_for_a_postgresql(started: dict[str, list[str]]) -> None:
    assert "psycopg" not in started["modules for existing systems"]


async def test_the_heap_is_trimmed_again_and_again(monkeypatch: pytest.MonkeyPatch) -> None:
    trims: asyncio.Queue[None] = asyncio.Queue()
    trim = heap.trim
    monkeypatch.setattr(heap, "FIRST_TRIM_S", 0)
    monkeypatch.setattr(heap, "TRIM_INTERVAL_S", 0)
    monkeypatch.setattr(heap, "trim", lambda: trims.put_nowait(trim()))
    task = asyncio.create_task(heap.keep_trimmed())
    try:
        for _ in range(2):
            await asyncio.wait_for(trims.get(), 30)
    finally:
        task.cancel()
