"""Reconstructs the members' states in a past run from their events. Pure."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.common import Campaign, Machine, ReplicaState
from faultlab.contract.member import MemberStatus
from faultlab.contract.run import MemberView, RunEvent
from faultlab.contract.web_ui import LogEnds, Spread, System, Tick
from faultlab_operator.common.times import parse_unix_ms
from faultlab_operator.core import Key
from faultlab_operator.faults.contract import Outage
from faultlab_operator.judge.leadership import is_election
from faultlab_operator.replay.pods import (
    JOINED,
    find_absent_pods,
    map_members_to_systems,
    select_joins_and_leaves,
)
from faultlab_operator.replay.view_model import (
    build_system_document,
    get_drawing,
    get_placements,
)
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import Place

MAX_NAMED_ABSENT: Final = 2
"""More absent pods of a workload are only counted: their names are long, and the diagram shows them."""


class MemberTracker:
    """Tracks the members of all systems of one run."""

    def __init__(
        self, record: RunRecord, id_of_system: Callable[[str], str], outages: Sequence[Outage] = ()
    ) -> None:
        self._outages = outages
        self._began_ms = parse_unix_ms(record.started_at) or 0
        self._history_began_at = record.load_started_at
        self._ids = {name: id_of_system(name) for name in record.members}
        self._system_by_member = map_members_to_systems(record)
        self._workloads = record.workloads
        self._absent: set[str] = set()
        self._machines: dict[str, Machine] = {}
        self._views: dict[str, dict[str, MemberView]] = {name: {} for name in record.members}
        for member, name in self._system_by_member.items():
            self._views[name][member] = MemberView(member, False)
        self._placements: dict[str, Mapping[str, Place]] = {
            name: get_placements(_rebuild_manifest(record, name)) for name in record.members
        }
        self._drawings = {name: get_drawing(_rebuild_manifest(record, name)) for name in record.members}

    def iter_changes(self, events: Sequence[RunEvent]) -> Iterator[System | Tick | Spread]:
        """Yields the replay's documents for these events, each kind in order of time.

        They are a `System` whenever a member's state changes, a `Tick` for each checkpoint of a member's log,
        and the documents that the system itself derives from them.
        """
        reported = [
            event for event in events if event.source == "member" and event.subject in self._system_by_member
        ]
        for name, system_id in self._ids.items():
            if system := SYSTEMS.get(system_id.partition("/")[0]):
                own = [event for event in reported if self._system_by_member[event.subject or ""] == name]
                views = system.display.replay_views(system_id, own)
                yield from (view for view in views if view.at_ms >= self._began_ms)
        systems_with_leader = {
            self._system_by_member[event.subject or ""] for event in reported if is_election(event)
        }
        joins_and_leaves = [
            event for event in select_joins_and_leaves(events) if event.subject in self._system_by_member
        ]
        machine_events = [
            msgspec.structs.replace(event, subject=member)
            for event, machine in with_facts(events, Machine)
            for member in machine.members
            if member in self._system_by_member
        ]
        reported = sorted(
            [*reported, *self._infer_start_events(events), *joins_and_leaves, *machine_events],
            key=lambda event: event.wall_time,
        )
        self._absent = find_absent_pods(joins_and_leaves)
        for name in self._views:
            yield self._build_document(name, self._began_ms, name in systems_with_leader)
        for at_ms, member, event in self._merge_timeline(reported):
            name = self._system_by_member[member]
            if event is None:
                yield self._build_document(name, at_ms, name in systems_with_leader)
            elif machine := facts_of(event, Machine):
                self._machines[member] = machine
                yield self._build_document(name, at_ms, name in systems_with_leader)
            elif event.source == "scenario":
                if event.type == JOINED:
                    self._absent = self._absent - {member}
                else:
                    self._absent = self._absent | {member}
                yield self._build_document(name, at_ms, name in systems_with_leader)
            else:
                yield from self._apply(member, event, at_ms, name in systems_with_leader)

    def _apply(
        self, member: str, event: RunEvent, at_ms: int, has_leader_role: bool
    ) -> Iterator[System | Tick]:
        """Updates a member's view with an event that it reported, and yields the resulting documents."""
        name = self._system_by_member[member]
        system_id = self._ids[name]
        system = SYSTEMS.get(system_id.partition("/")[0])
        if event.weight == "checkpoint":
            if (ends := _extract_log_ends(event)) is not None:
                yield Tick(at_ms, logs={system_id: {member: ends}})
            return
        if system is not None and event.type in system.topology.shard_events:
            return
        before = self._views[name][member]
        self._views[name][member] = after = _apply_event_to_view(before, event, has_leader_role)
        if after != before:
            yield self._build_document(name, at_ms, has_leader_role)

    def _merge_timeline(self, reported: Sequence[RunEvent]) -> list[tuple[int, str, RunEvent | None]]:
        """Returns (time, member, event) for each change, in order.

        The event is None where an outage begins or ends.
        """
        # A system that existed before the run has earlier events. They are moved to the run's start.
        timeline: list[tuple[int, str, RunEvent | None]] = [
            (max(self._began_ms, parse_unix_ms(event.wall_time) or 0), event.subject or "", event)
            for event in reported
        ]
        for member, from_ms, until_ms, _ in self._outages:
            if member in self._system_by_member:
                timeline += [(at_ms, member, None) for at_ms in (from_ms, until_ms) if at_ms is not None]
        return sorted(timeline, key=lambda change: change[0])

    def _infer_start_events(self, events: Sequence[RunEvent]) -> Iterator[RunEvent]:
        """Yields a start event for each member that reports no events at all.

        The members are up when WarmUp begins, or when the history does: a system's own clients begin earlier.
        """
        reporting = {event.subject for event in events if event.source == "member"}
        warm_up_times = [
            event.wall_time for event in events if event.type == "PhaseChanged" and event.subject == "WarmUp"
        ]
        if warm_up_times:
            up_at = min(warm_up_times[0], self._history_began_at or warm_up_times[0])
            for member in sorted(self._system_by_member.keys() - reporting):
                yield RunEvent(0, up_at, "member", "Started", "", subject=member)

    def _build_document(self, name: str, at_ms: int, has_leader_role: bool) -> System:
        """Returns a system's document at a time, with the members' outages applied."""
        views = {member: view for member, view in self._views[name].items() if member not in self._absent}
        unready: set[str] = set()
        for outage in self._outages:
            view = views.get(outage.member)
            if view is None or not outage.covers(at_ms):
                continue
            if outage.state != "unready":
                views[outage.member] = msgspec.structs.replace(view, reachable=False)
            elif view.status is not None:
                unready.add(outage.member)
                status = msgspec.structs.replace(view.status, ready=False)
                views[outage.member] = msgspec.structs.replace(view, status=status)
        kind, namespace, system_name = self._ids[name].split("/")
        key = Key(kind, namespace, system_name)
        placements = self._placements[name]
        document = build_system_document(
            key, at_ms, views, placements, ready=False, workloads=self._workloads, machines=self._machines
        )
        absent = [
            member.name for member in document.members if not member.reachable or member.name in unready
        ]
        ready = document.leader is not None if has_leader_role else not absent
        # Without a leader the page says so itself; before any member has answered, the system is starting.
        has_started = any(view.status is not None for view in views.values())
        is_counted = len(absent) > MAX_NAMED_ABSENT and absent[0] in self._workloads
        absent_text = f"{len(absent)} pods" if is_counted else ", ".join(absent)
        message = f"not ready: {absent_text}" if not has_leader_role and absent and has_started else ""
        return msgspec.structs.replace(document, ready=ready, message=message, drawing=self._drawings[name])


