"""Shows a step's state as small tables, and marks what has changed since the step before."""

from collections.abc import Iterator, Sequence
from typing import Final

import rich.table
from msgspec.structs import replace
from rich.console import Group, RenderableType
from rich.padding import Padding
from rich.text import Text

from faultlab_course.cli.learn.diagrams import STYLES
from faultlab_course.mechanism import (
    Cell,
    Cycle,
    Entry,
    Lane,
    Logs,
    NodeRing,
    Panel,
    Quorum,
    Quorums,
    Ring,
    RingNode,
    Row,
    Schedule,
    SharedLog,
    SpaceTime,
    Table,
    Timeline,
    make_row,
)

CHANGE_MARKER: Final = "*"
_AXIS_CHARACTERS: Final = 24


def render_state(state: Sequence[Panel], before: Sequence[Panel], *, only_changed: bool = False) -> Group:
    """Renders a table for each panel of `state`, and marks the cells that differ from `before`.

    With `only_changed`, tables and notes that are the same as in `before` are left out.
    """
    earlier = {panel.title: to_table(_refold_logs(panel, state)) for panel in before}
    renderables: list[RenderableType] = []
    for table in map(to_table, state):
        old = earlier.get(table.title)
        if not table.rows or (
            only_changed and old is not None and _collect_stable_cells(old) == _collect_stable_cells(table)
        ):
            continue
        renderables += [Text(table.title, style="underline"), _render_table(table, old)]
        if table.note and not (only_changed and old is not None and old.note == table.note):
            renderables.append(Text(table.note, style="dim"))
    return Group(*(Padding(renderable, (0, 0, 0, 2), expand=False) for renderable in renderables))


def is_same_state(state: Sequence[Panel], before: Sequence[Panel]) -> bool:
    """Returns whether two steps have the same state, apart from timers and clocks."""
    return [_collect_stable_cells(to_table(panel)) for panel in state] == [
        _collect_stable_cells(to_table(panel)) for panel in before
    ]


def to_table(panel: Panel) -> Table:
    """Converts any panel to rows and columns."""
    if isinstance(panel, NodeRing | SpaceTime | SharedLog):
        return _convert_figure(panel)
    match panel:
        case Table():
            return panel
        case Logs():
            return _build_logs_table(panel)
        case Quorums():
            rows = tuple(map(_build_quorum_row, panel.quorums))
            return Table(title=panel.title, note=panel.note, columns=("", "", "answers"), rows=rows)
        case Ring():
            return _build_ring_table(panel)
        case Schedule():
            return _schedule_table(panel)
        case Cycle():
            return _build_cycle_table(panel)
        case Timeline():
            rows = tuple(_build_lane_row(lane, panel) for lane in panel.lanes)
            columns = ("", f"0 to {panel.seconds:g} s", "")
            return Table(title=panel.title, note=panel.note, columns=columns, rows=rows)


def _convert_figure(panel: NodeRing | SpaceTime | SharedLog) -> Table:
    """Converts a figure that the page draws with lines to rows and columns."""
    rows: list[Row] = []
    match panel:
        case NodeRing():
            columns: tuple[str, ...] = ("", "position", "keys before it")
            nodes = sorted(panel.nodes, key=lambda node: node.position)
            for previous, node in zip([nodes[-1], *nodes[:-1]], nodes, strict=True):
                rows.append(make_row(node.name, str(node.position), _draw_arc(panel, previous, node)))
        case SpaceTime():
            columns = ("", *panel.members)
            for number, event in enumerate(panel.events, 1):
                remarks = [] if event.cause is None else [f"from event {event.cause + 1}"]
                remarks += [f"lost to {name}" for name in event.lost_to]
                cell = Cell(text=f"{event.stamp} {event.text}", detail=", ".join(remarks))
                rows.append(
                    make_row(str(number), *(cell if name == event.member else "" for name in panel.members))
                )
        case SharedLog():
            offsets = range(len(panel.entries) + 1)
            columns = ("offset", *map(str, offsets))
            rows.append(make_row("log", *panel.entries, ""))
            for reader in panel.readers:
                pointers = ["▲" if offset == reader.offset else "" for offset in offsets]
                rows.append(make_row(reader.name, *pointers))
    return Table(title=panel.title, note=panel.note, columns=columns, rows=tuple(rows))


