"""The transcripts match the core, and notice when it breaks the rule that they teach."""

from functools import partial
from pathlib import Path

import pytest

from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.simulation.transcript import interpreter
from faultlab.systems.raft.simulation.transcript.__main__ import main
from faultlab.systems.raft.simulation.transcript.interpreter import Interpreter, TranscriptError, run_page

FOLDER = Path(__file__).with_name("transcripts")
PAGES = sorted(set(FOLDER.glob("*.md")) - {FOLDER / "README.md"})


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.stem)
def test_the_core_behaves_as_the_page_shows(page: Path) -> None:
    text = page.read_text()
    assert "```transcript\n" in text
    assert run_page(text) == text, (
        f"if intended: python -m faultlab.systems.raft.simulation.transcript --rewrite {page}"
    )


def test_the_index_lists_every_page_and_command() -> None:
    index = (FOLDER / "README.md").read_text()
    assert len(PAGES) >= 10
    assert [page.name for page in PAGES if f"({page.name})" not in index] == []
    assert [command for command in Interpreter().commands if f"`{command}" not in index] == []


@pytest.mark.parametrize(
    ("page", "rule", "symptom"),
    [
        ("02-split-vote", "forgetVote", "b -> d VoteResponse term=1 granted"),
        ("03-replication", "commitWithoutMajority", "a applies [3@1 x=2]"),
        ("04-election-restriction", "electStale", "c becomes leader"),
        ("06-conflicting-log", "appendAnywhere", "a applies [2@1 x=1"),
        ("07-older-term", "commitOldTerms", "a applies [2@1 x=1]"),
        ("08-membership-change", "oneMajority", "d -> a AppendResponse term=1 match=3\n  a switches"),
        ("10-read-index", "staleReads", "read a\n  a serves"),
        ("11-lease", "leaseForever", "wait 10ms\nread a\n  a serves"),
    ],
)
def test_a_page_shows_when_its_rule_is_broken(
    page: str, rule: str, symptom: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(interpreter, "CoreConfig", partial(CoreConfig, break_rule=rule))
    text = (FOLDER / f"{page}.md").read_text()
    assert symptom not in text
    # The last block is left out where it retries an election that the broken core has already decided.
    assert symptom in run_page(text.rpartition("```transcript")[0] if rule == "forgetVote" else text)


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("elect a", "unknown command 'elect'"),
        ("timeout z", "unknown member 'z'"),
        ("timeout", "missing a required argument"),
        ("start a", "already exists"),
        ("enable lease", "goes before `cluster`"),
        ("wait 1s", "expected a number"),
        ("configure a b", "expected `configure"),
        ("quietly propose a x=1", "refused"),
        ("timeout a; settle; timeout a", "a leads"),
    ],
)
def test_an_invalid_command_is_reported_with_its_line(command: str, message: str) -> None:
    with pytest.raises(TranscriptError, match=f"line 3: .*{message}"):
        run_page(f"```transcript\ncluster a b\n{command}\n```\n")


def test_the_program_checks_and_rewrites_a_page(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    page = tmp_path / "page.md"
    assert main([str(page)]) == 2
    page.write_text("```transcript\ncluster a\ntimeout a; settle\n  outdated\n```\n")
    assert main([str(page)]) == 1
    assert "+  a becomes leader in term 1" in capsys.readouterr().out
    assert main(["--rewrite", str(page)]) == 0
    assert "outdated" not in page.read_text()
    assert main([str(page)]) == 0
