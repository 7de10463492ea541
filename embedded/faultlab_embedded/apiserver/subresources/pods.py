"""The pod subresources `log` and `eviction`."""

from collections.abc import AsyncIterator, Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from aiohttp import web

from faultlab_embedded.apiserver.backend import NodeBackend
from faultlab_embedded.apiserver.formats import Object, read_body, reply_object
from faultlab_embedded.apiserver.streams import stream_chunks
from faultlab_embedded.apiserver.target import Target, parse_flag, parse_integer, parse_write_options
from faultlab_embedded.controllers.pods import is_ready, is_terminating
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.deletion import DeleteOptions
from faultlab_embedded.store.errors import BadRequest, MethodNotAllowed, TooManyRequests, Unclassified
from faultlab_embedded.store.registry import Registry
from faultlab_kube.label_selectors import matches_selector
from faultlab_kube.objects import get_phase, get_status

_BUDGETS = "poddisruptionbudgets.policy"


class PodHandlers:
    """Handlers of pods/log and pods/eviction."""

    def __init__(self, registry: Registry, backend: NodeBackend) -> None:
        self._registry = registry
        self._backend = backend

    async def handle(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Serves a GET of `log` or a POST of `eviction`, and otherwise raises MethodNotAllowed."""
        if target.subresource == "log" and request.method == "GET":
            return await self._log(request, target)
        if target.subresource == "eviction" and request.method == "POST":
            return await self._evict(request, target)
        raise MethodNotAllowed

    async def _log(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Streams a container's log to the client."""
        query = request.query
        pod = self._registry.get("pods", target.namespace, target.name or "")
        container = choose_container(pod, query.get("container") or None)
        limit_bytes = parse_integer(query, "limitBytes", minimum=1)
        chunks = self._backend.stream_logs(
            pod["metadata"]["namespace"],
            pod["metadata"]["name"],
            container,
            follow=parse_flag(query, "follow"),
            tail_lines=parse_integer(query, "tailLines", minimum=0),
            previous=parse_flag(query, "previous"),
            timestamps=parse_flag(query, "timestamps"),
            since=_parse_since(query),
        )
        response = web.StreamResponse(
            headers={"Content-Type": "text/plain", "Cache-Control": "no-cache, private"}
        )
        await stream_chunks(
            request, response, chunks if limit_bytes is None else _limit_bytes(chunks, limit_bytes)
        )
        return response

    async def _evict(self, request: web.Request, target: Target) -> web.Response:
        """Handles an Eviction: charges the PodDisruptionBudget, marks the pod as disrupted and deletes it.

        Raises TooManyRequests if the budget forbids that. Pending, finished and terminating pods bypass the
        budget.
        """
        body = await read_body(request, expected="Eviction")
        name = target.name or ""
        pod = self._registry.get("pods", target.namespace, name)
        if (body.get("metadata") or {}).get("name", name) != name:
            raise BadRequest("name in URL does not match name in Eviction object")
        write = parse_write_options(request)
        options = _parse_delete_options(body.get("deleteOptions") or {})
        # A dry run comes first, so that an eviction that fails its preconditions does not use up the budget.
        self._registry.remove("pods", target.namespace, name, replace(options, dry_run=True), write)
        dry_run = write.dry_run or options.dry_run
        phase = get_phase(pod)
        if phase not in ("Succeeded", "Failed", "Pending") and not is_terminating(pod):
            self._check_budget(pod, dry_run=dry_run)
        if not dry_run:
            self._registry.modify("pods", target.namespace, name, _mark_disrupted, "status")
            self._registry.remove("pods", target.namespace, name, replace(options, version=None), write)
        return reply_object(
            {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201},
            status=201,
        )

    def _check_budget(self, pod: Object, *, dry_run: bool) -> None:
        """Raises TooManyRequests if the pod's disruption budget forbids evicting it, and otherwise charges
        the budget. A dry run is not charged, and neither is an unready pod that the budget can spare. Several
        matching budgets are an error.
        """
        meta = pod["metadata"]
        budgets = [
            budget
            for budget in self._registry.list(_BUDGETS, meta["namespace"])
            if matches_selector(budget["spec"].get("selector"), meta.get("labels") or {})
        ]
        if not budgets:
            return
        if len(budgets) > 1:
            raise Unclassified(
                "This pod has more than one PodDisruptionBudget, which the eviction subresource does not "
                "support."
            )
        name = budgets[0]["metadata"]["name"]
        status = get_status(budgets[0])
        healthy = status.get("currentHealthy", 0)
        desired = status.get("desiredHealthy", 0)
        # A pod that is not ready takes nothing from the budget.
        lenient = budgets[0]["spec"].get("unhealthyPodEvictionPolicy") == "AlwaysAllow"
        if not is_ready(pod) and (lenient or healthy >= desired > 0):
            return
        allowed = int(status.get("disruptionsAllowed", 0))
        if allowed < 1:
            message = f"The disruption budget {name} needs {desired} healthy pods and has {healthy} currently"
            raise TooManyRequests(
                "Cannot evict pod as it would violate the pod's disruption budget.",
                details={"causes": [{"reason": "DisruptionBudget", "message": message}]},
            )
        if not dry_run:
            patch = {"status": {"disruptionsAllowed": allowed - 1}}
            self._registry.patch(_BUDGETS, meta["namespace"], name, patch, "status")


def _parse_delete_options(options: Object) -> DeleteOptions:
    """Returns the grace period, preconditions and dry-run flag of an Eviction's `deleteOptions`."""
    preconditions = options.get("preconditions") or {}
    return DeleteOptions(
        grace_seconds=options.get("gracePeriodSeconds"),
        uid=preconditions.get("uid"),
        version=preconditions.get("resourceVersion"),
        dry_run=bool(options.get("dryRun")),
    )


def _mark_disrupted(pod: Object) -> Object:
    """Returns the pod with the DisruptionTarget condition.

    A Job's podFailurePolicy uses the condition to tell an eviction from a failure.
    """
    target = {
        "type": "DisruptionTarget",
        "status": "True",
        "reason": "EvictionByEvictionAPI",
        "message": "Eviction API: evicting",
        "lastTransitionTime": now_rfc3339(),
    }
    others = [
        condition
        for condition in pod["status"].get("conditions") or ()
        if condition["type"] != target["type"]
    ]
    return {**pod, "status": {**pod["status"], "conditions": [*others, target]}}


def choose_container(pod: Object, requested: str | None) -> str:
    """Returns the name of the requested container, or of the pod's only container if none is requested.

    Raises BadRequest if the pod has no such container, or has several and none is named.
    """
    spec = pod["spec"]
    name = pod["metadata"]["name"]
    app_names = [container["name"] for container in spec["containers"]]
    init_names = [container["name"] for container in spec.get("initContainers") or []]
    if requested is None:
        if len(app_names) == 1:
            return str(app_names[0])
        raise BadRequest(
            f"a container name must be specified for pod {name}, choose one of: [{' '.join(app_names)}]"
            + (f" or one of the init containers: [{' '.join(init_names)}]" if init_names else "")
        )
    if requested not in app_names + init_names:
        raise BadRequest(f"container {requested} is not valid for pod {name}")
    return requested


def _parse_since(query: Mapping[str, str]) -> datetime | None:
    """Returns the time from `sinceSeconds` or `sinceTime` at which the log starts, or None for the whole log.

    Raises BadRequest if a value is invalid or both are given.
    """
    seconds = parse_integer(query, "sinceSeconds", minimum=1)
    text = query.get("sinceTime", "")
    if seconds is not None and text:
        raise BadRequest("at most one of `sinceTime` or `sinceSeconds` may be specified")
    if seconds is not None:
        try:
            return datetime.now(UTC) - timedelta(seconds=seconds)
        except OverflowError:
            return None
    if not text:
        return None
    try:
        return datetime.fromisoformat(text).astimezone(UTC)
    except ValueError, OverflowError:
        raise BadRequest(f"invalid sinceTime: {text!r} is no time of RFC 3339") from None


async def _limit_bytes(chunks: AsyncIterator[bytes], remaining: int) -> AsyncIterator[bytes]:
    """Yields the first `remaining` bytes of the chunks, then closes their iterator."""
    try:
        async for chunk in chunks:
            yield chunk[:remaining]
            remaining -= len(chunk)
            if remaining <= 0:
                return
    finally:
        close = getattr(chunks, "aclose", None)
        if close is not None:
            await close()
