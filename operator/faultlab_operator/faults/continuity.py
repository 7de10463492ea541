"""Records a fault's start, end and interruptions in its status, and moves the fault to replaced pods."""

import contextlib
from collections.abc import Collection
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from faultlab.text import join_names
from faultlab_operator.common.formatting import abridge
from faultlab_operator.common.load_pods import find_load_name, is_worker_pod_name
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.core.cache import Cache
from faultlab_operator.core.clock import Clock
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import LEASE_MS, Scope
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.impact import (
    find_escaped_pods,
    find_replaced_pods,
    is_replacing_pods,
    match_successors,
    record_onsets,
    record_successors,
)
from faultlab_operator.faults.leases import Leases, NodeLease
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.resource import LEADERSHIP_ROLES, MAX_GAPS, FaultResource, Gap
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.faults.status_writer import FaultStatusWriter
from faultlab_operator.faults.target_selection import hand_over, record_services
from faultlab_operator.services import Services

AGENT_WAIT_S: Final = 1.5
VOUCH_STEP: Final = timedelta(seconds=1.5)
"""`vouchedUntil` advances by at least this much, so only every second renewal costs a status write."""
ESCAPE_SHARE: Final = 0.25
"""The share of a fault's duration for which a pod may run unaffected beside its predecessor or successor."""
MIN_ESCAPE_S: Final = 2.0


def _open_lapse(fault: FaultResource, now: datetime) -> None:
    """Records a lapse from the end of the last confirmed lease, unless one is going on."""
    status = fault.status
    last = status.lapses[-1] if status.lapses else None
    if last is None or last.ended_at:
        start = min(now, parse_time(status.vouched_until)) if status.vouched_until else now
        lapse = Gap(number=last.number + 1 if last else 1, started_at=format_time(start))
        status.lapses = [*status.lapses, lapse][-MAX_GAPS:]


