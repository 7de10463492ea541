"""An agent that gets little CPU time delays new faults, but does not lose them."""

import asyncio
from datetime import timedelta
from types import SimpleNamespace

import pytest

from faultlab_chaos.contract.signing import Response
from faultlab_chaos.contract.wire import InjectionsStatus, PartitionInjection, WantedInjections
from faultlab_operator.core import Cache
from faultlab_operator.faults import agents as agents_module
from faultlab_operator.faults.agents import REQUEST_TIMEOUT_S, Agents
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.leases import Leases
from faultlab_operator.faults.reconciler import INJECT_WINDOW_S

from tests.support.fake_clocks import ManualClock
from tests.support.polling import MAX_WAIT_S

FAULTS = tuple(PartitionInjection(f"lab/cut/{number}", 3000, ()) for number in range(20))


class TimedAgent:
    """Takes `start_s` of the test's clock for each new fault."""

    def __init__(self, clock, start_s):
        self.clock = clock
        self.start_s = start_s
        self.request_sizes = [0]

    async def fetch_active_injections(self, _node):
        return InjectionsStatus(())

    async def put(self, _node, wanted):
        self.clock.elapsed_s += self.start_s * (len(wanted.injections) - self.request_sizes[-1])
        self.request_sizes.append(len(wanted.injections))
        return InjectionsStatus(())


@pytest.mark.parametrize(("start_s", "request_sizes"), [(0.01, {0, 1, 20}), (1.0, set(range(21)))])
async def test_only_a_slow_agent_gets_new_faults_one_at_a_time(start_s, request_sizes):
    clock = ManualClock(100.0)
    agent = TimedAgent(clock, start_s)
    wanted = {"node": FAULTS[:1]}
    leases = Leases(agent, clock, lambda: wanted)
    try:
        async with asyncio.timeout(MAX_WAIT_S):
            leases.sync()
            lease = leases.get_node("node")
            await lease.next_response
            wanted["node"], selected_at = FAULTS, clock.now()
            leases.sync()
            while not lease.is_settled:
                await lease.next_response
                stalled_for = clock.now() - leases.last_progress_at(FAULTS[-1].id, selected_at)
                assert stalled_for < timedelta(seconds=INJECT_WINDOW_S)
    finally:
        await leases.close()
    assert set(agent.request_sizes) == request_sizes
    assert not lease.lapsed


async def test_requests_wait_longer_until_the_agent_is_quick_again(monkeypatch):
    clock = ManualClock()
    latencies_s = iter([2.0, 2.0, 0.1, 0.1])
    timeouts_s = []

    async def send(_method, _node, _path, _body, _key, timeout_s):
        latency_s = next(latencies_s)
        timeouts_s.append(timeout_s)
        clock.elapsed_s += min(latency_s, timeout_s)
        if latency_s > timeout_s:
            raise AgentError("no answer", unsure=True)
        return Response(200, b'{"injections": []}')

    agents = Agents(Cache(), None, "lab", SimpleNamespace(value="key"))
    monkeypatch.setattr(agents, "_send", send)
    monkeypatch.setattr(agents_module, "time", clock)
    with pytest.raises(AgentError):
        await agents.fetch_active_injections("node")
    await agents.fetch_active_injections("node")
    await agents.put("node", WantedInjections("owner", ()))
    await agents.fetch_active_injections("node")
    assert timeouts_s[-1] == REQUEST_TIMEOUT_S
