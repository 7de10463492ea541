"""Builds a lesson's steps from a stored run: the state of its members and links at any time."""

import re
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from typing import Final, Literal, NamedTuple

import msgspec

from faultlab.contract import web_ui
from faultlab_course.mechanism import Panel
from faultlab_course.real_runs.teaching import CLIENTS, Cue, FinishedRun, Teaching
from faultlab_course.run import Member, Step, Tone
from faultlab_operator.common.times import NS_PER_MS, parse_unix_ms
from faultlab_operator.replay.members import MemberTracker
from faultlab_operator.replay.outages import iter_fault_outages
from faultlab_operator.replay.playback import RecordedRun

_State = Literal["up", "paused", "down"]
_TONES: Final[dict[_State, Tone]] = {"paused": "warn", "down": "bad"}


class _Outage(NamedTuple):
    member: str
    from_ns: int
    until_ns: int
    state: _State


def _find_restart_ns(run: FinishedRun, member: str, killed_ns: int, noticed_ns: int) -> int:
    """Returns when a killed member first answered again, or when the lab noticed its restart if earlier."""
    restart_ns = noticed_ns
    for operation in run.operations:
        # A reply early in the outage comes from the old process.
        is_late = (operation.completed or 0) > (killed_ns + noticed_ns) // 2
        if is_late and operation.outcome == "ok" and operation.last_member == member:
            restart_ns = min(restart_ns, operation.completed or noticed_ns)
    return restart_ns


class StepBuilder:
    """Turns cues into a lesson's steps, by adding the state of the members and links at each cue's time."""

    def __init__(self, stored: RecordedRun, system: str, run: FinishedRun, teaching: Teaching) -> None:
        self._run = run
        self._teaching = teaching
        self._zero_ms = parse_unix_ms(stored.record.load_started_at) or 0
        hidden = teaching.hidden(run)
        self.shown_members = [member for member in run.members if member not in hidden]
        if stored.record.has_load:
            self.shown_members.append(CLIENTS)
        prefix = re.compile(rf"^{re.escape(system.rpartition('/')[2])}-(?=\D)")
        self._names = {member: prefix.sub("", member) for member in run.members} | dict(teaching.names(run))
        self._any_name = re.compile(rf"(?<![\w-])({'|'.join(map(re.escape, run.members))})(?![\w-])")
        self._outages: list[_Outage] = []
        for fault in run.faults:
            for member, from_ms, until_ms, cause in iter_fault_outages(
                stored.record, fault.record, stored.events
            ):
                state: _State = "paused" if cause == "paused" else "down"
                until_ns = (
                    fault.end_ns if until_ms is None or state == "paused" else self._to_history_ns(until_ms)
                )
                # Rounding to milliseconds must not move the outage behind the step that announces it.
                from_ns = max(self._to_history_ns(from_ms - 1), fault.start_ns)
                if state == "down":
                    until_ns = _find_restart_ns(run, member, from_ns, until_ns)
                self._outages.append(_Outage(member, from_ns, until_ns, state))
        self._documents = [
            change
            for change in MemberTracker(stored.record, stored.get_system_id).iter_changes(stored.events)
            if isinstance(change, web_ui.System) and change.id == stored.get_system_id(system)
        ]

    def is_up(self, member: str, at_ns: int) -> bool:
        """Returns whether none of the member's outages covers the time."""
        return self._get_state(member, at_ns) == "up"

    def list_restarts(self) -> list[tuple[str, int]]:
        """Returns (member, time in ns) for each time that a killed member ran again."""
        killed = [outage for outage in self._outages if outage.state == "down"]
        return [(outage.member, outage.until_ns) for outage in killed if outage.member in self.shown_members]

    def build_step(self, cue: Cue, state: Sequence[Panel]) -> Step:
        """Returns the step for a cue: the state just after it, with the short names that the student sees."""
        # Documents have whole milliseconds of another clock, so the cue's document may be dated just after
        # the cue.
        at_ms = self._zero_ms + cue.at_ns // NS_PER_MS + 1
        index = bisect_right(self._documents, at_ms, key=lambda document: document.at_ms)
        known = {member.name: member for member in self._documents[max(index - 1, 0)].members}
        members = [self._draw_member(known[name], cue.at_ns) for name in self.shown_members if name in known]
        if CLIENTS in self.shown_members:
            members.append(Member(name=CLIENTS, role="client"))
        drawn = {member.name for member in members}
        messages = [
            msgspec.structs.replace(
                message,
                source=self._shorten_names(message.source),
                target=self._shorten_names(message.target),
            )
            for message in cue.messages
        ]
        return Step(
            at_ms=round(cue.at_ns / NS_PER_MS),
            text=self._shorten_names(cue.text),
            members=tuple(members),
            messages=tuple(message for message in messages if {message.source, message.target} <= drawn),
            cut=tuple(sorted({link for link in self._iter_cut_links(cue.at_ns) if set(link) <= drawn})),
            state=self._with_short_names(state),
        )

    def _draw_member(self, member: web_ui.Member, at_ns: int) -> Member:
        """Returns a member as the diagram shows it at `at_ns`: short name, role, caption and state."""
        state = self._get_state(member.name, at_ns)
        role = member.role or member.place or ""
        caption = self._teaching.caption(self._run, member.name, at_ns)
        return Member(
            name=self._shorten_names(member.name),
            role=self._teaching.roles.get(role, role),
            caption=caption or (f"{self._teaching.term} {member.term}" if member.term else ""),
            tone=_TONES.get(state, "main" if member.leader == member.name else "plain"),
            state=state,
        )

    def _get_state(self, member: str, at_ns: int) -> _State:
        """Returns the state of the member's outage that covers the time, or `up` if there is none."""
        for outage in self._outages:
            if outage.member == member and outage.from_ns <= at_ns < outage.until_ns:
                return outage.state
        return "up"

    def _iter_cut_links(self, at_ns: int) -> Iterator[tuple[str, str]]:
        """Yields the short names of source and target for each link that a fault cuts at `at_ns`."""
        for fault in self._run.faults:
            if fault.start_ns <= at_ns < fault.end_ns:
                for edge in fault.record.cut_edges:
                    # Only the load's pod is at the end of a link without being a member.
                    yield self._names.get(edge.source, CLIENTS), self._names.get(edge.target, CLIENTS)

    def _to_history_ns(self, at_ms: int) -> int:
        """Converts Unix milliseconds to nanoseconds since the start of the load."""
        return (at_ms - self._zero_ms) * NS_PER_MS

    def _with_short_names(self, state: Sequence[Panel]) -> tuple[Panel, ...]:
        """Shortens the members' names in every text of the panels, by way of JSON, which does not escape
        them.
        """
        text = self._shorten_names(msgspec.json.encode(state).decode())
        return msgspec.json.decode(text, type=tuple[Panel, ...])

    def _shorten_names(self, text: str) -> str:
        """Replaces each member's full name in the text with the name that the lesson shows."""
        return self._any_name.sub(lambda match: self._names[match[0]], text)
