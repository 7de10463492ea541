"""What kopf is given: a handler for each kind, its settings, and a quick end."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import kopf
import pytest
from kopf._cogs.clients import api as kopf_api
from kopf._cogs.clients.errors import APIForbiddenError

from faultlab_operator import handlers
from faultlab_operator.core import Cache, Settings
from faultlab_operator.kinds import RESOURCES, WATCHED
from faultlab_operator.process import Operator

from tests.support.polling import until
from tests.unit.operator.lab import NAMESPACE, client, find, serving


def describe_kind(kind: str) -> kopf.Resource:
    info = RESOURCES[kind]
    group, _, version = info.api_version.rpartition("/")
    return kopf.Resource(group, version, info.plural, kind=kind)


@pytest.mark.parametrize("kind", WATCHED)
def test_every_kind_has_an_event_handler(kind: str) -> None:
    assert kopf.get_default_registry()._watching.has_handlers(describe_kind(kind)), (
        f'add @kopf.on.event(API_VERSION, "{RESOURCES[kind].plural}") to handlers.py'
    )


async def test_resources_are_cached_only_in_served_namespaces() -> None:
    cache = Cache()
    memo = kopf.Memo(operator=Mock(cache=cache, settings=Settings(watch_namespaces=("served",))))
    for namespace in ("served", "of-the-agents"):
        event: Any = {"type": "ADDED", "object": {"metadata": {"name": "demo", "namespace": namespace}}}
        await handlers.on_resource_event(event=event, resource=describe_kind("RaftCluster"), memo=memo)
    assert [key.namespace for key in cache.keys("RaftCluster")] == ["served"]


async def test_kopf_retries_a_forbidden_request_until_it_is_allowed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kopf_api, "asyncio", Mock(sleep=AsyncMock()))
    forbidden = APIForbiddenError(None, status=403, headers={})
    session = Mock(request=AsyncMock(side_effect=[*[forbidden] * 100, Mock(status=200)]))
    context = Mock(server="http://localhost", session=session)
    settings = kopf.OperatorSettings()
    await handlers.configure(settings=settings)
    response = await kopf_api.request("get", "/pods", settings=settings, context=context, logger=Mock())
    assert response.status == 200


async def test_it_does_not_serve_all_namespaces_if_kopf_watches_only_some() -> None:
    settings = kopf.OperatorSettings()
    settings.peering.clusterwide = False
    with pytest.raises(kopf.PermanentError, match="FAULTLAB_NAMESPACES"):
        await handlers.start(settings=settings, memo=kopf.Memo(settings=Settings()))


async def test_the_cleanup_leaves_no_task_for_which_kopf_would_wait() -> None:
    memo = kopf.Memo(operator=AsyncMock(), kopf_tasks=asyncio.all_tasks())
    stray = asyncio.create_task(asyncio.Event().wait())
    await handlers.stop(memo=memo)
    assert stray.cancelling()


@pytest.mark.slow
async def test_a_start_that_is_interrupted_releases_the_lock(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """kopf runs no cleanup handler after a signal during the startup."""
    relist = AsyncMock(side_effect=asyncio.Event().wait)
    monkeypatch.setattr(Operator, "_relist", relist)
    async with serving([]) as (registry, address):
        connection = client(address, Cache())._connection
        monkeypatch.setattr("faultlab_operator.process.find_connection", lambda _: connection)
        operator = Operator(Settings(namespace=NAMESPACE, data_dir=tmp_path, http_port=0, locust_port=0))
        starting = asyncio.create_task(operator.start(Mock()))
        await until(lambda: relist.called)
        assert find(registry, "Lease", "faultlab-operator")["spec"]["holderIdentity"]
        starting.cancel()
        await asyncio.wait([starting])
        assert not find(registry, "Lease", "faultlab-operator")["spec"].get("holderIdentity")
