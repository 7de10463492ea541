"""The page's own files, and the list of runs in its place until there are any."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from faultlab_operator.http.web_ui.files import PageFiles


@pytest_asyncio.fixture
async def page(tmp_path: Path) -> AsyncIterator[TestClient[Any, Any]]:
    (tmp_path / "secret.js").write_text("no")
    app = web.Application()
    app.add_routes(PageFiles(tmp_path / "page").routes())
    async with TestClient(TestServer(app)) as client:
        yield client


@pytest.fixture
def built(tmp_path: Path) -> None:
    (tmp_path / "page" / "assets").mkdir(parents=True)
    (tmp_path / "page" / "index.html").write_text("<!doctype html>new")
    (tmp_path / "page" / "assets" / "index-a1b2.js").write_text("1")


@pytest.mark.usefixtures("built")
async def test_it_may_load_what_is_its_own_and_nothing_else(page: TestClient[Any, Any]) -> None:
    answer = await page.get("/")
    assert (await answer.text(), answer.content_type) == ("<!doctype html>new", "text/html")
    policy = answer.headers["Content-Security-Policy"]
    assert "default-src 'none'" in policy
    assert "unsafe" not in policy
    assert "http" not in policy


@pytest.mark.usefixtures("built")
async def test_files_with_a_hash_in_their_name_are_kept_by_browsers(page: TestClient[Any, Any]) -> None:
    answer = await page.get("/assets/index-a1b2.js")
    assert (answer.status, answer.content_type) == (200, "text/javascript")
    assert "immutable" in answer.headers["Cache-Control"]


@pytest.mark.usefixtures("built")
@pytest.mark.parametrize("name", ["..%2F..%2Fsecret.js", "none.js", ".hidden", "..%5Csecret.js", "a%00b"])
async def test_no_name_leads_elsewhere(page: TestClient[Any, Any], name: str) -> None:
    assert (await page.get(f"/assets/{name}")).status == 404
