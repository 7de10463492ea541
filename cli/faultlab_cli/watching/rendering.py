"""Renders the lab as a terminal table with each row's recent history. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from typing import Final, NamedTuple

from rich.text import Text

from faultlab.contract.web_ui import Fault, Load, Member, Run, Slice, System
from faultlab.text import format_count
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_cli.watching.state import Condition, LabState
from faultlab_operator.common.formatting import format_progress

SLOT_MS: Final = 1000
"""The time covered by one column of a lane."""
MAX_LANE_WIDTH: Final = 120
MIN_LANE_WIDTH: Final = 10
"""The minimum readable width of a lane; narrower lanes are omitted."""
MAX_NAME_WIDTH: Final = 24
INDENT: Final = 2
SHARDED_KIND: Final = "ShardedStore"

MARKS: Final[dict[Condition, tuple[str, str]]] = {
    "leads": ("█", "bold green"),
    "claims": ("▒", "yellow"),
    "away": ("×", "red"),
    "unsure": ("░", "yellow"),
    "serves": ("─", "cyan"),
}
"""If a member was in several conditions during a slot, the slot shows the one that comes first here."""
ACTIVE: Final = ("━", "magenta")
SOME_FAILED: Final = ("·", "dim")
"""Some operations fail even in good runs: a compare-and-set finds another value, a full node refuses."""
MAJORITY_FAILED: Final = ("!", "yellow")
UNKNOWN: Final = ("?", "red")
"""Operations with an unknown outcome."""
BLOCKS: Final = "▁▂▃▄▅▆▇█"
LEGEND: Final = "█ leads  ─ serves  ░ not ready  ▒ claims to lead  × away  ━ fault  ! ? failures"
VERDICT_STYLES: Final = {"Pass": "bold green", "Fail": "bold red", "Inconclusive": "bold yellow"}
EMPTY_MESSAGE: Final = "Nothing is running. Try `faultlab run raft-leader-partition`."


class _Row(NamedTuple):
    """One line of the table. `lane` is its recent history, with one character for each time slot."""

    name: str
    facts: Text
    lane: Text


class _Window(NamedTuple):
    """The time that a lane covers: `slots` columns, of which the last ends at `end_ms`."""

    end_ms: int
    slots: int

    @property
    def begin_ms(self) -> int:
        """The time at which the window's first slot begins."""
        return self.end_ms - self.slots * SLOT_MS

    def to_slot(self, at_ms: int) -> int:
        """Returns the column of a time. For a time outside the window, the number is out of range."""
        return (at_ms - self.begin_ms) // SLOT_MS


def draw(state: LabState, now_ms: int, width: int) -> list[Text]:
    """Renders the lab as lines of at most `width` columns. `now_ms` is by the operator's clock."""
    lines = [_render_headline(state, now_ms)]
    lines += [
        _render_run(run, now_ms) for run in sorted(state.runs.values(), key=lambda run: run.began_ms or 0)
    ]
    if not state.systems:
        lines += [Text(), Text(EMPTY_MESSAGE, "dim")]
    members: list[Member] = []
    for system in state.systems.values():
        members.extend(system.members)
    names = [member.name for member in members]
    names += [fault.kind for fault in state.faults.values()]
    name_width = min(max(map(len, names), default=0), MAX_NAME_WIDTH)
    name_width = max(name_width, len("1000 clients"))
    columns = _MemberColumns(members)
    slots = min(width - INDENT - name_width - columns.width - 4, MAX_LANE_WIDTH)
    window = _Window(now_ms - now_ms % SLOT_MS + SLOT_MS, slots if slots >= MIN_LANE_WIDTH else 0)
    if state.systems:
        heads = Text(f"{'':{INDENT}}{'MEMBER':{name_width}}  {columns.format_header()}", "dim")
        lines += [Text(), heads.append(f"  LAST {window.slots} S" if window.slots else "")]
    for _, system in sorted(state.systems.items()):
        lines += [_render_system_title(system)]
        for row in _iter_system_rows(state, system, columns, window):
            lines.append(_render_row(row, name_width, columns.width))
    lines += _render_other_faults(state, window, name_width, columns.width)
    if state.systems and window.slots:
        lines += [Text(), Text(LEGEND, "dim")]
    for line in lines:
        line.truncate(width, overflow="ellipsis")
    return lines


