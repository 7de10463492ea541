"""The search for histories of any object that a step function describes: strings, several keys at once.

It is the same search as in `registers`, with states of any kind. States are interned, so that configurations
stay small integers, and each transition is computed once per state and kind of operation.

That module's rules 1 (reads at once), 3 (twins) and 4 (dominance) are true of every object, and are used
here. Rule 2 becomes: an info operation is placed only where the next operation would otherwise fail or leave
another state. Models may add `doomed`, which recognises states from which no order can continue.
"""

import sys
import time
from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import NamedTuple

from faultlab.checker.search.timeline import Links, Timeline
from faultlab.checker.search.visited import Visited

State = Hashable
StepFunction = Callable[[State, Hashable], State | None]
"""Maps (state, kind) to the next state, or to None if that kind cannot happen. None is never a state."""
DoomedFunction = Callable[[State, int, int], bool]
"""Maps (state, frontier, mask) to whether the remaining operations certainly cannot be ordered."""

_IMPOSSIBLE = -1
_FREE = -1
_ENTRY_BYTES = 350


class Call(NamedTuple):
    """One operation. Calls of the same `kind` (arguments and result) have the same transitions.

    `reads` declares that the kind leaves unchanged every state in which it can happen. The exception is a
    state that stands for an unknown value, which the read may reveal.
    """

    kind: Hashable
    reads: bool
    start: int
    end: int | None


