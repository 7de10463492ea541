"""docs/reference/ says what the code says, describes everything, and has an anchor for everything."""

import importlib
import re
from collections import Counter
from collections.abc import Iterator
from pathlib import PurePosixPath
from typing import Any

import pytest
import typer
import yaml

from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.reference.checks import REQUEST_GROUP, explain_checks
from faultlab_cli.reference.fields import SCENARIO, load_kinds, to_flow_yaml
from faultlab_cli.reference.paths import list_check_names
from faultlab_cli.simulated.admission import Admission
from faultlab_operator.kinds import KINDS
from faultlab_operator.manual.pages import EXPLICIT_ANCHOR, Page
from faultlab_operator.manual.topics import Anchor, find_description
from faultlab_operator.scenario import dry_run, manifests
from faultlab_operator.scenario.resource import Scenario

from tests.support import ROOT

FOLDER = ROOT / "docs" / "reference"
CHECK_FIELDS = ("check", "anomaly", "prevents", "shows", "waives", "sideEffects", "ruledOut")
"""The fields whose values are the names of checks or anomalies, which the page of checks lists."""


@pytest.fixture(scope="module")
def tool() -> Iterator[Any]:
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(ROOT / "tools")
        yield importlib.import_module("reference_pages")


@pytest.fixture(scope="module")
def pages(tool: Any) -> dict[str, str]:
    return tool.pages()


@pytest.fixture(scope="module")
def admission() -> Admission:
    return Admission("faultlab")


def anchors(page: str) -> list[str]:
    """Explicit ones, and those of headings for which GitHub and `faultlab docs` make the same."""
    outside_code = re.sub(r"^```.*?^```", "", page, flags=re.DOTALL | re.MULTILINE)
    headings = re.findall(r"^#+ ([-\w ,]+)$", outside_code, re.MULTILINE)
    slugs = [heading.lower().replace(",", "").replace(" ", "-") for heading in headings]
    return [*re.findall(r'<a id="(.+?)">', page), *slugs]


@pytest.mark.slow
def test_the_pages_are_up_to_date(tool: Any, pages: dict[str, str]) -> None:
    written = tool.written()
    stale = [name for name in sorted({*pages, *written}) if pages.get(name) != written.get(name)]
    assert not stale, "run `make generate`"


@pytest.mark.slow
def test_every_field_has_a_description_and_an_anchor(pages: dict[str, str]) -> None:
    assert load_kinds().keys() == KINDS.keys()
    for kind in load_kinds().values():
        fields, found = list(kind.root.walk()), anchors(pages[f"resources/{kind.name.lower()}.md"])
        assert [field.full_name for field in (kind.root, *fields) if not field.description] == []
        assert {"-".join(field.path).lower() for field in fields} <= {*found}
        assert f"[{kind.name}]({kind.name.lower()}.md)" in pages["resources/README.md"]


@pytest.fixture(scope="module")
def manual(pages: dict[str, str]) -> dict[str, Page]:
    return {name: Page(PurePosixPath("reference", name), text) for name, text in pages.items()}


def read_description(manual: dict[str, Page], name: str, anchor: str) -> str:
    """Returns what a reader finds at an anchor, or behind its link."""
    (mark,) = [mark for mark in manual[name].marks if mark.anchor == anchor]
    found = find_description(Anchor(manual[name], mark), list(manual.values()))
    assert found.mark, anchor
    return found.extract_markdown()


def read_rules(manual: dict[str, Page], section: str) -> str:
    """Returns a section with the shared rules that it links to, and with combined rules written out."""
    for anchor in re.findall(r"README\.md#(rules-[^)]+)", section):
        section += "\n" + read_description(manual, "resources/README.md", anchor)
    for names, predicate in re.findall(r"- each of ((?:\S+, )+\S+) (.+)", section):
        section += "".join(f"\n{name} {predicate}" for name in names.split(", "))
    return section


