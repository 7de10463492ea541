"""The pages in a real browser, under the policies that they are served with."""

import asyncio
import json
import os
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import aiohttp
import msgspec
import pytest
import pytest_asyncio

from faultlab.contract.load import LoadOffer
from faultlab.contract.load_timeline import LabUpdate
from faultlab.contract.ports import LOCUST_PORT
from faultlab.contract.web_ui import Lab as LabDocument
from faultlab.contract.web_ui import Mark, Member, System
from faultlab_operator.http.server import HttpServers, start
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.report.comparison import JudgedRun

from tests.support.comparison import render_comparison
from tests.support.polling import until
from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.pages_lab import TOKEN, WITH_TOKEN, Lab
from tests.unit.operator.http.test_locust_proxy import put_load
from tests.unit.operator.judge.sample import sample
from tests.unit.workloads.load.fake_member import serving as serving_member
from tests.unit.workloads.load.fake_member import store as answers
from tests.unit.workloads.load.program import LOAD

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")]

POD_ADDRESS = "127.77.4.1"
LONG_ALARM = "Something went wrong that takes far more words to tell than a phone's screen has room for"


@pytest_asyncio.fixture
async def pages(lab: Lab, chromium: Browser) -> AsyncIterator[HttpServers]:
    made = await start(lab.services, lab.store, lambda: None)
    await chromium.open(f"http://127.0.0.1:{made.port}/#token={TOKEN}")
    assert await chromium.run("loggedIn")
    yield made
    await made.close()


@pytest.fixture
def locust(tmp_path: Path) -> Iterator[None]:
    """A real load on the port that a load pod has."""
    with serving_member(answers()) as member:
        config = {
            "name": "demo", "users": 3, "dataDir": str(tmp_path), "keys": {"count": 5},
            "members": [{"name": "m-0", "host": "127.0.0.1", "clientPort": member.port}],
            "arrival": {"mode": "constantRate", "operationsPerSecond": 50},
        }  # fmt: skip
        file = tmp_path / "config.json"
        file.write_text(json.dumps(config))
        with (tmp_path / "load.log").open("wb") as log:
            arguments = ["--config", str(file), "--listen", POD_ADDRESS, "--port", str(LOCUST_PORT)]
            process = LOAD.start(arguments, log, log, env=os.environ | {"NO_PROXY": "*"})
        yield
        process.terminate()
        process.wait(15)


async def test_the_index_follows_what_happens_and_runs_no_strangers_markup(
    lab: Lab, pages: HttpServers, chromium: Browser
) -> None:
    await chromium.open(f"http://127.0.0.1:{pages.port}/runs?session={await _get_key(chromium)}")
    assert "kubectl apply -f" in await chromium.run("document.body.innerText")
    lab.scenario("run", "one", "Fault", title='<img src=x onerror="document.title=1">')
    await chromium.until("document.querySelector('.phase')?.innerText === 'Fault'")
    assert "<img src=x" in await chromium.run("document.body.innerText")
    lab.keep("run", "old", title="</main><script>document.title = 'bad'</script>", minutes=1)
    await chromium.until("document.body.innerText.includes('Finished runs')")
    assert await chromium.run("document.title") == "(1) Faultlab"
    assert chromium.complaints == []


async def test_the_index_says_when_the_lab_is_away(pages: HttpServers, chromium: Browser) -> None:
    await chromium.open(f"http://127.0.0.1:{pages.port}/runs?session={await _get_key(chromium)}")
    assert await chromium.run("document.getElementById('away').hidden")
    await pages.close()
    await chromium.until("!document.getElementById('away').hidden")


async def test_a_report_works_under_its_policy_and_reaches_nothing(
    lab: Lab, pages: HttpServers, chromium: Browser
) -> None:
    path = lab.keep("run", "one")
    sample().write(path)
    await asyncio.to_thread(judge_directory, path)
    await chromium.open(
        f"http://127.0.0.1:{pages.port}/v1/runs/one/artifacts/report.html?session={await _get_key(chromium)}"
    )
    # The page's own diagram, in the middle of the fault, and it plays.
    await chromium.until("document.querySelectorAll('.replay .member').length === 5")
    assert await chromium.run("document.querySelector('.member.leader .name').textContent") == "demo-2"
    before = await chromium.run("document.querySelector('.replay input[type=range]').value")
    await chromium.run("document.querySelector('.replay .play').click()")
    await chromium.until(f"document.querySelector('.replay input[type=range]').value > {before}")
    assert chromium.complaints == []
    assert await chromium.run("window.origin") == "null"
    assert await chromium.run("fetch('/v1/runs').then(() => 'read', () => 'refused')") == "refused"