def _draw_arc(ring: NodeRing, previous: RingNode, node: RingNode) -> str:
    """Returns a dot for each key after one node up to the next. A key that has moved is a full dot."""
    length = (node.position - previous.position) % ring.size
    keys = [key for key in ring.keys if 0 < (key.position - previous.position) % ring.size <= length]
    return "".join("●" if key.moved else "○" for key in keys)


def _refold_logs(before: Panel, state: Sequence[Panel]) -> Panel:
    """Returns the panel `before`, with its unchanged logs folded as they are in `state`.

    Logs are folded anew for each step, and a log that differs only in its folding has not changed.
    """
    current_panel = next((panel for panel in state if panel.title == before.title), None)
    if not isinstance(before, Logs) or not isinstance(current_panel, Logs):
        return before
    current = {log.name: log.entries for log in current_panel.logs}
    logs = []
    for log in before.logs:
        entries = current.get(log.name, ())
        is_refolded = _list_index_ranges(entries) != _list_index_ranges(log.entries) and _unfold_entries(
            entries
        ) == _unfold_entries(log.entries)
        logs.append(replace(log, entries=entries) if is_refolded else log)
    return replace(before, logs=tuple(logs))


def _list_index_ranges(entries: Sequence[Entry]) -> list[tuple[int, int]]:
    """Returns the first and last log index of each entry."""
    return [(entry.first, entry.last) for entry in entries]


def _unfold_entries(entries: Sequence[Entry]) -> dict[int, tuple[int | None, bool]]:
    """Returns the term of each log index, and whether its entry is settled."""
    by_index: dict[int, tuple[int | None, bool]] = {}
    for entry in entries:
        for index in range(entry.first, entry.last + 1):
            by_index[index] = (entry.term, entry.settled)
    return by_index


def _build_logs_table(panel: Logs) -> Table:
    """Converts a panel of logs into a table with a row for each log's position and entries."""
    rows = (
        make_row(log.name, log.position, " ".join(map(_format_entry, log.entries)) or "empty")
        for log in panel.logs
    )
    # The panel's note is written for the browser, which draws a settled entry with a solid border.
    note = f"{panel.note} Solid entries are in [square brackets], and all others in (round ones).".strip()
    return Table(title=panel.title, note=note, columns=("", "", "entries"), rows=tuple(rows))


def _format_entry(entry: Entry) -> str:
    """Formats a log entry as `[4:t2:x=1]`, or in parentheses if it is not settled.

    The text has no spaces, so that no line wraps within it.
    """
    parts = [str(entry.first) if entry.first == entry.last else f"{entry.first}-{entry.last}"]
    if entry.term is not None:
        parts.append(f"t{entry.term}")
    if entry.text and entry.first == entry.last:
        parts.append(entry.text.replace(" ", "_"))
    return f"[{':'.join(parts)}]" if entry.settled else f"({':'.join(parts)})"


def _build_quorum_row(quorum: Quorum) -> Row:
    """Returns a row with the votes that a quorum has and needs, and each member's answer."""
    answers = []
    for vote in quorum.votes:
        if vote.answer != "none" or vote.text:
            answer = "" if vote.answer in ("none", "spare") else f" {vote.answer}"
            answers.append(f"{vote.member}{answer}" + (f" ({vote.text})" if vote.text else ""))
    count = Cell(
        text=f"has {quorum.count}, needs {quorum.needed}",
        tone="good" if quorum.count >= quorum.needed else "warn",
    )
    return make_row(quorum.name, count, ", ".join(answers) or "none")


