"""Prints the verdict at the end of a run."""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from math import ceil
from pathlib import Path
from typing import Any, Final

from rich.console import Console, Group, RenderableType
from rich.padding import Padding
from rich.panel import Panel
from rich.table import Table
from rich.text import Text

from faultlab.contract.heat import LEVELS, MAX_LOAD_RATIO, compute_node_levels
from faultlab.contract.run import HeatMap, HeatMark, PartRecord, TableRecord, VerdictDocument
from faultlab.contract.summary import Tone
from faultlab_cli.terminal.fitted_table import build_fitted_table
from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.common.presentation import (
    REMEDIES_HEADING,
    CheckState,
    Harm,
    classify_harm,
    describe_settings,
    get_check_state,
    list_statistics,
)
from faultlab_operator.judge.steady.evidence import build_evidence_tables
from faultlab_operator.report.evidence import list_evidence
from faultlab_operator.report.traffic import build_traffic_tables

COLOURS: Final[dict[Tone, str]] = {
    "held": "green",
    "prevented": "green",
    "shown": "yellow",
    "broken": "red",
    "unproven": "yellow",
}
HARM_STYLES: Final[dict[Harm, str]] = {"": "", "shown": "bold yellow", "broken": "bold red"}
MARKS: Final[dict[CheckState, tuple[str, str]]] = {
    "pass": ("✔", "green"),
    "prevented": ("✔", "green"),
    "shown": ("!", "yellow"),
    "fail": ("✘", "red"),
    "unknown": ("?", "yellow"),
}
MAX_REQUESTS_SHOWN = 5
"""How many of the requests that prove a violation are shown. The report and verdict.json have more."""
CLAUSE_WIDTH: Final = 16
"""The narrowest column of clauses, with its padding. Further columns are printed below."""
BLOCKS: Final = "▁▂▃▄▅▆▇█"
ZERO_BLOCK: Final = "·"
UNKNOWN_BLOCK: Final = " "
MARK: Final = "▲"
MIN_WIDTH: Final = 20
"""The number of columns below which a heat map is unreadable."""


def print_verdict(
    console: Console,
    verdict: VerdictDocument,
    out: Path,
    page: str | None = None,
    *,
    details: Sequence[RenderableType] = (),
) -> None:
    """Prints the full verdict: summary, story, tables, each check, and the paths of the run's files.

    `out` is the run's folder, and `page` the URL of its report. `details` are printed after the tables.
    """
    _print_summary(console, verdict)
    for sentence in verdict.story:
        console.print(Padding.indent(Text(sentence), 2))
    if verdict.story:
        console.print()
    if verdict.parts:
        console.print(_build_comparison_table(verdict.parts, console.width))
    for heat in verdict.heat_maps:
        print_heat(console, heat)
    for record in (
        *verdict.tables,
        *(traffic for traffic in build_traffic_tables(verdict) if not traffic.folded),
    ):
        if record.folded:
            console.print(f"  {record.title}: see the report.", style="dim", markup=False)
        else:
            print_table(console, record)
    if details:
        console.print(Group(*details, Text()))
    console.print(_build_statistics_table(verdict))
    printed_proofs = []
    for check in verdict.checks:
        mark, style = MARKS[get_check_state(check)]
        line = Text(f"  {mark} ", style=style)
        line.append(f"{check.name}", style="bold")
        line.append(f"  {check.message}" if check.message else "")
        console.print(line)
        proof = _build_proof_tables(check.evidence)
        if proof and proof in printed_proofs:
            console.print(Text("    shown by the same requests as above", style="dim"))
        elif proof:
            printed_proofs.append(proof)
            for table in proof:
                rendered = _build_table(
                    table.heads, table.rows, console.width - 1
                )  # Indented by 3, without 2 edges.
                rendered.show_edge = False
                title = Padding(Text(table.title, style="italic"), (1, 0, 0, 4), expand=False)
                console.print(title, Padding.indent(rendered, 3))
            console.print()
    console.print(Text.assemble("\n  report   ", (str(out / "report.html"), "bold")), soft_wrap=True)
    console.print(f"  files    {out}", soft_wrap=True)
    if verdict.verdict == "Fail" and (verdict.settings or {}).get("nemesis"):
        console.print(f"  replay   faultlab find {shlex.quote(str(out / 'replay.yaml'))}", soft_wrap=True)
    if page:
        console.print(f"  page     {page}", soft_wrap=True)


