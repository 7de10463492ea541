"""What is done from the page: by whom it is taken, and which resources come of it."""

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
import pytest
import pytest_asyncio
import yaml

from faultlab.contract.labels import CHAOS
from faultlab.contract.web_ui import TOKEN_HEADER, ActionList, Done
from faultlab.contract.web_ui import Lab as Observed
from faultlab_operator.errors import LeadershipLost, NotFound, Refused
from faultlab_operator.faults import FAULTS
from faultlab_operator.http.server import start

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.http.pages_lab import WITH_TOKEN, Lab, make_lab

PATH = "/v1/lab/actions"


class FakeKube:
    """Records the requests that it gets."""

    def __init__(self) -> None:
        self.created: list[dict[str, Any]] = []
        self.patched: list[tuple[Any, ...]] = []
        self.deleted: list[tuple[str, ...]] = []
        self.refuses = False
        self.finds_nothing = False
        self.loses_the_lock = 0

    async def create(self, obj: dict[str, Any]) -> dict[str, Any]:
        if self.loses_the_lock:
            self.loses_the_lock -= 1
            raise LeadershipLost(f"POST {obj['kind']}")
        if self.refuses:
            raise Refused(422, "Invalid", "the spec is wrong")
        self.created.append(obj)
        return {**obj, "metadata": {**obj["metadata"], "uid": "new"}}

    async def patch(self, *given: Any) -> None:
        self.patched.append(given)
        if self.finds_nothing:
            raise NotFound(404, "NotFound", "it was deleted")

    async def delete(self, *key: str) -> bool:
        self.deleted.append(key)
        return True


@pytest.fixture
def kube() -> FakeKube:
    return FakeKube()


@pytest.fixture
def lab(tmp_path: Path, kube: FakeKube) -> Lab:
    library = tmp_path / "library"
    library.mkdir()
    manifest = {"kind": "Scenario", "metadata": {"name": "short"}, "spec": {}}
    (library / "short.yaml").write_text(
        "# A comment, and\n# more of it. Then this.\n" + yaml.safe_dump(manifest)
    )
    lab = make_lab(tmp_path, scenarios_dir=library)
    lab.services = replace(lab.services, kube=kube)  # type: ignore[arg-type]
    metadata = {"name": "demo", "namespace": "lab", "uid": "u", "resourceVersion": "1"}
    lab.cache.put({"kind": "RaftCluster", "metadata": metadata, "spec": {}})
    lab.cache.put({"kind": "Namespace", "metadata": {"name": "chaos", "labels": {CHAOS: "enabled"}}})
    for term, member in enumerate(("demo-0", "demo-1"), 1):
        lab.hub.lead(member, term=term)
    return lab


@pytest_asyncio.fixture
async def page(lab: Lab) -> AsyncIterator[aiohttp.ClientSession]:
    pages = await start(lab.services, lab.store, lambda: None)
    async with aiohttp.ClientSession(f"http://127.0.0.1:{pages.port}", headers=WITH_TOKEN) as session:
        yield session
    await pages.close()


async def done(page: aiohttp.ClientSession, **order: Any) -> Done:
    answer = await page.post(PATH, json=order)
    assert answer.status in (200, 201), await answer.text()
    return msgspec.json.decode(await answer.read(), type=Done)


async def refusal(page: aiohttp.ClientSession, order: Any, **headers: str) -> tuple[int, str]:
    answer = await page.post(PATH, json=order, headers=headers)
    return answer.status, await answer.text()


PAUSE = {"action": "pause", "system": "RaftCluster/lab/demo", "member": "demo-1"}


async def test_each_fault_that_is_offered_is_one_that_its_kind_takes(
    page: aiohttp.ClientSession, kube: FakeKube
) -> None:
    offered = msgspec.json.decode(await (await page.get(PATH)).read(), type=ActionList).actions
    faults = [action for action in offered if action.on in ("member", "edge")]
    assert offered[0].about == {"short": "A comment, and more of it."}
    assert len(faults) == sum(len(kind.gestures) for kind in FAULTS.values()) > 0
    for action in faults:
        aim = {"member": "demo-0"} if action.on == "member" else {"source": "demo-0", "target": "demo-1"}
        reply = await done(page, action=action.name, system="RaftCluster/lab/demo", seconds=7, **aim)
        made = kube.created[-1]
        parsed = FAULTS[made["kind"]].resource.parse(made)
        assert parsed.spec.duration.ms == 7000
        assert yaml.safe_load(reply.yaml) == made
        assert reply.ids == (f"{made['kind']}/lab/{made['metadata']['name']}",)


async def test_an_edge_is_cut_in_its_direction(page: aiohttp.ClientSession, kube: FakeKube) -> None:
    await done(page, action="cutEdge", system="RaftCluster/lab/demo", source="demo-1", target="demo-0")
    assert kube.created[0]["spec"]["topology"] == {
        "type": "oneWay", "with": {"members": ["demo-1"]}, "towards": {"members": ["demo-0"]},
    }  # fmt: skip


async def test_nothing_is_done_without_the_token(page: aiohttp.ClientSession, kube: FakeKube) -> None:
    assert (await refusal(page, PAUSE, **{TOKEN_HEADER: ""}))[0] == 403
    assert not kube.created


