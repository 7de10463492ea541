"""The model `kv`: the Raft KV's own commands with Redis' answers, as `kv_kinds` lists them.

Beyond what every search does, two things are known of this object:

- *Unseen values.* A value that no answer shows, no cas expects and no counting starts from or passes, does
  not differ from any other such value: all of them are written as one number and one text. So
  operations that wrote them and are info become twins of each other.
- On one key, a state from which a value that is still needed cannot come back is given up
  (`lookahead.ValueLookahead`).
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterable, Sequence
from typing import Any

from faultlab.checker.models.base import RegisterModel, Search, begun_before, refuse
from faultlab.checker.models.kv_kinds import (
    ANY,
    GETS,
    KNOWN,
    UNSEEN_NUMBER,
    UNSEEN_TEXT,
    Exposure,
    Kind,
    Setting,
    changes_nothing,
    exposure,
    kind_of,
    named_keys,
    number,
    step,
)
from faultlab.checker.models.lookahead import ValueLookahead
from faultlab.checker.order import links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import in_json
from faultlab.history.operations import Operation

_NEVER = 1 << 60
_READS = (*GETS, "exists", "mget")


class KvModel:
    """Strings by key, absent at first. The state is a tuple of the partition's values."""

    name = "kv"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """All keys that it names. Refuses unknown commands and values of another shape than the table's."""
        if operation.f not in KNOWN:
            raise refuse(operation, f"the model kv knows {', '.join(KNOWN)}, not {operation.f}")
        keys = named_keys(operation)
        kind_of(operation, dict.fromkeys(keys, 0))
        return keys

    def reads_only(self, operation: Operation) -> bool:
        """Whether it is a get, exists or mget, or a transaction of them."""
        if operation.f == "multi":
            return all(part[0] in _READS for part in operation.value)
        return operation.f in _READS

    def search(self, operations: Sequence[Operation]) -> Search:
        """Searches from the empty store. One key with plain get, set and cas only is a register, searched as
        such."""
        register = _as_register(operations)
        return _search(operations, None) if register is None else _REGISTER.search(register)

    def searches_from_any(self, operations: Sequence[Operation]) -> list[Search] | None:
        """Searches once, from unknown values that the first operations determine."""
        register = _as_register(operations)
        return [_search(operations, ANY)] if register is None else _REGISTER.searches_from_any(register)

    def initial(self) -> Hashable:
        """The store starts empty."""
        return ()

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """States are sorted (key, value) pairs, since one operation does not know the partition's keys."""
        cells = dict(state)
        keys = list(dict.fromkeys(named_keys(operation)))
        kind = kind_of(operation, {key: place for place, key in enumerate(keys)})
        after = step(tuple(cells.get(key) for key in keys), kind)
        if after is None:
            return None
        cells.update(zip(keys, after, strict=True))
        return tuple(
            sorted((item for item in cells.items() if item[1] is not None), key=lambda item: str(item[0]))
        )

    def show(self, state: Any) -> str:
        """The keys and values that are there, as JSON."""
        return in_json(dict(state)) if state else "that no key exists"

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns the writes whose value a kept operation could see; with several keys, all writes.

        A write whose value no remaining operation can see may be left out: the next remaining operation
        overwrites whatever was there, so the rest goes as before.
        """
        places = _places(operations)
        if len(places) != 1 or any(operation.f == "multi" for operation in operations):
            return {place for place, op in enumerate(operations) if not self.reads_only(op)} - kept
        exposures = [exposure(kind_of(operation, places)) for operation in operations]
        return _visible_writes(exposures, kept) - kept

    def phantom_read(self, operations: Sequence[Operation]) -> Operation | None:
        """Finds an operation that saw a value which nobody had begun to write, nor could have counted to, by
        then."""
        places = _places(operations)
        kinds = [kind_of(operation, places) for operation in operations]
        makers: dict[tuple[int, str | int | None], list[Operation]] = {}
        for operation, kind in zip(operations, kinds, strict=True):
            for cell, value in _made(kind):
                makers.setdefault((cell, value), []).append(operation)
                if value is not None and (counted := number(value)) is not None:
                    makers.setdefault((cell, counted), []).append(operation)
        for operation, kind in zip(operations, kinds, strict=True):
            if operation.end is None:
                continue
            for cell, seen in _seen(kind):
                # None holds those that leave an unknown number.
                if not any(begun_before(operation, makers.get((cell, made), ())) for made in (seen, None)):
                    return operation
        return None


_REGISTER = RegisterModel("kv", cas=True)


def _visible_writes(exposures: Sequence[Exposure], kept: set[int]) -> set[int]:
    """Returns the places of the writes that a kept operation could see, and of those that these could see."""
    makers: dict[str | None, list[int]] = {}
    for place, seen in enumerate(exposures):
        if seen.product is not None:
            makers.setdefault(seen.product[0], []).append(place)
    counting = [place for place, seen in enumerate(exposures) if seen.counts]
    pending = list(kept)
    visible: set[int] = set()
    while pending:
        seen = exposures[pending.pop()]
        # Writes leave `makers` and `counting` when they are found, so each is followed only once.
        fresh: list[int] = []
        for value in _visible_values(seen, makers):
            fresh += makers.pop(value, [])
        if seen.everything or seen.present or any(number(value) is not None for value in seen.exact):
            fresh += counting
            counting = []
        pending.extend(place for place in fresh if place not in kept)
        visible.update(fresh)
    return visible


def _visible_values(seen: Exposure, written: Iterable[str | None]) -> Sequence[str | None]:
    """Returns the values that a command may depend on, given those that were written."""
    if seen.everything:
        return list(written)
    if seen.present:
        return [value for value in written if value is not None]
    return seen.exact


def _as_register(operations: Sequence[Operation]) -> list[Operation] | None:
    """Returns the operations as a register's reads, writes and cas; None if they are more than that."""
    if len({operation.key for operation in operations}) > 1:
        return None
    result = []
    for operation in operations:
        kind = kind_of(operation, dict.fromkeys(named_keys(operation), 0))
        if kind.f == "get":
            result.append(_renamed(operation, "read", None, kind.answer))
        elif kind.f == "set" and kind.argument.plain:
            result.append(_renamed(operation, "write", kind.argument.value, None))
        elif kind.f == "cas" and kind.answer:
            result.append(_renamed(operation, "cas", list(kind.argument), None))
        else:
            return None
    return result


