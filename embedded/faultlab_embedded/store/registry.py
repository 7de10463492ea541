"""The object store. The API server and the controllers read and write objects only through it.

It is synchronous, and meant for one event loop's thread. A write is validated, given its metadata, stored
under the next resourceVersion and appended to the log that watchers follow; or it raises an `ApiError` and
changes nothing. Resources are named `plural[.group]` (`pods`, `statefulsets.apps`). Objects are plain dicts
as on the wire, and each one that is returned is the caller's own copy.
"""

import logging
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import dataclass

import msgspec

from faultlab_embedded.store import deletion
from faultlab_embedded.store.catalog import Catalog, Resource
from faultlab_embedded.store.custom import CRDS, build_custom_resource
from faultlab_embedded.store.database import Database
from faultlab_embedded.store.deletion import DeleteOptions, Removal
from faultlab_embedded.store.errors import (
    AlreadyExists,
    ApiError,
    BadRequest,
    Expired,
    Forbidden,
    GatewayTimeout,
    NotFound,
    PatchFailed,
    Undecodable,
)
from faultlab_embedded.store.log import ChangeLog, EventType, Record
from faultlab_embedded.store.objects import (
    NAMESPACE_MISMATCH_MESSAGE,
    check_identity,
    complete_identity,
    decode_object,
    deep_copy,
    drop_empty_metadata,
    init_server_metadata,
    restore_server_metadata,
    restrict_to_subresource,
    validate_object,
)
from faultlab_embedded.store.patches import apply
from faultlab_embedded.store.strategy import Object
from faultlab_embedded.store.watch import Selection, Watcher
from faultlab_kube.merge_patch import apply_merge_patch

logger = logging.getLogger(__name__)

Records = list[Record]
ObjectKey = tuple[str, str]
"""An object's key within its resource: namespace (empty for cluster-scoped ones) and name."""

NAMESPACES = "namespaces"
EVENTS = "events"
EVERYTHING = "*"
MAX_KEPT_EVENTS = 5_000
"""The limit on Event objects; the oldest is dropped beyond it. Kubernetes drops them after an hour."""


@dataclass(frozen=True, slots=True)
class WriteOptions:
    """The options of a write.

    - `manager`: the field manager, for managedFields.
    - `dry_run`: validate and respond, but store nothing.
    - `strict`: unknown fields are an error.
    - `warnings`: collects warnings for the client, unless it is None.
    - `duplicate_fields`: the paths of fields that the body gave more than once.
    - `validate`: False only for objects that are known to be valid.
    """

    manager: str = "embedded"
    dry_run: bool = False
    strict: bool = False
    warnings: list[str] | None = None
    duplicate_fields: tuple[str, ...] = ()
    validate: bool = True


DEFAULT_WRITE_OPTIONS = WriteOptions()
BACKGROUND = DeleteOptions(propagation="Background")


