"""A load pod's routes, and the steps that start a LoadTest on them."""

from typing import Any

import msgspec
from aiohttp import web

from faultlab.contract.load import Arrival, Keys, LoadChange, LoadOffer, LoadStatus, LoadWindow, Mix

from tests.support.free_ports import free_port
from tests.support.polling import until
from tests.unit.operator.lab import Lab

LOAD_ADDRESS = "127.77.1.1"
SPEC = {"system": {"kind": "RaftCluster", "name": "demo"}}


class FakeLoad:
    """The lab's routes of a load pod."""

    def __init__(self) -> None:
        self.phase = "running"
        self.ok = 0
        self.finished = 0
        self.offer = LoadOffer(20, Arrival(), mix=Mix(50, 0, append=50), keys=Keys())
        self.refusal = ""
        self.changes: tuple[LoadChange, ...] = ()
        self.due: float | None = None
        self.users = 20
        self.plan: dict[str, Any] = {}
        self.authorizations: dict[str, str] = {}
        self.port = free_port()
        self._runner: web.AppRunner | None = None

    async def start(self) -> None:
        app = web.Application()
        app.on_response_prepare.append(self._note_authorization)
        app.add_routes(
            [
                web.get("/faultlab/status", self._status),
                web.post("/faultlab/finish", self._finish),
                web.post("/faultlab/offer", self._offer),
                web.get("/faultlab/history", self._history),
            ]
        )
        self._runner = web.AppRunner(app, shutdown_timeout=0.1)
        await self._runner.setup()
        await web.TCPSite(self._runner, LOAD_ADDRESS, self.port).start()

    async def stop(self) -> None:
        if self._runner is not None:
            await self._runner.cleanup()
            self._runner = None

    async def _note_authorization(self, request: web.Request, _response: web.StreamResponse) -> None:
        self.authorizations[request.path] = request.headers.get("Authorization", "")

    async def _status(self, _request: web.Request) -> web.Response:
        window = LoadWindow(400.04, 200.0, 400, 0, 0, 1.234, 9.876)
        status = LoadStatus(
            "demo", self.phase, self.ok, 2, 3, 0, self.users, window, 0, "2026-01-01T00:00:00Z", 0,  # type: ignore[arg-type]
            told=self.offer, changes=self.changes, offered_per_second=self.due, **self.plan,
        )  # fmt: skip
        return web.Response(body=msgspec.json.encode(status))

    async def _offer(self, request: web.Request) -> web.Response:
        if self.refusal:
            return web.Response(status=400, text=self.refusal)
        self.offer = msgspec.json.decode(await request.read(), type=LoadOffer)
        return web.Response(status=202)

    async def _finish(self, _request: web.Request) -> web.Response:
        self.finished += 1
        self.phase = "finished"
        return web.Response(status=202)

    async def _history(self, _request: web.Request) -> web.Response:
        return web.Response(body=b'{"a": 1}\n')


def phase(lab: Lab) -> str | None:
    return ((lab.get("LoadTest", "demo") or {}).get("status") or {}).get("phase")


async def started(lab: Lab, spec: dict[str, Any] = SPEC) -> None:
    """Creates a load, and the objects that say that its pod runs."""
    lab.apply("RaftCluster", "demo", {})
    lab.apply("LoadTest", "demo", spec)
    await until(lambda: lab.get("Pod", "demo-load"))
    lab.set_pod_status("demo-load", {"phase": "Running", "podIP": LOAD_ADDRESS})
    await until(lambda: phase(lab) == "Running")
