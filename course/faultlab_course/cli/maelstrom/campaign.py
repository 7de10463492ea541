"""Runs a job for each of its seeds, shows each verdict, and tries a failing run again with fewer faults."""

import secrets
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from itertools import count, product
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
import typer
from rich.padding import Padding
from rich.text import Text

from faultlab.contract.run import TableRecord, Verdict
from faultlab.sim.shrink import shrink_list
from faultlab.text import format_count
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_folder
from faultlab_cli.runs.artifacts import EXIT_CODES, VERDICT_FILE, choose_default_folder
from faultlab_cli.runs.summary import print_verdict
from faultlab_cli.terminal.console import PipedConsole
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_cli.terminal.escaping import escape_controls, escape_to_one_line
from faultlab_course.cli.maelstrom.arguments import Job
from faultlab_course.cli.maelstrom.document import build_verdict
from faultlab_course.cli.maelstrom.files import DIAGRAM_FILE, JudgedRun, write_files
from faultlab_course.cli.maelstrom.past import RESULTS, mark_latest, write_list
from faultlab_course.cli.maelstrom.tables import build_tables
from faultlab_course.maelstrom.findings import Check
from faultlab_course.maelstrom.formatting import excerpt, format_list, format_seconds
from faultlab_course.maelstrom.judge.scene import Scene, build_scene
from faultlab_course.maelstrom.judge.verdict import Judgement, judge
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.processes import ProcessHost
from faultlab_course.maelstrom.router.journal import ARRIVED, Message
from faultlab_course.maelstrom.router.nemesis import Fault, plan_faults
from faultlab_course.maelstrom.run import Run

MAX_MESSAGES_SHOWN: Final = 12
MAX_NODES_SHOWN: Final = 5
"""How many of the nodes that lack values are listed."""


class EchoOptions(NamedTuple):
    """Which events are printed on standard error as they happen."""

    logs: bool = False
    sent: bool = False
    arrived: bool = False