def _render_headline(state: LabState, now_ms: int) -> Text:
    """Returns the top line: the time, the world, and the numbers of systems and active faults."""
    active = sum(fault.phase == "standing" for fault in state.faults.values())
    clock = datetime.fromtimestamp(now_ms / 1000).astimezone().strftime("%H:%M:%S")
    line = Text.assemble(("Faultlab", "bold"), f"  {clock}  {state.world}")
    line.append(f"  {format_count(len(state.systems), 'system')}")
    return line.append(f"  {format_count(active, 'fault')} active", "bold magenta") if active else line


def _render_run(run: Run, now_ms: int) -> Text:
    """Returns a run's line: its verdict and reasons once it has ended, otherwise its phase and progress."""
    line = Text.assemble(("run ", "dim"), (run.name, "bold"), f" ({run.namespace})  ")
    if run.verdict is not None:
        ago = max(now_ms - (run.ended_ms or now_ms), 0) // 1000
        line.append(run.verdict, VERDICT_STYLES[run.verdict]).append(f"  {ago} s ago", "dim")
        return line.append(f"  {escape_to_one_line('; '.join(run.reasons))}" if run.reasons else "")
    line.append(run.phase, "bold")
    if run.began_ms is not None:
        line.append(f"  {format_progress(max(now_ms - run.began_ms, 0), run.expected_ms)}", "dim")
    return line


def _render_system_title(system: System) -> Text:
    """Returns a system's heading with its leader or, if it elects none, whether the system is ready."""
    line = Text.assemble((f"{system.kind} ", "dim"), (system.name, "bold"), f" ({system.namespace})  ")
    if system.kind == SHARDED_KIND and system.leader is not None:
        return line.append(f"{system.leader} leads the directory; each shard has its own leader", "green")
    if system.leader is not None:
        term = f" in term {system.term}" if system.term else ""
        return line.append(f"{system.leader} leads{term}", "green")
    if any(member.leader or member.term for member in system.members):
        return line.append(
            f"nobody leads{' the directory' if system.kind == SHARDED_KIND else ''}", "bold red"
        )
    if system.ready:
        return line.append("serves", "green")
    # Some systems begin their message with these words themselves.
    caption = escape_to_one_line(system.message).removeprefix("not ready: ")
    return line.append(f"not ready{': ' if caption else ''}{caption}", "yellow")


class _MemberColumns:
    """The columns for role, term and leader, as wide as the members need. Unused columns are left out."""

    def __init__(self, members: Sequence[Member]) -> None:
        self._role = max(map(len, ["ROLE", *map(_describe_role, members)]))
        self._term = max((len(str(member.term)) for member in members if member.term is not None), default=0)
        self._leader = max((len(member.leader) for member in members if member.leader is not None), default=0)
        # A width of 0 hides the column.
        self._term = self._term and max(self._term, len("TERM"))
        self._leader = self._leader and min(max(self._leader, len("LEADER")), MAX_NAME_WIDTH)
        self.width = max(len(self.format_header()), len("9999/s  p50 100 p99 1000 ms"))

    def format_header(self) -> str:
        """Returns the headings of the columns in use, aligned like the members' rows."""
        return self._join("ROLE", "TERM", "LEADER").plain

    def render_member(self, member: Member) -> Text:
        """Returns a member's role, term and leader. The role is green for a leader and red if unreachable."""
        leader = member.leader or ("none" if member.term is not None else "")
        if not member.reachable:
            style = "red"
        elif leader == member.name:
            style = "bold green"
        else:
            style = ""
        term = "" if member.term is None else str(member.term)
        return self._join(_describe_role(member), term, leader, style)

    def _join(self, role: str, term: str, leader: str, style: str = "") -> Text:
        """Pads the role, term and leader to their columns' widths, and omits unused columns."""
        line = Text(role.ljust(self._role), style)
        if self._term:
            line.append(f"  {term:>{self._term}}")
        if self._leader:
            line.append(f"  {leader[: self._leader]:{self._leader}}")
        return line


