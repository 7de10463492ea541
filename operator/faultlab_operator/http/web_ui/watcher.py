"""Updates the journal at every tick, and immediately when a member or an object changes."""

import asyncio
import contextlib
import functools
import logging
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any, Final

import msgspec

from faultlab.contract.member import MemberEvent, MemberStatus
from faultlab.contract.web_ui import TICK_MS, WHOLE_SYSTEM, Gone, LogEnds, Mark, Run, Spread, Tick
from faultlab_operator.children.status_types import OVERLOADED
from faultlab_operator.common.readiness import get_condition
from faultlab_operator.common.times import parse_unix_ms
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.machines import Machines, iter_machine_events
from faultlab_operator.faults.resource import RECOVERED
from faultlab_operator.http.masked_scenarios import MaskedScenarios
from faultlab_operator.http.web_ui.journal import RETENTION_MS, Journal
from faultlab_operator.http.web_ui.lab_snapshot import LabDocument, LabSnapshots
from faultlab_operator.http.web_ui.verdicts import VerdictCache
from faultlab_operator.replay.throughput import Throughput, get_last_tick_end
from faultlab_operator.replay.view_model import format_id, pick_replica_fields
from faultlab_operator.runs.store import RunStore
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

log = logging.getLogger(__name__)

BATCH_DELAY_S: Final = 0.02
"""The delay for batching changes, since an election causes many."""
IDLE_PAUSE_S: Final = 5.0
"""The time between refreshes of an empty lab, in which ended runs and faults can still expire."""
TICK_TIMEOUT_MS: Final = 1500
"""How long a tick waits for the loads' counts."""
SPREAD_INTERVAL_MS: Final = 1000
"""How often a sharded store's load is journaled. It changes at every poll, and is the largest document."""
_RUNNING_PHASES: Final = ("running", "finishing")
_NO_LOG: Final = LogEnds()
_WATCHED_KINDS: Final = frozenset((*SYSTEMS, *FAULTS, "LoadTest", "Scenario"))


def _get_warnings(scenario: Object) -> list[str]:
    """Returns a copy of the Scenario's `status.warnings`; empty if there are none."""
    return list((scenario.get("status") or {}).get("warnings") or ())


