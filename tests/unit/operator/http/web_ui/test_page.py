"""The lab's page as it is built: what it may ask for, and what it shows of a real run in a real browser.

`web/` holds its sources and the tests of what it reckons.
"""

import json
import re
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio

from tests.support.polling import until
from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.example_lab import PAGE, PREFIX, ExampleLab, serving_example

pytestmark = pytest.mark.slow

SEEK = "(s => { s.value = %d; s.dispatchEvent(new Event('input')) })(document.querySelector('[type=range]'))"


def test_the_page_asks_for_files_of_its_own_only() -> None:
    assert list(PAGE.glob("assets/lab-*.js"))
    index = (PAGE / "index.html").read_text()
    assert "assets/lab-" not in index, "the course is loaded on demand"
    asked = re.findall(r'(?:src|href)="([^"]*)"', index)
    assert {url for url in asked if not url.startswith(("./assets/", "data:"))} == {"runs"}
    assert not re.search(r"<style|\sstyle=|\son\w+=|<script(?![^>]*\ssrc=)", index)


@pytest_asyncio.fixture
async def lab() -> AsyncIterator[ExampleLab]:
    async with serving_example() as made:
        yield made


@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
async def test_a_failover_is_watched_and_something_is_done_about_it(
    lab: ExampleLab, chromium: Browser
) -> None:
    await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/#token=secret")
    assert await chromium.run("location.hash") == ""
    await chromium.until("document.querySelector('.status')?.innerText === 'demo-0 leads in term 1'")
    assert await chromium.run("document.querySelectorAll('.topology .cut').length") == 0

    lab.until_ms = lab.fault["endsMs"] - 1
    await chromium.until("document.querySelector('.status').innerText === 'demo-2 leads in term 2'")
    assert await chromium.run("document.querySelectorAll('.topology .cut').length") == 6
    assert "was elected leader in term 2" in await chromium.run("document.body.innerText")

    for stream in lab.streams:
        stream.cancel()
    await chromium.until("document.body.innerText.includes('Not connected')")
    await chromium.until("document.querySelector('.stream').innerText === 'Live'")
    assert int(lab.asked[-1]) > 0
    # The card is redrawn after the header, and its note on missing data would move the line.
    await chromium.until("document.querySelector('.hint.last').hidden")

    # On the line between demo-0 and demo-1, off its middle.
    point = await chromium.run(
        "(line => { const p = new DOMPoint(line.x1.baseVal.value * .7 + line.x2.baseVal.value * .3,"
        " line.y1.baseVal.value * .7 + line.y2.baseVal.value * .3).matrixTransform(line.getScreenCTM());"
        " return [p.x, p.y] })(document.querySelector('.link .grip'))"
    )
    for kind in ("mousePressed", "mouseReleased"):
        await chromium.send(
            "Input.dispatchMouseEvent", type=kind, x=point[0], y=point[1], button="left", clickCount=1
        )
    await chromium.until("[...document.querySelectorAll('button.action-button')].length === 2")
    await chromium.run("document.querySelector('button.action-button').click()")
    await chromium.until("document.querySelector('.panel pre').innerText === 'kind: Example'")
    assert [(order["source"], order["target"]) for order in lab.orders] == [("demo-0", "demo-1")]

    await chromium.run("[...document.querySelectorAll('.timeline button')].at(-1).click()")

    async def all_is_asked_for() -> bool:
        return lab.back_s == 3600

    await until(all_is_asked_for)
    await chromium.until("document.querySelector('.status')?.innerText === 'demo-2 leads in term 2'")
    assert [
        complaint for complaint in chromium.complaints if "ERR_INCOMPLETE_CHUNKED_ENCODING" not in complaint
    ] == []


@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
async def test_a_past_run_is_played_from_any_time(lab: ExampleLab, chromium: Browser) -> None:
    await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/?run=one")
    await chromium.until("document.querySelector('.stream').innerText === 'Replay'")
    await chromium.run(SEEK % (lab.fault["beganMs"] + 5000))
    await chromium.until("document.querySelector('.status')?.innerText === 'demo-2 leads in term 2'")
    await chromium.run(SEEK % (lab.fault["beganMs"] - 5000))
    await chromium.until("document.querySelector('.status').innerText === 'demo-0 leads in term 1'")
    await chromium.run(SEEK % lab.changes[-1]["atMs"])
    await chromium.until("document.querySelector('.verdict').innerText === 'Pass'")
    assert chromium.complaints == []


@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
async def test_two_runs_are_chosen_and_compared_on_one_axis(lab: ExampleLab, chromium: Browser) -> None:
    await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/?run=two")
    await chromium.until("document.querySelector('.proofs')?.innerText.includes('The key could only be 2.')")
    assert await chromium.run("document.querySelectorAll('.guilty').length") == 3
    assert await chromium.run("document.querySelectorAll('.guilty.misfit').length") == 1

    await chromium.run("[...document.querySelectorAll('nav button')].at(-1).click()")
    await chromium.until("document.querySelectorAll('.past [type=checkbox]').length === 2")
    await chromium.run("document.querySelectorAll('.past [type=checkbox]').forEach(each => each.click())")
    chromium.loaded.clear()
    await chromium.run("document.querySelector('.panel .action-list button').click()")
    await chromium.loaded.wait()
    await chromium.until("document.querySelectorAll('.timeline').length === 2")
    assert await chromium.run("location.search") == "?run=one&with=two"
    differences = await chromium.run("document.querySelector('.differences').innerText")
    assert re.search(r"1\.2 s\s+5\.7 s[^$]*demo\.preVote\s+true\s+false", differences)
    # Though a day lies between them, one click shows the same point of both runs.
    await chromium.run(SEEK % (lab.fault["beganMs"] + 5000))
    leaders = "[...document.querySelectorAll('.status')].map(each => each.innerText).join()"
    await chromium.until(f"{leaders} === 'demo-2 leads in term 2,demo-2 leads in term 2'")
    assert chromium.complaints == []


@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
async def test_one_namespace_is_chosen_and_only_its_faults_are_healed(
    lab: ExampleLab, chromium: Browser
) -> None:
    own = lab.fault["id"].split("/")[1]
    twins = json.loads(re.sub(rf'(?<=[/"]){own}(?=[/"])', "other", json.dumps(lab.changes[1:])))
    lab.changes[1:] = [change for pair in zip(lab.changes[1:], twins, strict=True) for change in pair]
    lab.until_ms = lab.fault["endsMs"] - 1
    await chromium.open(f"http://127.0.0.1:{lab.port}{PREFIX}/#token=secret")
    for namespace in (own, "other"):
        await chromium.until(f"document.body.innerText.includes('{namespace}: demo-2 was elected')")

    chromium.loaded.clear()
    choose = "s => { s.value = 'other'; s.dispatchEvent(new Event('change')) }"
    await chromium.run(f"({choose})(document.querySelector('.top select'))")
    await chromium.loaded.wait()
    await chromium.until(
        "!!document.querySelector('.faults li') && !!document.querySelector('.top .tools *')"
    )
    assert await chromium.run("document.querySelectorAll('.system').length") == 1
    await chromium.run("document.querySelector('.top .tools button').click()")
    await chromium.run("document.querySelector('button.action-button').click()")
    await chromium.until("document.querySelector('.panel pre').innerText === 'kind: Example'")
    assert lab.orders[0]["faults"] == [lab.fault["id"].replace(f"/{own}/", "/other/")]

    await chromium.run(SEEK % (lab.fault["beganMs"] + lab.by_ms))
    await chromium.until("document.querySelector('.stream').innerText.startsWith('Paused at')")
