"""JSON, merge and strategic merge patches, over HTTP."""

from typing import Any

import pytest

from faultlab_embedded.apiserver.subresources import scale
from faultlab_embedded.schema.builtin import get_schema
from faultlab_embedded.store.patches.strategic import strategic_merge

CONFIG = "/api/v1/namespaces/default/configmaps/c"
POD_SPEC = get_schema("", "v1", "Pod")


@pytest.fixture
async def config(api: Any) -> Any:
    return api.registry.create("configmaps", {"metadata": {"name": "c"}, "data": {"a": "1"}})


@pytest.mark.usefixtures("config")
@pytest.mark.parametrize("body", [{}, [3], "no JSON"])
async def test_what_is_no_json_patch_is_400(api: Any, body: Any) -> None:
    status, _ = await api.patch(CONFIG, body, "json-patch+json")
    assert status == 400


def pod(*containers: Any, **more: Any) -> Any:
    return {"spec": {"containers": list(containers), **more}}


def test_strategic_merge_follows_its_directives() -> None:
    target = pod({"name": "a"}, {"name": "b"}, {"name": "c"}, nodeSelector={"x": "1", "y": "2"})
    removed = strategic_merge(target, pod({"name": "b", "$patch": "delete"}), POD_SPEC)
    assert [c["name"] for c in removed["spec"]["containers"]] == ["a", "c"]
    replaced = strategic_merge(target, pod({"name": "z"}, {"$patch": "replace"}), POD_SPEC)
    assert [c["name"] for c in replaced["spec"]["containers"]] == ["z"]
    order = {"$setElementOrder/containers": [{"name": "c"}, {"name": "a"}, {"name": "b"}]}
    ordered = strategic_merge(target, {"spec": order}, POD_SPEC)
    assert [c["name"] for c in ordered["spec"]["containers"]] == ["c", "a", "b"]
    selector = {"spec": {"nodeSelector": {"$patch": "replace", "z": "3"}}}
    assert strategic_merge(target, selector, POD_SPEC)["spec"]["nodeSelector"] == {"z": "3"}
    kept = {"spec": {"volumes": [{"name": "v", "$retainKeys": ["name", "secret"], "secret": {}}]}}
    volumes = strategic_merge(pod(volumes=[{"name": "v", "emptyDir": {}}]), kept, POD_SPEC)["spec"]["volumes"]
    assert volumes == [{"name": "v", "secret": {}}]
    finalizers = {"metadata": {"$deleteFromPrimitiveList/finalizers": ["x"], "finalizers": ["z"]}}
    result = strategic_merge({"metadata": {"finalizers": ["x", "y"]}}, finalizers, POD_SPEC)
    assert result["metadata"]["finalizers"] == ["z", "y"]


async def test_a_patch_of_the_scale_applies_to_an_object_that_changed_while_its_body_arrived(
    api: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    sets = "/apis/apps/v1/namespaces/default/statefulsets"
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    await api.ok("POST", sets, {"metadata": {"name": "web"}, "spec": spec})
    read_patch = scale.read_patch

    async def read_slowly(*arguments: Any) -> Any:
        await api.patch(f"{sets}/web", {"metadata": {"labels": {"changed": "meanwhile"}}})
        return await read_patch(*arguments)

    monkeypatch.setattr(scale, "read_patch", read_slowly)
    status, answer = await api.patch(f"{sets}/web/scale", {"spec": {"replicas": 5}})
    assert (status, answer.get("spec")) == (200, {"replicas": 5})
