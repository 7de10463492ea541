"""The manual on the lab's page, in a real browser: on a phone and on paper."""

from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestServer

from faultlab_operator.http.guard import add_headers
from faultlab_operator.http.manual import Manual

from tests.unit.operator.http.browser import CHROMIUM, Browser

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="needs Chromium")]

PHONE_PX = 390
PAPER_PX = 700
FIELDS = "reference/resources/raftcluster.html"


@pytest_asyncio.fixture
async def manual() -> AsyncIterator[str]:
    app = web.Application()
    app.add_routes(Manual().routes())
    app.on_response_prepare.append(add_headers)
    async with TestServer(app) as server:
        yield str(server.make_url("/manual/"))


async def open_page(chromium: Browser, address: str, width: int) -> None:
    await chromium.send(
        "Emulation.setDeviceMetricsOverride", width=width, height=800, deviceScaleFactor=1, mobile=False
    )
    await chromium.open(address)


async def list_cut(chromium: Browser, selector: str) -> list[str]:
    """Returns the beginning of each element that is wider than its place."""
    return await chromium.run(
        f"[...document.querySelectorAll('{selector}')]"
        ".filter(part => part.scrollWidth > part.clientWidth + 1).map(part => part.innerText.slice(0, 60))"
    )


async def test_a_phone_has_the_menu_in_the_middle_of_a_page(chromium: Browser, manual: str) -> None:
    await open_page(chromium, f"{manual}{FIELDS}#status", PHONE_PX)
    at_top = "document.elementFromPoint(100, 80).closest('nav, main').tagName"
    assert await chromium.run(at_top) == "MAIN"
    await chromium.run("document.elementFromPoint(330, 28).click()")
    assert await chromium.run(at_top) == "NAV"


async def test_a_search_on_a_phone_leads_to_a_fields_whole_definition(chromium: Browser, manual: str) -> None:
    await open_page(chromium, f"{manual}systems/raft.html", PHONE_PX)
    await chromium.run("document.querySelector('[type=search]').focus()")
    await chromium.send("Input.insertText", text="electionTimeout")
    await chromium.send("Input.dispatchKeyEvent", type="keyDown", key="Enter", text="\r")
    assert "starts an election" in await chromium.until("document.querySelector('.results li')?.innerText")
    await chromium.run("document.querySelector('.results a').click()")
    row = await chromium.until("document.querySelector(':target')?.closest('tr').innerText")
    assert row.startswith("electionTimeout")
    assert await list_cut(chromium, "html, table") == []
    assert chromium.complaints == []


@pytest.mark.parametrize("page", ["reference/resources/scenario.html", "reference/commands.html"])
async def test_print_cuts_no_code_and_no_table(chromium: Browser, manual: str, page: str) -> None:
    await chromium.send("Emulation.setEmulatedMedia", media="print")
    await open_page(chromium, manual + page, PAPER_PX)
    assert await list_cut(chromium, "html, pre, table") == []
