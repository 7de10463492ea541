"""The served resources: their names in every spelling that clients use, and each one's behaviour."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, Protocol

from faultlab_embedded.store import names
from faultlab_embedded.store.errors import FieldError, NotFound, NotServed
from faultlab_embedded.store.strategy import Object, Strategy

ALL_VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch")


@dataclass(frozen=True, slots=True)
class ScalePaths:
    """The scale subresource's field paths, dotted and without the leading dot."""

    spec_replicas: str = "spec.replicas"
    status_replicas: str = "status.replicas"
    selector: str | None = None


class Conversion(Protocol):
    """Converts objects for a view of another resource (`Resource.stored_as`)."""

    def from_storage(self, obj: Object) -> Object:
        """Converts a stored object to the view's form."""
        ...

    def to_storage(self, obj: Object) -> Object:
        """Converts an object of the view to its stored form."""
        ...


@dataclass(frozen=True, slots=True)
class Resource:
    """One resource in one group; `versions` are the served ones, the first is preferred."""

    group: str
    versions: tuple[str, ...]
    storage_version: str
    plural: str
    singular: str
    kind: str
    namespaced: bool = True
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    has_status: bool = False
    scale: ScalePaths | None = None
    subresources: tuple[str, ...] = ()
    generation: bool = False
    strategies: dict[str, Strategy] = field(default_factory=dict)
    custom: bool = False
    stored_as: str | None = None
    """The key of the resource that stores the objects, if this resource is only a view of it."""
    collection_deletes: bool = True
    """Whether all objects of a namespace, or of the cluster, can be deleted in one request."""
    warning: str = ""
    """An optional warning returned with every request for this resource."""
    returns_deleted: bool = False
    """Whether a delete returns the object even if it is gone. Kubernetes decides this for each kind."""
    selectable: frozenset[str] = frozenset()
    """Fields that a field selector may name, besides metadata.name and metadata.namespace."""
    name_rule: Callable[[str, str], list[FieldError]] = names.check_dns_subdomain
    conversion: Conversion | None = None
    """Converts between this view and the stored objects. Set together with `stored_as`."""
    columns: dict[str, tuple[dict[str, Any], ...]] = field(default_factory=dict)
    """Printer columns by version, as CRDs give them (name, type, jsonPath, ...)."""

    @property
    def key(self) -> str:
        """The resource's name in the registry: `plural[.group]`."""
        return f"{self.plural}.{self.group}" if self.group else self.plural

    @property
    def list_kind(self) -> str:
        """The kind of a list of these objects, such as "PodList"."""
        return f"{self.kind}List"

    def api_version(self, version: str | None = None) -> str:
        """Returns `group/version` (just `version` in the core group), by default for the storage version."""
        version = version or self.storage_version
        return f"{self.group}/{version}" if self.group else version

    def strategy(self, version: str | None = None) -> Strategy:
        """Returns the strategy of a served version, by default the storage version."""
        return self.strategies[version or self.storage_version]


class Catalog:
    """All resources by key, by path and by kind. CRDs add and remove theirs while the server runs."""

    def __init__(self) -> None:
        self._by_key: dict[str, Resource] = {}
        self.revision = 0
        """Grows with every change, for caches of discovery and OpenAPI."""

    def add(self, resource: Resource) -> None:
        """Serves a resource, replacing any with the same key."""
        self._by_key[resource.key] = resource
        self.revision += 1

    def remove(self, key: str) -> None:
        """Stops serving a resource. Its objects are not touched."""
        if self._by_key.pop(key, None) is not None:
            self.revision += 1

    def __iter__(self) -> Iterator[Resource]:
        return iter(self._by_key.values())

    def find(self, key: str) -> Resource | None:
        """Returns the resource with the key, such as "jobs.batch", or None if it is not served."""
        return self._by_key.get(key)

    def get(self, key: str) -> Resource:
        """Returns the resource with this key (`pods`, `statefulsets.apps`).

        Raises NotFound if there is none.
        """
        resource = self._by_key.get(key)
        if resource is None:
            raise NotFound(f'the server doesn\'t have a resource type "{key}"')
        return resource

    def get_by_path(self, group: str, version: str, plural: str) -> Resource:
        """Returns the resource at `/apis/GROUP/VERSION/.../PLURAL`. Raises NotFound if there is none."""
        resource = self._by_key.get(f"{plural}.{group}" if group else plural)
        if resource is None or version not in resource.versions:
            raise NotFound.for_unknown_path() if self.is_builtin_group(group) else NotServed()
        return resource

    def is_builtin_group(self, group: str) -> bool:
        """Returns whether the group has a built-in resource, as opposed to only CRDs or nothing."""
        return any(resource.group == group and not resource.custom for resource in self._by_key.values())

    def get_by_kind(self, api_version: str, kind: str) -> Resource:
        """Returns the resource for an apiVersion and kind. Raises NotFound if there is none."""
        group, _, version = api_version.rpartition("/")
        for resource in self._by_key.values():
            if resource.kind == kind and resource.group == group and version in resource.versions:
                return resource
        raise NotFound(f'no matches for kind "{kind}" in version "{api_version}"')
