"""Renews the leases of all faults: each agent gets its desired injections every second, or they expire.

A node's desired injections are computed afresh from the resources each time (`wanted`) and never remembered,
so a restarted operator or a deleted fault needs no special case. Each node has its own task, so an agent that
does not respond delays no other.

A fault is all or nothing: if its lease ran out on one node, it is withheld from the others until that node's
agent is back. A partial cut would not be the requested topology.

A slow agent gets new faults one at a time. Starting many in one request can take longer than a lease. The
first faults would then expire before the response, and every retry would have to start them all again.

Invariants: a request has all wanted injections that were sent before (the agent undoes any that is missing),
and a renewal never waits for a check, a status write or another node.
"""

import asyncio
import contextlib
import logging
import math
import time
from collections.abc import Callable, Collection, Mapping
from datetime import datetime, timedelta

from faultlab_chaos.contract.wire import AnyInjection, InjectionsStatus, WantedInjections
from faultlab_operator.core.clock import Clock
from faultlab_operator.faults.agents import REQUEST_TIMEOUT_S, SLOW_REQUEST_S, Agents
from faultlab_operator.faults.contract import LEASE_MS
from faultlab_operator.faults.errors import AgentError

log = logging.getLogger(__name__)

OWNER = "faultlab-operator"
LEASE_S = LEASE_MS / 1000
RENEW_EVERY_S = 1.0
SYNC_EVERY_S = 0.5
RETRY_EVERY_S = 0.25
"""The renewal interval while an injection failed on some pod: a container that has just started is found a
bit later.
"""
RECONNECT_EVERY_S = 0.1
"""The retry interval after an error. A restarted agent has to be reached within what is left of the lease."""
_CHEAP_SYNC_S = 0.005
_REST_FACTOR = 5
"""After a sync that took more CPU than `_CHEAP_SYNC_S`, `sync_soon` waits this many times as long."""
REQUEST_VALID_MS = int(REQUEST_TIMEOUT_S * 1000)
"""An agent refuses a request that has waited longer, because the operator may have given up on it."""

InjectionsByNode = Mapping[str, tuple[AnyInjection, ...]]
"""The injections that should be active now, by node."""


def make_run_owner(scenario_uid: str) -> str:
    """Returns the owner name for the injections that a run maintains beside its faults."""
    return f"{OWNER}/{scenario_uid}"