def _build_ring_table(panel: Ring) -> Table:
    """Returns a table of each owner's share of the ring, and the share taken over from others."""
    rows = []
    for owner in panel.owners:
        arcs = [arc for arc in panel.arcs if arc.owner == owner]
        share = sum(arc.end - arc.start for arc in arcs)
        gained = sum(arc.end - arc.start for arc in arcs if arc.moved)
        rows.append(make_row(owner, f"{share:.0%}", f"{gained:.0%}"))
    columns = ("", "share of the ring", "taken over from others")
    return Table(title=panel.title, note=panel.note, columns=columns, rows=tuple(rows))


def _schedule_table(panel: Schedule) -> Table:
    """Tabulates a schedule of transactions, with a numbered row for each statement and its result.

    Two transactions get a column each; the SQL of more would not fit side by side.
    """
    side_by_side = len(panel.transactions) <= 2
    rows = []
    for number, statement in enumerate(panel.statements, 1):
        lines = (statement.text, statement.sql, statement.result and f"→ {statement.result}")
        cell = Cell(text="\n".join(filter(None, lines)), tone=statement.tone)
        if side_by_side:
            rows.append(
                make_row(
                    str(number),
                    *(cell if name == statement.transaction else "" for name in panel.transactions),
                )
            )
        else:
            rows.append(make_row(str(number), statement.transaction, cell))
    columns = ("", *panel.transactions) if side_by_side else ("", "", "")
    return Table(title=panel.title, note=panel.note, columns=columns, rows=tuple(rows))


def _build_cycle_table(panel: Cycle) -> Table:
    """Returns a table with a row for each edge of a dependency cycle, and the reason for the edge."""
    successors = (*panel.dependencies[1:], *panel.dependencies[:1])
    pairs = zip(panel.dependencies, successors, strict=True)
    rows = tuple(
        make_row(f"{dependency.name} → {successor.name}", dependency.why) for dependency, successor in pairs
    )
    return Table(title=panel.title, note=panel.note, columns=("", ""), rows=rows)


def _build_lane_row(lane: Lane, panel: Timeline) -> Row:
    """Returns a row that draws a lane's spans as a bar of characters, up to the current time."""

    def to_column(second: float) -> int:
        return min(int(second / panel.seconds * _AXIS_CHARACTERS), _AXIS_CHARACTERS - 1)

    bar = ["·"] * (to_column(panel.now) + 1)
    for span in lane.spans:
        for index in range(to_column(span.start), to_column(min(span.end, panel.now)) + 1):
            bar[index] = "█"
    return make_row(
        lane.name, Cell(text="".join(bar), tone=lane.tone, ticking=True), Cell(text=lane.text, tone=lane.tone)
    )


def _collect_stable_cells(table: Table) -> dict[tuple[str, int], tuple[str, str]]:
    """Returns each cell's text and detail by row name and column, except for cells that tick with time."""
    contents: dict[tuple[str, int], tuple[str, str]] = {}
    for table_row in table.rows:
        for column, cell in enumerate(table_row.cells):
            if not cell.ticking:
                contents[table_row.name, column] = (cell.text, cell.detail)
    return contents


def _render_table(table: Table, before: Table | None) -> rich.table.Table:
    """Converts a table into a rich table, and marks the cells that differ from `before`."""
    rendered = rich.table.Table(box=None, pad_edge=False, header_style="dim", show_header=any(table.columns))
    for column in table.columns:
        rendered.add_column(Text(column), overflow="fold")
    old = None if before is None else _collect_stable_cells(before)
    for table_row in table.rows:
        rendered.add_row(Text(table_row.name), *_render_cells(table_row, old))
    return rendered


def _render_cells(table_row: Row, old: dict[tuple[str, int], tuple[str, str]] | None) -> Iterator[Text]:
    """Yields a row's styled cells, with a marker on those that differ from `old` and are not `ticking`."""
    for column, cell in enumerate(table_row.cells):
        text = Text(f"{cell.text} ({cell.detail})" if cell.detail else cell.text, style=STYLES[cell.tone])
        is_changed = old is not None and old.get((table_row.name, column), ("", "")) != (
            cell.text,
            cell.detail,
        )
        # In an empty cell, the marker would look like a value.
        if is_changed and text and not cell.ticking:
            text.append(f" {CHANGE_MARKER}", style="bold")
        yield text
