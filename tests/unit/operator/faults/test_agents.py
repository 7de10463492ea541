"""Which agent the operator asks, and what it concludes from a request that fails."""

from typing import Any
from unittest.mock import AsyncMock, MagicMock, Mock

import aiohttp
import pytest

from faultlab_chaos.contract.wire import PodRef, ProbeDatagram, WantedInjections
from faultlab_operator.core import Cache
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError


def add_agent(cache: Cache, name: str, address: str, **metadata: Any) -> None:
    metadata |= {"name": name, "namespace": "lab", "labels": {"app.kubernetes.io/name": "faultlab-agent"}}
    cache.put(
        {"kind": "Pod", "metadata": metadata, "spec": {"nodeName": "node"}, "status": {"podIP": address}}
    )


def make_agents(status: int = 200, body: bytes = b"", error: Exception | None = None) -> Agents:
    """Returns a client whose fake HTTP session gives this response, or raises `error`."""
    cache = Cache()
    add_agent(cache, "agent", "192.0.2.1")
    request = MagicMock(side_effect=error)
    request.return_value.__aenter__.return_value = Mock(
        status=status, headers={}, read=AsyncMock(return_value=body)
    )
    return Agents(cache, Mock(request=request), "lab", Mock(value="key"))


def test_a_terminating_agent_is_used_until_its_successor_has_an_address() -> None:
    cache = Cache()
    agents = Agents(cache, Mock(), "lab", Mock())
    add_agent(cache, "first", "192.0.2.1", deletionTimestamp="soon")
    add_agent(cache, "second", "")
    assert agents.get_address("node") == "192.0.2.1"
    add_agent(cache, "second", "192.0.2.2")
    assert agents.get_address("node") == "192.0.2.2"


@pytest.mark.parametrize(
    ("error", "unsure"),
    [
        (TimeoutError(), True),
        (aiohttp.ServerDisconnectedError(), True),
        (aiohttp.ClientConnectorError(Mock(), ConnectionRefusedError()), False),
    ],
)
async def test_an_unanswered_injection_may_be_active_unless_no_connection_was_made(
    error: Exception, unsure: bool
) -> None:
    with pytest.raises(AgentError) as raised:
        await make_agents(error=error).put("node", WantedInjections("lab", ()))
    assert raised.value.unsure == unsure


@pytest.mark.parametrize(("status", "body"), [(500, b'{"injections": []}'), (200, b"<html>")])
async def test_a_bad_response_is_not_taken_for_a_node_without_faults(status: int, body: bytes) -> None:
    with pytest.raises(AgentError):
        await make_agents(status, body).fetch_active_injections("node")


async def test_a_probe_that_was_not_sent_does_not_pass_for_a_dropped_one() -> None:
    probe = ProbeDatagram(PodRef("lab", "demo-0", ""), "192.0.2.9", 9, "nonce")
    with pytest.raises(AgentError, match=r"demo-0.*no route"):
        await make_agents(body=b'{"errors": {"nonce": "no route"}}').send_probes("node", (probe,))
