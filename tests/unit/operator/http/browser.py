"""A real browser without a screen, driven over the DevTools protocol."""

import asyncio
import itertools
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any

import aiohttp

from tests.support.polling import until, wait_until

CHROMIUM = next(filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), None)
OPTIONS = (
    "--headless", "--no-sandbox", "--disable-gpu", "--remote-debugging-port=0", "--no-first-run",
    "--window-size=1200,900", "--no-startup-window",
    "--disable-background-networking", "--disable-component-update", "--disable-extensions",
    # Each window would start renderers for an address bar that nobody sees, and a spare one.
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,InitialWebUI,"
    "WebUIReloadButton,SpareRendererForSitePerProcess",
)  # fmt: skip
STARTS_WITHIN_S = 40.0


class Browser:
    """One page; `complaints` are what it wrote to its console, policy violations among it."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self._socket = socket
        self._ids = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        self.complaints: list[str] = []
        self.loaded = asyncio.Event()
        self._task = asyncio.create_task(self._listen())

    async def send(self, method: str, **params: Any) -> Any:
        number = next(self._ids)
        answer: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        self._waiting[number] = answer
        await self._socket.send_json({"id": number, "method": method, "params": params})
        async with asyncio.timeout(30):
            return await answer

    async def open(self, url: str) -> None:
        self.loaded.clear()
        await self.send("Page.navigate", url=url)
        async with asyncio.timeout(30):
            await self.loaded.wait()

    async def run(self, script: str) -> Any:
        """Evaluates the expression in the page, awaits any promise, and returns the value."""
        answer = await self.send(
            "Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True, userGesture=True
        )
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    async def until(self, script: str, within_s: float = 20.0) -> Any:
        async def poll() -> Any:
            try:
                return await self.run(script)
            except RuntimeError as error:
                if "target navigated" not in str(error):  # After a click on a link, ask the next page.
                    raise
                return None

        return await until(poll, script, within_s)

    async def close(self) -> None:
        self._task.cancel()
        await asyncio.gather(self._task, return_exceptions=True)

    async def _listen(self) -> None:
        async for message in self._socket:
            reply = message.json()
            if "id" in reply:
                answer = self._waiting.pop(reply["id"])
                if "error" in reply:
                    answer.set_exception(RuntimeError(str(reply["error"])))
                else:
                    answer.set_result(reply.get("result"))
            elif reply["method"] == "Page.loadEventFired":
                self.loaded.set()
            elif reply["method"] == "Log.entryAdded" and reply["params"]["entry"]["level"] == "error":
                self.complaints.append(str(reply["params"]["entry"]))
            elif reply["method"] == "Runtime.exceptionThrown":
                self.complaints.append(str(reply["params"]))


@contextmanager
def chromium_process(home: Path) -> Iterator[int]:
    """Runs a browser, and yields its DevTools port."""
    assert CHROMIUM is not None
    # Killed, it leaves its temporary files. Its socket is among them, whose path has to be short.
    with tempfile.TemporaryDirectory(prefix="chromium-", ignore_cleanup_errors=True) as temporary:
        process = subprocess.Popen(
            [CHROMIUM, *OPTIONS, f"--user-data-dir={home}"],
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            env={**os.environ, "TMPDIR": temporary},
        )
        try:
            yield _port(home / "DevToolsActivePort")
        finally:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


@asynccontextmanager
async def new_page(port: int) -> AsyncIterator[Browser]:
    """Opens an empty page in the browser on that port. It shares no storage or cache with other pages."""
    async with aiohttp.ClientSession() as http:
        async with http.get(f"http://127.0.0.1:{port}/json/version") as answer:
            address = (await answer.json())["webSocketDebuggerUrl"]
        async with _connected(http, address) as whole:
            context = await whole.send("Target.createBrowserContext", disposeOnDetach=True)
            target = await whole.send("Target.createTarget", url="about:blank", **context)
            async with _connected(http, f"ws://127.0.0.1:{port}/devtools/page/{target['targetId']}") as page:
                for domain in ("Page", "Runtime", "Log"):
                    await page.send(f"{domain}.enable")
                yield page


@asynccontextmanager
async def browser(home: Path) -> AsyncIterator[Browser]:
    """Opens a page in a browser of its own, which is closed afterwards."""
    with chromium_process(home) as port:
        async with new_page(port) as page:
            yield page


@asynccontextmanager
async def _connected(http: aiohttp.ClientSession, address: str) -> AsyncIterator[Browser]:
    async with http.ws_connect(address, max_msg_size=0) as socket:
        connection = Browser(socket)
        try:
            yield connection
        finally:
            await connection.close()


def _port(file: Path) -> int:
    """Waits until the browser has written its port into the file."""
    lines = wait_until(
        lambda: file.read_text().splitlines(),
        "the browser starts",
        STARTS_WITHIN_S,
        ignoring=FileNotFoundError,
    )
    return int(lines[0])
