"""The model `kv`: the Raft store's own commands with Redis' replies, as `kv_commands` lists them.

The search uses two properties of this store, beyond what every search does:

- *Unseen values.* Values that no reply shows, no cas expects and no incr starts from or passes cannot be told
  apart, so they are all replaced by one number and one text. Info operations that wrote them then become
  twins of each other.
- On one key, a state is abandoned if a value that is still needed cannot be reached from it
  (`lookahead.ValueLookahead`).
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterable, Sequence
from typing import Any

from faultlab.checker.models.base import (
    RegisterModel,
    Search,
    build_operation_error,
    has_possible_predecessor,
)
from faultlab.checker.models.kv_commands import (
    ANY,
    GETS,
    KNOWN,
    UNSEEN_NUMBER,
    UNSEEN_TEXT,
    CellAccess,
    KvCommand,
    SetArguments,
    analyze_access,
    changes_nothing,
    list_named_keys,
    parse_command,
    parse_number,
    step,
)
from faultlab.checker.models.lookahead import ValueLookahead
from faultlab.checker.order import find_process_links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import format_json
from faultlab.history.operations import Operation

_NEVER = 1 << 60
_READS = (*GETS, "exists", "mget")


class KvModel:
    """Strings by key, absent at first. The state is a tuple of the partition's values."""

    name = "kv"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns all keys that the operation names.

        Raises HistoryError for an unknown command or a malformed value.
        """
        if operation.f not in KNOWN:
            raise build_operation_error(
                operation, f"the model kv knows {', '.join(KNOWN)}, not {operation.f}"
            )
        keys = list_named_keys(operation)
        parse_command(operation, dict.fromkeys(keys, 0))
        return keys

    def is_read_only(self, operation: Operation) -> bool:
        """Returns whether the operation is a get, exists or mget, or a transaction of only those."""
        if operation.f == "multi":
            return all(command[0] in _READS for command in operation.value)
        return operation.f in _READS

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search from the empty store.

        One key with only plain get, set and cas is searched as a register.
        """
        register = _as_register(operations)
        return _build_search(operations, None) if register is None else _REGISTER.search(register)

    def searches_from_any_state(self, operations: Sequence[Operation]) -> list[Search] | None:
        """Returns a single search, from unknown values that the first operations determine.

        Operations that use only one key as a register get the register's search.
        """
        register = _as_register(operations)
        return (
            [_build_search(operations, ANY)]
            if register is None
            else _REGISTER.searches_from_any_state(register)
        )

    def initial(self) -> Hashable:
        """Returns the empty store."""
        return ()

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Returns the state after the operation, or None if the operation cannot happen in this state.

        A state is sorted (key, value) pairs, since this method does not know the partition's keys.
        """
        cells = dict(state)
        keys = list(dict.fromkeys(list_named_keys(operation)))
        kind = parse_command(operation, {key: index for index, key in enumerate(keys)})
        after = step(tuple(cells.get(key) for key in keys), kind)
        if after is None:
            return None
        cells.update(zip(keys, after, strict=True))
        present = [(key, value) for key, value in cells.items() if value is not None]
        return tuple(sorted(present, key=lambda pair: str(pair[0])))

    def format_state(self, state: Any) -> str:
        """Formats the existing keys and their values as JSON."""
        return format_json(dict(state)) if state else "that no key exists"

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns the writes whose value a kept operation could see; with several keys, all writes.

        A write whose value no remaining operation can see may be left out: the next remaining operation
        overwrites whatever was there, so the rest goes as before.
        """
        cell_by_key = _assign_cells(operations)
        if len(cell_by_key) != 1 or any(operation.f == "multi" for operation in operations):
            return {index for index, op in enumerate(operations) if not self.is_read_only(op)} - kept
        exposures = [analyze_access(parse_command(operation, cell_by_key)) for operation in operations]
        return _find_visible_writes(exposures, kept) - kept

    def find_phantom_read(self, operations: Sequence[Operation]) -> Operation | None:
        """Finds an operation that saw a value which nobody had begun to write, nor could have counted to, by
        then."""
        cell_by_key = _assign_cells(operations)
        kinds = [parse_command(operation, cell_by_key) for operation in operations]
        writers: dict[tuple[int, str | int | None], list[Operation]] = {}
        for operation, kind in zip(operations, kinds, strict=True):
            for cell, value in _list_written_values(kind):
                writers.setdefault((cell, value), []).append(operation)
                if value is not None and (counted := parse_number(value)) is not None:
                    writers.setdefault((cell, counted), []).append(operation)
        for operation, kind in zip(operations, kinds, strict=True):
            if operation.end is None:
                continue
            for cell, seen in _list_required_values(kind):
                # The value None stands for the commands that leave an unknown number.
                if not any(
                    has_possible_predecessor(operation, writers.get((cell, made), ()))
                    for made in (seen, None)
                ):
                    return operation
        return None


