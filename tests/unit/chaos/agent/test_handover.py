"""How an agent that is asked to terminate interprets the API server's responses."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from aiohttp import web

from faultlab_chaos import main
from faultlab_chaos.agent import handover
from faultlab_chaos.agent.handover import ApiServer, Handover, check_handover

DAEMON_SET = "/apis/apps/v1/namespaces/lab/daemonsets/faultlab-agent"
NAMESPACE = "/api/v1/namespaces/lab"
ACTIVE = {"metadata": {"name": "x", "uid": "1"}}
ENDS = {"metadata": {"name": "x", "uid": "1", "deletionTimestamp": "2024-01-01T00:00:00Z"}}


class FakeApi:
    """An API server that gives a preset response for each path, and records the tokens that it receives."""

    def __init__(self) -> None:
        self.answers: dict[str, tuple[int, Any]] = {DAEMON_SET: (200, ACTIVE), NAMESPACE: (200, ACTIVE)}
        self.silent: set[str] = set()
        self.tokens: set[str] = set()
        self.over = asyncio.Event()

    async def serve(self, request: web.Request) -> web.Response:
        self.tokens.add(request.headers["Authorization"])
        if request.path in self.silent:
            await self.over.wait()
        status, body = self.answers[request.path]
        return web.json_response(body, status=status)


@pytest.fixture
async def served(tmp_path: Path) -> AsyncIterator[tuple[FakeApi, ApiServer]]:
    fake = FakeApi()
    app = web.Application()
    app.router.add_get("/{path:.*}", fake.serve)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    (tmp_path / "token").write_text("a-token\n")
    port = runner.addresses[0][1]
    yield fake, ApiServer(f"http://127.0.0.1:{port}", "lab", "faultlab-agent", tmp_path)
    fake.over.set()
    await runner.cleanup()


REFUSED = {"kind": "Status", "status": "Failure"}


@pytest.mark.parametrize(
    ("daemon_set", "namespace", "handover"),
    [
        ((200, ACTIVE), (200, ACTIVE), Handover.EXPECTED),
        ((200, ENDS), (200, ACTIVE), Handover.NONE),
        ((404, REFUSED), (200, ACTIVE), Handover.NONE),
        ((401, REFUSED), (401, REFUSED), Handover.UNKNOWN),
        ((403, REFUSED), (403, REFUSED), Handover.NONE),
        ((200, ACTIVE), (200, ENDS), Handover.NONE),
        ((200, ACTIVE), (404, REFUSED), Handover.NONE),
        ((200, ACTIVE), (403, REFUSED), Handover.EXPECTED),
        ((200, ACTIVE), (500, REFUSED), Handover.EXPECTED),
        ((500, REFUSED), (200, ACTIVE), Handover.UNKNOWN),
        ((503, []), (200, ACTIVE), Handover.UNKNOWN),
        ((503, []), (200, ENDS), Handover.NONE),
    ],
)
async def test_a_successor_comes_while_the_daemon_set_and_its_namespace_exist(
    served: tuple[FakeApi, ApiServer],
    daemon_set: tuple[int, Any],
    namespace: tuple[int, Any],
    handover: Handover,
) -> None:
    fake, api = served
    fake.answers = {DAEMON_SET: daemon_set, NAMESPACE: namespace}
    assert await check_handover(api) is handover
    assert fake.tokens == {"Bearer a-token"}


@pytest.mark.slow
@pytest.mark.parametrize("silent", [DAEMON_SET, NAMESPACE])
@pytest.mark.usefixtures("virtual_time")
async def test_an_api_server_that_is_slow_is_not_waited_for(
    served: tuple[FakeApi, ApiServer], silent: str
) -> None:
    fake, api = served
    fake.silent = {silent}
    began = asyncio.get_running_loop().time()
    assert await check_handover(api, timeout_s=0.2) is Handover.UNKNOWN
    assert asyncio.get_running_loop().time() - began < 1.0


async def test_nobody_listening_and_a_missing_certificate_are_no_answer(tmp_path: Path) -> None:
    for url in ("http://127.0.0.1:9", "https://127.0.0.1:9"):
        assert await check_handover(ApiServer(url, "lab", "faultlab-agent", tmp_path)) is Handover.UNKNOWN


async def test_outside_a_pod_nobody_can_be_asked(tmp_path: Path) -> None:
    assert (
        await check_handover(ApiServer.from_environment("faultlab-agent", {}, tmp_path)) is Handover.UNKNOWN
    )


def test_the_server_is_found_as_kubelet_reports_it(tmp_path: Path) -> None:
    (tmp_path / "namespace").write_text("from-the-account\n")
    given = {"KUBERNETES_SERVICE_HOST": "10.96.0.1", "KUBERNETES_SERVICE_PORT": "6443"}
    api = ApiServer.from_environment("agents", given, tmp_path)
    assert (api.url, api.namespace, api.daemon_set) == (
        "https://10.96.0.1:6443",
        "from-the-account",
        "agents",
    )
    given |= {"KUBERNETES_SERVICE_HOST": "fd00::1", "POD_NAMESPACE": "lab"}
    api = ApiServer.from_environment("agents", given, tmp_path)
    assert (api.url, api.namespace) == ("https://[fd00::1]:6443", "lab")


@pytest.mark.parametrize("answer", Handover)
async def test_an_agent_heals_only_without_a_successor_and_waits_for_the_leases_if_unsure(
    monkeypatch: pytest.MonkeyPatch, answer: Handover
) -> None:
    sleep = AsyncMock()
    monkeypatch.setattr(main, "asyncio", Mock(sleep=sleep))
    monkeypatch.setattr(handover, "ApiServer", Mock())
    monkeypatch.setattr(handover, "check_handover", AsyncMock(return_value=answer))
    assert await main._should_heal_at_end("ask", "faultlab-agent") == (answer is Handover.NONE)
    assert sleep.called == (answer is Handover.UNKNOWN)
