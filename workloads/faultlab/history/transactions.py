"""Reads the text formats of isolation checkers, as `txn` operations in Elle's form.

| format | a step | structure |
|---|---|---|
| Plume | `w(key,value,session,transaction)` | the writes of transaction -1 were aborted |
| AWDIT | `w KEY VALUE` | `-----` ends a transaction, `=====` a session |

The value 0 is a key's initial value unless somebody writes it. Neither format has times, so all transactions
of different sessions count as concurrent.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from faultlab.history import limits
from faultlab.history.events import HistoryError
from faultlab.history.operations import NEMESIS
from faultlab.history.steps import has_steps

FORMAT_START = re.compile(rb"(?:[\s=-]|//[^\n]*\n)*[rw](?:\s*\(|[ \t]+\S+[ \t]+\S+[ \t\r]*(?:\n|$))")
"""Matches the beginning of a file in one of these formats."""
_PLUME = re.compile(r"([rw])\s*\(" + ",".join([r"\s*([^\s,()]+)\s*"] * 4) + r"\)")
_AWDIT = re.compile(r"([rw])\s+(\S+)\s+(\S+)")
_NUMBER = re.compile(r"-?[0-9]{1,18}")
_ABORTED = "-1"
_STEP_BYTES = len('["w","",],')
"""What a step takes in an event, besides its key and value."""


class ImpliedRecord(dict[str, Any]):
    """The record of an invocation that the file leaves out."""


class _Transaction(NamedTuple):
    line: int
    session: int | str
    outcome: str
    steps: list[list[Any]]


def parse_transaction_records(lines: Iterable[tuple[int, bytes]]) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yields an invocation and a completion for each transaction, with its first line and the time 0.

    A read of 0 becomes a read of the initial value, None, unless a committed transaction wrote 0 to that key.
    """
    transactions = _parse(lines)
    keys_written_zero: set[str] = set()
    for transaction in transactions:
        if transaction.outcome == "ok":
            keys_written_zero.update(key for f, key, value in transaction.steps if (f, value) == ("w", 0))
    for line, session, outcome, steps in transactions:
        # A read of 0 saw the initial value, which is None in Elle's form, unless somebody wrote a 0.
        elle_steps = [
            [f, key, None if (f, value) == ("r", 0) and key not in keys_written_zero else value]
            for f, key, value in steps
        ]
        record = {"process": session, "type": outcome, "f": "txn", "value": elle_steps, "time": 0}
        yield line, ImpliedRecord(record, type="invoke")
        yield line, record


def _parse(lines: Iterable[tuple[int, bytes]]) -> list[_Transaction]:
    """Groups numbered lines in Plume's or AWDIT's format into transactions. Raises HistoryError."""
    transactions: dict[tuple[object, ...], _Transaction] = {}
    sizes: Counter[int] = Counter()  # of each transaction as an event, by its first line
    sessions = separators = 0
    for number, raw in lines:
        text = raw.decode(errors="replace").strip()
        if not text or text.startswith("//"):
            continue
        if set(text) in ({"-"}, {"="}):
            separators = separators + 1
            sessions = sessions + (text[0] == "=")
            continue
        if match := _PLUME.fullmatch(text):
            session = _parse_value(match[4])
            name = match[5]
        elif match := _AWDIT.fullmatch(text):
            session = sessions
            name = str(separators)
        else:
            raise HistoryError(
                f"line {number}: found {text[:80]!r}; write w(key,value,session,transaction) or w KEY VALUE, "
                "with r for a read"
            )
        new = _Transaction(number, session, "fail" if name == _ABORTED else "ok", [])
        transaction = transactions.setdefault((number,) if name == _ABORTED else (session, name), new)
        transaction.steps.append([match[1], match[2], _parse_value(match[3])])
        sizes[transaction.line] += _STEP_BYTES + len(match[2].encode()) + len(match[3].encode())
        if sizes[transaction.line] > limits.MAX_EVENT_BYTES:
            raise HistoryError(
                f"line {transaction.line}: the transaction that begins here: {limits.TOO_LARGE}"
            )
        if len(transactions) > limits.MAX_TEXT_TRANSACTIONS:
            raise HistoryError(
                f"line {number}: the file has more than the limit of {limits.MAX_TEXT_TRANSACTIONS:,} "
                "transactions"
            )
    return list(transactions.values())


def _parse_value(text: str) -> int | str:
    """Returns the text as an int if it is a whole number, otherwise unchanged."""
    return int(text) if _NUMBER.fullmatch(text) else text


class ShortFormExpander:
    """Expands Elle's short forms: transactions without `f` or `process`, and completions only."""

    def __init__(self) -> None:
        self.has_invocations = False
        """Whether the history has invocations of its own."""
        self._has_transactions = False
        self._unnamed = 0
        """How many transactions without a process have completed."""

    def expand(self, record: dict[str, Any]) -> list[dict[str, Any]]:
        """Fills in a transaction's missing fields in place, and returns the record, preceded by its
        invocation if that was left out. Any other record is returned alone and unchanged.
        """
        if record.get("process") == NEMESIS:
            return [record]
        self.has_invocations |= record.get("type") == "invoke"
        f = record.get("f")
        value = record.get("value")
        if "process" not in record and (has_steps(value) or f == "txn" or (f is None and self._unnamed)):
            # Each is a session of its own. Two that overlap cannot be told apart, and are refused later.
            record["process"] = f"t{self._unnamed + 1}"
            self._unnamed += record.get("type") != "invoke"
        if (f is not None and self.has_invocations) or record.get("key") is not None:
            return [record]
        # A transaction may be empty, and one that did not succeed may have lost its steps.
        empty = f in (None, "txn") and (
            value == [] or (self._has_transactions and record.get("type") != "ok")
        )
        if not (empty or has_steps(value)):
            return [record]
        self._has_transactions = True
        record["f"] = "txn" if f is None else f
        if self.has_invocations:
            return [record]
        record.pop("index", None)
        record["time"] = 0  # nothing is known about when it began
        return [ImpliedRecord(record, type="invoke"), record]


def add_implied_invocations(
    records: Iterable[tuple[int, dict[str, Any]]],
) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yields numbered records with Elle's short forms expanded by a `ShortFormExpander`.

    An invocation that was left out precedes its completion, with the same line number.
    """
    expand = ShortFormExpander().expand
    for line, record in records:
        for expanded in expand(record):
            yield line, expanded
