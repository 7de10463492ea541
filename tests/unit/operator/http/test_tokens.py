"""Logs, response bodies and the report that quotes them are served only with the token."""

from pathlib import Path

import aiohttp
import pytest

from faultlab.contract.run_files import PUBLIC_REPORT_FILE, TOKEN_ONLY_FILES
from faultlab.contract.web_ui import TOKEN_HEADER, derive_page_token
from faultlab_operator.http import tokens

from tests.support.polling import until
from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.pages_lab import Lab

KEY = "0123456789abcdef"
WITH_TOKEN = {TOKEN_HEADER: derive_page_token(KEY)}
FILES = "/v1/runs/one/artifacts"


@pytest.fixture(autouse=True)
def directory(lab: Lab) -> Path:
    lab.key = KEY
    directory = lab.keep("run", "one")
    for name in (*TOKEN_ONLY_FILES, "report.html"):
        (directory / name).write_text("private")
    (directory / PUBLIC_REPORT_FILE).write_text("public")
    return directory


@pytest.mark.parametrize("base", [FILES, "/v1/namespaces/lab/scenarios/run/artifacts"])
async def test_private_files_need_the_token(page: aiohttp.ClientSession, base: str) -> None:
    for headers in ({}, {TOKEN_HEADER: "wrong"}, {TOKEN_HEADER: "é"}):
        assert await (await page.get(f"{base}/report.html", headers=headers)).text() == "public"
        for name in TOKEN_ONLY_FILES:
            assert (await page.get(f"{base}/{name}", headers=headers)).status == 403
    for name in (*TOKEN_ONLY_FILES, "report.html"):
        response = await page.get(f"{base}/{name}", headers=WITH_TOKEN)
        assert (await response.text(), response.headers["Cache-Control"]) == ("private", "no-store")


async def test_client_without_the_token_can_fetch_every_listed_file(page: aiohttp.ClientSession) -> None:
    for path in (FILES, "/v1/runs/one"):
        assert "logs.json" not in await (await page.get(path)).text()
    assert "logs.json" in await (await page.get(FILES, headers=WITH_TOKEN)).text()


async def test_report_without_a_public_variant_is_refused(
    page: aiohttp.ClientSession, directory: Path
) -> None:
    (directory / PUBLIC_REPORT_FILE).unlink()
    assert (await page.get(f"{FILES}/report.html")).status == 403


async def test_no_token_is_valid_before_the_key_is_known(page: aiohttp.ClientSession, lab: Lab) -> None:
    lab.key = ""
    assert (await page.get(f"{FILES}/logs.json", headers={TOKEN_HEADER: derive_page_token("")})).status == 503


async def test_ticket_opens_one_run_until_it_expires(
    page: aiohttp.ClientSession, lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fetch_with_ticket(uid: str, prefix: str = "") -> int:
        issued = await (await page.get(f"/v1/runs/{uid}/ticket", headers=WITH_TOKEN)).json()
        return (await page.get(f"{FILES}/logs.json", params={"ticket": prefix + issued["ticket"]})).status

    lab.keep("run", "two")
    assert (await page.get("/v1/runs/one/ticket")).status == 403
    assert await fetch_with_ticket("one") == 200
    assert await fetch_with_ticket("one", prefix="9") == 403
    assert await fetch_with_ticket("two") == 403
    monkeypatch.setattr(tokens, "TICKET_LIFETIME_S", -1)
    assert await fetch_with_ticket("one") == 403


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
@pytest.mark.parametrize("path", ["/", "/runs"])
async def test_page_with_the_token_opens_the_full_report(
    page: aiohttp.ClientSession, chromium: Browser, path: str
) -> None:
    origin = (await page.get("/healthz")).url.origin()
    await chromium.open(f"{origin}/?first#token={derive_page_token(KEY)}")
    await chromium.until("sessionStorage.getItem('faultlab-token')")
    await chromium.open(f"{origin}{path}")
    link = "Object.assign(document.createElement('a'), {href: 'v1/runs/one/artifacts/report.html'})"
    await chromium.run(f"document.body.appendChild({link}).click()")

    async def read_address() -> str:
        history = await chromium.send("Page.getNavigationHistory")
        return str(history["entries"][-1]["url"]).removeprefix(str(origin))

    address = await until(read_address, holds=lambda url: "report.html" in url, ignoring=(RuntimeError,))
    assert await (await page.get(address)).text() == "private"
