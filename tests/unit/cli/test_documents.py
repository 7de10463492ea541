"""`--output`: on every command that prints data, with what programs get documented in its help."""

import json
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from faultlab import __version__
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.main import COMMANDS, app

NO_DATA = {
    "delete": "changes objects",
    "try": "writes its manifests to a file",
    "explain": "prints help, or a JSON Schema",
    "docs": "prints the manual",
    "client": "writes files, or a check whose result is its exit code",
    "sandbox": "serves a page",
    "examples": "copies files",
    "exercise": "a dialogue; `learn` lists the exercises",
    "down": "ends the world",
    "logs": "a program's own text",
    "exec": "a program's own text",
    "lock": "a program's own text",
    "port-forward": "no text",
    "connect": "the store's own replies",
    "convert": "always prints manifests, to be applied",
    "images": "has it on its own commands",
    "sim": "has it on its own commands",
    "wal": "has it on its own commands",
}
"""Commands without `--output`, and why."""


def run(*words: str) -> str:
    result = CliRunner().invoke(app, words)
    assert result.exit_code == 0, result.output
    return result.stdout


@pytest.mark.parametrize("command", [name for names in COMMANDS.values() for name in names])
def test_each_command_that_prints_data_has_the_option_and_says_what_it_prints(command: str) -> None:
    text = " ".join(run(command, "--help").split())
    assert ("--output" in text) is (command not in NO_DATA)
    if command not in NO_DATA and command != "get":  # kubectl's users know what it prints
        assert "json or yaml prints " in text


def test_json_and_yaml_are_the_same_document() -> None:
    assert json.loads(run("version", "-o", "json")) == {"version": __version__}
    assert yaml.safe_load(run("version", "--output", "yaml")) == {"version": __version__}
    assert run("version") == run("--version") == f"faultlab {__version__}\n"


def test_the_library_is_a_list_of_names_and_what_they_are_about() -> None:
    listed = json.loads(run("scenarios", "-o", "json"))
    assert [scenario["name"] for scenario in listed] == SCENARIOS.list_names()
    assert all(scenario["about"] for scenario in listed)


def test_a_history_is_judged_into_the_same_document_as_ever(tmp_path: Path) -> None:
    history = tmp_path / "history.ndjson"
    history.write_text(
        '{"process":1,"type":"invoke","f":"write","key":"x","value":5,"time":1000}\n'
        '{"process":1,"type":"ok","f":"write","key":"x","value":5,"time":2000}\n'
        '{"process":1,"type":"invoke","f":"read","key":"x","value":null,"time":3000}\n'
        '{"process":1,"type":"ok","f":"read","key":"x","value":5,"time":4000}\n'
    )
    words = ("check", str(history), "-m", "register")
    old, new, other = (run(*words, *more) for more in (("--json",), ("-o", "json"), ("-o", "yaml")))
    found = [json.loads(old), json.loads(new), yaml.safe_load(other)]
    assert all(report["result"] == "valid" for report in found)
    assert found[0].keys() == found[1].keys() == found[2].keys()
