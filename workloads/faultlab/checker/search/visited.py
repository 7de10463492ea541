"""The visited set of a search: Lowe's memoisation, with dominance over the info operations used.

Two configurations that agree in everything but the info operations they have put in are not equal: the one
that used fewer can do all that the other can. So only the minimal sets are kept, as bit masks.
"""

from collections.abc import Hashable


class Visited[K: Hashable]:
    """Configurations by key, each with the minimal sets of used info operations that reached it."""

    __slots__ = ("_least",)

    def __init__(self) -> None:
        self._least: dict[K, int | list[int]] = {}

    def __len__(self) -> int:
        return len(self._least)

    def check_and_add(self, key: K, used: int) -> bool:
        """Returns whether a configuration at least as good was visited. If not, remembers this one."""
        before = self._least.get(key)
        if before is None:
            self._least[key] = used
            return False
        if isinstance(before, int):
            if before & used == before:
                return True
            before = [before]
        for other in before:
            if other & used == other:
                return True
        self._least[key] = [*(other for other in before if used & other != used), used]
        return False
