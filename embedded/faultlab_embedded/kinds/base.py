"""Behaviour that all built-in kinds share: their shape comes from Kubernetes' own schemas."""

from collections.abc import Sequence

from faultlab_embedded.schema.builtin import get_schema
from faultlab_embedded.schema.decoding import canonicalize, find_type_error
from faultlab_embedded.schema.structural import prune
from faultlab_embedded.store.errors import FieldError, Undecodable
from faultlab_embedded.store.strategy import Object, Schema, Strategy


class BuiltinStrategy(Strategy):
    """The strategy of a built-in kind, decoded by its schema. Kinds override `default` and `check`."""

    def __init__(self, group: str, version: str, kind: str) -> None:
        schema = get_schema(group, version, kind)
        assert schema is not None, f"{kind} of {group} is not in builtin.json: run tools/builtin_schemas.py"
        self.schema: Schema = schema
        self._kind = kind
        self._version = version

    def decode(self, obj: Object) -> list[str]:
        """Prunes and canonicalizes the object in place, and returns the unknown fields that were removed.

        Raises Undecodable if a value has the wrong type.
        """
        problem = find_type_error(obj, self.schema)
        if problem is not None:
            raise Undecodable(self._kind, self._version, self._kind, problem)
        unknown = prune(obj, self.schema)
        canonicalize(obj, self.schema)
        return unknown

    def validate(self, obj: Object, old: Object | None, subresource: str | None) -> Sequence[FieldError]:
        """Returns the errors that `check` finds. Writes to the status subresource are not checked."""
        if subresource == "status":
            return ()
        return self.check(obj, old)

    def check(self, obj: Object, old: Object | None) -> list[FieldError]:
        """Returns the validation errors of an object, apart from its status. `old` is None on create."""
        del obj, old
        return []
