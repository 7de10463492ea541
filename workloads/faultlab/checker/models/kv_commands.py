"""The Raft KV's commands as steps on cells: each one's arguments, reply, precondition and effect.

| f | value of the invocation | value of the ok |
|---|---|---|
| get, read | null | the value, null where there is none |
| set, write, put | the value | anything |
| set | {"value": v, "nx": true} (or "xx") | null, 0 or false: not set, else: set |
| set | {"value": v, "get": true} (with nx or xx or not) | the value before, null where there was none |
| cas | [expected, new] | 0 or false: not swapped (usually recorded as fail), else: swapped |
| incr | null, or how much | the number after |
| del, exists | null with a key, or a list of keys without | how many there were; null: not known |
| mget | list of keys, no key | list of values |
| mset | {key: value}, no key | anything |
| multi | [[f, key, value], ...], no key: a transaction | the answers, one for each; null: it did not happen |

Values are strings; integers stand for their decimal strings. A cell holds one key's string, or None if the
key does not exist, or one of three markers that no command can name: ANY (the value is unknown, because the
history is checked from its middle), UNSEEN_NUMBER and UNSEEN_TEXT (see `kv`).
"""

from collections.abc import Callable, Hashable, Sequence
from typing import Any, NamedTuple

from faultlab.checker.models.base import build_operation_error
from faultlab.history.operations import Operation

GETS = ("get", "read")
SETS = ("set", "write", "put")
COUNTS = ("del", "exists")
_SINGLE = (*GETS, *SETS, "cas", "incr", *COUNTS, "mget", "mset")
KNOWN = (*_SINGLE, "multi")

_NO = (0, "0", False)
"""The replies by which a conditional write says that it changed nothing."""

ANY = "\0any"
UNSEEN_NUMBER = "\0number"
UNSEEN_TEXT = "\0text"

Cells = tuple[str | None, ...]


class SetArguments(NamedTuple):
    """The arguments of a set."""

    value: str
    nx: bool
    xx: bool
    get: bool

    @property
    def plain(self) -> bool:
        """Whether neither the set's effect nor its reply depends on the previous value."""
        return not (self.nx or self.xx or self.get)


class KvCommand(NamedTuple):
    """An operation without its times: its cells, arguments and result."""

    f: str
    cells: tuple[int, ...]
    argument: Any
    answer: Any
    answered: bool
    """Whether `answer` is known. For a cas it always is, since a cas that did not swap had no effect."""


def list_named_keys(operation: Operation) -> Sequence[str | None]:
    """Returns the keys that the operation touches, in the order of its cells.

    Raises HistoryError if the value of a command on several keys is malformed.
    """
    value = operation.value
    if operation.f == "multi":
        keys: list[str | None] = []
        for command in _split_transaction(operation):
            keys += list_named_keys(command)
        return list(dict.fromkeys(keys))
    if operation.f == "mset":
        if not isinstance(value, dict) or not value:
            raise build_operation_error(operation, f'the value of mset is {{"key": value}}, not {value!r}')
        return list(value)
    if operation.f == "mget" or (operation.f in COUNTS and value is not None):
        if not isinstance(value, list) or not value or not all(isinstance(key, str) for key in value):
            raise build_operation_error(
                operation, f"the value of {operation.f} is a list of keys, not {value!r}"
            )
        return value
    return (operation.key,)


def parse_command(operation: Operation, cell_by_key: dict[str | None, int]) -> KvCommand:
    """Converts an operation to a `KvCommand`, with its keys replaced by their cells' indexes.

    Raises HistoryError if its value or result does not have the shape given in the module's table.
    """
    f = operation.f
    cells = tuple(cell_by_key[key] for key in list_named_keys(operation))
    if f == "multi":
        return _parse_multi(operation, cells)
    if f in GETS:
        return KvCommand(
            "get", cells, None, _to_text_or_none(operation, operation.result), operation.outcome == "ok"
        )
    if f in SETS:
        return _parse_set(operation, cells)
    if f == "cas":
        return _parse_cas(operation, cells)
    if f == "incr":
        return _parse_incr(operation, cells)
    if f in COUNTS:
        return _parse_del_or_exists(operation, cells)
    if f == "mget":
        return _parse_mget(operation, cells)
    return KvCommand(
        f, cells, tuple(_to_text(operation, value) for value in operation.value.values()), None, False
    )


