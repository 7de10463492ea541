"""OpenAPI v3 documents, used by `kubectl apply` and `kubectl explain`."""

import hashlib
import re
from typing import Any

import msgspec
from aiohttp import web

from faultlab_embedded.apiserver.formats import Object, reply, reply_object
from faultlab_embedded.apiserver.patching import (
    APPLY_PATCH,
    JSON_PATCH,
    MERGE_PATCH,
    STRATEGIC_MERGE_PATCH,
)
from faultlab_embedded.schema.builtin import META, REFERENCE, get_definition_name, load_definitions
from faultlab_embedded.store.catalog import Catalog, Resource
from faultlab_embedded.store.errors import NotAcceptable, NotFound

_COMMON_PATCH_TYPES = (APPLY_PATCH, JSON_PATCH, MERGE_PATCH)
V2_PROTOBUF = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
_V2_ACCEPT_PATTERN = re.compile(r"proto-openapi\.spec\.v2[.@]v1\.0\+protobuf")
"""Matches the Accept header for OpenAPI v2. Clients write an @, which is not valid in a media type."""


class OpenApi:
    """Handlers of /openapi/v3 and below. Each document is built when it is first requested."""

    def __init__(self, catalog: Catalog, git_version: str) -> None:
        self._catalog = catalog
        self._git_version = git_version
        self._documents: dict[str, bytes] = {}
        self._revision = -1

    def routes(self) -> list[web.AbstractRouteDef]:
        """Returns the routes of /openapi/v3, the documents below it, and /openapi/v2."""
        return [
            web.get("/openapi/v3", self.serve_v3_index),
            web.get("/openapi/v3/{path:.+}", self.serve_v3_document),
            web.get("/openapi/v2", self.serve_v2),
        ]

    async def serve_v3_index(self, _: web.Request) -> web.Response:
        """Answers /openapi/v3 with the URL of each group version's document."""
        self._refresh()
        tag = hashlib.sha256(str(self._revision).encode()).hexdigest()[:16].upper()
        paths = {
            path: {"serverRelativeURL": f"/openapi/v3/{path}?hash={tag}"}
            for path in sorted(self._group_by_path())
        }
        return reply_object({"paths": paths})

    async def serve_v3_document(self, request: web.Request) -> web.Response:
        """Answers with one group version's cached document. Raises NotFound for an unknown path."""
        self._refresh()
        path = request.match_info["path"]
        if path not in self._documents:
            resources = self._group_by_path().get(path)
            if resources is None:
                raise NotFound.for_unknown_path()
            self._documents[path] = msgspec.json.encode(_build_document(path, resources, self._git_version))
        return reply(self._documents[path])

    async def serve_v2(self, request: web.Request) -> web.Response:
        """Serves an empty OpenAPI v2 document.

        kubectl looks in version 2 for the schema of a `kind: List`. Finding none, it leaves validation of the
        items to the server, which checks them anyway.
        """
        if not _V2_ACCEPT_PATTERN.search(request.headers.get("Accept", "")):
            raise NotAcceptable("this server has OpenAPI v3 only (/openapi/v3): use kubectl 1.27 or later")
        info = _encode_field(1, b"Kubernetes") + _encode_field(2, self._git_version.encode())
        document = _encode_field(1, b"2.0") + _encode_field(2, info) + _encode_field(8, b"")
        return web.Response(body=document, content_type=V2_PROTOBUF)

    def _refresh(self) -> None:
        """Drops the cached documents if the catalog has changed."""
        if self._revision != self._catalog.revision:
            self._documents.clear()
            self._revision = self._catalog.revision

    def _group_by_path(self) -> dict[str, list[tuple[Resource, str]]]:
        """Returns the (resource, version) pairs by group version path, such as `apis/apps/v1`."""
        by_path: dict[str, list[tuple[Resource, str]]] = {}
        for resource in self._catalog:
            for version in resource.versions:
                path = f"apis/{resource.group}/{version}" if resource.group else f"api/{version}"
                by_path.setdefault(path, []).append((resource, version))
        return by_path