def _rebuild_manifest(record: RunRecord, name: str) -> dict[str, Any]:
    """Returns a minimal manifest of the named system from the run's record: kind, name and spec."""
    return {
        "kind": record.kinds.get(name, ""),
        "metadata": {"name": name.rpartition("/")[2]},
        "spec": record.get_system_spec(name),
    }


def _extract_log_ends(checkpoint: RunEvent) -> LogEnds | None:
    """Returns what a checkpoint says about the member's data or log, if anything."""
    if state := facts_of(checkpoint, ReplicaState):
        return LogEnds(keys=state.keys, behind=state.behind, hints=state.hints, picture=state.picture)
    return None if checkpoint.index is None else LogEnds(applied=checkpoint.index)


def _infer_role(member: str, old_role: str, event: RunEvent) -> str | None:
    """Returns the role after a change of the member's leader; None for a leader that has just given up."""
    if event.type == "LeaderLost":
        return None if old_role == "leader" else old_role
    return "leader" if is_election(event) or event.leader == member else "follower"


def _apply_event_to_view(view: MemberView, event: RunEvent, has_leader_role: bool) -> MemberView:
    """Returns the member's view after an event. What the event does not mention stays as it was."""
    status = view.status
    if status is None or event.type == "Started":
        status = MemberStatus(system="", member=view.name, ready=not has_leader_role)
    role = event.role or status.role
    leader = status.leader
    # A user's client reports only who leads, so these roles must not outlast the view that they came from.
    changes_leader = event.type in ("RoleChanged", "LeaderLost", "LeaderKnown") or is_election(event)
    if changes_leader and event.role is None and role in ("leader", "follower"):
        role = _infer_role(view.name, role, event)
    if event.type == "RoleChanged":
        leader = event.leader
    elif event.type == "LeaderLost":
        leader = None
    elif event.type == "LeaderKnown":
        leader = event.leader
        role = role or "follower"
    elif event.type == "Follows":  # of hosted protocols, whose members keep their roles
        leader = event.leader
    elif is_election(event):
        leader = event.leader or view.name
        role = role or "leader"
    campaign = facts_of(event, Campaign)
    # A pre-vote asks about the next term without entering it.
    is_pre_vote = campaign is not None and campaign.kind == "preVote"
    term = status.term if event.term is None or is_pre_vote else max(event.term, status.term or 0)
    ready = leader is not None if has_leader_role else True
    status = msgspec.structs.replace(status, role=role, leader=leader, term=term, ready=ready)
    return MemberView(view.name, True, status)
