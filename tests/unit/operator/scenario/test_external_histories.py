"""Pods that write their own histories are one load, whose history outlives both them and the operator."""

import time
from collections.abc import AsyncIterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import aiohttp
import pytest

from faultlab.contract.load import LoadStatus, LoadWindow
from faultlab.contract.locks import LockersConfig
from faultlab.history.events import Event
from faultlab.history.gaps import GAP
from faultlab.history.reading import read_events
from faultlab.systems.locks.clients.process import LockClientsProcess
from faultlab_operator.common.times import (
    NS_PER_MS,
    NS_PER_S,
    compute_load_start_ns,
    format_wall_ns,
    parse_wall_ns,
)
from faultlab_operator.errors import StorageError
from faultlab_operator.members.loads import LoadsHub
from faultlab_operator.scenario.collection import external_histories, pod_history
from faultlab_operator.scenario.collection.external_histories import HistoryWriters
from faultlab_operator.scenario.collection.status_merge import merge_statuses

from tests.support.free_ports import free_port
from tests.support.polling import until

PODS = ("a", "b")
BOOT = parse_wall_ns("2026-01-31T12:00:00.000000Z")
NOW = 100 * NS_PER_S


def make_status(started_ms: int, phase: Any = "running") -> LoadStatus:
    """Returns the status of a load process that began `started_ms` ago."""
    return LoadStatus(
        "", phase, 1, 0, 0, 0, 5, LoadWindow(1, 1, 1, 0, 0, 1.0, 2.0), NOW,
        format_wall_ns(BOOT + NOW), NOW - started_ms * NS_PER_MS, NOW - NS_PER_S,
    )  # fmt: skip


class Cluster:
    """Two pods with the lock clients' server and recorder, but no clients, and an operator."""

    def __init__(self, http: aiohttp.ClientSession, directory: Path) -> None:
        self.port = free_port()
        self.hub = LoadsHub(http, port=self.port)
        self.directory = directory
        self.manifests: dict[str, dict[str, Any]] = {}
        self.processes: dict[str, LockClientsProcess] = {}
        self.writers = self.start_operator()

    def start_operator(self, max_bytes: int = 10**6) -> HistoryWriters:
        cache = SimpleNamespace(get=lambda _kind, _namespace, name: self.manifests.get(name))
        services: Any = SimpleNamespace(loads=self.hub, cache=cache, key=lambda: "key")
        self.writers = HistoryWriters(services, "lab", self.directory, max_bytes)
        return self.writers

    async def start(self, pod: str) -> None:
        address = f"127.77.2.{PODS.index(pod) + 1}"
        config = LockersConfig(pod, "redis", "redis://127.0.0.1:1", "127.0.0.1:1")
        self.processes[pod] = LockClientsProcess(config, address, 0, self.port)
        await self.processes[pod]._serve_history()
        self.manifests[pod] = {"metadata": {}, "status": {"phase": "Running", "podIP": address}}

    async def kill(self, pod: str) -> None:
        runner = self.processes.pop(pod)._runner
        assert runner is not None
        await runner.cleanup()
        self.manifests[pod]["status"]["phase"] = "Failed"

    def record(self, pod: str, name: str) -> None:
        self.processes[pod]._recorder.begin(0, "acquire", name).end("ok", name)

    async def await_collection(self, pod: str, name: str) -> None:
        self.writers.refresh(PODS)
        folder = self.directory / external_histories.FOLDER
        await until(lambda: any(name in file.read_text() for file in folder.glob(f"{pod}.*.late")))

    async def fetch(self) -> list[Event]:
        assert not self.writers.refresh(PODS).failed
        await self.writers.finish()
        await until(lambda: getattr(self.writers.refresh(PODS).status, "phase", None) == "finished")
        masker: Any = None
        await self.writers.fetch(self.directory / "history", masker)
        return [event for event in read_events(self.directory / "history") if event.type != "invoke"]


@pytest.fixture
async def cluster(
    http: aiohttp.ClientSession, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Cluster]:
    monkeypatch.setattr(external_histories, "list_dashboards", lambda _: [])
    monkeypatch.setattr(pod_history, "INTERVAL_S", 0.01)
    cluster = Cluster(http, tmp_path)
    for pod in PODS:
        await cluster.start(pod)
    yield cluster
    cluster.writers.close(is_over=True)
    await cluster.hub.close()
    for process in cluster.processes.values():
        await process.stop()
    assert not (tmp_path / external_histories.FOLDER).exists()