_REGISTER = RegisterModel("kv", cas=True)


def _find_visible_writes(exposures: Sequence[CellAccess], kept: set[int]) -> set[int]:
    """Returns the indexes of the writes that a kept operation could see, and transitively of those that they
    could.
    """
    writers: dict[str | None, list[int]] = {}
    for index, access in enumerate(exposures):
        if access.product is not None:
            writers.setdefault(access.product[0], []).append(index)
    counting = [index for index, access in enumerate(exposures) if access.counts]
    pending = list(kept)
    visible: set[int] = set()
    while pending:
        access = exposures[pending.pop()]
        # Writes leave `writers` and `counting` when they are found, so each is followed only once.
        fresh: list[int] = []
        for value in _find_visible_values(access, writers):
            fresh += writers.pop(value, [])
        if (
            access.everything
            or access.present
            or any(parse_number(value) is not None for value in access.exact)
        ):
            fresh += counting
            counting = []
        pending.extend(index for index in fresh if index not in kept)
        visible.update(fresh)
    return visible


def _find_visible_values(access: CellAccess, written: Iterable[str | None]) -> Sequence[str | None]:
    """Returns the values that a command may depend on, given those that were written."""
    if access.everything:
        return list(written)
    if access.present:
        return [value for value in written if value is not None]
    return access.exact


def _as_register(operations: Sequence[Operation]) -> list[Operation] | None:
    """Returns the operations as a register's reads, writes and cas; None if they are more than that."""
    if len({operation.key for operation in operations}) > 1:
        return None
    result: list[Operation] = []
    for operation in operations:
        kind = parse_command(operation, dict.fromkeys(list_named_keys(operation), 0))
        if kind.f == "get":
            result.append(_to_register_operation(operation, "read", None, kind.answer))
        elif kind.f == "set" and kind.argument.plain:
            result.append(_to_register_operation(operation, "write", kind.argument.value, None))
        elif kind.f == "cas" and kind.answer:
            result.append(_to_register_operation(operation, "cas", list(kind.argument), None))
        else:
            return None
    return result


def _to_register_operation(operation: Operation, f: str, value: Any, result: Any) -> Operation:
    """Returns an operation with the same process, key and times, but the given `f`, value and result."""
    return Operation(
        operation.index, operation.process, f, operation.key, value, result, operation.outcome,
        operation.start, operation.end,
    )  # fmt: skip


def _assign_cells(operations: Sequence[Operation]) -> dict[str | None, int]:
    """Maps each key that the operations name to the index of its cell in the state."""
    names: set[str | None] = set()
    for operation in operations:
        names.update(list_named_keys(operation))
    return {key: index for index, key in enumerate(sorted(names, key=str))}


def _build_search(operations: Sequence[Operation], start: str | None) -> Search:
    """Returns a search for an order of the commands, in which every key begins with the value `start`."""
    cell_by_key = _assign_cells(operations)
    kinds = [parse_command(operation, cell_by_key) for operation in operations]
    # The slack is how far increments without a reply may have raised a number; None if it is not bounded.
    hidden = [kind.argument for kind in kinds if kind.f == "incr" and not kind.answered]
    slack = sum(hidden) if all(amount > 0 for amount in hidden) else None
    if any(kind.f == "multi" for kind in kinds):
        slack = None
    if slack is not None:
        kinds = _replace_unseen_values(kinds, slack)
    calls = [
        Call(kind, changes_nothing(kind), operation.start, operation.end)
        for kind, operation in zip(kinds, operations, strict=True)
    ]
    search = StateSearch(calls, (start,) * len(cell_by_key), step, find_process_links(operations))
    if len(cell_by_key) == 1 and slack is not None:
        search.doomed = _build_lookahead(search, kinds, slack).is_doomed
    return search