def _describe_role(member: Member) -> str:
    """Returns a member's role for display, or "unreachable" if the member cannot be reached."""
    return (member.role or member.place or "member") if member.reachable else "unreachable"


def _iter_system_rows(
    state: LabState, system: System, columns: _MemberColumns, window: _Window
) -> Iterator[_Row]:
    """Yields the rows of a system's members, then of its loads, then of its faults."""
    for member in system.members:
        lane = _render_member_lane(state.lanes.get((system.id, member.name), ()), window)
        yield _Row(member.name, columns.render_member(member), lane)
    for load in state.loads.values():
        if load.system == system.id:
            yield from _load_rows(load, state.ticks.get(load.id, ()), window)
    for fault in state.faults.values():
        if fault.system == system.id and _is_shown(fault, window):
            yield from _iter_fault_rows(fault, window)


def _render_other_faults(state: LabState, window: _Window, name_width: int, facts_width: int) -> list[Text]:
    """Renders the faults that are aimed at pods and not at a known system."""
    rows: list[_Row] = []
    for fault in state.faults.values():
        if fault.system not in state.systems and _is_shown(fault, window):
            rows += _iter_fault_rows(fault, window)
    lines = [_render_row(row, name_width, facts_width) for row in rows]
    return [Text("other faults", "bold"), *lines] if lines else []


def _render_row(row: _Row, name_width: int, facts_width: int) -> Text:
    """Returns a row as one indented line of name, facts and lane, truncating a long name."""
    name = row.name if len(row.name) <= name_width else f"{row.name[: name_width - 1]}…"
    facts = row.facts.copy()
    facts.pad_right(max(facts_width - facts.cell_len, 0))
    return Text.assemble(f"{'':{INDENT}}{name:{name_width}}  ", facts, "  ", row.lane)


def _render_member_lane(changes: Iterable[tuple[int, Condition]], window: _Window) -> Text:
    """Renders a member's history. Each slot shows the most notable condition during its time."""
    order = list(MARKS)
    slots: list[Condition | None] = [None] * window.slots
    history = list(changes)
    for number, (since_ms, condition) in enumerate(history):
        until_ms = history[number + 1][0] if number + 1 < len(history) else window.end_ms - 1
        for slot in range(max(window.to_slot(since_ms), 0), min(window.to_slot(until_ms) + 1, window.slots)):
            before = slots[slot]
            if before is None or order.index(condition) < order.index(before):
                slots[slot] = condition
    return Text.assemble(*(" " if condition is None else MARKS[condition] for condition in slots))


def _load_rows(load: Load, ticks: Iterable[tuple[int, Slice]], window: _Window) -> Iterator[_Row]:
    """Yields a row for the load's throughput, and one for its failures if the window has any."""
    recent = [(end_ms, counts) for end_ms, counts in ticks if end_ms > window.begin_ms]
    ok = _sum_by_slot(((end_ms, counts.ok) for end_ms, counts in recent), window)
    failed = _sum_by_slot(((end_ms, counts.fail) for end_ms, counts in recent), window)
    unknown = _sum_by_slot(((end_ms, counts.info) for end_ms, counts in recent), window)
    latest = _select_last_second(recent) if load.phase == "running" else []
    name = format_count(load.users, "client") if load.users else "load"
    facts = _format_throughput(latest) if latest else Text(load.phase, "dim")
    yield _Row(name, facts, _render_throughput_lane(ok))
    if any(failed) or any(unknown):
        yield _Row(
            "failures",
            _format_failures(latest),
            Text.assemble(*map(_choose_failure_symbol, ok, failed, unknown, strict=False)),
        )


