"""Watches a service's links, pods and logs while a run settles, for `workResumes` and `errorsStop`."""

import asyncio
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Final

from faultlab.contract.load import LoadStatus
from faultlab.contract.run import FaultRecord
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.diagnosis.new_errors import count_lasting_errors
from faultlab_operator.judge.steady.catalog import AFTERMATH_CHECKS, WORK_RESUMES, expects_recovery
from faultlab_operator.metering.rates import measure_rates
from faultlab_operator.metering.traces import Traces
from faultlab_operator.runs.aftermath import Aftermath, LinkWork
from faultlab_operator.runs.diagnostics import ContainerLog
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.scenario.environment import Progress

INTERVAL_S: Final = 1.0
OUTAGE_SHARE: Final = 0.2
"""The share of failed requests from which the damage shows at the front door."""


class AftermathWatcher:
    """Keeps the run settling for as long as one of the two checks would fail, up to its `drainTimeout`."""

    def __init__(
        self, expect: Sequence[ExpectEntry], traces: Traces, read_logs: Callable[[], list[ContainerLog]]
    ) -> None:
        """`read_logs` is called in another thread."""
        self._entries = [entry for entry in expect if entry.check in AFTERMATH_CHECKS]
        self._expects_recovery = expects_recovery(expect)
        self._traces = traces
        self._read_logs = read_logs
        self._task: asyncio.Task[None] | None = None
        self._has_unstable_pods = False
        self._is_pending = True
        self.record: Aftermath | None = None

    def observe(
        self, progress: Progress, faults: Iterable[FaultRecord], load: LoadStatus | None, *, is_unstable: bool
    ) -> bool:
        """Starts or stops watching, and returns whether the run must go on. Call it on every reconcile.

        `is_unstable` says that a pod is unready or has just restarted.
        """
        if progress.phase != "Settle" or not self._entries:
            self.close()
            return False
        self._has_unstable_pods = is_unstable
        if self._task is None and load and load.running_since_monotonic_ns:
            # Until the users send requests, nothing shows which errors these cause.
            running_ns = min(load.monotonic_ns - load.running_since_monotonic_ns, load.since_setup_ns)
            load_ns = parse_wall_ns(load.wall_time) - running_ns
            onset_ns = min((parse_wall_ns(fault.onset) for fault in faults if fault.onset), default=None)
            healed_ns = parse_wall_ns(progress.phases[-1].started_at)
            self._task = asyncio.create_task(self._watch(load_ns, onset_ns, healed_ns))
        pace = load.pace if load and self._expects_recovery else None
        if pace and pace.errors_per_second >= OUTAGE_SHARE * pace.operations_per_second:
            return False  # If that lasts until the settling's end, `recovered` has decided the run.
        return self._is_pending and self._task is not None and not self._task.done()

    def close(self) -> None:
        """Stops watching. The latest measurement stays in `record`."""
        if self._task is not None:
            self._task.cancel()

    async def _watch(self, load_ns: int, onset_ns: int | None, healed_ns: int) -> None:
        """Updates the record, and whether the run must go on, until cancelled."""
        expected: list[tuple[str, str]] = []
        for entry in self._entries:
            expected += [(link.caller, link.callee) for link in entry.baseline or ()]
        while True:
            now_ns = time.time_ns()
            onset_s = onset_ns / NS_PER_S if onset_ns else self._traces.now_s
            rates = measure_rates(self._traces, onset_s, healed_ns / NS_PER_S, expected)
            record = Aftermath(load_ns, onset_ns, healed_ns, now_ns, tuple(LinkWork(*link) for link in rates))
            self._is_pending = await asyncio.to_thread(self._shows_damage, record)
            self.record = record
            await asyncio.sleep(INTERVAL_S)

    def _shows_damage(self, record: Aftermath) -> bool:
        """Returns whether an entry that has time left sees damage. Parsing the logs may be slow."""
        for entry in self._entries:
            if record.is_overdue(entry):
                continue
            if entry.check == WORK_RESUMES.name:
                if self._has_unstable_pods or any(link for _, link in record.list_silent_links(entry)):
                    return True
            elif count_lasting_errors(self._read_logs(), record):
                return True
        return False
