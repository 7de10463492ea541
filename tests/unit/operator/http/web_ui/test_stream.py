"""The lab over HTTP, live: what is sent to a browser, when, and how the stream resumes after a break."""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator
from typing import Any

import aiohttp
import msgspec
import pytest
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from faultlab.contract.member import MemberEvent
from faultlab.contract.run import CheckRecord, OperationCounts, VerdictDocument
from faultlab.contract.run_files import VERDICT_FILE
from faultlab.contract.summary import Figure, Summary
from faultlab.contract.web_ui import Change, Fault, Gone, Lab, Mark, Run, Spread, System, Tick, Tile
from faultlab_operator.common.times import format_time
from faultlab_operator.http.masked_scenarios import MaskedScenarios
from faultlab_operator.http.server import SHUTDOWN_TIMEOUT_S, start
from faultlab_operator.http.web_ui import stream
from faultlab_operator.http.web_ui.journal import Journal
from faultlab_operator.http.web_ui.lab_snapshot import LabSnapshots
from faultlab_operator.http.web_ui.watcher import LabWatcher
from faultlab_operator.scenario.retention import make_final_summary

from tests.support.polling import until
from tests.support.virtual_time import VirtualTime
from tests.unit.operator.http.pages_lab import NOW
from tests.unit.operator.http.pages_lab import Lab as Room

WITHIN_S = 20.0


def cluster(version: int = 1) -> dict[str, Any]:
    return {
        "kind": "RaftCluster",
        "metadata": {"name": "demo", "namespace": "lab", "uid": "u", "resourceVersion": str(version)},
        "spec": {"replicas": 3},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    }


def partition(**status: Any) -> dict[str, Any]:
    return {
        "kind": "NetworkPartition",
        "metadata": {"name": "cut", "namespace": "lab", "uid": "f", "resourceVersion": str(len(status))},
        "spec": {
            "selector": {"system": {"kind": "RaftCluster", "name": "demo"}},
            "topology": {"type": "isolate", "with": {"role": "leader"}},
            "duration": "10s",
        },
        "status": status,
    }


async def changes(answer: aiohttp.ClientResponse) -> AsyncIterator[tuple[str, Change]]:
    """Yields each change of the stream with its id."""
    event_id = ""
    async for line in answer.content:
        name, _, value = line.decode().rstrip("\n").partition(": ")
        if name == "id":
            event_id = value
        elif name == "data":
            yield event_id, msgspec.json.decode(value, type=Change)


async def first(updates: AsyncIterator[tuple[str, Change]], kind: type, **fields: Any) -> Any:
    """Returns the next change of the given type that has the given field values."""
    async with asyncio.timeout(WITHIN_S):
        async for _, change in updates:
            if isinstance(change, kind) and all(
                getattr(change, key) == value for key, value in fields.items()
            ):
                return change
    raise AssertionError("the stream ended")


async def test_a_runs_new_warning_is_a_mark(page: aiohttp.ClientSession, lab: Room) -> None:
    def scenario(*warnings: str) -> dict[str, Any]:
        metadata = {"name": "run", "namespace": "lab", "uid": "r", "resourceVersion": str(len(warnings))}
        spec = {"load": {"system": {"kind": "RaftCluster", "name": "demo"}}}
        return {"kind": "Scenario", "metadata": metadata, "spec": spec, "status": {"warnings": [*warnings]}}

    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        await first(updates, Lab)
        lab.cache.put(scenario("known"))
        lab.cache.put(scenario("known", "the fault is too short"))
        mark = await first(updates, Mark, event="Warning")
        assert (mark.message, mark.of) == ("the fault is too short", "r")