def _split_transaction(operation: Operation) -> list[Operation]:
    """Returns the commands of a transaction, each as an operation of its own; their outcome is `info` if the
    transaction has no answers. Raises HistoryError if it is malformed.
    """
    value = operation.value
    result = operation.result
    if not isinstance(value, list) or not all(
        isinstance(command, list) and len(command) == 3 for command in value
    ):
        raise build_operation_error(
            operation, f"the value of multi is a list of [f, key, value], not {value!r}"
        )
    if not value or not all(command[0] in _SINGLE for command in value):
        raise build_operation_error(
            operation, f"multi holds one or more of {', '.join(_SINGLE)}, not {value!r}"
        )
    answered = operation.outcome == "ok" and result is not None
    if answered and (not isinstance(result, list) or len(result) != len(value)):
        raise build_operation_error(
            operation, f"the answer of multi is null or a list of {len(value)} answers, not {result!r}"
        )
    answers = result if answered else [None] * len(value)
    outcome = operation.outcome if answered else "info"
    return [
        Operation(
            operation.index,
            operation.process,
            f,
            key,
            argument,
            answer,
            outcome,
            operation.start,
            operation.end,
        )
        for (f, key, argument), answer in zip(value, answers, strict=True)
    ]


def _parse_multi(operation: Operation, cells: tuple[int, ...]) -> KvCommand:
    """Converts a transaction to a command.

    Its argument is its commands, whose cells are indexes into the transaction's cells; it has none if it was
    answered with null, and so did not run.
    """
    cell_by_key = {key: index for index, key in enumerate(list_named_keys(operation))}
    happened = operation.outcome != "ok" or operation.result is not None
    commands = (
        tuple(parse_command(command, cell_by_key) for command in _split_transaction(operation))
        if happened
        else ()
    )
    return KvCommand("multi", cells, commands, None, operation.outcome == "ok")


def _parse_set(operation: Operation, cells: tuple[int, ...]) -> KvCommand:
    """Returns the command for a `set`, whose value is plain or a map with `nx`, `xx` and `get`."""
    options = operation.value if isinstance(operation.value, dict) else {"value": operation.value}
    nx, xx, get = (options.get(name, False) is True for name in ("nx", "xx", "get"))
    argument = SetArguments(_to_text(operation, options.get("value")), nx, xx, get)
    answer: Hashable = operation.result not in (None, *_NO)
    if get:
        answer = _to_text_or_none(operation, operation.result)
    return KvCommand("set", cells, argument, answer, operation.outcome == "ok" and not argument.plain)


def _parse_cas(operation: Operation, cells: tuple[int, ...]) -> KvCommand:
    """Returns the command for a `cas` of `[expected, new]`. Only 0 or false means that it did not swap."""
    value = operation.value
    result = operation.result
    if not isinstance(value, list) or len(value) != 2:
        raise build_operation_error(operation, f"the value of cas is [expected, new], not {value!r}")
    swapped = result not in _NO
    return KvCommand(
        "cas", cells, (_to_text_or_none(operation, value[0]), _to_text(operation, value[1])), swapped, True
    )


def _parse_incr(operation: Operation, cells: tuple[int, ...]) -> KvCommand:
    """Returns the command for an `incr`, by 1 if it has no value. Raises HistoryError for a non-integer."""
    value = operation.value
    result = operation.result
    answered = operation.outcome == "ok"
    if answered and not _is_integer(result):
        raise build_operation_error(operation, f"the answer of incr is a number, not {result!r}")
    if value is not None and not _is_integer(value):
        raise build_operation_error(operation, f"the value of incr is null or a number, not {value!r}")
    return KvCommand("incr", cells, 1 if value is None else value, result, answered)


def _parse_del_or_exists(operation: Operation, cells: tuple[int, ...]) -> KvCommand:
    """Returns the command for a `del` or `exists`, whose reply is a count of keys, or null if unknown."""
    f = operation.f
    result = operation.result
    if result is not None and not _is_integer(result):
        raise build_operation_error(operation, f"the answer of {f} is a number or null, not {result!r}")
    return KvCommand(f, cells, None, result, operation.outcome == "ok" and result is not None)


