"""Look-ahead pruning: abandons states that cannot satisfy the remaining operations.

A state is called doomed only if no order can continue from it. Missing one costs time, not correctness.
"""

import heapq
from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterable, Mapping, Sequence
from itertools import accumulate
from typing import cast

from faultlab.checker.models.kv_commands import ANY, UNSEEN_NUMBER, parse_number
from faultlab.checker.search.timeline import Timeline

Prefix = tuple[int, int]
NOWHERE: Prefix = (-1, -1)
_MAX_ORPHANS = 3


class Prefixes:
    """Represents strings as prefixes of get results, which is all that the search needs to know.

    A state is a pair: the index of the alphabetically first result that begins with the string, and the
    string's length. NOWHERE represents all strings that no result begins with. No strings are stored for
    states.
    """

    def __init__(self, answers: Iterable[str]) -> None:
        self._answers = sorted(set(answers))

    def locate(self, text: str) -> Prefix:
        """Returns the state that represents `text`: the number of the first get result that begins with it,
        and its length. Returns NOWHERE if no result does.
        """
        number = bisect_left(self._answers, text)
        if number < len(self._answers) and self._answers[number].startswith(text):
            return number, len(text)
        return NOWHERE

    def append(self, state: Prefix, text: str) -> Prefix:
        """Returns the state after `text` is appended; NOWHERE if no get result begins with the new string."""
        number, length = state
        if state == NOWHERE:
            return NOWHERE
        if self._answers[number].startswith(text, length):
            return number, length + len(text)
        return self.locate(self._answers[number][:length] + text)

    def leads_to(self, state: Prefix, answer: str) -> bool:
        """Whether `answer` begins with the string that the state represents."""
        number, length = state
        return state != NOWHERE and answer[:length] == self._answers[number][:length]


class StringLookahead:
    """Prunes states of a string with put and append by the result of the next get to return.

    `kinds` has (f, text) for each operation that certainly happened, in the order of their returns.
    `lost_puts` has (first frontier, text) for each put that may take effect at any time.
    """

    def __init__(
        self,
        timeline: Timeline,
        kinds: Sequence[tuple[str, str]],
        lost_puts: Sequence[tuple[int, str]],
        prefixes: Prefixes,
    ) -> None:
        self._timeline = timeline
        self._prefixes = prefixes
        self._gets = [index for index, (f, _) in enumerate(kinds) if f == "get"]
        self._texts = {index: kinds[index][1] for index in self._gets}
        puts: dict[str, list[tuple[int, int]]] = {}
        for index, (f, text) in enumerate(kinds):
            if f == "put":
                puts.setdefault(text, []).append((timeline.opens[index], index))
        for opens, text in lost_puts:
            puts.setdefault(text, []).append((opens, len(kinds)))
        self._last_put = self._find_last_puts(puts)

    def _find_last_puts(self, puts: Mapping[str, list[tuple[int, int]]]) -> dict[int, int]:
        """Maps each get to the last return among the puts that may precede it and lead to its result; -1 if
        none.
        """
        table: dict[str, tuple[list[int], list[int]]] = {}
        for text, spans in puts.items():
            spans.sort()
            table[text] = ([opens for opens, _ in spans], list(accumulate((end for _, end in spans), max)))
        lengths = sorted({len(text) for text in puts})
        result: dict[int, int] = {}
        for index in self._gets:
            last = -1
            for length in lengths:
                known = table.get(self._texts[index][:length])
                if known is not None and length <= len(self._texts[index]):
                    before = bisect_right(known[0], index)
                    last = max(last, known[1][before - 1] if before else -1)
            result[index] = last
        return result

    def is_doomed(self, state: Hashable, frontier: int, mask: int) -> bool:
        """Returns whether the state cannot lead to the next get's result, and no put can change that."""
        timeline = self._timeline
        for position in range(bisect_left(self._gets, frontier), len(self._gets)):
            index = self._gets[position]
            if timeline.opens[index] > frontier or not mask & timeline.bits[index]:
                return self._last_put[index] < frontier and not self._prefixes.leads_to(
                    cast(Prefix, state), self._texts[index]
                )
        return False


