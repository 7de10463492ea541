"""Kind-specific storage behaviour: shape, defaults, checks, and what a write may change."""

from collections.abc import Sequence
from typing import Any

from faultlab_embedded.store.errors import FieldError

Object = dict[str, Any]
Schema = dict[str, Any]


class Strategy:
    """The storage behaviour of one kind. The base class treats an object as data with `spec` and `status`.

    `decode`, `set_defaults` and the `prepare_` methods may change the object in place, while `validate` only
    reads it. No method does I/O.
    """

    schema: Schema | None = None
    """The kind's schema with all references resolved. It decides how lists merge and how fields are owned."""

    def get_published_schema(self) -> Schema:
        """Returns the schema as OpenAPI publishes it."""
        return self.schema or {}

    def decode(self, obj: Object) -> list[str]:
        """Checks the object's types and drops its unknown fields, in place.

        Returns the paths of the unknown fields, for the caller to warn about or reject. Raises BadRequest if
        a value has the wrong type.
        """
        del obj
        return []

    def set_defaults(self, obj: Object) -> None:
        """Fills in the defaults of missing fields, in place."""

    def prepare_create(self, obj: Object) -> None:
        """Sets the fields that only the server decides on creation, in place (a pod starts Pending)."""

    def prepare_update(self, obj: Object, old: Object, subresource: str | None) -> None:
        """Carries over from `old` the fields that this write may not change, in place."""

    def check_delete(self, obj: Object) -> None:
        """Raises Forbidden if this object may never be deleted."""

    def prepare_delete(self, obj: Object) -> None:
        """Updates an object that stays while it is being deleted, in place (a namespace's phase)."""

    def validate(self, obj: Object, old: Object | None, subresource: str | None) -> Sequence[FieldError]:
        """Returns all validation errors of `obj`. `old` is None on create."""
        del obj, old, subresource
        return ()

    def get_generation_fields(self, obj: Object) -> Object:
        """Returns the fields of an object whose change increments `metadata.generation`."""
        return {key: value for key, value in obj.items() if key not in ("metadata", "status")}
