"""Custom resources: what a schema lets in, fills in and drops, and what CEL rules say."""

from typing import Any

import pytest

from faultlab_embedded.schema import cel
from faultlab_embedded.schema.celexpressions import evaluate
from faultlab_embedded.schema.celreads import select_fields_read_by
from faultlab_embedded.store.errors import ApiError, Forbidden, Invalid, NotFound
from faultlab_embedded.store.open import open_registry
from faultlab_embedded.store.registry import Registry, WriteOptions

THINGS = "things.example.dev"
CRDS = "customresourcedefinitions.apiextensions.k8s.io"


def crd(spec_schema: dict[str, Any], **version: Any) -> dict[str, Any]:
    schema = {
        "type": "object",
        "properties": {
            "spec": spec_schema,
            "status": {"type": "object", "properties": {"n": {"type": "integer"}}},
        },
    }
    return {
        "metadata": {"name": THINGS},
        "spec": {
            "group": "example.dev",
            "scope": "Namespaced",
            "names": {"plural": "things", "kind": "Thing", "shortNames": ["th"]},
            "versions": [
                {
                    "name": "v1",
                    "served": True,
                    "storage": True,
                    "subresources": {"status": {}},
                    "schema": {"openAPIV3Schema": schema},
                    **version,
                }
            ],
        },
    }


def with_schema(**properties: Any) -> Registry:
    return with_spec({"type": "object", "properties": properties})


def with_spec(spec: dict[str, Any]) -> Registry:
    registry = open_registry(None)
    registry.create(CRDS, crd(spec))
    return registry


def make(registry: Registry, spec: Any, name: str = "t", **write: Any) -> dict[str, Any]:
    obj = {"apiVersion": "example.dev/v1", "kind": "Thing", "metadata": {"name": name}, "spec": spec}
    return registry.create(THINGS, obj, WriteOptions(**write))


def refusal(registry: Registry, spec: Any) -> str:
    with pytest.raises(Invalid) as refused:
        make(registry, spec)
    return refused.value.message


def test_a_crd_serves_its_resource_from_the_moment_it_is_there() -> None:
    registry = with_schema()
    found = registry.get(CRDS, None, THINGS)
    conditions = {c["type"]: c["status"] for c in found["status"]["conditions"]}
    assert conditions == {"NamesAccepted": "True", "Established": "True"}
    assert found["status"]["acceptedNames"]["listKind"] == "ThingList"
    assert found["status"]["storedVersions"] == ["v1"]
    make(registry, {})


def test_deleting_a_crd_takes_its_objects_and_waits_for_their_finalizers() -> None:
    registry = with_schema()
    make(registry, {}, "plain")
    obj = make(registry, {}, "held")
    obj["metadata"]["finalizers"] = ["x.dev/hold"]
    registry.update(THINGS, obj)
    assert registry.delete(CRDS, None, THINGS) is not None
    assert [resource["metadata"]["name"] for resource in registry.list(THINGS)] == ["held"]
    with pytest.raises(Forbidden, match="create not allowed while custom resource definition is terminating"):
        make(registry, {}, "late")
    registry.patch(THINGS, "default", "held", {"metadata": {"finalizers": None}})
    with pytest.raises(NotFound):
        registry.list(THINGS)


def test_rules_are_not_asked_of_what_has_the_wrong_shape() -> None:
    spec = {
        "type": "object",
        "required": ["n"],
        "properties": {"n": {"type": "integer", "minimum": 5}},
        "x-kubernetes-validations": [rule("self.n > 7", "n is too small")],
    }
    registry = with_spec(spec)
    refused = refusal(registry, {})
    assert "spec.n: Required value" in refused
    assert "some validation rules were not checked because the object was invalid" in refused
    both = refusal(registry, {"n": 1})
    assert "should be greater than or equal to 5" in both
    assert "n is too small" in both