async def test_a_target_that_stays_down_and_its_return_are_marks(
    page: aiohttp.ClientSession, lab: Room
) -> None:
    def fault(status: str, reason: str) -> dict[str, Any]:
        metadata = {"name": "kill", "namespace": "lab", "uid": "k", "resourceVersion": reason}
        selector = {"system": {"kind": "RaftCluster", "name": "demo"}}
        spec = {"selector": selector, "mode": "one", "action": "kill", "duration": "1s"}
        conditions = [{"type": "Recovered", "status": status, "reason": reason, "message": reason.lower()}]
        return {
            "kind": "ProcessFault",
            "metadata": metadata,
            "spec": spec,
            "status": {"conditions": conditions},
        }

    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        await first(updates, Lab)
        for condition in (("Unknown", "Waiting"), ("False", "TargetDown"), ("True", "TargetsBack")):
            lab.cache.put(fault(*condition))
        marks = [await first(updates, Mark, of="RaftCluster/lab/demo") for _ in range(2)]
        assert [mark.message for mark in marks] == ["targetdown", "targetsback"]


async def test_an_overload_its_move_and_its_end_are_marks(page: aiohttp.ClientSession, lab: Room) -> None:
    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        await first(updates, Lab)
        states = "False:ok Unknown:? False:ok True:a True:a Unknown:? True:a True:b Unknown:? False:relief"
        for version, state in enumerate(states.split()):
            status, message = state.split(":")
            condition = {"type": "Overloaded", "status": status, "reason": "Load", "message": message}
            metadata = {"name": "hot", "namespace": "lab", "uid": "s", "resourceVersion": str(version)}
            store = {"kind": "ShardedStore", "metadata": metadata, "spec": {}}
            lab.cache.put(store | {"status": {"conditions": [condition]}})
        marks = [await first(updates, Mark, of="ShardedStore/lab/hot") for _ in range(3)]
        assert [mark.message for mark in marks] == ["a", "b", "relief"]


async def test_the_restart_and_the_stop_of_a_standing_load_are_marks(
    page: aiohttp.ClientSession, lab: Room
) -> None:
    states = [("Starting", 0), ("Running", 0), ("Starting", 1), ("Running", 1), ("Stopped", 1)]
    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        await first(updates, Lab)
        for version, (phase, restarts) in enumerate(states):
            metadata = {"name": "users", "namespace": "lab", "uid": "l", "resourceVersion": str(version)}
            spec = {"system": {"kind": "RaftCluster", "name": "demo"}}
            status = {"phase": phase, "restarts": restarts}
            lab.cache.put({"kind": "LoadTest", "metadata": metadata, "spec": spec, "status": status})
        marks = [await first(updates, Mark, of="RaftCluster/lab/demo") for _ in range(2)]
        assert [mark.message for mark in marks] == [
            "the load users continues in a new pod",
            "the load users has stopped",
        ]


async def test_it_begins_with_the_lab_and_reports_what_changes(
    page: aiohttp.ClientSession, lab: Room
) -> None:
    async with page.get("/v1/lab/stream") as answer:
        assert answer.content_type == "text/event-stream"
        updates = changes(answer)
        assert (await first(updates, Lab)).systems == ()
        lab.cache.put(cluster())
        lab.hub.lead("demo-1", term=7)
        system = await first(updates, System, leader="demo-1")
        assert (system.id, system.term, system.ready) == ("RaftCluster/lab/demo", 7, True)
        lab.cache.drop(cluster())
        assert (await first(updates, Gone)).id == "RaftCluster/lab/demo"


def test_a_stores_load_is_journaled_once_a_second(lab: Room, monkeypatch: pytest.MonkeyPatch) -> None:
    journal = Journal("test", "embedded")
    watcher = LabWatcher(lab.services, journal, lab.store, MaskedScenarios())
    for now_ms in range(10_000, 13_000, 250):
        monkeypatch.setattr(watcher, "_now_ms", lambda now_ms=now_ms: now_ms)
        monkeypatch.setattr(LabSnapshots, "take", lambda _, rate=now_ms: [Spread(0, "id", max_to_mean=rate)])
        watcher.refresh()
    assert journal.end - 1 == 3
    assert msgspec.json.decode(journal.encode_lab(0)[0], type=Lab).spreads[0].max_to_mean == 12_000


async def first_lab(page: aiohttp.ClientSession) -> Lab:
    return msgspec.json.decode(await (await page.get("/v1/lab")).read(), type=Lab)


