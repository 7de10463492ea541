"""What the two ports serve without the token, with it, and to a browser that has opened its link."""

import re
from collections.abc import AsyncIterator
from dataclasses import replace

import aiohttp
import pytest
import pytest_asyncio

from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab_operator.children.load_token import derive_token
from faultlab_operator.http.access import OPEN_ROUTES
from faultlab_operator.http.server import build_locust, build_pages
from faultlab_operator.runs.record import ARTIFACTS

from tests.support.platforms import needs_linux
from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.pages_lab import TOKEN, WITH_TOKEN, Lab, make_lab, serving
from tests.unit.operator.http.test_locust_proxy import POD_ADDRESS, FakeLocust, pod, put_load

__all__ = ["pod"]

Ports = tuple[aiohttp.ClientSession, aiohttp.ClientSession]
REPORT = "/v1/runs/one/artifacts/report.html"


@pytest_asyncio.fixture
async def ports(lab: Lab) -> AsyncIterator[Ports]:
    """Clients of both ports that send no token."""
    directory = lab.keep("run", "one", title="private")
    for name in ARTIFACTS:
        (directory / name).write_text("private")
    async with serving(lab, headers={}) as sessions:
        yield sessions


async def log_in(session: aiohttp.ClientSession) -> tuple[dict[str, str], str]:
    """Returns the header with the session's cookie, and its key."""
    response = await session.post("/login", headers=WITH_TOKEN)
    assert_mentions(response.headers["Set-Cookie"], "HttpOnly", "SameSite=Lax")
    assert TOKEN not in response.headers["Set-Cookie"] + await response.text()
    return {"Cookie": response.headers["Set-Cookie"].partition(";")[0]}, (await response.json())["key"]


async def test_every_route_that_is_not_listed_needs_the_token(lab: Lab, ports: Ports) -> None:
    apps = build_pages(lab.services, lab.store, lambda: None, None), build_locust(lab.services, lab.store)
    routes = set()
    for app, session in zip(apps, ports, strict=True):
        for route in app.router.routes():
            assert route.resource is not None
            name = f"{route.method.replace('HEAD', 'GET')} {route.resource.canonical}"
            routes.add(name)
            if name not in OPEN_ROUTES:
                response = await session.request(
                    route.method, re.sub("{.*?}", "one", route.resource.canonical)
                )
                assert response.status == 403, name
    assert routes > OPEN_ROUTES


@pytest.mark.parametrize("token", ["", "wrong", TOKEN[:-1], "é"])
async def test_no_file_of_a_run_is_served_without_the_token(ports: Ports, token: str) -> None:
    page, loads = ports
    for path in ("/runs", "/v1/runs", *(f"/v1/runs/one/artifacts/{name}" for name in ARTIFACTS)):
        assert (await page.get(path, headers={TOKEN_HEADER: token})).status == 403
    assert "private" not in await (await loads.get("/", headers={TOKEN_HEADER: token})).text()


async def test_the_token_opens_and_lists_the_logs_of_a_run_of_an_earlier_release(ports: Ports) -> None:
    page, _ = ports
    run = await (await page.get("/v1/runs/one", headers=WITH_TOKEN)).json()
    for name in ("logs.json", "responses.json", "lead.json", "report.html"):
        assert name in run["files"]
        assert (
            await (await page.get(f"/v1/runs/one/artifacts/{name}", headers=WITH_TOKEN)).text() == "private"
        )


@pytest.mark.parametrize(
    ("world", "command"), [("embedded", "faultlab status"), ("kubernetes", "faultlab-operator --page")]
)
async def test_a_refusal_says_how_to_get_the_link(tmp_path, world: str, command: str) -> None:
    async with serving(make_lab(tmp_path, world=world), headers={}) as (page, loads):
        for response in (await page.get("/v1/runs"), await loads.get("/"), await loads.get("/login")):
            assert command in await response.text()
        assert await (await page.get("/login", headers=WITH_TOKEN)).text() == ""


async def test_nothing_is_a_token_before_the_operator_has_one(lab: Lab) -> None:
    lab.services = replace(lab.services, token=str)
    async with serving(lab, headers={TOKEN_HEADER: ""}) as (page, _):
        assert (await page.get("/v1/runs")).status == 403
        assert (await page.post("/login")).status == 403


async def test_a_server_on_another_port_that_gets_the_cookie_can_neither_read_runs_nor_act(
    ports: Ports,
) -> None:
    page, loads = ports
    cookie, key = await log_in(page)

    async def act(headers: dict[str, str], session: str) -> int:
        path = f"/v1/lab/actions?session={session}"
        return (await page.post(path, json={"action": "heal"}, headers=headers)).status

    assert await act(cookie, key) == 201
    assert await act(cookie | {"Origin": "http://127.0.0.1:1"}, key) == 403
    assert await act(cookie, "") == await act({}, key) == 403
    assert await (await page.get(f"{REPORT}?session={key}", headers=cookie)).text() == "private"
    for headers, query in ((cookie, ""), (cookie | {"Accept": "text/html"}, ""), ({}, f"?session={key}")):
        assert "private" not in await (await page.get(REPORT + query, headers=headers)).text()
    for session in (page, loads):
        assert (await session.post(f"/login?session={key}", headers=cookie)).status == 403


