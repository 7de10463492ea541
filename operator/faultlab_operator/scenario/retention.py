"""Decides which runs stay in the artifact store, which is limited in number, size and age.

The limits apply to finished runs. A run in progress is never removed and comes on top (see
`collection.capacity.make_room`), so the volume needs room for both. The newest finished run stays even if it
alone exceeds the limit, because somebody is about to read it. The runs of a later release are neither
counted nor changed.
"""

import asyncio
import contextlib
import logging
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

import msgspec

from faultlab.contract.run import Headline, RunSummary, VerdictDocument
from faultlab.masking.masker import Masker
from faultlab_kube.objects import get_phase, get_status
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.core import Key, Settings
from faultlab_operator.judge.verdict_file import find_verdict
from faultlab_operator.runs.store import RunStore, StoredRun, start_order_key
from faultlab_operator.scenario.phases import estimate_duration_ms
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services

log = logging.getLogger(__name__)

PRUNE_INTERVAL_S: Final = 60.0
"""The interval for checking runs' age."""

MAX_REASONS: Final = 8


@dataclass(frozen=True, slots=True)
class RetentionLimits:
    """The retention limits for finished runs."""

    runs: int
    size: int
    """The total size of all finished runs, in bytes."""
    age_s: float
    """The time since a run's end."""


def get_max_history_bytes(settings: Settings) -> int:
    """Returns the size limit of one history: the whole volume, which is 1.5 times the retention limit."""
    return settings.keep_bytes * 3 // 2


def select_expired(finished: Sequence[StoredRun], limits: RetentionLimits, now: datetime) -> list[StoredRun]:
    """Returns the runs to delete, oldest first: those too old, or beyond the limits on number and size.

    The newest run is never deleted for its size.
    """
    expired: list[StoredRun] = []
    count = 0
    size = 0
    full = False
    for run in sorted(finished, key=_end_order_key, reverse=True):
        count = count + 1
        size = size + run.size
        full = full or count > limits.runs or (size > limits.size and count > 1)
        if full or (now - _end_order_key(run)[0]).total_seconds() > limits.age_s:
            expired.append(run)
    return expired[::-1]


def make_initial_summary(scenario: Scenario, now: datetime, masker: Masker) -> RunSummary:
    """Returns a new run's entry for the list of runs: its name, masked title, start and expected duration."""
    metadata = scenario.metadata
    return RunSummary(
        namespace=metadata.namespace,
        name=metadata.name,
        uid=metadata.uid,
        started_at=format_time(now),
        title=masker.mask(scenario.spec.title),
        expected_ms=estimate_duration_ms(scenario.spec),
    )


def is_in_progress(run: StoredRun, scenario: Mapping[str, Any] | None) -> bool:
    """Returns whether the Scenario of this run still exists and is not done."""
    if scenario is None or scenario["metadata"].get("uid") != run.summary.uid:
        return False
    return bool(get_phase(scenario) != "Done")


def get_current_summary(run: StoredRun, scenario: Mapping[str, Any] | None) -> RunSummary:
    """Returns a run's summary, with its Scenario's current phase if it is still in progress."""
    if run.summary.ended_at is not None or not is_in_progress(run, scenario) or scenario is None:
        return run.summary
    phase = get_phase(scenario) or "Pending"
    return msgspec.structs.replace(run.summary, phase=phase)