def _list_observed_values(kind: KvCommand) -> Iterable[str | None]:
    """Returns the exact values that the command can distinguish from all others."""
    if kind.f == "mget":
        return kind.answer  # type: ignore[no-any-return]
    if kind.f == "cas":
        return (kind.argument[0],)
    return () if kind.f == "mset" else analyze_access(kind).exact


def _list_written_values(kind: KvCommand) -> Iterable[tuple[int, str | None]]:
    """Returns (cell, value) for each value that the command may write.

    The value None means an unknown number.
    """
    if kind.f == "mset":
        return zip(kind.cells, kind.argument, strict=True)
    if kind.f == "multi":
        written: list[tuple[int, str | None]] = []
        for command in kind.argument:
            written += [(kind.cells[cell], value) for cell, value in _list_written_values(command)]
        return written
    access = analyze_access(kind)
    if access.counts:
        return ((kind.cells[0], None),)
    return (
        () if access.product is None or access.product[0] is None else ((kind.cells[0], access.product[0]),)
    )


def _list_required_values(kind: KvCommand) -> Iterable[tuple[int, str | int]]:
    """Returns (cell, value) for each value that must have been there; a number if any spelling will do."""
    if kind.f == "incr":
        before = kind.answer - kind.argument
        return ((kind.cells[0], before),) if before else ()
    if kind.f == "multi" or (kind.f == "cas" and not kind.answer):
        return ()  # A transaction may have written what it sees.
    return [
        (cell, value)
        for cell, value in zip(kind.cells, _list_observed_values(kind), strict=False)
        if value is not None
    ]


def _replace_unseen_values(kinds: Sequence[KvCommand], slack: int) -> list[KvCommand]:
    """Returns the commands with each written value that no command observes replaced by UNSEEN_TEXT or
    UNSEEN_NUMBER. A number stays if an observed one is at most `slack` above it.
    """
    observed: set[str] = set()
    for kind in kinds:
        observed.update(value for value in _list_observed_values(kind) if value is not None)
    numbers = sorted({found for value in observed if (found := parse_number(value)) is not None})

    def choose_substitute(value: str) -> str:
        if value in observed:
            return value
        written = parse_number(value)
        if written is None:
            return UNSEEN_TEXT
        position = bisect_left(numbers, written)
        near = position < len(numbers) and numbers[position] <= written + slack
        return value if near else UNSEEN_NUMBER

    known: dict[str, str] = {}

    def substitute(value: str) -> str:
        if value not in known:
            known[value] = choose_substitute(value)
        return known[value]

    result: list[KvCommand] = []
    for kind in kinds:
        argument = kind.argument
        if kind.f == "set":
            argument = SetArguments(substitute(argument.value), argument.nx, argument.xx, argument.get)
        elif kind.f == "cas":
            argument = (argument[0], substitute(argument[1]))
        elif kind.f == "mset":
            argument = tuple(map(substitute, argument))
        result.append(kind._replace(argument=argument))
    return result


def _build_lookahead(search: StateSearch, kinds: Sequence[KvCommand], slack: int) -> ValueLookahead:
    """Returns the look-ahead of a search on one key, from the values that each command needs and writes."""
    exposures = [analyze_access(kinds[index]) for index in search.numbers]
    last_writers: dict[str | None, int] = {}
    for index, access in enumerate(exposures):
        if access.product is not None:
            last_writers[access.product[0]] = index
    certain = set(search.numbers)
    for position, kind in enumerate(kinds):
        if position in certain:
            continue
        product = kind.argument.value if kind.f == "set" else (analyze_access(kind).product or (None,))[0]
        if kind.f != "incr":
            last_writers[product] = _NEVER
    return ValueLookahead(search.timeline, [access.exact for access in exposures], last_writers, slack)
