"""An agent carries out a signed request once, and only the agent for which it was signed."""

from contextlib import AsyncExitStack
from unittest.mock import AsyncMock, Mock

import pytest
from aiohttp.test_utils import TestClient, TestServer

from faultlab_chaos.agent import server
from faultlab_chaos.contract.cpu import ReadCpu
from faultlab_chaos.contract.signing import CHALLENGE_HEADER, CHALLENGE_PERIOD_S, Response, Signer
from faultlab_chaos.contract.wire import InjectionsStatus, Problem
from faultlab_cli.witness.cluster import WitnessCluster
from faultlab_operator.faults.errors import AgentError

from tests.support.agents import KEY, NODE, make_verifier, send_signed
from tests.support.fake_clocks import ManualClock

PATH = "/v1/injections"
BODY = b'{"owner": "lab", "injections": []}'


@pytest.fixture
async def lab(monkeypatch):
    """Offers `start`, which returns a client of a new agent. All agents share the mock `put`."""
    manager = Mock()
    manager.read.return_value = manager.put.return_value = InjectionsStatus(())
    monkeypatch.setattr(server, "InjectionManager", lambda _: manager)
    monkeypatch.setattr(server, "capabilities", Mock())
    clock = ManualClock()
    async with AsyncExitStack() as stack:

        async def start(node=NODE):
            app = server.Agent(Mock(), make_verifier(node, clock.monotonic), AsyncMock()).build_app()
            return await stack.enter_async_context(TestClient(TestServer(app)))

        yield Mock(start=start, put=manager.put, clock=clock)


async def sign_unsent(agent):
    """Returns the headers of a PUT of `BODY` for `NODE`, with this agent's challenge."""
    challenge = (await agent.get("/healthz")).headers[CHALLENGE_HEADER]
    transmit = AsyncMock(return_value=Response(428, b"", challenge))
    await Signer().send(KEY, NODE, "PUT", PATH, BODY, transmit)
    return transmit.call_args.args[0]


async def test_a_request_lacks_the_key_and_is_carried_out_once(lab):
    agent = await lab.start()
    headers = await sign_unsent(agent)
    assert KEY not in str(headers)
    statuses = []
    for _ in range(3):
        statuses.append((await agent.put(PATH, data=BODY, headers=headers)).status)
        lab.clock.elapsed_s += CHALLENGE_PERIOD_S
    assert (statuses, lab.put.call_count) == ([200, 428, 428], 1)


@pytest.mark.parametrize(("periods", "status"), [(1, 200), (2, 428)])
async def test_a_request_that_was_held_back_expires(lab, periods, status):
    agent = await lab.start()
    headers = await sign_unsent(agent)
    lab.clock.elapsed_s += periods * CHALLENGE_PERIOD_S
    assert (await agent.put(PATH, data=BODY, headers=headers)).status == status


async def test_a_restarted_agent_refuses_old_requests_and_serves_the_same_caller(lab):
    old, new, signer = await lab.start(), await lab.start(), Signer()
    assert (await new.put(PATH, data=BODY, headers=await sign_unsent(old))).status == 428
    for agent in (old, new):
        assert (await send_signed(agent, "PUT", PATH, BODY, signer)).status == 200
    assert lab.put.call_count == 2


async def test_another_node_refuses_a_request_even_with_its_own_challenge(lab):
    other = await lab.start("other")
    assert (await other.put(PATH, data=BODY, headers=await sign_unsent(other))).status == 401


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [("GET", PATH, BODY), ("PUT", "/v1/leftovers", BODY), ("PUT", PATH, BODY.replace(b"lab", b"foe"))],
)
async def test_a_changed_request_is_refused(lab, method, path, body):
    agent = await lab.start()
    assert (await agent.request(method, path, data=body, headers=await sign_unsent(agent))).status == 401


async def test_witness_signs_its_requests_and_refuses_another_version(lab, monkeypatch):
    monkeypatch.setattr(server, "read_cpu", lambda *_: Problem("served"))
    agent = await lab.start()
    monkeypatch.setattr(WitnessCluster, "_key", KEY)
    monkeypatch.setattr(WitnessCluster, "_forward_to_agent", lambda *_: agent.port)
    with WitnessCluster(Mock(), "lab") as cluster:
        assert await cluster.post(NODE, "/v1/cpu", ReadCpu(()), Problem) == Problem("served")
        monkeypatch.setattr(server, "VERSION", "9.9.9")
        with pytest.raises(AgentError, match=r"9\.9\.9.*this command"):
            await cluster.post(NODE, "/v1/cpu", ReadCpu(()), Problem)


async def test_neither_the_key_itself_nor_garbage_is_accepted(lab):
    agent = await lab.start()
    for authorization in (f"Bearer {KEY}", "", "Faultlab ...", "Faultlab é.é"):
        assert (await agent.put(PATH, data=BODY, headers={"Authorization": authorization})).status == 401
