"""The link from the lab's page to the manual is never dead."""

import gzip
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from faultlab_operator.http.manual import POLICY, Manual


@pytest_asyncio.fixture
async def lab(tmp_path: Path) -> AsyncIterator[TestClient[Any, Any]]:
    app = web.Application()
    app.add_routes(Manual(tmp_path / "site").routes())
    async with TestClient(TestServer(app)) as client:
        yield client


@pytest.fixture
def built(tmp_path: Path) -> None:
    (tmp_path / "site" / "systems").mkdir(parents=True)
    (tmp_path / "site" / "index.html").write_text("home")
    (tmp_path / "site" / "systems" / "raft.html").write_text("raft")
    (tmp_path / "beside.html").write_text("not of the site")


async def test_without_the_site_the_pages_are_rendered(lab: TestClient[Any, Any]) -> None:
    answer = await lab.get("/manual/")
    assert answer.status == 200
    assert 'href="./install.html"' in await answer.text()
    assert answer.headers["Content-Security-Policy"] == POLICY


async def test_without_the_site_an_exercise_leads_to_its_instructions(lab: TestClient[Any, Any]) -> None:
    answer = await lab.get("/manual/learn/index.html")
    assert answer.url.path == "/manual/course.html"
    assert f'id="{answer.real_url.fragment}"' in await answer.text()


@pytest.mark.usefixtures("built")
async def test_the_site_is_served_and_may_ask_no_other_host(lab: TestClient[Any, Any]) -> None:
    assert await (await lab.get("/manual/")).text() == "home"
    answer = await lab.get("/manual/systems/raft.html")
    assert (await answer.text(), answer.content_type) == ("raft", "text/html")
    assert "default-src 'none'" in answer.headers["Content-Security-Policy"]


@pytest.mark.usefixtures("built")
async def test_a_browser_may_run_the_lessons_python(lab: TestClient[Any, Any], tmp_path: Path) -> None:
    (tmp_path / "site" / "learn").mkdir()
    for name in ("index.html", "python.wasm", "python.mjs"):
        (tmp_path / "site" / "learn" / name).touch()
    answers = [await lab.get(f"/manual/learn/{name}") for name in ("", "python.wasm", "python.mjs")]
    assert [answer.content_type for answer in answers] == ["text/html", "application/wasm", "text/javascript"]
    policy = answers[2].headers["Content-Security-Policy"]
    assert "'wasm-unsafe-eval'" in policy
    assert "'unsafe-eval'" not in policy


@pytest.mark.usefixtures("built")
async def test_a_file_that_is_only_stored_compressed_is_served(
    lab: TestClient[Any, Any], tmp_path: Path
) -> None:
    (tmp_path / "site" / "python.wasm.gz").write_bytes(gzip.compress(b"\0asm"))
    response = await lab.get("/manual/python.wasm")
    assert (await response.read(), response.content_type) == (b"\0asm", "application/wasm")


@pytest.mark.usefixtures("built")
@pytest.mark.parametrize("path", ["gone.html", "systems", "..%2Fbeside.html", "x" * 300])
async def test_nothing_else_is_served(lab: TestClient[Any, Any], path: str) -> None:
    assert (await lab.get(f"/manual/{path}")).status == 404