async def test_nothing_is_done_for_other_sites_even_with_it(
    page: aiohttp.ClientSession, kube: FakeKube
) -> None:
    for headers in ({"Origin": "http://evil.example"}, {"Origin": "null"}, {"Sec-Fetch-Site": "cross-site"}):
        assert (await refusal(page, PAUSE, **headers))[0] == 403
    answer = await page.options(PATH, headers={"Origin": "http://evil.example"})
    assert "Access-Control-Allow-Origin" not in answer.headers
    assert not kube.created


@pytest.mark.parametrize(
    ("order", "status", "reply"),
    [
        ([], 400, "not a valid action"),
        ({"action": "pause", "shell": "x"}, 400, "shell"),
        ({"action": "explode"}, 422, "write one of run"),
        ({**PAUSE, "system": "RaftCluster/lab/other"}, 422, "no system"),
        ({**PAUSE, "system": "Secret/lab/demo"}, 422, "no system"),
        ({**PAUSE, "member": "demo-9"}, 422, "member of demo-0, demo-1"),
        ({**PAUSE, "seconds": 0}, 422, "from 1 to 3600"),
        ({**PAUSE, "action": "cutEdge", "source": "demo-0", "target": "demo-0"}, 422, "source and target"),
        ({"action": "run", "scenario": "../library/short"}, 422, "no scenario"),
        ({**PAUSE, "action": "read", "key": "k", "member": "demo-9"}, 422, "member of demo-0"),
        ({**PAUSE, "action": "read"}, 422, "needs a key"),
        ({**PAUSE, "action": "write", "key": "k"}, 422, "and a value"),
        ({"action": "mitigator", "system": "RaftCluster/lab/demo", "mode": "act"}, 422, "no mitigator"),
    ],
)
async def test_what_cannot_be_done_is_refused_with_what_to_write(
    page: aiohttp.ClientSession, kube: FakeKube, order: Any, status: int, reply: str
) -> None:
    found = await refusal(page, order)
    assert found[0] == status
    assert reply in found[1]
    assert not kube.created


async def test_what_the_api_server_refuses_is_reported_in_its_words(
    page: aiohttp.ClientSession, kube: FakeKube
) -> None:
    kube.refuses = True
    assert await refusal(page, PAUSE) == (422, "the spec is wrong\n")


@pytest.mark.slow
async def test_an_operator_that_has_just_lost_its_lock_is_waited_for(
    page: aiohttp.ClientSession, kube: FakeKube
) -> None:
    kube.loses_the_lock = 2
    await done(page, **PAUSE)
    assert len(kube.created) == 1


async def test_a_preview_does_nothing(page: aiohttp.ClientSession, kube: FakeKube) -> None:
    assert "kind: ProcessFault" in (await done(page, **PAUSE, preview=True)).yaml
    assert (await done(page, action="run", scenario="short", preview=True)).yaml.startswith("# A comment")
    read = await done(page, **{**PAUSE, "action": "read"}, key="k", preview=True)
    assert read.command == "faultlab connect demo --member demo-1 -n lab GET k"
    assert read.answer is None
    assert not kube.created


async def test_a_scenario_of_the_library_replaces_its_last_run(
    page: aiohttp.ClientSession, kube: FakeKube, lab: Lab
) -> None:
    assert (await done(page, action="run", scenario="short")).ids == ("new",)
    assert kube.created[0]["metadata"] == {"name": "short", "namespace": "chaos"}
    run = {"kind": "Scenario", "metadata": {"name": "short", "namespace": "chaos", "resourceVersion": "1"}}
    lab.cache.put({**run, "status": {"phase": "Fault"}})
    assert (await refusal(page, {"action": "run", "scenario": "short"}))[0] == 409
    run["metadata"] = {**run["metadata"], "resourceVersion": "2"}  # type: ignore[dict-item]
    lab.cache.put({**run, "spec": {}, "status": {"phase": "Done"}})
    await done(page, action="run", scenario="short")
    assert kube.deleted == [("Scenario", "chaos", "short")]


async def test_the_page_lends_nobody_the_operators_right_to_fault_nodes(
    page: aiohttp.ClientSession, kube: FakeKube, tmp_path: Path
) -> None:
    spec = {"timeline": [{"at": "1s", "fault": {"kind": "NodeFault", "spec": {}}}]}
    manifest = {"kind": "Scenario", "metadata": {"name": "lose"}, "spec": spec}
    (tmp_path / "library" / "lose.yaml").write_text(yaml.safe_dump(manifest))
    status, message = await refusal(page, {"action": "run", "scenario": "lose"})
    assert (status, kube.created) == (422, [])
    assert "faultlab run lose" in message


async def test_a_scenario_goes_where_the_operator_serves(lab: Lab) -> None:
    settings = replace(lab.services.settings, watch_namespaces=("served",))
    lab.services = replace(lab.services, settings=settings)
    lab.cache.put({"kind": "Namespace", "metadata": {"name": "served", "labels": {CHAOS: "enabled"}}})
    pages = await start(lab.services, lab.store, lambda: None)
    headers = WITH_TOKEN
    async with aiohttp.ClientSession(f"http://127.0.0.1:{pages.port}", headers=headers) as page:
        await done(page, action="run", scenario="short")
    await pages.close()
    assert lab.services.kube.created[0]["metadata"]["namespace"] == "served"  # type: ignore[attr-defined]