async def test_a_login_visits_both_ports_if_their_hosts_differ(tmp_path) -> None:
    lab = make_lab(tmp_path, pages_url="https://lab.test", locust_url="https://loads.test")
    async with serving(lab) as (page, loads):
        assert (await (await page.post("/login")).json())["next"] == f"https://loads.test/?all#token={TOKEN}"
        assert await (await loads.post("/login")).json() == {"key": "", "next": "https://lab.test/"}


@needs_linux
async def test_anybody_watches_the_labs_own_load_but_does_not_change_it(
    lab: Lab, ports: Ports, pod: FakeLocust
) -> None:
    _, loads = ports
    put_load(lab, "demo", POD_ADDRESS)
    for path in (
        "",
        "assets/a-1.js",
        "stats/requests",
        "stats/requests_full_history/csv",
        "faultlab/timeline",
    ):
        assert (await loads.get(f"/lab/demo-load/{path}")).status == 200
    pod.asked.clear()
    for path in ("stop", "swarm", "stats/reset", "faultlab/finish", "faultlab/history"):
        for method in ("GET", "POST"):
            assert (await loads.request(method, f"/lab/demo-load/{path}")).status == 403
    assert (await loads.post("/lab/demo-load/stats/requests")).status == 403
    assert pod.asked == []


@needs_linux
@pytest.mark.usefixtures("pod")
@pytest.mark.parametrize(
    "spec", [{"system": {"kind": "ExistingSystem", "name": "mine"}}, {"locustfile": {"inline": "x"}}]
)
async def test_a_users_load_is_neither_listed_nor_shown(lab: Lab, ports: Ports, spec: dict) -> None:
    _, loads = ports
    put_load(lab, "mine", POD_ADDRESS, spec=spec)
    for path in ("/?all", "/loads.json"):
        assert "mine" not in await (await loads.get(path)).text()
        assert "mine" in await (await loads.get(path, headers=WITH_TOKEN)).text()
    for path in ("/lab/mine-load/", "/lab/mine-load/stats/requests"):
        assert (await loads.get(path)).status == 403
        assert (await loads.get(path, headers=WITH_TOKEN)).status == 200


@needs_linux
async def test_a_pod_gets_its_own_token_and_never_the_labs(lab: Lab, ports: Ports, pod: FakeLocust) -> None:
    page, loads = ports
    put_load(lab, "demo", POD_ADDRESS)
    cookie, _ = await log_in(page)
    for headers in (cookie, WITH_TOKEN):
        assert (await loads.post("/lab/demo-load/stop", headers=headers)).status == 200
        seen = pod.asked[-1][2]
        assert seen["authorization"] == f"Bearer {derive_token(lab.services.key(), 'uid-of-demo')}"
        assert not {"cookie", TOKEN_HEADER.lower()} & seen.keys()
    from_another_port = {"Origin": "http://127.0.0.1:1", "Sec-Fetch-Site": "same-site"}
    assert (await loads.post("/lab/demo-load/stop", headers=cookie | from_another_port)).status == 403


async def test_the_lab_shows_a_users_system_only_with_the_token(lab: Lab, ports: Ports) -> None:
    page, _ = ports
    for kind, name, spec in (
        ("RaftCluster", "demo", {}),
        ("ExistingSystem", "mine", {"selector": {"a": "b"}}),
    ):
        metadata = {"name": name, "namespace": "lab", "uid": name, "resourceVersion": "1"}
        lab.cache.put({"kind": kind, "metadata": metadata, "spec": spec})

    async def read_lab() -> str:
        return await (await page.get("/v1/lab", headers=WITH_TOKEN)).text()

    await until(read_lab, holds=lambda text: "lab/mine" in text and "lab/demo" in text)
    async with page.get("/v1/lab/stream") as stream:
        first_event = (await stream.content.readuntil(b"}\n\n")).decode()
    for text in (await (await page.get("/v1/lab")).text(), first_event):
        assert ("lab/demo" in text, "lab/mine" in text) == (True, False)


@pytest.mark.slow
@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
async def test_opening_the_link_authorizes_a_browser_on_both_ports(ports: Ports, chromium: Browser) -> None:
    page, loads = [(await session.get("/login")).url.origin() for session in ports]
    await chromium.open(f"{page}/")
    await chromium.until("document.querySelector('.locked')?.innerText.includes('token')")
    chromium.loaded.clear()
    await chromium.run(f"location.hash = 'token={TOKEN}'")
    await chromium.loaded.wait()
    kept = await chromium.run(
        "location.href + document.cookie + JSON.stringify([localStorage, sessionStorage])"
    )
    assert TOKEN not in kept
    for address in (f"{page}{REPORT}", f"{loads}/"):
        await chromium.open(address)
        await until(
            lambda: chromium.run("document.body?.innerText.includes('private')"), ignoring=RuntimeError
        )
