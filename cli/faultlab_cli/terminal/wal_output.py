"""Human-readable output of `faultlab wal`."""

from rich.console import Console
from rich.measure import Measurement
from rich.table import Table
from rich.text import Text

from faultlab.systems.raft.core.messages import HardState
from faultlab.systems.raft.storage.inspection import Range, WalReport

_MAX_WIDTH = 10_000
_STYLES = {"ok": "green", "torn": "yellow", "damaged": "bold red"}


def format_verdict(report: WalReport) -> Text:
    """Returns one line with the directory, the log's state, and what that means."""
    state, rest = report.format_verdict()
    return Text(f"{report.directory}: ").append(state, style=_STYLES[report.state]).append(rest)


def print_report(console: Console, report: WalReport) -> None:
    """Prints one id's verdict, facts, snapshots, segments and last groups for `faultlab wal inspect`."""
    console.print(format_verdict(report), soft_wrap=True)
    facts = Table.grid(padding=(0, 2))
    for name, value in _list_facts(report):
        facts.add_row(Text(name, style="bold"), Text(value))
    _print_unfolded(console, facts)
    if report.snapshots:
        snapshots = _create_table("Snapshots", "file", "index>", "term>", "bytes>", "checksum", "state")
        for snapshot in report.snapshots:
            state = Text(snapshot.damage, style="bold red") if snapshot.damage else Text("ok", style="green")
            size = f"{snapshot.bytes:,}"
            snapshots.add_row(
                snapshot.file, str(snapshot.index), str(snapshot.term), size, snapshot.checksum, state
            )
        _print_unfolded(console, snapshots)
    if report.segments:
        segments = _create_table("Segments", "file", "bytes used>", "of>", "groups>", "entries>", "terms>")
        for segment in report.segments:
            used = f"{segment.bytes_used:,}"
            total = f"{segment.bytes_total:,}"
            ranges = (_format_range(span) for span in (segment.groups, segment.entries, segment.terms))
            segments.add_row(segment.file, used, total, *ranges)
        _print_unfolded(console, segments)
    if report.last_groups:
        groups = _create_table(
            "Last groups", "group>", "segment>", "byte>", "bytes>", "entries>", "terms>", "holds"
        )
        for group in report.last_groups:
            contents = [_format_hard_state(group.hard_state)] if group.hard_state is not None else []
            if group.reset_to is not None:
                contents.append(f"restarts after snapshot {group.reset_to}")
            groups.add_row(
                *map(str, (group.number, group.segment, group.offset, group.bytes)),
                _format_range(group.entries),
                _format_range(group.terms),
                ", ".join(contents),
            )
        _print_unfolded(console, groups)


def _list_facts(report: WalReport) -> list[tuple[str, str]]:
    """Returns a label and a text for each fact that the report has, such as hard state and snapshot."""
    facts = []
    if report.member is not None:
        facts.append(("member", f"{report.member} of cluster {report.cluster}, data {report.uuid}"))
    if report.hard_state is not None:
        facts += [
            ("hard state", _format_hard_state(report.hard_state)),
            ("snapshot", f"up to entry {report.snapshot_index}" if report.snapshot_index else "none"),
            ("entries", f"{_format_range(report.entries)} after it" if report.entries else "none after it"),
        ]
    if report.configuration is not None:
        facts.append(("configuration", report.configuration.describe()))
    if report.known_peers:
        peers = ", ".join(f"{peer} {uuid}" for peer, uuid in sorted(report.known_peers.items()))
        facts.append(("known peers", peers))
    return facts


def _print_unfolded(console: Console, table: Table) -> None:
    """Prints at full width: a narrow terminal breaks whole lines, and not each cell into fragments."""
    table.width = Measurement.get(console, console.options.update(max_width=_MAX_WIDTH), table).maximum
    console.print(table, soft_wrap=True)


def _create_table(title: str, *columns: str) -> Table:
    """Creates an empty table. A column whose name ends with `>` is right-aligned."""
    table = Table(title=title, title_justify="left", title_style="bold")
    for column in columns:
        right = column.endswith(">")
        table.add_column(column.rstrip(">"), justify="right" if right else "left", no_wrap=True)
    return table


def _format_range(span: Range | None) -> str:
    """Returns a range as FIRST-LAST, as one number if both are equal, or as "-" for None."""
    if span is None:
        return "-"
    return str(span.first) if span.first == span.last else f"{span.first}-{span.last}"


def _format_hard_state(state: HardState) -> str:
    """Returns Raft's persisted term, vote and commit index as one phrase."""
    return f"term {state.term}, vote {state.vote or 'none'}, commit {state.commit}"
