"""The life cycle of a fault, from the resource to a proven effect and a proven heal.

Each pass derives the stage from the status: choose the targets (stored before anything is done), inject (all
agents confirm), prove the effect, hold, heal, prove the heal. `rounds` repeats this, and `gaps` lifts a fault
while it is held. Selected=False refuses a fault; Unknown means that it is still being tried.

Invariants: a fault that nobody renews ends with its lease, and it affects only what its status says.
"""

import asyncio
import contextlib
import logging
from datetime import datetime, timedelta
from functools import partial

from pydantic import ValidationError

from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.common.formatting import abridge
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import BadSpec
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.access import NamespaceAccess, needs_check
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.continuity import AGENT_WAIT_S, ContinuityTracker
from faultlab_operator.faults.contract import ApiPass, Proof, Scope
from faultlab_operator.faults.errors import AgentError, NotYet, Refusal
from faultlab_operator.faults.expiry import enforce_starting_deadline
from faultlab_operator.faults.extension import update_extension
from faultlab_operator.faults.gaps import GapController, seconds_until_change
from faultlab_operator.faults.impact import (
    describe_restarts,
    find_pods_being_replaced,
    list_affected_pods,
    record_onsets,
    record_restarts,
)
from faultlab_operator.faults.leases import InjectionsByNode, Leases, NodeLease
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.preflight import check_network, find_faulted_pods, is_network_open
from faultlab_operator.faults.recovery import report_recovery
from faultlab_operator.faults.resource import FaultResource, FaultStatus
from faultlab_operator.faults.rounds import advance, awaits_round
from faultlab_operator.faults.scope import find_scope, locate_pods, with_container_choices
from faultlab_operator.faults.state import (
    FaultIndex,
    check_room,
    compute_wanted,
    is_finished,
    is_heal_requested,
    is_wanted,
    seconds_until_begin,
    should_retry,
)
from faultlab_operator.faults.status_writer import FaultStatusWriter
from faultlab_operator.faults.target_selection import (
    choose,
    choose_now,
    list_services_for_choice,
    record_services,
)
from faultlab_operator.services import Services

log = logging.getLogger(__name__)

SELECT_WINDOW_S = 30.0
"""How long a fault waits for its system or its leader. Then it counts as refused, which ends a run."""
RETRY_S = 1.0
"""The interval at which a refused fault is tried again."""
INJECT_WINDOW_S = 15.0
"""How long agents may take to confirm a fault, before it is given up and undone.

Each attempt gets less than a second, so that the agent renews other leases in time. A busy node needs many.
"""
PROVE_WINDOW_S = 3.0
"""How long probes are repeated in quick succession.

Then EffectObserved is False, and they continue each second.
"""
VERIFY_WINDOW_S = 10.0
"""How long probes are repeated after the heal; then HealVerified is False for good."""
INHERITED_VERIFY_WINDOW_S = 180.0
"""The same for a fault outside a run that an earlier operator injected.

After a restart of all nodes, agents and pods need that long. Giving up would cancel the fault's later rounds.
"""
FAST_POLL_S = 0.1
ACTIVE_POLL_S = 0.5
FOLLOW_POLL_S = 0.2
SCHEDULE_POLL_S = 10.0
"""The longest wait for a round, so that a change of the wall clock is noticed. A paused fault's starting
deadline is checked as often."""
MAX_PROBE_AHEAD_S = 5.0
"""How long before a fault is due the network may be checked for it."""
LOOK_UP_EVERY_S = 2.0
MAX_MEASUREMENTS_PER_S = 3
"""The limit for all faults together. The agents keep totals, so reading them less often loses nothing."""


