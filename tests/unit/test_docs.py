"""What the documentation points at exists."""

import ast
import re
import shlex
from pathlib import Path

import pytest
import yaml

from faultlab import node

from tests.support import ROOT, manual_pages

pytestmark = pytest.mark.slow

PAGES = [
    *sorted(ROOT.glob("*.md")),
    *(ROOT / folder / "README.md" for folder in ("embedded", "benchmarks")),
    *sorted((ROOT / "docs").rglob("*.md")),
]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_files_that_commands_name_exist(page: Path) -> None:
    text = page.read_text().replace("\\\n", " ")
    lines = [line for line in text.splitlines() if line.startswith("    ")]
    named = [
        word
        for line in lines
        for word in shlex.split(line.replace("'", ""), comments=True)
        if re.fullmatch(r"(chaos|benchmarks|tests|charts)/\S+", word)
    ]
    assert not [word for word in named if not (ROOT / word).exists()]


@pytest.mark.parametrize("program", node.PROGRAMS)
def test_pages_that_a_members_help_names_exist(
    program: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("COLUMNS", "1000")  # so that no path is wrapped
    with pytest.raises(SystemExit):
        node._build_parser().parse_args([program, "--help"])
    named = re.findall(r"docs/\S+\.md", capsys.readouterr().out)
    assert [page for page in named if not (ROOT / page).exists()] == []


def test_each_command_of_the_tutorial_and_the_how_to_is_typed_by_a_test() -> None:
    typed = set()
    for name in ("manual", "manual_on_kind", "installing", "shop", "compose_example"):
        tree = ast.parse((ROOT / "tests" / "e2e" / f"test_{name}.py").read_text())
        typed |= {node.value for node in ast.walk(tree) if isinstance(node, ast.Constant)}
    documented = {command for page in manual_pages.pages() for command in manual_pages.commands(page)}
    assert "make demo" in documented
    assert documented - typed == set()


def test_each_command_that_a_test_types_is_in_the_manual() -> None:
    typed = []
    for file in (ROOT / "tests" / "e2e").glob("test_*.py"):
        for call in ast.walk(ast.parse(file.read_text())):
            match call:
                case ast.Call(ast.Attribute(attr="type" | "leave_running"), [ast.Constant(command)]):
                    typed.append(command)
    manual = "\n".join(page.read_text() for page in PAGES)
    assert "make demo" in typed
    assert [command for command in typed if command not in manual] == []


def test_the_readme_counts_the_lessons_and_exercises() -> None:
    course = ROOT / "course" / "faultlab_course"
    counts = [len(list((course / folder).glob("*.toml"))) for folder in ("lessons", "exercises/texts")]
    stated = re.search(r"(\d+) lessons and (\d+) coding exercises", (ROOT / "README.md").read_text())
    assert stated
    assert [int(count) for count in stated.groups()] == counts


def test_the_how_to_on_audits_shows_the_files_that_it_runs() -> None:
    files = [(ROOT / "examples" / "audits" / name).read_text() for name in ("payments.py", "jobs.py")]
    assert manual_pages.blocks("audits.md", "python") == files


def test_the_page_on_kinds_of_fault_has_a_manifest_of_each() -> None:
    documents = map(yaml.safe_load, manual_pages.blocks("fault-kinds.md", "yaml"))
    shown = {document["kind"] for document in documents if "kind" in document}
    faults = {yaml.safe_load(file.read_text())["kind"] for file in (ROOT / "chaos/faults").glob("*.yaml")}
    assert shown - {"Scenario"} == faults - {"NodeFault"}  # It has a page of its own.
