"""Discovery: which groups, versions and resources there are."""

import base64
import hashlib
from collections.abc import Iterator
from typing import Any

from aiohttp import web

from faultlab_embedded.apiserver.formats import (
    Object,
    negotiate_aggregated_discovery,
    negotiate_format,
    reply_object,
)
from faultlab_embedded.store.catalog import ALL_VERBS, Catalog, Resource
from faultlab_embedded.store.errors import NotFound, NotServed

_REVIEWS = {
    ("authorization.k8s.io", "v1"): ("selfsubjectaccessreviews", "SelfSubjectAccessReview"),
    ("authentication.k8s.io", "v1"): ("tokenreviews", "TokenReview"),
}
"""The review resources, as (plural, kind) by (group, version). They are never stored; see `reviews.py`."""

CUSTOM_VERBS = ("delete", "deletecollection", "get", "list", "patch", "create", "update", "watch")
_PROXY_VERBS = ("create", "delete", "get", "patch", "update")
_SUBRESOURCES: dict[str, tuple[str, str, str, tuple[str, ...]]] = {
    "log": ("", "", "{kind}", ("get",)),
    "proxy": ("", "", "{kind}ProxyOptions", _PROXY_VERBS),
    "eviction": ("policy", "v1", "Eviction", ("create",)),
    "exec": ("", "", "{kind}ExecOptions", ("create", "get")),
    "attach": ("", "", "{kind}AttachOptions", ("create", "get")),
    "portforward": ("", "", "{kind}PortForwardOptions", ("create", "get")),
}
"""The group, version and kind of each subresource's objects, and its verbs."""
_BUILTIN_GROUPS = (
    "apps",
    "events.k8s.io",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "batch",
    "networking.k8s.io",
    "policy",
    "rbac.authorization.k8s.io",
    "storage.k8s.io",
    "apiextensions.k8s.io",
    "coordination.k8s.io",
    "discovery.k8s.io",
)
"""The built-in groups by priority. Clients take the first group that has the resource they look for."""


