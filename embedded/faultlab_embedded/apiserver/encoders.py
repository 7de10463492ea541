"""Encodes objects and lists in the form that a client requested: whole, as a Table, or metadata only."""

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import msgspec

from faultlab_embedded.apiserver.formats import Object, ResponseFormat
from faultlab_embedded.apiserver.target import Target
from faultlab_embedded.kinds.columns import BUILTIN_COLUMNS, NAME, Column, make_age_column, make_custom_column
from faultlab_embedded.kinds.podcolumns import build_row_conditions
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.errors import BadRequest, NotAcceptable
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.views import encode_as, encode_item, to_served_version

META_V1 = "meta.k8s.io/v1"
Columns = Sequence[Column]


class ObjectEncoder:
    """Encodes a target's objects in full. Subclasses encode the other representations."""

    def __init__(self, target: Target) -> None:
        self.target = target

    def encode_record(self, record: Record) -> bytes:
        """Encodes a stored object as JSON, in the API version that the request names."""
        return encode_as(self.target.resource, self.target.version, record)

    def encode_list_item(self, record: Record) -> bytes:
        """Encodes a stored object as an item of a list."""
        return encode_item(self.target.resource, self.target.version, record)

    def encode_object(self, obj: Object) -> bytes:
        """Encodes an object that was just written, given in its storage version."""
        return msgspec.json.encode(to_served_version(self.target.resource, self.target.version, obj))

    def encode_list(self, records: Sequence[Record], meta: Object) -> bytes:
        """Encodes a list with its metadata."""
        resource = self.target.resource
        return self._join_items(resource.list_kind, resource.api_version(self.target.version), records, meta)

    def for_watch(self) -> Callable[[Record], bytes]:
        """Returns the function that encodes the objects of one watch's events."""
        return self.encode_record

    def _join_items(self, kind: str, api_version: str, records: Sequence[Record], meta: Object) -> bytes:
        """Returns the JSON of a list of the given kind, joined from the separately encoded records."""
        head = {"kind": kind, "apiVersion": api_version, "metadata": meta}
        items = b",".join(map(self.encode_list_item, records))
        return msgspec.json.encode(head)[:-1] + b',"items":[' + items + b"]}"


class MetadataEncoder(ObjectEncoder):
    """Encodes objects as PartialObjectMetadata."""

    def encode_list_item(self, record: Record) -> bytes:
        """Returns the record as PartialObjectMetadata, which is the same inside and outside a list."""
        return self.encode_record(record)

    def encode_record(self, record: Record) -> bytes:
        """Decodes the stored record and returns the JSON of its PartialObjectMetadata."""
        return self.encode_object(record.decode())

    def encode_object(self, obj: Object) -> bytes:
        """Returns the JSON of the object's PartialObjectMetadata."""
        return msgspec.json.encode(to_partial_metadata(obj))

    def encode_list(self, records: Sequence[Record], meta: Object) -> bytes:
        """Returns the JSON of a PartialObjectMetadataList of the records."""
        return self._join_items("PartialObjectMetadataList", META_V1, records, meta)


