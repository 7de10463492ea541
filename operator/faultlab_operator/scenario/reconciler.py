"""Reconciles a Scenario: observes, runs the state machine, performs its actions, and writes the status.

Each reconcile is short: checks run in a child process and history is streamed to disk, so the operator's
loop, on which faults' leases are renewed, never waits.
"""

import asyncio
import logging
import random
from dataclasses import replace

from pydantic import ValidationError

from faultlab.contract.run import VerdictDocument
from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.masker import Masker
from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.common.formatting import abridge
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Key
from faultlab_operator.errors import BadSpec, OperatorError, StorageError
from faultlab_operator.faults.agents import Agents
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.kube.conditions import has_condition, set_condition
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario.cleanup import clean_up
from faultlab_operator.scenario.collection.run_events import record_step, record_warnings
from faultlab_operator.scenario.environment import Observation, Progress
from faultlab_operator.scenario.kubernetes import KubernetesEnvironment
from faultlab_operator.scenario.other_loads import choose_load_name
from faultlab_operator.scenario.outside_faults import describe_window
from faultlab_operator.scenario.phases import Step, plan, should_clean_up
from faultlab_operator.scenario.progress import build_report_url, read_progress, set_progress, set_verdict
from faultlab_operator.scenario.resource import MAX_WARNINGS, Scenario, ScenarioSpec, ScenarioStatus
from faultlab_operator.scenario.retention import make_initial_summary
from faultlab_operator.scenario.run import OngoingRun
from faultlab_operator.scenario.wait_reasons import describe_unready_systems
from faultlab_operator.services import Services

log = logging.getLogger(__name__)

KIND = "Scenario"
WINDOW_OPEN = "WindowOpen"
"""The condition that tells a script when to inject an outside fault, and when to undo it."""
CLEANUP_RETRY_S = 1.0
STORAGE_RETRY_S = 5.0
ROLLOUT_POLL_S = 2.0
ACTION_TIMEOUT_S = 45.0
"""Longer than any request that an action makes."""


