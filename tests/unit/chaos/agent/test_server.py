"""How the agent shares its one thread for injections among requests."""

import asyncio
import json
import threading
from unittest.mock import AsyncMock, Mock

from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from faultlab_chaos.agent import server
from faultlab_chaos.contract.signing import Signer
from faultlab_chaos.contract.wire import InjectionsStatus

from tests.support.agents import make_verifier, send_signed
from tests.support.polling import until


async def test_requests_that_arrive_during_a_read_share_the_next_read(monkeypatch):
    manager, may_finish, arrived = Mock(), threading.Event(), []
    manager.read.return_value = InjectionsStatus(())
    monkeypatch.setattr(server, "InjectionManager", lambda _: manager)
    monkeypatch.setattr(server, "capabilities", Mock())

    def read_slowly():
        may_finish.wait()
        return InjectionsStatus((), clock_ms=manager.read.call_count)

    @web.middleware
    async def record_arrival(request, handler):
        arrived.append(request)
        return await handler(request)

    async def get_read_number():
        response = await send_signed(client, "GET", "/v1/injections", signer=signer)
        return json.loads(response.content)["clockMs"]

    signer = Signer()
    app = server.Agent(Mock(), make_verifier(), AsyncMock()).build_app()
    app.middlewares.append(record_arrival)
    async with TestClient(TestServer(app)) as client:
        manager.read = Mock(side_effect=read_slowly)
        try:
            first = asyncio.create_task(get_read_number())
            await until(lambda: manager.read.called)
            later = [asyncio.create_task(get_read_number()) for _ in range(20)]
            await until(lambda: len(arrived) == 21)
        finally:
            may_finish.set()
        assert await first == 1
        assert await asyncio.gather(*later) == [2] * 20
        assert await get_read_number() == 3
