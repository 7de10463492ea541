"""The sandbox that the operator serves, and the engine's process."""

import asyncio
import json
from collections.abc import AsyncIterator

import aiohttp
import psutil
import pytest
import pytest_asyncio

from faultlab_course import calls
from faultlab_course.http import engine as course_engine
from faultlab_course.http.engine import EngineError, EngineProcess
from faultlab_course.http.player import MAX_SANDBOX_CALL_BYTES

from tests.support.polling import until

pytestmark = pytest.mark.slow


def list_engines() -> list[psutil.Process]:
    engines = []
    for child in psutil.Process().children():
        try:
            if calls.__name__ in child.cmdline():
                engines.append(child)
        except psutil.NoSuchProcess:
            continue
    return engines


@pytest_asyncio.fixture
async def engine() -> AsyncIterator[EngineProcess]:
    made = EngineProcess()
    yield made
    await made.close()
    assert list_engines() == []


async def show(engine: EngineProcess, system: str) -> str:
    answer = await engine.call("sandbox.show", json.dumps({"link": f"#sandbox={system}"}))
    return json.loads(answer)["result"]["system"]


@pytest.mark.parametrize("name", [calls.CHECK_CALL, "lesson.simulate", "progress.sync", "os:getcwd"])
async def test_the_operator_offers_only_the_sandbox(page: aiohttp.ClientSession, name: str) -> None:
    async with page.post(f"/learn/calls/{name}", json={"name": "raft-vote", "code": "1"}) as response:
        assert response.status == 404
    assert list_engines() == []


async def test_the_operator_refuses_other_sites_and_large_calls(page: aiohttp.ClientSession) -> None:
    path = "/learn/calls/sandbox.show"
    async with page.post(path, json={}, headers={"Origin": "https://example.org"}) as response:
        assert response.status == 403
    async with page.post(path, data=" " * (MAX_SANDBOX_CALL_BYTES + 1)) as response:
        assert response.status == 413
    async with page.get("/learn/..%2Fplayer.py") as response:
        assert response.status == 404


async def test_the_engine_runs_no_exercise(engine: EngineProcess) -> None:
    answer = await engine.call(calls.CHECK_CALL, json.dumps({"name": "raft-vote", "code": "1"}))
    assert "no call" in json.loads(answer)["error"]


async def test_a_cancelled_call_does_not_answer_the_next(engine: EngineProcess) -> None:
    await show(engine, "paxos")
    cancelled = asyncio.create_task(show(engine, "raft"))
    await asyncio.sleep(0)
    cancelled.cancel()
    assert await show(engine, "quorum") == "quorum"


async def test_a_slow_call_is_stopped(engine: EngineProcess, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(course_engine, "TIMEOUT_S", 0.01)
        with pytest.raises(EngineError, match="stopped"):
            await show(engine, "raft")
    assert await show(engine, "paxos") == "paxos"


async def test_an_engine_that_dies_is_reported_and_replaced(engine: EngineProcess) -> None:
    await show(engine, "paxos")
    (process,) = list_engines()
    process.suspend()
    call = asyncio.create_task(show(engine, "raft"))
    await asyncio.sleep(0)
    process.kill()
    with pytest.raises(EngineError, match="ended"):
        await call
    assert await show(engine, "paxos") == "paxos"


async def test_an_idle_engine_ends(engine: EngineProcess, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(course_engine, "IDLE_S", 0.01)
    await show(engine, "paxos")
    await until(lambda: not list_engines(), "the engine ends")


async def test_too_many_waiting_calls_are_refused(engine: EngineProcess) -> None:
    count = course_engine.MAX_WAITING
    results = await asyncio.gather(*(show(engine, "paxos") for _ in range(count + 1)), return_exceptions=True)
    assert results[:count] == ["paxos"] * count
    assert isinstance(results[count], EngineError)