@pytest.mark.parametrize("embedded_bytes", [0, 200_000])
async def test_a_report_offers_its_csv_from_the_operator_and_as_a_file(
    lab: Lab,
    pages: HttpServers,
    chromium: Browser,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    embedded_bytes: int,
) -> None:
    monkeypatch.setattr("faultlab_operator.report.page.MAX_EMBEDDED_CSV_BYTES", embedded_bytes)
    path = lab.keep("run", "one")
    await asyncio.to_thread(judge_directory, sample(rate=10).write(path))
    served = (
        f"http://127.0.0.1:{pages.port}/v1/runs/one/artifacts/report.html?session={await _get_key(chromium)}"
    )
    for name, address in (("served", served), ("local", (path / "report.html").as_uri())):
        await chromium.open(address)
        await chromium.send("Page.setDownloadBehavior", behavior="allow", downloadPath=str(tmp_path / name))
        await _press(chromium, "seconds.csv")
        await until((tmp_path / name / "seconds.csv").exists)
        assert (tmp_path / name / "seconds.csv").read_bytes() == (path / "seconds.csv").read_bytes()


async def test_two_runs_are_played_by_one_hand_from_a_file(tmp_path: Path, chromium: Browser) -> None:
    both = []
    for name in ("before", "after"):
        folder = tmp_path / name
        folder.mkdir()
        sample().write(folder)
        verdict = await asyncio.to_thread(judge_directory, folder)
        both.append(JudgedRun(load_run(folder), verdict, build_replay(folder).changes))
    page = tmp_path / "comparison.html"
    page.write_text(render_comparison(*both))
    await chromium.open(page.as_uri())
    await chromium.until("document.querySelectorAll('.replay .member.leader').length === 2")
    seek = "(slider => {slider.value = slider.min; slider.dispatchEvent(new Event('input'))})"
    await chromium.run(f"{seek}(document.querySelector('.replay input[type=range]'))")
    await chromium.until("document.querySelectorAll('.replay .member.leader').length === 0")
    assert chromium.complaints == []


