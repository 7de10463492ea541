"""Partitions operations by key, merging keys that one operation touches together."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import chain
from operator import attrgetter

from faultlab.checker.models.base import Model
from faultlab.history.operations import Operation

_START = attrgetter("start")


class KeySets:
    """Union-find over the keys that operations touch."""

    def __init__(self) -> None:
        self.parent: dict[str | None, str | None] = {}

    def find_root(self, key: str | None) -> str | None:
        """Returns the representative of the key's set."""
        parent = self.parent
        while parent[key] != key:
            parent[key] = parent[parent[key]]
            key = parent[key]
        return key

    def add(self, operations: Iterable[Operation], model: Model) -> dict[str | None, list[Operation]]:
        """Joins the keys that each operation touches, and returns the operations that matter, by their first
        key.

        Raises HistoryError as `Model.keys` does.
        """
        by_first_key: defaultdict[str | None, list[Operation]] = defaultdict(list)
        keys_of = model.keys
        parent = self.parent
        for operation in operations:
            keys = keys_of(operation)
            if operation.outcome != "ok" or len(keys) > 1:
                for key in keys:
                    parent.setdefault(key, key)
                if operation.outcome == "fail" or (
                    operation.outcome == "info" and model.is_read_only(operation)
                ):
                    continue
                for key in keys[1:]:
                    parent[self.find_root(key)] = self.find_root(keys[0])
            by_first_key[keys[0]].append(operation)
        for key in by_first_key:
            parent.setdefault(key, key)
        return by_first_key

    def list_sets(self) -> list[list[str | None]]:
        """Returns the keys of each set."""
        members: dict[str | None, list[str | None]] = {}
        for key in self.parent:
            members.setdefault(self.find_root(key), []).append(key)
        return list(members.values())


def partition(
    operations: Sequence[Operation], model: Model, keys: KeySets | None = None
) -> list[tuple[str, list[Operation]]]:
    """Splits the operations that matter into independent partitions, and returns (name, operations) for each.

    A partition's name is its keys, joined by commas. Objects on different keys are independent, so a history
    has an order exactly if each partition has one (Herlihy and Wing, 1990). `fail` operations are left out,
    since they certainly did not happen, and so are `info` operations that only read, since they change
    nothing and nobody saw their result.

    Partitions are sorted by name and their operations by time, so that nothing depends on hash seeds or on
    the order of lines with equal times. `keys` collects the keys that were touched.
    """
    keys = keys or KeySets()
    by_first_key = keys.add(operations, model)
    partitions: list[tuple[str, list[Operation]]] = []
    for members in keys.list_sets():
        key_operations = sorted(chain.from_iterable(by_first_key.get(key, ()) for key in members), key=_START)
        if len({operation.start for operation in key_operations}) < len(key_operations):
            key_operations.sort(key=_tie_breaking_key)
        partitions.append(
            (", ".join(sorted("(no key)" if key is None else key for key in members)), key_operations)
        )
    return sorted(partitions, key=lambda named: named[0])


def _tie_breaking_key(op: Operation) -> tuple[int | str, ...]:
    """Returns a sort key that orders operations by start, end, process and finally event number."""
    return op.start, op.end is None, op.end or 0, isinstance(op.process, str), op.process, op.index
