"""Keeps relays in front of the pods that a run's HTTP faults can choose, for as long as its load runs.

The baseline is then measured through the same relays as the fault, and the fault finds no older connections.
The relays change nothing until a fault gives them a rule, and they count the calls that it would match.
"""

import asyncio
import time
from collections import defaultdict
from typing import Final

from msgspec.structs import replace

from faultlab.contract.http_calls import CallReading, CallsRecord
from faultlab_chaos.contract.wire import AnyInjection, InjectionState, RelayReport
from faultlab_operator.faults.contract import RelayPlan, RunContext, TimelineFault
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.runs.record import RunRecord

INTERVAL_S: Final = 0.5
LEASE_MS: Final = 10_000
"""Longer than a fault's, so that a restart of the operator does not disturb the connections."""
MAX_WAIT_S: Final = 30.0
"""How long the load waits for the relays. Then it starts anyway, and the fault says what is wrong."""
MAX_READINGS: Final = 4000
"""The limit for each timeline entry. Beyond it, every second reading is dropped."""


class _Entry:
    """One fault of the timeline, and what its relays have reported."""

    def __init__(self, planned: TimelineFault) -> None:
        self.planned = planned
        self.calls = ""
        self.readings: list[CallReading] = []
        self.lost: set[str] = set()
        self.is_in_place = False
        self._reports: dict[int, RelayReport] = {}
        """The latest report of each series of injections."""
        self._series: dict[tuple[str, str], int] = {}
        """The latest series, by the pod's name and uid."""
        self._gaps = 0

    def add_reading(self, plan: RelayPlan, states: list[InjectionState]) -> None:
        """Appends a reading of the relays' total calls, gaps in coverage and broken connections, and updates
        `lost` and `is_in_place`. Call it only if all nodes have responded.

        At `MAX_READINGS`, first drops every second reading.
        """
        self.calls = self.calls or plan.calls
        bypassed_before = sum(report.bypassed_bytes for report in self._reports.values())
        for state in states:
            if state.relay is not None:
                self._reports[state.series] = state.relay
                earlier = self._series.setdefault((state.pod.name, state.pod.uid), state.series)
                if state.relay.lost or earlier != state.series:
                    self.lost.add(state.pod.name)
        # A pod that is left out for a while gets a new relay, and has not lost the old one.
        present = {(state.pod.name, state.pod.uid) for state in states}
        self._series = {pod: series for pod, series in self._series.items() if pod in present}

        reports = self._reports.values()
        is_covered = bool(states) and all(state.applied for state in states)
        self._gaps += not is_covered or sum(report.bypassed_bytes for report in reports) > bypassed_before
        calls = sum(report.matched for report in reports)
        broken = sum(report.ended_in_use + report.broken_connections for report in reports)
        if len(self.readings) >= MAX_READINGS:
            del self.readings[1::2]
        self.readings.append(CallReading(time.time_ns(), calls, self._gaps, broken))
        self.is_in_place = all(
            state.relay is not None and not (plan.ends_connections and state.relay.direct_connections)
            for state in states
        )


class RunRelays:
    """The `RunHook` that keeps the relays in place, for every kind with `FaultKind.relays`."""

    def __init__(self, context: RunContext) -> None:
        self._context = context
        self._entries = [_Entry(planned) for planned in context.faults if planned.kind.relays is not None]
        self._earlier_calls: tuple[CallsRecord, ...] = ()
        """What a previous operator process counted."""
        self._nodes: set[str] = set()
        """The nodes that may have a lease."""
        self._task: asyncio.Task[None] | None = None
        self._started_s = 0.0
        self._is_closed = False

    def restore(self, earlier: RunRecord) -> None:
        """Adopts the call counts of an earlier record of the run, which then take precedence."""
        self._earlier_calls = earlier.calls

    def start(self) -> None:
        """Starts renewing the relays in the background.

        Does nothing on later calls, once closed, or if no fault needs a relay.
        """
        if self._entries and self._task is None and not self._is_closed:
            self._started_s = self._context.clock.monotonic()
            self._task = asyncio.create_task(self._renew_forever())

    @property
    def blocks_load(self) -> bool:
        """Whether the load should wait, because a relay is starting or older connections are still open."""
        if self._task is None or all(entry.is_in_place for entry in self._entries):
            return False
        return self._context.clock.monotonic() < self._started_s + MAX_WAIT_S

    def add_to_record(self, record: RunRecord) -> RunRecord:
        """Returns the run's record with the call counts: the restored ones, or else the current ones."""
        return replace(record, calls=self._earlier_calls or self.to_records())

    def to_records(self) -> tuple[CallsRecord, ...]:
        """Returns a record of the relays' readings for each entry that counts calls."""
        return tuple(
            CallsRecord(entry.planned.entry, entry.calls, tuple(entry.readings), tuple(sorted(entry.lost)))
            for entry in self._entries
            if entry.calls
        )

    async def close(self, *, is_over: bool) -> None:
        """Stops renewing the relays.

        If the run `is_over`, they drain and end now. Otherwise the next operator may renew their leases.
        """
        self._is_closed = True
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)
        nodes = self._nodes
        self._nodes = set()
        if is_over:
            await asyncio.gather(*(self._context.put(node, []) for node in nodes))

    async def renew(self) -> None:
        """Plans the relays again, sends each node its injections, and adds a reading for each fault whose
        nodes have all responded.
        """
        plans = {entry: await self._plan(entry.planned) for entry in self._entries}
        injections: defaultdict[str, list[AnyInjection]] = defaultdict(list)
        for plan in plans.values():
            for node, injection in plan.injections.items():
                injections[node].append(injection)
        self._nodes |= injections.keys()
        nodes = sorted(self._nodes)
        responses = await asyncio.gather(*(self._context.put(node, injections[node]) for node in nodes))
        self._nodes = {node for node in nodes if injections[node]}
        silent = {node for node, response in zip(nodes, responses, strict=True) if response is None}
        states: list[InjectionState] = []
        for response in responses:
            states += response or ()
        for entry, plan in plans.items():
            # The relays report totals, so nothing is lost with a reading that is left out.
            if silent.isdisjoint(plan.injections):
                entry.add_reading(plan, [state for state in states if state.id == entry.planned.fault.id])

    async def _renew_forever(self) -> None:
        """Calls `renew` every `INTERVAL_S` seconds to keep the relays in place, until cancelled."""
        while True:
            await self.renew()
            await asyncio.sleep(INTERVAL_S)

    async def _plan(self, planned: TimelineFault) -> RelayPlan:
        """Plans a fault's relays, leaving out the nodes that cannot inject them.

        The plan is empty if the fault would be refused or must wait; the fault reports the reason later.
        """
        fault = planned.fault
        plan_relays = planned.kind.relays
        assert plan_relays is not None
        try:
            plan = plan_relays(fault, self._context.find_scope(fault), LEASE_MS)
        except NotYet, Refusal:
            return RelayPlan({}, "", ends_connections=False)
        possible = {
            node: relay
            for node, relay in plan.injections.items()
            if await self._context.can_inject(node, fault)
        }
        return plan._replace(injections=possible)