class LabWatcher:
    """Feeds the journal until `run` is cancelled. There is one per process."""

    def __init__(
        self, services: Services, journal: Journal, store: RunStore, masked_scenarios: MaskedScenarios
    ) -> None:
        self._services = services
        self._journal = journal
        self._snapshots = LabSnapshots(services, masked_scenarios)
        self._journaled: dict[tuple[type, str], LabDocument] = {}
        self._throughputs: dict[str, Throughput] = {}
        self._logs: dict[tuple[str, str], LogEnds] = {}
        self._totals: dict[str, LogEnds] = {}
        self._ticked_ms = get_last_tick_end(self._now_ms())
        self._logs_checked_ms = 0
        self._overloads: dict[Key, str] = {}
        """The message of each system's last overload, until it is known to have ended."""
        self._spreads_due_ms = 0
        self._listening: dict[Key, Callable[[], None]] = {}
        self.alarms: Counter[str] = Counter()
        """The number of invariant violations that members reported, by system id."""
        self._viewers = 0
        self._fast_polling = contextlib.ExitStack()
        self._fast_polled: frozenset[Key] = frozenset()
        self._changed = asyncio.Event()
        self._verdicts = VerdictCache(store, self._changed.set)
        self._failed = False
        services.members.listen(lambda _: self._changed.set())
        masked_scenarios.listen(self._changed.set)
        services.cache.listen(self._on_object_changed)

    async def run(self) -> None:
        """Refreshes the journal at each tick and soon after each change. Unsubscribes when cancelled."""
        try:
            while True:
                self._changed.clear()
                self._try_refresh()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(self._choose_pause_s()):
                        await self._changed.wait()
                        await asyncio.sleep(BATCH_DELAY_S)
        finally:
            self._fast_polling.close()
            for unsubscribe in self._listening.values():
                unsubscribe()

    def _choose_pause_s(self) -> float:
        """Returns the time until the next tick, or a longer time if no system or load could fill a tick."""
        if not (self._listening or self._throughputs or self._viewers):
            return IDLE_PAUSE_S
        return (TICK_MS - self._now_ms() % TICK_MS) / 1000

    @contextlib.contextmanager
    def track_viewer(self) -> Iterator[None]:
        """Registers a viewer for the duration of the block. Viewers make the operator poll more often."""
        self._viewers += 1
        self._logs.clear()  # A `Lab` lacks the members' reports, so the next tick repeats them all.
        self._changed.set()
        try:
            yield
        finally:
            self._viewers -= 1

    def refresh(self) -> None:
        """Takes a snapshot, and journals what changed, what is gone and the completed ticks.

        Also updates the subscriptions to member events, and polls fast only while there are viewers.
        """
        now_ms = self._now_ms()
        current: dict[tuple[type, str], LabDocument] = {}
        are_spreads_due = now_ms >= self._spreads_due_ms
        if are_spreads_due:
            self._spreads_due_ms = now_ms - now_ms % SPREAD_INTERVAL_MS + SPREAD_INTERVAL_MS
        old_machines = self._snapshots.machines
        for document in self._snapshots.take():
            key = type(document), document.id
            if isinstance(document, Spread) and not are_spreads_due:
                document = self._journaled.get(key, document)
            current[key] = self._verdicts.add_summary(document) if isinstance(document, Run) else document
        self._verdicts.keep_only({id_ for _, id_ in current})
        for state_key, state in current.items():
            if self._journaled.get(state_key) != state:
                self._journal.add(msgspec.structs.replace(state, at_ms=now_ms), now_ms)
        for gone in sorted({id_ for _, id_ in self._journaled} - {id_ for _, id_ in current}):
            self._journal.add(Gone(now_ms, gone), now_ms)
        self._journaled = current
        self._mark_machines(old_machines, now_ms)
        systems = frozenset(self._snapshots.iter_system_keys())
        self._update_subscriptions(systems)
        self._tick(now_ms)
        self._set_fast_polling(systems if self._viewers else frozenset())

    def _try_refresh(self) -> None:
        """Refreshes and swallows any error, so that the watcher goes on; logs only the first of a series."""
        try:
            self.refresh()
            self._failed = False
        except Exception:
            if not self._failed:
                log.exception("could not take a snapshot of the lab")
            self._failed = True

    def _on_object_changed(self, key: Key, before: Object | None, after: Object | None) -> None:
        """Requests a refresh if the object's kind is watched, and adds noteworthy changes of its status to
        the journal.
        """
        if key.kind in _WATCHED_KINDS:
            self._changed.set()
        if before is None or after is None:
            self._overloads.pop(key, None)
            return
        if key.kind in FAULTS:
            system = (after["spec"].get("selector") or {}).get("system")
            subject = Key(system["kind"], key.namespace, system["name"]) if system else key
            self._mark_condition(subject, before, after, RECOVERED, noteworthy="False")
        elif key.kind in SYSTEMS:
            self._mark_overload(key, before, after)
        elif key.kind == "LoadTest":
            self._mark_load(key, before, after)
        elif key.kind == "Scenario":
            now_ms = self._now_ms()
            old_warnings = _get_warnings(before)
            for warning in _get_warnings(after):
                if warning not in old_warnings:
                    self._journal.add(Mark(now_ms, "Warning", warning, of=after["metadata"]["uid"]), now_ms)

    def _mark_condition(
        self, subject: Key, before: Object, after: Object, kind: str, *, noteworthy: str
    ) -> None:
        """Adds a mark to the journal when a condition enters or leaves its `noteworthy` status."""
        old = get_condition(before, kind)
        new = get_condition(after, kind)
        if new and (old.get("status") == noteworthy) != (new["status"] == noteworthy):
            self._add_mark(subject, new["reason"], new["message"])

    def _mark_overload(self, key: Key, before: Object, after: Object) -> None:
        """Adds a mark when an overload begins, moves to other nodes or ends. An unknown load ends none."""
        old = get_condition(before, OVERLOADED)
        new = get_condition(after, OVERLOADED)
        if old.get("status") == "True":
            self._overloads[key] = old["message"]
        is_news = new.get("status") == "True" and new["message"] != self._overloads.get(key)
        if is_news or (new.get("status") == "False" and self._overloads.pop(key, None)):
            self._add_mark(key, new["reason"], new["message"])

    def _mark_load(self, key: Key, before: Object, after: Object) -> None:
        """Adds a mark to the journal when a standing load gets a new pod or ends, since its chart dips."""
        old = before.get("status") or {}
        new = after.get("status") or {}
        if new.get("restarts") is None:  # Only a standing load counts its restarts.
            return
        reference = after["spec"]["system"]
        system = Key(reference["kind"], key.namespace, reference["name"])
        if new["restarts"] > (old.get("restarts") or 0):
            self._add_mark(system, "LoadRestarted", f"the load {key.name} continues in a new pod")
        elif new["phase"] != old.get("phase") and new["phase"] in ("Stopped", "Finished", "Failed"):
            self._add_mark(system, "LoadEnded", f"the load {key.name} has {new['phase'].lower()}")

    def _mark_machines(self, before: dict[Key, Machines], now_ms: int) -> None:
        """Adds a mark to the journal for each system with members on a machine that is lost or back."""
        for key, machines in self._snapshots.machines.items():
            for type_, message, weight, machine in iter_machine_events(before.get(key, {}), machines):
                if weight == "news":
                    mark = Mark(now_ms, type_, message, of=format_id(key), facts=machine.as_json())
                    self._journal.add(mark, now_ms)

    def _add_mark(self, subject: Key, event: str, message: str) -> None:
        now_ms = self._now_ms()
        self._journal.add(Mark(now_ms, event, message, of=format_id(subject)), now_ms)

    def _update_subscriptions(self, systems: frozenset[Key]) -> None:
        """Subscribes to the member events of exactly these systems, and drops others' alarm counts."""
        for key in systems - self._listening.keys():
            handler = functools.partial(
                self._on_member_event, format_id(key), SYSTEMS[key.kind].display.tally()
            )
            self._listening[key] = self._services.members.subscribe(key, handler)
        for key in self._listening.keys() - systems:
            self._listening.pop(key)()
            self.alarms.pop(format_id(key), None)
            self._totals.pop(format_id(key), None)

    def _on_member_event(
        self, system: str, tally: Callable[[Mark], dict[str, Any] | None], event: MemberEvent
    ) -> None:
        """Adds a member's event to the journal as a mark, and updates the totals and the count of alarms.

        Skips checkpoints and old events.
        """
        now_ms = self._now_ms()
        at_ms = parse_unix_ms(event.wall_time) or 0
        if event.weight == "checkpoint" or at_ms < now_ms - RETENTION_MS:
            return
        self.alarms[system] += event.weight == "alarm"
        declared = SYSTEMS.get(system.partition("/")[0])
        mark = Mark(
            at_ms,
            event.type,
            event.message,
            event.weight,
            system,
            event.member,
            event.term,
            event.leader,
            None if declared is None else declared.display.clash(event),
            clocks=event.clocks,
            facts=event.facts,
        )
        self._journal.add(mark, now_ms)
        if totals := tally(mark):
            self._totals[system] = LogEnds(picture=totals)

    def _tick(self, now_ms: int) -> None:
        """Journals the loads' completed ticks in order, once all running loads have reported them or timed
        out. A tick omits a load that timed out. Once per tick, also journals the log indexes that changed.
        """
        statuses = self._snapshots.get_load_statuses(with_dashboards=True)
        for load in self._throughputs.keys() - statuses.keys():
            del self._throughputs[load]
        for load, status in statuses.items():
            self._throughputs.setdefault(load, Throughput()).add_status(status, now_ms)
        running = {
            load: self._throughputs[load]
            for load, status in statuses.items()
            if status.phase in _RUNNING_PHASES
        }
        last_tick_ms = get_last_tick_end(now_ms)
        self._ticked_ms = max(self._ticked_ms, last_tick_ms - 2 * TICK_TIMEOUT_MS)
        while self._ticked_ms < last_tick_ms:
            end_ms = self._ticked_ms + TICK_MS
            if end_ms > now_ms - TICK_TIMEOUT_MS and not all(
                throughput.has_data_until(end_ms) for throughput in running.values()
            ):
                break
            self._ticked_ms = end_ms
            slices = {load: throughput.compute_slice(end_ms) for load, throughput in running.items()}
            loads = {load: counts for load, counts in slices.items() if counts is not None}
            if loads:
                self._journal.add(Tick(end_ms, loads=loads), now_ms)
        if last_tick_ms > self._logs_checked_ms:
            self._logs_checked_ms = last_tick_ms
            logs = self._find_changed_logs()
            if logs:
                self._journal.add(Tick(last_tick_ms, logs=logs), now_ms)

    def _find_changed_logs(self) -> dict[str, dict[str, LogEnds]]:
        """Returns the log indexes and totals that changed since the last call, by system and member."""
        current = {(system, WHOLE_SYSTEM): totals for system, totals in self._totals.items()}
        for key in self._snapshots.iter_system_keys():
            for name, view in self._services.members.get_views(key).items():
                current[format_id(key), name] = get_log_ends(view.status)
        moved: dict[str, dict[str, LogEnds]] = {}
        for (system, name), ends in current.items():
            if ends not in (_NO_LOG, self._logs.get((system, name))):
                moved.setdefault(system, {})[name] = ends
        self._logs = current
        return moved

    def _set_fast_polling(self, systems: frozenset[Key]) -> None:
        """Polls exactly these systems and their loads more often."""
        loads = [Key(*id_.split("/")) for id_ in self._throughputs] if systems else []
        targets = systems | {key for key in loads if key.kind == "LoadTest"}
        if targets == self._fast_polled:
            return
        self._fast_polled = targets
        with self._fast_polling:
            self._fast_polling = contextlib.ExitStack()
            for key in targets:
                hub = self._services
                self._fast_polling.enter_context(
                    hub.loads.poll_fast(key.namespace, key.name)
                    if key.kind == "LoadTest"
                    else hub.members.poll_fast(key)
                )

    def _now_ms(self) -> int:
        """Returns the wall time in milliseconds since the epoch."""
        return int(self._services.clock.now().timestamp() * 1000)


def get_log_ends(status: MemberStatus | None) -> LogEnds:
    """Returns a member's last, committed, applied and snapshot indexes, and its replica fields.

    An index that the status lacks is None.
    """
    return LogEnds(
        last=getattr(status, "last_index", None),
        committed=getattr(status, "commit_index", None),
        applied=getattr(status, "applied_index", None),
        snapshot=getattr(status, "snapshot_index", None) or None,
        **pick_replica_fields(getattr(status, "shows", {})),
    )