def summarize(events: list[Event]) -> list[str]:
    return [f"gap of {event.value['pod']}" if event.f == GAP else event.value for event in events]


async def test_events_appear_in_their_true_order_with_processes_of_their_own(cluster: Cluster) -> None:
    for pod, name in ("b1", "a2", "b3"):
        cluster.record(pod, name)
    events = await cluster.fetch()
    assert summarize(events) == ["1", "2", "3"]
    assert events[0].process == events[2].process != events[1].process


@pytest.mark.parametrize(("state", "waits"), [("running", False), ("waiting", True), ("terminated", True)])
async def test_a_run_waits_for_a_killed_container_but_not_for_a_pod_that_has_ended(
    cluster: Cluster, state: str, waits: bool
) -> None:
    cluster.manifests["a"]["status"]["containerStatuses"] = [{"name": "clients", "state": {state: {}}}]
    cluster.writers.refresh(PODS)
    assert cluster.writers.awaits_restart() == waits
    await cluster.kill("a")
    cluster.writers.refresh(PODS)
    assert not cluster.writers.awaits_restart()


@pytest.mark.parametrize("next_operator", [None, "on this node", "on another node"])
async def test_a_killed_pod_leaves_its_history_and_a_gap_also_to_the_next_operator(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, next_operator: str | None
) -> None:
    cluster.record("a", "first")
    await cluster.await_collection("a", "first")
    await cluster.kill("a")
    if next_operator is not None:
        cluster.writers.close(is_over=False)
        with (cluster.directory / external_histories.FOLDER / "b.journal").open("ab") as journal:
            journal.write(b'\n{"torn')
        if next_operator == "on another node":
            clocks = SimpleNamespace(monotonic_ns=lambda: time.monotonic_ns() - 10**12, time_ns=time.time_ns)
            monkeypatch.setattr(pod_history, "time", clocks)
            monkeypatch.setattr(pod_history, "identify_clock", lambda: "another")
        cluster.start_operator()
    cluster.record("b", "second")
    first, *rest = events = await cluster.fetch()
    assert sorted(summarize(events)) == ["first", "gap of a", "second"]
    assert all(first.time - first.uncertainty_ns <= event.time + event.uncertainty_ns for event in rest)


async def test_a_pod_that_is_created_again_starts_another_history(cluster: Cluster) -> None:
    cluster.record("a", "old")
    await cluster.await_collection("a", "old")
    await cluster.kill("a")
    await cluster.start("a")
    cluster.record("a", "new")
    events = await cluster.fetch()
    assert summarize(events) == ["old", "gap of a", "new"]
    assert events[0].process != events[2].process


async def test_the_load_fails_if_a_pod_ends_before_it_has_answered(cluster: Cluster) -> None:
    await cluster.kill("b")
    assert cluster.writers.refresh(PODS).failed == "b ended"


async def test_a_history_beyond_the_limit_is_refused(cluster: Cluster) -> None:
    cluster.start_operator(max_bytes=100)
    cluster.record("a", "long")
    await cluster.await_collection("a", "long")
    with pytest.raises(StorageError, match="FAULTLAB_KEEP_BYTES"):
        await cluster.fetch()


def test_all_writers_are_one_load_that_begins_and_ends_with_the_last_of_them() -> None:
    assert merge_statuses({"a": make_status(300), "b": None}) is None
    both = merge_statuses({"a": make_status(300), "b": make_status(100)})
    assert both is not None
    assert (both.phase, both.ok, both.users) == ("running", 2, 10)
    assert compute_load_start_ns(both) == BOOT + NOW - 300 * NS_PER_MS
    phases = [
        ("running", "finished"),
        ("finished", "finished"),
        ("running", "starting"),
        ("finished", "failed"),
    ]
    found = [
        merge_statuses({"a": make_status(1, phase), "b": make_status(1, other)}) for phase, other in phases
    ]
    assert [status and status.phase for status in found] == ["running", "finished", "starting", "failed"]