class TableEncoder(ObjectEncoder):
    """Encodes objects as rows of a Table with the resource's columns."""

    def __init__(self, target: Target, query: Mapping[str, str], extra_columns: Columns = ()) -> None:
        super().__init__(target)
        self._include = query.get("includeObject") or "Metadata"
        if self._include not in ("Metadata", "Object", "None"):
            raise BadRequest(
                "Unable to convert to Table as requested: includeObject: Invalid value: "
                f"{json.dumps(self._include)}: must be 'Metadata', 'Object', 'None', or empty"
            )
        self._columns: Columns = (*_get_columns(target.resource, target.version), *extra_columns)

    def encode_record(self, record: Record) -> bytes:
        """Returns the JSON of a Table with one row, at the record's resource version."""
        return self._encode_table([record.decode()], {"resourceVersion": str(record.version)})

    def encode_object(self, obj: Object) -> bytes:
        """Returns the JSON of a Table with one row, at the object's resource version."""
        return self._encode_table([obj], {"resourceVersion": obj["metadata"].get("resourceVersion", "")})

    def encode_list(self, records: Sequence[Record], meta: Object) -> bytes:
        """Returns the JSON of a Table with one row for each record."""
        return self._encode_table([record.decode() for record in records], meta)

    def for_watch(self) -> Callable[[Record], bytes]:
        """Returns a function that encodes each record as a Table; only the first defines the columns."""
        header_sent = False

        def encode(record: Record) -> bytes:
            nonlocal header_sent
            body = self._encode_table(
                [record.decode()], {"resourceVersion": str(record.version)}, head=not header_sent
            )
            header_sent = True
            return body

        return encode

    def _encode_table(self, objects: Sequence[Object], meta: Object, *, head: bool = True) -> bytes:
        """Returns the JSON of a Table whose rows embed as much of each object as the client requested."""
        converted = [to_served_version(self.target.resource, self.target.version, obj) for obj in objects]
        included: Sequence[Object | None] = [None] * len(converted)
        if self._include != "None":
            included = (
                converted if self._include == "Object" else [to_partial_metadata(obj) for obj in converted]
            )
        return msgspec.json.encode(_build_table(self._columns, converted, included, meta, head=head))


def to_partial_metadata(obj: Object) -> Object:
    """Returns an object's metadata as PartialObjectMetadata."""
    return {"kind": "PartialObjectMetadata", "apiVersion": META_V1, "metadata": obj["metadata"]}


def choose_encoder(
    target: Target,
    response_format: ResponseFormat,
    query: Mapping[str, str],
    *,
    is_list: bool = False,
    extra_columns: Columns = (),
) -> ObjectEncoder:
    """Returns the encoder for the negotiated format.

    Raises NotAcceptable if the client requests a list as a single object's metadata, or the reverse.
    """
    if response_format.shape == "Table":
        return TableEncoder(target, query, extra_columns)
    if response_format.shape == "object":
        return ObjectEncoder(target)
    if (response_format.shape == "PartialObjectMetadataList") is not is_list:
        what, name = ("a list", "List") if is_list else ("not a list", "")
        raise NotAcceptable(
            f"you requested {response_format.shape}, but the requested object is {what} "
            f"({_get_go_type_name(target)}{name})"
        )
    return MetadataEncoder(target)


def _get_go_type_name(target: Target) -> str:
    """Returns the Go type name that kube-apiserver uses in error messages."""
    if target.resource.custom:
        return "*unstructured.Unstructured"
    return f"*{target.resource.group.partition('.')[0] or 'core'}.{target.resource.kind}"


def _get_columns(resource: Resource, version: str) -> Columns:
    """Returns a resource's columns: the built-in ones, those from its CRD, or else name and age."""
    if resource.custom:
        crd_columns = [make_custom_column(definition) for definition in resource.columns.get(version, ())]
        return (NAME, *(crd_columns or [make_age_column("date")]))
    return BUILTIN_COLUMNS.get(resource.key, (NAME, make_age_column()))


def _build_table(
    columns: Columns,
    objects: Sequence[Object],
    included: Sequence[Object | None],
    meta: Object,
    *,
    head: bool,
) -> Object:
    """Builds a Table with one row for each object.

    `included` has the value of each row's `object` field. Without `head`, the column definitions are omitted
    (in a watch, only the first event has them).
    """
    rows: list[Object] = []
    for obj, row_object in zip(objects, included, strict=True):
        row: Object = {"cells": [_compute_cell(column, obj) for column in columns]}
        if conditions := build_row_conditions(obj):
            row["conditions"] = conditions
        rows.append({**row, "object": row_object})
    return {
        "kind": "Table",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": meta,
        "columnDefinitions": [column.to_definition() for column in columns] if head else None,
        "rows": rows,
    }


def _compute_cell(column: Column, obj: Object) -> Any:
    """Returns the column's value for the object, or "<unknown>" if the object has an unexpected shape."""
    # A column is only a view, so an object of unexpected shape must not fail the whole list.
    try:
        return column.value(obj)
    except KeyError, TypeError, ValueError, AttributeError, IndexError:
        return "<unknown>"
