"""The search for histories of one register: read, write, compare-and-set (a mutex is one as well).

It is Wing and Gong's search ("Testing and Verifying Concurrent Objects", 1993) with Lowe's memoisation
("Testing for Linearizability", 2017): depth first over configurations, each visited once. A configuration is
the set of operations that are already ordered, and the state. An operation is a pair (need, make): it can
happen only in state `need` (in any, if NOTHING), and leaves the state `make` (unchanged, if NOTHING). An
operation is *pending* until it is ordered.

These rules prune the search, each with the reason why it loses nothing:

1. *Reads at once.* A read that may come next and agrees with the state comes next, with no alternative.
   Whatever order completes the history, moving the read to the front changes no state, and no pending
   operation returned before it was invoked. (This is true only of reads: a write of the current value may be
   needed later, to make that value again.)
2. *Info last.* An operation that may never have happened need not be in the order. If the next operation
   after it does not need the value that it makes, it can be left out. So it is placed only where an operation
   that may come next needs that value.
3. *Twins.* Of open operations with the same need and make, the one that returns first goes first, and certain
   ones go before info ones: in any order that does otherwise, the two can be exchanged. Of info twins, the
   earliest invoked is used first.
4. *Dominance.* A configuration that used a superset of another's info operations, all else being equal,
   reaches nothing that the other does not: info operations are never forced.
5. *The last chance to be read.* If a pending operation needs the current value, and no pending operation can
   make it again, the value must not be overwritten before that operation.
6. *Dead values.* All values that no pending operation needs are equivalent (DEAD). Dead writes that may come
   next are put directly before the next overwrite, where nobody sees them.

`links` map an operation to the one that it must follow although their times touch, because one process did
both. It may come next only when that one is ordered. All of the rules move operations forward, which keeps
the links, except that exchanging twins also moves one back: that one must not have another linked to it.
"""

import time
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from faultlab.checker.search.timeline import Links, Timeline
from faultlab.checker.search.visited import Visited

NOTHING = -1
DEAD = 0
_NEVER = 1 << 60
_ENTRY_BYTES = 200

_Configuration = tuple[int, int, int, int]
"""The frontier (see `timeline`), the mask of the open operations that are in the order already, the state,
and the mask of the info operations that were used."""


class Step(NamedTuple):
    """One operation of a register, its values numbered from 1."""

    need: int
    make: int
    start: int
    end: int | None
    """The time of the return; None if the step may take effect at any time after `start`, or never."""