def _renamed(operation: Operation, f: str, value: Any, result: Any) -> Operation:
    return Operation(
        operation.index, operation.process, f, operation.key, value, result, operation.outcome,
        operation.start, operation.end,
    )  # fmt: skip


def _places(operations: Sequence[Operation]) -> dict[str | None, int]:
    names = {key for operation in operations for key in named_keys(operation)}
    return {key: place for place, key in enumerate(sorted(names, key=str))}


def _search(operations: Sequence[Operation], start: str | None) -> Search:
    places = _places(operations)
    kinds = [kind_of(operation, places) for operation in operations]
    # How far numbers may be moved by counting that nobody saw the answer of.
    hidden = [kind.argument for kind in kinds if kind.f == "incr" and not kind.answered]
    slack = sum(hidden) if all(amount > 0 for amount in hidden) else None
    if any(kind.f == "multi" for kind in kinds):
        slack = None
    if slack is not None:
        kinds = _without_unseen_values(kinds, slack)
    calls = [
        Call(kind, changes_nothing(kind), operation.start, operation.end)
        for kind, operation in zip(kinds, operations, strict=True)
    ]
    search = StateSearch(calls, (start,) * len(places), step, links(operations))
    if len(places) == 1 and slack is not None:
        search.doomed = _lookahead(search, kinds, slack).doomed
    return search


def _observed(kind: Kind) -> Iterable[str | None]:
    """The exact values that the command can tell from others."""
    if kind.f == "mget":
        return kind.answer  # type: ignore[no-any-return]
    if kind.f == "cas":
        return (kind.argument[0],)
    return () if kind.f == "mset" else exposure(kind).exact


def _made(kind: Kind) -> Iterable[tuple[int, str | None]]:
    """The values that the command may leave, by cell; None: some number."""
    if kind.f == "mset":
        return zip(kind.cells, kind.argument, strict=True)
    if kind.f == "multi":
        return [(kind.cells[cell], value) for part in kind.argument for cell, value in _made(part)]
    seen = exposure(kind)
    if seen.counts:
        return ((kind.cells[0], None),)
    return () if seen.product is None or seen.product[0] is None else ((kind.cells[0], seen.product[0]),)


def _seen(kind: Kind) -> Iterable[tuple[int, str | int]]:
    """The values that must have been there, by cell; a number where any text of it will do."""
    if kind.f == "incr":
        before = kind.answer - kind.argument
        return ((kind.cells[0], before),) if before else ()
    if kind.f == "multi" or (kind.f == "cas" and not kind.answer):
        return ()  # What is seen in a transaction, it may have made itself.
    return [
        (cell, value) for cell, value in zip(kind.cells, _observed(kind), strict=False) if value is not None
    ]


def _without_unseen_values(kinds: Sequence[Kind], slack: int) -> list[Kind]:
    observed = {value for kind in kinds for value in _observed(kind) if value is not None}
    numbers = sorted({found for value in observed if (found := number(value)) is not None})

    def stand_in(value: str) -> str:
        if value in observed:
            return value
        written = number(value)
        if written is None:
            return UNSEEN_TEXT
        place = bisect_left(numbers, written)
        near = place < len(numbers) and numbers[place] <= written + slack
        return value if near else UNSEEN_NUMBER

    known: dict[str, str] = {}

    def written(value: str) -> str:
        if value not in known:
            known[value] = stand_in(value)
        return known[value]

    result = []
    for kind in kinds:
        argument = kind.argument
        if kind.f == "set":
            argument = Setting(written(argument.value), argument.nx, argument.xx, argument.get)
        elif kind.f == "cas":
            argument = (argument[0], written(argument[1]))
        elif kind.f == "mset":
            argument = tuple(map(written, argument))
        result.append(kind._replace(argument=argument))
    return result


def _lookahead(search: StateSearch, kinds: Sequence[Kind], slack: int) -> ValueLookahead:
    exposures = [exposure(kinds[place]) for place in search.numbers]
    makers: dict[str | None, int] = {}
    for index, seen in enumerate(exposures):
        if seen.product is not None:
            makers[seen.product[0]] = index
    certain = set(search.numbers)
    for place, kind in enumerate(kinds):
        if place in certain:
            continue
        product = kind.argument.value if kind.f == "set" else (exposure(kind).product or (None,))[0]
        if kind.f != "incr":
            makers[product] = _NEVER
    return ValueLookahead(search.timeline, [seen.exact for seen in exposures], makers, slack)
