"""The commands and manifests of every handwritten page are valid. `tests/e2e/test_manual.py` runs many."""

import copy
import re
import shlex
from collections.abc import Iterator
from itertools import takewhile
from pathlib import Path
from typing import Any

import pytest
import typer
import yaml

from faultlab_cli.alternatives.variants import RunRequest, apply_request
from faultlab_cli.main import app
from faultlab_cli.simulated.admission import Admission
from faultlab_operator.scenario.manifests import build_all_manifests
from faultlab_operator.scenario.resource import Scenario

from tests.support import ROOT

pytestmark = pytest.mark.slow

PAGES = [
    ROOT / "README.md",
    *(page for page in sorted((ROOT / "docs").rglob("*.md")) if "reference" not in page.parts),
]
COMMAND = re.compile(r"(?:^(?:    |\$ )?|\| )faultlab (.*)", re.M)
SHELL_OPERATORS = ("|", ">", "<<", "&", "&&")


def on_each_page(*, except_for: str) -> pytest.MarkDecorator:
    pages = [page for page in PAGES if page.name != except_for]
    return pytest.mark.parametrize("page", pages, ids=lambda page: str(page.relative_to(ROOT)))


@pytest.fixture(scope="module")
def admission() -> Admission:
    return Admission("faultlab")


def list_commands(page: Path) -> Iterator[list[str]]:
    for line in COMMAND.findall(page.read_text().replace("\\\n", " ")):
        words = shlex.shlex(line, posix=True, punctuation_chars=True)
        words.whitespace_split = True
        yield list(takewhile(lambda word: word not in SHELL_OPERATORS, words))


def parse_command(words: list[str]) -> tuple[str, dict[str, Any]]:
    """Returns the command's name and arguments. Paths are not opened, as the reader makes most of them."""
    command: Any = typer.main.get_command(app)
    while words and words[0] in getattr(command, "commands", ()):
        command = command.commands[words[0]]
        words = words[1:]
    context = typer.Context(command, **command.context_settings)
    values, unexpected, _ = command.make_parser(context).parse_args(words)
    assert not unexpected or command.name == "scenarios"  # It takes words to search for.
    return command.name, values


def admit_with_parts(admission: Admission, document: dict[str, Any]) -> None:
    admitted = admission.admit(copy.deepcopy(document))
    if document["kind"] == "Scenario":  # Its schema accepts any spec for its systems and faults.
        for part in build_all_manifests(Scenario.parse(admitted), seed=1):
            admission.admit(part)


@on_each_page(except_for="add-a-system.md")  # Its commands exist once the system has been added.
def test_each_command_exists_and_takes_its_options(page: Path, admission: Admission) -> None:
    for words in list_commands(page):
        name, values = parse_command(words)
        if name == "run" and re.fullmatch(r"[a-z0-9-]+", values["scenario"]) and not values.get("clients"):
            request = RunRequest(Path(values["scenario"]), settings=tuple(values.get("settings") or ()))
            for scenario in request.load():
                admit_with_parts(admission, apply_request(scenario, request).document)


@on_each_page(except_for="tutorial.md")  # It builds its manifest in steps.
def test_each_whole_manifest_is_valid(page: Path, admission: Admission) -> None:
    for block in re.findall(r"^```yaml\n(.*?)^```", page.read_text(), re.M | re.S):
        for document in yaml.safe_load_all(block):
            if "apiVersion" in document:
                admit_with_parts(admission, document)
