"""The operator reports the payload that leaves a namespace, and nothing else."""

import ipaddress
from datetime import UTC, datetime
from types import SimpleNamespace
from unittest.mock import AsyncMock

import msgspec
import pytest
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from faultlab.contract.labels import CHAOS
from faultlab.contract.web_ui import TOKEN_HEADER, derive_page_token
from faultlab_chaos.contract.metering import Flow, MeterReading, MeterReadings
from faultlab_operator.core.cache import Cache
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.http import egress
from faultlab_operator.http.tokens import Tokens
from faultlab_operator.metering.egress import Egress, EgressReport

PATH = "/v1/namespaces/ns/egress?label=service"
PUBLIC = "192.0.2.5"
LONG_AGO = "1970-01-01T00:01:00Z"


@pytest.fixture(autouse=True)
def _patch(monkeypatch):
    monkeypatch.setattr(egress, "INTERVAL_S", 0.001)
    # An address for documentation stands in for a public one.
    monkeypatch.setattr(ipaddress.IPv4Address, "is_global", property(lambda address: str(address) == PUBLIC))


def build_pod(name="web", address="10.0.0.1", *, is_ready=True, has_probe=True, started_at=LONG_AGO):
    container = {"name": "main", "readinessProbe": {}} if has_probe else {"name": "main"}
    state = {"running": {"startedAt": started_at}}
    return {
        "metadata": {"name": name, "namespace": "ns", "uid": name, "labels": {"service": name}},
        "spec": {"nodeName": "node", "containers": [container]},
        "status": {
            "podIP": address,
            "conditions": [{"type": "Ready", "status": str(is_ready)}],
            "containerStatuses": [{"name": "main", "containerID": "x://1", "state": state}],
        },
    }


def build_flow(peer, port, *, is_client=True, payload_bytes=10):
    return Flow(peer, port, is_client, (), payload_bytes=payload_bytes)


def connect(pod_lists, post, label="enabled"):
    """Each list of the pods gets the next of `pod_lists`, and the last one stays."""

    async def list_objects(kind, _namespace):
        if kind == "Service":
            return [{"spec": {"clusterIPs": ["10.96.0.1"]}}]
        return pod_lists.pop(0) if len(pod_lists) > 1 else pod_lists[0]

    cache = Cache()
    cache.put({"kind": "Namespace", "metadata": {"name": "ns", "labels": {CHAOS: label}}})
    services = SimpleNamespace(cache=cache, kube=SimpleNamespace(list=list_objects))
    agents = SimpleNamespace(post=post, get_address=lambda _: "127.0.0.1")
    app = web.Application()
    app.add_routes(egress.EgressReports(services, agents, Tokens(lambda: "key", "lab")).routes())
    return TestClient(TestServer(app))


async def read_report(pod_lists, *flows, post=None, key="key"):
    post = post or AsyncMock(return_value=MeterReadings({"web": MeterReading(flows), "db": MeterReading()}))
    async with connect(pod_lists, post) as client:
        response = await client.get(PATH, headers={TOKEN_HEADER: derive_page_token(key)})
        line = await response.content.readline()
        response.close()
    return msgspec.json.decode(line, type=EgressReport)


async def test_only_payload_on_connections_to_other_addresses_is_reported():
    deleted = build_pod("db", "10.0.0.2")
    created = build_pod("db", "10.0.0.3")
    report = await read_report(
        [[build_pod(), deleted], [build_pod(), created]],
        build_flow("10.0.0.2", 5432),
        build_flow("10.0.0.3", 5432),
        build_flow("10.96.0.1", 80),
        build_flow("10.1.0.1", 8000, is_client=False),
        build_flow("10.1.0.2", 5432, payload_bytes=0),
        build_flow("224.0.0.251", 5353),
        build_flow("10.1.0.3", 5432),
        build_flow("", 6379),
    )
    assert report == EgressReport((Egress("web", "10.1.0.3", 5432), Egress("web", "", 6379)))


@pytest.mark.parametrize(
    ("before", "after", "may_fetch"),
    [
        ({}, {}, False),
        ({"is_ready": False}, {}, True),
        ({}, {"is_ready": False}, True),
        ({}, {"has_probe": False}, False),
        ({}, {"has_probe": False, "started_at": "now"}, True),
        ({}, {"started_at": "now"}, False),
    ],
)
async def test_only_a_starting_pod_may_use_the_public_web(before, after, may_fetch):
    if "started_at" in after:
        after = after | {"started_at": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")}
    flows = [build_flow(PUBLIC, 5432), build_flow("10.1.0.1", 443), build_flow(PUBLIC, 443)]
    report = await read_report([[build_pod(**before)], [build_pod(**after)]], *flows)
    reported = flows[:2] if may_fetch else flows
    assert report.egress == tuple(Egress("web", flow.peer, flow.port) for flow in reported)


async def test_the_address_needs_the_token():
    report = await read_report([[build_pod()]], build_flow(PUBLIC, 25), key="wrong")
    assert report.egress == (Egress("web", None, 25),)


async def test_a_pod_that_is_not_measured_never_looks_quiet():
    report = await read_report([[build_pod()]], post=AsyncMock(side_effect=AgentError("no agent")))
    assert report == EgressReport(unmeasured=("web",))


async def test_a_namespace_must_allow_faults_and_has_one_client():
    post = AsyncMock(return_value=MeterReadings({}))
    async with connect([[build_pod()]], post, label="disabled") as client:
        assert (await client.get(PATH)).status == 403
    async with connect([[build_pod()]], post) as client:
        first = await client.get(PATH)
        assert (first.status, (await client.get(PATH)).status) == (200, 409)
        first.close()
