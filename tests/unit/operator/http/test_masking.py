"""No route of the lab's page serves a secret of a Scenario."""

import asyncio
from typing import Any

import aiohttp
import msgspec

from faultlab.contract.labels import SCENARIO
from faultlab.contract.web_ui import Fault, Gone, Run
from faultlab.masking.masker import PLACEHOLDER
from faultlab_operator.http.server import build_pages

from tests.support.markers import markers_in
from tests.support.polling import SLOWDOWN
from tests.unit.operator.http.pages_lab import Lab, scenario
from tests.unit.operator.http.web_ui.test_stream import changes, partition

ENDPOINTS = ("GET /?access_token=Mk7Query", "GET /?access_token=Mk7Other", "GET /hook/Mk7Variable")


def plant_secrets(lab: Lab) -> None:
    """Adds a Scenario and its fault. Only the load's variable reveals that Mk7Variable is a secret."""
    manifest = scenario("run", "one", "Fault", title="With Mk7Variable")
    system = {"kind": "ExistingSystem", "name": "shop"}
    locustfile = {"inline": "pass", "env": {"API_TOKEN": "Mk7Variable"}}
    expect = [
        {"check": "errorRate", "during": "before", "atMost": "0.5", "endpoint": name} for name in ENDPOINTS
    ]
    manifest["spec"] |= {
        "systems": [],
        "load": {"system": system, "locustfile": locustfile},
        "expect": expect,
    }
    lab.cache.put(manifest)
    selected = {"type": "Selected", "status": "True", "message": "fails /hook/Mk7Variable"}
    selected |= {"reason": "Chosen", "lastTransitionTime": "2026-06-01T00:00:00Z"}
    fault = partition(conditions=[selected], message="no request for /hook/Mk7Variable")
    owner: dict[str, Any] = {"kind": "Scenario", "name": "run", "uid": "one", "controller": True}
    owner["apiVersion"] = manifest["apiVersion"]
    fault["metadata"] |= {"ownerReferences": [owner], "labels": {SCENARIO: "run"}}
    lab.cache.put(fault)


async def test_no_route_serves_a_secret(page: aiohttp.ClientSession, lab: Lab) -> None:
    run, fault = None, None
    async with asyncio.timeout(20 * SLOWDOWN), page.get("/v1/lab/stream") as stream:
        updates = changes(stream)
        await anext(updates)
        plant_secrets(lab)
        while run is None or fault is None:
            _, change = await anext(updates)
            assert markers_in(msgspec.json.encode(change)) == set()
            if isinstance(change, Run) and change.title:
                run = change
            elif isinstance(change, Fault) and change.does:
                fault = change
        assert (run.title, fault.does) == (f"With {PLACEHOLDER}", f"fails /hook/{PLACEHOLDER}")
        # The page looks a check up by the name that the judge gives it.
        assert f"errorRate of GET /?access_token={PLACEHOLDER}~2 during before" in run.meanings

        served = set()
        for route in build_pages(lab.services, lab.store, lambda: None, None).router.routes():
            assert route.resource is not None
            path = route.resource.canonical.replace("{namespace}", "lab").replace("{name}", "run")
            if route.method != "GET" or "{" in path or path.startswith(("/v1/lab/stream", "/v1/course")):
                continue
            async with page.get(path) as response:
                assert markers_in(await response.read()) == set(), path
                if response.ok:
                    served.add(path)
        assert {"/runs", "/v1/lab", "/metrics", "/v1/namespaces/lab/scenarios/run/live"} <= served

        # A fault briefly outlives its Scenario.
        lab.cache.drop(scenario("run", "one", "Fault"))
        while not isinstance(change, Gone):
            _, change = await anext(updates)
        async with page.get("/v1/lab") as response:
            assert markers_in(await response.read()) == set()
