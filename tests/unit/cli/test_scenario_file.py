"""A scenario file that cannot be run is refused with a sentence, before anything is started."""

from pathlib import Path

import pytest

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_manifests
from faultlab_cli.runs.scenario_file import load_scenario


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("", "contains nothing"),
        ("kind: [", "not YAML"),
        ("kind: Scenario\nmetadata: {name: 7}", r"metadata.name must be text \(quote it\)"),
        ("kind: Scenario\nmetadata: {name: ../x}", "not a valid name"),
        ("kind: Scenario\nmetadata: {name: a}\nspec: {systems: [a]}", r"systems\[0\] must be a mapping"),
        ("just words", "no object"),
        ("kind: Pod\nmetadata: {name: x}", "contains Pod"),
        ("kind: Scenario\nspec: {}", "metadata.name"),
        ("kind: Scenario\nmetadata:\nspec: {}", "metadata.name"),
        ("kind: Scenario\nmetadata: text\nspec: {}", "metadata.name"),
        (
            "kind: Scenario\nmetadata: {name: a}\n---\nkind: Scenario\nmetadata: {name: b}",
            "Scenario, Scenario",
        ),
    ],
)
def test_what_is_wrong_is_reported(tmp_path: Path, text: str, hint: str) -> None:
    file = tmp_path / "s.yaml"
    file.write_text(text)
    with pytest.raises(CliError, match=hint):
        load_scenario(file)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_file_as_an_editor_or_powershell_writes_it_is_read(tmp_path: Path, encoding: str) -> None:
    file = tmp_path / "s.yaml"
    file.write_text("kind: Scenario\nmetadata: {name: größer}\n", encoding=encoding)
    assert load_scenario(file)["metadata"]["name"] == "größer"
    assert [document["kind"] for document in read_manifests(str(file))] == ["Scenario"]


def test_a_missing_file_is_named(tmp_path: Path) -> None:
    with pytest.raises(CliError, match=r"nowhere\.yaml: No such file"):
        load_scenario(tmp_path / "nowhere.yaml")
