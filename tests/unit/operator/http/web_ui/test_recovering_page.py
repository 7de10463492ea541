"""The live page agrees with the resources after a reload, and outlives a restart of the operator."""

import dataclasses
from collections.abc import AsyncIterator
from datetime import timedelta
from typing import Any

import msgspec
import pytest

from faultlab.contract.facts.shop import Progress, Work
from faultlab.contract.load import LoadStatus
from faultlab.contract.member import MemberEvent
from faultlab_operator.common.times import format_time
from faultlab_operator.http.server import HttpServers, start

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.pages_lab import TOKEN, Lab
from tests.unit.operator.http.web_ui.test_stream import cluster

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")]

LOAD = {
    "kind": "LoadTest",
    "metadata": {"name": "demo", "namespace": "lab", "uid": "l", "resourceVersion": "1"},
    "spec": {"system": {"kind": "RaftCluster", "name": "demo"}},
}
BOARD = "document.querySelector('.lock-board tbody')?.innerText"
CLICK_ALL = "document.querySelector('.timeline [aria-label=\"Show all time\"]').click()"
HOVER = """(() => {
  const axis = document.querySelector('.timeline .axis');
  const {left, right, top} = axis.getBoundingClientRect();
  const tips = [];
  for (let clientX = left; clientX < right; clientX += 4) {
    axis.dispatchEvent(new PointerEvent('pointermove', {clientX, clientY: top}));
    const tip = axis.querySelector('.tip:not([hidden])')?.innerText.match(/\\d+ ops|No data/)?.[0];
    if (tip && tip !== tips.at(-1)) tips.push(tip);
  }
  return tips.join();
})()"""
"""Returns the rates that the timeline's tooltip shows from left to right, without repetitions."""


class Operator:
    """The operator's servers, which come back on the same port with an empty journal."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._servers: HttpServers | None = None
        self._port = 0

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self._port}/"

    async def start(self) -> None:
        services = self._lab.services
        settings = dataclasses.replace(services.settings, http_port=self._port)
        services = dataclasses.replace(
            services, settings=settings, token=lambda: "" if self._lab.unready else TOKEN
        )
        self._servers = await start(services, self._lab.store, lambda: self._lab.unready)
        self._port = self._servers.port

    async def stop(self) -> None:
        if self._servers is not None:
            await self._servers.close()
        self._servers = None


@pytest.fixture
async def operator(lab: Lab) -> AsyncIterator[Operator]:
    made = Operator(lab)
    yield made
    await made.stop()


def run_load(lab: Lab, monkeypatch: pytest.MonkeyPatch, phase: str = "running") -> None:
    """Makes the load report 40 operations per second, up to the moment at which it is asked."""
    lab.cache.put(LOAD)
    lab.hub.load(ok=0)
    idle = lab.hub.get_status("lab", "demo")
    assert idle is not None

    def get_status(*_: str) -> LoadStatus:
        now = lab.services.clock.now()
        now = now.replace(microsecond=now.microsecond // 25_000 * 25_000)
        ok = round(now.timestamp() * 40)
        return msgspec.structs.replace(idle, phase=phase, ok=ok, wall_time=format_time(now), monotonic_ns=ok)

    monkeypatch.setattr(lab.hub, "get_status", get_status)


async def read(chromium: Browser, selector: str, expected: str = "") -> str:
    """Waits until the element's text contains `expected`, and returns the text."""
    text = f"document.querySelector({selector!r})?.textContent"
    return str(await chromium.until(f"{text}?.includes({expected!r}) && {text}"))


async def reload(chromium: Browser) -> None:
    chromium.loaded.clear()
    await chromium.send("Page.reload")
    await chromium.loaded.wait()