def _parse_mget(operation: Operation, cells: tuple[int, ...]) -> KvCommand:
    """Returns the command for an `mget`. Raises HistoryError unless its reply has a value for each key."""
    result = operation.result
    if operation.outcome != "ok":
        return KvCommand("mget", cells, None, (), False)
    if not isinstance(result, list) or len(result) != len(cells):
        raise build_operation_error(
            operation, f"the answer of mget is a list of {len(cells)} values, not {result!r}"
        )
    return KvCommand("mget", cells, None, tuple(_to_text_or_none(operation, value) for value in result), True)


def _is_integer(value: Any) -> bool:
    """Returns whether the value is an int and not a bool."""
    return isinstance(value, int) and not isinstance(value, bool)


def _to_text(operation: Operation, value: Any) -> str:
    """Returns a string or integer as the store's text. Raises HistoryError for any other value."""
    if isinstance(value, bool) or not isinstance(value, str | int):
        raise build_operation_error(operation, f"the KV's values are strings or integers, not {value!r}")
    return str(value)


def _to_text_or_none(operation: Operation, value: Any) -> str | None:
    """Returns a string or integer as the store's text, and None for null."""
    return None if value is None else _to_text(operation, value)


def changes_nothing(kind: KvCommand) -> bool:
    """Returns whether the command leaves unchanged every state in which it can happen."""
    if kind.f in ("get", "exists", "mget"):
        return True
    if kind.f == "multi":
        return all(map(changes_nothing, kind.argument))
    if kind.f == "cas":
        return not kind.answer
    if kind.f == "del":
        return bool(kind.answered and kind.answer == 0)
    return bool(kind.f == "set" and kind.answered and not kind.argument.get and not kind.answer)


def parse_number(value: str | None) -> int | None:
    """Returns the value as incr reads it: 0 for an absent value, and None if it is not a whole number."""
    if value is None:
        return 0
    try:
        return int(value)
    except ValueError:
        return None


def step(state: Hashable, kind: Hashable) -> Cells | None:
    """Returns the cells after the command; None if it cannot give its reply in this state."""
    assert isinstance(state, tuple)
    assert isinstance(kind, KvCommand)
    before = tuple(state[cell] for cell in kind.cells)
    after = _STEPS[kind.f](before, kind)
    if after is None or after is before:
        return None if after is None else state
    result = list(state)
    for cell, value in zip(kind.cells, after, strict=True):
        result[cell] = value
    return tuple(result)


def _apply_read(before: Cells, kind: KvCommand) -> Cells | None:
    """Returns the values that a `get` or `mget` read, or None if the cells contradict them."""
    answers: Cells = kind.answer if kind.f == "mget" else (kind.answer,)
    for value, answer in zip(before, answers, strict=True):
        if value not in (answer, ANY):
            return None
    return answers


def _apply_mset(_before: Cells, kind: KvCommand) -> Cells | None:
    """Returns the values that an `mset` writes, whatever the cells held."""
    values: Cells = kind.argument
    return values


def _apply_del_or_exists(before: Cells, kind: KvCommand) -> Cells | None:
    """Returns the cells after a `del` or `exists`, or None if the count in its reply is impossible."""
    cells = dict(zip(kind.cells, before, strict=True)).values() if kind.f == "del" else before
    unknown = sum(value == ANY for value in cells)
    known = sum(value is not None for value in cells) - unknown
    if kind.answered and not known <= kind.answer <= known + unknown:
        return None
    return before if kind.f == "exists" else (None,) * len(before)


def _apply_set(before: Cells, kind: KvCommand) -> Cells | None:
    """Returns the cell after a `set` with its options, or None if its reply contradicts the cell."""
    argument: SetArguments = kind.argument
    value = before[0]
    if value == ANY and argument.plain:
        return (argument.value,)
    if value == ANY:
        if not kind.answered:
            return before
        # The reply reveals the previous value, or at least whether the key existed.
        if argument.get:
            value = kind.answer
        elif argument.nx == kind.answer:
            value = None
    applies = not (argument.nx and value is not None) and not (argument.xx and value is None)
    if kind.answered and kind.answer != (value if argument.get else applies):
        return None
    return (argument.value,) if applies else (value,)


