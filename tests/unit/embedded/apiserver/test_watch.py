"""Watches over HTTP: resuming, bookmarks, selections, and how they end."""

import asyncio
from typing import Any

import pytest

CONFIGS = "/api/v1/namespaces/default/configmaps"


def make(api: Any, name: str, **labels: str) -> int:
    made = api.registry.create("configmaps", {"metadata": {"name": name, "labels": labels}})
    return int(made["metadata"]["resourceVersion"])


async def test_a_version_that_is_forgotten_gets_410_and_the_end(api: Any) -> None:
    early = make(api, "a")
    api.registry._logs["configmaps"]._max_events = 1
    make(api, "b")
    make(api, "c")
    watch = await api.watch(f"{CONFIGS}?resourceVersion={early}")
    event = await watch.next()
    assert event["type"] == "ERROR"
    assert event["object"]["code"] == 410
    assert event["object"]["reason"] == "Expired"
    assert await watch.ended()


@pytest.mark.slow
async def test_bookmarks_come_only_to_those_who_ask(serve: Any) -> None:
    api = await serve(bookmark_interval_s=0.05)
    plain = await api.watch(f"{CONFIGS}?timeoutSeconds=1")
    asking = await api.watch(f"{CONFIGS}?allowWatchBookmarks=true&timeoutSeconds=30")
    first, second = await asking.next(), await asking.next()
    assert [first["type"], second["type"]] == ["BOOKMARK", "BOOKMARK"]
    assert first["object"]["kind"] == "ConfigMap"
    assert int(first["object"]["metadata"]["resourceVersion"]) == api.registry.version
    assert await plain.ended()


async def test_a_bookmark_moves_on_with_writes_to_other_resources(serve: Any) -> None:
    api = await serve(bookmark_interval_s=0.05)
    watch = await api.watch(f"{CONFIGS}?allowWatchBookmarks=true")
    api.registry.create("secrets", {"metadata": {"name": "s"}})
    version = api.registry.version
    while int((await watch.next())["object"]["metadata"]["resourceVersion"]) < version:
        pass


async def test_a_watcher_whose_filter_stops_matching_gets_the_last_state(api: Any) -> None:
    watch = await api.watch(f"{CONFIGS}?labelSelector=app%3Dx")
    make(api, "a", app="x")
    api.registry.patch(
        "configmaps", "default", "a", {"metadata": {"labels": {"app": "y"}}, "data": {"k": "v"}}
    )
    now = api.registry.get("configmaps", "default", "a")["metadata"]["resourceVersion"]
    last = [await watch.next() for _ in range(2)][-1]
    assert (last["type"], last["object"]["metadata"]["labels"]) == ("DELETED", {"app": "x"})
    assert "data" not in last["object"]
    assert last["object"]["metadata"]["resourceVersion"] == now


@pytest.mark.slow
async def test_a_watch_ends_after_its_timeout(api: Any) -> None:
    watch = await api.watch(f"{CONFIGS}?timeoutSeconds=1")
    assert await watch.ended()


async def test_a_stalled_reader_costs_no_memory_and_gets_410(serve: Any) -> None:
    api = await serve()
    watch = await api.watch(CONFIGS)
    make(api, "a")
    await watch.next()
    log = api.registry._logs["configmaps"]
    log._max_events = 20
    for number in range(400):
        api.registry.patch("configmaps", "default", "a", {"data": {"n": str(number)}})
    assert len(log._changes) <= 20
    assert (await watch.next())["object"]["code"] == 410


@pytest.mark.usefixtures("virtual_time")
async def test_open_watches_do_not_hold_the_servers_end(api: Any) -> None:
    watch = await api.watch(CONFIGS)
    await asyncio.wait_for(api.stop(), 5)
    assert await watch.ended()