@pytest.mark.slow
def test_every_field_leads_to_its_own_description(tool: Any, manual: dict[str, Page]) -> None:
    text, code = tool.resources.text, tool.resources.code
    for kind in load_kinds().values():
        for field in kind.root.walk():
            found = read_description(
                manual, f"resources/{kind.name.lower()}.md", "-".join(field.path).lower()
            )
            for anchor in re.findall(r"README\.md#(format-[^)]+)", found):
                found += read_description(manual, "resources/README.md", anchor)
            # The page puts the values that a description explains in backticks.
            description = text(field.description).replace("`", "")
            if field.path == ("kind",):
                description = description.replace(kind.name, "one of the names above")
            assert description in found.replace("`", ""), field.full_name
            facts = []
            if not field.children:
                facts += [f"`{field.name}` | {field.type} |"]
            if field.name not in CHECK_FIELDS:
                facts += [value if value in KINDS else code(value) for value in field.values]
            if not field.children and field.path[0] == "spec":
                default = "**required**" if field.required else field.default and code(field.default)
                facts += [f"| {default} |", *field.limits, *map(text, field.rules)]
            assert [fact for fact in facts if fact not in found] == [], field.full_name
            if field.children and found.startswith("|"):
                file, anchor = re.findall(r"\]\((.+?)#(.+?)\)", found)[0]
                found = read_description(manual, f"resources/{file}", anchor)
            if field.children:
                rules = read_rules(manual, found)
                stated = [text(tool.resources.shorten_rule(rule)) for rule in field.rules]
                assert [rule for rule in stated if rule not in rules] == [], field.full_name


@pytest.mark.parametrize(
    ("rule", "shown"),
    [
        ("every must be at most 1h: write for example every: 2s", "every must be at most 1h"),
        ("size belongs to type: minority: write that, or leave size out", "size belongs to type: minority"),
        ("members must be odd: write 3 or 5", "members must be odd: write 3 or 5"),
        ("it needs a bound: write for example atMost: 1s", "it needs a bound: write for example atMost: 1s"),
    ],
)
def test_a_rule_keeps_advice_that_adds_a_fact(tool: Any, rule: str, shown: str) -> None:
    assert tool.resources.shorten_rule(rule) == shown


@pytest.mark.slow
def test_every_option_leads_to_its_own_description(tool: Any, manual: dict[str, Page]) -> None:
    commands = tool.commands
    for top, group in typer.main.get_command(app).commands.items():
        for name, command in commands.walk(f"faultlab {top}", group):
            for parameter in commands.parameters(command):
                if parameter.param_type_name == "option":
                    anchor = commands.slug(name, "option", max(parameter.opts, key=len))
                    found = read_description(manual, "commands.md", anchor)
                    assert commands.text(commands.help_of(command, parameter)) in found, anchor


@pytest.mark.slow
def test_no_field_of_a_spec_and_no_option_is_described_twice(tool: Any, pages: dict[str, str]) -> None:
    rows = re.findall(r'^\| <a id="(?:spec|faultlab)-.*', "\n".join(pages.values()), re.MULTILINE)
    counts = Counter(EXPLICIT_ANCHOR.sub("", row) for row in rows)
    repeated = [row.split("|")[-2].strip() for row, count in counts.items() if count > 1]
    assert rows
    assert [text for text in repeated if len(text) > tool.resources.MAX_REPEATED] == []


def test_every_check_anomaly_and_scenario_has_an_anchor(pages: dict[str, str]) -> None:
    assert {name.lower() for name in list_check_names()} <= {*anchors(pages["checks.md"])}
    assert {*SCENARIOS.list_names()} <= {*anchors(pages["scenarios.md"])}