class ValueLookahead:
    """Prunes states of one KV cell by values that remaining operations need but cannot produce.

    `needs` has, for each certain operation in the order of returns, the values that it may need; only
    operations that need exactly one value are used. `last_makers` maps a value to the last return of an
    operation that may write it. `slack` is how far numbers may be raised by operations that may happen at any
    time.
    """

    def __init__(
        self,
        timeline: Timeline,
        needs: Sequence[tuple[str | None, ...]],
        last_makers: Mapping[str | None, int],
        slack: int,
    ) -> None:
        self._timeline = timeline
        self._slack = slack
        self._observers: dict[str | None, list[int]] = {}
        for index, need in enumerate(needs):
            if len(need) == 1:
                self._observers.setdefault(need[0], []).append(index)
        self._last_makers = last_makers
        self._made_numbers: dict[int, int] = {}
        if slack:
            for value, last in last_makers.items():
                made = parse_number(value)
                if made is not None:
                    self._made_numbers[made] = max(last, self._made_numbers.get(made, -1))
        self._sorted_numbers = sorted(self._made_numbers)
        self._orphans = self._find_orphans()

    def _find_last_maker(self, value: str | None) -> int:
        """Returns the index of the last operation that can produce the value, or -1 if there is none.

        Increments without a reply may lead to the value from a smaller number.
        """
        last = self._last_makers.get(value, -1)
        needed = parse_number(value)
        if self._slack and value is not None and needed is not None:
            low = bisect_left(self._sorted_numbers, needed - self._slack)
            high = bisect_right(self._sorted_numbers, needed)
            near = self._sorted_numbers[low:high]
            last = max(last, max((self._made_numbers[made] for made in near), default=-1))
        return last

    def _find_orphans(self) -> list[tuple[str | None, ...]]:
        """Returns, for each frontier, some values that are still needed and can no longer be written."""
        intervals = sorted(
            (last + 1, -observers[-1], index, value)
            for index, (value, observers) in enumerate(self._observers.items())
            if observers[-1] > (last := self._find_last_maker(value))
        )
        result: list[tuple[str | None, ...]] = []
        active: list[tuple[int, int, str | None]] = []
        position = 0
        for frontier in range(self._timeline.count):
            while position < len(intervals) and intervals[position][0] <= frontier:
                _, end, index, value = intervals[position]
                heapq.heappush(active, (end, index, value))
                position += 1
            while active and -active[0][0] < frontier:
                heapq.heappop(active)
            result.append(tuple(value for _, _, value in active[:_MAX_ORPHANS]))
        return result

    def is_doomed(self, state: Hashable, frontier: int, mask: int) -> bool:
        """Returns whether a remaining operation needs a value that is neither the current one nor can be
        written again.
        """
        assert isinstance(state, tuple)
        current = state[0]
        return current != ANY and any(
            value != current
            and not self._can_count_up_to(current, value)
            and self._is_still_needed(value, frontier, mask)
            for value in self._orphans[frontier]
        )

    def _can_count_up_to(self, current: str | None, value: str | None) -> bool:
        """Returns whether increments without a reply may lead from `current` to `value`."""
        if not self._slack or value is None:
            return False
        low, high = parse_number(current), parse_number(value)
        return current == UNSEEN_NUMBER or (
            low is not None and high is not None and low <= high <= low + self._slack
        )

    def _is_still_needed(self, value: str | None, frontier: int, mask: int) -> bool:
        """Returns whether an operation that is not yet ordered requires exactly this value."""
        timeline = self._timeline
        for index in reversed(self._observers[value]):
            if index < frontier:
                return False
            if timeline.opens[index] > frontier or not mask & timeline.bits[index]:
                return True
        return False
