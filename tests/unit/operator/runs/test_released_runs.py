"""The runs of every release open whole, and those of a later release are refused and left as they are."""

import html
import io
import json
import re
import shutil
import tarfile
from pathlib import Path

import pytest
import yaml
from rich.console import Console

from faultlab.contract.run import RUN_FORMAT, CheckRecord
from faultlab.contract.web_ui import Fault, Run, Tick
from faultlab_cli.errors import CliError
from faultlab_cli.runs.comparison import compare
from faultlab_cli.runs.judging import judge_folder
from faultlab_cli.runs.last_screen import print_last_screen
from faultlab_cli.runs.outcome import Outcome
from faultlab_cli.terminal.documents import Output
from faultlab_operator.judge.doubts import INTERRUPTED
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.runs.errors import LaterFormatError
from faultlab_operator.runs.reading import read_record
from faultlab_operator.scenario.resource import Scenario

from tests.support.stored_runs import RELEASED_HOMES, read_without_summary
from tests.unit.operator.judge.service_run import OK, service_run
from tests.unit.operator.report.test_seconds import read_seconds

RUNS = {
    # Its machine was too slow by today's rules.
    "4c9ffff": {"run": ("Pass", "Inconclusive")},
    "499fe22": {"run": ("Inconclusive", "Inconclusive")},
    "eb06fee": {"run": ("Pass", "Pass")},
    "7138303": {"run": ("Pass", "Pass")},
    "b764fef": {"run-client": ("Pass", "Pass"), "run-http": ("Pass", "Pass")},
    "425405f": {
        "run": ("Pass", "Pass"),
        "run-locks": ("Pass", "Pass"),
        "search/runs/03-partition": ("Fail", "Fail"),
    },
    "26f43bf": {"run": ("Pass", "Pass"), "search/runs/02-reset": ("Pass", "Pass")},
    "12392df": {"run": ("Pass", "Pass"), "search/runs/04-confirm": ("Fail", "Fail")},
}
"""By release and folder, the verdict that a run got then, and the one that it gets today."""


def unpack(release: str, target: Path) -> None:
    """Extracts the release's runs, without its home, which is much larger."""
    (path,) = RELEASED_HOMES.glob(f"home-{release}.t?z")
    with tarfile.open(path) as archive:
        for member in archive:
            name = Path(member.name)
            if member.isfile() and name.parent.as_posix() in RUNS[release]:
                (target / name.parent).mkdir(parents=True, exist_ok=True)
                (target / name).write_bytes(archive.extractfile(member).read())


def squeeze(text: str) -> str:
    """Drops what wrapping and frames add."""
    return re.sub(r"[\s│]", "", text)


def assert_shown_and_replayed(folder: Path) -> None:
    stored = json.loads((folder / "verdict.json").read_text())
    verdict = read_verdict(folder)
    assert (verdict.format, verdict.verdict) == (RUN_FORMAT, stored["verdict"])
    assert all(check.check for check in verdict.checks)

    screen = io.StringIO()
    print_last_screen(Console(file=screen, width=100), Outcome(verdict, folder), verbose=True)
    messages = [check["message"] for check in stored["checks"]]
    for text in (verdict.lesson.happened, *stored.get("story", ()), *stored["reasons"], *messages):
        assert squeeze(text) in squeeze(screen.getvalue())

    changes = build_replay(folder).changes
    last = [change for change in changes if isinstance(change, Run)][-1]
    assert (last.verdict, last.lesson) == (verdict.verdict, verdict.lesson)
    assert last.lesson.title
    assert not any(system.startswith("/") for system in last.systems)  # An id begins with the kind.
    ticks = [change for change in changes if isinstance(change, Tick) and change.loads]
    assert sum(counts.ok for tick in ticks for counts in tick.loads.values()) > 0
    assert not any(load.endswith("/") for load in ticks[0].loads)  # An id ends with the name.
    drawn = {change.id for change in changes if isinstance(change, Fault) and change.members}
    assert len(drawn) == len(stored["faults"])


@pytest.mark.slow
@pytest.mark.skipif(not RELEASED_HOMES.is_dir(), reason="set FAULTLAB_RELEASED_HOMES to the releases' homes")
@pytest.mark.parametrize("release", RUNS)
def test_a_releases_runs_are_shown_replayed_judged_again_and_compared(release: str, tmp_path: Path) -> None:
    unpack(release, tmp_path)
    for name, expected in RUNS[release].items():
        old = tmp_path / name
        assert_shown_and_replayed(old)

        new = shutil.copytree(old, old.with_name(f"{old.name}-again"))
        before = read_verdict(old)
        after = judge_directory(new, timeout_s=600)
        assert (before.verdict, after.verdict) == expected, after.reasons
        assert after.operations == before.operations
        assert {check.check for check in before.checks} <= {check.check for check in after.checks}
        assert (new / "run.json").read_bytes() == (old / "run.json").read_bytes()
        assert sum(int(row["ok"]) for row in read_seconds(new)) > 0
        report = html.unescape((new / "report.html").read_text())
        assert all(text in report for text in (after.lesson.happened, *after.story))
        assert Scenario.parse(yaml.safe_load((new / "repeat.yaml").read_text())).spec.seed == after.seed

        page = html.unescape(compare(old, new, Console(quiet=True), open_page=False).read_text())
        assert all(text in page for text in (before.lesson.happened, after.lesson.happened, "same settings"))


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A run that this release wrote and judged."""
    made = service_run(lambda *_: OK, '{check: errorRate, during: fault, atMost: "0.05"}')
    made.change(format=RUN_FORMAT, kinds={"shop": "ExistingSystem"}, load_name="shop")
    judge_directory(made.write(tmp_path))
    return tmp_path


@pytest.mark.slow
@pytest.mark.parametrize("name", ["run.json", "verdict.json"])
def test_a_later_format_is_refused_and_no_file_changes(folder: Path, name: str) -> None:
    fields = json.loads((folder / name).read_text())
    assert fields["format"] == RUN_FORMAT
    (folder / name).write_text(json.dumps(fields | {"format": RUN_FORMAT + 1, "faults": "another shape"}))
    files = {file: file.read_bytes() for file in folder.iterdir()}
    refusal = f"{name} was written by a later release.* format {RUN_FORMAT + 1}"
    with pytest.raises(CliError, match=refusal):
        judge_folder(folder, None, Output.table)
    with pytest.raises(CliError, match=refusal):
        compare(folder, folder, Console(quiet=True), open_page=False)
    with pytest.raises(LaterFormatError, match=refusal):
        (read_record if name == "run.json" else read_verdict)(folder)
    assert {file: file.read_bytes() for file in folder.iterdir()} == files


@pytest.mark.slow
def test_the_oldest_verdicts_get_a_doubt_and_a_stalest_read(folder: Path) -> None:
    stale = CheckRecord("freshReads", "fail", 2, 0.0, evidence={"stale": ["first", "second"]})
    verdict = read_without_summary(read_verdict(folder), verdict="Inconclusive", doubts=(), checks=(stale,))
    assert verdict.doubts == (INTERRUPTED.name,)
    assert verdict.checks[0].evidence["stalest"] == "first"