def test_every_command_and_option_has_a_description_and_an_anchor(tool: Any, pages: dict[str, str]) -> None:
    found, undescribed = anchors(pages["commands.md"]), []
    for top, group in typer.main.get_command(app).commands.items():
        for name, command in tool.commands.walk(f"faultlab {top}", group):
            heading, parameters = name.replace(" ", "-"), tool.commands.parameters(command)
            options = {
                word[2:] for parameter in parameters for word in parameter.opts if word.startswith("--")
            }
            assert heading in found
            assert all(f"--{option}" in pages["commands.md"] for option in options)
            assert command.help, name
            undescribed += [
                (name, parameter.name)
                for parameter in parameters
                if not tool.commands.help_of(command, parameter)
            ]
    assert "faultlab-run-option-set" in found
    assert undescribed == []


def test_every_value_of_the_chart_has_a_description_and_an_anchor(tool: Any, pages: dict[str, str]) -> None:
    values = tool.chart_values.values()
    assert [value.path for value in values if not value.description] == []
    assert {"-".join(value.path).lower() for value in values} <= {*anchors(pages["chart-values.md"])}
    assert ("artifacts", "keep", "runs") in [value.path for value in values]


def test_no_anchor_has_two_meanings_and_links_lead_to_one(pages: dict[str, str]) -> None:
    found = {(FOLDER / name).resolve(): Counter(anchors(page)) for name, page in pages.items()}
    for name, page in pages.items():
        own = (FOLDER / name).resolve()
        assert [anchor for anchor, count in found[own].items() if count > 1] == [], name
        for file, fragment in re.findall(r"\]\(([^)#\s]*)#([^)]+)\)", page):
            assert fragment in found[(own.parent / file).resolve() if file else own], f"{name}: {file}"


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_the_examples_are_admitted(kind: str, pages: dict[str, str], admission: Admission) -> None:
    examples = re.findall(r"```yaml\n(.*?)```", pages[f"resources/{kind.lower()}.md"], re.DOTALL)
    assert examples
    for example in map(yaml.safe_load, examples):
        assert example["kind"] == kind
        stored = admission.admit(example)
        if kind == SCENARIO:
            scenario = Scenario.parse(stored)
            assert dry_run.find_unsupported_expectations(scenario) == []
            for nested in manifests.build_all_manifests(scenario, seed=1):
                admission.admit({**nested, "metadata": {"name": nested["metadata"]["name"]}})


@pytest.mark.slow
def test_checks_need_and_take_the_fields_that_the_reference_names(admission: Admission) -> None:
    def is_admitted(entry: dict[str, str]) -> bool:
        spec = {"load": {"system": {"kind": "RaftCluster", "name": "demo"}}, "expect": [entry]}
        if entry["check"] == "highestRate":
            spec["load"]["findLimit"] = {"p99": "50ms"}
        scenario = {"apiVersion": "faultlab.dev/v1alpha1", "kind": SCENARIO, "metadata": {"name": "a"}}
        try:
            admission.admit({**scenario, "spec": spec})
        except CliError:
            return False
        return True

    optional = {"atMost": "1", "relativeTo": "warmUp", "endpoint": "/"}
    # CEL is slow here, so one check stands for all that take the same fields.
    alike = {
        (
            explanation.required_fields,
            explanation.optional_fields,
            explanation.group == REQUEST_GROUP,
        ): explanation
        for explanation in explain_checks().values()
    }
    for explanation in alike.values():
        name = explanation.check.name
        assert is_admitted(explanation.example), name
        assert not (explanation.required_fields and is_admitted({"check": name})), name
        named = " ".join((*explanation.required_fields, *explanation.optional_fields)).split()
        for field, value in optional.items():
            if field not in explanation.example:
                assert is_admitted({field: value, **explanation.example}) == (field in named), (
                    f"{name}: {field}"
                )


@pytest.mark.parametrize(
    "value", ["10", "true", "no", "a: b", "1e3x", "", "5..", "a, b", 0.5, {"a": ["1", 2]}]
)
def test_values_are_shown_as_yaml_that_means_the_same(value: Any) -> None:
    assert yaml.safe_load(f"[{to_flow_yaml(value)}]") == [value]
