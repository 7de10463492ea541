"""The operator searches only pods that faults may hit, and names their files only to who has the token."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import msgspec
import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from faultlab.contract.labels import CHAOS
from faultlab.contract.web_ui import TOKEN_HEADER, derive_page_token
from faultlab_chaos.contract.data_search import ContainerData, DataFile, SearchContainer, SearchedContainer
from faultlab_operator.core.cache import Cache
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.http.data_search import DataSearch
from faultlab_operator.http.tokens import Tokens

FOUND = ContainerData((DataFile("SQLite", "/tmp/ann.db", "/tmp"),), ("payroll", "redis-server"))


def build_pod(owner="web", state=None, **spec):
    state = state or {"running": {"startedAt": "1970-01-01T00:01:00Z"}}
    owners = [{"kind": "StatefulSet", "name": owner, "controller": True}]
    return {
        "metadata": {"name": f"{owner}-0", "ownerReferences": owners},
        "spec": {"nodeName": "node", "containers": [{"name": "main"}], **spec},
        "status": {"containerStatuses": [{"name": "main", "containerID": "x://1", "state": state}]},
    }


async def search(pods, post, *, label="enabled", token=""):
    cache = Cache()
    cache.put({"kind": "Namespace", "metadata": {"name": "ns", "labels": {CHAOS: label}}})
    services = SimpleNamespace(cache=cache, kube=SimpleNamespace(list=AsyncMock(return_value=pods)))
    (route,) = DataSearch(services, SimpleNamespace(post=post), Tokens(lambda: "key", "lab")).routes()
    names = {"namespace": "ns", "kind": "StatefulSet", "name": "web"}
    response = await route.handler(make_mocked_request("GET", "/", {TOKEN_HEADER: token}, match_info=names))
    return [container.data for container in msgspec.json.decode(response.body, type=list[SearchedContainer])]


@pytest.mark.parametrize(("token", "path"), [("", "/tmp"), (derive_page_token("key"), "/tmp/ann.db")])
async def test_only_the_workloads_pods_are_searched_and_paths_need_the_token(token, path):
    post = AsyncMock(return_value=msgspec.structs.replace(FOUND, plain_files=FOUND.files))
    (data,) = await search([build_pod(), build_pod("other")], post, token=token)
    files = (DataFile("SQLite", path, "/tmp"),)
    assert data == ContainerData(files, ("redis-server",), plain_files=files)
    assert post.call_args.args[2] == SearchContainer("x://1", 60)


async def test_a_container_that_is_not_searched_never_looks_empty():
    pods = [build_pod(), build_pod(hostPID=True), build_pod(state={"waiting": {}})]
    post = AsyncMock(side_effect=AgentError("no agent"))
    unreachable, protected, waiting = await search(pods, post)
    assert (unreachable.error, "hostPID" in protected.error, waiting) == ("no agent", True, None)
    assert post.call_count == 1


async def test_a_namespace_that_allows_no_faults_is_not_searched():
    with pytest.raises(web.HTTPForbidden):
        await search([build_pod()], None, label="disabled")