@pytest.mark.parametrize(
    ("schema", "value", "says"),
    [
        ({"type": "integer"}, "x", 'spec.f in body must be of type integer: "string"'),
        ({"type": "string"}, 3, 'spec.f in body must be of type string: "integer"'),
        ({"type": "boolean"}, "true", 'must be of type boolean: "string"'),
        ({"type": "array", "items": {"type": "string"}}, {}, 'must be of type array: "object"'),
        (
            {"type": "array", "items": {"type": "integer"}},
            [None],
            'spec.f[0] in body must be of type integer: "null"',
        ),
        ({"type": "integer"}, 1.5, 'must be of type integer: "number"'),
        ({"type": "integer", "minimum": 1}, 0, "spec.f in body should be greater than or equal to 1"),
        ({"type": "integer", "maximum": 5}, 6, "should be less than or equal to 5"),
        ({"type": "number", "minimum": 0, "exclusiveMinimum": True}, 0, "should be greater than 0"),
        ({"type": "integer", "multipleOf": 2}, 3, "should be a multiple of 2"),
        ({"type": "string", "enum": ["a", "b"]}, "c", 'Unsupported value: "c": supported values: "a", "b"'),
        ({"type": "string", "pattern": "^a+$"}, "ab", "spec.f in body should match '^a+$'"),
        ({"type": "string", "maxLength": 2}, "abc", "spec.f: Too long: may not be more than 2 bytes"),
        ({"type": "string", "minLength": 1}, "", "should be at least 1 chars long"),
        ({"type": "string", "format": "date-time"}, "yesterday", "must be of type date-time"),
        ({"type": "array", "maxItems": 1, "items": {"type": "integer"}}, [1, 2], "must have at most 1 item"),
        ({"type": "array", "minItems": 1, "items": {"type": "integer"}}, [], "should have at least 1 items"),
        (
            {"type": "array", "x-kubernetes-list-type": "set", "items": {"type": "string"}},
            ["a", "a"],
            'spec.f[1]: Duplicate value: "a"',
        ),
        (
            {
                "type": "array",
                "x-kubernetes-list-type": "map",
                "x-kubernetes-list-map-keys": ["k"],
                "items": {"type": "object", "properties": {"k": {"type": "string"}}},
            },
            [{"k": "a"}, {"k": "a"}],
            'spec.f[1]: Duplicate value: {"k":"a"}',
        ),
        (
            {"type": "object", "required": ["x"], "properties": {"x": {"type": "string"}}},
            {},
            "spec.f.x: Required value",
        ),
        ({"x-kubernetes-int-or-string": True}, 1.5, "must be of type integer,string"),
        (
            {"type": "object", "maxProperties": 1, "additionalProperties": {"type": "string"}},
            {"a": "", "b": ""},
            "at most 1",
        ),
        (
            {"type": "integer", "oneOf": [{"minimum": 5}, {"maximum": 9}]},
            7,
            "one and only one schema (oneOf)",
        ),
        ({"type": "integer", "anyOf": [{"minimum": 9}, {"maximum": 5}]}, 7, "at least one schema (anyOf)"),
        ({"type": "integer", "not": {"minimum": 5}}, 7, "must not validate the schema (not)"),
    ],
)
def test_a_value_that_the_schema_forbids_is_refused_in_kubernetes_words(
    schema: Any, value: Any, says: str
) -> None:
    assert says in refusal(with_schema(f=schema), {"f": value})


@pytest.mark.parametrize(
    ("schema", "value"),
    [
        ({"type": "number"}, 3),
        ({"x-kubernetes-int-or-string": True}, "25%"),
        ({"x-kubernetes-int-or-string": True}, 3),
        ({"type": "string", "nullable": True}, None),
        ({"type": "string", "format": "date-time"}, "2026-01-01T00:00:00.123456Z"),
        ({"type": "string", "maxLength": 2}, "éé"),
    ],
)
def test_a_value_that_the_schema_allows_is_taken(schema: Any, value: Any) -> None:
    assert make(with_schema(f=schema), {"f": value})["spec"] == {"f": value}


def test_every_error_is_reported_at_once_with_its_cause() -> None:
    registry = with_schema(a={"type": "integer", "minimum": 1}, b={"type": "string", "enum": ["x"]})
    with pytest.raises(Invalid) as refused:
        make(registry, {"a": 0, "b": "y"})
    status = refused.value.to_status()
    assert status["code"] == 422
    assert status["message"].startswith('Thing.example.dev "t" is invalid: [spec.a: ')
    causes = status["details"]["causes"]
    assert [(c["field"], c["reason"]) for c in causes] == [
        ("spec.a", "FieldValueInvalid"),
        ("spec.b", "FieldValueNotSupported"),
    ]


