"""A member's durable key-value table, as its protocol sees it."""

from collections.abc import Iterator, Mapping, MutableMapping


class Table[K, V](MutableMapping[K, V]):
    """A dict that tracks its changes. Values are immutable and never None: to change one, assign another."""

    def __init__(self, rows: Mapping[K, V] | None = None) -> None:
        self._rows = dict(rows or {})
        self._changes: dict[K, V | None] = {}

    def __getitem__(self, key: K) -> V:
        return self._rows[key]

    def __setitem__(self, key: K, value: V) -> None:
        if value is None:
            raise ValueError(f"a table cannot hold None; delete the key {key!r} instead")
        self._rows[key] = self._changes[key] = value

    def __delitem__(self, key: K) -> None:
        del self._rows[key]
        self._changes[key] = None

    def __iter__(self) -> Iterator[K]:
        return iter(self._rows)

    def __len__(self) -> int:
        return len(self._rows)

    def take_changes(self) -> dict[K, V | None]:
        """Returns the rows changed since the last call, None for deleted ones. Only the host calls this."""
        changes = self._changes
        self._changes = {}
        return changes
