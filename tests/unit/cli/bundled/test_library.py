"""`faultlab run NAME`, `scenarios` and `faults`: what the package brings along, from any folder."""

import json
import re
import tomllib
from pathlib import Path

import pytest
from typer.testing import CliRunner

from faultlab_cli.bundled import library
from faultlab_cli.bundled.chapters import CHAPTERS, OTHER, find_chapter
from faultlab_cli.bundled.library import FAULTS, SCENARIOS, ManifestLibrary
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.runs.scenario_file import load_scenario

from tests.support import ROOT
from tests.support.yaml_files import read_yaml

NAME = "raft-leader-partition"


@pytest.fixture(autouse=True)
def elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Makes every test run outside the folder that has the manifests."""
    monkeypatch.chdir(tmp_path)


def test_a_name_means_the_librarys_scenario_in_any_directory() -> None:
    assert load_scenario(SCENARIOS.resolve_file(Path(NAME)))["metadata"]["name"] == NAME


@pytest.mark.parametrize("own", [NAME, f"{NAME}.yaml", f"{NAME}.yml"])
def test_a_file_of_that_name_in_the_folder_wins(own: str) -> None:
    Path(own).write_text("kind: Scenario\nmetadata: {name: mine}")
    assert load_scenario(SCENARIOS.resolve_file(Path(NAME)))["metadata"]["name"] == "mine"


def test_a_folder_of_that_name_does_not() -> None:
    Path(NAME).mkdir()
    assert SCENARIOS.resolve_file(Path(NAME)) == SCENARIOS.folder / f"{NAME}.yaml"


@pytest.mark.parametrize("path", ["nowhere.yaml", "some/nowhere", f"./chaos/{NAME}"])
def test_a_path_is_not_looked_up(path: str) -> None:
    with pytest.raises(CliError, match="No such file"):
        load_scenario(SCENARIOS.resolve_file(Path(path)))


def test_an_unknown_name_gets_a_suggestion() -> None:
    with pytest.raises(CliError, match=rf"{NAME}.*`faultlab scenarios`"):
        SCENARIOS.resolve_file(Path("raft-leader-partitions"))


@pytest.mark.slow
@pytest.mark.parametrize("shelf", [SCENARIOS, FAULTS], ids=lambda shelf: shelf.plural)
def test_the_list_has_a_sentence_for_each_and_show_prints_the_file(shelf: ManifestLibrary) -> None:
    listed = CliRunner().invoke(app, [shelf.plural]).stdout.splitlines()
    listed = [line for line in listed if line and line not in CHAPTERS]
    assert sorted(line.split()[0] for line in listed) == shelf.list_names()
    for line in listed:
        name, sentence = line.split(maxsplit=1)
        assert re.search(r"[^.?][.?]$", sentence), "the opening comment's first sentence"
        output = CliRunner().invoke(app, [shelf.plural, "show", name]).stdout
        file = shelf.folder / f"{name}.yaml"
        assert output == file.read_text()
        assert read_yaml(file)["apiVersion"] == "faultlab.dev/v1alpha1"


@pytest.mark.parametrize("shelf", [SCENARIOS, FAULTS], ids=lambda shelf: shelf.plural)
def test_a_wheel_has_the_manifests_where_they_are_searched_for(
    shelf: ManifestLibrary, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    wheel = project["tool"]["hatch"]["build"]["targets"]["wheel"]
    assert f"chaos/{shelf.plural}" in wheel["only-include"]
    installed = tmp_path / wheel["sources"][f"chaos/{shelf.plural}"]
    installed.mkdir(parents=True)
    (installed / "other.yaml").write_text("# Words.")
    monkeypatch.setattr(library, "PACKAGE_FOLDER", tmp_path / "faultlab_cli")
    assert (shelf.list_names(), shelf.read_summary("other")) == (["other"], "Words.")


def test_every_scenario_has_a_chapter() -> None:
    assert find_chapter("raft-something-new") == OTHER
    missing = [name for name in SCENARIOS.list_names() if find_chapter(name) == OTHER]
    assert not missing, "add these to cli/faultlab_cli/bundled/chapters.py"


def test_scenarios_are_listed_under_their_chapters() -> None:
    sections = dict(
        section.split("\n", 1) for section in CliRunner().invoke(app, ["scenarios"]).stdout.split("\n\n")
    )
    assert list(sections) == list(CHAPTERS)
    assert "quorum-vector-clocks" in sections["Clocks & Ordering"]


@pytest.mark.parametrize(
    "words", ["FUNDAMENTAL mbit -o json", "-o json fallacy-band", "search fallacy-band -o json"]
)
def test_a_search_finds_what_has_every_word(words: str) -> None:
    (found,) = json.loads(CliRunner().invoke(app, ["scenarios", *words.split()]).stdout)
    assert (found["name"], found["chapter"]) == ("fallacy-bandwidth", "Fundamental Concepts")


def test_a_search_matches_only_the_beginnings_of_words() -> None:
    assert "raft-clock-jump" not in CliRunner().invoke(app, ["scenarios", "lock"]).stdout


def test_a_search_without_matches_says_so() -> None:
    assert "no scenario mentions '(('" in str(CliRunner().invoke(app, ["scenarios", "(("]).exception)


@pytest.mark.parametrize(("typed", "meant"), [(["list"], []), (["brains"], ["brain"])])
def test_list_and_plurals_do_what_people_mean(typed: list[str], meant: list[str]) -> None:
    found, expected = (CliRunner().invoke(app, ["scenarios", *words]).stdout for words in (typed, meant))
    assert found == expected != ""