def _encode_field(number: int, content: bytes) -> bytes:
    """Encodes a length-delimited protobuf field (a string or message) of under 128 bytes."""
    assert len(content) < 128, "longer ones need more than a byte for their length"
    return bytes((number << 3 | 2, len(content))) + content


def _build_document(path: str, resources: list[tuple[Resource, str]], git_version: str) -> Object:
    """Returns the OpenAPI v3 document with the paths and schemas of one group version's resources."""
    all_definitions = load_definitions()
    schemas: dict[str, Any] = {}
    paths: dict[str, Any] = {}
    for resource, version in resources:
        name = _get_schema_name(resource, version)
        if resource.custom:
            _include(f"{META}.ObjectMeta", all_definitions, schemas)
            schemas[name] = _build_custom_schema(resource, version)
        else:
            _include(name, all_definitions, schemas)
            if name in schemas:
                schemas[name]["x-kubernetes-group-version-kind"] = [
                    _build_group_version_kind(resource, version)
                ]
        paths |= _build_paths(f"/{path}", resource, version, name)
    _include(f"{META}.Status", all_definitions, schemas)
    _include(f"{META}.DeleteOptions", all_definitions, schemas)
    return {
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": git_version},
        "paths": paths,
        "components": {"schemas": schemas},
    }


def _get_schema_name(resource: Resource, version: str) -> str:
    """Returns the key of the resource's schema, such as "com.example.v1.Widget" for a custom kind."""
    if resource.custom:
        return f"{'.'.join(reversed(resource.group.split('.')))}.{version}.{resource.kind}"
    return get_definition_name(resource.group, version, resource.kind)


def _build_group_version_kind(resource: Resource, version: str) -> dict[str, str]:
    return {"group": resource.group, "kind": resource.kind, "version": version}


def _include(name: str, all_definitions: dict[str, Any], schemas: dict[str, Any]) -> None:
    """Adds a definition, and every definition that it refers to, to `schemas`."""
    if name in schemas or name not in all_definitions:
        return
    schemas[name] = _to_published_schema(all_definitions[name])
    for referred in _find_references(all_definitions[name]):
        _include(referred, all_definitions, schemas)


def _to_published_schema(schema: Any) -> Any:
    """Converts a definition to the form that kube-apiserver publishes.

    A `$ref` with sibling keys is wrapped in `allOf`, and int-or-string becomes a `oneOf`.
    """
    if isinstance(schema, list):
        return [_to_published_schema(element) for element in schema]
    if not isinstance(schema, dict):
        return schema
    if isinstance(schema.get("$ref"), str):
        rest = {key: value for key, value in schema.items() if key != "$ref"}
        return {**rest, "allOf": [{"$ref": schema["$ref"]}]} if rest else schema
    result = {key: _to_published_schema(value) for key, value in schema.items()}
    if result.pop("x-kubernetes-int-or-string", None) is True:
        result["oneOf"] = [{"type": "integer"}, {"type": "string"}]
        if result.get("format") == "quantity":
            del result["format"]
    return result


def _find_references(schema: Any) -> list[str]:
    """Returns the names of the definitions that a schema refers to directly."""
    names: list[str] = []
    if isinstance(schema, list):
        for element in schema:
            names += _find_references(element)
        return names
    if not isinstance(schema, dict):
        return []
    for value in schema.values():
        names += _find_references(value)
    if isinstance(schema.get("$ref"), str):
        names.append(schema["$ref"].removeprefix(REFERENCE))
    return names