@pytest.mark.usefixtures("locust")
async def test_locusts_own_page_works_under_its_prefix(
    lab: Lab, pages: HttpServers, chromium: Browser
) -> None:
    put_load(lab, "demo", POD_ADDRESS, run="first")
    put_load(lab, "beside", POD_ADDRESS)
    lab.hub.load(ok=1)
    base = f"http://127.0.0.1:{pages.locust_port}"
    await _answers(f"{base}/lab/demo-load/faultlab/status")
    await chromium.open(f"{base}/lab/demo-load/")
    await chromium.until("document.querySelector('[role=tab][aria-selected=true]')?.textContent === 'Faults'")
    await chromium.until("document.body.innerText.includes('RUNNING')")
    counted = "+(document.body.innerText.match(/RPS\\s+([0-9.]+)/)?.[1] ?? 0)"
    await chromium.until(f"{counted} > 10")
    assert await chromium.run("document.title") == "demo · Locust"
    assert await chromium.run("document.querySelector('header strong').innerText") == "demo"
    offered = (
        "fetch('faultlab/status').then(r => r.json()).then(r => `${r.usersWanted} ${r.offeredPerSecond}`)"
    )
    # The spec changes while the page is open. An edit of the other field must not undo that.
    await _post(f"{base}/lab/demo-load/faultlab/offer", LoadOffer(users=4))
    await _edit_rate(chromium, "fast")
    await chromium.until(
        "document.querySelector('[role=alert]:not([hidden])')?.innerText.includes('from 1 to')"
    )
    assert await chromium.run(offered) == "4 50"
    await _edit_rate(chromium, "80")
    await chromium.until(f"{offered}.then(text => text === '4 80')")
    await chromium.until("!document.querySelector('[role=alert]:not([hidden])')")
    await _press(chromium, "Download Data")
    await chromium.until("!!document.querySelector('a[href$=\"requests_full_history/csv\"]')")
    await _press(chromium, "Charts")
    await chromium.until("document.querySelectorAll('canvas, svg').length > 3")
    await _press(chromium, "Stop")
    # Locust's page polls only while users run, so it keeps whichever later state it sees first.
    await chromium.until("/CLEANUP|STOPP(ED|ING)/.test(document.body.innerText)")
    await chromium.until("fetch('stats/requests').then(r => r.json()).then(r => r.state === 'stopped')")
    await _press(chromium, "Faults")
    await _send_lab_events(f"{base}/lab/demo-load/faultlab/lab")
    tab = "document.querySelector('iframe').contentDocument"
    await chromium.until(f"{tab}?.body?.innerText?.includes('m-0 was elected')")
    await chromium.until(f"{tab}.querySelector('.failover .leader')?.innerText === 'New leader: m-0'")
    assert "Rate 80/s" in await chromium.run(f"{tab}.querySelector('.failover ol').innerText")
    assert "offered" in await chromium.run(f"{tab}.querySelector('.failover .legend').innerText")
    assert await chromium.run(f"{tab}.querySelector('nav a').href") == "http://lab.test/"
    await chromium.until(
        f"/m-0 [0-9]+ a second/.test({tab}.querySelector('canvas[aria-label*=m-0]')?.ariaLabel)"
    )
    await chromium.send(
        "Emulation.setDeviceMetricsOverride", width=390, height=800, deviceScaleFactor=1, mobile=False
    )
    await chromium.until(
        f"[...{tab}.querySelectorAll('.failover ol span')].map(label => label.getBoundingClientRect())"
        ".every((box, at, all) => box.left >= 0 && box.right <= 390 && all.slice(0, at).every(other => "
        "other.bottom <= box.top || box.bottom <= other.top || other.right <= box.left))"
    )
    assert LONG_ALARM in await chromium.run(f"{tab}.querySelector('.failover ol').innerText")
    assert [complaint for complaint in chromium.complaints if "favicon" not in complaint] == []

    (lab.keep("failover", "first") / "locust.html").write_text("the report")
    put_load(lab, "demo", None, phase="Succeeded", run="first")
    await chromium.until("!!document.querySelector('a[href$=\"first/locust.html\"]:not([hidden])')")
    put_load(lab, "next", POD_ADDRESS)
    await chromium.until("location.pathname === '/lab/next-load/'")


async def _get_key(chromium: Browser) -> str:
    return str(await chromium.run("localStorage['faultlab-session']"))


async def _send_lab_events(url: str) -> None:
    """Sends lab events to a load, as the operator does."""
    now_ms = time.time_ns() // 1_000_000
    system = System(now_ms, "RaftCluster/lab/demo", "RaftCluster", "lab", "demo", members=(Member("m-0"),))
    elected = Mark(now_ms, "LeaderElected", "m-0 was elected", of=system.id, member="m-0")
    alarm = Mark(now_ms - 1, "Trouble", LONG_ALARM, of=system.id, weight="alarm")
    changes = (LabDocument(now_ms - 1, systems=(system,)), alarm, elected)
    await _post(url, LabUpdate(changes, "http://lab.test/"))


async def _edit_rate(chromium: Browser, rate: str) -> None:
    await chromium.until("!document.querySelector('form')")
    await _press(chromium, "Edit")
    field = "document.querySelector('form[data-filled] input[name=operationsPerSecond]')"
    await chromium.until(f"{field}?.checkVisibility({{visibilityProperty: true}})")
    await chromium.run(f"{field}.focus(), {field}.select()")
    await chromium.send("Input.insertText", text=rate)
    await _press(chromium, "Update")


async def _post(url: str, update: LabUpdate | LoadOffer) -> None:
    async with (
        aiohttp.ClientSession(headers=WITH_TOKEN) as http,
        http.post(url, data=msgspec.json.encode(update)) as answer,
    ):
        assert answer.status == 202


async def _press(chromium: Browser, name: str) -> None:
    """Presses the button or tab that has this name."""
    found = (
        "[...document.querySelectorAll('button, [role=tab], a')]"
        f".find(e => e.innerText.trim().toLowerCase() === {name.lower()!r} && !e.disabled)"
    )
    await chromium.until(f"!!{found}")
    await chromium.run(f"{found}.click()")


async def _answers(url: str) -> None:
    async with asyncio.timeout(30), aiohttp.ClientSession() as http:
        while True:
            async with http.get(url) as answer:
                if answer.status == 200:
                    return
            await asyncio.sleep(0.1)
