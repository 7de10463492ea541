"""`faultlab events`: the lab's events, line by line."""

import time
from collections.abc import Callable
from datetime import datetime
from math import ceil
from pathlib import Path
from typing import Final

import msgspec
import typer
from rich.console import Console
from rich.text import Text

from faultlab.contract.web_ui import Lab, Mark
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.errors import CliError
from faultlab_cli.runs.live import ALARM_STYLE, EVENT_STYLES
from faultlab_cli.terminal.documents import Output, to_yaml
from faultlab_cli.terminal.escaping import escape_json, escape_to_one_line
from faultlab_cli.terminal.reorder_buffer import ReorderBuffer
from faultlab_cli.watching.marks import MarkExtractor, parse_namespace
from faultlab_cli.watching.stream import OPERATOR_HISTORY_S, ConnectionChange, Feed, follow, read_until_now

REORDER_DELAY_S: Final = 0.4
"""The delay of each line when following, because simultaneous events from several pods arrive out of order.
"""

MarkPrinter = Callable[[Mark], None]


def print_past(operator: OperatorPod, back_s: int, namespace: str | None, show: MarkPrinter) -> None:
    """Passes the events of the last `back_s` seconds to `show`, in the order of time."""
    extractor: MarkExtractor | None = None
    marks: list[Mark] = []
    for change in read_until_now(Feed(follow(operator, back_s)), back_s):
        extractor = extractor or MarkExtractor(change.at_ms, namespace)
        marks += extractor.iter_new_marks(change)
    for mark in sorted(marks, key=lambda mark: mark.at_ms):
        show(mark)


def fetch_marks_with_clocks(operator: OperatorPod, back_s: int, namespace: str | None) -> list[Mark]:
    """Returns the events of the last `back_s` seconds that carry logical clocks, with a member's repeats."""
    changes = list(read_until_now(Feed(follow(operator, back_s)), back_s))
    return [
        change
        for change in changes
        if isinstance(change, Mark)
        and change.clocks is not None
        and change.at_ms >= changes[0].at_ms
        and namespace in (None, parse_namespace(change.of or ""))
    ]


def read_run_marks(folder: Path, namespace: str | None) -> list[Mark]:
    """Returns a finished run's events in the order of time; none if the run is not in `namespace`.

    Raises CliError if the folder is not a run's.
    """
    # Imported late, because these modules import pydantic.
    from faultlab_operator.replay.playback import RecordedRun, iter_marks
    from faultlab_operator.runs.errors import RecordError

    try:
        run = RecordedRun(folder)
    except (RecordError, OSError) as error:
        raise CliError(f"--run {folder}: {error}") from error
    run_namespace = run.record.namespace
    marks = [
        msgspec.structs.replace(mark, namespace=run_namespace) for mark in iter_marks(run, everything=True)
    ]
    return sorted(marks, key=lambda mark: mark.at_ms) if namespace in (None, run_namespace) else []


def follow_events(
    operator: OperatorPod,
    back_s: int,
    namespace: str | None,
    show: MarkPrinter,
    on_error: Callable[[str], None],
) -> None:
    """Passes the events of the last `back_s` seconds to `show`, and then new ones, until it is interrupted.

    `on_error` receives the reason when the stream breaks off, and an empty string when it resumes.
    """
    feed = Feed(follow(operator, back_s))
    extractor = None
    buffer: ReorderBuffer[Mark] = ReorderBuffer(REORDER_DELAY_S, lambda mark: mark.at_ms)
    while True:
        for update in feed.take(REORDER_DELAY_S / 4):
            if isinstance(update, ConnectionChange):
                on_error(update.error)
                continue
            if extractor is None and isinstance(update, Lab):
                extractor = MarkExtractor(update.at_ms, namespace)
            if extractor is not None:
                buffer.add(extractor.iter_new_marks(update), time.monotonic())
        for mark in buffer.pop_due(time.monotonic()):
            show(mark)


def parse_since(since: str) -> int:
    """Parses `--since` into seconds.

    Raises CliError if it is invalid, or longer than the operator's history.
    """
    from faultlab_operator.resources.duration import Duration  # Deferred: it imports pydantic.

    try:
        seconds = Duration(since).seconds
    except ValueError as error:
        raise CliError(f"--since {error}") from error
    if seconds > OPERATOR_HISTORY_S:
        raise CliError(
            f"--since {since}: the lab keeps an hour of events; `faultlab report` lists earlier runs"
        )
    return ceil(seconds)


def print_connection_status(error: str) -> None:
    """Prints on standard error that the stream has broken off or, for an empty `error`, has resumed."""
    typer.echo(f"No updates: {escape_to_one_line(error)}" if error else "Reconnected to the lab.", err=True)


def create_line_printer(console: Console, *, namespaces: bool = False) -> MarkPrinter:
    """Returns a function that prints an event as one line.

    With `namespaces`, the line names the namespace, since members' names repeat across namespaces.
    """

    def show(mark: Mark) -> None:
        prefix = f"{mark.namespace}  " if namespaces and mark.namespace else ""
        line = Text.assemble(
            (_format_time(mark.at_ms), "dim"),
            "  ",
            (prefix, "dim"),
            (escape_to_one_line(mark.message), _choose_style(mark)),
        )
        console.print(line, soft_wrap=True)

    return show


def create_document_printer(output: Output) -> MarkPrinter:
    """Returns a function that prints an event as in the operator's stream: a JSON line or a YAML document."""

    def show(mark: Mark) -> None:
        text = escape_json(msgspec.json.encode(mark).decode())
        typer.echo(text if output is Output.json else f"---\n{to_yaml(msgspec.to_builtins(mark))}".rstrip())

    return show


def _choose_style(mark: Mark) -> str:
    """Returns the rich style of an event: by its weight for alarms and details, otherwise by its type."""
    if mark.weight == "alarm":
        return ALARM_STYLE
    return "dim" if mark.weight == "detail" else EVENT_STYLES.get(mark.event, "yellow")


def _format_time(at_ms: int) -> str:
    """Formats a Unix time in milliseconds as the local time of day, HH:MM:SS.mmm."""
    return datetime.fromtimestamp(at_ms / 1000).astimezone().strftime("%H:%M:%S.%f")[:-3]
