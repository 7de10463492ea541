"""Server-side apply: who owns what, what goes when it is left out, who is in conflict with whom."""

from typing import Any

import pytest

from faultlab_embedded.store.open import open_registry
from faultlab_embedded.store.registry import Registry, WriteOptions

APPLY = "application/apply-patch+yaml"
SETS = "statefulsets.apps"


@pytest.fixture
def registry() -> Registry:
    return open_registry(None)


def config(data: dict[str, str] | None = None, **labels: str) -> dict[str, Any]:
    obj: dict[str, Any] = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}}
    if labels:
        obj["metadata"]["labels"] = labels
    if data is not None:
        obj["data"] = data
    return obj


def stateful_set(*containers: dict[str, Any], replicas: int | None = None) -> dict[str, Any]:
    spec: dict[str, Any] = {
        "serviceName": "s",
        "selector": {"matchLabels": {"a": "b"}},
        "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": list(containers)}},
    }
    if replicas is not None:
        spec["replicas"] = replicas
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "s"}, "spec": spec}


def apply(registry: Registry, obj: dict[str, Any], manager: str, *, force: bool = False) -> dict[str, Any]:
    kind = registry.catalog.get_by_kind(obj["apiVersion"], obj["kind"])
    return registry.apply_fields(kind.key, obj, WriteOptions(manager=manager), force=force)


def owners(obj: dict[str, Any]) -> dict[str, Any]:
    return {entry["manager"]: entry["fieldsV1"] for entry in obj["metadata"].get("managedFields", [])}


def test_a_field_that_a_default_fills_gets_its_default_back(registry: Registry) -> None:
    apply(registry, stateful_set({"name": "m", "image": "i"}, replicas=3), "one")
    found = apply(registry, stateful_set({"name": "m", "image": "i"}), "one")
    assert found["spec"]["replicas"] == 1


def test_containers_merge_by_name_and_go_alone(registry: Registry) -> None:
    apply(registry, stateful_set({"name": "m", "image": "i", "env": [{"name": "A", "value": "1"}]}), "one")
    apply(registry, stateful_set({"name": "side", "image": "j"}), "two", force=True)
    found = apply(registry, stateful_set({"name": "m", "image": "i2"}), "one")
    containers = {c["name"]: c for c in found["spec"]["template"]["spec"]["containers"]}
    assert set(containers) == {"m", "side"}
    assert containers["m"]["image"] == "i2"
    assert not containers["m"].get("env")


def test_status_is_applied_on_its_own(registry: Registry) -> None:
    apply(registry, stateful_set({"name": "m", "image": "i"}), "one")
    status = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "s"}}
    status["status"] = {"replicas": 2, "readyReplicas": 1}
    registry.apply_fields(SETS, status, WriteOptions(manager="node"), "status")
    del status["status"]["readyReplicas"]
    found = registry.apply_fields(SETS, status, WriteOptions(manager="node"), "status")
    assert found["status"] == {"replicas": 2, "availableReplicas": 0}
    assert found["spec"]["template"]["spec"]["containers"][0]["image"] == "i"
    # Writing status otherwise leaves the spec's owners alone.
    registry.patch(SETS, "default", "s", {"status": {"replicas": 3}}, "status", WriteOptions(manager="other"))
    found = registry.get(SETS, "default", "s")
    assert "f:spec" in owners(found)["one"]
    assert owners(found)["other"] == {"f:status": {"f:replicas": {}}}


def test_owner_references_are_kept_by_uid_and_finalizers_as_a_set(registry: Registry) -> None:
    def owner(uid: str) -> dict[str, str]:
        return {"apiVersion": "v1", "kind": "X", "name": uid, "uid": uid}

    for manager in ("one", "two"):
        obj = config()
        obj["metadata"] |= {"ownerReferences": [owner(manager)], "finalizers": [f"x.dev/{manager}"]}
        found = apply(registry, obj, manager)
    assert [o["uid"] for o in found["metadata"]["ownerReferences"]] == ["one", "two"]
    assert found["metadata"]["finalizers"] == ["x.dev/one", "x.dev/two"]
    found = apply(registry, config(), "one")
    assert [o["uid"] for o in found["metadata"]["ownerReferences"]] == ["two"]
    assert found["metadata"]["finalizers"] == ["x.dev/two"]


@pytest.mark.parametrize(
    ("more", "says"),
    [
        ("colour: red", ".colour: field not declared in schema"),
        ("data: {a: 1}", ".data.a: expected string, got &value.valueUnstructured{Value:1}"),
        ("data: [a]", ".data: expected map, got &{[a]}"),
        (
            "colour: red\nshape: round",
            "errors:\n  .colour: field not declared in schema\n  .shape: field not declared in schema",
        ),
    ],
)
async def test_what_the_schema_does_not_declare_cannot_be_applied(api: Any, more: str, says: str) -> None:
    path = "/api/v1/namespaces/default/configmaps/c?fieldManager=one"
    body = f"apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: c}}\n{more}\n"
    status, answer = await api.call("PATCH", path, body, headers={"Content-Type": APPLY})
    assert status == 500
    assert answer["message"] == f"failed to create typed patch object (/c; /v1, Kind=ConfigMap): {says}"
