"""Users' text is shown as typed, and its control characters are spelled out."""

import io
import json
from datetime import UTC, datetime
from types import SimpleNamespace
from typing import Any
from xml.etree import ElementTree

import pytest
from rich.panel import Panel
from rich.table import Table
from rich.text import Text

from faultlab_cli import main
from faultlab_cli.errors import CliError
from faultlab_cli.resources.tables import format_cell
from faultlab_cli.runs import job_summary, junit
from faultlab_cli.runs.live import LiveScreen
from faultlab_cli.terminal.console import PipedConsole
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_cli.terminal.plain import PlainPrinter

TYPED = "Disk [/data] [red] :key: \x1b[2J\x9b\u202e größer"
SHOWN = r"Disk [/data] [red] :key: \x1b[2J\x9b\u202e größer"


def on_terminal(renderable: Any) -> str:
    output = io.StringIO()
    PipedConsole(file=output, force_terminal=True, color_system=None, width=120).print(renderable)
    return output.getvalue()


@pytest.mark.parametrize(
    "renderable", [TYPED, Text(TYPED, "bold"), Panel(Text(TYPED)), Table(TYPED)], ids=type
)
def test_the_console_prints_text_literally(renderable: Any) -> None:
    assert SHOWN in on_terminal(renderable)


def test_the_title_of_a_run_is_not_markup() -> None:
    view: Any = SimpleNamespace(
        phase="Deploy",
        phases=(),
        elapsed_ms=0,
        expected_ms=1,
        load=None,
        members=(),
        cut_edges=(),
        of_requests=False,
    )
    assert SHOWN in on_terminal(LiveScreen(TYPED).render(view))


def test_plain_output_and_errors_are_escaped(capsys: pytest.CaptureFixture[str]) -> None:
    PlainPrinter().print(TYPED)
    main._print_error(CliError(TYPED))
    assert tuple(capsys.readouterr()) == (f"{SHOWN}\n", f"faultlab: {SHOWN}\n")
    assert format_cell("a\nb") == r"a\nb"


def test_json_is_printable_and_keeps_its_value(capsys: pytest.CaptureFixture[str]) -> None:
    print_document(TYPED, Output.json)
    output = capsys.readouterr().out.strip()
    assert output.isprintable()
    assert json.loads(output) == TYPED


def test_ci_files_are_escaped() -> None:
    case = ElementTree.fromstring(junit.render_failure(TYPED, TYPED, datetime.now(UTC)))[0][0]
    assert (case.get("classname"), case[0].text) == (f"faultlab.{SHOWN}", SHOWN)
    assert r"\\x1b\[2J \&lt; \$a\$" in job_summary.render_failure("s", "\x1b[2J &lt; $a$")
