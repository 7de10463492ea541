"""How the agent shares its one thread for injections among requests."""

import asyncio
import threading
from unittest.mock import AsyncMock, Mock

from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from faultlab_chaos.agent import server
from faultlab_chaos.contract.wire import InjectionsStatus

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
        response = await client.get("/v1/injections")
        return (await response.json())["clockMs"]

    app = server.Agent(Mock(), lambda: b"key", "", AsyncMock()).build_app()
    app.middlewares.append(record_arrival)
    async with TestClient(TestServer(app), headers={"Authorization": "Bearer key"}) as client:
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
