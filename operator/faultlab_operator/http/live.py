"""Builds a run's live view from state that the operator already has."""

import os
from pathlib import Path

from faultlab.contract.load import LoadStatus
from faultlab.contract.run import CutEdge, LiveView, MemberView, PhaseRecord, RunEvent
from faultlab_operator.common.times import parse_time
from faultlab_operator.faults.state import is_wanted, parse_fault
from faultlab_operator.runs.reading import decode_event
from faultlab_operator.runs.record import EVENTS_FILE
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario.collection.external_histories import get_writer_statuses
from faultlab_operator.scenario.collection.status_merge import merge_statuses
from faultlab_operator.scenario.manifests import (
    get_all_systems,
    get_load_name,
    list_fault_keys,
    list_history_writers,
    loads_a_service,
)
from faultlab_operator.scenario.phases import estimate_duration_ms
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services

MAX_EVENTS = 500
"""The limit per response; the next request continues from there."""

MAX_TAILS = 8
"""How many runs' events are cached for followers. The least recently used is evicted."""


class LiveViews:
    """Makes live views; remembers how far it read each run's events."""

    def __init__(self, services: Services, store: RunStore) -> None:
        self._services = services
        self._store = store
        self._tails: dict[Path, _EventTail] = {}

    def build_view(self, namespace: str, name: str, after: int) -> LiveView | None:
        """Returns a snapshot of a scenario's run: its phase, members, cut links, load, events and verdict.

        Only events with an id greater than `after` are included. Returns None if the scenario does not exist.
        """
        obj = self._services.cache.get("Scenario", namespace, name)
        if obj is None:
            return None
        scenario = Scenario.parse(obj)
        status = scenario.status
        stored = self._store.find(namespace, name, scenario.metadata.uid)
        return LiveView(
            name=name,
            namespace=namespace,
            phase=status.phase or "Pending",
            phases=tuple(
                PhaseRecord(phase.name, phase.started_at, phase.ended_at) for phase in status.phases
            ),
            elapsed_ms=self._elapsed_ms(scenario),
            expected_ms=estimate_duration_ms(scenario.spec),
            members=self._list_members(scenario),
            cut_edges=self._list_cut_edges(scenario),
            load=self._get_load_status(scenario),
            events=() if stored is None else self._get_tail(stored.path).read_after(after),
            verdict=status.verdict,
            reasons=tuple(status.reasons),
            artifacts=() if stored is None else tuple(stored.summary.files),
            of_requests=loads_a_service(scenario, self._services.cache),
        )

    def _get_load_status(self, scenario: Scenario) -> LoadStatus | None:
        """Returns the load's status, or without a load the merged status of the pods that write histories."""
        namespace = scenario.metadata.namespace
        hub = self._services.loads
        if scenario.spec.load is None:
            return merge_statuses(
                get_writer_statuses(hub, namespace, list_history_writers(scenario, self._services.cache))
            )
        return hub.get_status(namespace, get_load_name(scenario))

    def _elapsed_ms(self, scenario: Scenario) -> int:
        """Returns the time from the run's start until its end or now; 0 if it has not started."""
        if scenario.status.started_at is None:
            return 0
        ended = scenario.status.ended_at
        until = parse_time(ended) if ended is not None else self._services.clock.now()
        return int((until - parse_time(scenario.status.started_at)).total_seconds() * 1000)

    def _list_members(self, scenario: Scenario) -> tuple[MemberView, ...]:
        """Returns the latest views of the members of all the scenario's systems, by system and name."""
        hub = self._services.members
        members: list[MemberView] = []
        for system in get_all_systems(scenario):
            members += [view for _, view in sorted(hub.get_views(system).items())]
        return tuple(members)

    def _list_cut_edges(self, scenario: Scenario) -> tuple[CutEdge, ...]:
        """Returns the one-way network links between pods that the scenario's faults currently cut."""
        now = self._services.clock.now()
        cut: list[CutEdge] = []
        for key in list_fault_keys(scenario):
            obj = self._services.cache.get(*key)
            fault = None if obj is None else parse_fault(obj)
            if fault is not None and fault.status.injected_at and is_wanted(fault, now):
                cut += () if fault.status.lifted else fault.status.severed
        return tuple(cut)

    def _get_tail(self, directory: Path) -> _EventTail:
        """Returns the reader of a run's event file, creating it if needed.

        Keeps the last `MAX_TAILS` used.
        """
        tail = self._tails.pop(directory, None) or _EventTail(directory / EVENTS_FILE)
        self._tails[directory] = tail
        while len(self._tails) > MAX_TAILS:
            del self._tails[next(iter(self._tails))]
        return tail


class _EventTail:
    """Reads a run's event file incrementally, as it grows."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._inode: int | None = None
        self._offset = 0
        self._events: list[RunEvent] = []

    def read_after(self, event_id: int) -> tuple[RunEvent, ...]:
        """Reads the file's new events, and returns the first MAX_EVENTS with a greater id, oldest first."""
        self._read_new_events()
        later = [event for event in self._events if event.id > event_id]
        return tuple(sorted(later, key=lambda event: event.id)[:MAX_EVENTS])

    def _read_new_events(self) -> None:
        """Adds the file's new complete lines to the events, except checkpoints.

        Starts over if the file was replaced.
        """
        try:
            with self._path.open("rb") as lines:
                inode = os.fstat(lines.fileno()).st_ino
                if inode != self._inode:
                    self._inode = inode
                    self._offset = 0
                    self._events = []
                lines.seek(self._offset)
                chunk = lines.read()
        except FileNotFoundError:
            return
        complete_bytes = chunk.rfind(b"\n") + 1
        self._offset += complete_bytes
        for line in chunk[:complete_bytes].splitlines():
            event = decode_event(line)
            if event.weight != "checkpoint":
                self._events.append(event)