# CEL


def rule(text: str, message: str = "no", **more: str) -> dict[str, Any]:
    return {"rule": text, "message": message, **more}


def test_a_rule_that_cannot_be_evaluated_refuses() -> None:
    registry = with_spec(
        {
            "type": "object",
            "properties": {"a": {"type": "string"}},
            "x-kubernetes-validations": [rule("int(self.a) > 1")],
        }
    )
    assert "evaluating rule: no" in refusal(registry, {"a": "x"})


def test_a_rule_that_has_passed_is_evaluated_again_for_any_other_input(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    evaluated = []

    def counted(text: str, activation: dict[str, Any]) -> Any:
        evaluated.append(text)
        return evaluate(text, activation)

    monkeypatch.setattr(cel, "evaluate", counted)
    monkeypatch.setattr(cel, "MAX_CACHED_INPUTS", 2)
    checks = [rule("type(self) == int"), rule("self >= oldSelf")]
    rules = cel.CelRules({"properties": {"n": {"x-kubernetes-validations": checks}}})

    assert rules.check({"n": 1}) == rules.check({"n": 1}) == []
    assert len(evaluated) == 1
    for equal_in_python in (1.0, True, 1.0):
        assert rules.check({"n": equal_in_python})
    assert not rules.check({"n": 2}, old={"n": 1})
    assert rules.check({"n": 2}, old={"n": 3})

    evaluated.clear()
    assert not rules.check({"n": 1})
    assert evaluated, "it remembers only so many inputs"


@pytest.mark.parametrize(
    ("text", "part"),
    [
        ("has(self.a)", {"a": {}}),
        ("has(oldSelf.a.b) && self.a.c == 2", {"a": {"b": {}, "c": 2}}),
        ("has(self.a.b) && size(self.a.b) == 1", {"a": {"b": {"x": 1}}}),
        ("self.a.b.x == 1 && self.a.b.all(key, key != '')", {"a": {"b": {"x": 1}}}),
        ("self.a.b['x'] == 1 && has(self.a.b.y)", {"a": {"b": {"x": 1}}}),
        ("has(self.a['b'].x)", {"a": {"b": {"x": 1}, "c": 2}}),
        ("self.d__dash__e == 3", {"d-e": 3}),
        ("self.f__g == 4", {"f__g": 4}),
        ("has(self.a) && self == oldSelf", {"a": {"b": {"x": 1}, "c": 2}, "d-e": 3, "f__g": 4}),
    ],
)
def test_a_rule_is_given_what_it_reads(text: str, part: dict[str, Any]) -> None:
    assert select_fields_read_by(text, {"a": {"b": {"x": 1}, "c": 2}, "d-e": 3, "f__g": 4}) == part


def test_a_message_can_name_a_field_that_its_rule_does_not_read() -> None:
    check = {"rule": "self.n > 0", "messageExpression": "self.name + ' is empty'"}
    (error,) = cel.CelRules({"x-kubernetes-validations": [check]}).check({"n": 0, "name": "the box"})
    assert "the box is empty" in error.text


def test_an_old_object_need_not_mend_what_a_new_rule_forbids() -> None:
    registry = with_schema(a={"type": "integer"}, b={"type": "integer"})
    make(registry, {"a": 1, "b": 1})
    stricter = crd({"type": "object", "properties": {
        "a": {"type": "integer", "x-kubernetes-validations": [rule("self > 5", "a is too small")]},
        "b": {"type": "integer"},
    }})  # fmt: skip
    registry.update(CRDS, stricter)
    registry.patch(THINGS, "default", "t", {"spec": {"b": 2}})
    with pytest.raises(Invalid, match="a is too small"):
        registry.patch(THINGS, "default", "t", {"spec": {"a": 2}})


# CRDs that are refused


@pytest.mark.parametrize(
    ("change", "says"),
    [
        ({"metadata": {"name": "wrong.example.dev"}}, 'must be spec.names.plural+"."+spec.group'),
        ({"spec": {"scope": "Galaxy"}}, 'supported values: "Cluster", "Namespaced"'),
        ({"spec": {"versions": []}}, "must have at least one version"),
        ({"spec": {"names": {"kind": ""}}}, "spec.names.kind: Required value"),
    ],
)
def test_a_crd_that_cannot_be_served_is_refused(change: Any, says: str) -> None:
    from faultlab_kube.merge_patch import apply_merge_patch

    with pytest.raises(ApiError, match=says.replace("+", r"\+").replace(".", r"\.")):
        open_registry(None).create(CRDS, apply_merge_patch(crd({"type": "object"}), change))


@pytest.mark.parametrize(
    ("schema", "says"),
    [
        ({"type": "object", "properties": {"a": {}}}, r"properties\[a\].type: Required value"),
        ({"type": "object", "$ref": "#/x"}, "ref is not supported in a structural schema"),
        ({"type": "integer", "minimum": 0, "exclusiveMinimum": 0}, "exclusiveMinimum"),
        ({"type": "string", "pattern": "("}, "valid regular expression"),
        ({"type": "object", "x-kubernetes-validations": [rule("self.a ===")]}, "compilation failed"),
        ({"type": "array"}, "items: Required value"),
    ],
)
def test_a_schema_that_cannot_be_checked_against_is_refused(schema: Any, says: str) -> None:
    with pytest.raises(ApiError, match=says):
        with_spec(schema)


# Versions, tables


async def test_two_versions_are_one_object(api: Any) -> None:
    definition = crd({"type": "object", "properties": {"a": {"type": "integer"}}})
    first = definition["spec"]["versions"][0]
    definition["spec"]["versions"] = [{**first, "name": "v1alpha1", "storage": False}, first]
    api.registry.create(CRDS, definition)
    old = "/apis/example.dev/v1alpha1/namespaces/default/things"
    body = {
        "apiVersion": "example.dev/v1alpha1",
        "kind": "Thing",
        "metadata": {"name": "t"},
        "spec": {"a": 1},
    }
    assert (await api.ok("POST", old, body))["apiVersion"] == "example.dev/v1alpha1"
    new = await api.ok("GET", old.replace("v1alpha1", "v1") + "/t")
    assert new["apiVersion"] == "example.dev/v1"
    assert (await api.ok("GET", old))["items"][0]["apiVersion"] == "example.dev/v1alpha1"
    group = await api.ok("GET", "/apis/example.dev")
    assert group["preferredVersion"]["version"] == "v1"


async def test_a_patch_of_a_status_is_held_to_its_object_by_a_test_alone(api: Any) -> None:
    """Kubernetes restores a merge patch's uid before anything checks it."""
    api.registry.create(CRDS, crd({"type": "object"}))
    mine = make(api.registry, {})["metadata"]["uid"]
    path = "/apis/example.dev/v1/namespaces/default/things/t"
    status, answer = await api.patch(f"{path}/status", {"metadata": {"uid": "other"}, "status": {"n": 1}})
    assert (status, answer["metadata"]["uid"], answer["status"]) == (200, mine, {"n": 1})

    def only_for(uid: str) -> list[dict[str, Any]]:
        change = {"op": "replace", "path": "/status", "value": {"n": 2}}
        return [{"op": "test", "path": "/metadata/uid", "value": uid}, change]

    status, answer = await api.patch(f"{path}/status", only_for("other"), "json-patch+json")
    assert (status, answer["reason"]) == (422, "Invalid")
    status, answer = await api.patch(f"{path}/status", only_for(mine), "json-patch+json")
    assert (status, answer["status"]) == (200, {"n": 2})
    status, answer = await api.patch(path, {"metadata": {"uid": "other"}})
    assert (status, answer["details"]["causes"][0]["field"]) == (422, "metadata.uid")


def test_a_crd_is_served_again_after_a_restart(tmp_path: Any) -> None:
    first = open_registry(tmp_path / "objects.db")
    first.create(CRDS, crd({"type": "object", "properties": {"a": {"type": "integer", "default": 1}}}))
    make(first, {})
    first.close()
    second = open_registry(tmp_path / "objects.db")
    assert second.get(THINGS, "default", "t")["spec"] == {"a": 1}
    make(second, {}, "later")
    second.close()
