"""Draws the operator's live view of a run as a panel for a terminal.

The panel is redrawn in place, and the lines of `event_log` go above it, where they stay. Without a terminal
(a pipe, CI) only those lines are printed.
"""

from collections import deque

from rich.columns import Columns
from rich.console import Console, Group, RenderableType
from rich.panel import Panel
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from faultlab.contract.load import LoadStatus
from faultlab.contract.member import MemberStatus
from faultlab.contract.run import CutEdge, LiveView
from faultlab.masking.masker import mask_text
from faultlab.text import format_count
from faultlab_cli.terminal.escaping import escape_controls, escape_to_one_line
from faultlab_operator.common.formatting import format_milliseconds, format_progress

PHASES = ("Deploy", "Healthy", "WarmUp", "Fault", "Heal", "Settle", "FinalRead", "Check")
HANGING_MS = 1000
STARTING_PHASES = ("Pending", "Deploy", "Healthy")
"""Phases in which a member that has never responded is taken to be starting."""
SPARKS = " ▁▂▃▄▅▆▇█"
SPARK_SECONDS = 60
EVENT_STYLES = {
    "LeaderElected": "bold green",
    "LeaderLost": "bold red",
    "RoleChanged": "bold red",
    "Injected": "bold magenta",
    "EffectObserved": "bold magenta",
    "Healed": "bold blue",
    "HealVerified": "bold blue",
    "WindowOpened": "bold reverse",
    "WindowClosed": "bold reverse",
    "Aborted": "bold red",
    "PhaseChanged": "bold",
}
"""Styles of member events; all others are yellow."""
ALARM_STYLE = "bold white on red"


class LiveScreen:
    """Renders the live panel, and keeps the recent throughput between redraws."""

    def __init__(self, title: str) -> None:
        self._title = escape_controls(mask_text(title))
        self._throughput: deque[float] = deque(maxlen=SPARK_SECONDS)
        self._second = -1

    def render(self, view: LiveView) -> RenderableType:
        """Returns the panel of phases, members and load, after recording the view's throughput."""
        self._record_throughput(view)
        body = Group(
            _render_phases(view),
            Text(),
            Columns(
                [_render_members(view), _render_side_panel(view, list(self._throughput))], padding=(0, 4)
            ),
        )
        return Panel(body, title=Text(self._title, style="bold"), title_align="left", border_style="dim")

    def _record_throughput(self, view: LiveView) -> None:
        """Adds the rate of successful operations to the sparkline's data, once for each second of the run."""
        second = view.elapsed_ms // 1000
        if view.load and second != self._second:
            self._second = second
            self._throughput.append(view.load.window.ok)


def print_title(console: Console, title: str) -> None:
    """Prints the run's title, with secrets masked."""
    console.print(Text(escape_to_one_line(mask_text(title)), style="bold"))


def _render_phases(view: LiveView) -> RenderableType:
    """Returns the run's phases with the current phase highlighted, above a progress bar."""
    line = Text()
    phases = list(PHASES)
    if view.phase == "Setup" or any(phase.name == "Setup" for phase in view.phases):  # Few runs have it.
        phases.insert(phases.index("WarmUp"), "Setup")
    if view.phase in phases:
        current_index = phases.index(view.phase)
    elif view.phase == "Done":
        current_index = len(phases)
    else:
        current_index = -1
    for number, phase in enumerate(phases):
        if number:
            line.append(" › ", style="dim")
        if number == current_index:
            style = "bold reverse"
        elif number < current_index:
            style = "green"
        else:
            style = "dim"
        line.append(phase, style=style)
    total = max(view.expected_ms, 1)
    progress = Text(format_progress(view.elapsed_ms, view.expected_ms), style="dim")
    bar = Table.grid(padding=(0, 2))
    bar.add_row(ProgressBar(total=total, completed=min(view.elapsed_ms, total), width=50), progress)
    return Group(line, bar)


def _render_pods(view: LiveView) -> RenderableType:
    """Renders the table of a service's members, which have no roles, terms or logs."""
    table = Table("POD", "STATE", box=None, pad_edge=False, header_style="dim")
    for member in view.members:
        if member.reachable and member.status is not None:
            state = Text("ready", "cyan") if member.status.ready else Text("not ready", "yellow")
        else:
            state = Text("starting", "dim") if view.phase in STARTING_PHASES else Text("not running", "red")
        table.add_row(member.name, state)
    if not view.members:
        table.add_row(Text("none yet", style="dim"))
    return table


