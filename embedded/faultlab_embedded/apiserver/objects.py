"""The verbs on objects: list, get, create, replace, patch, delete, each a thin layer over the registry."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import Any

from aiohttp import web

from faultlab_embedded.apiserver.duplicate_fields import find_duplicate_fields
from faultlab_embedded.apiserver.encoders import ObjectEncoder, choose_encoder
from faultlab_embedded.apiserver.formats import (
    Object,
    ResponseFormat,
    add_warnings,
    negotiate_format,
    read_body,
    reply,
    reply_object,
)
from faultlab_embedded.apiserver.paging import check_get_version, check_list_version, read_page
from faultlab_embedded.apiserver.patching import APPLY_PATCH, parse_apply_body, read_patch
from faultlab_embedded.apiserver.settings import ApiServerSettings
from faultlab_embedded.apiserver.target import Target, parse_flag, parse_integer, parse_write_options
from faultlab_embedded.apiserver.watch import WatchStream
from faultlab_embedded.kinds.columns import Column
from faultlab_embedded.store.deletion import JOBS, ORPHANS_WARNING
from faultlab_embedded.store.errors import (
    ApiError,
    BadRequest,
    FieldError,
    Invalid,
    MethodNotAllowed,
    NotServed,
    TooManyRequests,
)
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.objects import (
    NAMESPACE_MISMATCH_MESSAGE,
    check_type,
    decode_object,
    deep_copy,
    ensure_metadata,
)
from faultlab_embedded.store.patches.typed import check_applied
from faultlab_embedded.store.registry import DeleteOptions, Registry, WriteOptions
from faultlab_embedded.store.views import to_served_version, to_stored_version

MAX_WATCHES = 2_000
"""The limit on concurrent watches. Further requests get 429."""
TargetHandler = Callable[[web.Request, Target], Awaitable[web.StreamResponse]]
ACCESS_COLUMN = Column(
    name="Access",
    value=lambda _: "IP is internal: use faultlab connect, port-forward or exec",
    description="How to reach the pod from this machine.",
    priority=1,
)
"""An extra column for `get pods -o wide`. A warning would also appear without `-o wide`, which sends the same
request.