@pytest.mark.slow
async def test_a_leader_change_is_out_at_once(
    virtual_time: VirtualTime, page: aiohttp.ClientSession, lab: Room
) -> None:
    lab.cache.put(cluster())
    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        await first(updates, Lab)
        took = []
        for term in range(1, 6):
            await asyncio.sleep(0.06)  # anywhere between two ticks
            since = virtual_time()
            lab.hub.lead(f"demo-{term}", term=term)
            await first(updates, System, leader=f"demo-{term}")
            took.append(virtual_time() - since)
    assert sorted(took)[2] < 0.2, took


async def test_members_events_are_marks(page: aiohttp.ClientSession, lab: Room) -> None:
    lab.cache.put(cluster())
    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        await until(lambda: asyncio.sleep(0, lab.hub._hearing))
        now = format_time(lab.services.clock.now())
        for weight in ("checkpoint", "alarm"):
            lab.hub.tell(MemberEvent(1, "demo-0", "Broken", 3, now, 1, "i", message=weight, weight=weight))  # type: ignore[arg-type]
        mark = await first(updates, Mark)
        assert (mark.weight, mark.member, mark.of, mark.term) == (
            "alarm",
            "demo-0",
            "RaftCluster/lab/demo",
            3,
        )


async def test_a_fault_has_its_edges_while_it_is_active(page: aiohttp.ClientSession, lab: Room) -> None:
    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        lab.cache.put(partition())
        assert (await first(updates, Fault)).phase == "waiting"
        conditions = [{"type": "Selected", "status": "True", "reason": "Chosen", "message": "cuts demo-0"}]
        lab.cache.put(
            partition(
                conditions=conditions,
                injectedAt=format_time(NOW),
                cutEdges=[{"source": "demo-0", "target": "demo-1"}],
            )
        )
        fault = await first(updates, Fault, phase="standing")
        assert (fault.does, fault.system) == ("cuts demo-0", "RaftCluster/lab/demo")
        assert [(edge.source, edge.target) for edge in fault.edges] == [("demo-0", "demo-1")]


