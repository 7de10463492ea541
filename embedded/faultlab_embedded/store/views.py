"""Converts objects between their stored form and a served version."""

import msgspec

from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.strategy import Object


def encode_as(resource: Resource, version: str, record: Record) -> bytes:
    """Returns the JSON of a stored object in a served version."""
    # With several versions, an object may still be stored in an earlier storage version.
    if resource.stored_as is None and len(resource.strategies) == 1:
        return record.raw
    return msgspec.json.encode(to_served_version(resource, version, record.decode()))


def encode_item(resource: Resource, version: str, record: Record) -> bytes:
    """Encodes an object as a list item; built-in kinds omit the fields that the list carries."""
    raw = encode_as(resource, version, record)
    if resource.custom:
        return raw
    type_meta = msgspec.json.encode({"apiVersion": resource.api_version(version), "kind": resource.kind})
    head = type_meta[:-1] + b","
    return b"{" + raw[len(head) :] if raw.startswith(head) else raw


def to_served_version(resource: Resource, version: str, obj: Object) -> Object:
    """Returns a stored object as clients of this API version see it.

    Only `apiVersion` changes, unless the resource has a conversion.
    """
    if resource.conversion is not None:
        return resource.conversion.from_storage(obj)
    return {**obj, "apiVersion": resource.api_version(version)}


def to_stored_version(resource: Resource, obj: Object) -> Object:
    """Converts an object of a served version to the form that the registry stores."""
    return obj if resource.conversion is None else resource.conversion.to_storage(obj)
