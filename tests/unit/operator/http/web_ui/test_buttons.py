"""The page's buttons and panels in a real browser, against the operator's own routes and stream."""

import asyncio
import itertools
import json
from collections.abc import AsyncIterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import msgspec
import pytest
import pytest_asyncio
import yaml

from faultlab.contract.labels import CHAOS
from faultlab.contract.run import MemberView
from faultlab.contract.sharding import ShardsStatus
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Cache
from faultlab_operator.errors import Refused
from faultlab_operator.http.server import start

from tests.unit.operator.http.browser import CHROMIUM, Browser
from tests.unit.operator.http.pages_lab import TOKEN, Lab, make_lab, scenario

pytestmark = [pytest.mark.slow, pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")]

PANEL = "document.querySelector('.side .panel').innerText"
PHASES = "[...document.querySelectorAll('.followed li')].map(fault => fault.className).sort().join()"
IN_A_WHILE = format_time(datetime.now(UTC) + timedelta(days=1))


class CacheKube:
    """Stands in for the API server: what it is sent goes into the operator's cache."""

    def __init__(self, cache: Cache) -> None:
        self._cache = cache
        self._versions = itertools.count(1)
        self.created: list[str] = []
        self.patched: list[tuple[str, Any]] = []
        self.refuses = False
        self.may_answer = asyncio.Event()
        self.may_answer.set()

    def put(self, obj: dict[str, Any]) -> dict[str, Any]:
        version = next(self._versions)
        metadata = {"namespace": "lab", "uid": obj["metadata"]["name"], **obj["metadata"]}
        obj = {**obj, "metadata": {**metadata, "resourceVersion": str(version), "generation": version}}
        self._cache.put(obj)
        return obj

    def update(self, kind: str, name: str, **fields: Any) -> None:
        self.put({**(self._cache.get(kind, "lab", name) or {}), **fields})

    async def create(self, obj: dict[str, Any]) -> dict[str, Any]:
        if self.refuses:
            raise Refused(422, "Invalid", "the quota is used up")
        self.created.append(obj["metadata"]["name"])
        await self.may_answer.wait()
        return self.put(obj)

    async def patch(self, kind: str, _namespace: str, name: str, patch: dict[str, Any]) -> None:
        self.patched.append((name, patch))
        obj = self._cache.get(kind, "lab", name) or {}
        self.update(kind, name, **{field: {**obj[field], **value} for field, value in patch.items()})


def make_selected(status: str, reason: str) -> dict[str, Any]:
    condition = {"type": "Selected", "status": status, "reason": reason, "message": reason}
    return {"conditions": [{**condition, "lastTransitionTime": format_time(datetime.now(UTC))}]}


ACTIVE = {
    **make_selected("True", "Chosen"),
    "injectedAt": format_time(datetime.now(UTC)),
    "healsAt": IN_A_WHILE,
}
QUEUED = make_selected("False", "AlreadyPartitioned")


def make_cut(name: str, status: dict[str, Any]) -> dict[str, Any]:
    spec = {
        "selector": {"system": {"kind": "RaftCluster", "name": "demo"}},
        "topology": {"type": "isolate", "with": {"members": ["demo-0"]}},
        "duration": "10s",
    }
    return {"kind": "NetworkPartition", "metadata": {"name": name}, "spec": spec, "status": status}


@pytest.fixture
def lab(tmp_path: Path) -> Lab:
    library = tmp_path / "library"
    library.mkdir()
    run = scenario("short", "short", None)
    run["spec"]["systems"][0]["metadata"]["name"] = "its-own"
    run["spec"]["load"]["system"]["name"] = "its-own"
    (library / "short.yaml").write_text(yaml.safe_dump(run))
    return make_lab(tmp_path, scenarios_dir=library)


@pytest.fixture(autouse=True)
def kube(lab: Lab) -> CacheKube:
    kube = CacheKube(lab.cache)
    lab.services = replace(lab.services, kube=kube)  # type: ignore[arg-type]
    lab.cache.put({"kind": "Namespace", "metadata": {"name": "lab", "labels": {CHAOS: "enabled"}}})
    kube.put({"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {}})
    lab.hub.lead("demo-0", term=1)
    return kube


@pytest_asyncio.fixture
async def browser(lab: Lab, chromium: Browser) -> AsyncIterator[Browser]:
    """The page of the system `demo`, with the token."""
    pages = await start(lab.services, lab.store, lambda: None)
    await chromium.open(f"http://127.0.0.1:{pages.port}/?system=demo#token={TOKEN}")
    await chromium.until("!!document.querySelector('.member') && !!document.querySelector('.top .tools *')")
    yield chromium
    await chromium.open("about:blank")
    await pages.close()


def find_button(label: str, within: str = "body") -> str:
    buttons = f"[...document.querySelectorAll('{within} button')]"
    return f"{buttons}.find(button => button.innerText === {json.dumps(label)} && button.checkVisibility())"


async def click(browser: Browser, label: str, within: str = "body", *, count: int = 1) -> None:
    """Clicks the button as soon as it is there. `count` is the click's number within a double click."""
    event = f"new MouseEvent('click', {{detail: {count}, bubbles: true}})"
    await browser.until(f"{find_button(label, within)}?.dispatchEvent({event})")


async def open_member(browser: Browser) -> None:
    await browser.run("document.querySelector('.member').dispatchEvent(new MouseEvent('click'))")


async def count_requests(browser: Browser) -> None:
    """Counts the page's POST requests in `posts`, at the moment at which it sends them."""
    await browser.run(
        "window.posts = 0; window.fetch = (real => (url, options) =>"
        " (posts += options?.method === 'POST', real(url, options)))(fetch)"
    )


async def test_a_double_click_makes_one_fault_however_long_the_request_takes(
    browser: Browser, kube: CacheKube
) -> None:
    await count_requests(browser)
    await open_member(browser)
    kube.may_answer.clear()
    x, y = await browser.run(
        f"(box => [box.x + 5, box.y + 5])({find_button('Pause', '.panel')}.getBoundingClientRect())"
    )
    for count, kind in itertools.product((1, 2), ("mousePressed", "mouseReleased")):
        await browser.send("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=count)
    await click(browser, "Pause", ".panel")
    assert await browser.run("posts") == 1

    kube.may_answer.set()
    await browser.until(f"{PHASES} === 'waiting'")
    await click(browser, "Pause", ".panel")
    assert await browser.run("posts") == 1

    # Even if the fault has come and gone between the two clicks.
    kube.update("ProcessFault", kube.created[0], status=make_selected("False", "Unsupported"))
    await browser.until(f"{PHASES} === 'refused'")
    await click(browser, "Pause", ".panel", count=2)
    assert await browser.run("posts") == 1
    await click(browser, "Pause", ".panel")
    assert await browser.run("posts") == 2


async def test_healing_follows_the_faults_and_ends_a_waiting_one_first(
    browser: Browser, kube: CacheKube, lab: Lab
) -> None:
    await click(browser, "Heal faults")
    assert "No fault" in await browser.run(PANEL)
    for name, status in (("a-active", ACTIVE), ("b-queued", QUEUED), ("c-deleted", QUEUED)):
        kube.put(make_cut(name, status))
    await browser.until(f"{PHASES} === 'standing,waiting,waiting'")
    assert "No fault" not in await browser.run(PANEL)
    lab.cache.drop(kube.put(make_cut("c-deleted", QUEUED)))
    await browser.until(f"{PHASES} === 'deleted,standing,waiting'")

    await click(browser, "Heal 2 faults")
    await browser.until(f"{PHASES} === 'deleted,healing,over'")
    assert [name for name, _ in kube.patched] == ["b-queued", "a-active"]
    assert "No fault" in await browser.run(PANEL)


async def test_on_a_phone_a_failed_action_is_seen_and_repeated_in_the_present(
    browser: Browser, kube: CacheKube
) -> None:
    await browser.send(
        "Emulation.setDeviceMetricsOverride", width=390, height=800, deviceScaleFactor=1, mobile=False
    )
    await click(browser, "Pause", ".timeline")
    await open_member(browser)
    assert "the past" in await browser.run(PANEL)
    await browser.until(
        "(top => top < 700 && document.querySelector('.member').getBoundingClientRect().top < top)"
        "(document.querySelector('.side .panel').getBoundingClientRect().top)"
    )

    kube.refuses = True
    await click(browser, "Pause", ".panel")
    await browser.until("document.querySelector('.panel .failed')?.innerText.includes('quota')")
    kube.refuses = False
    await click(browser, "Pause", ".panel")
    await browser.until(f"{PHASES} === 'waiting' && document.querySelector('.stream').innerText === 'Live'")
    assert not await browser.run("!!document.querySelector('.panel .failed')")


async def test_a_scenario_started_in_one_systems_view_is_shown_until_it_is_closed(
    browser: Browser, kube: CacheKube
) -> None:
    await click(browser, "Run a scenario")
    await click(browser, "Run a scenario", ".panel")
    await browser.until("document.querySelector('.run')?.hidden === false")
    kube.update("Scenario", "short", status={"phase": "Done", "verdict": "Pass"})
    await browser.until("document.querySelector('.run .verdict').innerText === 'Pass'")
    await click(browser, "✕", ".run")
    await browser.until("document.querySelector('.run').hidden")


async def test_the_mitigator_is_switched_on_and_says_what_is_in_force(
    browser: Browser, kube: CacheKube, lab: Lab
) -> None:
    leader = msgspec.convert(lab.hub.members["demo-0"].status, ShardsStatus, from_attributes=True)
    lab.hub.members["demo-0"] = MemberView("demo-0", True, leader)
    kube.put({"kind": "ShardedStore", "metadata": {"name": "demo"}, "spec": {}})
    pressed = "document.querySelector('.switch [aria-pressed=true]')?.innerText"
    in_force = "document.querySelector('.in-force')?.innerText"
    await browser.until(f"{pressed} === 'Off' && {in_force}?.includes('no mitigation')")

    await click(browser, "On", ".switch")
    await browser.until(f"{pressed} === 'On' && {PANEL}.includes('kubectl patch shardedstore demo')")
    assert kube.patched == [("demo", {"spec": {"mitigator": {"mode": "act"}}})]

    rule = {"cure": "cache", "what": "k is cached", "undone": "once it is idle", "notBefore": IN_A_WHILE}
    kube.update("ShardedStore", "demo", status={"rulesInForce": [rule]})
    await browser.until(f"/k is cached.*once it is idle.*not before/.test({in_force})")
