"""What is sent to a node's agent, and until when an injection may be active there.

The tests control the clock.
"""

import asyncio

import pytest

from faultlab_chaos.contract.wire import (
    InjectionsStatus,
    InjectionState,
    PartitionInjection,
    PodRef,
    WantedInjections,
)
from faultlab_operator.faults import leases
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.leases import LEASE_S, Leases, NodeLease

from tests.support.fake_clocks import ManualClock
from tests.support.polling import MAX_WAIT_S

FAULT = PartitionInjection("lab/cut/1", 3000, ())


class OneAgent:
    """An agent whose clock shows something else than the operator's."""

    def __init__(self, clock: ManualClock, ahead_s: float) -> None:
        self.clock = clock
        self.ahead_s = ahead_s
        self.fails: AgentError | None = None
        self.sent: list[WantedInjections] = []
        self.states: tuple[InjectionState, ...] = ()

    async def fetch_active_injections(self, _node: str) -> InjectionsStatus:
        if self.fails:
            raise self.fails
        return InjectionsStatus((), self.clock_ms())

    async def put(self, _node: str, wanted: WantedInjections) -> InjectionsStatus:
        self.sent.append(wanted)
        if self.fails:
            raise self.fails
        return InjectionsStatus(self.states, self.clock_ms())

    def clock_ms(self) -> int:
        return int((self.clock.elapsed_s + self.ahead_s) * 1000)


@pytest.fixture
def clock() -> ManualClock:
    return ManualClock(100.0)


async def answered(lease: NodeLease) -> None:
    """Waits for the next answer or failure."""
    async with asyncio.timeout(MAX_WAIT_S):
        await lease.next_response


async def test_a_request_to_an_agent_is_valid_for_a_second_of_its_own_clock(clock: ManualClock) -> None:
    agent = OneAgent(clock, ahead_s=5000.0)
    lease = NodeLease("node-0", agent, clock)  # type: ignore[arg-type]
    lease.set_wanted((FAULT,))
    running = asyncio.create_task(lease.run())
    try:
        await answered(lease)
        assert agent.sent[-1].valid_until_ms == agent.clock_ms() + 1000
        agent.ahead_s = 1.0  # Another agent on another machine of this name: its answer counts from now on.
        agent.fails = AgentError("gone")
        lease.set_wanted(())
        await answered(lease)
        agent.fails = None
        clock.elapsed_s += 0.5
        lease.set_wanted((FAULT,))
        await answered(lease)
        assert agent.sent[-1].valid_until_ms == agent.clock_ms() + 1000
    finally:
        running.cancel()


@pytest.mark.parametrize(("unsure", "free_after_s"), [(True, 1.0 + LEASE_S), (False, 0.0)])
async def test_a_request_with_an_unknown_outcome_may_be_active_for_a_lease_after_its_deadline(
    clock: ManualClock, unsure: bool, free_after_s: float
) -> None:
    agent = OneAgent(clock, ahead_s=0.0)
    lease = NodeLease("node-0", agent, clock)  # type: ignore[arg-type]
    running = asyncio.create_task(lease.run())
    try:
        await answered(lease)
        clock.elapsed_s += LEASE_S
        agent.fails = AgentError("no answer", unsure=unsure)
        lease.set_wanted((FAULT,))
        await answered(lease)
        assert lease.free_at() - clock.elapsed_s == pytest.approx(free_after_s)
    finally:
        running.cancel()


