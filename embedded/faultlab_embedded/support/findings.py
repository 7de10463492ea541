"""Finds the unsupported fields that an object sets. Pure."""

from collections.abc import Iterator
from typing import NamedTuple

from faultlab_embedded.schema.builtin import Schema, get_schema
from faultlab_embedded.schema.decoding import GO_TYPE
from faultlab_embedded.support.classes import FieldUse, Unsupported
from faultlab_embedded.support.kinds import TYPES
from faultlab_kube.objects import Object, join_path


def _index_unsupported() -> dict[tuple[str, str], Unsupported]:
    """Returns the unsupported fields by (type name, field name)."""
    index: dict[tuple[str, str], Unsupported] = {}
    for owner_type, fields in TYPES.items():
        for names, unsupported in fields.unsupported.items():
            for name in names.split():
                index[owner_type, name] = unsupported
    return index


_UNSUPPORTED = _index_unsupported()


class Finding(NamedTuple):
    """An unsupported field that an object sets."""

    path: str
    instead: str
    """What happens instead, and what to do about it."""


def find_unsupported_fields(obj: Object) -> list[Finding]:
    """Returns the unsupported fields that a stored, defaulted object sets. A custom resource has none."""
    group, _, version = obj["apiVersion"].rpartition("/")
    return list(_iter_findings(get_schema(group, version, obj["kind"]) or {}, "", (obj,)))


def get_type_name(schema: Schema) -> str:
    """Returns a schema's type name, such as `PodSpec`, or "" for a plain value."""
    return str(schema.get(GO_TYPE, "")).rpartition(".")[2]


def _iter_findings(schema: Schema, path: str, parents: tuple[Object, ...]) -> Iterator[Finding]:
    """Yields a finding for each unsupported field in the last of `parents`, and recursively below."""
    own_type = get_type_name(schema)
    if own_type not in TYPES:
        return
    implemented = TYPES[own_type].implemented.split()
    for name, value in parents[-1].items():
        where = join_path(path, name)
        if value is None:
            continue
        if unsupported := _UNSUPPORTED.get((own_type, name)):
            if unsupported.when(FieldUse(where, value, parents)):
                yield Finding(where, unsupported.instead)
        elif name in implemented and isinstance(value, dict):
            yield from _iter_findings(schema["properties"][name], where, (*parents, value))
        elif name in implemented and isinstance(value, list):
            for index, element in enumerate(value):
                if isinstance(element, dict):
                    items = schema["properties"][name]["items"]
                    yield from _iter_findings(items, f"{where}[{index}]", (*parents, element))