class Registry:
    """Stores the objects of all resources; see the module's docstring for the rules."""

    def __init__(self, catalog: Catalog, database: Database) -> None:
        self.catalog = catalog
        self._database = database
        self._version = database.version
        self._records: dict[str, dict[ObjectKey, Record]] = {}
        for record in database.load():
            self._records.setdefault(record.resource, {})[record.namespace, record.name] = record
        for record in self._records.get(CRDS, {}).values():
            catalog.add(build_custom_resource(record.decode()))
        # The change logs start empty, so watches from an earlier version must restart.
        self._floor = self._version
        self._logs: dict[str, ChangeLog] = {}
        self._everything = ChangeLog(self._floor)

    def close(self) -> None:
        """Flushes everything to disk. The registry must not be used afterwards."""
        self._database.close()

    # Reading

    @property
    def version(self) -> int:
        """The resourceVersion of the latest write to any object."""
        return self._version

    def get(self, resource: str, namespace: str | None, name: str) -> Object:
        """Returns a copy of an object. Raises NotFound."""
        return self.get_record(resource, namespace, name).decode()

    def get_record(self, resource: str, namespace: str | None, name: str) -> Record:
        """Returns an object as it is stored: its encoded JSON, with its uid, version and labels.

        Raises NotFound.
        """
        found = self.find(resource, namespace, name)
        if found is None:
            raise NotFound.of(resource, name)
        return found

    def find(self, resource: str, namespace: str | None, name: str) -> Record | None:
        """Returns an object as it is stored (its encoded JSON, uid, version and labels), or None if it does
        not exist. For a namespaced resource, no namespace means `default`.
        """
        kind = self.catalog.get(resource)
        key = ((namespace or "default") if kind.namespaced else "", name)
        return self._records.get(resource, {}).get(key)

    def list(self, resource: str, namespace: str | None = None, labels: str | None = None) -> list[Object]:
        """Returns the matching objects, sorted by namespace and name.

        Without `namespace`, from all namespaces.
        """
        selection = Selection.parse(namespace, labels, None)
        return [record.decode() for record in self.iter_records(resource, selection)]

    def iter_records(self, resource: str, selection: Selection) -> Iterator[Record]:
        """Yields the selected objects as stored records, sorted by namespace and name."""
        self.catalog.get(resource)
        stored = self._records.get(resource, {})
        return (record for key in sorted(stored) if selection.matches(record := stored[key]))

    # Writing

    def create(self, resource: str, obj: Object, write: WriteOptions = DEFAULT_WRITE_OPTIONS) -> Object:
        """Stores and returns a new object.

        Raises AlreadyExists, Invalid or BadRequest; NotFound or Forbidden if its namespace is missing or
        terminating.
        """
        kind = self.catalog.get(resource)
        obj = deep_copy(obj)
        meta = complete_identity(kind, obj)
        init_server_metadata(kind, meta)
        meta.pop("managedFields", None)
        return self._create(kind, obj, write)

    def update(
        self,
        resource: str,
        obj: Object,
        subresource: str | None = None,
        write: WriteOptions = DEFAULT_WRITE_OPTIONS,
    ) -> Object:
        """Replaces an object, or only its status.

        A resourceVersion or uid in the object must be the current one, or Conflict is raised. Without them,
        the last write wins. A write that changes nothing keeps the resourceVersion.
        """
        kind = self.catalog.get(resource)
        obj = deep_copy(obj)
        meta = complete_identity(kind, obj)
        old = self.get_record(resource, meta.get("namespace"), meta.get("name", ""))
        return self._replace(kind, obj, old, subresource, write)

    def patch(
        self,
        resource: str,
        namespace: str | None,
        name: str,
        patch: Object,
        subresource: str | None = None,
        write: WriteOptions = DEFAULT_WRITE_OPTIONS,
    ) -> Object:
        """Applies a merge patch (RFC 7386) to an object, or only to its status."""
        return self.modify(
            resource, namespace, name, lambda obj: apply_merge_patch(obj, patch), subresource, write
        )

    def modify(
        self,
        resource: str,
        namespace: str | None,
        name: str,
        change: Callable[[Object], Object],
        subresource: str | None = None,
        write: WriteOptions = DEFAULT_WRITE_OPTIONS,
    ) -> Object:
        """Atomically passes a copy of an object to `change`, stores the result, and returns the stored
        object. Raises NotFound, or PatchFailed if the result cannot be decoded.
        """
        kind = self.catalog.get(resource)
        old = self.get_record(resource, namespace, name)
        obj = deep_copy(change(old.decode()))
        try:
            return self._store_patched(kind, obj, old, subresource, write)
        except Undecodable as error:
            raise PatchFailed.for_undecodable_result(obj, error.why) from None

    def _store_patched(
        self, kind: Resource, obj: Object, old: Record, subresource: str | None, write: WriteOptions
    ) -> Object:
        """Replaces `old` with the patched object. Raises BadRequest if its name or namespace changed."""
        meta = complete_identity(kind, obj)
        if meta.get("namespace", "") != old.namespace:
            raise BadRequest(NAMESPACE_MISMATCH_MESSAGE)
        if meta.get("name") != old.name:
            raise BadRequest(
                f"the name of the object ({meta.get('name')}) does not match the name on the URL ({old.name})"
            )
        return self._replace(kind, obj, old, subresource, write, patching=True)

    def apply(self, obj: Object, manager: str = "embedded", *, validate: bool = True) -> Object:
        """Creates or updates one object by server-side apply, with force."""
        kind = self.catalog.get_by_kind(obj.get("apiVersion", ""), obj.get("kind", ""))
        return self.apply_fields(kind.key, obj, WriteOptions(manager=manager, validate=validate), force=True)

    def apply_fields(
        self,
        resource: str,
        obj: Object,
        write: WriteOptions = DEFAULT_WRITE_OPTIONS,
        subresource: str | None = None,
        *,
        force: bool = False,
    ) -> Object:
        """Performs a server-side apply, which creates a missing object, and returns the result.

        See `store.patches.apply` for field ownership. Raises ApplyConflict unless `force` is set.
        """
        kind = self.catalog.get(resource)
        obj = deep_copy(obj)
        meta = complete_identity(kind, obj)
        if meta.get("managedFields"):
            raise BadRequest("metadata.managedFields must be nil")
        name = str(meta.get("name") or "")
        old = self.find(resource, meta.get("namespace"), name)
        if old is None:
            if subresource is not None:
                raise NotFound.of(resource, name)
            applied = apply.create_from_apply(kind, obj, write.manager)
            for implied in ("resourceVersion", "uid"):
                applied["metadata"].pop(implied, None)
            init_server_metadata(kind, applied["metadata"])
            return self._create(kind, applied, write)
        applied = apply.merge_applied(kind, old.decode(), obj, write.manager, subresource, force=force)
        return self._replace(kind, applied, old, subresource, write, has_managed_fields=True, patching=True)

    def delete(
        self,
        resource: str,
        namespace: str | None,
        name: str,
        grace_seconds: int | None = None,
        propagation: str = "Background",
    ) -> Object | None:
        """Deletes an object, or marks it for deletion if it has finalizers or a grace period.

        Returns the marked object, or None if it is already gone. Raises NotFound.
        """
        options = DeleteOptions(grace_seconds=grace_seconds, propagation=propagation)
        removal = self.remove(resource, namespace, name, options)
        return None if removal.gone else removal.obj

    def remove(
        self,
        resource: str,
        namespace: str | None,
        name: str,
        options: DeleteOptions,
        write: WriteOptions = DEFAULT_WRITE_OPTIONS,
    ) -> Removal:
        """Deletes an object, or only marks it if it must wait for a grace period, finalizers or its contents.
        Deletes the contents of a namespace or CRD too. Returns the object and whether it is gone. Raises
        NotFound, or Conflict if a precondition fails.
        """
        kind = self.catalog.get(resource)
        old = self.get_record(resource, namespace, name)
        deletion.check_preconditions(kind, old, options)
        before = old.decode()
        obj = old.decode()
        kind.strategy().check_delete(obj)
        content = self._list_contents(kind, obj)
        gone = deletion.mark_for_deletion(resource, obj, options, has_content=bool(content))
        if write.dry_run or options.dry_run:
            return Removal(obj, gone)
        if gone:
            self._drop(kind, obj, old)
            return Removal(obj, True)
        kind.strategy().prepare_delete(obj)
        if obj != before:
            self._store(kind, "MODIFIED", obj, old)
        for record in content:
            if (record.namespace, record.name) in self._records.get(record.resource, {}):
                self.remove(record.resource, record.namespace, record.name, BACKGROUND)
        return Removal(obj, self.find(resource, namespace, name) is None)

    # Watching

    async def watch(self, resource: str) -> AsyncIterator[tuple[EventType, Object]]:
        """Yields the objects of a resource (`*` for all) as ADDED, and then each change, in order.

        A reader that falls further behind than the log reaches gets the objects deleted meanwhile as DELETED,
        in the last state that it saw, followed by all existing objects as ADDED.
        """
        seen: dict[str, Record] = {}
        while True:
            before = seen
            seen = {record.uid: record for record in self._list_existing(resource)}
            watcher = self.follow(resource, self._version, Selection())
            try:
                for record in before.values():
                    if record.uid not in seen:
                        yield "DELETED", record.decode()
                for record in seen.values():
                    yield "ADDED", record.decode()
                while True:
                    for event, record in await watcher.next():
                        seen[record.uid] = record
                        if event == "DELETED":
                            del seen[record.uid]
                        yield event, record.decode()
            except Expired:
                logger.warning("the watch on %s fell behind and starts over", resource)
            finally:
                watcher.close()

    def _list_existing(self, resource: str) -> Records:
        """Returns the stored records of one resource or of EVERYTHING."""
        keys = list(self._records) if resource == EVERYTHING else [resource]
        existing: Records = []
        for key in keys:
            existing += self.iter_records(key, Selection())
        return existing

    def follow(self, resource: str, since: int, selection: Selection) -> Watcher:
        """Returns a watcher of the changes after version `since`.

        Raises Expired if that version is too old, and GatewayTimeout if it is in the future.
        """
        if since > self._version:
            raise GatewayTimeout.for_future_version(since, self._version)
        return Watcher(self._get_log(resource), since, selection)

    def _get_log(self, resource: str) -> ChangeLog:
        """Returns the change log of a served resource, created on first use, or the log of EVERYTHING."""
        if resource == EVERYTHING:
            return self._everything
        log = self._logs.get(resource)
        if log is None:
            self.catalog.get(resource)
            log = self._logs[resource] = ChangeLog(self._floor)
        return log

    # How a write is done

    def _create(self, kind: Resource, obj: Object, write: WriteOptions) -> Object:
        """Fills in a new object's defaults, validates it, stores it unless the write is a dry run, and
        returns it. Raises AlreadyExists if the name is taken.
        """
        meta = obj["metadata"]
        namespace = meta["namespace"] if kind.namespaced else ""
        self._check_container(kind, namespace, str(meta.get("name", "")))
        version = obj["apiVersion"].rpartition("/")[2]
        strategy = kind.strategy(version)
        if kind.has_status:
            obj.pop("status", None)
        decode_object(
            kind, obj, strict=write.strict, warnings=write.warnings, duplicate_fields=write.duplicate_fields
        )
        drop_empty_metadata(meta)
        strategy.set_defaults(obj)
        strategy.prepare_create(obj)
        if write.validate:
            validate_object(kind, obj, None, None)
        obj["apiVersion"] = kind.api_version()
        existing = self._records.get(kind.key, {}).get((namespace, meta["name"]))
        if existing is not None:
            is_terminating = "deletionTimestamp" in existing.decode()["metadata"]
            raise AlreadyExists.of(kind.key, meta["name"], terminating=is_terminating)
        return obj if write.dry_run else self._store(kind, "ADDED", obj, None)

    def _replace(
        self,
        kind: Resource,
        obj: Object,
        old: Record,
        subresource: str | None,
        write: WriteOptions,
        *,
        has_managed_fields: bool = False,
        patching: bool = False,
    ) -> Object:
        """Validates `obj`, stores it over `old` unless it is unchanged or the write is a dry run, and returns
        it. Removes a terminating object instead once nothing holds it back. With `has_managed_fields`, its
        managedFields are already up to date.
        """
        before = old.decode()
        meta = obj["metadata"]
        old_meta = before["metadata"]
        check_identity(kind, meta, old, subresource, patching=patching)
        strategy = kind.strategy(obj["apiVersion"].rpartition("/")[2])
        decode_object(
            kind, obj, strict=write.strict, warnings=write.warnings, duplicate_fields=write.duplicate_fields
        )
        drop_empty_metadata(meta)
        obj = restrict_to_subresource(obj, before, subresource, has_status=kind.has_status)
        restore_server_metadata(obj["metadata"], old_meta)
        strategy.set_defaults(obj)
        strategy.prepare_update(obj, before, subresource)
        if not has_managed_fields:
            apply.track_update(kind, before, obj, write.manager, subresource)
        if write.validate:
            validate_object(kind, obj, before, subresource)
        obj["apiVersion"] = kind.api_version()
        if obj == before:
            return obj
        if kind.generation and strategy.get_generation_fields(obj) != strategy.get_generation_fields(before):
            obj["metadata"]["generation"] = old_meta.get("generation", 0) + 1
        if write.dry_run:
            return obj
        if deletion.can_be_removed(obj["metadata"]) and not self._list_contents(kind, obj):
            self._drop(kind, obj, old)
            return obj
        return self._store(kind, "MODIFIED", obj, old)

    def _store(self, kind: Resource, event: EventType, obj: Object, old: Record | None) -> Object:
        """Persists the object at the next version, notifies the watchers, and returns the object.

        A CRD is also added to the catalog, and a new Event may displace the oldest.
        """
        record = self._make_next_record(kind, obj)
        self._database.put(record)
        self._records.setdefault(kind.key, {})[record.namespace, record.name] = record
        if kind.key == CRDS:
            self.catalog.add(build_custom_resource(obj))
        self._publish(event, record, old)
        if kind.key == EVENTS and old is None:
            self._forget_oldest_event(kind)
        return obj

    def _forget_oldest_event(self, kind: Resource) -> None:
        """Drops the oldest Event if there are more than MAX_KEPT_EVENTS."""
        events = self._records[EVENTS]
        if len(events) > MAX_KEPT_EVENTS:
            oldest = next(iter(events.values()))
            self._drop(kind, oldest.decode(), oldest)

    def _drop(self, kind: Resource, obj: Object, old: Record) -> None:
        """Removes the object from storage for good, and notifies the watchers.

        This may complete the deletion of the object's namespace or CRD.
        """
        record = self._make_next_record(kind, obj)
        self._database.remove(record)
        del self._records[kind.key][old.namespace, old.name]
        self._publish("DELETED", record, old)
        if kind.key == CRDS:
            self.catalog.remove(build_custom_resource(obj).key)
        self._finish_container(kind, old.namespace)

    def _make_next_record(self, kind: Resource, obj: Object) -> Record:
        """Allocates the next resourceVersion, writes it into `obj`, and returns the object's record."""
        self._version += 1
        # apiVersion and kind come first, so that lists of built-in kinds can cut them from their items.
        obj = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], **obj}
        meta = obj["metadata"]
        meta["resourceVersion"] = str(self._version)
        labels = dict(meta.get("labels") or {})
        raw = msgspec.json.encode(obj)
        namespace = meta.get("namespace", "")
        return Record(kind.key, namespace, meta["name"], meta["uid"], self._version, labels, raw)

    def _publish(self, event: EventType, record: Record, old: Record | None) -> None:
        """Appends the change to its resource's log and to the log of all resources, for the watchers."""
        self._get_log(record.resource).append(event, record, old)
        self._everything.append(event, record, old)

    # Checks

    def _check_container(self, kind: Resource, namespace: str, name: str) -> None:
        """Raises NotFound if the new object's namespace is missing, and Forbidden if it or the CRD is
        terminating.
        """
        if kind.custom:
            crd = self._records.get(CRDS, {}).get(("", kind.key))
            if crd is not None and "deletionTimestamp" in crd.decode()["metadata"]:
                reason = "create not allowed while custom resource definition is terminating"
                details = {"name": name, "group": kind.group, "kind": kind.plural}
                raise Forbidden(f'{kind.key} "{name}" is forbidden: {reason}', details=details)
        if not kind.namespaced:
            return
        found = self._records.get(NAMESPACES, {}).get(("", namespace))
        if found is None:
            raise NotFound.of(NAMESPACES, namespace)
        if "deletionTimestamp" in found.decode()["metadata"]:
            reason = f"unable to create new content in namespace {namespace} because it is being terminated"
            cause = {
                "reason": "NamespaceTerminating",
                "message": f"namespace {namespace} is being terminated",
                "field": "metadata.namespace",
            }
            raise Forbidden.of(kind.key, name, reason, [cause])

    # Namespaces and CRDs contain other objects, and are removed after them

    def _list_contents(self, kind: Resource, obj: Object) -> Records:
        """Returns the objects in a namespace, or of a CRD's kind. Other objects contain none."""
        if kind.key == NAMESPACES:
            name = obj["metadata"]["name"]
            contents: Records = []
            for records in self._records.values():
                contents += [record for record in records.values() if record.namespace == name]
            return contents
        if kind.key == CRDS:
            return list(self._records.get(obj["metadata"]["name"], {}).values())
        return []

    def _finish_container(self, kind: Resource, namespace: str) -> None:
        """Removes a terminating namespace or CRD that was only waiting for its last object."""
        waiting: list[ObjectKey] = []
        if kind.namespaced:
            waiting.append((NAMESPACES, namespace))
        if kind.custom:
            waiting.append((CRDS, kind.key))
        for resource, name in waiting:
            record = self._records.get(resource, {}).get(("", name))
            if record is None:
                continue
            obj = record.decode()
            container_kind = self.catalog.get(resource)
            if deletion.can_be_removed(obj["metadata"]) and not self._list_contents(container_kind, obj):
                self._drop(container_kind, obj, record)


__all__ = ["ApiError", "DeleteOptions", "Registry", "Removal", "Selection", "Watcher", "WriteOptions"]