@pytest.mark.slow
async def test_a_pod_that_could_not_be_hit_is_tried_again_long_before_the_next_renewal(
    clock: ManualClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(leases, "RENEW_EVERY_S", 60.0)
    agent = OneAgent(clock, ahead_s=0.0)
    pod = PodRef("lab", "demo-0", "just-started")
    agent.states = (
        InjectionState(FAULT.id, leases.OWNER, pod, applied=False, message="no such container"),
        InjectionState(FAULT.id, leases.OWNER, pod, applied=True),  # the one before it was killed
    )
    lease = NodeLease("node-0", agent, clock)  # type: ignore[arg-type]
    lease.set_wanted((FAULT,))
    running = asyncio.create_task(lease.run())
    try:
        await answered(lease)
        await answered(lease)
        assert len(agent.sent) == 2
    finally:
        running.cancel()


async def test_a_fault_that_is_dropped_after_its_lease_had_run_out_is_known_to_have_lapsed(
    clock: ManualClock,
) -> None:
    agent = OneAgent(clock, ahead_s=0.0)
    lease = NodeLease("node-0", agent, clock)  # type: ignore[arg-type]
    lease.set_wanted((FAULT,))
    running = asyncio.create_task(lease.run())
    try:
        await answered(lease)
        assert not lease.is_overdue(FAULT.id)
        agent.fails = AgentError("gone")
        clock.elapsed_s += LEASE_S + 0.1
        assert lease.is_overdue(FAULT.id)
        lease.set_wanted(())
        assert lease.lapsed == {FAULT.id}
    finally:
        running.cancel()


class TwoAgents:
    """Two nodes' agents behind one client."""

    def __init__(self, clock: ManualClock) -> None:
        self.of = {name: OneAgent(clock, ahead_s=0.0) for name in ("near", "far")}

    async def fetch_active_injections(self, node: str) -> InjectionsStatus:
        return await self.of[node].fetch_active_injections(node)

    async def put(self, node: str, wanted: WantedInjections) -> InjectionsStatus:
        return await self.of[node].put(node, wanted)

    def sent(self, node: str) -> list[str]:
        """Returns the ids of the faults in the last request to the node's agent."""
        return [injection.id for injection in self.of[node].sent[-1].injections]


@pytest.mark.slow
async def test_a_fault_that_one_node_lost_is_withheld_from_the_others_until_that_node_is_back(
    clock: ManualClock,
) -> None:
    other = PartitionInjection("lab/other/1", 3000, ())
    agents = TwoAgents(clock)
    wanted = {"near": (FAULT, other), "far": (FAULT,)}
    leases = Leases(agents, clock, lambda: wanted)  # type: ignore[arg-type]
    try:
        leases.sync()
        assert not await leases.settle(FAULT.id, leases.list_nodes(FAULT.id), 5)
        agents.of["far"].fails = AgentError("gone")
        clock.elapsed_s += LEASE_S - 0.1
        leases.sync()
        assert FAULT in leases.get_node("near").requested, "within the lease nothing is lost"
        await leases.get_node("near").next_response
        clock.elapsed_s += 0.2
        leases.sync()
        assert not await leases.settle(FAULT.id, [leases.get_node("near")], 5)
        assert agents.sent("near") == [other.id]
        clock.elapsed_s += 10 * LEASE_S
        leases.sync()
        assert [lease.node for lease in leases.list_overdue(FAULT.id)] == ["far"], (
            "what is withheld is not lost"
        )
        agents.of["far"].fails = None
        await leases.get_node("far").next_response
        assert agents.sent("far") == [FAULT.id]
        leases.sync()
        assert not await leases.settle(FAULT.id, leases.list_nodes(FAULT.id), 5)
        assert agents.sent("near") == [FAULT.id, other.id]
        assert leases.was_interrupted(FAULT.id)
    finally:
        await leases.close()


class BusyAgent(OneAgent):
    """Answers each request only when the test lets it."""

    def __init__(self, clock: ManualClock) -> None:
        super().__init__(clock, ahead_s=0.0)
        self.requests: asyncio.Queue[asyncio.Event] = asyncio.Queue()

    async def put(self, node: str, wanted: WantedInjections) -> InjectionsStatus:
        self.requests.put_nowait(may_answer := asyncio.Event())
        await may_answer.wait()
        return await super().put(node, wanted)

    async def answer(self, lease: NodeLease, meanwhile: tuple[PartitionInjection, ...]) -> None:
        may_answer = await asyncio.wait_for(self.requests.get(), MAX_WAIT_S)
        lease.set_wanted(meanwhile)
        may_answer.set()
        await answered(lease)


async def test_a_fault_is_confirmed_while_others_keep_changing(clock: ManualClock) -> None:
    first, second = (PartitionInjection(f"lab/{name}/1", 3000, ()) for name in ("first", "second"))
    agent = BusyAgent(clock)
    lease = NodeLease("node-0", agent, clock)  # type: ignore[arg-type]
    lease.set_wanted((FAULT,))
    running = asyncio.create_task(lease.run())
    try:
        await agent.answer(lease, meanwhile=(FAULT, first))
        assert (lease.has_settled(FAULT.id), lease.has_settled(first.id)) == (True, False)
        await agent.answer(lease, meanwhile=(first,))
        assert (lease.has_settled(FAULT.id), lease.has_settled(first.id)) == (False, True)
        await agent.answer(lease, meanwhile=(first, second))
        assert (lease.has_settled(FAULT.id), lease.is_settled) == (True, False)
    finally:
        running.cancel()


@pytest.mark.parametrize("unsure", [True, False])
async def test_a_fault_is_not_gone_while_an_unanswered_request_may_have_brought_it(
    clock: ManualClock, unsure: bool
) -> None:
    agent = BusyAgent(clock)
    lease = NodeLease("node-0", agent, clock)  # type: ignore[arg-type]
    running = asyncio.create_task(lease.run())
    try:
        await agent.answer(lease, meanwhile=(FAULT,))
        agent.fails = AgentError("no answer", unsure=unsure)
        await agent.answer(lease, meanwhile=())
        assert lease.has_settled(FAULT.id) is not unsure
    finally:
        running.cancel()
