"""Takes lessons in a real browser by keyboard, on the site that `make docs` has built."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from aiohttp import web
from aiohttp.test_utils import TestServer
from aiohttp.typedefs import Handler

from tests.support import ROOT
from tests.unit.operator.http.browser import Browser

SITE = ROOT / "build" / "site"
LEARN = SITE / "learn"
TIMEOUT_S = 300
"""Pyodide needs five seconds of CPU to start, and a busy machine may give it few."""
MAX_STEPS = 60


@dataclass
class Site:
    address: str = ""
    withheld: set[str] = field(default_factory=set)
    """Names of files that are answered with 404."""
    python_flows: asyncio.Event = field(default_factory=asyncio.Event)
    """While it is clear, the worker gets no answer for any file that it loads."""


@asynccontextmanager
async def serving_site() -> AsyncIterator[Site]:
    """Serves the site under a path, as GitHub Pages does."""
    site = Site()
    site.python_flows.set()

    @web.middleware
    async def withhold(request: web.Request, handler: Handler) -> web.StreamResponse:
        if request.url.parent.name == "python" and request.url.name != "worker.js":
            await site.python_flows.wait()
        if request.url.name in site.withheld:
            raise web.HTTPNotFound
        return await handler(request)

    app = web.Application(middlewares=[withhold])
    app.router.add_static("/manual", SITE)
    async with TestServer(app) as server:
        site.address = str(server.make_url("/manual/learn/index.html"))
        try:
            yield site
        finally:
            site.python_flows.set()


class Student:
    def __init__(self, browser: Browser) -> None:
        self._browser = browser

    async def sees(self, selector: str) -> str:
        """Waits for the element, and returns its text."""
        script = f"document.querySelector({json.dumps(selector)})?.textContent"
        problem = "document.querySelector('.problem')?.textContent"
        await self._browser.until(f"{script} || {problem}", TIMEOUT_S)
        text: str = await self._browser.run(script)
        assert text, await self._browser.run(problem)
        return text.replace("\N{NO-BREAK SPACE}", " ")

    async def waits_for(self, script: str) -> None:
        await self._browser.until(script, TIMEOUT_S)

    async def enter(self) -> None:
        await self._browser.send("Input.dispatchKeyEvent", type="keyDown", key="Enter", text="\r")
        await self._browser.send("Input.dispatchKeyEvent", type="keyUp", key="Enter")

    async def presses(self, selector: str) -> None:
        await self.sees(selector)
        await self._browser.run(f"document.querySelector({json.dumps(selector)}).focus()")
        await self.enter()

    async def answers(self, step: int, answer: int) -> None:
        await self.presses(f"[data-step='{step}'] .answers button:nth-of-type({answer + 1})")

    async def watches(self) -> list[str]:
        """Steps to the end of the run, whose button has the focus. Returns the sentence of each step."""
        seen = []
        for _ in range(MAX_STEPS):
            seen.append(await self.sees(".caption > :last-child"))
            if await self._browser.run("!!document.querySelector(\"[data-step='4']\")"):
                return seen
            await self.enter()
        raise AssertionError(f"the run does not end: {seen}")

    async def finishes(self) -> str:
        """Goes through steps 4 to 7 of the lesson, and returns the explanation."""
        await self.answers(4, 0)
        await self.presses("[data-step='4'] .onward")
        explanation = await self.sees(".explanation")
        await self.presses("[data-step='5'] .onward")
        await self.presses("[data-step='6'] .buttons .primary")
        await self.presses("[data-step='6'] .onward")
        await self.sees(".finished")
        return explanation
