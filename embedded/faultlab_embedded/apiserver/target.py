"""Parses a request's path and query: resource, version, namespace, name, subresource, options."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass

from aiohttp import web

from faultlab_embedded.store.catalog import Catalog, Resource
from faultlab_embedded.store.errors import BadRequest, FieldError, Invalid, NotFound
from faultlab_embedded.store.registry import Selection, WriteOptions
from faultlab_embedded.store.selectors import parse_field_terms

MAX_MANAGER_LENGTH = 128
_OPTIONS_KIND_BY_METHOD = {"POST": "CreateOptions", "PUT": "UpdateOptions", "PATCH": "PatchOptions"}


@dataclass(frozen=True, slots=True)
class Target:
    """A parsed request path. `rest` follows the subresource: a proxy's path, with its leading slash."""

    resource: Resource
    version: str
    namespace: str | None
    name: str | None = None
    subresource: str | None = None
    rest: str = ""


def parse_target(catalog: Catalog, group: str, version: str, tail: str) -> Target:
    """Returns the resource, namespace, name and subresource that `/api/v1/TAIL` or `/apis/GROUP/VERSION/TAIL`
    addresses. Raises NotFound if nothing is served there.
    """
    parts = tail.split("/")
    namespace = None
    if parts[0] == "namespaces" and len(parts) > 2 and parts[2] not in ("status", "finalize", ""):
        namespace = parts[1]
        parts = parts[2:]
    resource = catalog.get_by_path(group, version, parts[0])
    if namespace is not None and not resource.namespaced:
        raise NotFound.for_unknown_path()
    name = parts[1] if len(parts) > 1 and parts[1] else None
    if name and resource.namespaced and namespace is None:
        raise NotFound.for_unknown_path()
    subresource = parts[2] if len(parts) > 2 and parts[2] else None
    rest = "/" + "/".join(parts[3:]) if len(parts) > 3 else ""
    return Target(resource, version, namespace, name, subresource, rest)


def parse_flag(query: Mapping[str, str], name: str) -> bool:
    """Parses a boolean query parameter. As in Kubernetes, any value but `false` and `0` is true."""
    return query.get(name, "false").lower() not in ("false", "0")


def parse_integer(query: Mapping[str, str], name: str, *, minimum: int | None = None) -> int | None:
    """Parses an integer query parameter; None if absent.

    Raises BadRequest if it is malformed or too small.
    """
    text = query.get(name, "")
    if not text:
        return None
    try:
        value = int(text)
    except ValueError:
        raise BadRequest(f"strconv.ParseInt: parsing {json.dumps(text)}: invalid syntax") from None
    if minimum is not None and value < minimum:
        raise BadRequest(f"invalid {name}: {value} is less than {minimum}")
    return value


def parse_resource_version(query: Mapping[str, str]) -> int | None:
    """Parses resourceVersion; None if absent. Raises ValueError with kube-apiserver's message."""
    text = query.get("resourceVersion", "")
    if text and not re.fullmatch(r"[0-9]+", text):
        quoted = json.dumps(text)
        raise ValueError(
            f"resourceVersion: Invalid value: {quoted}: strconv.ParseUint: parsing {quoted}: invalid syntax"
        )
    return int(text) if text else None


def parse_selection(target: Target, query: Mapping[str, str]) -> Selection:
    """Parses the namespace and selectors of a list or watch. Raises BadRequest for an unselectable field."""
    fields = query.get("fieldSelector") or None
    if target.name is not None:
        fields = f"metadata.name={target.name}"
    if fields:
        for path, _, _ in parse_field_terms(fields):
            if path not in ("metadata.name", "metadata.namespace") and path not in target.resource.selectable:
                raise BadRequest(_describe_unknown_field(target.resource, path))
    return Selection.parse(target.namespace, query.get("labelSelector"), fields)


def _describe_unknown_field(resource: Resource, path: str) -> str:
    """Returns Kubernetes' error message for a field selector that the resource does not support."""
    if resource.selectable or resource.custom:
        return f"field label not supported: {path}"
    return f'"{path}" is not a known field selector: only "metadata.name", "metadata.namespace"'


def parse_write_options(request: web.Request) -> WriteOptions:
    """Reads write options from dryRun, fieldManager and fieldValidation.

    The manager defaults to the User-Agent's product name. Raises Invalid for a bad value.
    """
    query = request.query
    dry_run = query.getall("dryRun", [])
    kind = _OPTIONS_KIND_BY_METHOD.get(request.method, "DeleteOptions")
    if any(value != "All" for value in dry_run):
        error = FieldError.not_supported("dryRun", dry_run, ["All"])
        raise Invalid.of(kind, "meta.k8s.io", "", [error])
    validation = query.get("fieldValidation") or "Warn"
    if validation not in ("Strict", "Warn", "Ignore"):
        error = FieldError.not_supported("fieldValidation", validation, ["", "Ignore", "Strict", "Warn"])
        raise Invalid.of(kind, "meta.k8s.io", "", [error])
    if len(query.get("fieldManager", "")) > MAX_MANAGER_LENGTH:
        error = FieldError.too_long("fieldManager", MAX_MANAGER_LENGTH)
        raise Invalid.of(kind, "meta.k8s.io", "", [error])
    manager = (
        query.get("fieldManager") or request.headers.get("User-Agent", "").partition("/")[0] or "unknown"
    )
    return WriteOptions(
        manager=manager[:MAX_MANAGER_LENGTH],
        dry_run=bool(dry_run),
        strict=validation == "Strict",
        warnings=[] if validation == "Warn" else None,
    )
