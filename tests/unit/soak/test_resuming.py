"""The soak's driver, with real pytest sessions on a few tests that note when they run."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.soak import __main__ as soak
from tests.soak.parts import Part

pytestmark = pytest.mark.slow
SUBJECT = """
import os, pathlib, pytest
HERE = pathlib.Path(__file__).parent

@pytest.mark.parametrize("name", "abcd")
def test_it(name, record_property):
    if (HERE / f"stop-{name}").exists():
        raise KeyboardInterrupt
    if (HERE / f"crash-{name}").exists():
        os._exit(1)
    with (HERE / "ran").open("a") as file:
        file.write(name)
    if (HERE / f"break-{name}").exists() and (HERE / "ran").read_text().count(name) == 1:
        record_property("failure", "Inconclusive")
        raise AssertionError("the machine was slow")
"""


class Soak:
    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.monkeypatch, self.commit = folder, monkeypatch, "first"
        (folder / "test_subject.py").write_text(SUBJECT)
        (folder / "pytest.ini").touch()
        (folder / "ran").touch()
        monkeypatch.setattr(soak, "current_commit", lambda: self.commit)
        self.select()

    def select(self, *options: str) -> None:
        selection = (
            "-p",
            "pytest_timeout",
            *options,
            "-c",
            str(self.folder / "pytest.ini"),
            str(self.folder),
        )
        environment = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        self.monkeypatch.setattr(soak, "PARTS", {"few": Part(selection, environment=environment)})

    def run(self, *words: str) -> tuple[int, str]:
        """The exit code, and the tests that ran."""
        before = len((self.folder / "ran").read_text())
        code = soak.main(["--ledger", str(self.folder / "ledger"), *words])
        return code, (self.folder / "ran").read_text()[before:]

    def row(self, name: str) -> list[str]:
        lines = (self.folder / "ledger" / "table.md").read_text().splitlines()
        line = next(line for line in lines if name in line)
        return [cell.strip() for cell in line.split("|")[2:-1]]


@pytest.fixture
def few(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Soak:
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    (tmp_path / "few").mkdir()
    return Soak(tmp_path / "few", monkeypatch)


def test_a_soak_that_was_stopped_goes_on_where_it_was(few: Soak) -> None:
    (few.folder / "stop-c").touch()
    with pytest.raises(SystemExit, match="resumes"):
        few.run("--runs", "2")
    assert few.row("| few |")[:3] == ["4", "2", "6"]

    (few.folder / "stop-c").unlink()
    assert few.run("--runs", "2") == (0, "cd" + "abcd")
    assert few.row("| few |")[:5] == ["4", "8", "0", "0", "0"]


def test_fewer_runs_than_a_part_needs_leave_the_others_to_do(few: Soak) -> None:
    soak.PARTS["few"] = replace(soak.PARTS["few"], runs=3)
    assert few.run("--runs", "1") == (0, "abcd")
    assert few.row("| few |")[:3] == ["4", "4", "8"]


def test_shards_share_out_the_tests_and_fill_one_table(few: Soak) -> None:
    (_, first), (_, second) = few.run("--shard", "1/3"), few.run("--shard", "2/3")
    assert sorted(first + second + few.run("--shard", "3/3")[1]) == list("abcd")
    assert len(first) < 4
    assert few.row("| all |")[:3] == ["4", "4", "0"]


def test_a_failure_is_not_retried_until_the_code_has_changed(few: Soak) -> None:
    (few.folder / "break-b").touch()
    assert few.run("--runs", "2") == (1, "abcdabcd")
    assert few.row("[b]")[:3] == ["2", "1 Inconclusive, 1 passed", "YES"]
    (output,) = (few.folder / "ledger" / "failures").iterdir()
    assert "the machine was slow" in output.read_text()
    assert few.run("--runs", "2") == (1, "")

    few.commit = "second"
    assert few.run("--table") == (1, ""), "a new commit alone repairs nothing"
    assert few.run("--runs", "2") == (0, "bb")
    runs, outcomes, varies, _, ran_at, failed_at = few.row("[b]")
    assert (runs, outcomes, varies, ran_at, failed_at) == ("2", "2 passed", "", "second", "first")


def test_a_test_that_takes_its_worker_down_is_a_failure(few: Soak) -> None:
    few.select("-p", "xdist.plugin", "-n", "1")
    (few.folder / "crash-b").touch()
    code, ran = few.run()
    assert (code, sorted(ran)) == (1, list("acd"))
    assert few.row("[b]")[:2] == ["1", "1 failed"]


@pytest.mark.parametrize("words", ["nothing", "--shard 0/2", "--shard 3/2", "--shard half", "--runs 0"])
def test_bad_arguments_are_refused(few: Soak, words: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="2"):
        few.run(*words.split())
    assert "error: " in capsys.readouterr().err


def test_the_table_of_a_folder_without_a_ledger_is_an_error(few: Soak) -> None:
    with pytest.raises(ValueError, match="there is no ledger in"):
        few.run("--table")
    assert not (few.folder / "ledger").exists()
