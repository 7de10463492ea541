"""Sample values satisfy their schemas, and the trial and the load send them as the same bytes."""

import json
from unittest.mock import Mock

import httpx
import jsonschema
import pytest
import requests

from faultlab.load.api_calls import Call, Client
from faultlab_kube import parsing
from faultlab_search.openapi.document import ApiDocument
from faultlab_search.openapi.safety import LeftOut, Reason
from faultlab_search.openapi.service import Service

from tests.unit.search.openapi.notes import taking
from tests.unit.search.openapi.test_document import build_call

NUMBERS = {"type": "array", "items": {"type": "integer"}}


def send(call):
    """Returns the target, the type and the body that httpx and requests agree on."""
    request = Mock(return_value=httpx.Response(204))
    Client(request, [], {}).send(call)
    (method, path), options = request.call_args
    with httpx.Client(base_url="http://api.invalid", transport=httpx.MockTransport(request)) as client:
        Service(client, {}).request(method, path, **options)
    (trial,) = request.call_args.args
    del options["name"]
    load = requests.Request(method, f"http://api.invalid{path}", **options).prepare()
    sent = (load.path_url, load.headers.get("Content-Type"), load.body or b"")
    assert (trial.url.raw_path.decode(), trial.headers.get("Content-Type"), trial.content) == sent
    return sent


@pytest.mark.parametrize(
    ("name", "schema"),
    [
        ("price", {"type": "string", "format": "decimal", "pattern": r"^-?\d{0,8}(?:\.\d{0,2})?$"}),
        ("share", {"type": "number", "exclusiveMinimum": 0, "exclusiveMaximum": 1}),
        ("debt", {"type": "integer", "exclusiveMaximum": -3}),
        ("size", {"type": "integer", "minimum": 11, "multipleOf": 5, "example": 2}),
        ("point", NUMBERS | {"minItems": 3}),
        ("title", {"type": "string", "maxLength": 10}),
        ("name", {"type": "string", "pattern": "^[A-Z][a-z]+$"}),
        ("currency", {"type": "string", "pattern": "^[A-Z]{3}$", "example": "euro"}),
        ("color", {"type": "string", "enum": ["red", "blue"], "example": "green"}),
        ("sku", {"type": "string", "maxLength": 8}),
        ("email", {"type": "string", "maxLength": 20}),
    ],
)
def test_a_sample_satisfies_its_schema(name, schema):
    _, _, body = send(build_call(taking(**{name: schema})))
    jsonschema.Draft202012Validator(schema).validate(json.loads(body)[name])


def test_before_openapi_3_1_an_exclusive_bound_is_a_flag():
    schema = {"type": "integer", "minimum": 1, "exclusiveMinimum": True, "exclusiveMaximum": False}
    assert build_call(taking(size=schema)).json == {"size": 2}


def test_a_short_name_is_new_in_each_request():
    call = build_call(taking(title={"type": "string", "maxLength": 8}))
    assert send(call) != send(call)


@pytest.mark.parametrize("schema", [{"maxLength": 2}, {"minLength": 400, "pattern": r"^(\w+x*)+!$"}])
def test_a_field_without_a_valid_sample_is_omitted_or_leaves_its_operation_out(schema):
    operation = taking(title=schema)
    with pytest.raises(LeftOut) as raised:
        build_call(operation)
    assert raised.value.reason is Reason.NO_SAMPLE
    operation["requestBody"]["content"]["application/json"]["schema"]["required"] = []
    assert build_call(operation).json == {}


def test_a_parent_is_created_without_children_whose_ids_are_unknown():
    assert build_call(taking(toy_ids=NUMBERS)).json == {"toy_ids": []}


@pytest.mark.parametrize(
    ("parameter", "query"),
    [
        ({"schema": {"type": "boolean"}}, "page=false"),
        ({"schema": {"example": {"size": 1}}}, "size=1"),
        ({"schema": {"example": {"size": 1}}, "style": "deepObject"}, "page%5Bsize%5D=1"),
        ({"schema": NUMBERS | {"minItems": 2}}, "page=1&page=1"),
    ],
)
def test_a_query_has_the_style_of_its_parameter(parameter, query):
    call = build_call({"parameters": [{"name": "page", "in": "query", "required": True, **parameter}]})
    assert send(call)[0] == f"/pets?{query}"


@pytest.mark.parametrize(
    ("declared", "sent", "body"),
    [
        (["application/ld+json"], "application/ld+json", b'{"done": false}'),
        (["application/json-patch+json", "application/json"], "application/json", b'{"done": false}'),
        (["*/*"], "application/json", b'{"done": false}'),
        (["application/x-www-form-urlencoded"], "application/x-www-form-urlencoded", b"done=false"),
    ],
)
def test_a_body_has_its_declared_type(declared, sent, body):
    content = {media_type: {"example": {"done": False}} for media_type in declared}
    assert send(build_call({"requestBody": {"content": content}}))[1:] == (sent, body)


def test_an_edited_call_may_have_text_as_its_query_and_its_body():
    assert send(Call("POST /pets", params="a=1", data="<pet/>")) == ("/pets?a=1", None, b"<pet/>")


def test_the_nearest_server_counts_and_a_bound_may_exceed_64_bits():
    create = taking(price={"type": "number", "maximum": 2**96})
    pets = {"servers": [{"url": "/v2"}], "post": create, "get": {"servers": [{"url": "/v3"}]}}
    text = json.dumps({"openapi": "3.1.0", "servers": [{"url": "/v1"}], "paths": {"/pets": pets}})
    document = ApiDocument(parsing.parse_value(text, "api.json"), "api.json")
    assert [operation.name for operation in document.operations] == ["GET /v3/pets", "POST /v2/pets"]