class NodeLease:
    """Keeps sending one agent its desired injections, until it confirms that none is left."""

    def __init__(self, node: str, agents: Agents, clock: Clock) -> None:
        self.node = node
        self.wanted: tuple[AnyInjection, ...] = ()
        self.requested: tuple[AnyInjection, ...] = ()
        """The desired injections, except those of withheld faults."""
        self.confirmed: tuple[AnyInjection, ...] | None = None
        """The injections that the agent last confirmed; None before its first response."""
        self.error: str = ""
        """Why the last request failed; empty when it did not."""
        self.applied: dict[tuple[str, str], str] = {}
        """Why the agent could not apply each (fault id, pod name). The reason is empty if it could."""
        self.refused: Mapping[str, str] = {}
        """Why the agent refused faults of the last request, by id. They count as overdue at once."""
        self.found: frozenset[str] | None = None
        """The ids of our faults that were active on the node when this operator first contacted its agent."""
        self.lapsed: set[str] = set()
        """Faults whose lease may have run out before it was renewed, or before they were to end."""
        self.first_sent: dict[str, datetime] = {}
        """When each fault was first sent in a request that may have reached the agent."""
        self._lease_ends: dict[str, float] = {}
        """When each requested fault's lease ends.

        For an unconfirmed fault, that is one lease after it was requested.
        """
        self._uncertain: frozenset[str] = frozenset()
        """Faults that an unanswered request may have changed since the last confirmation."""
        self._free_at = 0.0
        self._is_slow = False
        """Whether the latest renewal took longer than `SLOW_REQUEST_S`."""
        self._agents_clock: tuple[int, float] | None = None
        """A reading of the agent's clock, with our monotonic time of that reading.

        None if it must be read again.
        """
        self._agents = agents
        self._clock = clock
        self._wake = asyncio.Event()
        self.next_response: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """Completes with the next response or failure, and is then replaced by a new future."""

    def set_wanted(self, wanted: tuple[AnyInjection, ...], withheld: Collection[str] = frozenset()) -> None:
        """Sets the node's desired injections, and sends them at once if they have changed.

        The injections of the faults in `withheld` are left out of the requests.
        """
        requested = tuple(injection for injection in wanted if injection.id not in withheld)
        self.wanted = wanted
        if requested != self.requested:
            self.requested = requested
            known = self._lease_ends
            due = self._clock.monotonic() + LEASE_S
            self._lease_ends = {injection.id: known.get(injection.id, due) for injection in requested}
            self.lapsed |= {
                gone for gone in known.keys() - self._lease_ends.keys() if known[gone] < due - LEASE_S
            }
            self._wake.set()

    @property
    def is_settled(self) -> bool:
        """Whether the agent has confirmed exactly the requested injections."""
        return self.confirmed == self.requested

    def has_settled(self, fault: str) -> bool:
        """Returns whether the agent has confirmed the fault as requested, or its absence if it is not.

        Other faults do not count: while they come and go, the node as a whole may never be settled.
        """
        if self.confirmed is None or fault in self._uncertain:
            return False
        return _filter_by_fault(self.confirmed, fault) == _filter_by_fault(self.requested, fault)

    def describe_refusal(self, fault: str) -> str:
        """Returns why the agent refuses the fault, or an empty string if it does not."""
        reason = self.refused.get(fault)
        return f"the agent of node {self.node} refuses it: {reason}" if reason else ""

    def free_at(self) -> float:
        """Returns the monotonic time after which every lease sent to the agent has expired."""
        return self._free_at

    def is_overdue(self, fault: str) -> bool:
        """Returns whether the fault is requested but its lease has expired without a renewal."""
        return self._lease_ends.get(fault, math.inf) < self._clock.monotonic()

    def confirmed_until(self, fault: str) -> float | None:
        """Returns the monotonic time until which the agent has confirmed the fault's lease, or None."""
        is_confirmed = any(injection.id == fault for injection in self.confirmed or ())
        return self._lease_ends.get(fault) if is_confirmed and fault not in self.refused else None

    async def run(self) -> None:
        """Renews the node's leases until cancelled.

        If nothing is wanted on the node, it stops sending once the agent has confirmed that or, if the agent
        is gone, once every lease there has ended.
        """
        while True:
            self._wake.clear()
            started = self._clock.monotonic()
            await self._renew()
            self._is_slow = self._clock.monotonic() - started > SLOW_REQUEST_S
            pause = RETRY_EVERY_S if any(self.applied.values()) else RENEW_EVERY_S
            if self.error:
                pause = RECONNECT_EVERY_S
            elif not self.is_settled:
                pause = 0.0
            pause -= self._clock.monotonic() - started
            idle = not self.wanted and (self.is_settled or self._clock.monotonic() >= self.free_at())
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(None if idle else max(0.0, pause)):
                    await self._wake.wait()

    def _select_injections(self) -> tuple[AnyInjection, ...]:
        """Returns the injections for the next request: all requested ones, unless the agent is slow.

        A slow agent gets at most one new fault per request, and none after an error.
        """
        # Until the first confirmation, a fault that seems new may be active for the previous operator.
        if not self._is_slow or self.confirmed is None:
            return self.requested
        queued = [fault for fault in self._lease_ends if fault not in self.first_sent]
        if queued and not self.error:
            queued.remove(min(queued, key=lambda fault: self._lease_ends[fault]))
        return tuple(injection for injection in self.requested if injection.id not in queued)

    async def _renew(self) -> None:
        """Sends the node's injections to its agent, and wakes those who wait for the response.

        Success extends the leases and records lapses and problems. An AgentError is stored in `error`, and
        not raised.
        """
        wanted = self._select_injections()
        uncertain_before = self._uncertain
        self._uncertain |= _find_changed_faults(self.confirmed or (), wanted)
        try:
            status, sent_at = await self._send(wanted)
        except AgentError as error:
            if str(error) != self.error:
                log.warning("%s", error)
            self.error = str(error)
            self._agents_clock = None
            if not error.unsure:
                self._uncertain = uncertain_before
        else:
            self._uncertain = frozenset()
            self._note_lapses(wanted)
            self.error = ""
            self.confirmed = wanted
            self._free_at = self._estimate_answer_time(sent_at) + LEASE_S
            self._lease_ends |= {
                injection.id: sent_at + LEASE_S for injection in wanted if injection.id in self._lease_ends
            }
            self._lease_ends |= dict.fromkeys(status.refused.keys() & self._lease_ends.keys(), -math.inf)
            self.refused = status.refused
            self.applied = _collect_problems(status)
        completed = self.next_response
        self.next_response = asyncio.get_running_loop().create_future()
        completed.set_result(None)

    async def _send(self, wanted: tuple[AnyInjection, ...]) -> tuple[InjectionsStatus, float]:
        """Sends the injections, and returns the response and the earliest time at which they can have
        arrived.

        After an error it first reads the agent's clock: a request without an expiry time could be carried out
        when nobody counts on it any more. Raises AgentError.
        """
        if self._agents_clock is None:
            asked_at = self._clock.monotonic()
            active = await self._agents.fetch_active_injections(self.node)
            self._agents_clock = (active.clock_ms, self._estimate_answer_time(asked_at))
            if self.found is None:
                self.found = _find_active_ids(active)
        clock_ms, asked_at = self._agents_clock
        sent_at = self._clock.monotonic()
        valid_until_ms = clock_ms + int((sent_at - asked_at) * 1000) + REQUEST_VALID_MS
        sent_before = self.first_sent
        self.first_sent = {injection.id: self._clock.now() for injection in wanted} | sent_before
        try:
            status = await self._agents.put(self.node, WantedInjections(OWNER, wanted, valid_until_ms))
        except AgentError as error:
            if error.unsure and wanted:
                self._free_at = sent_at + REQUEST_TIMEOUT_S + LEASE_S
            elif not error.unsure:
                self.first_sent = sent_before
            raise
        self._agents_clock = (status.clock_ms, self._estimate_answer_time(sent_at))
        return status, sent_at

    def _estimate_answer_time(self, sent_at: float) -> float:
        """Returns the earliest time at which the agent wrote the answer that has just arrived."""
        return max(sent_at, self._clock.monotonic() - REQUEST_TIMEOUT_S)

    def _note_lapses(self, wanted: tuple[AnyInjection, ...]) -> None:
        """Adds to `lapsed` each wanted fault that was confirmed before and whose lease has since expired."""
        before = {injection.id for injection in self.confirmed or ()} - self.refused.keys()
        self.lapsed |= {
            injection.id for injection in wanted if injection.id in before and self.is_overdue(injection.id)
        }


