"""Lists over HTTP: pages, selectors, tables, metadata alone."""

from typing import Any

import pytest

CONFIGS = "/api/v1/namespaces/default/configmaps"
TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"}
POD = {
    "metadata": {"name": "p"},
    "spec": {"containers": [{"name": "c", "image": "i"}]},
}


@pytest.fixture
def pod(api: Any) -> Any:
    return api.registry.create("pods", POD)


async def test_a_list_is_of_the_present(api: Any) -> None:
    status, answer = await api.call("GET", f"{CONFIGS}?resourceVersion=99999")
    assert (status, answer["reason"]) == (504, "Timeout")
    status, _ = await api.call("GET", f"{CONFIGS}?resourceVersion=1&resourceVersionMatch=Exact")
    assert status == 410
    assert (await api.call("GET", f"{CONFIGS}?resourceVersion=1"))[0] == 200


async def test_a_slice_shows_its_ports_and_addresses(api: Any) -> None:
    addresses = [f"10.0.0.{number}" for number in range(1, 6)]
    piece = {
        "metadata": {"name": "s"},
        "addressType": "IPv4",
        "ports": [{"port": 80}],
        "endpoints": [{"addresses": [address]} for address in addresses],
    }
    api.registry.create("endpointslices.discovery.k8s.io", piece)
    table = await api.ok("GET", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", headers=TABLE)
    assert table["rows"][0]["cells"][:4] == ["s", "IPv4", "80", "10.0.0.1,10.0.0.2,10.0.0.3 + 2 more..."]


async def test_events_have_two_views_of_the_same(api: Any) -> None:
    event = {
        "metadata": {"name": "e"},
        "regarding": {"kind": "Pod", "name": "p", "namespace": "default"},
        "note": "hello",
        "reason": "Greeted",
        "type": "Normal",
        "reportingController": "x",
    }
    made = await api.ok("POST", "/apis/events.k8s.io/v1/namespaces/default/events", event)
    assert made["note"] == "hello"
    core = await api.ok("GET", "/api/v1/namespaces/default/events?fieldSelector=involvedObject.name%3Dp")
    assert core["items"][0]["message"] == "hello"
    watch = await api.watch("/apis/events.k8s.io/v1/events")
    assert (await watch.next())["object"]["apiVersion"] == "events.k8s.io/v1"