class RegisterSearch:
    """Searches for an order of `steps`. `run` may be called repeatedly until it has an answer.

    It starts from the value `initial`. If that is None, it starts from any value at all: it begins in a
    special start state, which any value that an operation needs may replace, and which never comes back.
    """

    def __init__(
        self, steps: Sequence[Step], initial: int | None, values: int, links: Mapping[int, int]
    ) -> None:
        certain = sorted(
            (step.end, step.start, number) for number, step in enumerate(steps) if step.end is not None
        )
        maybe = sorted((step.start, number) for number, step in enumerate(steps) if step.end is None)
        self.numbers = [number for _, _, number in certain]
        """The index in `steps` of each step that returned, in the order of the returns."""
        self.ends = [end for end, _, _ in certain if end is not None]
        self.timeline = Timeline([start for _, start, _ in certain], self.ends, [start for start, _ in maybe])
        self._links = Links(links, self.numbers, [number for _, number in maybe])
        self.needs: list[int] = []
        self.makes: list[int] = []
        for number in self.numbers:
            need = steps[number].need
            make = steps[number].make
            self.needs.append(need)
            self.makes.append(NOTHING if make == need else make)
        self._start = values + 1
        self._states = values + 2
        self._index_info_steps([steps[number] for _, number in maybe])
        self._index_values(initial)
        self.explored = 0
        self.furthest = 0
        """The largest frontier reached: all returns before it can be put in order."""
        self._visited: Visited[int] = Visited()
        self._stack: list[_Configuration] = [(0, 0, self._start if initial is None else initial, 0)]

    def _index_info_steps(self, infos: list[Step]) -> None:
        """Groups the steps with an unknown outcome into classes that require and write the same values."""
        self._info_by_make: dict[int, list[int]] = {}
        """Maps a value to the numbers of the classes of info twins that make it."""
        self._info_classes: list[tuple[int, int, list[int]]] = []
        classes: dict[tuple[int, int], int] = {}
        for number, info in enumerate(infos):
            if info.make in (NOTHING, info.need):
                continue  # changes nothing, so never needed
            twin = classes.setdefault((info.need, info.make), len(self._info_classes))
            if twin == len(self._info_classes):
                self._info_classes.append((info.need, info.make, []))
                self._info_by_make.setdefault(info.make, []).append(twin)
            self._info_classes[twin][2].append(number)
        self._conditional = [twin for twin, (need, _, _) in enumerate(self._info_classes) if need != NOTHING]

    def _index_values(self, initial: int | None) -> None:
        """Records, for each value, the operations that need it and the last one that can make it again."""
        makers = [int(initial is None or value == initial) for value in range(self._states)]
        last_maker = [-1] * self._states
        self._observers: list[list[int]] = [[] for _ in range(self._states)]
        for index, (need, make) in enumerate(zip(self.needs, self.makes, strict=True)):
            if need != NOTHING:
                self._observers[need].append(index)
            if make != NOTHING:
                makers[make] += 1
                last_maker[make] = index
        for _, make, numbers in self._info_classes:
            makers[make] += len(numbers)
            last_maker[make] = _NEVER
        # A value with one maker is never made again once it was there.
        self._last_maker = [
            -1 if count <= 1 else last for count, last in zip(makers, last_maker, strict=True)
        ]
        self._last_observer = [observers[-1] if observers else -1 for observers in self._observers]
        self._last_observer[self._start] = _NEVER
        for twin in self._conditional:
            self._last_observer[self._info_classes[twin][0]] = _NEVER

    @property
    def memory_bytes(self) -> int:
        """A generous estimate of the memory used by stored configurations."""
        return _ENTRY_BYTES * (len(self._visited) + len(self._stack)) + self.timeline.memory_bytes

    def run(self, budget: int, deadline: float) -> bool | None:
        """Explores up to `budget` more configurations, or until `time.monotonic()` is past `deadline`.

        Returns True if there is an order, False if there is none, and None if that is not known yet.
        """
        stack = self._stack
        limit = self.explored + budget
        while stack:
            if self.explored >= limit or (self.explored & 1023 == 1023 and time.monotonic() > deadline):
                return None
            self.explored += 1
            settled = self._settle(*stack.pop())
            if settled is None:
                continue
            frontier, mask, state, used = settled
            if frontier > self.furthest:
                self.furthest = frontier
            if frontier == self.timeline.count:
                return True
            if self._visited.check_and_add(
                ((frontier * self._states + state) << self.timeline.width) | mask, used
            ):
                continue
            stack.extend(self._list_successors(frontier, mask, state, used))
        return False

    def _settle(self, frontier: int, mask: int, state: int, used: int) -> _Configuration | None:
        """Moves the frontier past ordered operations, orders reads and dead writes at once (rules 1 and 6),
        and returns the resulting configuration. A state that no remaining operation observes becomes DEAD.
        """
        count = self.timeline.count
        bits = self.timeline.bits
        opened = self.timeline.open
        needs = self.needs
        makes = self.makes
        last_observer = self._last_observer
        links = self._links if self._links.any else None
        while True:
            while frontier < count and mask & bits[frontier]:
                mask ^= bits[frontier]
                frontier += 1
            if frontier == count:
                return frontier, 0, DEAD, used
            if last_observer[state] < frontier:
                state = DEAD
            moved = False
            for index in opened[frontier]:
                if mask & bits[index]:
                    continue
                make = makes[index]
                if make == NOTHING:
                    harmless = needs[index] == state
                else:
                    harmless = state == DEAD and needs[index] == NOTHING and last_observer[make] < frontier
                if harmless and (links is None or links.may_follow(index, frontier, mask, bits)):
                    mask |= bits[index]
                    moved = True
            if not moved or not mask & bits[frontier]:
                return frontier, mask, state, used

    def _list_successors(self, frontier: int, mask: int, state: int, used: int) -> list[_Configuration]:
        """Returns the successor configurations, the most promising last so that it is popped first."""
        bits = self.timeline.bits
        needs = self.needs
        makes = self.makes
        forced = self._find_forced_writer(frontier, mask, state)
        if forced == _NEVER:
            return []
        waiting = [index for index in self.timeline.open[frontier] if not mask & bits[index]]
        if self._links.any:
            waiting = [i for i in waiting if self._links.may_follow(i, frontier, mask, bits)]
        if forced >= 0:
            return [(frontier, mask | bits[forced], makes[forced], used)] if forced in waiting else []
        dead = 0
        for index in waiting:
            if needs[index] == NOTHING and self._last_observer[makes[index]] < frontier:
                dead |= bits[index]
        result = self._list_successors_by_info(frontier, mask, state, used, waiting, dead)
        result += self._list_successors_by_write(frontier, mask, state, used, waiting, dead)
        return result

    def _list_successors_by_write(
        self, frontier: int, mask: int, state: int, used: int, waiting: list[int], dead: int
    ) -> list[_Configuration]:
        """Returns the configurations after each certain write that may come next (rules 3 and 6).

        The first write of the value that the next return needs is the most promising, and comes last.
        """
        bits = self.timeline.bits
        needs = self.needs
        makes = self.makes
        followed = self._links.followed
        needed_next = needs[frontier]
        best: _Configuration | None = None
        twins: set[tuple[int, int]] = set()
        candidates: list[_Configuration] = []
        for index in waiting:
            need = needs[index]
            make = makes[index]
            if make == NOTHING or (need != NOTHING and need != state):
                continue
            if need == NOTHING and bits[index] & dead:
                make = DEAD
            if (need, make) in twins and (make == DEAD or index not in followed):
                continue
            twins.add((need, make))
            absorbed = dead if need == NOTHING else 0
            successor = (frontier, mask | bits[index] | absorbed, make, used)
            if make == needed_next and best is None:
                best = successor
            else:
                candidates.append(successor)
        candidates.reverse()
        if best is not None:
            candidates.append(best)
        return candidates

    def _find_forced_writer(self, frontier: int, mask: int, state: int) -> int:
        """Returns the only operation that may overwrite the state (rule 5); -1 if any may, and _NEVER if none
        may.
        """
        if self._last_maker[state] >= frontier:
            return -1
        bits = self.timeline.bits
        opens = self.timeline.opens
        found = -1
        for index in reversed(self._observers[state]):
            if index < frontier:
                break
            if opens[index] <= frontier and mask & bits[index]:
                continue
            if found >= 0 or self.makes[index] == NOTHING:
                return _NEVER
            found = index
        return found

    def _list_successors_by_info(
        self, frontier: int, mask: int, state: int, used: int, waiting: list[int], dead: int
    ) -> list[_Configuration]:
        """Returns the configurations after each info operation whose value may be needed next (rules 2 and
        3).
        """
        if not self._info_classes and state != self._start:
            return []
        needed_values = {self.needs[index] for index in waiting}
        for twin in self._conditional:
            if self._find_next_info(twin, frontier, mask, used) is not None:
                needed_values.add(self._info_classes[twin][0])
        needed_values -= {NOTHING, state}
        certain = {(self.needs[index], self.makes[index]) for index in waiting}
        result: list[_Configuration] = []
        for value in sorted(needed_values, key=lambda value: (value == self.needs[frontier], value)):
            if state == self._start:
                result.append((frontier, mask, value, used))
            for twin in self._info_by_make.get(value, ()):
                need = self._info_classes[twin][0]
                if need not in (NOTHING, state) or (need, value) in certain:
                    continue
                number = self._find_next_info(twin, frontier, mask, used)
                if number is not None:
                    absorbed = dead if need == NOTHING else 0
                    result.append((frontier, mask | absorbed, value, used | 1 << number))
        return result

    def _find_next_info(self, twin: int, frontier: int, mask: int, used: int) -> int | None:
        """Returns the first unused info operation of a class of twins that may come next, or None."""
        for number in self._info_classes[twin][2]:
            if used >> number & 1:
                continue
            if self.timeline.info_from[number] > frontier:
                return None
            if self._links.info_may_follow(number, frontier, mask, self.timeline.bits):
                return number
        return None
