"""The lab's page and `faultlab` alone offer a newcomer the same three things."""

import json
import re
import sys

import pytest
from typer.testing import CliRunner

from faultlab_cli.commands.welcome import WAYS_IN
from faultlab_cli.main import COMMANDS, app

from tests.support import ROOT


def test_the_page_and_the_terminal_offer_the_same_ways_in() -> None:
    rows = re.findall(r'^  (\[".*"\]),$', (ROOT / "web/src/views/ways-in.ts").read_text(), re.M)
    printed = CliRunner().invoke(app, [], env={"COLUMNS": "200"}).output
    offered = {
        "page": [tuple(json.loads(row)[1:]) for row in rows],
        "terminal": re.findall(r"^(.+) \((.+)\)\n  (.+)\n    (.+?)(?: --world \w+)?$", printed, re.M),
    }
    wanted = [(way.title, way.takes, way.text, way.command) for way in WAYS_IN]
    assert offered == dict.fromkeys(offered, wanted)


def test_no_command_is_still_a_usage_error_that_names_every_command() -> None:
    result = CliRunner().invoke(app, [])
    assert (result.exit_code, result.stdout) == (2, "")
    _, listed = result.stderr.split("`faultlab --help` explains:")
    assert listed.replace(",", "").split() == [name for section in COMMANDS.values() for name in section]


@pytest.mark.parametrize(("platform", "simulated"), [("linux", False), ("darwin", True)])
def test_without_an_embedded_world_the_failover_is_simulated(
    platform: str, simulated: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "platform", platform)
    assert ("--world simulation" in CliRunner().invoke(app, []).output) == simulated