def _select_last_second(ticks: Sequence[tuple[int, Slice]]) -> list[Slice]:
    """Returns the counts of the second that ends with the last tick."""
    if not ticks:
        return []
    last_end_ms, _ = ticks[-1]
    return [counts for end_ms, counts in ticks if end_ms > last_end_ms - SLOT_MS]


def _format_throughput(second: Sequence[Slice]) -> Text:
    """Formats the rate and latency of successful operations, from the counts of the last second."""
    facts = Text(f"{sum(counts.ok for counts in second)}/s", "green")
    answered = [counts for counts in second if counts.p50_ms is not None]
    if answered:
        facts.append(
            f"  p50 {_format_ms(answered[-1].p50_ms)} p99 {_format_ms(answered[-1].p99_ms)} ms", "cyan"
        )
    return facts


def _render_throughput_lane(ok: Sequence[int]) -> Text:
    """Returns a bar for each slot, scaled so that the busiest slot gets the tallest."""
    top = max(ok, default=0) or 1
    bars = "".join(BLOCKS[round(count / top * (len(BLOCKS) - 1))] if count else " " for count in ok)
    return Text(bars, "green")


def _format_failures(second: Sequence[Slice]) -> Text:
    """Returns the numbers of failed and unknown operations in one second, in red if any are unknown."""
    failed = sum(counts.fail for counts in second)
    unknown = sum(counts.info for counts in second)
    return Text(f"{failed} failed/s  {unknown} unknown/s", "red" if unknown else "")


def _choose_failure_symbol(ok: int, failed: int, unknown: int) -> tuple[str, str] | str:
    """Returns a slot's symbol: for unknown results first, then for mostly or partly failed operations, and a
    space if none failed.
    """
    if unknown:
        return UNKNOWN
    if not failed:
        return " "
    return MAJORITY_FAILED if failed > ok else SOME_FAILED


def _sum_by_slot(counts: Iterable[tuple[int, int]], window: _Window) -> list[int]:
    """Adds up pairs of end time and count into the window's slots, ignoring times outside the window."""
    sums = [0] * window.slots
    for end_ms, count in counts:
        slot = window.to_slot(end_ms - 1)
        if 0 <= slot < window.slots:
            sums[slot] += count
    return sums


def _is_shown(fault: Fault, window: _Window) -> bool:
    """Returns whether a fault is pending, is active, or ended within the lanes' time window."""
    if fault.phase in ("waiting", "standing", "healing"):
        return True
    return fault.began_ms is not None and (fault.ended_ms or window.end_ms) > window.begin_ms


def _iter_fault_rows(fault: Fault, window: _Window) -> Iterator[_Row]:
    """Yields a row with a fault's phase and a bar for its duration, and its description while active."""
    caption: str = "active" if fault.phase == "standing" else fault.phase
    if fault.phase == "standing" and fault.ends_ms is not None:
        caption = f"active, {max(fault.ends_ms - window.end_ms, 0) / 1000:.0f} s left"
    lane = Text(" " * window.slots)
    if fault.began_ms is not None and window.slots:
        begin = max(window.to_slot(fault.began_ms), 0)
        end = min(window.to_slot(fault.ended_ms or window.end_ms - 1) + 1, window.slots)
        lane = Text.assemble(" " * begin, (ACTIVE[0] * max(end - begin, 0), ACTIVE[1]))
    style = "bold magenta" if fault.phase == "standing" else "dim"
    yield _Row(fault.kind, Text(caption, style), lane)
    if fault.does and fault.phase == "standing":
        yield _Row("", Text(escape_to_one_line(fault.does), "magenta"), Text())


def _format_ms(value: float | None) -> str:
    """Formats milliseconds without a unit, with one decimal below 10. Returns "-" for None."""
    if value is None:
        return "-"
    return f"{value:.1f}" if value < 10 else f"{value:.0f}"
