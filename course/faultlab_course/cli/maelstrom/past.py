"""The tests in a folder of results: the link to the latest, and their list as a page and in the terminal."""

import contextlib
import os
from datetime import datetime
from pathlib import Path
from typing import Final

import msgspec

from faultlab.contract.run import Verdict
from faultlab.contract.summary import Summary
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_replaceable
from faultlab_cli.resources.tables import print_columns
from faultlab_cli.runs.artifacts import REPORT_FILE, VERDICT_FILE
from faultlab_cli.terminal.console import PipedConsole
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_course.cli.maelstrom import report
from faultlab_course.cli.maelstrom.document import TONES, WORLD

RESULTS: Final = Path("results")
LATEST: Final = "latest"
LIST_FILE: Final = "tests.html"
MAX_TESTS_ON_PAGE: Final = 500
_MAX_PROGRAM_LENGTH: Final = 60


class _Settings(msgspec.Struct):
    nodes: list[str] = msgspec.field(name="--nodes")
    nemesis: list[str] = msgspec.field(name="--nemesis")
    program: str = ""


class _StoredVerdict(msgspec.Struct, rename="camel"):
    """The fields of a verdict.json that the list needs. The rest can be large, and is skipped."""

    verdict: Verdict
    scenario: str
    world: str
    seed: int
    started_at: datetime
    settings: _Settings
    lesson: Summary


class PastTest(msgspec.Struct, rename="camel"):
    """One run, as `--list -o json` shows it."""

    folder: str
    name: str
    verdict: Verdict
    started_at: datetime
    seed: int
    nodes: list[str]
    nemesis: list[str]
    happened: str
    """What happened in the run, from the verdict's summary."""
    program: str
    """The node's program with its arguments. Empty if the run did not store it."""

    @property
    def short_program(self) -> str:
        """The program, shortened for a table. A long one keeps its end, where the file's name is."""
        if len(self.program) <= _MAX_PROGRAM_LENGTH:
            return self.program or "-"
        return "..." + self.program[3 - _MAX_PROGRAM_LENGTH :]

    @property
    def local_time(self) -> str:
        """The run's start time in the local time zone, formatted to the second."""
        return f"{self.started_at.astimezone():%Y-%m-%d %H:%M:%S}"


def find_past_tests(results_folder: Path) -> list[PastTest]:
    """Returns the runs of `faultlab test` in the folder, oldest first, except retries with fewer faults."""
    tests = []
    for pattern in ("", "run-*/", "*/", "*/run-*/"):
        for file in results_folder.glob(pattern + VERDICT_FILE):
            folders = file.relative_to(results_folder).parts[:-1]
            if folders[:1] == (LATEST,) and (results_folder / LATEST).is_symlink():
                continue
            if not file.parent.name.startswith("fewer-faults-") and (test := _read_test(file)):
                tests.append(test)
    by_folder = {test.folder: test for test in tests}
    return sorted(by_folder.values(), key=lambda test: test.started_at.timestamp())


def _read_test(file: Path) -> PastTest | None:
    """Reads a verdict.json. Returns None for the run of a scenario, and for a file that cannot be read."""
    try:
        stored = msgspec.json.decode(file.read_bytes(), type=_StoredVerdict)
        stored.started_at.astimezone()  # Not every year has a local time.
    except OSError, ValueError, OverflowError, RecursionError:
        return None
    if stored.world != WORLD:
        return None
    return PastTest(
        os.fsencode(file.parent).decode(errors="replace"),
        stored.scenario,
        stored.verdict,
        stored.started_at,
        stored.seed,
        stored.settings.nodes,
        stored.settings.nemesis,
        stored.lesson.happened,
        stored.settings.program,
    )


def mark_latest(results_folder: Path, folder: Path) -> None:
    """Points the symbolic link `latest` in the results folder at the run's folder.

    Leaves a real file or folder of that name alone, and ignores a failure to create the link.
    """
    link = results_folder / LATEST
    temporary_link = results_folder / f".{LATEST}-{os.getpid()}"
    if link.exists() and not link.is_symlink():
        return
    # Some file systems have no links, which must not cost the user a verdict.
    with contextlib.suppress(OSError):
        temporary_link.symlink_to(folder.relative_to(results_folder), target_is_directory=True)
        try:
            temporary_link.replace(link)
        finally:
            temporary_link.unlink(missing_ok=True)


def write_list(results_folder: Path) -> Path | None:
    """Writes the page that lists the folder's latest tests, newest first.

    Returns the page's path, or None if it cannot be written.
    """
    tests = find_past_tests(results_folder)
    rows = [
        report.ListedTest(
            Path(test.folder, REPORT_FILE).relative_to(results_folder).as_posix(),
            test.local_time,
            test.verdict,
            TONES[test.verdict],
            test.name,
            test.short_program,
            len(test.nodes),
            ", ".join(test.nemesis),
            test.seed,
            test.happened,
        )
        for test in reversed(tests[-MAX_TESTS_ON_PAGE:])
    ]
    try:
        check_replaceable(results_folder / LIST_FILE)
        (results_folder / LIST_FILE).write_text(
            report.render_list(rows, len(tests) - len(rows)), encoding="utf-8"
        )
    except OSError, CliError:
        return None
    return results_folder / LIST_FILE


def print_list(results_folder: Path, output: Output) -> None:
    """Prints the tests in a folder of results, as a table or as a JSON or YAML document."""
    tests = find_past_tests(results_folder)
    if output is not Output.table:
        print_document({"tests": tests}, output)
        return
    console = PipedConsole(highlight=False)
    if not tests:
        console.print(f"There are no tests in {results_folder}/.", soft_wrap=True)
        return
    rows = [
        [
            test.local_time,
            test.name,
            test.verdict,
            str(len(test.nodes)),
            ",".join(test.nemesis) or "-",
            str(test.seed),
            test.folder,
            test.short_program,
        ]
        for test in tests
    ]
    header = ["STARTED", "TEST", "VERDICT", "NODES", "FAULTS", "SEED", "FOLDER", "PROGRAM"]
    print_columns(console, header, [list(map(escape_to_one_line, row)) for row in rows])
