"""`faultlab docs` finds a topic, and shows it wherever it can."""

import socket
from pathlib import Path
from unittest.mock import AsyncMock
from urllib.parse import urlsplit

import pytest
from typer.testing import CliRunner, Result

from faultlab_cli.docs import display, server
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.reference.fields import load_kinds
from faultlab_cli.terminal import browser
from faultlab_operator.manual import pages, topics

from tests.support import ROOT

CHECKS = """# Checks

| check | meaning |
|---|---|
| <a id="fast"></a>`fast` | not slow |
| <a id="writesLost"></a>`writesLost` | they are gone |
"""
RAFT = """# RaftCluster: a store

## Reads

```sh
# not a heading
```

### Leases

A **split brain** is avoided.

## Writes

Never a split brain, says `writesLost`.
"""


@pytest.fixture(autouse=True)
def manual(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    files = {"README.md": "# Home\n", "reference/checks.md": CHECKS, "systems/raft.md": RAFT}
    for name, text in files.items():
        file = tmp_path / pages.WHEEL_FOLDER / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    monkeypatch.setattr(pages, "IMPORT_ROOT", tmp_path)
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path / "home"))


@pytest.fixture
def opened(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    addresses: list[str] = []
    monkeypatch.setattr(browser, "can_open_browser", lambda: True)
    monkeypatch.setattr(browser, "open_address", addresses.append)
    return addresses


def docs(*arguments: str) -> Result:
    return CliRunner().invoke(app, ["docs", *arguments], catch_exceptions=False)


@pytest.mark.parametrize(
    ("topic", "place"),
    [
        ("raft", "systems/raft"),
        ("docs/systems/raft.md", "systems/raft"),
        ("raftcluster", "systems/raft"),
        ("raft#writes", "systems/raft#writes"),
        ("writesLost", "reference/checks#writesLost"),
        ("Split-Brain", "systems/raft#leases"),
        ("brain never", "systems/raft#writes"),
    ],
)
def test_a_topic_is_a_page_a_heading_an_anchor_or_a_word(topic: str, place: str) -> None:
    assert topics.find(topic, pages.read_pages(pages.find_manual_folder()))[0].name == place


@pytest.mark.slow
def test_a_newcomers_words_lead_to_the_guides_and_a_manifests_names_to_the_reference() -> None:
    expected = {
        "install": "install",
        "how to install": "install",
        "split brain": "concepts#split-brain",
        "splitBrain": "reference/checks#splitbrain",
        "CAP": "concepts#theorems",
        "write a scenario": "tutorial#write-a-scenario",
        "verdict": "verdicts",
        "glossary": "glossary",
        "Inconclusive": "inconclusive",
        "idleTarget": "inconclusive#idletarget",
        "kind": "kubernetes",
        "electionTimeout": "reference/resources/raftcluster#spec-electiontimeout",
        "RaftCluster.storage.size": "reference/resources/raftcluster#spec-storage-size",
        "partition": "fault-kinds#partition",
        "raft": "systems/raft",
        "raft-security": "systems/raft#raft-security",
        "build-your-own": "your-own-node",
        "find": "find",
        "images": "embedded#images",
        "kubernetes": "kubernetes",
        "your-own-client": "your-own-client",
        "run": "reference/commands#faultlab-run",
        "NetworkPartition": "reference/resources/networkpartition",
        "Scenario.spec.load.shape": "reference/resources/loadtest#spec-shape",
        "Scenario.spec.timeline": "reference/resources/scenario#spec-timeline",
    }
    manual = pages.read_pages(ROOT / "docs")
    assert {topic: topics.find(topic, manual)[0].name for topic in expected} == expected
    for word in topics.SYNONYMS:
        assert topics.find(word, manual), word


@pytest.mark.slow
def test_a_kinds_fields_lead_to_their_definitions() -> None:
    manual = pages.read_pages(ROOT / "docs")
    # Each search reads every page, so this takes the fields of a system and of a fault.
    for kind in ("RaftCluster", "NetworkFault"):
        for field in load_kinds()[kind].root.children["spec"].children.values():
            found = topics.find(f"{kind}.{field.name}", manual)[0]
            assert found.mark, field.name
            assert found.mark.anchor.endswith(f"-{field.name.lower()}")


def test_a_contributors_page_is_found_only_by_its_name(tmp_path: Path) -> None:
    (tmp_path / pages.WHEEL_FOLDER / "contributing").mkdir()
    (tmp_path / pages.WHEEL_FOLDER / "contributing" / "tips.md").write_text(
        "# Tips\n\n## Ledgers\n\nKeep a ledger.\n"
    )
    manual = pages.read_pages(pages.find_manual_folder())
    assert [anchor.name for anchor in topics.find("tips", manual)] == ["contributing/tips"]
    assert topics.find("ledger", manual) == []


def test_a_pipe_gets_the_section_with_its_subsections() -> None:
    assert docs("reads").stdout == RAFT[RAFT.index("## Reads") : RAFT.index("\n## Writes")]


def test_a_row_of_a_table_comes_with_the_head() -> None:
    assert docs("writesLost").stdout == "| check | meaning |\n|---|---|\n| `writesLost` | they are gone |\n"


def test_a_pipe_gets_the_home_page_and_no_server_even_on_a_desktop(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("DISPLAY", ":0")
    monkeypatch.delenv("CI", raising=False)
    monkeypatch.setattr(display, "serve", lambda *_, **__: pytest.fail("it would wait for Ctrl-C"))
    assert docs().stdout == "# Home\n"


def test_a_browser_gets_the_page_at_its_anchor(opened: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(server, "run_application", AsyncMock())
    docs("leases")
    docs("leases", "--serve")
    addresses = [(url.scheme, url.path, url.fragment) for url in map(urlsplit, opened)]
    assert addresses == [("http", "/systems/raft.html", "leases")] * 2
    assert docs("raft", "--text").stdout == RAFT


def test_the_manual_leaves_the_courses_port_free(
    opened: list[str], monkeypatch: pytest.MonkeyPatch, unused_tcp_port: int
) -> None:
    monkeypatch.setattr(server, "run_application", AsyncMock())
    monkeypatch.setattr(server, "PREFERRED_PORT", unused_tcp_port)
    docs()
    assert urlsplit(opened[0]).port != unused_tcp_port


def test_a_port_that_is_taken_is_named() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(CliError, match="cannot listen"):
        docs("--serve", "--port", str(taken.getsockname()[1]))


@pytest.mark.parametrize(
    ("topic", "message"),
    [("writeLots", "did you mean writesLost"), ("(*", "does not mention"), ("x" * 201, "at most 200")],
)
def test_an_unknown_topic_gets_advice(topic: str, message: str) -> None:
    with pytest.raises(CliError, match=message):
        docs(topic)


def test_completion_offers_pages_and_then_anchors() -> None:
    manual = pages.read_pages(pages.find_manual_folder())
    assert topics.complete_topic("", manual) == ["reference/checks", "systems/raft"]
    assert topics.complete_topic("wr", manual) == ["writesLost"]
