"""Prints the verdict at the end of a run."""

from collections.abc import Sequence
from pathlib import Path

from rich.box import SIMPLE_HEAD
from rich.console import Console
from rich.padding import Padding
from rich.panel import Panel
from rich.table import Table
from rich.text import Text

from faultlab.contract.run import PartRecord, VerdictDocument
from faultlab_cli.runs.heat import print_heat
from faultlab_operator.judge.steady.evidence import evidence_tables
from faultlab_operator.judge.story.summary import outcome

STYLES = {"Pass": "bold white on green", "Fail": "bold white on red", "Inconclusive": "bold black on yellow"}
BORDERS = {"Pass": "green", "Fail": "red", "Inconclusive": "yellow"}
MARKS = {"pass": ("✔", "green"), "fail": ("✘", "red"), "unknown": ("?", "yellow")}
REQUESTS_SHOWN = 5
"""Of those that prove a violation; the report and verdict.json have more."""


def print_verdict(console: Console, verdict: VerdictDocument, out: Path, page: str | None = None) -> None:
    """Verdict, reasons, what happened, numbers, each check, and where the files (and the page) are."""
    lines = Text()
    lines.append(f" {verdict.verdict.upper()} ", style=STYLES[verdict.verdict])
    lines.append(f"  {verdict.scenario}\n")
    reasons = verdict.reasons or (outcome(verdict),)
    for reason in reasons:
        lines.append(f"\n{reason}")
    if verdict.headline:
        lines.append("\n")
    for sentence in verdict.headline:
        lines.append(f"\n{sentence}", style="bold")
    for substitution in verdict.substitutions:
        lines.append(f"\n\nWarning: {substitution}", style="yellow")
    console.print(Panel(lines, border_style=BORDERS[verdict.verdict], padding=(1, 2)))
    for sentence in verdict.story:
        console.print(Padding.indent(Text(sentence), 2))
    if verdict.story:
        console.print()
    if verdict.parts:
        console.print(_parts(verdict.parts))
    for heat in verdict.heat_maps:
        print_heat(console, heat)
    for measured in verdict.tables:
        if measured.folded:
            console.print(f"  {measured.title}: see the report.", style="dim", markup=False)
        else:
            console.print(Text(f"  {measured.title}", style="italic"), _table(measured.heads, measured.rows))
    console.print(_statistics(verdict))
    shown = []
    for check in verdict.checks:
        mark, style = MARKS[check.result]
        line = Text(f"  {mark} ", style=style)
        line.append(f"{check.name}", style="bold")
        line.append(f"  {check.message}" if check.message else "")
        if check.operations and verdict.service is None:
            line.append(f"  ({check.operations:,} checked, {check.time_ms:.0f} ms)", style="dim")
        console.print(line)
        proof = evidence_tables(check.evidence, REQUESTS_SHOWN)
        if proof and proof in shown:
            console.print(Text("    shown by the same requests as above", style="dim"))
        elif proof:
            shown.append(proof)
            for table in proof:
                drawn = _table(table.heads, table.rows)
                drawn.show_edge = False
                console.print(Text(f"\n    {table.title}", style="italic"), Padding.indent(drawn, 3))
            console.print()
    console.print(Text.assemble("\n  report   ", (str(out / "report.html"), "bold")), soft_wrap=True)
    console.print(f"  files    {out}", soft_wrap=True)
    if verdict.verdict == "Fail" and (verdict.settings or {}).get("nemesis"):
        console.print(f"  replay   faultlab run {out / 'replay.yaml'}", soft_wrap=True)
    if page:
        console.print(f"  page     {page}", soft_wrap=True)


def _parts(parts: Sequence[PartRecord]) -> Table:
    """Renders a row for each compared part."""
    rows = [(part.name, part.expected, part.why, part.happened) for part in parts]
    return _table(("", "expected", "why", "happened"), rows)


def _table(heads: Sequence[str], rows: Sequence[Sequence[str]]) -> Table:
    table = Table(box=SIMPLE_HEAD, padding=(0, 1), show_lines=False)
    for head in heads:
        table.add_column(head, overflow="fold")
    for name, *cells in rows:
        table.add_row(Text(name, style="bold"), *map(Text, cells))
    return table


def _statistics(verdict: VerdictDocument) -> Table:
    table = Table(box=None, show_header=False, padding=(0, 2))
    table.add_column(style="dim")
    table.add_column()
    for system, programs in verdict.programs.items():
        table.add_row(f"system {system}", programs)
    operations = verdict.operations
    if verdict.service is not None:
        table.add_row()
        return table
    table.add_row("operations", f"{operations.ok} ok, {operations.fail} failed, {operations.info} unknown")
    if verdict.served is not None:
        table.add_row("load served", f"{verdict.served:.0%}; the rest was refused for lack of capacity")
    if verdict.leader_before or verdict.leader_after:
        table.add_row(verdict.leader_title, f"{verdict.leader_before or '-'} → {verdict.leader_after or '-'}")
        if verdict.terms:
            table.add_row("terms", ", ".join(str(term) for term in verdict.terms))
        table.add_row("failover", _ms(verdict.failover_ms))
    if verdict.unavailability_ms is not None or not verdict.parts:
        table.add_row("unavailability", _ms(verdict.unavailability_ms))
    if verdict.lost_writes:
        table.add_row("lost writes", str(verdict.lost_writes))
    return table


def _ms(value: float | None) -> str:
    return "not stated" if value is None else f"{value:.0f} ms"