class Leases:
    """The leases of all nodes. Each node gets a task that renews its leases until `close` is called."""

    def __init__(self, agents: Agents, clock: Clock, wanted: Callable[[], InjectionsByNode]) -> None:
        self._agents = agents
        self._clock = clock
        self._wanted = wanted
        self._started_at = clock.now()
        self._next_sync: asyncio.TimerHandle | None = None
        self._rests_until = 0.0
        self._nodes: dict[str, NodeLease] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}

    def sync(self) -> None:
        """Computes the wanted injections, passes them to each node's lease, and schedules the next sync while
        any is wanted. A fault that is overdue on one node is withheld from the others.
        """
        began = time.thread_time()
        wanted = self._wanted()
        cost_s = time.thread_time() - began
        self._rests_until = (
            time.monotonic() + min(cost_s * _REST_FACTOR, SYNC_EVERY_S) if cost_s > _CHEAP_SYNC_S else 0.0
        )
        if self._next_sync is not None:
            self._next_sync.cancel()
        if wanted:
            # Faults must end on time even while every reconcile waits for the API server.
            self._next_sync = asyncio.get_running_loop().call_later(SYNC_EVERY_S, self.sync)
        for node in wanted.keys() - self._nodes.keys():
            self.get_node(node)
        overdue_leases: dict[str, list[NodeLease]] = {}
        for injections in wanted.values():
            for injection in injections:
                overdue_leases[injection.id] = self.list_overdue(injection.id)
        for node, lease in self._nodes.items():
            withheld = {fault for fault, leases in overdue_leases.items() if leases and lease not in leases}
            lease.set_wanted(wanted.get(node, ()), withheld)

    def sync_soon(self) -> None:
        """Syncs now or, shortly after an expensive sync, a little later, so that a burst of changes shares
        one sync.
        """
        wait_s = self._rests_until - time.monotonic()
        if wait_s <= 0:
            self.sync()
            return
        if self._next_sync is not None:
            self._next_sync.cancel()
        self._next_sync = asyncio.get_running_loop().call_later(wait_s, self.sync)

    def get_node(self, name: str) -> NodeLease:
        """Returns the node's lease, starting it if needed.

        Its agent is contacted once even if nothing is wanted.
        """
        if name not in self._nodes:
            self._nodes[name] = NodeLease(name, self._agents, self._clock)
            self._tasks[name] = asyncio.create_task(self._nodes[name].run(), name=f"lease {name}")
        return self._nodes[name]

    def count(self) -> int:
        """Returns the number of faults that are wanted on any node."""
        fault_ids: set[str] = set()
        for lease in self._nodes.values():
            fault_ids.update(injection.id for injection in lease.wanted)
        return len(fault_ids)

    def list_nodes(self, fault_id: str) -> list[NodeLease]:
        """Returns the leases of the nodes on which the fault is wanted."""
        return [lease for lease in self._nodes.values() if _filter_by_fault(lease.wanted, fault_id)]

    async def settle(self, fault_id: str, nodes: list[NodeLease], timeout_s: float) -> list[NodeLease]:
        """Waits until these nodes have confirmed the fault's desired state, and returns those that are too
        late.
        """
        deadline = self._clock.monotonic() + timeout_s
        while True:
            waiting = [lease for lease in nodes if not lease.has_settled(fault_id)]
            remaining_s = deadline - self._clock.monotonic()
            if not waiting or remaining_s <= 0:
                return waiting
            responses = {lease.next_response for lease in waiting}
            await asyncio.wait(responses, timeout=remaining_s, return_when=asyncio.FIRST_COMPLETED)

    def get_first_send_times(self, fault_id: str, selected_at: datetime) -> dict[str, datetime]:
        """Returns, by node, the earliest time at which its agent can have learned of the fault."""
        inherited = selected_at < self._started_at  # The previous operator may have sent it.
        return {
            node: selected_at if inherited else lease.first_sent[fault_id]
            for node, lease in self._nodes.items()
            if fault_id in lease.first_sent
        }

    def last_progress_at(self, fault_id: str, selected_at: datetime) -> datetime:
        """Returns when a new fault was sent to the last of its agents, or last moved up in a node's queue."""
        times = [selected_at]
        for lease in self.list_nodes(fault_id):
            if fault_id in lease.first_sent:
                times.append(lease.first_sent[fault_id])
            elif lease.is_overdue(fault_id):
                times.extend(lease.first_sent.values())
        return max(times)

    def confirmed_until(self, fault_id: str) -> datetime | None:
        """Returns when the first of the fault's leases runs out, or None unless all its nodes have confirmed
        one.
        """
        ends = [lease.confirmed_until(fault_id) for lease in self.list_nodes(fault_id)]
        if not ends or None in ends:
            return None
        left_s = min(end for end in ends if end is not None) - self._clock.monotonic()
        return self._clock.now() + timedelta(seconds=left_s)

    def was_interrupted(self, fault_id: str) -> bool:
        """Returns whether the fault's lease has lapsed on some node since the last `clear_interruption`."""
        return any(fault_id in lease.lapsed for lease in self._nodes.values())

    def clear_interruption(self, fault_id: str) -> None:
        """Forgets the fault's lapses, once they have been recorded in its status."""
        for lease in self._nodes.values():
            lease.lapsed.discard(fault_id)

    def forget(self, known: Collection[str]) -> None:
        """Drops the state of all faults whose id is not in `known`."""
        for lease in self._nodes.values():
            lease.lapsed &= set(known)
            lease.first_sent = {fault: at for fault, at in lease.first_sent.items() if fault in known}

    def list_overdue(self, fault_id: str) -> list[NodeLease]:
        """Returns the nodes whose agents have not confirmed the fault for longer than its lease lasts."""
        return [lease for lease in self._nodes.values() if lease.is_overdue(fault_id)]

    async def close(self) -> None:
        """Cancels the next sync and all renewal tasks, and waits for them to end.

        Active faults end with their leases.
        """
        if self._next_sync is not None:
            self._next_sync.cancel()
        for task in self._tasks.values():
            task.cancel()
        await asyncio.gather(*self._tasks.values(), return_exceptions=True)