A pod's address exists only inside the world. Dialled from outside, it leaves by the machine's default route
and may reach somebody else.
"""

ACCESS_WARNING = (
    "pod IPs exist only inside the embedded world; from this machine use `faultlab connect STORE`, "
    "`faultlab port-forward POD PORT` or `faultlab exec POD -- COMMAND`"
)


class ObjectHandlers:
    """Handlers for collections, single objects and their status subresource."""

    def __init__(self, registry: Registry, settings: ApiServerSettings) -> None:
        self._registry = registry
        self._settings = settings
        self._streams: set[WatchStream] = set()

    async def handle(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Routes a request for a collection, an object or its status to the handler of its HTTP method.

        Adds the resource's warnings to the response. Raises an ApiError for an unsupported method.
        """
        on_collection: dict[str, TargetHandler] = {
            "GET": self._list_or_watch,
            "POST": self._create,
            "DELETE": self._delete_collection,
        }
        on_object: dict[str, TargetHandler] = {"GET": self._get, "PUT": self._replace, "PATCH": self._patch}
        if target.subresource is None:
            on_object["DELETE"] = self._delete
        handlers = on_collection if target.name is None else on_object
        handler = handlers.get(request.method)
        if target.resource.namespaced and target.namespace is None and request.method != "GET":
            handler = None
        if request.method == "DELETE" and target.name is None and not target.resource.collection_deletes:
            handler = None
        if handler is None:
            raise _make_method_error(request.method, target)
        response = await handler(request, target)
        if target.resource.warning and not response.prepared:
            add_warnings(response, [target.resource.warning])
        if self._has_private_ip(target) and target.name and _is_describe(request):
            add_warnings(response, [ACCESS_WARNING])
        return response

    def _has_private_ip(self, target: Target) -> bool:
        """Returns whether the target's resource is pods and the pod network is private."""
        return self._settings.private_pod_network and target.resource.key == "pods"

    def _choose_encoder(
        self, request: web.Request, target: Target, response_format: ResponseFormat, *, is_list: bool = False
    ) -> ObjectEncoder:
        """Returns the encoder for the requested format. Pods on a private network get the access column."""
        extra = [ACCESS_COLUMN] if self._has_private_ip(target) else []
        return choose_encoder(target, response_format, request.query, is_list=is_list, extra_columns=extra)

    # Reading

    async def _get(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Answers a GET of one object, in the format that the client requested."""
        response_format = negotiate_format(request)
        check_get_version(self._registry, request.query)
        record = self._registry.get_record(_get_storage_key(target), target.namespace, _get_name(target))
        body = self._choose_encoder(request, target, response_format).encode_record(record)
        return reply(body, as_yaml=response_format.yaml)

    async def _list_or_watch(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Answers a GET of a collection with one page of objects, or with a stream if `watch` is set."""
        if parse_flag(request.query, "watch"):
            return await self._watch(request, target)
        check_list_version(self._registry, request.query)
        response_format = negotiate_format(request)
        records, meta = read_page(self._registry, target, request.query)
        return self._reply_with_list(request, target, response_format, records, meta)

    def _reply_with_list(
        self,
        request: web.Request,
        target: Target,
        response_format: ResponseFormat,
        records: Sequence[Record],
        meta: Object,
    ) -> web.Response:
        """Returns a response with the records as a list, in the format that the client requested."""
        if target.resource.custom and response_format.shape == "object":
            meta.setdefault("continue", "")
        shape = self._choose_encoder(request, target, response_format, is_list=True)
        return reply(shape.encode_list(records, meta), as_yaml=response_format.yaml)

    async def _watch(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Streams a watch's events until it ends. Raises TooManyRequests if MAX_WATCHES are open."""
        encode = self._choose_encoder(request, target, negotiate_format(request)).for_watch()
        stream = WatchStream(self._registry, target, request, encode, self._settings.bookmark_interval_s)
        timeout = parse_integer(request.query, "timeoutSeconds") or self._settings.watch_timeout_s
        if len(self._streams) >= MAX_WATCHES:
            raise TooManyRequests(
                f"{MAX_WATCHES} watches are open, and no more are served at a time: try again later"
            )
        self._streams.add(stream)
        try:
            return await stream.run(timeout)
        finally:
            self._streams.discard(stream)

    async def stop_watches(self, _: web.Application) -> None:
        """Ends every open watch. Registered with `on_shutdown`."""
        for stream in self._streams:
            stream.stop()

    # Writing

    async def _create(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Stores the object in a POST's body, and answers 201 with the created object."""
        response_format = negotiate_format(request)
        obj = await read_body(request, expected=target.resource.kind)
        write = replace(
            parse_write_options(request), duplicate_fields=find_duplicate_fields(await request.read())
        )
        obj = _complete_from_url(target, obj)
        created = self._registry.create(
            _get_storage_key(target), to_stored_version(target.resource, obj), write
        )
        return self._reply_with_object(request, target, response_format, created, write, status=201)

    async def _replace(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Handles a PUT, which replaces the whole object or its status, and responds with the result.

        Raises Invalid if a custom resource comes without a resourceVersion.
        """
        response_format = negotiate_format(request)
        obj = _complete_from_url(target, await read_body(request, expected=target.resource.kind))
        current = self._registry.get_record(_get_storage_key(target), target.namespace, _get_name(target))
        write = replace(
            parse_write_options(request), duplicate_fields=find_duplicate_fields(await request.read())
        )
        meta = obj["metadata"]
        # An object with another uid is reported as a conflict first.
        is_same_object = not meta.get("uid") or meta["uid"] == current.uid
        if target.resource.custom and not meta.get("resourceVersion") and is_same_object:
            decode_object(
                target.resource,
                deep_copy(obj),
                strict=write.strict,
                warnings=None,
                duplicate_fields=write.duplicate_fields,
            )
            error = FieldError.invalid("metadata.resourceVersion", 0, "must be specified for an update")
            raise Invalid.of(target.resource.plural, target.resource.group, _get_name(target), [error])
        stored = to_stored_version(target.resource, obj)
        updated = self._registry.update(_get_storage_key(target), stored, target.subresource, write)
        return self._reply_with_object(request, target, response_format, updated, write)

    async def _patch(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Handles a PATCH of any type, including a server-side apply."""
        response_format = negotiate_format(request)
        write = parse_write_options(request)
        if request.content_type == APPLY_PATCH:
            return await self._apply(request, target, response_format, write)
        if "force" in request.query:
            error = FieldError.forbidden("force", "may not be specified for non-apply patch")
            raise Invalid.of("PatchOptions", "meta.k8s.io", "", [error])
        change = await read_patch(request, target.resource)
        resource = target.resource
        version = target.version

        def change_stored(obj: Object) -> Object:
            return to_stored_version(resource, change(to_served_version(resource, version, obj)))

        patched = self._registry.modify(
            _get_storage_key(target),
            target.namespace,
            _get_name(target),
            change_stored,
            target.subresource,
            write,
        )
        return self._reply_with_object(request, target, response_format, patched, write)

    async def _apply(
        self, request: web.Request, target: Target, response_format: ResponseFormat, write: WriteOptions
    ) -> web.StreamResponse:
        """Handles a server-side apply, which creates the object (status 201) if it does not exist.

        Raises Invalid if the query has no fieldManager.
        """
        if not request.query.get("fieldManager"):
            error = FieldError.required("fieldManager", "is required for apply patch")
            raise Invalid.of("PatchOptions", "meta.k8s.io", "", [error])
        obj = parse_apply_body(await request.read(), _get_name(target))
        resource = target.resource
        check_type(resource, obj, [resource.api_version(target.version)])
        check_applied(resource, target.version, obj)
        obj = _complete_from_url(target, obj)
        force = parse_flag(request.query, "force")
        existed = (
            self._registry.find(_get_storage_key(target), target.namespace, _get_name(target)) is not None
        )
        applied = self._registry.apply_fields(
            _get_storage_key(target), obj, write, target.subresource, force=force
        )
        return self._reply_with_object(
            request, target, response_format, applied, write, status=200 if existed else 201
        )

    async def _delete(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Deletes one object and answers with the object, or for most kinds with a Status if it is gone."""
        response_format = negotiate_format(request)
        options = await _read_delete_options(request)
        write = parse_write_options(request)
        resource = _get_storage_key(target)
        name = _get_name(target)
        removal = self._registry.remove(resource, target.namespace, name, options, write)
        obj = to_served_version(target.resource, target.version, removal.obj)
        warning_texts = [ORPHANS_WARNING] if resource == JOBS and options.propagation is None else []
        if removal.gone and not target.resource.returns_deleted:
            return reply_object(
                _build_deleted_status(target, obj), as_yaml=response_format.yaml, warnings=warning_texts
            )
        return reply_object(obj, status=200, as_yaml=response_format.yaml, warnings=warning_texts)

    async def _delete_collection(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Deletes the objects that the query selects, and answers with their list from before deletion."""
        response_format = negotiate_format(request)
        options = await _read_delete_options(request)
        write = parse_write_options(request)
        records, meta = read_page(self._registry, target, request.query)
        for record in records:
            self._registry.remove(record.resource, record.namespace, record.name, options, write)
        return self._reply_with_list(request, target, response_format, records, meta)

    def _reply_with_object(
        self,
        request: web.Request,
        target: Target,
        response_format: ResponseFormat,
        obj: Object,
        write: WriteOptions,
        *,
        status: int = 200,
    ) -> web.Response:
        """Returns a response with the object in the requested format, and with the write's warnings."""
        body = self._choose_encoder(request, target, response_format).encode_object(obj)
        return reply(body, status=status, as_yaml=response_format.yaml, warnings=write.warnings or ())


def _make_method_error(method: str, target: Target) -> ApiError:
    """Builds the error for a method that this path does not support; custom resources use different
    wording."""
    if not target.resource.custom:
        return MethodNotAllowed()
    if target.resource.namespaced and target.namespace is None:
        return NotServed()
    if target.name is None and method in ("PUT", "PATCH"):
        return BadRequest("name must be provided")
    return MethodNotAllowed()


def _get_storage_key(target: Target) -> str:
    """Returns the key under which the registry stores the resource, which may be another resource's."""
    return target.resource.stored_as or target.resource.key


def _get_name(target: Target) -> str:
    """Returns the name of the target's object. The target must not be a collection."""
    assert target.name is not None  # collections are handled separately
    return target.name


def _complete_from_url(target: Target, obj: Object) -> Object:
    """Fills in the object's kind, version, namespace and name from the URL.

    Raises BadRequest on a mismatch.
    """
    resource = target.resource
    obj.setdefault("apiVersion", resource.api_version(target.version))
    obj.setdefault("kind", resource.kind)
    check_type(resource, obj, [resource.api_version(target.version)])
    meta = ensure_metadata(obj)
    if resource.namespaced:
        namespace = target.namespace or meta.get("namespace") or "default"
        if meta.setdefault("namespace", namespace) != namespace:
            raise BadRequest(NAMESPACE_MISMATCH_MESSAGE)
    if target.name is not None and meta.setdefault("name", target.name) != target.name:
        raise BadRequest(
            f"the name of the object ({meta['name']}) does not match the name on the URL ({target.name})"
        )
    return obj


async def _read_delete_options(request: web.Request) -> DeleteOptions:
    """Reads delete options from the body and the query, which takes precedence.

    Raises Invalid for conflicting propagation options or an unknown dryRun value.
    """
    options: dict[str, Any] = {}
    if request.can_read_body and (await request.read()).strip():
        options = await read_body(request, expected="DeleteOptions")
    query = request.query
    grace = parse_integer(query, "gracePeriodSeconds")
    grace = grace if grace is not None else options.get("gracePeriodSeconds")
    propagation = query.get("propagationPolicy") or options.get("propagationPolicy")
    orphan = query.get("orphanDependents", options.get("orphanDependents"))
    if propagation is not None and orphan is not None:
        text = "orphanDependents and deletionPropagation cannot be both set"
        error = FieldError.invalid("propagationPolicy", propagation, text)
        raise Invalid.of("DeleteOptions", "meta.k8s.io", "", [error])
    if orphan is not None:
        propagation = "Orphan" if str(orphan).lower() == "true" else "Background"
    if options.get("dryRun") not in (None, [], ["All"]):
        error = FieldError.not_supported("dryRun", options["dryRun"], ["All"])
        raise Invalid.of("DeleteOptions", "meta.k8s.io", "", [error])
    preconditions = options.get("preconditions") or {}
    return DeleteOptions(
        grace_seconds=grace,
        propagation=propagation or None,
        uid=preconditions.get("uid"),
        version=preconditions.get("resourceVersion"),
        dry_run=bool(options.get("dryRun")),
    )


def _build_deleted_status(target: Target, obj: Object) -> Object:
    """Builds the Status that reports a successful deletion."""
    details = {"name": target.name, "kind": target.resource.plural, "uid": obj["metadata"]["uid"]}
    if target.resource.group:
        details["group"] = target.resource.group
    return {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details}


def _is_describe(request: web.Request) -> bool:
    """Returns whether the request comes from `kubectl describe` or `faultlab describe`.

    Both name their subcommand in a header (KEP-859).
    """
    return request.headers.get("Kubectl-Command", "").endswith(" describe")