class FaultReconciler:
    """Reconciles faults of all kinds. The operator has one instance, and `close` stops renewing leases."""

    def __init__(self, services: Services, agents: Agents) -> None:
        self._services = services
        self._agents = agents
        self._started_at = services.clock.now()
        self._leases = Leases(self._agents, services.clock, self._compute_wanted)
        self._faults = FaultIndex(services.cache)
        self._access = NamespaceAccess(services)
        self._choosing = asyncio.Lock()
        self._continuity = ContinuityTracker(self._leases, services.clock)
        self._gaps = GapController(self._leases, services.clock, partial(self._probe, active=False))
        self._announced: set[tuple[str, str]] = set()
        """The (fault id, pod uid) pairs for which an Event was posted on the pod."""
        self._proven: dict[str, frozenset[str]] = {}
        """The containers among which a fault was last proven."""
        self._measured_at: dict[str, float] = {}
        self._looked_up_at: dict[str, float] = {}
        self._services_by_fault: dict[str, list[Object]] = {}
        """The Services by which each fault that follows a role chooses containers. They are read once."""
        self._network_open: dict[str, bool] = {}
        """Whether the probes passed while each fault waited for its start time."""
        self._posting: set[asyncio.Task[None]] = set()
        services.cache.listen(self._on_change)

    async def close(self) -> None:
        """Stops renewing leases, and waits for pending Events."""
        await self._leases.close()
        await asyncio.gather(*self._posting, return_exceptions=True)

    async def reconcile(self, key: Key) -> float | None:
        """Runs the fault's current stage: waiting for a round, choosing targets, injecting, maintaining,
        healing or verifying the heal. If the fault was deleted, drops its leases and state.

        Returns the seconds until the next pass, or None if none is due. Raises BadSpec for an invalid
        resource.
        """
        if self._is_access_unknown():
            await self._access.refresh()
        obj = self._services.cache.get(*key)
        # There is no finalizer. A deleted fault heals because the next sync leaves it out.
        if obj is None:
            self._leases.sync()
            self._forget_gone()
            return None
        try:
            fault: FaultResource = FAULTS[key.kind].resource.parse(obj)
        except ValidationError as error:
            raise BadSpec(f"{key}: {describe_validation_error(error)}") from error
        status = fault.status
        write = FaultStatusWriter(self._services, fault, self._posting)
        await enforce_starting_deadline(fault, write, self._services.clock.now())
        refusal = self._access.find_refusal(fault)
        # Restarts and recovery are reported first, because both go on after the heal, when the stages below
        # have nothing left to do.
        watching = refusal is None and self._watches_restarts(fault)
        if watching:
            await self._report_restarts(fault, write)
        awaits_targets = refusal is None and await report_recovery(self._services, fault, write)
        if awaits_round(fault):
            wait_s = await self._await_round(fault, write)
            return RETRY_S if awaits_targets and (wait_s is None or wait_s > RETRY_S) else wait_s
        if status.next_at:  # The remaining rounds were cancelled.
            status.next_at = None
            await write.save()
        # The stages are tested from last to first, because a status keeps the marks of the earlier ones.
        if status.heal_verified_at or fault.status.is_false("HealVerified"):
            return RETRY_S if watching or awaits_targets else None
        if status.healed_at:
            return await self._verify_heal(fault, write)
        if is_finished(fault) and not should_retry(fault):
            return None
        if not fault.status.is_true("Selected"):
            return await self._select_targets(fault, write)
        return await self._act_on_targets(fault, write, refusal)

    async def _act_on_targets(
        self, fault: FaultResource, write: FaultStatusWriter, refusal: Refusal | None
    ) -> float | None:
        """Injects, maintains or heals a fault whose targets are chosen, and returns the seconds until the
        next pass, or None. A kind that acts through the API server runs its own step instead.

        A `refusal` of access marks the fault as interrupted, and ends it early.
        """
        status = fault.status
        if refusal is not None:
            await write.interrupt(refusal.reason, str(refusal))
        ending = refusal is not None or is_heal_requested(fault)
        if update_extension(fault, self._services.clock.now(), is_ending=ending):
            await write.save()
        if (api := FAULTS[fault.kind_name].get_api(fault)) is not None:
            if not status.injected_at and not ending:
                self._announce(fault, write)
            return await api.step(fault, ApiPass(self._services.kube, self._services.clock, write, ending))
        if refusal is not None or not is_wanted(fault, self._services.clock.now()):
            return await self._heal(fault, write)
        if not status.injected_at:
            return await self._inject(fault, write)
        return await self._maintain(fault, write)

    async def _await_round(self, fault: FaultResource, write: FaultStatusWriter) -> float | None:
        """Plans or begins a recurring fault's next round, and returns the seconds until the next pass.

        Returns None if its schedule is refused.
        """
        try:
            wait_s = advance(fault, self._services.clock.now())
        except Refusal as error:
            await write.refuse(error.reason, str(error))
            return None
        await write.save()
        self._forget_gone()
        return SCHEDULE_POLL_S if wait_s is None else min(wait_s, SCHEDULE_POLL_S)

    def _on_change(self, key: Key, _before: Object | None, now: Object | None) -> None:
        """Syncs the leases soon, so that a restarted pod comes under its fault, and a deleted fault heals, at
        once.
        """
        matters = (key.kind == "Pod" and self._is_any_wanted()) or (key.kind in FAULTS and now is None)
        if matters and not self._is_access_unknown():
            self._leases.sync_soon()

    def _is_access_unknown(self) -> bool:
        """Returns whether a fault needs authorization although the admission policies have not been read yet.

        A sync would then undo the permitted faults across namespaces.
        """
        return not self._access.loaded and any(map(needs_check, self._faults.open()))

    def _forget_gone(self) -> None:
        """Drops all state that is kept in memory for faults that no longer exist."""
        known = {fault.id for fault in self._faults.all()}
        self._continuity.forget(known)
        self._announced = {fault_and_pod for fault_and_pod in self._announced if fault_and_pod[0] in known}
        self._leases.forget(known)
        for by_fault in (
            self._measured_at,
            self._looked_up_at,
            self._services_by_fault,
            self._network_open,
            self._proven,
        ):
            for gone in by_fault.keys() - known:
                del by_fault[gone]

    def _is_any_wanted(self) -> bool:
        """Returns whether any fault should be active now."""
        now = self._services.clock.now()
        return any(is_wanted(fault, now) for fault in self._faults.open())

    def _compute_wanted(self) -> InjectionsByNode:
        """Returns the injections that each node should have now, leaving out unauthorized faults."""
        permitted = [fault for fault in self._faults.open() if self._access.find_refusal(fault) is None]
        return compute_wanted(permitted, self._locate_with_predecessors, self._services.clock.now())

    def _locate_with_predecessors(self, fault: FaultResource) -> dict[str, PodLocation]:
        """Returns the locations of the fault's pods, and of the terminating pods that it still covers."""
        names = FAULTS[fault.kind_name].touches(fault).union(fault.status.successor_of)
        return locate_pods(fault, names, fault.target_namespace, self._services.cache)

    def _locate_pods(self, fault: FaultResource) -> dict[str, PodLocation]:
        """Returns the current locations of the fault's pods."""
        names = FAULTS[fault.kind_name].touches(fault)
        return locate_pods(fault, names, fault.target_namespace, self._services.cache)

    def _list_nodes(self, fault: FaultResource) -> list[str]:
        """Returns the nodes that the fault has chosen, or else those of its pods."""
        return sorted(fault.status.node_names or {pod.node for pod in self._locate_pods(fault).values()})

    async def _select_targets(self, fault: FaultResource, write: FaultStatusWriter) -> float | None:
        """Selects the fault's targets once it is due and permitted, and then injects it unless it is a dry
        run.

        Returns the seconds until the next pass, or None if none is needed.
        """
        if is_heal_requested(fault):
            await write.refuse("Cancelled", "ended before it began")
            return None
        if (wait_s := seconds_until_begin(fault, self._services.clock.now())) > 0:
            await self._probe_ahead(fault, wait_s)
            return max(0.0, seconds_until_begin(fault, self._services.clock.now()))
        if fault.spec.paused and not fault.spec.dry_run:
            write.condition("Selected", None, "Paused", "it begins when paused is false")
            await write.save()
            return SCHEDULE_POLL_S
        if needs_check(fault):
            await self._access.refresh()
        if refusal := self._access.find_refusal(fault):
            await write.refuse(refusal.reason, str(refusal))
            return RETRY_S
        # One fault chooses at a time, and stores its choice before the next begins. Otherwise two faults
        # could each overlook that the other has the same targets.
        async with self._choosing:
            try:
                status = await choose(self._services, self._agents, fault, self._faults.open())
                chosen = fault.model_copy(update={"status": status})
                await self._check_versions(chosen)
                check_room(
                    chosen, self._faults.open(), self._locate_with_predecessors, self._services.clock.now()
                )
                proxy_warning = await self._check_network(fault, status)
            except NotYet as error:
                return await self._wait_to_choose(fault, write, error)
            except Refusal as error:
                await write.refuse(error.reason, str(error))
                return RETRY_S
            fault.status = status
            # The CRD allows no longer message.
            status.message = proxy_warning[:1024] or None
            kind = FAULTS[fault.kind_name]
            if proxy_warning:
                write.condition("ProxyDetected", True, "HandshakeSkipped", proxy_warning)
                await write.save("ProxyDetected", proxy_warning, warning=True)
            if fault.spec.dry_run:
                would = f"would {kind.describe(fault, 'do')}"
                write.condition("Selected", True, "DryRun", would)
                write.condition("Injected", False, "DryRun", f"dryRun: true {kind.verb.does} nothing")
                await write.save("DryRun", would)
                return None
            record_restarts(fault, self._faults.all(), self._services.cache)
            self._continuity.note_choice(fault, self._services.cache)
            write.condition("Selected", True, "Chosen", kind.describe(fault))
            await write.save("Selected", kind.describe(fault))
        if all(known.id != fault.id for known in self._faults.open()):
            return 0.0  # Deleted meanwhile; one of the same name is another fault.
        if kind.get_api(fault) is not None:
            return 0.0  # It cannot be undone, so the next pass acts on the choice as it was stored.
        return await self._inject(fault, write)

    async def _check_versions(self, fault: FaultResource) -> None:
        """Raises NotYet if the fault would need an agent of another version."""
        nodes = self._list_nodes(fault) if FAULTS[fault.kind_name].capabilities_for(fault) else []
        if mismatch := await self._agents.find_version_mismatch(nodes):
            raise NotYet("VersionMismatch", mismatch)

    async def _probe_ahead(self, fault: FaultResource, wait_s: float) -> None:
        """Checks the network while a fault on links waits for its time, so that the check does not delay it,
        and caches the result. Does so at most once, within `MAX_PROBE_AHEAD_S` of that time.
        """
        is_due = wait_s <= MAX_PROBE_AHEAD_S and fault.id not in self._network_open
        if FAULTS[fault.kind_name].probes_links and is_due and not needs_check(fault):
            with contextlib.suppress(NotYet, Refusal):
                scope = find_scope(fault, self._services.cache)
                faulted = self._find_faulted_pods(scope)
                self._network_open[fault.id] = await is_network_open(self._agents, scope, faulted, wait_s)

    async def _check_network(self, fault: FaultResource, chosen: FaultStatus) -> str:
        """Checks that probes can prove a fault on links, using up the result of `_probe_ahead`, and returns a
        warning or an empty string. Skips other faults. Raises Refusal and NotYet.
        """
        if not FAULTS[fault.kind_name].probes_links:
            return ""
        scope = find_scope(fault, self._services.cache)
        is_open = self._network_open.pop(fault.id, False)
        return await check_network(
            self._agents, chosen, scope, self._find_faulted_pods(scope), is_open=is_open
        )

    def _find_faulted_pods(self, scope: Scope) -> set[str]:
        """Returns the pod names in the scope's namespace that an active or healing fault affects."""
        return find_faulted_pods(self._faults.open(), scope.system.namespace, self._services.clock.now())

    async def _wait_to_choose(
        self, fault: FaultResource, write: FaultStatusWriter, error: NotYet
    ) -> float | None:
        """Reports that targets cannot be chosen yet, and returns the seconds until the next attempt.

        Refuses the fault once it has waited for `SELECT_WINDOW_S`.
        """
        created = fault.status.round_started_at or fault.metadata.creation_timestamp
        if created is not None:
            age = self._services.clock.now() - parse_time(created)
            if age > timedelta(seconds=SELECT_WINDOW_S):
                await write.refuse(error.reason, f"{error}, for {SELECT_WINDOW_S:.0f} s")
                return RETRY_S
        write.condition("Selected", None, error.reason, f"waiting: {error}")
        await write.save()
        return FAST_POLL_S if error.reason in ("NoLeader", "HealNotProven") else ACTIVE_POLL_S

    async def _inject(self, fault: FaultResource, write: FaultStatusWriter) -> float | None:
        """Has the agents apply the fault to the targets in its status, and posts an Event on each affected
        pod. Returns the seconds until the next pass, or None after giving up.

        Once all agents confirm, records the injection and the time of the heal, and begins the proof.
        Otherwise retries or gives up.
        """
        self._leases.sync()
        nodes = self._leases.list_nodes(fault.id)
        late = await self._leases.settle(fault.id, nodes, AGENT_WAIT_S)
        problem = _describe_problems(fault.id, nodes, late) if nodes else "none of its pods is running"
        now = self._services.clock.now()
        self._announce(fault, write)  # Even a failed injection may have hit some pods.
        if problem:
            return await self._retry_or_give_up(write, problem)
        status = fault.status
        status.injected_at = format_time(now)
        status.heals_at = format_time(self._compute_end(fault))
        write.condition("Injected", True, "Applied", "every agent has applied it")
        self._continuity.note_injection(fault, write, self._locate_pods(fault))
        done = FAULTS[fault.kind_name].describe(fault, "does" if fault.spec.triggered else "done")
        await write.save("Injected", f"{done} until {status.heals_at}")
        return await self._prove(fault, write)

    def _compute_end(self, fault: FaultResource) -> datetime:
        """Returns when an injected fault ends: after its duration, unless its kind shifts that."""
        assert fault.status.injected_at is not None
        length_ms = fault.spec.lasts.ms + FAULTS[fault.kind_name].shift_end_ms(self._services, fault)
        return parse_time(fault.status.injected_at) + timedelta(milliseconds=length_ms)

    async def _retry_or_give_up(self, write: FaultStatusWriter, problem: str) -> float | None:
        """Records why the agents have not confirmed an injection, and returns the seconds until the retry.

        Once its time is over, sets `Injected` to False, withdraws the injection and returns None.
        """
        selected_at = write.since("Selected")
        assert selected_at is not None
        window_s = INJECT_WINDOW_S + FAULTS[write.fault.kind_name].start_up_s
        # A slow agent gets new faults one at a time, so the window counts from its latest progress.
        progress_at = self._leases.last_progress_at(write.fault.id, parse_time(selected_at))
        if self._services.clock.now() - progress_at < timedelta(seconds=window_s):
            write.condition("Injected", None, "Applying", problem)
            await write.save()
            return FAST_POLL_S
        problem += write.what_next("AgentFailed")
        write.condition("Injected", False, "AgentFailed", f"given up: {problem}")
        write.fault.status.message = problem[:1024]
        await write.save("InjectionFailed", problem, warning=True)
        self._leases.sync()
        return None

    async def _prove(self, fault: FaultResource, write: FaultStatusWriter) -> float | None:
        """Probes the fault's effect, records the onsets and the result in `EffectObserved`, and returns the
        seconds until the next pass.

        The condition stays undecided while the proof waits for traffic. A failed proof makes it False after
        `PROVE_WINDOW_S`, or at once if the fault is refuted.
        """
        status = fault.status
        assert status.injected_at is not None
        # Noted before the probe, so that a restart during the probe leads to another proof.
        containers = self._get_container_ids(fault)
        proof = await self._probe(fault, active=True)
        record_onsets(status, dict(proof.onsets))
        now = self._services.clock.now()
        if (proof.holds or proof.pending) and status.is_false("EffectObserved"):
            status.message = None
        if proof.holds:
            self._proven[fault.id] = containers
            if status.observed_at is None:
                status.observed_at = format_time(now)
            write.condition("EffectObserved", True, "ProbesAgree", proof.said)
            does = FAULTS[fault.kind_name].describe(fault)
            await write.save("EffectObserved", f"probes prove that it {does}")
            return self._seconds_until_next_pass(fault)
        trying_since = write.since("EffectObserved") or status.injected_at
        trying = now - parse_time(trying_since) < timedelta(seconds=PROVE_WINDOW_S)
        if proof.pending:
            write.condition("EffectObserved", None, "AwaitingTraffic", proof.said)
            await write.save()
            return min(FAST_POLL_S if trying else ACTIVE_POLL_S, self._seconds_until_next_pass(fault))
        if trying and not fault.status.is_false("EffectObserved") and not fault.refutation:
            write.condition("EffectObserved", None, "Probing", proof.said)
            await write.save()
            return FAST_POLL_S
        is_first_failure = not status.is_false("EffectObserved")
        write.condition("EffectObserved", False, "ProbesDisagree", proof.said)
        status.message = proof.said[:1024]
        await write.save("EffectNotObserved" if is_first_failure else "", proof.said, warning=True)
        return min(1.0, self._seconds_until_next_pass(fault))

    async def _maintain(self, fault: FaultResource, write: FaultStatusWriter) -> float | None:
        """Runs one pass of an active fault, and returns the seconds until the next. Its leases are renewed
        elsewhere.

        Lifts the fault or puts it back when that is due. Unless it is lifted, records interruptions and
        replaced pods, measures it, proves it again if needed, and follows its role.
        """
        assert fault.status.heals_at is not None
        end = max(self._compute_end(fault), self._services.clock.now())
        # A fault's kind may bring its end forward, but never postpone it.
        if end < parse_time(fault.status.heals_at) and not fault.status.extended_to:
            fault.status.heals_at = format_time(end)
        if seconds_until_change(fault, self._services.clock.now()) <= 0:
            if fault.status.lifted:
                self._continuity.note_resumption(fault)
                await self._gaps.put_back(fault, write)
            else:
                await self._continuity.note_interruption(fault, write)
                await self._gaps.lift(fault, write)
        if fault.status.lifted:
            return (
                self._seconds_until_next_pass(fault) if await self._gaps.verify(fault, write) else FAST_POLL_S
            )
        if fault.spec.follows or self._leases.list_overdue(fault.id) or not self._leases.list_nodes(fault.id):
            self._leases.sync()
        await self._continuity.note_interruption(fault, write)
        await self._continuity.note_absence(fault, write)
        awaits_pod = await self._note_replacements(fault, write)
        if not awaits_pod:
            await self._note_restarts(fault, write)
        self._announce(fault, write)
        self._continuity.extend_vouched_until(fault)
        every_s = max(FAULTS[fault.kind_name].measure_every_s, self._leases.count() / MAX_MEASUREMENTS_PER_S)
        if self._services.clock.monotonic() - self._measured_at.get(fault.id, 0.0) >= every_s:
            await self._measure(fault, write)
        await self._look_up(fault)
        await write.save()
        if self._leases.list_overdue(fault.id):
            return self._seconds_until_next_pass(fault)
        if (not fault.status.is_true("EffectObserved") and not awaits_pod) or fault.refutation:
            return await self._prove(fault, write)
        if fault.spec.follows and await self._follow(fault, write):
            return FAST_POLL_S
        return self._seconds_until_next_pass(fault)

    async def _note_replacements(self, fault: FaultResource, write: FaultStatusWriter) -> bool:
        """Follows or reports replaced pods. Returns whether the next proof must wait for a successor."""
        await self._continuity.follow_successors(fault, write, self._faults.all(), self._services)
        changing = find_pods_being_replaced(fault, self._faults.open())
        if not any(side.follow for side in fault.spec.all_sides):
            await self._continuity.note_replacement(fault, write, self._services.cache, changing)
        await self._continuity.admit_newcomers(fault, write, self._faults.all(), self._services)
        await self._continuity.note_added_workers(fault, write, self._services.cache)
        if changing:
            await self._continuity.note_escape(fault, write, self._faults.all(), self._services)
        if not changing or not fault.status.observed_at:
            return False
        return bool(changing - {name for name, pod in self._locate_pods(fault).items() if pod.is_running})

    def _announce(self, fault: FaultResource, write: FaultStatusWriter) -> None:
        """Posts a warning Event on each affected pod, once per fault and pod, because the pod's owner may not
        be able to see the fault itself.
        """
        does = FAULTS[fault.kind_name].describe(fault)
        message = f"{fault.kind_name} {write.namespace}/{write.name} {does} (duration {fault.spec.lasts})"
        for pod in fault.status.hit_pods or list_affected_pods(fault, self._services.cache):
            if (hit := (fault.id, pod["metadata"].get("uid", ""))) not in self._announced:
                self._announced.add(hit)
                write.post(pod, "FaultInjected", message, warning=True)

    def _watches_restarts(self, fault: FaultResource) -> bool:
        """Returns whether container restarts are still recorded: from injection until after the heal.

        False for a kind of fault that replaces pods.
        """
        status = fault.status
        if FAULTS[fault.kind_name].replaces is not None:
            return False
        if not status.injected_at or not status.healed_at:
            return bool(status.injected_at)
        since_heal = self._services.clock.now() - parse_time(status.healed_at)
        return since_heal.total_seconds() < FAULTS[fault.kind_name].aftermath_s

    async def _report_restarts(self, fault: FaultResource, write: FaultStatusWriter) -> None:
        """Records new container restarts and, if there are any, sets Restarted and posts a warning."""
        if record_restarts(fault, self._faults.all(), self._services.cache):
            message = describe_restarts(fault.status.restarts, fault.spec.restart_cause)
            write.condition("Restarted", True, "ContainerRestarted", message)
            await write.save("ContainerRestarted", message, warning=True)

    async def _note_restarts(self, fault: FaultResource, write: FaultStatusWriter) -> None:
        """Resets the proof if an affected container was restarted, so that the effect is proven again.

        In that case also saves the status, and waits for the agents to confirm the injection.
        """
        containers = self._get_container_ids(fault)
        if self._proven.setdefault(fault.id, containers) != containers and fault.status.is_true(
            "EffectObserved"
        ):
            write.condition("EffectObserved", None, "Probing", "an affected pod was restarted")
            await write.save()
            await self._leases.settle(fault.id, self._leases.list_nodes(fault.id), AGENT_WAIT_S)

    def _get_container_ids(self, fault: FaultResource) -> frozenset[str]:
        """Returns the IDs of the current containers of the pods that the fault involves."""
        return frozenset(pod.ref.container_id for pod in self._locate_pods(fault).values())

    async def _follow(self, fault: FaultResource, write: FaultStatusWriter) -> bool:
        """Chooses the targets again and, if other pods now have the fault's role, saves the new status,
        resets the proof and syncs the leases. Returns whether the fault moved, which is False if no choice is
        possible now.
        """
        try:
            scope = find_scope(fault, self._services.cache)
            if fault.id not in self._services_by_fault:
                self._services_by_fault[fault.id] = await list_services_for_choice(
                    self._services, fault, scope
                )
            scope = with_container_choices(
                fault, scope, self._services.cache, self._services_by_fault[fault.id]
            )
            status = choose_now(self._services, fault, scope)
            if status == fault.status:
                if {side.follow for side in fault.spec.all_sides} == {True, False}:  # One side is pinned.
                    await self._continuity.note_replacement(fault, write, self._services.cache)
                return False
            await record_services(self._services, status, scope)
        except NotYet, Refusal:
            return False
        fault.status = status
        if not fault.spec.triggered:
            record_onsets(
                status, dict.fromkeys(self._locate_pods(fault), format_time(self._services.clock.now()))
            )
        does = FAULTS[fault.kind_name].describe(fault)
        write.condition("Selected", True, "Followed", does)
        write.condition("EffectObserved", None, "Probing", "the role moved")
        await write.save("Followed", f"the role moved: {does}")
        self._leases.sync()
        return True

    async def _measure(self, fault: FaultResource, write: FaultStatusWriter) -> None:
        """Updates an injected fault's figures if its kind has any, and sets `Interrupted` if they show an
        interruption. The previous figures stay if an agent does not answer.
        """
        measure = FAULTS[fault.kind_name].measure
        if measure is not None and fault.status.injected_at:
            self._measured_at[fault.id] = self._services.clock.monotonic()
            with contextlib.suppress(AgentError, NotYet, Refusal):
                await measure(self._agents, fault, find_scope(fault, self._services.cache))
            if (interruption := fault.interruption) and not fault.status.is_true("Interrupted"):
                await write.interrupt(*interruption)

    async def _look_up(self, fault: FaultResource) -> None:
        """Repeats the kind's lookup, such as of host names, at most every `LOOK_UP_EVERY_S`.

        The previous answers stay if it fails or lasts until the heal.
        """
        look_up = FAULTS[fault.kind_name].look_up
        clock = self._services.clock
        last_at = self._looked_up_at.setdefault(fault.id, clock.monotonic())
        if look_up is not None and clock.monotonic() - last_at >= LOOK_UP_EVERY_S:
            assert fault.status.heals_at is not None
            left_s = (parse_time(fault.status.heals_at) - clock.now()).total_seconds()
            with contextlib.suppress(NotYet, Refusal, TimeoutError):
                async with asyncio.timeout(left_s):  # A silent name server must not delay the heal.
                    scope = find_scope(fault, self._services.cache)
                    await look_up(self._services, self._agents, fault, scope)
            self._looked_up_at[fault.id] = clock.monotonic()

    async def _heal(self, fault: FaultResource, write: FaultStatusWriter) -> float | None:
        """Has the agents remove the fault, takes its last measurements, sets `Healed`, and verifies the heal.
        Returns the seconds until the next pass, or None.

        While a late agent's lease still runs, only records that the fault is healing.
        """
        # Measured before the removal too, because the agents may drop its figures with the fault.
        if write.since("Healed") is None:
            await self._measure(fault, write)
        self._leases.sync()
        nodes = [self._leases.get_node(name) for name in self._list_nodes(fault)]
        late = await self._leases.settle(fault.id, nodes, AGENT_WAIT_S)
        clock = self._services.clock
        # An agent that does not answer may still apply the fault, but only until its lease expires.
        if any(lease.free_at() > clock.monotonic() for lease in late):
            write.condition("Healed", None, "Healing", _describe_problems(fault.id, nodes, late))
            await write.save()
            return FAST_POLL_S
        if not late:
            await self._measure(fault, write)
        await self._continuity.note_early_end(fault, write, nodes)
        status = fault.status
        status.healed_at = format_time(clock.now())
        status.vouched_until = None
        if not status.injected_at:
            write.condition("Injected", False, "Cancelled", "ended before it was injected")
        cause = "its lease ended" if late else "every agent removed it"
        write.condition("Healed", True, "LeaseEnded" if late else "Removed", cause)
        await write.save("Healed", f"healed {status.shown}: {cause}")
        return await self._verify_heal(fault, write)

    async def _verify_heal(self, fault: FaultResource, write: FaultStatusWriter) -> float | None:
        """Probes that the effect is gone, and sets HealVerified, or gives up after a while.

        Returns the seconds until the next pass, or None if none is needed.
        """
        status = fault.status
        assert status.healed_at is not None
        proof = await self._probe(fault, active=False)
        now = self._services.clock.now()
        if proof.holds:
            status.heal_verified_at = format_time(now)
            write.condition("HealVerified", True, "ProbesAgree", proof.said)
            await write.save("HealVerified", f"probes prove the heal of {status.shown}")
            return 0.0 if awaits_round(fault) else None
        is_inherited = parse_time(status.injected_at or status.healed_at) < self._started_at
        window_s = INHERITED_VERIFY_WINDOW_S if is_inherited and not fault.scenario else VERIFY_WINDOW_S
        waited_s = (now - parse_time(status.healed_at)).total_seconds()
        given_up = waited_s > window_s + FAULTS[fault.kind_name].heal_wait_s
        write.condition("HealVerified", False if given_up else None, "ProbesDisagree", proof.said)
        await write.save(*(("HealNotVerified", proof.said) if given_up else ()), warning=given_up)
        if given_up:
            return None
        return FAST_POLL_S if waited_s < VERIFY_WINDOW_S else RETRY_S

    async def _probe(self, fault: FaultResource, *, active: bool) -> Proof:
        """Proves the effect if `active`, otherwise the heal. The proof fails if nothing can be measured."""
        try:
            scope = find_scope(fault, self._services.cache)
            return await FAULTS[fault.kind_name].prove(self._agents, fault, scope, active)
        except (AgentError, NotYet, Refusal) as error:
            return Proof(False, str(error))

    def _seconds_until_next_pass(self, fault: FaultResource) -> float:
        """Returns the seconds until the heal, the next flap or the next poll, whichever comes first."""
        assert fault.status.heals_at is not None
        now = self._services.clock.now()
        remaining_s = min(
            (parse_time(fault.status.heals_at) - now).total_seconds(), seconds_until_change(fault, now)
        )
        return max(0.0, min(remaining_s, FOLLOW_POLL_S if fault.spec.follows else ACTIVE_POLL_S))


def _describe_problems(fault: str, nodes: list[NodeLease], late: list[NodeLease]) -> str:
    """Returns why some agents have not applied or removed the fault; empty if all have."""
    problems = [lease.error or f"the agent of node {lease.node} has not answered yet" for lease in late]
    problems += filter(None, (lease.describe_refusal(fault) for lease in nodes))
    for lease in nodes:
        problems += [
            f"pod {pod}: {why}" if pod else f"node {lease.node}: {why}"
            for (owner, pod), why in sorted(lease.applied.items())
            if owner == fault and why
        ]
    return abridge(problems)
