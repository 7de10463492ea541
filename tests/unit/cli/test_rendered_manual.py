"""The manual is served as pages with working links, in a checkout and in a wheel."""

import re
import shutil
import tomllib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urldefrag, urljoin

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer
from yarl import URL

from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.docs.server import build_manual_application
from faultlab_operator.manual import pages
from faultlab_operator.manual.diagrams import render_diagram
from faultlab_operator.manual.topics import MAX_TOPIC_LENGTH

from tests.support import ROOT

Client = TestClient[Any, Any]
PREFIX = "/proxy/manual"
"""A link that assumes the server's root would lead outside this prefix."""
pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def site_packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The files that pyproject.toml puts into a wheel, beside another package."""
    folder = tmp_path_factory.mktemp("site-packages")
    wheel = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["hatch"]["build"]["targets"]["wheel"]
    excluded = {ROOT / name for name in wheel.get("exclude", ())}

    def ignore(parent: str, names: list[str]) -> list[str]:
        return [name for name in names if name == "__pycache__" or Path(parent, name) in excluded]

    for included in map(Path, wheel["only-include"]):
        (prefix,) = filter(included.is_relative_to, wheel["sources"])
        target = folder / wheel["sources"][prefix] / included.relative_to(prefix)
        shutil.copytree(ROOT / included, target, ignore=ignore, dirs_exist_ok=True)
    (folder / "other.py").touch()
    (folder / "faultlab_cli/example_files/.env").touch()
    return folder


@pytest_asyncio.fixture(params=["checkout", "wheel"])
async def client(
    request: pytest.FixtureRequest, site_packages: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Client]:
    if request.param == "wheel":
        monkeypatch.setattr(pages, "IMPORT_ROOT", site_packages)
    app = web.Application()
    app.add_subapp(PREFIX, build_manual_application())
    async with TestClient(TestServer(app)) as made:
        yield made


async def read(client: Client, address: str) -> str:
    response = await client.get(address)
    assert response.status == 200, address
    assert response.content_type.startswith("text/html" if address.endswith(".html") else "image/"), address
    return await response.text(errors="replace")


async def test_every_link_picture_and_anchor_leads_somewhere(client: Client) -> None:
    links = {f"{PREFIX}/{pages.to_html_path(page.path)}" for page in pages.read_pages(ROOT / "docs")}
    links |= {f"{PREFIX}/reference/scenarios.html#{name}" for name in SCENARIOS.list_names()}
    anchors: dict[str, set[str]] = {}
    broken = set()
    while links:
        address, fragment = urldefrag(links.pop())
        if address not in anchors:
            page = await read(client, address)
            anchors[address] = set(re.findall(r' id="([^"]+)"', page))
            links |= {urljoin(address, link) for link in re.findall(r' (?:href|src)="([^":]+)"', page)}
            broken |= set(re.findall(r"in the repository: ((?:docs|examples|\w+/faultlab\w*)/[^)]*)", page))
        if fragment and unquote(fragment) not in anchors[address]:
            broken.add(f"{address}#{fragment}")
    assert broken == set()
    assert {
        f"{PREFIX}/images/report.png",
        f"{PREFIX}/repository/examples/compose/index.html",
    } <= anchors.keys()


async def test_a_page_has_its_place_in_the_navigation(client: Client) -> None:
    page = await read(client, f"{PREFIX}/systems/raft.html")
    assert '<a href="../systems/raft.html" aria-current="page">' in page
    assert '<a href="../install.html">' in page


async def test_an_exercise_leads_to_its_instructions(client: Client) -> None:
    response = await client.get(f"{PREFIX}/learn/index.html")
    assert response.url.path == f"{PREFIX}/course.html"
    assert f'id="{response.real_url.fragment}"' in await response.text()


async def search(client: Client, query: str) -> str:
    response = await client.get(f"{PREFIX}/search.html", params={"q": query})
    assert response.status == 200
    assert "script-src" not in response.headers["Content-Security-Policy"]
    return await response.text()


async def test_a_misspelt_query_gets_a_link_to_the_right_one(client: Client) -> None:
    assert '<a href="?q=NetworkPartition">' in await search(client, "NetwrokPartition")


async def test_a_query_stays_text_and_is_cut_to_a_topics_length(client: Client) -> None:
    page = await search(client, '"><qqq>$root' + "x" * 1000)
    assert "<qqq>" not in page
    assert page.count("&quot;&gt;&lt;qqq&gt;$root") == 2
    assert "x" * MAX_TOPIC_LENGTH not in page


async def test_a_flowchart_is_drawn(client: Client) -> None:
    assert "<figure>" in await read(client, f"{PREFIX}/architecture.html")


async def test_a_source_file_is_shown_and_not_interpreted(client: Client) -> None:
    assert "-&gt; Any" in await read(client, f"{PREFIX}/repository/workloads/faultlab/add_ons.py.html")


async def test_nothing_but_the_manual_and_the_source_is_served(client: Client) -> None:
    for address in (
        "/..%2Fpyproject.toml",
        "/%2e%2e/main.py",
        "/repository/examples/../pyproject.toml",
        f"/repository/{ROOT}/README.md",
        "/repository/.gitignore",
        "/repository/examples/.env",
        "/repository/cli/other.py",
        "/repository/cli/faultlab_cli/docs/__init__.py",  # The manual has no link to it.
        "/a%00.html",
        "/" + "a" * 300,
    ):
        assert (await client.get(URL(PREFIX + address, encoded=True))).status == 404, address
    assert (await client.get(f"{PREFIX}/", headers={"Host": "example.org"})).status == 403


def test_every_diagram_is_drawn_with_all_its_labels() -> None:
    text = "".join(page.text for page in pages.read_pages(ROOT / "docs"))
    diagrams = re.findall(r"```mermaid\n(?:%%.*?\n)?(.*?)```", text, re.DOTALL)
    assert diagrams
    for diagram in diagrams:
        drawn = render_diagram(diagram)
        assert drawn, diagram
        labels = re.findall(r'"(.+?)"', diagram)
        assert [label for label in labels if label not in drawn] == []
    assert render_diagram("flowchart LR\nsubgraph pod") is None
