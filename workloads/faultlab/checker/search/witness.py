"""Cheap proofs that a register's history has an order, tried before the full search.

Most of the full search's time on an easy history goes into its tables. These attempts need none. They never
call a history invalid: whatever they cannot prove is left to the search, which also explains it.
"""

from collections.abc import Hashable, Sequence
from math import inf

from faultlab.checker.search.zones import NO_VALUE, Access, zones_have_order
from faultlab.checker.values import freeze
from faultlab.history.operations import Operation

_MAX_PENDING = 10
_MIN_ACCESSES_FOR_ZONES_FIRST = 1_000
"""The length from which zones are tried first, since backtracking grows with the number of unknown writes."""

_Choice = tuple[int, tuple[Access, ...], Hashable, int]
"""The next access by start, the earlier ones that are not placed yet, the state, and unknown writes used."""
_Unknown = dict[Hashable, list[tuple[int, Access]]]
"""The unknown writes by the value that they write, each with its bit in the mask of used ones."""


def register_has_order(operations: Sequence[Operation]) -> bool:
    """Returns True only if these are operations on a register, and linearizable.

    They must be sorted by start time, and no start time may equal an end time.
    """
    accesses = to_accesses(operations)
    return accesses is not None and accesses_have_order(accesses)


def accesses_have_order(accesses: Sequence[Access]) -> bool:
    """Returns True only if a register's accesses, sorted by start, are linearizable. False proves nothing."""
    if len(accesses) < _MIN_ACCESSES_FOR_ZONES_FIRST:
        return walk_finds_order(accesses) or bool(zones_have_order(accesses))
    verdict = zones_have_order(accesses)
    return walk_finds_order(accesses) if verdict is None else verdict


def to_accesses(operations: Sequence[Operation]) -> list[Access] | None:
    """Converts operations to accesses; None if one of the operations is not a register's."""
    accesses: list[Access] = []
    for op in operations:
        f = op.f
        end = inf if op.end is None else op.end
        if op.model is not None:
            return None
        if f == "read":
            value = op.result
            if type(value) is not str and type(value) is not int:
                value = freeze(value)
            accesses.append((op.start, end, value, NO_VALUE))
        elif f == "write":
            value = op.value
            if type(value) is not str and type(value) is not int:
                value = freeze(value)
            accesses.append((op.start, end, NO_VALUE, value))
        elif f == "cas":
            accesses.append((op.start, end, freeze(op.value[0]), freeze(op.value[1])))
        elif f == "delete":
            accesses.append((op.start, end, NO_VALUE, None))
        else:
            return None
    return accesses


def walk_finds_order(accesses: Sequence[Access]) -> bool:
    """Returns whether a greedy walk finds an order. False proves nothing.

    It applies the accesses in the order of time, with a bounded amount of backtracking where they overlap.
    """
    certain, unknown = _split_by_outcome(accesses)
    count = len(certain)
    starts = [*[access[0] for access in certain], inf]
    stack: list[_Choice] = [(0, (), None, 0)]
    seen: set[_Choice] = set()
    budget = 4 * count + 20
    while stack and budget > 0:
        first, pending, state, used = stack.pop()
        if pending:
            position = first
            horizon = min([access[1] for access in pending])
        else:
            # Apply accesses while there is no choice: reads that fit, and writes that overlap nothing.
            for position in range(first, count):
                _, end, need, make = certain[position]
                if make is NO_VALUE:
                    if need != state:
                        break
                elif end < starts[position + 1] and (need is NO_VALUE or need == state):
                    state = make
                else:
                    break
            else:
                return True
            horizon = inf
        # All that start before the first pending access ends may come next.
        while starts[position] < horizon and len(pending) <= _MAX_PENDING:
            pending += (certain[position],)
            horizon = min(horizon, certain[position][1])
            position += 1
        if len(pending) > _MAX_PENDING:
            return False
        budget -= 1 + position - first
        choice = (position, pending, state, used)
        if choice not in seen:
            seen.add(choice)
            stack += _list_next_choices(choice, horizon, unknown)
    return False


def _split_by_outcome(accesses: Sequence[Access]) -> tuple[list[Access], _Unknown]:
    """Returns the accesses that certainly happened, and the writes that may have, grouped by value and each
    with a bit of its own.
    """
    certain = [access for access in accesses if access[1] is not inf]
    unknown: _Unknown = {}
    for number, access in enumerate([access for access in accesses if access[1] is inf]):
        unknown.setdefault(access[3], []).append((1 << number, access))
    return certain, unknown


def _list_next_choices(choice: _Choice, horizon: float, unknown: _Unknown) -> list[_Choice]:
    """Returns the possible next steps, the most promising last; only a read, if one fits the state.

    `horizon` is the first end of a pending access.
    """
    position, pending, state, used = choice
    choices: list[_Choice] = []
    fallbacks: list[_Choice] = []
    for index, (_, _, need, make) in enumerate(pending):
        if need is NO_VALUE or need == state:
            rest = pending[:index] + pending[index + 1 :]
            if make is NO_VALUE:
                return [(position, rest, state, used)]
            choices.append((position, rest, make, used))
            continue
        for bit, (start, _, expected, _) in unknown.get(need, ()):
            if start > horizon:
                break
            if not used & bit and expected in (NO_VALUE, state):
                fallbacks.append((position, pending, need, used | bit))
                break
    return fallbacks + choices[::-1]
