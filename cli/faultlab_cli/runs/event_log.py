"""The live log of a run: one line for each event worth reading, in the order of time.

The run's `events.ndjson` has all events, and `faultlab events --run FOLDER` prints them.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from math import inf
from typing import Final

from msgspec.structs import replace
from rich.console import Console
from rich.table import Table
from rich.text import Text

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.common import FaultEffect, LoadAdjustment
from faultlab.contract.run import RunEvent
from faultlab.text import format_count, join_names, pluralize
from faultlab_cli.runs.live import ALARM_STYLE, EVENT_STYLES
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_cli.terminal.reorder_buffer import ReorderBuffer
from faultlab_operator.common.formatting import format_duration, format_number
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.common.workloads import MAX_NAMED

REORDER_DELAY_S: Final = 1.0
"""How long a line waits for earlier events, which reach the operator from several pods."""
_REDUNDANT: Final = {
    ("fault", "Selected"),
    ("fault", "EffectObserved"),
    ("fault", "HealVerified"),
    ("load", "LoadFinishing"),
}
"""The source and type of events that announce or confirm another event."""
_CAMPAIGNING: Final = {"ElectionStarted", "LeaderLost", "RoleChanged"}
_STARTING_PHASES: Final = {"Deploy", "Healthy"}
_ROUTINE: Final = {"LoadStarted", "LoadFinished", "Measured"}
"""The events that get no colour. Any other event without a style of its own is shown as a warning."""
_NUMBER: Final = re.compile(r"(?<![\w-])\d[\d.,]*")
"""A number that is no part of a name."""


class EventLog:
    """Prints a run's events. Call `flush` at the end."""

    def __init__(self, console: Console) -> None:
        self._console = console
        self._pending: ReorderBuffer[RunEvent] = ReorderBuffer(
            REORDER_DELAY_S, lambda event: parse_wall_ns(event.wall_time)
        )
        self._rewriter = _EventRewriter()
        self._latest_ns = 0

    def add(self, events: Iterable[RunEvent], now_s: float) -> None:
        """Queues these events, and prints those that have waited long enough. Any clock can give `now_s`."""
        self._pending.add((event for event in events if event.weight in ("alarm", "news")), now_s)
        self._print_due(now_s)

    def flush(self) -> None:
        """Prints all events that are still waiting."""
        self._print_due(inf)

    def _print_due(self, now_s: float) -> None:
        """Rewrites and prints the pending events that have waited long enough to be in order."""
        for event in self._pending.pop_due(now_s):
            for edited in self._rewriter.rewrite(event):
                self._print_event(edited)

    def _print_event(self, event: RunEvent) -> None:
        """Prints an event with its local time. A late event gets a note with its time instead."""
        time_ns = parse_wall_ns(event.wall_time)
        text = escape_to_one_line(event.message)
        clock = datetime.fromisoformat(event.wall_time).astimezone().strftime("%H:%M:%S.%f")[:-3]
        if time_ns < self._latest_ns:  # It came too late to be sorted in, and times must not run backwards.
            clock, text = " " * len(clock), f"{text} (reported late; it happened at {clock})"
        self._latest_ns = max(self._latest_ns, time_ns)
        style = EVENT_STYLES.get(event.type, "default" if event.type in _ROUTINE else "yellow")
        cells = Text(clock, "dim"), Text(text, ALARM_STYLE if event.weight == "alarm" else style)
        if not self._console.is_terminal:
            self._console.print(Text("  ").join(cells), soft_wrap=True)
            return
        line = Table.grid(padding=(0, 2))
        line.add_column(min_width=len(clock))
        line.add_row(*cells)
        self._console.print(line)


