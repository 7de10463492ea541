"""The scale subresource: one small object through which replicas are read and set."""

from typing import Any

from aiohttp import web

from faultlab_embedded.apiserver.formats import Object, negotiate_format, read_body, reply_object
from faultlab_embedded.apiserver.patching import read_patch
from faultlab_embedded.apiserver.target import Target, parse_write_options
from faultlab_embedded.schema.builtin import get_schema
from faultlab_embedded.schema.decoding import find_type_error
from faultlab_embedded.store.catalog import Resource, ScalePaths
from faultlab_embedded.store.errors import (
    Conflict,
    FieldError,
    Invalid,
    MethodNotAllowed,
    PatchFailed,
    Undecodable,
)
from faultlab_embedded.store.registry import Registry
from faultlab_kube.label_selectors import format_selector


class ScaleHandlers:
    """Handlers of `.../scale` for every resource that has it."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry

    async def handle(self, request: web.Request, target: Target) -> web.Response:
        """Reads (GET) or changes (PUT, PATCH) an object's replicas, and responds with its Scale.

        Raises Conflict if the submitted resourceVersion is outdated.
        """
        response_format = negotiate_format(request)
        name = target.name or ""
        current = self._read_scale(target)
        if request.method == "GET":
            return reply_object(current, as_yaml=response_format.yaml)
        if request.method == "PUT":
            desired = await read_body(request, expected="Scale")
        elif request.method == "PATCH":
            patch = await read_patch(request, target.resource)
            # The object may have changed while the body arrived, which is no conflict for a patch.
            desired = patch(self._read_scale(target))
        else:
            raise MethodNotAllowed
        if problem := find_type_error(desired, get_schema("autoscaling", "v1", "Scale") or {}):
            if request.method == "PATCH":
                raise PatchFailed.for_undecodable_result(desired, problem)
            raise Undecodable("Scale", "v1", "Scale", problem)
        replicas = _parse_replicas(desired, name)
        version = (desired.get("metadata") or {}).get("resourceVersion")
        paths = _get_scale_paths(target.resource)

        def change(obj: Object) -> Object:
            if version and version != obj["metadata"]["resourceVersion"]:
                raise Conflict.of(target.resource.key, name)
            return _set_at_path(obj, paths.spec_replicas, replicas)

        scaled = self._registry.modify(
            target.resource.key, target.namespace, name, change, None, parse_write_options(request)
        )
        return reply_object(build_scale(target.resource, scaled), as_yaml=response_format.yaml)

    def _read_scale(self, target: Target) -> Object:
        """Returns the target's current Scale. Raises NotFound if the object does not exist."""
        obj = self._registry.get(target.resource.key, target.namespace, target.name or "")
        return build_scale(target.resource, obj)


def build_scale(resource: Resource, obj: Object) -> Object:
    """Returns an object's `autoscaling/v1` Scale: its desired and current numbers of replicas, and its label
    selector.
    """
    paths = _get_scale_paths(resource)
    meta = obj["metadata"]
    selector = _format_selector(
        _get_at_path(obj, paths.selector) if paths.selector else _get_at_path(obj, "spec.selector")
    )
    status: Object = {"replicas": _get_at_path(obj, paths.status_replicas) or 0}
    if selector:
        status["selector"] = selector
    metadata_keys = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")
    return {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {key: meta[key] for key in metadata_keys if key in meta},
        # Zero replicas are omitted, as in kube-apiserver.
        "spec": {"replicas": replicas} if (replicas := _get_at_path(obj, paths.spec_replicas)) else {},
        "status": status,
    }


def _get_scale_paths(resource: Resource) -> ScalePaths:
    """Returns the paths of the fields that the scale subresource uses. The resource must be scalable."""
    assert resource.scale is not None  # the router sends only such resources here
    return resource.scale


def _parse_replicas(scale: Object, name: str) -> int:
    """Returns a Scale's desired replicas. Raises Invalid if the number is negative."""
    replicas = int((scale.get("spec") or {}).get("replicas") or 0)
    if replicas < 0:
        error = FieldError.invalid("spec.replicas", replicas, "must be greater than or equal to 0")
        raise Invalid.of("Scale", "autoscaling", name, [error])
    return replicas


def _get_at_path(obj: Any, path: str) -> Any:
    """Returns the value at a dotted path such as "spec.replicas", or None if it is missing."""
    for key in path.split("."):
        obj = obj.get(key) if isinstance(obj, dict) else None
    return obj


def _set_at_path(obj: Object, path: str, value: int) -> Object:
    """Sets the value at a dotted path, creating missing parents, and returns the same object."""
    *parents, last = path.split(".")
    inner = obj
    for key in parents:
        inner = inner.setdefault(key, {})
    inner[last] = value
    return obj


def _format_selector(value: Any) -> str:
    """Formats a label selector as text. Custom resources already store theirs as text."""
    return format_selector(value) if isinstance(value, dict) else str(value or "")
