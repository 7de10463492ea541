"""The lab's page as it is built, served with the example's run as if it were happening now."""

import asyncio
import json
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from aiohttp import web

from faultlab_embedded.world.pages import STOPPED_EVENT
from faultlab_operator.http import web_ui
from faultlab_operator.http.web_ui.files import POLICY

PAGE = Path(web_ui.__file__).parent / "page"
EXAMPLE = Path(__file__).parent / "web-ui-example.json"
PREFIX = "/a/longer/path"


class ExampleLab:
    """Serves the example's run as if it were happening now, up to a point that the test sets."""

    def __init__(self) -> None:
        self.changes = json.loads(EXAMPLE.read_text())["changes"]
        self.fault = next(change for change in self.changes if change["type"] == "fault")
        self.until_ms = self.fault["beganMs"] - 1
        self.by_ms = int(time.time() * 1000) - self.fault["endsMs"]
        self.asked: list[str] = []
        self.orders: list[dict[str, Any]] = []
        self.streams: set[asyncio.Task[Any]] = set()
        self.port = 0
        self.is_stopping = False
        self.back_s = 0
        """How much of the past was asked for last."""

    def routes(self) -> list[web.RouteDef]:
        return [
            web.get(f"{PREFIX}/", self.file), web.get(f"{PREFIX}/assets/{{name}}", self.file),
            web.get(f"{PREFIX}/v1/lab", self.get_replay), web.get(f"{PREFIX}/v1/lab/stream", self.stream),
            web.route("*", f"{PREFIX}/login", self.log_in),
            web.get(f"{PREFIX}/v1/lab/actions", self.list_actions),
            web.post(f"{PREFIX}/v1/lab/actions", self.perform_action),
            web.get(f"{PREFIX}/v1/runs/{{uid}}/replay", self.get_replay),
            web.get(f"{PREFIX}/v1/runs/{{uid}}/proofs", self.get_proofs),
            web.get(f"{PREFIX}/v1/runs/{{uid}}/differences", self.get_differences),
            web.get(f"{PREFIX}/v1/runs", self.runs), web.get(f"{PREFIX}/v1/runs/{{uid}}", self.run),
        ]  # fmt: skip

    async def file(self, request: web.Request) -> web.FileResponse:
        name = request.match_info.get("name")
        path = PAGE / "assets" / name if name else PAGE / "index.html"
        return web.FileResponse(path, headers={"Content-Security-Policy": POLICY})

    async def stream(self, request: web.Request) -> web.StreamResponse:
        answer = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
        await answer.prepare(request)
        task = asyncio.current_task()
        assert task is not None
        self.streams.add(task)
        last = request.headers.get("Last-Event-ID")
        self.asked.append(last or "")
        self.back_s = int(request.query["back"])
        sent = int(last) + 1 if last else 0
        while True:
            while sent < len(self.changes) and self.changes[sent]["atMs"] <= self.until_ms:
                await answer.write(
                    f"id: {sent}\ndata: {json.dumps(_moved(self.changes[sent], self.by_ms))}\n\n".encode()
                )
                sent += 1
            if self.is_stopping:
                await answer.write(STOPPED_EVENT)
            if self.is_stopping or request.query.get("follow") == "false":
                return answer
            await asyncio.sleep(0.02)

    async def get_replay(self, request: web.Request) -> web.Response:
        """Returns a run's replay. The run `two` was a day later, and failed."""
        if request.match_info.get("uid") != "two":
            return web.json_response({"changes": self.changes})
        changes = [_moved(change, 86_400_000) for change in self.changes]
        ended = next(
            change for change in reversed(changes) if change["type"] == "run" and "verdict" in change
        )
        checks = [{"name": "linearizable", "result": "fail", "message": "no order"}]
        failed = {**ended, "verdict": "Fail", "checks": checks}
        return web.json_response({"changes": [*changes, failed]})

    async def get_proofs(self, _: web.Request) -> web.Response:
        at = self.fault["beganMs"] + 86_400_000
        rows = [("wrote 1", True, 0, 4), ("wrote 2", True, 5, 9), ("read 1", False, 10, 12)]
        operations = [
            {"id": number, "did": did, "changes": changes, "client": "3", "member": "demo-0",
             "fromMs": at + start, "toMs": at + end}
            for number, (did, changes, start, end) in enumerate(rows)
        ]  # fmt: skip
        held = [
            {"fromMs": at, "toMs": at + 9, "values": ["1", "2"]},
            {"fromMs": at + 9, "toMs": at + 12, "values": ["2"]},
        ]
        proof = {"check": "linearizable", "why": "The key could only be 2.", "key": "k", "misfit": 2}
        return web.json_response({"proofs": [{**proof, "operations": operations, "held": held}]})

    async def get_differences(self, _: web.Request) -> web.Response:
        return web.json_response({"settings": [{"name": "demo.preVote", "before": "true", "after": "false"}]})

    async def runs(self, _: web.Request) -> web.Response:
        return web.json_response({"runs": [self._summary("one"), self._summary("two")]})

    async def run(self, request: web.Request) -> web.Response:
        return web.json_response(self._summary(request.match_info["uid"]))

    def _summary(self, uid: str) -> dict[str, Any]:
        headline = {"failoverMs": 1234 if uid == "one" else 5678}
        return {
            "uid": uid,
            "name": "demo",
            "startedAt": f"2026-06-0{'12'[uid == 'two']}T00:00:00Z",
            "verdict": "Pass",
            "headline": headline,
        }

    async def list_actions(self, _: web.Request) -> web.Response:
        actions = [
            {"name": "pause", "title": "Pause", "on": "member"},
            {"name": "cut", "title": "Cut", "on": "edge"},
            {"name": "heal", "title": "Heal faults", "on": "lab"},
        ]
        return web.json_response({"actions": actions})

    async def log_in(self, request: web.Request) -> web.Response:
        if request.method == "GET":
            return web.Response(text="" if request.cookies else "Open the link with the token")
        assert request.headers["X-Faultlab-Token"] == "secret"
        return web.json_response({"key": "key", "next": ""}, headers={"Set-Cookie": "session=1"})

    async def perform_action(self, request: web.Request) -> web.Response:
        if request.query.get("session") != "key":
            return web.Response(status=403, text="no token")
        self.orders.append(await request.json())
        return web.json_response({"yaml": "kind: Example", "ids": ["one"]}, status=201)


def _moved(value: Any, by: int) -> Any:
    if isinstance(value, dict):
        return {
            k: v + by if k.endswith("Ms") and _is_timestamp(v) else _moved(v, by) for k, v in value.items()
        }
    return [_moved(element, by) for element in value] if isinstance(value, list) else value


def _is_timestamp(value: Any) -> bool:
    return isinstance(value, int) and value > 10**12


@asynccontextmanager
async def serving_example() -> AsyncIterator[ExampleLab]:
    """Serves an `ExampleLab` on a free port of this machine."""
    made = ExampleLab()
    app = web.Application()
    app.add_routes(made.routes())
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    made.port = runner.addresses[0][1]
    yield made
    await runner.cleanup()