class ContinuityTracker:
    """Records in each fault's status whether its leases kept it in effect without a gap."""

    def __init__(self, leases: Leases, clock: Clock) -> None:
        self._leases = leases
        self._clock = clock
        self._owned_faults: set[str] = set()
        """Faults that this process injected, or found in effect without a gap."""
        self._scope_at_choice: dict[str, Scope] = {}
        """The scope in which each fault on links was chosen.

        An operator that starts later lacks it, and reports a replaced pod instead of following it.
        """

    def forget(self, known: set[str]) -> None:
        """Drops the state of all faults whose id is not in `known`."""
        self._owned_faults &= known
        self._scope_at_choice = {
            fault: scope for fault, scope in self._scope_at_choice.items() if fault in known
        }

    def note_choice(self, fault: FaultResource, cache: Cache) -> None:
        """Remembers the fault's scope for `follow_successors`.

        Skips faults on zones, as a successor may be in another.
        """
        if fault.spec.on_links and not fault.spec.follows and not fault.spec.needs_node_labels:
            with contextlib.suppress(NotYet, Refusal):
                scope = find_scope(fault, cache)
                self._scope_at_choice[fault.id] = replace(scope, leader=fault.status.leader_at_injection)

    async def follow_successors(
        self,
        fault: FaultResource,
        write: FaultStatusWriter,
        faults: Collection[FaultResource],
        services: Services,
    ) -> None:
        """Moves a fault on links from pods that another fault has removed to their successors: saves the new
        status with their onsets, and syncs the leases. Leaves the status alone if there is no successor or
        the move is not possible.
        """
        scope = self._scope_at_choice.get(fault.id)
        successor_of = {} if scope is None else match_successors(fault, faults, scope.members)
        if scope is None or not successor_of:
            return
        try:
            members = find_scope(fault, services.cache).members
            # A StatefulSet's pod stays a member under its name.
            successor_of = {old: new for old, new in successor_of.items() if old not in members}
            moved = hand_over(fault, scope, successor_of) if successor_of else None
            if moved is None:
                if successor_of.keys() & FAULTS[fault.kind_name].touches(fault):
                    del self._scope_at_choice[fault.id]  # So that the replacement is reported at once.
                return
            await record_services(services, *moved)
        except NotYet, Refusal:
            return
        kind = FAULTS[fault.kind_name]
        before = FAULTS[fault.kind_name].touches(fault)
        fault.status = moved[0]
        if kind.covers_predecessors:
            record_successors(fault.status, successor_of)
        if new := sorted(kind.touches(fault) - before):
            record_onsets(fault.status, dict.fromkeys(new, format_time(services.clock.now())))
            write.condition("Selected", True, "Followed", kind.describe(fault))
        await write.save("Followed" if new else "", f"pods were replaced: {kind.describe(fault)}")
        self._scope_at_choice[fault.id] = moved[1]
        self._leases.sync()

    async def admit_newcomers(
        self,
        fault: FaultResource,
        write: FaultStatusWriter,
        faults: Collection[FaultResource],
        services: Services,
    ) -> None:
        """Extends a fault to the members that have joined its system, if its kind does that: saves the new
        status with the condition `Joined`, and syncs the leases.

        Waits while another fault replaces pods, because a successor takes its predecessor's place instead.
        """
        kind = FAULTS[fault.kind_name]
        if kind.admit is None or fault.spec.follows or is_replacing_pods(fault, faults):
            return
        extended = fault.model_copy(update={"status": fault.status.model_copy()})
        try:
            scope = find_scope(fault, services.cache)
            if not (joined := kind.admit(extended, scope)):
                return
            await record_services(services, extended.status, scope)
        except NotYet, Refusal:
            return
        fault.status = extended.status
        fault.status.does = kind.describe(fault)[:1024]
        affected = kind.touches(fault).intersection(joined)
        record_onsets(fault.status, dict.fromkeys(affected, format_time(services.clock.now())))
        outcome = "on the largest side that is not cut off" if affected else "and stayed uncut"
        message = f"{join_names(abbreviate_names(joined))} joined during the fault, {outcome}"
        write.condition("Selected", True, "Followed", kind.describe(fault))
        write.condition("Joined", True, "PutOnOneSide" if affected else "Uncut", message)
        await write.save("Joined", message)
        self._leases.sync()

    async def note_added_workers(self, fault: FaultResource, write: FaultStatusWriter, cache: Cache) -> None:
        """Names the worker pods that scaling has added to a load whose links the fault covers.

        They were not there when the links were chosen, so they escape it.
        """
        covered = FAULTS[fault.kind_name].touches(fault)
        loads = set(filter(None, map(find_load_name, covered)))
        if not (fault.spec.on_links and loads):
            return
        try:
            workers = filter(is_worker_pod_name, find_scope(fault, cache).load_pods)
        except NotYet, Refusal:
            return
        if added := [pod for pod in workers if find_load_name(pod) in loads and pod not in covered]:
            message = f"the fault does not cover {join_names(abbreviate_names(added))}, added after it began"
            if message != fault.status.condition("CoversLoad").message:
                write.condition("CoversLoad", False, "WorkerPodsAdded", message)
                await write.save("WorkerPodsAdded", message, warning=True)

    def note_resumption(self, fault: FaultResource) -> None:
        """Takes ownership of a fault that was lifted when this operator started, so that its absence is no
        lapse.
        """
        self._owned_faults.add(fault.id)

    def note_injection(
        self, fault: FaultResource, write: FaultStatusWriter, pods: dict[str, PodLocation]
    ) -> None:
        """Takes ownership of a newly injected fault, advances `vouchedUntil`, and records its onset on each
        pod, unless it waits for a trigger.

        The onset is the time of the first request, since agents act before they respond.
        """
        self._owned_faults.add(fault.id)
        self.extend_vouched_until(fault)
        selected_at = write.since("Selected")
        assert selected_at is not None
        sent = self._leases.get_first_send_times(fault.id, parse_time(selected_at))
        if fault.spec.triggered or not sent:
            return
        first = min(sent.values())
        fault.status.began_at = format_time(first)  # A fault on nodes may have no pods, and so no onsets.
        # A fault between members affects a pod as soon as any other node has applied its share.
        by_node = sent if FAULTS[fault.kind_name].makes(fault) else {}
        record_onsets(
            fault.status, {name: format_time(by_node.get(pod.node, first)) for name, pod in pods.items()}
        )

    def extend_vouched_until(self, fault: FaultResource) -> None:
        """Advances `vouchedUntil` to the end of the confirmed leases, but not past the heal.

        Skips advances smaller than `VOUCH_STEP`.
        """
        status = fault.status
        until = self._leases.confirmed_until(fault.id)
        if until is None or status.heals_at is None:
            return
        if status.vouched_until is None or until - parse_time(status.vouched_until) >= VOUCH_STEP:
            status.vouched_until = format_time(min(until, parse_time(status.heals_at)))

    async def note_interruption(self, fault: FaultResource, write: FaultStatusWriter) -> None:
        """Records in the status that the fault is suspended because a node's lease is overdue, or that it had
        lapsed and is back in effect. Records nothing if its leases have held.

        For a fault inherited from an earlier operator, first waits for the agents, and counts it as lapsed if
        any of them did not have it.
        """
        has_lapsed = self._leases.was_interrupted(fault.id)
        if fault.id not in self._owned_faults:
            nodes = self._leases.list_nodes(fault.id)
            late = await self._leases.settle(fault.id, nodes, AGENT_WAIT_S)
            if not late:
                self._owned_faults.add(fault.id)
                has_lapsed = has_lapsed or any(
                    lease.found is None or fault.id not in lease.found for lease in nodes
                )
        overdue = self._leases.list_overdue(fault.id)
        if overdue or has_lapsed:
            _open_lapse(fault, self._clock.now())
        lapses = fault.status.lapses
        if lapses and not lapses[-1].ended_at and not overdue and fault.id in self._owned_faults:
            lapses[-1].ended_at = format_time(self._clock.now())
        if overdue and write.get_reason("EffectObserved") != "LeaseRanOut":
            node_names = ", ".join(lease.node for lease in overdue)
            write.condition(
                "EffectObserved", None, "LeaseRanOut", f"it is not in effect on node {node_names}"
            )
            if refusal := max(lease.describe_refusal(fault.id) for lease in overdue):
                await write.interrupt("AgentRefused", refusal)
            else:
                await self._record_lapse(
                    write, f"it is suspended on all nodes until the agent of node {node_names} is back"
                )
        elif has_lapsed and not overdue:
            write.condition("EffectObserved", None, "Probing", "injected again")
            until = fault.status.heals_at
            await self._record_lapse(write, f"it healed for a while and is back in effect until {until}")
            self._leases.clear_interruption(fault.id)

    async def note_early_end(
        self, fault: FaultResource, write: FaultStatusWriter, nodes: list[NodeLease]
    ) -> None:
        """Records that the fault may have ended early, because nobody watched it to its end.

        An operator that comes back after the end knows that it lasted if the agents still found it, or if
        the lease that it was injected with outlasts its duration.
        """
        if not fault.status.injected_at or fault.status.lifted:
            return
        outlasted = fault.spec.lasts.ms <= LEASE_MS
        found = all(lease.found is not None and fault.id in lease.found for lease in nodes)
        lasted = found or outlasted or fault.id in self._owned_faults
        if not lasted or self._leases.was_interrupted(fault.id):
            _open_lapse(fault, self._clock.now())
            if not fault.status.is_true("Interrupted"):
                await self._record_lapse(write, "it may have healed early")

    async def note_replacement(
        self, fault: FaultResource, write: FaultStatusWriter, cache: Cache, replacing: Collection[str] = ()
    ) -> None:
        """Records that an affected pod is gone for good. Its successor has another name, and is spared.

        `replacing` lists the pods that another fault is replacing, whose successors may still be followed.
        """
        if fault.status.is_true("Interrupted"):
            return
        awaited = replacing if fault.id in self._scope_at_choice else ()
        if gone := [name for name in find_replaced_pods(fault, cache) if name not in awaited]:
            message = (
                f"{join_names(abbreviate_names(gone))} left the system during the fault, "
                "and a pod that takes its place is not "
                "affected: write follow: true beside the target's labels to affect that one too"
            )
            await write.interrupt("PodReplaced", message)

    async def note_escape(
        self,
        fault: FaultResource,
        write: FaultStatusWriter,
        faults: Collection[FaultResource],
        services: Services,
    ) -> None:
        """Sets `Interrupted` and saves a warning if a terminating pod, or a rollout's extra pod, has been
        outside the fault for long. Skips a fault that is already interrupted or follows a leadership role.
        """
        status = fault.status
        allowed_s = max(MIN_ESCAPE_S, ESCAPE_SHARE * fault.spec.lasts.seconds)
        since = services.clock.now() - timedelta(seconds=allowed_s)
        if status.is_true("Interrupted") or not status.injected_at:
            return
        if any(side.follow and side.role in LEADERSHIP_ROLES for side in fault.spec.all_sides):
            return  # The fault deliberately leaves a pod that has lost the role.
        if since > parse_time(status.injected_at) and (
            pods := find_escaped_pods(fault, faults, services.cache, since)
        ):
            message = (
                f"{join_names(abbreviate_names(pods))} ran unaffected for more than {allowed_s:.0f} s while "
                "pods were "
                "replaced, and may have served clients: make the fault longer, or run the faults in turn"
            )
            await write.interrupt("PodReplaced", message)

    async def _record_lapse(self, write: FaultStatusWriter, consequence: str) -> None:
        """Sets the Interrupted condition and posts a warning, because the fault's lease ran out."""
        message = (
            f"the lease of {LEASE_MS / 1000:.0f} s ran out before it was renewed (the machine was too "
            f"busy, or the operator or an agent was away): {consequence}"
        )
        await write.interrupt("LeaseRanOut", message)

    async def note_absence(self, fault: FaultResource, write: FaultStatusWriter) -> None:
        """Sets `Renewed` to False, with a warning, when an agent fails to renew the fault, and back to True
        when all agents recover. Within the lease nothing is lost.
        """
        errors = [lease.error for lease in self._leases.list_nodes(fault.id) if lease.error]
        if errors and not fault.status.is_false("Renewed"):
            write.condition("Renewed", False, "AgentUnreachable", abridge(errors))
            await write.save("NotRenewed", "; ".join(errors), warning=True)
        elif not errors and fault.status.is_false("Renewed"):
            write.condition("Renewed", True, "Renewed", "all agents renew it again")
            await write.save()