class ScenarioReconciler:
    """Runs Scenarios to their verdicts. The operator has one for its whole life."""

    def __init__(self, services: Services, store: RunStore, agents: Agents | None = None) -> None:
        """Without `agents` no CPU pressure is recorded."""
        self._agents = agents
        self._services = services
        self._store = store
        self._runs: dict[str, OngoingRun] = {}
        """The runs in progress, by scenario uid."""
        self._uids: dict[Key, str] = {}
        self._specs: dict[Key, tuple[object, ScenarioSpec]] = {}
        """The spec of each running Scenario as written and as parsed, since timelines are slow to parse."""

    async def close(self) -> None:
        """Stops the runs' background work. The runs themselves go on with the next operator."""
        for uid in list(self._runs):
            await self._runs.pop(uid).close(is_over=False)

    async def reconcile(self, key: Key) -> float | None:
        """Advances one Scenario by a step, and returns the seconds until the next, or None for no requeue.

        Closes the run of a finished, removed or replaced Scenario. Raises BadSpec.
        """
        obj = self._services.cache.get(KIND, key.namespace, key.name)
        uid = None if obj is None else obj["metadata"].get("uid")
        before = self._uids.pop(key, None)
        written, spec = self._specs.pop(key, (None, None))
        if before is not None and before != uid:
            await self._close_run(before)
        if obj is None or obj["metadata"].get("deletionTimestamp"):
            return None
        try:
            scenario = Scenario.parse({**obj, "spec": spec} if spec and written == obj.get("spec") else obj)
        except ValidationError as error:
            raise BadSpec(f"{key}: {describe_validation_error(error)}") from error
        self._uids[key] = scenario.metadata.uid
        if scenario.status.phase == "Done":
            await self._close_run(scenario.metadata.uid)
            return await self._retry_cleanup(scenario)
        self._specs[key] = (obj["spec"], scenario.spec)
        return await self._advance(scenario)

    async def _advance(self, scenario: Scenario) -> float | None:
        """Observes the run, plans and performs its next step, and writes the status.

        Returns the seconds until the next pass, or None if none is scheduled.
        """
        status = scenario.status
        if status.seed is None:
            status.seed = scenario.spec.seed
        if status.seed is None:
            status.seed = random.SystemRandom().randrange(2**32)
        if status.phase is None:
            status.load_name = choose_load_name(scenario, self._services.cache)
        try:
            run = await self._get_or_create_run(scenario)
        except StorageError as error:
            await self._report_wait(scenario, str(error))
            return STORAGE_RETRY_S
        if status.phase is None and (mismatch := await self._find_version_mismatch()):
            now = format_time(self._services.clock.now())
            run.recorder.add_once("scenario", "Progress", f"waiting: {mismatch}", now, subject=mismatch)
            await self._report_wait(scenario, mismatch)
            return ROLLOUT_POLL_S
        before = read_progress(status)
        environment = KubernetesEnvironment(self._services, scenario, run, status.seed)
        observed = await environment.observe()
        skips_head_start = scenario.spec.warm_up.skip_idle_period and before.phase == "WarmUp"
        if (observed.awaits_head_start or skips_head_start) and len(self._runs) == 1:
            # No request is timed yet. Several waiting judges would take too much of the operator's memory.
            run.prepare_judge()
        await run.refresh_secrets()
        run.note_faults(fault.record for fault in observed.faults.values())
        step = plan(scenario.metadata.name, scenario.spec, before, observed, self._services.clock.now())
        problem = await self._perform(environment, step)
        step = replace(step, progress=_mask_progress(step.progress, run.masker))
        now = format_time(self._services.clock.now())
        record_step(run.recorder, scenario, before, step.progress, observed, now)
        if step.progress.phase == "Fault" and (new := record_warnings(run.recorder, scenario, observed, now)):
            status.warnings = list(dict.fromkeys([*(status.warnings or ()), *new]))[:MAX_WARNINGS]
        await self._write_status(scenario, run, step, observed, problem)
        if step.progress.phase == "Done":
            await self._close_run(scenario.metadata.uid)
        return step.requeue_after_s

    async def _find_version_mismatch(self) -> str:
        """Checks the agents of all nodes, because the run's pods may be placed on any."""
        if self._agents is None:
            return ""
        return await self._agents.find_version_mismatch(self._agents.list_nodes())

    async def _report_wait(self, scenario: Scenario, problem: str) -> None:
        """Writes to the status why the run cannot start or resume yet."""
        self._set_conditions(scenario, read_progress(scenario.status), problem)
        metadata = scenario.metadata
        await self._services.kube.patch_status(
            KIND, metadata.namespace, metadata.name, scenario.status.wire(), uid=metadata.uid
        )

    async def _retry_cleanup(self, scenario: Scenario) -> float | None:
        """Repeats the cleanup of a finished run, and returns when to check again if something was left."""
        if not should_clean_up(scenario.spec, scenario.status.verdict):
            return None
        return CLEANUP_RETRY_S if await clean_up(self._services, scenario) else None

    async def _perform(self, environment: KubernetesEnvironment, step: Step) -> str:
        """Performs all of the step's actions, and describes those that failed, which will be retried.

        Returns an empty string if all succeeded. Each action has ACTION_TIMEOUT_S.
        """
        problems: list[str] = []
        for action in step.actions:
            try:
                async with asyncio.timeout(ACTION_TIMEOUT_S):
                    await environment.perform(action)
            except (OperatorError, TimeoutError, OSError) as error:
                problems.append(f"{type(action).__name__}: {str(error) or type(error).__name__}")
                log.warning("%s", problems[-1])
        return "; ".join(problems)

    async def _write_status(
        self, scenario: Scenario, run: OngoingRun, step: Step, observed: Observation, problem: str
    ) -> None:
        """Patches the Scenario's status after a step. At Done, adds the verdict and emits its Event."""
        status = scenario.status
        status.observed_generation = scenario.metadata.generation
        set_progress(status, step.progress, observed)
        document = read_verdict(run.directory) if step.progress.phase == "Done" else None
        if step.progress.phase == "Done":
            set_verdict(status, step.progress, document, run.directory)
            status.report_url = build_report_url(
                self._services.settings.pages_url, scenario.metadata.uid, document
            )
        if step.progress.phase == "Healthy":
            problem = problem or describe_unready_systems(observed)
        problem = run.masker.mask(problem)
        self._set_conditions(scenario, step.progress, problem, () if document is None else document.notes)
        if any(entry.fault.is_outside for entry in scenario.spec.timeline):
            await self._announce_window(scenario, observed, run.masker)
        metadata = scenario.metadata
        changed = await self._services.kube.patch_status(
            KIND, metadata.namespace, metadata.name, status.wire(), uid=metadata.uid
        )
        if changed and step.progress.phase == "Done":
            await self._emit_verdict_event(scenario, status, document)

    async def _announce_window(self, scenario: Scenario, observed: Observation, masker: Masker) -> None:
        """Sets the condition WindowOpen in memory, and creates an Event if it changes."""
        status = scenario.status
        is_open, advice = describe_window(fault.record for fault in observed.faults.values())
        advice = masker.mask(advice)
        reason = "WindowOpened" if is_open else "WindowClosed"
        obj = self._services.cache.get(KIND, scenario.metadata.namespace, scenario.metadata.name)
        if obj is not None and is_open != has_condition(status.conditions, WINDOW_OPEN):
            await self._services.kube.create_event(obj, "Normal", reason, advice)
        status.conditions = set_condition(
            status.conditions,
            WINDOW_OPEN,
            is_open,
            reason,
            advice,
            generation=scenario.metadata.generation,
            now=self._services.clock.now(),
        )

    def _set_conditions(
        self, scenario: Scenario, progress: Progress, problem: str, notes: tuple[str, ...] = ()
    ) -> None:
        """Sets the conditions Accepted, Progressing and Complete in the scenario's status, in memory."""
        status = scenario.status
        now = self._services.clock.now()
        done = progress.phase == "Done"
        accepted = not progress.refused
        if accepted:
            accepted_reason = "Accepted"
        elif progress.in_use:
            accepted_reason = "SystemInUse"
        else:
            accepted_reason = "Refused"
        values: list[tuple[str, bool, str, str]] = [
            (
                "Accepted",
                accepted,
                accepted_reason,
                "the scenario can run" if accepted else abridge(progress.reasons),
            ),
            (
                "Progressing",
                not done,
                progress.phase,
                abridge([problem]) or ("the run is over" if done else f"phase {progress.phase}"),
            ),
            (
                "Complete",
                done,
                status.verdict or "Running",
                abridge([*status.reasons, *notes]) if done else "",
            ),
        ]
        for kind, value, reason, message in values:
            status.conditions = set_condition(
                status.conditions,
                kind,
                value,
                reason,
                message,
                generation=scenario.metadata.generation,
                now=now,
            )

    async def _emit_verdict_event(
        self, scenario: Scenario, status: ScenarioStatus, document: VerdictDocument | None
    ) -> None:
        """Creates a Kubernetes Event with the verdict, unless the Scenario was deleted or replaced."""
        obj = self._services.cache.get(KIND, scenario.metadata.namespace, scenario.metadata.name)
        if obj is None or obj["metadata"].get("uid") != scenario.metadata.uid:
            return
        summary = "; ".join(status.reasons) or "everything expected is proven"
        kind = "Normal" if status.verdict == "Pass" else "Warning"
        failover = f", failover {status.failover}" if document is not None and status.failover else ""
        await self._services.kube.create_event(obj, kind, f"Verdict{status.verdict}", f"{summary}{failover}")

    async def _get_or_create_run(self, scenario: Scenario) -> OngoingRun:
        """Returns the state of the scenario's run.

        On first use, opens its directory in the artifact store.
        """
        uid = scenario.metadata.uid
        if uid not in self._runs:
            secrets = await asyncio.to_thread(ManifestSecrets, scenario.spec.wire())
            directory = self._store.open(
                make_initial_summary(scenario, self._services.clock.now(), secrets.masker)
            )
            self._runs[uid] = OngoingRun(self._services, scenario, directory, secrets, self._agents)
        return self._runs[uid]

    async def _close_run(self, uid: str) -> None:
        """Closes and forgets the run with this uid, if it is open."""
        run = self._runs.pop(uid, None)
        if run is not None:
            await run.close()


def _mask_progress(progress: Progress, masker: Masker) -> Progress:
    """Returns the progress with its reasons masked and without duplicates.

    The status has masked reasons, so the next step does not recognise an unmasked one and adds it again.
    """
    reasons = tuple(dict.fromkeys(map(masker.mask, progress.reasons)))
    early_end = progress.early_end and progress.early_end.mask(masker.mask)
    return replace(progress, reasons=reasons, refused=masker.mask(progress.refused), early_end=early_end)
