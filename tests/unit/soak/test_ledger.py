import subprocess
from pathlib import Path

import pytest

from tests.soak import commits
from tests.soak.ledger import PASSED, SKIPPED, Entry, Ledger, Plan, runs_that_count
from tests.soak.table import rows_of


def entry(outcome: str, commit: str = "a", second: int = 0) -> Entry:
    return Entry("part", "test", outcome, 1.0, commit, f"2026-01-01T00:00:{second:02}")


def test_a_line_that_was_cut_short_is_a_run_that_did_not_end(tmp_path: Path) -> None:
    Ledger(tmp_path).add(entry(PASSED))
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes() + b'{"part":"pa')
    Ledger(tmp_path).add(entry(PASSED, second=1))
    assert Ledger(tmp_path).entries("part") == {"test": [entry(PASSED), entry(PASSED, second=1)]}


@pytest.mark.parametrize("line_end", [b"\r\n", b"\r", b"\n\n", b"\n \n"])
def test_no_run_is_lost_to_line_ends_or_blank_lines(tmp_path: Path, line_end: bytes) -> None:
    runs = [entry("Fail"), entry(PASSED, second=1)]
    ledger = Ledger(tmp_path)
    for run in runs:
        ledger.add(run)
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes().replace(b"\n", line_end))
    assert ledger.entries("part") == {"test": runs}


def test_a_damaged_ledger_is_named(tmp_path: Path) -> None:
    (tmp_path / "part-1.ndjson").write_text("<<<<<<< HEAD\n")
    with pytest.raises(ValueError, match=r"part-1\.ndjson is not a ledger"):
        Ledger(tmp_path).entries("part")


def test_passes_from_before_a_repair_do_not_count() -> None:
    runs = [entry(PASSED, "a"), entry("Fail", "b"), entry(PASSED, "b"), entry(PASSED, "c")]
    assert runs_that_count(runs, "c") == runs[3:]
    assert runs_that_count(runs[:3], "b") == runs[:3]


def test_a_skip_is_no_run_and_hides_no_failure(tmp_path: Path) -> None:
    ledger = Ledger(tmp_path)
    ledger.write_plan(Plan("part", 1, ["test"]))
    ledger.add(entry(SKIPPED))
    assert runs_that_count([entry(SKIPPED)], "a") == []
    assert [(row.skipped, row.runs) for row in rows_of(ledger, "part")] == [(True, [])]
    ledger.add(entry("Fail", second=1))
    ledger.add(entry(SKIPPED, "b", second=2))
    assert [(row.skipped, row.failed) for row in rows_of(ledger, "part")] == [(False, True)]


def test_a_last_line_that_is_whole_counts_without_its_newline(tmp_path: Path) -> None:
    Ledger(tmp_path).add(entry("Fail"))
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes().rstrip())
    assert Ledger(tmp_path).entries("part") == {"test": [entry("Fail")]}


def test_merged_ledgers_count_each_run_once_wherever_it_was_copied(tmp_path: Path) -> None:
    Ledger(tmp_path).add(entry(PASSED))
    Ledger(tmp_path / "other").add(entry(PASSED))
    Ledger(tmp_path / "other").add(entry("Fail", second=1))
    assert Ledger(tmp_path).entries("part") == {"test": [entry(PASSED), entry("Fail", second=1)]}


def test_a_file_that_was_renamed_in_a_merge_keeps_its_runs(tmp_path: Path) -> None:
    Ledger(tmp_path).add(entry("Fail"))
    (file,) = tmp_path.iterdir()
    file.rename(tmp_path / "second-machine.ndjson")
    assert Ledger(tmp_path).entries("part") == {"test": [entry("Fail")]}
    assert Ledger(tmp_path).entries("second") == {}


def test_a_commit_that_ran_before_a_failure_cannot_be_its_repair() -> None:
    runs = [entry(PASSED, "old"), entry("Fail", "new", 1), entry(PASSED, "old", 2)]
    assert runs_that_count(runs, "old") == runs


def test_only_a_later_commit_can_be_the_repair(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def new_commit() -> str:
        author = ["-c", "user.name=tests", "-c", "user.email=tests@example.invalid"]
        subprocess.run(["git", *author, "commit", "-qm.", "--allow-empty", "--no-gpg-sign"], check=True)
        return commits.current_commit()

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(commits, "ROOT", tmp_path)
    subprocess.run(["git", "init", "-q"], check=True)
    older, broken, later = new_commit(), new_commit(), new_commit()
    for failed_at in (broken, f"{broken}-dirty"):
        runs = [entry("Fail", failed_at), entry(PASSED, older, 1)]
        assert runs_that_count(runs, older) == runs
        assert runs_that_count(runs, later) == runs[1:]
    assert runs_that_count([entry("Fail", f"{broken}-dirty")], broken) == [], "the edit was undone"


def test_a_failure_shows_though_the_plan_lacks_its_test(tmp_path: Path) -> None:
    ledger = Ledger(tmp_path)
    ledger.add(entry("Fail"))
    with pytest.raises(ValueError, match=r"part\.json is missing"):
        rows_of(ledger, "part")
    ledger.write_plan(Plan("part", 1, ["another"]))
    assert [(row.test, row.failed) for row in rows_of(ledger, "part")] == [("another", False), ("test", True)]
