"""The real-time order of one partition's operations, as a search needs it.

A search walks over the *returns* of the operations that certainly happened, numbered 0..n-1 in the order in
which they returned. At frontier f, all operations before f are already ordered, and f is the next that must
be made to fit. The operations that may come next are those open at f: invoked no later than f returned (equal
times are concurrent), and not yet ordered.

Lowe's memoisation remembers the set of ordered operations and the state. Everything before f is ordered, and
nothing later is unless it is open at f. So f and the set of open operations that are ordered say the same.
Each open operation occupies a slot, one bit of a small mask, from its invocation to its return. So the bit
set is as wide as the concurrency, not as the history.
"""

import heapq
from bisect import bisect_left
from collections.abc import Mapping, Sequence


class Timeline:
    """Slots and open sets for operations given by their starts and ends (ends in ascending order).

    `infos` are the starts of the operations that may take effect at any later time or never. They occupy no
    slot. `info_from[i]` is the first frontier at which the i-th of them may be used (n if there is none).
    """

    def __init__(self, starts: Sequence[int], ends: Sequence[int], infos: Sequence[int]) -> None:
        count = len(starts)
        self.count = count
        self.opens = [bisect_left(ends, start) for start in starts]
        """The first frontier at which each operation is open."""
        self.info_from = [bisect_left(ends, start) for start in infos]
        self.bits = [0] * count
        self.open: list[tuple[int, ...]] = []
        """The operations that are open at each frontier, earliest return first."""
        self.width = 0
        self._assign_slots(starts)

    def _assign_slots(self, starts: Sequence[int]) -> None:
        """Gives overlapping operations different bits, and lists the open operations at each frontier."""
        arrivals = sorted(range(self.count), key=lambda index: (self.opens[index], starts[index], index))
        slots = [0] * self.count
        free: list[int] = []
        position = 0
        present: list[int] = []
        for frontier in range(self.count):
            while position < self.count and self.opens[arrivals[position]] <= frontier:
                index = arrivals[position]
                position += 1
                if free:
                    slots[index] = heapq.heappop(free)
                else:
                    slots[index] = self.width
                    self.width += 1
                self.bits[index] = 1 << slots[index]
                present.append(index)
            present.sort()
            self.open.append(tuple(present))
            present.remove(frontier)
            heapq.heappush(free, slots[frontier])

    @property
    def memory_bytes(self) -> int:
        """An estimate of the memory used by the open sets."""
        return 150 * self.count + 8 * sum(map(len, self.open))


class Links:
    """Operations that must wait for another one although their times allow either order.

    `links` maps indexes among the searched operations to their predecessors' indexes. `numbers` has the index
    of each return, and `infos` that of each operation that may never have happened.
    """

    def __init__(self, links: Mapping[int, int], numbers: Sequence[int], infos: Sequence[int]) -> None:
        self.any = bool(links)
        """Whether there are any links to check."""
        returns = {position: index for index, position in enumerate(numbers)} if links else {}
        self._before = {
            returns[position]: returns[before] for position, before in links.items() if position in returns
        }
        self._before_info = {
            number: returns[links[position]] for number, position in enumerate(infos) if position in links
        }
        self.followed = frozenset((*self._before.values(), *self._before_info.values()))
        """The operations that another one waits for."""

    def may_follow(self, index: int, frontier: int, mask: int, bits: Sequence[int]) -> bool:
        """Returns whether the operation's predecessor, if it has one, is already ordered."""
        before = self._before.get(index, -1)
        return before < frontier or bool(mask & bits[before])

    def info_may_follow(self, number: int, frontier: int, mask: int, bits: Sequence[int]) -> bool:
        """Returns whether an info operation's predecessor, if it has one, is already ordered."""
        before = self._before_info.get(number, -1)
        return before < frontier or bool(mask & bits[before])