async def test_a_restart_of_the_operator_is_a_gap_and_the_page_keeps_its_history(
    lab: Lab, operator: Operator, chromium: Browser, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab.cache.put(cluster())
    lab.hub.lead("demo-1", term=1)
    lab.scenario("run", "5", "Done", verdict="Pass")
    run_load(lab, monkeypatch)
    await operator.start()
    await chromium.open(f"{operator.url}#token={TOKEN}")
    await read(chromium, ".clients .role", "40 ops/s")
    now = format_time(lab.services.clock.now())
    event = MemberEvent(1, "demo-1", "LeaderElected", 1, now, 1, "i", message="an old election")
    lab.hub.tell(event)
    await read(chromium, ".events", event.message)

    await operator.stop()
    await read(chromium, ".stream", "Not connected")
    await read(chromium, ".clients .role", "no data")
    await operator.start()
    await read(chromium, ".events", "no data for the last")
    lab.hub.tell(event)  # A new operator gets the members' past events.
    lab.hub.tell(msgspec.structs.replace(event, message="a new election"))
    await read(chromium, ".events", "a new election")
    await read(chromium, ".clients .role", "40 ops/s")
    await chromium.run(CLICK_ALL)
    await chromium.until("performance.getEntries().some(({name}) => name.includes('follow=false'))")

    assert await read(chromium, ".stream") == "Live"
    assert (await read(chromium, ".events")).count(event.message) == 1
    rates = await chromium.until(f"(rates => rates.includes('40 ops,No data,40 ops') && rates)({HOVER})")
    assert set(rates.split(",")) == {"40 ops", "No data"}


async def test_a_page_that_is_opened_while_the_operator_starts_gets_its_buttons(
    lab: Lab, operator: Operator, chromium: Browser
) -> None:
    lab.unready = "the caches are not filled yet"
    await operator.start()
    await chromium.open(f"{operator.url}#token={TOKEN}")
    await until(lambda: any("503" in complaint for complaint in chromium.complaints))
    lab.unready = None
    await read(chromium, ".stream", "Live")
    await read(chromium, ".top .tools", "Heal faults")
    assert await chromium.run("!!localStorage.getItem('faultlab-session')")


async def test_failed_requests_are_repeated_and_a_pasted_link_unlocks_the_page(
    lab: Lab, operator: Operator, chromium: Browser
) -> None:
    lab.cache.put(cluster())
    lab.hub.lead("demo-1", term=1)
    await operator.start()
    await chromium.send("Network.enable")
    await chromium.send("Network.setBlockedURLs", urls=["*/v1/*", "*/login*"])
    await chromium.open(operator.url)
    await read(chromium, ".stream", "Not connected")
    await chromium.send("Network.setBlockedURLs", urls=[])
    await read(chromium, ".top .tools", "Heal faults")
    await read(chromium, ".locked", "faultlab")

    chromium.loaded.clear()
    await chromium.run(f"location.hash = 'token={TOKEN}'")
    await chromium.loaded.wait()
    await read(chromium, ".top .tools", "Heal faults")
    await chromium.until("document.querySelector('.topology .member')?.dispatchEvent(new Event('click'))")
    await chromium.until("document.querySelector('button.action-button')?.disabled === false")


async def test_after_a_reload_the_page_shows_the_totals_of_the_status_and_a_stopped_load(
    lab: Lab, operator: Operator, chromium: Browser, monkeypatch: pytest.MonkeyPatch
) -> None:
    counts = {"staleWrites": 7, "staleRefused": 3, "overlaps": 2, "longestOutageMs": 10_400}
    locks: dict[str, Any] = {
        "kind": "LockComparison",
        "metadata": {"name": "locks", "namespace": "lab", "uid": "c", "resourceVersion": "1"},
        "spec": {"backends": [{"type": "redlock"}], "record": False},
        "status": {"backends": [{"type": "redlock", **counts}]},
    }
    lab.cache.put(locks)
    lab.cache.put(cluster())
    run_load(lab, monkeypatch)
    await operator.start()
    await chromium.open(operator.url)
    await read(chromium, ".clients .role", "40 ops/s")
    run_load(lab, monkeypatch, "stopped")
    await read(chromium, ".clients .role", "stopped")

    await reload(chromium)
    assert_mentions(await chromium.until(BOARD), "4 accepted", "3 refused", "2 times", "10.4 s")
    await read(chromium, ".clients .role", "stopped")


async def test_a_page_that_gets_no_past_event_shows_the_shops_totals(
    lab: Lab, operator: Operator, chromium: Browser
) -> None:
    metadata = {"name": "shop", "namespace": "lab", "uid": "s"}
    spec = {"transactions": "saga", "messages": "queue"}
    lab.cache.put({"kind": "OrderProcessing", "metadata": metadata, "spec": spec})
    await operator.start()
    await chromium.open(operator.url)
    await read(chromium, ".system", "shop")
    past = format_time(lab.services.clock.now() - timedelta(minutes=20))
    for member, work in (
        ("shop-orders-0", Work((Progress("o1", "mug", "pending"),), published={"payments": 30})),
        ("shop-payments-0", Work(taken=12)),
    ):
        lab.hub.tell(MemberEvent(1, member, "Worked", None, past, 1, "i", facts=work.as_json()))
    await read(chromium, ".messages", "12 taken")

    without_past = """window.EventSource = class extends EventSource {
      constructor(url) { super(url.replace(/back=\\d+/, "back=0")); }
    }"""
    await chromium.send("Page.addScriptToEvaluateOnNewDocument", source=without_past)
    await reload(chromium)
    assert_mentions(await read(chromium, ".panes", "taken"), "18 waiting", "12 taken")
    await read(chromium, ".saga .stuck", "1 order")