def _apply_cas(before: Cells, kind: KvCommand) -> Cells | None:
    """Returns the cell after a `cas`, or None if its reply contradicts the cell."""
    expected, new = kind.argument
    matches = before[0] == expected
    if not kind.answer:
        return None if matches else before
    return (new,) if matches or before[0] == ANY else None


def _apply_incr(before: Cells, kind: KvCommand) -> Cells | None:
    """Returns the cell after an `incr`, or None if the cell holds no number or the reply contradicts it."""
    value = before[0]
    if value == ANY:
        return (str(kind.answer),) if kind.answered else before
    if value == UNSEEN_NUMBER:
        return None if kind.answered else before
    present = parse_number(value)
    if present is None or (kind.answered and kind.answer != present + kind.argument):
        return None
    return (str(present + kind.argument),)


def _apply_multi(before: Cells, kind: KvCommand) -> Cells | None:
    """Applies a transaction's commands one after the other, with nothing in between.

    If nobody saw the replies, a command that cannot be executed (incr of a word) was refused, and the others
    were executed anyway.
    """
    after = before
    for command in kind.argument:
        if not kind.answered and changes_nothing(command):
            continue
        next_cells = step(after, command)
        if next_cells is None and kind.answered:
            return None
        after = after if next_cells is None else next_cells
    return after


_STEPS: dict[str, Callable[[Cells, KvCommand], Cells | None]] = {
    "get": _apply_read,
    "mget": _apply_read,
    "mset": _apply_mset,
    "del": _apply_del_or_exists,
    "exists": _apply_del_or_exists,
    "set": _apply_set,
    "cas": _apply_cas,
    "incr": _apply_incr,
    "multi": _apply_multi,
}


class CellAccess(NamedTuple):
    """Which values of its one cell a command can tell apart, and what it leaves there."""

    exact: tuple[str | None, ...] = ()
    """The command needs one of these values; empty if it has no such requirement."""
    present: bool = False
    """Whether the command needs the key to exist, with any value."""
    everything: bool = False
    """Whether the command's effect or result may depend on any value."""
    product: tuple[str | None] | None = None
    """The value that the command leaves, in a tuple; None if that is not known beforehand."""
    counts: bool = False
    """Whether the command leaves an unknown number."""


def analyze_access(kind: KvCommand) -> CellAccess:
    """Returns the values that a command requires and produces in its first cell."""
    if kind.f == "get":
        return CellAccess((kind.answer,))
    if kind.f == "set":
        return _analyze_set_access(kind)
    if kind.f == "cas":
        expected, new = kind.argument
        return CellAccess((expected,), product=(new,)) if kind.answer else CellAccess(everything=True)
    if kind.f == "incr":
        if not kind.answered:
            return CellAccess(everything=True, counts=True)
        before = kind.answer - kind.argument
        return CellAccess((str(before), None) if before == 0 else (str(before),), product=(str(kind.answer),))
    if kind.f in COUNTS:
        product: tuple[str | None] | None = (None,) if kind.f == "del" and kind.answer != 0 else None
        if not kind.answered:
            return CellAccess(product=product)
        return CellAccess((None,)) if kind.answer == 0 else CellAccess(present=True, product=product)
    if kind.f == "mset":
        return CellAccess(product=(kind.argument[0],))
    return CellAccess(kind.answer[:1])


def _analyze_set_access(kind: KvCommand) -> CellAccess:
    """Returns the values that a `set` requires and writes, given its options and its reply."""
    argument: SetArguments = kind.argument
    product = (argument.value,)
    if argument.plain:
        return CellAccess(product=product)
    if not kind.answered:
        return CellAccess(everything=True, product=product)
    if argument.get:
        return CellAccess((kind.answer,), product=product)
    if kind.answer == argument.nx:
        return CellAccess((None,), product=product if kind.answer else None)
    return CellAccess(present=True, product=product if kind.answer else None)