def make_final_summary(run: StoredRun, scenario: Mapping[str, Any] | None, now: datetime) -> RunSummary:
    """Returns the summary of a run that has ended, from its Scenario's status or else from its verdict.

    A run that has neither is marked as Abandoned.
    """
    document = find_verdict(run.path)
    if scenario is not None and scenario["metadata"].get("uid") == run.summary.uid:
        status = get_status(scenario)
        return msgspec.structs.replace(
            run.summary,
            phase="Done",
            verdict=status.get("verdict"),
            reasons=tuple(status.get("reasons") or ())[:MAX_REASONS],
            ended_at=status.get("endedAt") or format_time(now),
            headline=None if document is None else _build_headline(document),
            lesson=None if document is None else document.lesson,
        )
    if document is not None:
        return msgspec.structs.replace(
            run.summary,
            phase="Done",
            verdict=document.verdict,
            reasons=document.reasons[:MAX_REASONS],
            ended_at=document.ended_at,
            headline=_build_headline(document),
            lesson=document.lesson,
        )
    return msgspec.structs.replace(run.summary, phase="Abandoned", ended_at=format_time(now))


class RunRetention:
    """Records how runs ended, and removes those beyond the limits. The operator has one for its whole life.

    Start it only once the cache is filled, because a Scenario that is not in the cache counts as deleted.
    """

    def __init__(self, services: Services, store: RunStore) -> None:
        settings = services.settings
        self._services = services
        self._store = store
        self._bounds = RetentionLimits(settings.keep_runs, settings.keep_bytes, settings.keep_age_s)
        self._changed = asyncio.Event()
        services.cache.listen(self._on_change)

    async def run(self) -> None:
        """Prunes at the start, after a run ends or is deleted, and periodically, until it is cancelled."""
        while True:
            self._changed.clear()
            try:
                await self.prune()
            except OSError as error:
                log.warning("tidying the artifacts: %s; again in %d s", error, PRUNE_INTERVAL_S)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(PRUNE_INTERVAL_S):
                    await self._changed.wait()

    async def prune(self) -> list[StoredRun]:
        """Records the end of finished runs, removes those beyond the limits, and returns the removed ones."""
        stored = await asyncio.to_thread(self._store.list_own_runs)
        # Read before the cache, so a run that begins now is not among them.
        finished = [
            await self._record_end(run) for run in stored if not is_in_progress(run, self._get_scenario(run))
        ]
        removed = select_expired(finished, self._bounds, self._services.clock.now())
        for run in removed:
            summary = run.summary
            log.info("removing the artifacts of %s/%s (%s)", summary.namespace, summary.name, summary.uid)
            await asyncio.to_thread(self._store.remove, run)
        return removed

    async def _record_end(self, run: StoredRun) -> StoredRun:
        """Writes a run's final summary unless it has one, and returns the run with it.

        Logs a failed write.
        """
        if run.summary.ended_at is not None:
            return run
        summary = await asyncio.to_thread(
            make_final_summary, run, self._get_scenario(run), self._services.clock.now()
        )
        try:
            await asyncio.to_thread(self._store.write_final_summary, run, summary)
        except OSError as error:
            log.warning("%s: its end cannot be written down: %s", run.path, error)
        return StoredRun(run.path, summary, run.size)

    def _get_scenario(self, run: StoredRun) -> Mapping[str, Any] | None:
        """Returns the cached Scenario of the run's name, which may belong to a later run, or None."""
        return self._services.cache.get("Scenario", run.summary.namespace, run.summary.name)

    def _on_change(self, key: Key, _before: object, now: Mapping[str, Any] | None) -> None:
        """Wakes the retention loop when a Scenario is deleted or done."""
        if key.kind == "Scenario" and (now is None or get_phase(now) == "Done"):
            self._changed.set()


def _build_headline(document: VerdictDocument) -> Headline:
    """Returns a verdict's main figures: failover, unavailability, operations and leaders."""
    return Headline(
        failover_ms=document.failover_ms,
        failover_at_most_ms=document.failover_at_most_ms,
        unavailability_ms=document.unavailability_ms,
        operations=document.operations,
        leader_before=document.leader_before,
        leader_after=document.leader_after,
    )


def _end_order_key(run: StoredRun) -> tuple[datetime, tuple[str, str]]:
    """Returns the key that sorts runs by their end, or by their start if they have not ended."""
    return parse_time(run.summary.ended_at or run.summary.started_at), start_order_key(run)