def _build_custom_schema(resource: Resource, version: str) -> Object:
    """Returns a custom resource's published schema, with apiVersion, kind and metadata added."""
    published = resource.strategy(version).get_published_schema()
    properties = dict(published.get("properties") or {})
    properties["apiVersion"] = {
        "type": "string",
        "description": "The group and version of the object's schema.",
    }
    properties["kind"] = {"type": "string", "description": "The kind of the object."}
    properties["metadata"] = {
        "description": "Standard object's metadata.",
        "allOf": [{"$ref": f"{REFERENCE}{META}.ObjectMeta"}],
    }
    return {
        **published,
        "properties": properties,
        "x-kubernetes-group-version-kind": [_build_group_version_kind(resource, version)],
    }


def _build_paths(prefix: str, resource: Resource, version: str, schema: str) -> Object:
    """Builds a resource's OpenAPI paths. kubectl looks for the patch operation's kind and fieldValidation."""
    base = f"{prefix}/namespaces/{{namespace}}" if resource.namespaced else prefix
    gvk = _build_group_version_kind(resource, version)
    path_parameters = ["namespace"] if resource.namespaced else []
    body = {"$ref": f"{REFERENCE}{schema}"}
    collection: Object = {
        "get": _build_operation(
            "list", gvk, body, ["labelSelector", "fieldSelector", "limit", "continue", "watch"]
        ),
        "post": _build_operation(
            "post", gvk, body, ["dryRun", "fieldManager", "fieldValidation"], has_body=True
        ),
        "delete": _build_operation(
            "deletecollection", gvk, body, ["labelSelector", "fieldSelector", "dryRun"]
        ),
        "parameters": [_build_parameter(name, "path") for name in path_parameters],
    }
    single: Object = {
        "get": _build_operation("get", gvk, body, []),
        "put": _build_operation(
            "put", gvk, body, ["dryRun", "fieldManager", "fieldValidation"], has_body=True
        ),
        "patch": _build_patch_operation(gvk, body, custom=resource.custom),
        "delete": _build_operation(
            "delete", gvk, body, ["dryRun", "gracePeriodSeconds", "propagationPolicy"]
        ),
        "parameters": [_build_parameter(name, "path") for name in ("name", *path_parameters)],
    }
    paths: Object = {f"{base}/{resource.plural}": collection, f"{base}/{resource.plural}/{{name}}": single}
    if resource.has_status:
        status = {key: single[key] for key in ("get", "put", "patch", "parameters")}
        paths[f"{base}/{resource.plural}/{{name}}/status"] = status
    return paths


def _build_operation(
    action: str, gvk: Object, body: Object, queries: list[str], *, has_body: bool = False
) -> Object:
    """Returns an OpenAPI operation. `body` is the response's schema, and with `has_body` the request's."""
    operation: Object = {
        "parameters": [_build_parameter(name, "query") for name in queries],
        "responses": {"200": {"description": "OK", "content": {"application/json": {"schema": body}}}},
        "x-kubernetes-action": action,
        "x-kubernetes-group-version-kind": gvk,
    }
    if has_body:
        operation["requestBody"] = {"content": {"*/*": {"schema": body}}, "required": True}
    return operation


def _build_patch_operation(gvk: Object, body: Object, *, custom: bool) -> Object:
    """Builds the patch operation.

    Custom resources must not offer strategic merge patches, since kubectl sends one whenever it is offered.
    """
    operation = _build_operation("patch", gvk, body, ["dryRun", "fieldManager", "fieldValidation", "force"])
    types = _COMMON_PATCH_TYPES if custom else (*_COMMON_PATCH_TYPES, STRATEGIC_MERGE_PATCH)
    patch = {"schema": {"type": "object"}}
    operation["requestBody"] = {"content": dict.fromkeys(types, patch), "required": True}
    return operation


def _build_parameter(name: str, location: str) -> Object:
    """Returns the OpenAPI definition of a query or path parameter. Path parameters are required."""
    kind = {"limit": "integer", "gracePeriodSeconds": "integer", "watch": "boolean", "force": "boolean"}
    parameter: Object = {"name": name, "in": location, "schema": {"type": kind.get(name, "string")}}
    return {**parameter, "required": True} if location == "path" else parameter