class _EventRewriter:
    """Drops the events that repeat others, and rewords the rest for somebody who watches the run."""

    def __init__(self) -> None:
        self._phase: str | None = None
        self._fault_labels: dict[str, str] = {}
        self._injection_events: dict[str | None, RunEvent] = {}
        self._kept_down_by: dict[str | None, str] = {}
        """Maps each killed member that may not run yet to the label of its fault."""
        self._reported_in_term: set[tuple[str | None, int, str]] = set()
        self._lowered_rates: tuple[float, float] | None = None
        self._repeats: dict[tuple[str | None, str], tuple[str, int]] = {}
        """The first message and the count of each kind of member event in the current fault or phase."""
        self._has_stalled = False
        self._last_message = ""

    def rewrite(self, event: RunEvent) -> Iterator[RunEvent]:
        """Yields the events to print in place of this event, and tracks the run's phase.

        Yields nothing for a redundant event or once the run is done, and may first report that the load was
        lowered.
        """
        if self._phase == "Done" or (event.source, event.type) in _REDUNDANT:
            return
        if event.type in ("Injected", "PhaseChanged"):
            yield from self._report_repeats(event)
        if event.source == "member" and event.term is None and self._count_repeats(event) > 1:
            return
        if event.type == "PhaseChanged":
            self._phase = event.subject
            yield from self._report_lowered_rate(event)
        if event.source == "member":
            message = self._format_member_event(event)
        elif event.source == "fault":
            message = self._format_fault_event(event)
        else:
            message = self._load_message(event)
            if self._phase == "Fault":  # The warm-up's last step can take effect just after its end.
                yield from self._report_lowered_rate(event)
        if event.type == "Refused" and message in self._last_message:
            return  # The scenario has just given the refusal as its reason for not counting.
        if message:
            self._last_message = message
            yield replace(event, message=message)

    def _count_repeats(self, event: RunEvent) -> int:
        """Counts an event, and returns how many of its member's read the same apart from their numbers."""
        kind = (event.subject, _NUMBER.sub("", event.message))
        first, count = self._repeats.get(kind, (event.message, 0))
        self._repeats[kind] = (first, count + 1)
        return count + 1

    def _report_repeats(self, event: RunEvent) -> Iterator[RunEvent]:
        """Yields one event for each kind of member event of which only the first was printed."""
        for first, count in self._repeats.values():
            if count > 1:
                message = f'{format_count(count - 1, "more event")} like "{first}"'
                yield replace(event, type="Repeats", message=message)
        self._repeats.clear()

    def _format_member_event(self, event: RunEvent) -> str:
        """Returns the text to print for a member's event, or an empty string to drop the event.

        Drops repeats within a term, and before the first fault also campaigns and the elections at the start.
        """
        # A start without a role was read from the pod's status, and does not show that the program runs.
        if event.type == "Started" and not event.role and event.subject in self._kept_down_by:
            label = self._kept_down_by.pop(event.subject).lower()
            return f"{event.subject} has a new container, which {label} keeps paused"
        if event.term is not None:  # A member that is cut off campaigns several times a second.
            key = (event.subject, event.term, event.message)
            if key in self._reported_in_term:
                return ""
            self._reported_in_term.add(key)
        if self._phase is None or self._injection_events or event.weight == "alarm":
            return event.message
        # Members elect leaders as they start, and whenever a busy machine delays a heartbeat.
        if event.type == "LeaderElected":
            return "" if self._phase in _STARTING_PHASES else f"{event.message} (no fault has begun yet)"
        return "" if event.type in _CAMPAIGNING else event.message

    def _format_fault_event(self, event: RunEvent) -> str:
        """Returns the text to print for a fault's event, with the fault's name replaced by a label.

        An Injected event is remembered, and gives its fault the next label, such as `Fault 1`.
        """
        name = event.subject or ""
        effect = facts_of(event, FaultEffect)
        if event.type == "Injected":
            self._injection_events[name] = event
            label = self._fault_labels.setdefault(name, f"Fault {len(self._fault_labels) + 1}")
            if effect and not effect.may_restart:
                self._kept_down_by.update(dict.fromkeys(effect.killed, label))
            if effect and effect.cut_off:
                return (
                    f"{label}: {_format_members_with_verb(effect.cut_off)} cut off from "
                    f"{_format_members(effect.others)}"
                )
        if event.type == "Healed" and effect is not None and name in self._injection_events:
            if effect.cut_off:
                return f"Healed: {_format_members_with_verb(effect.cut_off)} connected again"
            if effect.may_restart:
                return f"Healed: {self._fault_labels[name].lower()} is over"
            if effect.killed:
                for member in effect.killed:
                    self._kept_down_by.pop(member, None)
                return f"Healed: {_format_members(effect.killed)} may run again"
            undone = self._injection_events[name].message.replace(
                name, f"{self._fault_labels[name].lower()} no longer", 1
            )
            return f"Healed: {undone}"
        message = event.message
        # Try the longest name first, because `demo-fault-1` is a prefix of `demo-fault-10`.
        for fault_name in sorted(self._fault_labels, key=len, reverse=True):
            label = self._fault_labels[fault_name]
            if message.startswith(f"{fault_name} "):
                return message.replace(fault_name, label, 1)
            if f" {fault_name}" in message:
                return message.replace(f" {fault_name}", f" {label.lower()}", 1)
        return message

    def _load_message(self, event: RunEvent) -> str:
        """Returns the text to print for an event of neither a member nor a fault; empty to drop the event.

        The lab's changes of the load's rate are collected for one later line, and only the first stall of the
        machine is reported.
        """
        change = facts_of(event, LoadAdjustment)
        if change is None:
            return event.message
        if change.by == "lab" and change.old_rate and change.new_rate:
            first_rate = self._lowered_rates[0] if self._lowered_rates else change.old_rate
            self._lowered_rates = first_rate, change.new_rate
            return ""
        if change.by == "machine":
            has_stalled = self._has_stalled
            self._has_stalled = True
            length = format_duration(change.lasted_ns)
            return "" if has_stalled else f"This machine is busy: the load stalled for {length}."
        return event.message

    def _report_lowered_rate(self, event: RunEvent) -> Iterator[RunEvent]:
        """Yields one event for all the steps in which the warm-up has lowered the rate, if there were any."""
        if self._lowered_rates is not None:
            old, new = map(format_number, self._lowered_rates)
            self._lowered_rates = None
            message = f"This machine is busy: lowered the load from {old} to {new} operations/s."
            yield replace(event, type="LoadChanged", message=message)


def _format_members(members: Sequence[str]) -> str:
    """Names all the members or, beyond `MAX_NAMED`, names the first and counts the others."""
    return join_names(members) if len(members) <= MAX_NAMED else f"{members[0]} and {len(members) - 1} others"


def _format_members_with_verb(members: Sequence[str]) -> str:
    """Returns the members followed by `is` or `are`."""
    return f"{_format_members(members)} {pluralize(len(members), 'is', 'are')}"
