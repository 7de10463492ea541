"""The wire type of empty and null replies.

A `Result` does not say whether an empty collection is a map, a set or an array. The connection adds that from
the command, because results are stored in sessions and must stay identical on members of all versions.
"""

from .encoder import Result
from .handler import CommandSpec, Shape, Slot

NULL_ARRAY = "*-1"
"""RESP2's null array. Like a status line, it goes on the wire as it is."""
_EMPTY_SET = "~0"


def get_reply_shape(spec: CommandSpec, args: list[bytes]) -> Shape | None:
    """Returns the shape of the reply to this request, or None if the result can be encoded as it is."""
    return None if spec.shape == "arrayIfCount" and len(args) == 2 else spec.shape


def apply_shape(result: Result, shape: Shape | None, resp3: bool) -> Result:
    """Converts an empty or null result to the type that Redis would reply with.

    Other results, and all results without a `shape`, are returned unchanged.
    """
    if shape == "arrayIfCount":
        return NULL_ARRAY if result is None and not resp3 else result
    if shape is None or result not in ([], {}):
        return result
    if shape == "map":
        return {}
    return _EMPTY_SET if shape == "set" and resp3 else []


class ShapedSlot:
    """Applies `apply_shape` to a reply."""

    __slots__ = ("_resp3", "_shape", "_slot")

    def __init__(self, slot: Slot, shape: Shape, resp3: bool) -> None:
        self._slot = slot
        self._shape: Shape = shape
        self._resp3 = resp3

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Shapes the result and passes it on."""
        self._slot.resolve(apply_shape(result, self._shape, self._resp3), member, term)
