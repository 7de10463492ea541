"""What the site's generator is given. `make docs` runs the generator itself, which needs a registry."""

from pathlib import Path
from typing import Any

import pytest
from staging import NOT_SEARCHED, Staging

from tests.support import ROOT
from tests.support.sentences import Fact, Mentioning


def stage(folder: Path, files: dict[str, str], navigation: str = "- '*.md'") -> tuple[Staging, list[Any]]:
    for name, text in {"docs/navigation.yaml": navigation, **files}.items():
        file = folder / "root" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    staging = Staging(folder / "root", folder / "out")
    return staging, staging.run()


@pytest.mark.slow
def test_the_manual_has_no_broken_link_and_no_page_outside_the_navigation(tmp_path: Path) -> None:
    staging = Staging(ROOT, tmp_path)
    staging.run()
    assert staging.problems == []


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("[x](gone.md)", ["gone.md", "not exist"]),
        ("[x](../../out)", ["../../out", "not exist"]),
        ("[x](#gone)", ["#gone", "docs/a.md"]),
        ("[x](../NOTES.md#gone)", ["#gone", "NOTES.md"]),
        ("![x](https://example.org/x.png)", ["loads https://example.org/x.png from another host"]),
    ],
)
def test_a_broken_link_is_named_with_its_page(tmp_path: Path, text: str, problem: list[Fact]) -> None:
    (tmp_path / "out").mkdir()
    staging, _ = stage(tmp_path, {"docs/a.md": f"# A\n\n{text}\n", "NOTES.md": "# Notes\n"})
    assert staging.problems == [Mentioning("docs/a.md", *problem)]


def test_navigation_and_pages_must_agree(tmp_path: Path) -> None:
    staging, _ = stage(tmp_path, {"docs/a.md": "# A\n"}, "- Part: [b.md]")
    assert staging.problems == [
        Mentioning("docs/navigation.yaml", "b.md", "not exist"),
        "docs/a.md is not in docs/navigation.yaml",
    ]


def test_contributors_pages_are_built_but_neither_navigated_nor_searched(tmp_path: Path) -> None:
    files = {"docs/a.md": "# A\n", "docs/contributing/b.md": "# B\n", "docs/decisions/1.md": "# 1\n"}
    staging, navigation = stage(tmp_path, files)
    assert (staging.problems, navigation) == ([], ["a.md"])
    pages = staging.out.rglob("*.md")
    assert {page.name for page in pages if page.read_text().startswith(NOT_SEARCHED)} == {"b.md", "1.md"}


def test_a_pattern_adds_what_is_not_listed_and_a_folder_gets_an_index(tmp_path: Path) -> None:
    files = {"docs/why/1.md": "# 1. One\n", "docs/why/2.md": "# 2. Two\n"}
    staging, navigation = stage(tmp_path, files, "- First: why/2.md\n- Why: [why, why/*.md]")
    assert navigation == [{"First": "why/2.md"}, {"Why": ["why/README.md", "why/1.md"]}]
    assert '<a href="2.html">2. Two</a>' in (staging.out / "why" / "README.md").read_text()


def test_anchors_are_githubs(tmp_path: Path) -> None:
    headings = "# A\n## `--set` a_b, or I/O?\n## Again\n## Again\n"
    links = '<a id="spec.at"></a> [1](#--set-a_b-or-io) [2](#again-1) [3](#spec.at)\n'
    staging, _ = stage(tmp_path, {"docs/a.md": headings + links})
    assert staging.problems == []
    assert "## Again {#again-1}" in (staging.out / "a.md").read_text()


def test_lists_and_tables_are_read_as_on_github(tmp_path: Path) -> None:
    text = "# A\nText\n- outer\n  - inner\n\n| a |\n|---|\n| `x\\|y` |\n"
    staging, _ = stage(tmp_path, {"docs/a.md": text})
    page = (staging.out / "a.md").read_text()
    assert "<li>outer\n<ul>\n<li>inner</li>" in page
    assert "<td><code>x|y</code></td>" in page


def test_files_and_folders_outside_the_manual_become_pages(tmp_path: Path) -> None:
    files = {"docs/a.md": "# A\n[all](../chaos)\n", "chaos/cut.yaml": "kind: Cut\n", "chaos/.hidden": ""}
    staging, _ = stage(tmp_path, files)
    assert 'href="repository/chaos/index.html"' in (staging.out / "a.md").read_text()
    folder = staging.out / "repository" / "chaos"
    assert sorted(file.name for file in folder.iterdir()) == ["README.md", "cut.yaml.md"]
    assert 'href="cut.yaml.html"' in (folder / "README.md").read_text()
    assert "```yaml\nkind: Cut\n```" in (folder / "cut.yaml.md").read_text()


def test_only_a_page_with_a_diagram_loads_mermaid_and_from_the_site(tmp_path: Path) -> None:
    files = {"docs/in/a.md": "# A\n```mermaid\nflowchart\n```\n", "docs/in/b.md": "# B\n"}
    staging, _ = stage(tmp_path, files, "- in/*.md")
    assert '<script src="../assets/mermaid.js">' in (staging.out / "in" / "a.md").read_text()
    assert "script" not in (staging.out / "in" / "b.md").read_text()