def print_table(console: Console, record: TableRecord) -> None:
    """Prints a table with its title and its notes."""
    console.print(Text(f"  {record.title}", style="italic"))
    # A table with notes has clauses in its cells. They wrap, and so need wide columns and room between rows.
    at_once = max(1, console.width // CLAUSE_WIDTH - 1) if record.notes else len(record.heads)
    for first in range(1, max(2, len(record.heads)), at_once):
        heads, *rows = ((cells[0], *cells[first : first + at_once]) for cells in (record.heads, *record.rows))
        rendered = _build_table(heads, rows, console.width)
        rendered.leading = int(bool(record.notes))
        console.print(rendered)
    for note in record.notes:
        console.print(Padding.indent(Text(note), 2))


def _build_proof_tables(evidence: Any) -> Sequence[TableRecord]:
    """Returns a check's evidence as tables, with only the first few requests, lost writes or stale reads."""
    if not isinstance(evidence, Mapping):
        return ()
    if tables := build_evidence_tables(evidence, MAX_REQUESTS_SHOWN):
        return tables
    records = []
    for listing in list_evidence(evidence, MAX_REQUESTS_SHOWN):
        rows = tuple(tuple(map(str, row)) for row in listing.rows)
        records.append(TableRecord(listing.about, tuple(listing.heads), rows))
    return records


def render_badge(verdict: VerdictDocument) -> Text:
    """Renders the verdict's word in the colour of its summary's tone."""
    colour = COLOURS[verdict.lesson.tone]
    text_colour = "black" if colour == "yellow" else "white"
    return Text.assemble((f" {verdict.verdict.upper()} ", f"bold {text_colour} on {colour}"))


def _print_summary(console: Console, verdict: VerdictDocument) -> None:
    """Prints the verdict and its explanation in a panel, followed by the remedies and figures."""
    summary = verdict.lesson
    colour = COLOURS[summary.tone]
    lines = Text.assemble(render_badge(verdict), "  ", (summary.title, "bold"))
    lines.append(f"\n\n{summary.happened}", style=f"bold {colour}")
    if summary.settings:
        lines.append(f"\n{describe_settings(summary)}")
    for reason in verdict.reasons:
        lines.append(f"\n{reason}")
    if explanation := [sentence for sentence in (summary.cause, *summary.remarks) if sentence]:
        lines.append("\n\n" + "\n".join(explanation))
    if summary.why:
        lines.append(f"\n\n{summary.why}", style="dim")
    for substitution in verdict.substitutions:
        lines.append(f"\n\nWarning: {substitution}", style="yellow")
    name = Text(verdict.scenario)
    console.print(Panel(lines, title=name, title_align="right", border_style=colour, padding=(1, 2)))
    if summary.remedies or summary.no_remedy:
        console.print(Text(f"  {REMEDIES_HEADING}", style="bold"))
        for remedy in summary.remedies:
            console.print(Padding.indent(Text(f"{remedy.title}:"), 4))
            # Outside the frame and on one line, so that it can be copied.
            console.print(Text(f"      {remedy.command}", style="cyan"), soft_wrap=True)
        if summary.no_remedy:
            console.print(Padding.indent(Text(summary.no_remedy), 4))
        console.print()
    if summary.figures:
        figures = Table(box=None, show_header=False, padding=(0, 0, 0, 2))
        figures.add_column()
        figures.add_column(justify="right")
        for figure in summary.figures:
            style = HARM_STYLES[classify_harm(figure, summary)]
            figures.add_row(Text(figure.label), Text(format_quantity(figure.value, figure.unit), style))
        console.print(figures)
        console.print()


def _build_comparison_table(parts: Sequence[PartRecord], width: int) -> Table:
    """Renders a row for each of the compared components, such as the backends of a lock."""
    rows = [(part.name, part.expected, part.why, part.happened) for part in parts]
    return _build_table(("", "expected", "why", "happened"), rows, width)


def _build_table(heads: Sequence[str], rows: Sequence[Sequence[str]], width: int) -> Table:
    """Returns a table of the rows that is fitted to `width`, with the first column in bold."""
    body = [[Text(name, style="bold"), *map(Text, cells)] for name, *cells in rows]
    return build_fitted_table([Text(head) for head in heads], [body], width)


def _build_statistics_table(verdict: VerdictDocument) -> Table:
    """Returns a two-column table of each system's programs and the run's statistics."""
    table = Table(box=None, show_header=False, padding=(0, 2))
    table.add_column(style="dim")
    table.add_column()
    for system, programs in verdict.programs.items():
        table.add_row(f"system {system}", programs)
    for name, text in list_statistics(verdict):
        table.add_row(name, text)
    if verdict.service is not None:
        table.add_row()
    return table


def print_heat(console: Console, heat: HeatMap) -> None:
    """Prints the rows of the heat map's first group; the report has all.

    Prints nothing in a narrow terminal.
    """
    rows = [row for row in heat.rows if row.group == heat.rows[0].group]
    name_width = max((len(row.name) for row in rows), default=0)
    levels = compute_node_levels(heat)
    unit = (
        f"{MAX_LOAD_RATIO} times the mean or more, {BLOCKS[0]} is even"
        if levels
        else f"{heat.greatest:,.0f} {heat.unit}"
    )
    columns = len(rows[0].values) if rows else 0
    width = min(columns, console.width - name_width - 6)
    if width < min(MIN_WIDTH, columns) or not rows:
        return
    boundaries = [columns * position // width for position in range(width + 1)]
    console.print(Text(f"  {heat.title}: {rows[0].group}, {BLOCKS[-1]} is {unit}", style="dim"))
    for row in rows:
        values, top = (levels[row.name], LEVELS) if row.name in levels else (row.values, heat.greatest)
        blocks = "".join(_draw_blocks(values, boundaries, top))
        console.print(Text.assemble((f"  {row.name:>{name_width}}  ", "bold"), blocks), no_wrap=True)
    marks = "".join(_draw_marks(heat, boundaries)).rstrip()
    if marks:
        console.print(Text(f"  {'':{name_width}}  {marks}"), no_wrap=True)
        console.print(Text(f"  {MARK} the report lists the mitigator's decisions", style="dim"))
    console.print()


def _draw_blocks(values: Sequence[float | None], boundaries: Sequence[int], top: float) -> Iterator[str]:
    """Yields one block for each range of columns between two boundaries, as high as its greatest value."""
    for begin, end in pairwise(boundaries):
        known = [value for value in values[begin:end] if value is not None]
        if not known:
            yield UNKNOWN_BLOCK
        elif max(known) <= 0:
            yield ZERO_BLOCK
        else:
            yield BLOCKS[ceil(max(known) / top * len(BLOCKS)) - 1]


def _draw_marks(heat: HeatMap, boundaries: Sequence[int]) -> Iterator[str]:
    """Yields a character for each range of columns: `MARK` if a mark falls in the range, else a space."""
    for begin, end in pairwise(boundaries):
        yield MARK if any(begin <= _compute_mark_column(heat, mark) < end for mark in heat.marks) else " "


def _compute_mark_column(heat: HeatMap, mark: HeatMark) -> int:
    """Returns the index of the heat map's column that contains the mark's time."""
    return (mark.time_ns - heat.start_ns) // heat.column_ns
