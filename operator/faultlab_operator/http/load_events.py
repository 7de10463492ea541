"""Sends each load its system's faults and leaders, for the Faults tab of Locust's page.

A load's page is reached in several ways, and not all of them pass the operator. So the operator pushes events
to the load, and the page has one source. Each load gets only its own system's events.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Iterable
from typing import Final

import msgspec
from aiohttp import web

from faultlab.contract.load_timeline import LabUpdate
from faultlab.contract.web_ui import Change, Fault, Gone, Lab, Mark, Run, System
from faultlab_operator.core import Key
from faultlab_operator.core.keys import get_object_key
from faultlab_operator.errors import MemberUnreachable
from faultlab_operator.http.web_ui.journal import Journal
from faultlab_operator.loads.dashboards import list_dashboards
from faultlab_operator.replay.view_model import format_id
from faultlab_operator.services import Services

log = logging.getLogger(__name__)

BATCH_DELAY_S: Final = 0.1
"""The delay for batching changes."""
RETRY_DELAY_S: Final = 5.0
"""The delay before retrying a load that rejected an update."""
_decode = msgspec.json.Decoder(Change).decode


class LoadEventPublisher:
    """Pushes journal changes to the loads."""

    def __init__(self, services: Services, journal: Journal) -> None:
        self._services = services
        self._journal = journal
        self._next: dict[str, int] = {}
        """The first journal entry not yet sent, by the load's id in `_list_loads`."""
        self._not_before: dict[str, float] = {}

    async def run_in_background(self, _app: web.Application) -> AsyncIterator[None]:
        """Publishes changes in the background while the application runs. Registered with `cleanup_ctx`."""
        task = asyncio.create_task(self._run(), name="load events")
        yield
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)

    async def _run(self) -> None:
        """Publishes to the loads shortly after each change, until the journal is closed. Logs any error."""
        while not self._journal.closed:
            await self._journal.wait(self._journal.end)
            await asyncio.sleep(BATCH_DELAY_S)
            try:
                await self.publish()
            except Exception:
                log.exception("could not send events to the loads")

    async def publish(self) -> None:
        """Sends pending changes to every reachable load, and forgets the loads that are gone.

        A load is skipped for `RETRY_DELAY_S` after a failure.
        """
        services = self._services
        loads = self._list_loads()
        for gone in (self._next.keys() | self._not_before.keys()) - loads.keys():
            self._next.pop(gone, None)
            self._not_before.pop(gone, None)
        now = services.clock.monotonic()
        await asyncio.gather(
            *(
                self._send_changes(uid, name, system)
                for uid, (name, system) in loads.items()
                if services.loads.is_reachable(system.namespace, name)
                and self._not_before.get(uid, 0.0) <= now
            )
        )

    def _list_loads(self) -> dict[str, tuple[str, Key]]:
        """Returns (hub name, system) of each LoadTest and dashboard, by an id that no later load has."""
        cache = self._services.cache
        loads: dict[str, tuple[str, Key]] = {}
        for obj in cache.list("LoadTest"):
            key = get_object_key(obj)
            system = obj["spec"]["system"]
            # A load's new pod needs a full snapshot again.
            status = self._services.loads.get_status(key.namespace, key.name)
            uid = f"{obj['metadata'].get('uid')}/{status and status.started_at_monotonic_ns}"
            loads[uid] = key.name, Key(system["kind"], key.namespace, system["name"])
        for dashboard in list_dashboards(cache):
            status = self._services.loads.get_status(dashboard.system.namespace, dashboard.hub_name)
            if status is not None:
                # A dashboard that has restarted needs a full snapshot again.
                uid = f"{dashboard.pod['metadata'].get('uid')}/{status.started_at_monotonic_ns}"
                loads[uid] = dashboard.hub_name, dashboard.system
        return loads

    async def _send_changes(self, uid: str, name: str, system: Key) -> None:
        """Sends a load the journal's unsent changes that concern its system.

        If the load is unreachable, forgets its position in the journal and delays the next attempt.
        """
        system_id = format_id(system)
        changes, next_entry = self._read_changes(self._next.get(uid))
        relevant = [
            filtered for change in changes if (filtered := filter_for_system(system_id, change)) is not None
        ]
        page = next((change.page for change in relevant if isinstance(change, Lab)), "")
        try:
            if relevant:
                await self._services.loads.send_lab_events(
                    system.namespace, name, LabUpdate(tuple(relevant), page)
                )
        except MemberUnreachable as error:
            log.debug("%s", error)
            self._next.pop(uid, None)
            self._not_before[uid] = self._services.clock.monotonic() + RETRY_DELAY_S
        else:
            self._next[uid] = next_entry

    def _read_changes(self, first: int | None) -> tuple[Iterable[Change], int]:
        """Returns (the changes from entry `first` on, the next entry's number).

        If `first` is None or no longer retained, the only change is a full snapshot.
        """
        read = None if first is None else self._journal.read(first)
        if read is None:
            now_ms = int(self._services.clock.now().timestamp() * 1000)
            lab, next_entry = self._journal.encode_lab(now_ms)
            return [_decode(lab)], next_entry
        events, next_entry = read
        return [
            _decode(frame.partition(b"\ndata: ")[2]) for frame in events.split(b"\n\n") if frame
        ], next_entry


def filter_for_system(system: str, change: Change) -> Change | None:
    """Filters a change down to what concerns this system's loads; None if nothing does."""
    match change:
        case Lab():
            return msgspec.structs.replace(
                change,
                systems=tuple(state for state in change.systems if state.id == system),
                faults=tuple(kept for fault in change.faults if (kept := _filter_fault(system, fault))),
                runs=tuple(_drop_files(run) for run in change.runs if system in run.systems),
                loads=(),
                spreads=(),
                holds=(),
            )
        case System():
            return change if change.id == system else None
        case Fault():
            return _filter_fault(system, change)
        case Run():
            return _drop_files(change) if system in change.systems else None
        case Mark():
            return change if change.of == system else None
        case Gone():
            return change
    return None


def _filter_fault(system: str, fault: Fault) -> Fault | None:
    """Returns what the system's loads get of the fault; None if it cannot affect the system.

    A fault on machines may hit any pod, and another fault without a system any pod of its namespace. The load
    keeps it if it hits a member.
    """
    if fault.nodes and fault.system != system:
        # A load's page may be open to all, so it learns nothing about the pods of other systems.
        return msgspec.structs.replace(fault, system=None, members=(), does="", message="")
    is_in_namespace = fault.id.split("/")[1] == system.split("/")[1]
    return fault if fault.system == system or (fault.system is None and is_in_namespace) else None


def _drop_files(run: Run) -> Run:
    """Drops the run's files, which a load's page cannot link to."""
    return msgspec.structs.replace(run, files={})