class StateSearch:
    """Searches for an order of `calls` from state `initial`; `run` may be called until it has an answer."""

    def __init__(
        self, calls: Sequence[Call], initial: State, step: StepFunction, links: Mapping[int, int]
    ) -> None:
        certain = sorted(
            (call.end, call.start, number) for number, call in enumerate(calls) if call.end is not None
        )
        maybe = sorted((call.start, number) for number, call in enumerate(calls) if call.end is None)
        self.numbers = [number for _, _, number in certain]
        self.ends = [end for end, _, _ in certain if end is not None]
        self.timeline = Timeline([start for _, start, _ in certain], self.ends, [start for start, _ in maybe])
        self._links = Links(links, self.numbers, [number for _, number in maybe])
        self._step = step
        self._kinds: list[Hashable] = []
        numbers: dict[Hashable, int] = {}
        self._kind_of = [self._intern_kind(calls[number].kind, numbers) for number in self.numbers]
        self._reads = [calls[number].reads for number in self.numbers]
        self._infos: dict[int, list[int]] = {}
        for number, (_, call) in enumerate(maybe):
            self._infos.setdefault(self._intern_kind(calls[call].kind, numbers), []).append(number)
        self._transitions: list[dict[int, int]] = [{} for _ in self._kinds]
        self._states: list[State] = [initial]
        self._state_numbers: dict[State, int] = {initial: 0}
        self.doomed: DoomedFunction | None = None
        self.explored = 0
        self.furthest = 0
        self.state_bytes = 0
        self._visited: Visited[tuple[int, int, int, int]] = Visited()
        self._stack: list[tuple[int, int, int, int, int]] = [(0, 0, 0, _FREE, 0)]

    def _intern_kind(self, kind: Hashable, numbers: dict[Hashable, int]) -> int:
        """Returns the number of a kind of call, and assigns the next number to a new kind."""
        number = numbers.setdefault(kind, len(self._kinds))
        if number == len(self._kinds):
            self._kinds.append(kind)
        return number

    @property
    def memory_bytes(self) -> int:
        """A generous estimate of the memory used by configurations, states and transitions."""
        entries = len(self._visited) + len(self._stack)
        return (
            _ENTRY_BYTES * (entries + 2 * len(self._states)) + self.state_bytes + self.timeline.memory_bytes
        )

    def run(self, budget: int, deadline: float) -> bool | None:
        """Explores up to `budget` more configurations, or until `time.monotonic()` is past `deadline`.

        Returns True if there is an order, False if there is none, and None if that is not known yet.
        """
        stack = self._stack
        limit = self.explored + budget
        while stack:
            if self.explored >= limit or (self.explored & 255 == 255 and time.monotonic() > deadline):
                return None
            self.explored += 1
            frontier, mask, state, before, used = stack.pop()
            frontier, mask, before = self._settle(frontier, mask, state, before)
            if frontier > self.furthest:
                self.furthest = frontier
            if frontier == self.timeline.count:
                return True
            if self.doomed is not None and self.doomed(self._states[state], frontier, mask):
                continue
            if not self._visited.check_and_add((frontier, mask, state, before), used):
                self._push_successors(frontier, mask, state, before, used)
        return False

    def _transition(self, state: int, kind: int) -> int:
        """Returns the number of the state after a call of this kind, or _IMPOSSIBLE. Results are cached."""
        known = self._transitions[kind].get(state)
        if known is not None:
            return known
        after = self._step(self._states[state], self._kinds[kind])
        if after is None:
            number = _IMPOSSIBLE
        else:
            number = self._state_numbers.setdefault(after, len(self._states))
            if number == len(self._states):
                self._states.append(after)
                self.state_bytes += sys.getsizeof(after)
        self._transitions[kind][state] = number
        return number

    def _settle(self, frontier: int, mask: int, state: int, before: int) -> tuple[int, int, int]:
        """Moves the frontier past ordered operations, and orders reads at once.

        Returns (frontier, mask, before).
        """
        count = self.timeline.count
        bits = self.timeline.bits
        kind_of = self._kind_of
        reads = self._reads
        links = self._links if self._links.any else None
        while True:
            while frontier < count and mask & bits[frontier]:
                mask ^= bits[frontier]
                frontier += 1
            if frontier == count:
                return frontier, 0, _FREE
            for index in self.timeline.open[frontier]:
                if (
                    reads[index]
                    and not mask & bits[index]
                    and self._transition(state, kind_of[index]) == state
                ):
                    if links is not None and not links.may_follow(index, frontier, mask, bits):
                        continue
                    mask |= bits[index]
                    before = _FREE
            if not mask & bits[frontier]:
                return frontier, mask, before

    def _push_successors(self, frontier: int, mask: int, state: int, before: int, used: int) -> None:
        """Pushes the successor configurations, the most promising last so that it is popped first.

        `before` is the state in which an info operation was just placed, or _FREE if none was. After an info
        operation, only operations may follow that would have had another outcome without it.
        """
        bits = self.timeline.bits
        kind_of = self._kind_of
        next_kind = kind_of[frontier]
        links = self._links
        kinds: set[int] = set()
        certain: list[tuple[int, int, int, int, int]] = []
        for index in self.timeline.open[frontier]:
            kind = kind_of[index]
            if mask & bits[index] or (kind in kinds and index not in links.followed):
                continue
            if links.any and not links.may_follow(index, frontier, mask, bits):
                continue
            kinds.add(kind)
            after = self._transition(state, kind)
            if after == state and self._reads[index]:
                continue
            if after != _IMPOSSIBLE and (before == _FREE or self._transition(before, kind) != after):
                certain.append((frontier, mask | bits[index], after, _FREE, used))
        self._push_infos(frontier, mask, state, before, used, kinds)
        promising = next(
            (
                position
                for position, successor in enumerate(certain)
                if self._transition(successor[2], next_kind) != _IMPOSSIBLE
            ),
            None,
        )
        if promising is not None:
            certain.insert(0, certain.pop(promising))
        certain.reverse()
        self._stack.extend(certain)

    def _push_infos(
        self, frontier: int, mask: int, state: int, before: int, used: int, certain: set[int]
    ) -> None:
        """Pushes the configurations after info operations, except those of the kinds in `certain`.

        Those that enable the next return are pushed last, so that they are tried first.
        """
        next_kind = self._kind_of[frontier]
        promising: list[tuple[int, int, int, int, int]] = []
        for kind, numbers in self._infos.items():
            if kind in certain:
                continue
            number = self._find_next_info(numbers, frontier, mask, used)
            if number is None:
                continue
            after = self._transition(state, kind)
            if after in (_IMPOSSIBLE, state) or (before != _FREE and self._transition(before, kind) == after):
                continue
            successor = (frontier, mask, after, state, used | 1 << number)
            if self._transition(after, next_kind) != _IMPOSSIBLE:
                promising.append(successor)
            else:
                self._stack.append(successor)
        self._stack.extend(promising)

    def _find_next_info(self, twins: Sequence[int], frontier: int, mask: int, used: int) -> int | None:
        """Returns the first of `twins`, info operations of one kind in invocation order, that may come next;
        or None.
        """
        for number in twins:
            if used >> number & 1:
                continue
            if self.timeline.info_from[number] > frontier:
                return None
            if self._links.info_may_follow(number, frontier, mask, self.timeline.bits):
                return number
        return None