class Discovery:
    """Handlers of /api, /apis and the documents below them, computed from the current catalog."""

    def __init__(self, catalog: Catalog, git_version: str) -> None:
        self._catalog = catalog
        self._git_version = git_version

    def routes(self) -> list[web.AbstractRouteDef]:
        """Returns the routes of /api, /apis, the documents below them, and /version."""
        return [
            web.get("/api", self.serve_api_versions),
            web.get("/apis", self.serve_api_groups),
            web.get("/api/{version}", self.serve_core_resources),
            web.get("/apis/{group}", self.serve_api_group),
            web.get("/apis/{group}/{version}", self.serve_group_resources),
            web.get("/version", self.serve_version),
        ]

    async def serve_version(self, _: web.Request) -> web.Response:
        """Answers /version with the version of Kubernetes that the server emulates."""
        major, minor = self._git_version.lstrip("v").split(".")[:2]
        return reply_object(
            {
                "major": major,
                "minor": minor,
                "emulationMajor": major,
                "emulationMinor": minor,
                "minCompatibilityMajor": major,
                "minCompatibilityMinor": str(int(minor) - 1),
                "gitVersion": self._git_version,
                "gitCommit": "",
                "gitTreeState": "clean",
                "buildDate": "1970-01-01T00:00:00Z",
                "goVersion": "",
                "compiler": "cpython",
                "platform": "linux/amd64",
            }
        )

    async def serve_api_versions(self, request: web.Request) -> web.Response:
        """Answers /api with the core group's versions, or with aggregated discovery if requested."""
        if (content_type := negotiate_aggregated_discovery(request)) is not None:
            return reply_object(self._build_aggregated({"": ["v1"]}), content_type=content_type)
        server_addresses = [{"clientCIDR": "0.0.0.0/0", "serverAddress": request.host}]
        return _reply(
            request,
            {"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": server_addresses},
        )

    async def serve_api_groups(self, request: web.Request) -> web.Response:
        """Answers /apis with the list of named groups, or with aggregated discovery if requested."""
        groups = self.list_groups()
        if (content_type := negotiate_aggregated_discovery(request)) is not None:
            return reply_object(self._build_aggregated(groups), content_type=content_type)
        group_entries = [_build_api_group(name, versions) for name, versions in groups.items()]
        return _reply(request, {"kind": "APIGroupList", "apiVersion": "v1", "groups": group_entries})

    async def serve_api_group(self, request: web.Request) -> web.Response:
        """Answers /apis/{group} with the group's versions. Raises NotServed for an unknown group."""
        name = request.match_info["group"]
        versions = self.list_groups().get(name)
        if versions is None:
            raise NotServed
        return _reply(request, {"kind": "APIGroup", "apiVersion": "v1", **_build_api_group(name, versions)})

    async def serve_core_resources(self, request: web.Request) -> web.Response:
        """Answers /api/{version} with the list of the core group's resources."""
        return self._reply_with_resources(request, "", request.match_info["version"])

    async def serve_group_resources(self, request: web.Request) -> web.Response:
        """Answers /apis/{group}/{version} with the list of the resources in that group and version."""
        return self._reply_with_resources(request, request.match_info["group"], request.match_info["version"])

    def list_groups(self) -> dict[str, list[str]]:
        """Returns the versions of each named group, preferred first.

        Built-in groups come before those of CRDs.
        """
        groups: dict[str, list[str]] = {}
        for resource in self._catalog:
            if resource.group:
                versions = groups.setdefault(resource.group, [])
                versions.extend(version for version in resource.versions if version not in versions)
        for group, version in _REVIEWS:
            groups.setdefault(group, [version])
        builtin = {name: groups.pop(name) for name in _BUILTIN_GROUPS if name in groups}
        return builtin | dict(sorted(groups.items()))

    def _list_entries(self, group: str, version: str) -> list[Object]:
        """Returns the discovery entries of one group version, sorted by name."""
        entries: list[Object] = []
        for resource in self._catalog:
            if resource.group == group and version in resource.versions:
                entries += _build_entries(resource)
        if (group, version) in _REVIEWS:
            plural, kind = _REVIEWS[group, version]
            names = {"name": plural, "singularName": kind.lower(), "namespaced": False}
            entries.append({**names, "kind": kind, "verbs": ["create"]})
        # A CRD's entries are sorted by resource only, so that status stays before scale.
        is_builtin = self._is_builtin(group)
        return sorted(entries, key=lambda entry: str(entry["name"]) if is_builtin else _get_plural(entry))

    def _reply_with_resources(self, request: web.Request, group: str, version: str) -> web.Response:
        """Responds with the APIResourceList of one group version.

        Raises NotFound (built-in group) or NotServed if the version has no resources.
        """
        resources = self._list_entries(group, version)
        if not resources:
            raise NotFound.for_unknown_path() if self._is_builtin(group) else NotServed()
        body: dict[str, Any] = {
            "kind": "APIResourceList",
            "apiVersion": "v1",
            "groupVersion": f"{group}/{version}" if group else version,
            "resources": resources,
        }
        if not group:
            del body["apiVersion"]
        return _reply(request, body)

    def _is_builtin(self, group: str) -> bool:
        """Returns whether the group is built into Kubernetes, rather than defined by a CRD."""
        return group in _BUILTIN_GROUPS or self._catalog.is_builtin_group(group)

    def _group_version_fields(self, group: str, version: str) -> Object:
        """Returns the group and version for a `responseKind`. Built-in groups leave both empty."""
        is_builtin = self._is_builtin(group)
        return {"group": "", "version": ""} if is_builtin else {"group": group, "version": version}

    def _build_aggregated(self, groups: dict[str, list[str]]) -> Object:
        """Builds the aggregated discovery document (apidiscovery.k8s.io/v2) of groups, versions and
        resources.
        """
        items: list[Object] = []
        for name, versions in groups.items():
            version_entries = [
                {
                    "version": version,
                    "resources": list(
                        _nest_subresources(
                            self._list_entries(name, version), self._group_version_fields(name, version)
                        )
                    ),
                    "freshness": "Current",
                }
                for version in versions
            ]
            items.append({"metadata": {"name": name} if name else {}, "versions": version_entries})
        head = {"kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "metadata": {}}
        return {**head, "items": items}


def _reply(request: web.Request, body: Object) -> web.Response:
    """Returns a response with the body as JSON, or as YAML if the client asks for YAML."""
    return reply_object(body, as_yaml=negotiate_format(request, whole_only=True).yaml)


def _build_api_group(name: str, versions: list[str]) -> Object:
    """Returns a group's discovery entry, in which the first version is the preferred version."""
    version_entries = [{"groupVersion": f"{name}/{version}", "version": version} for version in versions]
    return {"name": name, "versions": version_entries, "preferredVersion": version_entries[0]}


def _build_entries(resource: Resource) -> list[Object]:
    """Returns the discovery entries of a resource and its subresources."""
    verbs: tuple[str, ...] = CUSTOM_VERBS if resource.custom else ALL_VERBS
    main: Object = {
        "name": resource.plural,
        "singularName": resource.singular,
        "namespaced": resource.namespaced,
        "kind": resource.kind,
        "verbs": [verb for verb in verbs if resource.collection_deletes or verb != "deletecollection"],
    }
    if resource.short_names:
        main["shortNames"] = list(resource.short_names)
    if resource.categories:
        main["categories"] = list(resource.categories)
    main["storageVersionHash"] = _compute_storage_hash(resource)
    entries = [main]

    def add(name: str, kind: str, verbs: tuple[str, ...], group: str = "", version: str = "") -> None:
        entry: Object = {"name": f"{resource.plural}/{name}", "singularName": ""}
        entry["namespaced"] = resource.namespaced
        if version:
            entry |= {"group": group, "version": version}
        entries.append({**entry, "kind": kind, "verbs": list(verbs)})

    if resource.has_status:
        add("status", resource.kind, ("get", "patch", "update"))
    if resource.scale is not None:
        add("scale", "Scale", ("get", "patch", "update"), "autoscaling", "v1")
    for name in resource.subresources:
        group, version, kind, verbs = _SUBRESOURCES[name]
        add(name, kind.format(kind=resource.kind), verbs, group, version)
    return entries


def _compute_storage_hash(resource: Resource) -> str:
    """Hashes the storage group, version and kind as kube-apiserver does."""
    group = "" if resource.stored_as is not None else resource.group
    text = f"{group}/{resource.storage_version}/{resource.kind}"
    return base64.b64encode(hashlib.sha256(text.encode()).digest()[:8]).decode()


def _get_plural(entry: Object) -> str:
    """Returns the plural in a discovery entry's name, such as "pods" for "pods/log"."""
    return str(entry["name"]).partition("/")[0]


def _nest_subresources(entries: list[Object], group_version_fields: Object) -> Iterator[Object]:
    """Yields the entries in the format of aggregated discovery, with subresources inside their resource."""
    for entry in entries:
        plural, _, subresource = entry["name"].partition("/")
        if subresource:
            continue
        subresources = [
            {
                "subresource": other["name"].partition("/")[2],
                "responseKind": _build_response_kind(other, group_version_fields),
                "verbs": other["verbs"],
            }
            for other in entries
            if other["name"].startswith(f"{plural}/")
        ]
        yield {
            "resource": plural,
            "responseKind": _build_response_kind(entry, group_version_fields),
            "scope": "Namespaced" if entry["namespaced"] else "Cluster",
            "singularResource": entry["singularName"],
            "verbs": entry["verbs"],
            **{key: entry[key] for key in ("shortNames", "categories") if key in entry},
            **({"subresources": subresources} if subresources else {}),
        }


def _build_response_kind(entry: Object, group_version_fields: Object) -> Object:
    """Returns an entry's group, version and kind. The entry's own group and version take precedence."""
    return {**group_version_fields, "kind": entry["kind"]} | {
        key: entry[key] for key in ("group", "version") if key in entry
    }