class Campaign:
    """One call of `faultlab test`."""

    def __init__(self, job: Job, out: Path | None, output: Output, echo: EchoOptions) -> None:
        self._job = job
        self._output = output
        self._echo = echo
        self._folder = out or _create_unique_folder(job.name)
        self._is_in_results = out is None
        check_folder(self._folder)
        if any((self._folder / name).exists() for name in (VERDICT_FILE, "run-1")):
            raise CliError(
                f"{self._folder} holds an earlier run: remove it, or choose another folder with --out"
            )
        self._console = PipedConsole(stderr=output is not Output.table, highlight=False)

    def run(self, first_seed: int | None, seeds: int, *, shrink: bool) -> int:
        """Runs the job for `seeds` consecutive seeds, until a run does not pass, and prints each result.

        A `first_seed` of None means a random seed. With `shrink`, a Fail is tried again with fewer faults.
        Returns the exit code of the last verdict.
        """
        first_seed = secrets.randbelow(1_000_000) if first_seed is None else first_seed
        runs = list(product(range(first_seed, first_seed + seeds), self._job.runs))
        documents = []
        verdict: Verdict = "Pass"
        for number, (seed, options) in enumerate(runs, start=1):
            folder = self._folder / f"run-{number}" if len(runs) > 1 else self._folder
            self._announce(options, seed, f"Run {number} of {len(runs)}. " * (len(runs) > 1))
            result = self._execute(replace(options, seed=seed), None, folder)
            documents.append(result.verdict)
            verdict = result.verdict.verdict
            self._print_result(result, folder, self._add_to_past_tests(folder))
            if verdict == "Fail" and shrink and not result.record.error:
                self._shrink(result, folder)
            if verdict != "Pass":
                break
        if len(runs) > 1 and verdict == "Pass":
            self._console.print(f"\nAll {len(runs)} runs passed.", style="bold green")
        if self._output is not Output.table:
            print_document({"verdict": verdict, "runs": documents}, self._output)
        return EXIT_CODES[verdict]

    def _announce(self, options: Options, seed: int, position: str) -> None:
        """Prints the heading of a run: the job's title, the number of nodes, the seed and the faults."""
        faults = f", with {format_list(options.nemesis)}" if options.nemesis else ""
        nodes = format_count(len(options.nodes), "node")
        self._console.print(f"\n{position}{self._job.title}. {nodes}, seed {seed}{faults}.", style="bold")

    def _execute(self, options: Options, faults: Sequence[Fault] | None, folder: Path) -> JudgedRun:
        """Runs the nodes once, judges the run, and writes its files.

        `faults` None means the planned faults.
        """
        started = datetime.now(UTC)
        with ProcessHost(self._job.command, options.nodes) as host:
            run = Run(host, options, lambda stage: self._console.print(f"  {stage} ...", style="dim"))
            if self._echo.logs:
                host.on_log = _show_log
            if self._echo.sent:
                run.network.on_sent = lambda message: _show_message("sent", message.sent_ns, message)
            if self._echo.arrived:
                run.network.on_arrived = lambda message: _show_message("recv", message.ended_ns, message)
            record = run.execute(faults)
        judgement = judge(record)
        decisive = judgement.decisive
        scene = build_scene(record, decisive) if decisive and decisive.result == "fail" else Scene()
        tables = build_tables(record, judgement, scene)
        verdict = build_verdict(self._job, record, judgement, scene, tables, started)
        result = JudgedRun(
            record, judgement, scene, verdict, tables, self._job.format_command_line(options.seed)
        )
        write_files(result, folder)
        return result

    def _add_to_past_tests(self, folder: Path) -> Path | None:
        """Updates the `latest` link and the page of past tests, and returns that page.

        Returns None with --out, because nothing is then written outside that folder.
        """
        if not self._is_in_results:
            return None
        mark_latest(RESULTS, folder)
        return write_list(RESULTS)

    def _print_result(self, result: JudgedRun, folder: Path, past_page: Path | None) -> None:
        """Prints a run's verdict with its evidence and file paths, and the command to repeat the run unless
        it passed.
        """
        console = self._console
        tables = result.tables
        lines = [Text(escape_to_one_line(line)) for line in result.drawing]
        if tables.messages:
            lines += _render_messages(tables.messages)
        if tables.lost:
            lines += _render_lost_values(tables.lost)
        for node, log in result.log_excerpts:
            lines += [Text(f"{node}'s log", style="italic"), *(Text(line, style="dim") for line in log)]
        lines += [Text()] * bool(lines) + _render_totals(tables.totals)
        without_tables = msgspec.structs.replace(result.verdict, tables=())
        print_verdict(console, without_tables, folder, details=[Padding.indent(line, 2) for line in lines])
        console.print(f"  diagram  {folder / DIAGRAM_FILE}", soft_wrap=True)
        if past_page:
            console.print(f"  tests    {past_page}", soft_wrap=True)
        if result.verdict.verdict != "Pass":
            console.print(f"  again    {result.command}", soft_wrap=True)

    def _shrink(self, failed: JudgedRun, folder: Path) -> None:
        """Repeats a failed run with fewer faults, and prints the smallest set with which it still fails."""
        options = failed.record.options
        decisive = failed.judgement.decisive
        assert decisive
        if not (planned := plan_faults(options)):
            return
        self._console.print("\nTrying again with fewer faults (--no-shrink skips this).", style="bold")
        numbers = count(1)
        folders: dict[tuple[Fault, ...], Path] = {tuple(planned): folder}

        def attempt(faults: Sequence[Fault]) -> Judgement:
            self._console.print(f"With {_describe_faults(faults)}:")
            folders[tuple(faults)] = folder / f"fewer-faults-{next(numbers)}"
            judgement = self._execute(options, faults, folders[tuple(faults)]).judgement
            self._console.print(f"  {judgement.verdict}")
            return judgement

        fewest = shrink_faults(planned, decisive.check, attempt)
        if not fewest:
            conclusion = "It fails without any fault, so begin there"
        elif len(fewest) < len(planned):
            conclusion = f"It fails with only {_describe_faults(fewest)}"
        else:
            conclusion = "It did not fail like that with fewer faults"
        self._console.print(f"{conclusion}: {folders[tuple(fewest)] / 'report.html'}", soft_wrap=True)


