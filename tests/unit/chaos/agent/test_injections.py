"""An injection that the agent cannot take is refused alone, and the others are renewed."""

from unittest.mock import AsyncMock, Mock

import msgspec
import pytest
from aiohttp.test_utils import TestClient, TestServer

from faultlab_chaos.agent import injections, server
from faultlab_chaos.contract.wire import (
    MAX_INJECTIONS_PER_OWNER,
    InjectionsStatus,
    InjectionState,
    PartitionInjection,
    PodRef,
)
from faultlab_chaos.errors import RequestRefused

from tests.support.agents import make_verifier, send_signed


class Injector:
    def __init__(self):
        self.states = []
        self.tidy = self.undo = self.close = Mock()

    def check(self, injection):
        if injection.id == "large":
            raise RequestRefused("too large")

    def apply(self, owner, wanted):
        if any(injection.id == "crashing" for injection in wanted):
            raise KeyError("a bug")
        self.states = [InjectionState(injection.id, owner, PodRef("", "", ""), True) for injection in wanted]
        return self.states

    def active(self):
        return self.states


@pytest.fixture
def injector(monkeypatch):
    made = Injector()
    monkeypatch.setattr(injections, "INJECTORS", {PartitionInjection: lambda _: made})
    monkeypatch.setattr(server, "capabilities", Mock())
    return made


def start_agent():
    return TestClient(TestServer(server.Agent(Mock(), make_verifier(), AsyncMock()).build_app()))


def cut(name, lease_ms=3000):
    return PartitionInjection(name, lease_ms, ())


async def put(agent, *wanted):
    """Returns the ids that were applied, and the refusals."""
    body = msgspec.json.encode({"owner": "lab", "injections": wanted})
    response = await send_signed(agent, "PUT", "/v1/injections", body)
    status = msgspec.json.decode(response.content, type=InjectionsStatus)
    return {state.id for state in status.injections}, status.refused


@pytest.mark.usefixtures("injector")
@pytest.mark.parametrize(
    ("bad", "reason"),
    [
        ([cut("large")], "too large"),
        ([cut("short", lease_ms=5)], "leaseMs"),
        ([cut("twice"), cut("twice")], "twice"),
        ([cut("crashing")], "a bug"),
        ([{"kind": "volcano", "id": "unknown", "leaseMs": 3000}], "volcano"),
    ],
)
async def test_a_bad_injection_is_refused_alone(bad, reason):
    async with start_agent() as agent:
        await put(agent, cut("good"))
        applied, refused = await put(agent, *bad, cut("good"))
    assert applied == {"good"}
    assert [reason in text for text in refused.values()] == [True]


@pytest.mark.usefixtures("injector")
async def test_the_newcomer_to_a_full_node_is_refused_also_by_the_next_agent_until_there_is_room():
    full = [cut(f"old-{number}") for number in range(MAX_INJECTIONS_PER_OWNER)]
    async with start_agent() as first, start_agent() as successor:
        in_force, _ = await put(first, *full)
        for agent in (first, successor):
            applied, refused = await put(agent, cut("new"), *full)
            assert (applied, list(refused)) == (in_force, ["new"])
        applied, refused = await put(successor, cut("new"), *full[1:])
    assert "new" in applied
    assert not refused