def _filter_by_fault(injections: tuple[AnyInjection, ...], fault: str) -> list[AnyInjection]:
    """Returns the injections that belong to the fault with this ID."""
    return [injection for injection in injections if injection.id == fault]


def _find_changed_faults(old: tuple[AnyInjection, ...], new: tuple[AnyInjection, ...]) -> set[str]:
    """Returns the IDs of the faults whose injections were added, removed or changed."""
    if old == new:
        return set()
    faults = {injection.id for injection in (*old, *new)}
    return {fault for fault in faults if _filter_by_fault(old, fault) != _filter_by_fault(new, fault)}


def _collect_problems(status: InjectionsStatus) -> dict[tuple[str, str], str]:
    """Returns the first problem of each (fault id, pod name), which is empty if all its injections are
    applied.
    """
    applied: dict[tuple[str, str], str] = {}
    for state in status.injections:
        if state.owner == OWNER:
            key = (state.id, state.pod.name)
            problem = "" if state.applied else state.message or "not applied"
            applied[key] = applied.get(key) or problem
    return applied


def _find_active_ids(status: InjectionsStatus) -> frozenset[str]:
    """Returns the ids of our faults that are applied on all their pods, with time left on their leases."""
    ids = {state.id for state in status.injections if state.owner == OWNER}
    gone = {
        state.id
        for state in status.injections
        if state.owner == OWNER and not (state.applied and state.lease_remaining_ms > 0)
    }
    return frozenset(ids - gone)
