"""Views every operation as a transaction of reads and writes, and describes it."""

from typing import Any

from faultlab.checker.models.base import build_operation_error
from faultlab.checker.models.transactions import parse_steps
from faultlab.checker.values import format_json
from faultlab.history.operations import READS, Operation
from faultlab.history.steps import has_steps

Step = tuple[str, str, Any]
"""The function (`r`, `w`, `append`, or another that only `eventual` can check), the key and the value."""

_MAX_VALUE_LENGTH = 32
_MAX_STEPS = 8
_VERBS = {"r": "read {key} = {value}", "w": "wrote {key} = {value}", "append": "appended {value} to {key}"}


def is_transaction(operation: Operation) -> bool:
    """Whether the operation's value is a list of steps."""
    if type(operation.result) is list and operation.f == "read" and has_steps(operation.result):
        return True  # the model txn's read of a whole group
    return "txn" in (operation.f, operation.model)


def get_session(operation: Operation) -> int | str:
    """Returns the session, which defaults to the process."""
    return operation.process if operation.session is None else operation.session


def list_steps(operation: Operation) -> list[Step]:
    """Returns an operation's reads and writes, without reads that got no response.

    Raises HistoryError if malformed.
    """
    if is_transaction(operation):
        return parse_steps(operation, ("r", "w", "append"))
    f = operation.f
    value = operation.value
    key = "(no key)" if operation.key is None else operation.key
    if f in READS:
        return [("r", key, operation.result)] if operation.outcome == "ok" else []
    if f == "cas":
        if not isinstance(value, list) or len(value) != 2:
            raise build_operation_error(operation, f"the value of cas is [expected, new], not {value!r}")
        # The model kv records a cas that did not swap as ok with the result 0.
        return [] if operation.result == 0 else [("r", key, value[0]), ("w", key, value[1])]
    if f == "delete":
        return [("w", key, None)]
    plain = f in ("write", "put") or (f == "set" and not isinstance(value, dict))
    return [("w" if plain else f, key, value)]


def abbreviate_value(value: Any) -> str:
    """Formats a value, keeping the end of a long one, where a list has its latest elements."""
    text = format_json(value)
    return text if len(text) <= _MAX_VALUE_LENGTH else f"…{text[-_MAX_VALUE_LENGTH:]}"


def describe_operation(operation: Operation) -> str:
    """Describes an operation in one line, such as `#7 session 2 at demo-1 read x = 5`."""
    operation_steps = list_steps(operation)
    phrases = [
        _VERBS.get(f, "changed {key}").format(key=key, value=abbreviate_value(value))
        for f, key, value in operation_steps
    ]
    if len(phrases) > _MAX_STEPS:
        phrases[_MAX_STEPS:] = [f"and {len(phrases) - _MAX_STEPS} more steps"]
    member = f" at {operation.last_member}" if operation.last_member else ""
    outcome = {"ok": "", "fail": " (failed)", "info": " (no answer)"}[operation.outcome]
    return f"#{operation.index} session {get_session(operation)}{member} {', '.join(phrases)}{outcome}"