@pytest.mark.slow
async def test_a_run_and_its_load_are_reported(
    page: aiohttp.ClientSession, lab: Room, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab.scenario("run", "5", "Fault", startedAt=format_time(NOW))
    lab.cache.put(
        {
            "kind": "LoadTest",
            "metadata": {"name": "demo", "namespace": "lab", "uid": "l", "resourceVersion": "1"},
            "spec": {"system": {"kind": "RaftCluster", "name": "demo"}},
        }
    )
    lab.hub.load(ok=10)
    idle = lab.hub.get_status("lab", "demo")
    assert idle is not None
    monkeypatch.setattr(
        lab.hub, "get_status", lambda *_: msgspec.structs.replace(idle, monotonic_ns=time.monotonic_ns())
    )
    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        snapshot = await first(updates, Lab)
        if not snapshot.runs:
            assert (await first(updates, Run)).phase == "Fault"
        tick = await first(updates, Tick)
        assert list(tick.loads) == ["LoadTest/lab/demo"]
    found = await first_lab(page)
    assert [(load.system, load.pods, load.phase) for load in found.loads] == [
        ("RaftCluster/lab/demo", ("demo-load",), "running")
    ]
    assert [run.id for run in found.runs] == ["5"]


async def test_a_finished_run_gets_the_summary_of_its_verdict(page: aiohttp.ClientSession, lab: Room) -> None:
    lost = Figure("writesLost", "Writes lost", 1068, harm=True)
    summary = Summary("A title", "shown", "Shown, as intended: writes were lost.", figures=(lost,))
    occurred = CheckRecord("anomaly lostWrites", "pass", 1, 0.0, check="writesKept", anomaly="lostWrites")
    checks = (occurred, msgspec.structs.replace(occurred, prevented_by="replication=quorum"))
    verdict = VerdictDocument(
        verdict="Pass", reasons=(), scenario="run", namespace="lab", world="embedded", seed=1,
        operations=OperationCounts(1, 0, 0), failover_ms=None, unavailability_ms=None, leader_before=None,
        leader_after=None, terms=(), faults=(), checks=checks, started_at=format_time(NOW),
        ended_at=format_time(NOW), versions={}, lesson=summary,
    )  # fmt: skip
    (lab.keep("run", "5", ended_at=None) / VERDICT_FILE).write_bytes(msgspec.json.encode(verdict))
    async with page.get("/v1/lab/stream") as answer:
        updates = changes(answer)
        await first(updates, Lab)
        lab.scenario("run", "5", "Done", verdict="Pass")
        run = await first(updates, Run, lesson=summary)
    assert run.tiles == (Tile("Writes lost", "1,068", harmed=True),)
    assert [check.shown for check in run.checks] == [True, False]
    stored = lab.store.find_by_uid("5")
    assert stored is not None
    assert make_final_summary(stored, None, NOW).lesson == summary


async def test_a_browser_that_comes_back_goes_on_where_it_was(page: aiohttp.ClientSession, lab: Room) -> None:
    lab.cache.put(cluster())
    async with page.get("/v1/lab/stream") as answer:
        async with asyncio.timeout(WITHIN_S):
            event_id, _ = await anext(changes(answer))
    lab.hub.lead("demo-1", term=1)
    await until(lambda: leads(page, "demo-1"))
    lab.hub.lead("demo-2", term=2)
    await until(lambda: leads(page, "demo-2"))
    async with page.get("/v1/lab/stream", headers={"Last-Event-ID": event_id}) as answer:
        updates, seen = changes(answer), []
        async with asyncio.timeout(WITHIN_S):
            while "demo-2" not in seen:
                _, change = await anext(updates)
                assert not isinstance(change, Lab)
                seen += [change.leader] if isinstance(change, System) else []
    assert "demo-1" in seen


async def test_history_known_from_another_operator_is_not_sent_again(
    page: aiohttp.ClientSession,
) -> None:
    for headers, ago_ms in (({}, 900_000), ({"Last-Event-ID": "another-7"}, 0)):
        async with page.get("/v1/lab/stream?back=900", headers=headers) as answer:
            async with asyncio.timeout(WITHIN_S):
                _, lab = await anext(changes(answer))
        assert isinstance(lab, Lab)
        assert abs(time.time() * 1000 - ago_ms - lab.at_ms) < 60_000


async def test_a_new_viewer_gets_the_members_reports_although_none_has_changed(
    page: aiohttp.ClientSession, lab: Room
) -> None:
    lab.cache.put(cluster())
    lab.hub.lead("demo-1", term=1)
    for _ in range(2):
        async with page.get("/v1/lab/stream") as answer:
            assert (await first(changes(answer), Tick)).logs["RaftCluster/lab/demo"]["demo-1"].last == 1


async def leads(page: aiohttp.ClientSession, member: str) -> bool:
    return any(system.leader == member for system in (await first_lab(page)).systems)


async def test_members_are_asked_often_only_while_somebody_watches(
    page: aiohttp.ClientSession, lab: Room, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        stream, "KEEP_ALIVE_S", 0.05
    )  # a browser that has gone is noticed when it is written to
    lab.cache.put(cluster())
    assert not lab.hub.fast_poll_requests
    async with page.get("/v1/lab/stream"):
        await until(lambda: asyncio.sleep(0, lab.hub.fast_poll_requests))
    await until(lambda: asyncio.sleep(0, not lab.hub.fast_poll_requests))


async def test_one_viewer_too_many_is_asked_to_come_again(
    page: aiohttp.ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stream, "MAX_VIEWERS", 1)
    async with page.get("/v1/lab/stream"):
        answer = await page.get("/v1/lab/stream")
        assert (answer.status, answer.headers["Retry-After"]) == (503, "10")


@pytest.mark.parametrize("back", ["-1", "3601", "x", "", "1.5", "9" * 30])
async def test_only_the_hour_can_be_asked_for(page: aiohttp.ClientSession, back: str) -> None:
    answer = await page.get("/v1/lab/stream", params={"back": back})
    assert answer.status == 400
    assert "from 0 to 3600" in await answer.text()


async def test_a_system_that_cannot_be_shown_hides_no_other(page: aiohttp.ClientSession, lab: Room) -> None:
    broken = cluster()
    broken["metadata"]["name"] = "broken"
    broken["status"]["conditions"] = ["what is this"]
    lab.cache.put(broken)
    lab.cache.put(cluster())
    lab.hub.lead("demo-1", term=1)
    await until(lambda: leads(page, "demo-1"))
    assert [system.name for system in (await first_lab(page)).systems] == ["demo"]


async def test_streams_end_with_the_server(virtual_time: VirtualTime, lab: Room) -> None:
    pages = await start(lab.services, lab.store, lambda: None)
    async with aiohttp.ClientSession(f"http://127.0.0.1:{pages.port}") as session:
        answer = await session.get("/v1/lab/stream")
        since = virtual_time()
        await pages.close()
        assert virtual_time() - since < SHUTDOWN_TIMEOUT_S
        assert b'"type":"lab"' in await answer.read()


async def test_past_runs_are_replayed_and_others_are_not_there(
    page: aiohttp.ClientSession, lab: Room
) -> None:
    lab.keep("run", "told")
    assert (await page.get("/v1/runs/none/replay")).status == 404
    answer = await page.get("/v1/runs/told/replay")
    assert (answer.status, "lab/stream" in await answer.text()) == (409, True)


class Nobody:
    """A fake that watches nothing."""

    def track_viewer(self) -> Any:
        return contextlib.nullcontext()


async def test_a_viewer_that_is_too_slow_gets_the_lab_instead_of_all_that_it_missed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(stream, "MAX_LAG_MS", 50)
    monkeypatch.setattr(stream, "get_refusal", lambda _: "")
    journal, app = Journal("life", ""), web.Application()
    app.add_routes(stream.LabStream(journal, Nobody()).routes())  # type: ignore[arg-type]
    async with TestClient(TestServer(app)) as client:
        answer = await client.get("/v1/lab/stream")
        updates = changes(answer)
        await first(updates, Lab)
        long = "x" * 50_000
        for number in range(800):  # 40 MB: more than the sockets take
            system = System(number, "a/b/c", "a", "b", "c", message=f"{number} {long}")
            journal.add(system, time.time_ns() // 1_000_000)
            await asyncio.sleep(0)
        await asyncio.sleep(0.1)
        seen, latest = 0, ""
        async with asyncio.timeout(WITHIN_S):
            while not latest.startswith("799 "):
                _, change = await anext(updates)
                seen += 1
                latest = change.systems[0].message if isinstance(change, Lab) else change.message  # type: ignore[union-attr]
        assert seen < 800
        journal.close()


async def test_members_that_only_clients_ask_are_shown_by_their_pods(
    page: aiohttp.ClientSession, lab: Room
) -> None:
    metadata = {"namespace": "lab", "uid": "u", "resourceVersion": "1"}
    lab.hub.lead("demo-1", term=1)
    lab.cache.put(cluster())
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    lab.cache.put({"kind": "Pod", "metadata": {**metadata, "name": "demo-0"}, "status": ready})

    async def members() -> list[tuple[str, bool]]:
        lab_now = msgspec.json.decode(await (await page.get("/v1/lab")).read(), type=Lab)
        return [(member.name, member.reachable) for system in lab_now.systems for member in system.members]

    found = await until(members)
    assert found == [("demo-0", True), ("demo-1", True), ("demo-2", False)]


@pytest.mark.parametrize(("fields", "reachable"), [({}, False), ({"every": "2s"}, True)])
def test_a_member_that_a_kill_keeps_down_is_down_whatever_its_pod_says(
    lab: Room, fields: dict[str, str], reachable: bool
) -> None:
    lab.cache.put(cluster())
    lab.hub.lead("demo-1", term=1)
    selected = {"type": "Selected", "status": "True", "reason": "Chosen", "message": ""}
    status = {"conditions": [selected], "targets": ["demo-1"], "injectedAt": format_time(NOW)}
    fault = partition(**status, healsAt="2999-01-01T00:00:00Z") | {"kind": "ProcessFault"}
    selector = fault["spec"]["selector"]
    spec = {"selector": selector, "target": {"members": ["demo-1"]}, "action": "kill", "duration": "9s"}
    lab.cache.put(fault | {"spec": spec | fields})
    (system,) = (document for document in LabSnapshots(lab.services).take() if isinstance(document, System))
    assert system.members[1].reachable == reachable