def shrink_faults(
    faults: Sequence[Fault], check: Check, attempt: Callable[[Sequence[Fault]], Judgement]
) -> list[Fault]:
    """Returns the smallest plan found that fails the same check, or all `faults` if no smaller plan does."""
    kinds = [fault.kind for fault in faults]

    def restore_order(fewer: list[Fault]) -> list[Fault]:
        return [fault for fault in faults if fault in fewer]

    def fails(fewer: list[Fault]) -> bool:
        findings = attempt(restore_order(fewer)).findings
        return any(finding.check == check and finding.result == "fail" for finding in findings)

    # The shrinker drops neighbours together, so this order lets it drop whole kinds first.
    by_kind = sorted(faults, key=lambda fault: kinds.index(fault.kind))
    return restore_order(shrink_list(by_kind, fails, max_attempts=4))  # Each is a run in real time.


def _create_unique_folder(name: str) -> Path:
    """Creates a results folder that no other run has, not even one begun in the same second."""
    first = choose_default_folder(name, datetime.now(UTC))
    check_folder(first)
    for number in range(1000):
        folder = first.with_name(f"{first.name}-{number}") if number else first
        try:
            folder.mkdir(parents=True)
        except FileExistsError:
            continue
        return folder
    return first


def _describe_faults(faults: Sequence[Fault]) -> str:
    """Returns a phrase that identifies a single fault, or counts several and lists their kinds."""
    if len(faults) == 1:
        kind, _, _, nth_last = faults[0]
        return f"the last {kind}" + (f" but {nth_last}" if nth_last else "")
    kinds = list(dict.fromkeys(fault.kind for fault in faults))
    return f"{len(faults)} faults ({format_list(kinds)})" if faults else "no fault"


def _make_unwrapped_line(text: str, style: str = "") -> Text:
    """Returns a line that is cut off at the terminal's edge, which is easier to follow than a wrapped one."""
    return Text(escape_to_one_line(text), style, no_wrap=True, overflow="ellipsis")


def _note_omitted_rows(table: TableRecord, shown_rows: int) -> list[Text]:
    """Returns a line that counts the table's rows beyond `shown_rows`, or no line if there are none."""
    more = len(table.rows) - shown_rows
    return [Text(f"... and {more} more in the report", style="dim")] if more > 0 else []


def _render_messages(table: TableRecord) -> list[Text]:
    """Returns the title and first rows of the table of messages, with undelivered messages in red."""
    lines = [Text(table.title, style="italic")]
    for sent, origin, dest, fate, body in table.rows[:MAX_MESSAGES_SHOWN]:
        text = f"{sent:>9}  {origin} → {dest}  {'' if fate == ARRIVED else f'({fate})  '}{body}"
        lines.append(_make_unwrapped_line(text, "" if fate == ARRIVED else "red"))
    return lines + _note_omitted_rows(table, MAX_MESSAGES_SHOWN)


def _render_lost_values(table: TableRecord) -> list[Text]:
    """Returns the table's title and, for the first few nodes, a line with the values that each lacks."""
    lines = [
        _make_unwrapped_line(f"  {node} lacks {count}: {values}")
        for node, count, values in table.rows[:MAX_NODES_SHOWN]
    ]
    return [Text(table.title, style="italic"), *lines, *_note_omitted_rows(table, MAX_NODES_SHOWN)]


def _render_totals(table: TableRecord) -> list[Text]:
    """Returns the table of messages sent and received as lines with aligned columns."""

    def format_row(name: str, sent: str, received: str, per_operation: str) -> str:
        return f"{name:<17}{sent:>11}{received:>11}{per_operation:>20}"

    rows = [Text(format_row(f"  {name}", *numbers)) for name, *numbers in table.rows]
    return [Text(format_row(table.title, *table.heads[1:]), style="italic"), *rows]


def _show_log(node: str, line: bytes) -> None:
    """Prints a line of a node's log to stderr, prefixed with the node's name."""
    text = line.removesuffix(b"\r").decode(errors="replace")
    typer.echo(f"{node}: {escape_controls(text)}", err=True)


def _show_message(direction: str, at_ns: int, message: Message) -> None:
    """Prints a message's time, direction, endpoints and shortened body to stderr, on one line."""
    body = escape_to_one_line(excerpt(message.body, 1000))
    typer.echo(
        f"{format_seconds(at_ns, 3):>9} {direction} {message.origin} -> {message.dest} {body}", err=True
    )