def _render_members(view: LiveView) -> RenderableType:
    """Returns a table of the members' roles, terms and applied indexes, or of a service's pods."""
    if view.of_requests:
        return _render_pods(view)
    statuses = [member.status for member in view.members if member.status is not None]
    has_column = {
        "TERM": any(status.term is not None for status in statuses),
        "APPLIED": any(status.applied_index is not None for status in statuses),
    }
    table = Table(box=None, pad_edge=False, header_style="dim")
    table.add_column("MEMBER")
    table.add_column("ROLE", min_width=12)
    for head, is_known in has_column.items():
        if is_known or not statuses:
            table.add_column(head, justify="right", min_width=7 if head == "APPLIED" else None)
    for member in view.members:
        status = member.status
        if status is None:
            starting = member.reachable or view.phase in STARTING_PHASES
            table.add_row(member.name, Text("starting", "dim") if starting else Text("unreachable", "red"))
            continue
        values = zip(has_column.values(), (status.term, status.applied_index), strict=True)
        cells = ["" if value is None else str(value) for is_known, value in values if is_known]
        table.add_row(
            member.name, _render_role(status) if member.reachable else Text("unreachable", "red"), *cells
        )
    if not view.members:
        table.add_row(Text("none yet", style="dim"))
    return table


def _render_role(status: MemberStatus) -> Text:
    """Returns a member's colored role, with "(no leader)" or "(not ready)" if the member is not ready."""
    if status.leads:
        style = "bold green"
    elif status.ready:
        style = "cyan"
    else:
        style = "yellow"
    role = Text(status.role or "member", style)
    if not status.ready:
        lacks_leader = status.leader is None and status.term is not None
        role.append(" (no leader)" if lacks_leader else " (not ready)", "red")
    return role


def _render_side_panel(view: LiveView, throughput: list[float]) -> RenderableType:
    """Returns the load's statistics above the list of cut links."""
    status = view.load
    load = (
        _render_service_load(status, throughput)
        if status and view.of_requests
        else _render_store_load(status, throughput)
    )
    return Group(load, Text(), _render_cuts(view.cut_edges))


def _render_service_load(load: LoadStatus, throughput: list[float]) -> RenderableType:
    """Returns a service's request rates, latency, sparkline and totals, and a warning if a request hangs."""
    window = load.window
    failed = window.fail + window.info
    line = Text(f"{window.ok:5d} ok/s", style="green")
    line.append(f"  {failed:4d} failed/s", style="red" if failed else "dim")
    latency = Text(f"p50 {_format_ms(window.p50_ms)}   p99 {_format_ms(window.p99_ms)}", style="cyan")
    hangs = load.longest_wait_ms >= HANGING_MS
    waiting = Text(f"a request has waited {load.longest_wait_ms / 1000:.0f} s" if hangs else "", style="red")
    totals = Text(f"{load.ok + load.fail + load.info} requests by {load.users} users", style="dim")
    return Group(line, latency, Text(_draw_sparkline(throughput), style="green"), totals, waiting)


def _render_store_load(load: LoadStatus | None, throughput: list[float]) -> RenderableType:
    """Returns a store's operation rates, latency, sparkline and totals, or "no load yet"."""
    if load is None:
        return Text("no load yet", style="dim")
    window = load.window
    line = Text()
    line.append(f"{window.ok:5d} ok/s", style="green")
    line.append(f"  {window.fail:4d} fail/s", style="yellow" if window.fail else "dim")
    line.append(f"  {window.info:3d} unknown/s", style="red" if window.info else "dim")
    latency = Text(f"p50 {_format_ms(window.p50_ms)}   p99 {_format_ms(window.p99_ms)}", style="cyan")
    operations = load.ok + load.fail + load.info
    totals = Text(f"{operations} operations by {format_count(load.users, 'client')}", style="dim")
    return Group(line, latency, Text(_draw_sparkline(throughput), style="green"), totals)


def _render_cuts(edges: tuple[CutEdge, ...]) -> RenderableType:
    """Returns the number of cut edges and up to 12 of the links, or "network intact"."""
    if not edges:
        return Text("network intact", style="dim")
    cut = {(edge.source, edge.target) for edge in edges}
    two_way = sorted({(min(a, b), max(a, b)) for a, b in cut if (b, a) in cut})
    one_way = sorted((source, target) for source, target in cut if (target, source) not in cut)
    text = Text(f"{len(cut)} edges cut\n", style="bold magenta")
    labels = [f"{a} ╳ {b}" for a, b in two_way] + [f"{a} ╳→ {b}" for a, b in one_way]
    for start in range(0, min(len(labels), 12), 3):
        text.append("   ".join(labels[start : start + 3]) + "\n", style="magenta")
    if len(labels) > 12:
        text.append(f"and {len(labels) - 12} more", style="magenta")
    return text


def _format_ms(value: float | None) -> str:
    """Formats a latency in milliseconds, or returns "-" for None."""
    return "-" if value is None else format_milliseconds(value)


def _draw_sparkline(values: list[float]) -> str:
    """Returns one bar character for each value, scaled to the largest value."""
    top = max(values, default=0) or 1
    return "".join(SPARKS[round(value / top * (len(SPARKS) - 1))] for value in values)
