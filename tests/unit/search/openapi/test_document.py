"""A document is untrusted input, from which only harmless requests to the service itself are built."""

import pytest

from faultlab_cli.errors import CliError
from faultlab_search.openapi.document import ApiDocument
from faultlab_search.openapi.safety import LeftOut, Reason, find_objection
from faultlab_search.openapi.samples import Sampler

from tests.unit.search.openapi.notes import TEXT, taking


def build_call(operation, **root):
    document = ApiDocument({"openapi": "3.0.0", "paths": {"/pets": {"post": operation}}, **root}, "api.json")
    return Sampler(document, document.operations[0], {}).build_call()


def test_examples_are_used_except_for_ids_names_and_addresses():
    example = {
        "id": 7,
        "name": "Rex",
        "age": 3,
        "color": "red",
        "vet": "a@b.invalid",
        "photo": "http://b.invalid",
    }
    assert build_call({"requestBody": {"content": {"application/json": {"example": example}}}}).json == {
        "name": "{unique}",
        "age": 3,
        "color": "red",
        "vet": "{unique}@faultlab.example",
        "photo": "https://{unique}.invalid",
    }


@pytest.mark.parametrize(
    ("example", "body"),
    [
        (["ann"], ["{unique}"]),
        ({"userid": "ann"}, {"userid": "{unique}"}),
        ({"accountNumber": "A7", "zip_code": "123"}, {"accountNumber": "{unique}", "zip_code": "123"}),
        ({"vet": "3fa85f64-5717-4562-b3fc-2c963f66afa6"}, {"vet": "{uuid}"}),
    ],
)
def test_an_id_under_another_name_is_not_taken_from_an_example(example, body):
    assert build_call({"requestBody": {"content": {"application/json": {"example": example}}}}).json == body


def test_swagger_2_with_a_circular_schema_is_ordinary():
    pet = {"$ref": "#/definitions/Pet"}
    young = {"required": ["young"], "properties": {"young": {"type": "array", "items": pet}}}
    definitions = {"Pet": {"allOf": [young, {"properties": {"name": TEXT}}]}}
    operation = {"parameters": [{"in": "body", "name": "pet", "schema": pet}]}
    call = build_call(operation, definitions=definitions, host="other.invalid", basePath="/v2")
    assert (call.name, call.json) == ("POST /v2/pets", {"name": "{unique}", "young": []})


@pytest.mark.parametrize("url", ["https://other.invalid/v1/", "//other.invalid/{version}", "v1"])
def test_only_the_path_of_a_server_is_used(url):
    assert (
        build_call({}, servers=[{"url": url, "variables": {"version": {"default": "v1"}}}]).name
        == "POST /v1/pets"
    )


@pytest.mark.parametrize(
    "path", ["//a.invalid/", "@a.invalid/", "http://a.invalid/", "/a/%2e%2e/b", "/a\nb", "/a}"]
)
def test_a_path_that_could_lead_elsewhere_is_left_out(path):
    document = ApiDocument({"swagger": "2.0", "paths": {path: {"get": {}}}}, "api.json")
    assert find_objection(document.operations[0], document, allows_writes=True) is Reason.UNSUPPORTED


@pytest.mark.parametrize(
    "reference", ["http://a.invalid/#/text", "a.yaml#/text", "#/loop", "#/none", "#/wide", 7]
)
def test_a_remote_endless_or_broken_reference_leaves_its_operation_out(reference):
    with pytest.raises(LeftOut):
        build_call(
            taking(a={"$ref": reference}),
            text=TEXT,
            loop={"$ref": "#/loop"},
            wide={"allOf": [{"$ref": "#/wide"}] * 50},
        )


@pytest.mark.parametrize(
    "root", [None, {}, {"openapi": "3", "paths": 1}, {"openapi": "3", "paths": {}, "servers": "a"}]
)
def test_anything_else_is_refused_by_name(root):
    with pytest.raises(CliError, match=r"api\.json"):
        ApiDocument(root, "api.json")
