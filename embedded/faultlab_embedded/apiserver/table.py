"""Tables: what `kubectl get` shows (meta.k8s.io/v1 Table)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from faultlab_embedded.kinds.columns import BUILTIN_COLUMNS, NAME, Column, make_age_column, make_custom_column
from faultlab_embedded.kinds.podcolumns import build_row_conditions
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.strategy import Object

Columns = Sequence[Column]


def get_columns(resource: Resource, version: str) -> Columns:
    """Returns a resource's columns: the built-in ones, those from its CRD, or else name and age."""
    if resource.custom:
        crd_columns = [make_custom_column(definition) for definition in resource.columns.get(version, ())]
        return (NAME, *(crd_columns or [make_age_column("date")]))
    return BUILTIN_COLUMNS.get(resource.key, (NAME, make_age_column()))


def build_table(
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
    except (KeyError, TypeError, ValueError, AttributeError, IndexError):
        return "<unknown>"
