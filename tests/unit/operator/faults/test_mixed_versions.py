"""No fault or run begins with an agent of another version, and all go on by themselves after the rollout."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from faultlab import __version__
from faultlab.contract.load import OTHER_VERSION
from faultlab_chaos.agent.server import Agent
from faultlab_chaos.contract.signing import Verifier
from faultlab_chaos.contract.version import VERSION, VERSION_HEADER
from faultlab_operator.core import Cache
from faultlab_operator.faults import agents as agents_module
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.reconciler import SELECT_WINDOW_S
from faultlab_operator.http.guard import add_headers
from faultlab_operator.kube.resources import AGENT_APP, APP_NAME
from faultlab_operator.loads.status import describe_image_problem
from faultlab_operator.scenario.reconciler import ScenarioReconciler

from tests.support.fake_clocks import ManualClock
from tests.support.platforms import needs_linux
from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import MINORITY, driven
from tests.unit.operator.faults.fakes import make_lab
from tests.unit.operator.scenario.surroundings import Lab, events_of

BOTH_NODES = {"node-0", "node-1"}


@pytest.fixture
async def agents() -> AsyncIterator[Agents]:
    """A client that knows one agent, which is on the node `here` and at the loopback address."""
    cache = Cache()
    metadata = {"name": "agent", "namespace": "system", "labels": {APP_NAME: AGENT_APP}}
    cache.put(
        {"kind": "Pod", "metadata": metadata, "spec": {"nodeName": "here"}, "status": {"podIP": "127.0.0.1"}}
    )
    async with aiohttp.ClientSession() as http:
        yield Agents(cache, http, "system", Mock(value="key", renew=AsyncMock(return_value=False)))


def test_the_agents_copy_of_the_version_is_current() -> None:
    assert __version__ == VERSION, "run `make generate`"


async def test_the_operator_reports_its_version() -> None:
    response = web.Response()
    await add_headers(Mock(), response)
    assert response.headers[VERSION_HEADER] == VERSION


@needs_linux
async def test_neither_this_versions_agent_nor_an_absent_one_is_a_mismatch(
    agents: Agents, monkeypatch: pytest.MonkeyPatch
) -> None:
    app = Agent(Mock(), Verifier(lambda: b"key", "here"), AsyncMock()).build_app()
    app.cleanup_ctx.clear()  # Its start would examine this machine.
    async with TestServer(app) as server:
        monkeypatch.setattr(agents_module, "AGENT_PORT", server.port)
        assert await agents.find_version_mismatch(["here", "without-agent"]) == ""
    assert await agents.find_version_mismatch(["here"]) == ""


@pytest.mark.parametrize(("headers", "named"), [({VERSION_HEADER: "9.9.9"}, "9.9.9"), ({}, "too old")])
async def test_another_version_is_named_also_where_it_refuses_the_signature(
    agents: Agents, monkeypatch: pytest.MonkeyPatch, headers: dict[str, str], named: str
) -> None:
    async def answer(request: web.Request) -> web.Response:
        return web.Response(status=200 if request.path == "/healthz" else 401, headers=headers)

    app = web.Application()
    app.router.add_get("/{path:.*}", answer)
    async with TestServer(app) as server:
        monkeypatch.setattr(agents_module, "AGENT_PORT", server.port)
        mismatch = await agents.find_version_mismatch(["absent", "here"])
        with pytest.raises(AgentError) as refusal:
            await agents.fetch_active_injections("here")
    assert_mentions(mismatch, "node here", named, VERSION, "rollout status")
    assert str(refusal.value) == mismatch


async def test_a_fault_waits_for_the_end_of_the_rollout_however_long_that_takes(
    loop_clock: ManualClock,
) -> None:
    lab = make_lab(loop_clock)
    lab.agents.outdated = {"node-1"}
    key = await lab.partition(topology=MINORITY)
    async with driven(lab, key):
        await asyncio.sleep(1)
        assert lab.conditions(key)["Selected"] == "Unknown"
        loop_clock.elapsed_s += SELECT_WINDOW_S
        await until(lambda: lab.conditions(key)["Selected"] == "False")
        assert_mentions(lab.message(key, "Selected"), "node-1", "another version")
        assert not lab.agents.puts
        lab.agents.outdated = set()
        await until(lambda: lab.status(key).get("observedAt"))


@pytest.mark.slow
async def test_an_active_fault_is_held_and_healed_by_agents_of_another_version(
    loop_clock: ManualClock,
) -> None:
    lab = make_lab(loop_clock)
    key = await lab.partition(topology=MINORITY, duration="4s")
    async with driven(lab, key):
        await until(lambda: lab.status(key).get("observedAt"))
        lab.agents.outdated = BOTH_NODES
        await until(lambda: lab.status(key).get("healVerifiedAt"))
    assert lab.conditions(key).get("Interrupted") != "True"
    assert not any(lab.agents.held.values())


@pytest.mark.parametrize("words", [f"{OTHER_VERSION} 9.9.9", "Object contains unknown field `version`"])
def test_a_loads_own_image_of_another_version_is_a_bad_image(words: str) -> None:
    def describe(log: str) -> str:
        load = Mock(spec=["spec"])
        load.spec.client.image = "mine:1"
        container = {"state": {"terminated": {"exitCode": 2, "message": log}}}
        return describe_image_problem(load, {"status": {"containerStatuses": [container]}})

    assert_mentions(describe(f"faultlab-load: /load.json: {words}"), "mine:1", words, "FROM", VERSION)
    assert describe(f"ValidationError: {words}") == ""


@pytest.mark.slow
async def test_a_run_waits_before_its_first_phase_and_says_why_once(tmp_path: Path) -> None:
    lab = Lab(tmp_path)
    agents = Mock(find_version_mismatch=AsyncMock(return_value="node-1 has another version"))
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store, agents)
    for _ in range(2):
        assert await reconciler.reconcile(key)
    status = lab.status(key)
    assert not status.get("phases"), "the timeout must not begin"
    assert "node-1 has another version" in [condition["message"] for condition in status["conditions"]]
    assert ["node-1" in event.message for event in events_of(lab)] == [True]

    agents.find_version_mismatch.return_value = ""
    await reconciler.reconcile(key)
    assert lab.status(key)["phase"] == "Pending"
    agents.find_version_mismatch.return_value = "node-1 has another version"
    await reconciler.reconcile(key)
    assert lab.status(key)["phase"] == "Deploy", "a run that has begun goes on"
    await reconciler.close()