async def test_only_stores_are_asked_for_keys(page: aiohttp.ClientSession, lab: Lab) -> None:
    metadata = {"name": "locks", "namespace": "lab", "uid": "l", "resourceVersion": "1"}
    lab.cache.put({"kind": "LockComparison", "metadata": metadata, "spec": {}})

    async def fetch_keys() -> dict[str, bool]:
        lab_now = msgspec.json.decode(await (await page.get("/v1/lab")).read(), type=Observed)
        found = {system.name: system.keys for system in lab_now.systems}
        return found if "locks" in found else {}

    assert await until(fetch_keys) == {"demo": True, "locks": False}
    order = {"action": "read", "system": "LockComparison/lab/locks", "member": "locks-guard-0", "key": "k"}
    assert_mentions((await refusal(page, order))[1], "locks", "no keys")


async def test_keys_of_a_store_with_tls_are_refused_with_another_way(
    page: aiohttp.ClientSession, lab: Lab
) -> None:
    metadata = {"name": "mine", "namespace": "lab", "uid": "m", "resourceVersion": "1"}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "speaks": "redis", "tls": {"caSecret": {"name": "ca"}}}
    status = {"members": [{"name": "redis-0", "address": "127.0.0.1", "reachable": True}]}
    lab.cache.put({"kind": "ExistingSystem", "metadata": metadata, "spec": spec, "status": status})
    order = {"action": "read", "system": "ExistingSystem/lab/mine", "member": "redis-0", "key": "k"}
    assert "own client" in (await refusal(page, order))[1]


async def test_the_mitigator_of_a_scenarios_store_is_left_alone(
    page: aiohttp.ClientSession, kube: FakeKube, lab: Lab
) -> None:
    metadata = {"name": "shards", "namespace": "lab", "uid": "s", "ownerReferences": [{"kind": "Scenario"}]}
    lab.cache.put({"kind": "ShardedStore", "metadata": metadata, "spec": {}})
    order = {"action": "mitigator", "system": "ShardedStore/lab/shards", "mode": "act"}
    assert_mentions((await refusal(page, order))[1], "scenario", "--set")
    assert_mentions((await refusal(page, order | {"mode": "on"}))[1], "off, observe, act")
    assert not kube.patched


async def test_heal_all_asks_it_of_each_fault_that_is_active(
    page: aiohttp.ClientSession, kube: FakeKube, lab: Lab
) -> None:
    for name, healed in (("stands", None), ("over", "2026-06-01T00:00:00Z")):
        metadata = {"name": name, "namespace": "lab", "uid": name, "resourceVersion": "1"}
        lab.cache.put(
            {
                "kind": "ClockFault",
                "metadata": metadata,
                "spec": {"mode": "one", "jump": "1h", "duration": "5s"},
                "status": {"healedAt": healed},
            }
        )
    reply = await done(page, action="heal")
    assert [patch[:3] for patch in kube.patched] == [("ClockFault", "lab", "stands")]
    assert reply.command == "kubectl annotate clockfault stands -n lab --overwrite faultlab.dev/heal=now"
    assert not reply.yaml


async def test_healing_cancels_the_next_round_and_goes_on_past_a_deleted_fault(
    page: aiohttp.ClientSession, kube: FakeKube, lab: Lab
) -> None:
    spec = {"mode": "one", "jump": "1h", "duration": "5s"}
    ended = dict.fromkeys(("injectedAt", "healedAt", "healVerifiedAt"), "2026-06-01T00:00:00Z")
    for name, more, status in (
        ("active", {}, {"injectedAt": "2026-06-01T00:00:00Z"}),
        ("recurs", {"schedule": "@hourly"}, {**ended, "round": 1}),
    ):
        metadata = {"name": name, "namespace": "lab", "uid": name, "resourceVersion": "1"}
        lab.cache.put({"kind": "ClockFault", "metadata": metadata, "spec": spec | more, "status": status})
    kube.finds_nothing = True
    await done(page, action="heal")
    assert [patch[2] for patch in kube.patched] == ["recurs", "active"]


@pytest.mark.parametrize(
    ("scope", "healed"),
    [({"namespace": "a"}, ["a"]), ({"faults": ["ClockFault/b/jump"]}, ["b"]), ({"faults": []}, [])],
)
async def test_healing_leaves_other_faults_alone(
    page: aiohttp.ClientSession, kube: FakeKube, lab: Lab, scope: dict[str, Any], healed: list[str]
) -> None:
    for namespace in ("a", "b"):
        metadata = {"name": "jump", "namespace": namespace, "uid": namespace, "resourceVersion": "1"}
        lab.cache.put({"kind": "ClockFault", "metadata": metadata, "spec": {}})
    await done(page, action="heal", **scope)
    assert [patch[1] for patch in kube.patched] == healed
