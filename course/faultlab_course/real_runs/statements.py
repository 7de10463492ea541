"""The statements of a recorded transaction: the load's SQL, the results, and both in plain words. Pure.

A history has a transaction's reads and appends. The load keeps every row as a list in one general table, so
that the checker can tell which writes a read saw. Each statement therefore has two forms: the one that the
load sent, built with the load's own templates, and its equivalent on a table such as `doctors`.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final, NamedTuple

from faultlab.contract import sql
from faultlab.contract.load import ENTRY_DOLLARS, TransactionSettings
from faultlab.history.operations import Operation
from faultlab.text import join_names
from faultlab_course.mechanism import Statement, Tone
from faultlab_operator.common.formatting import format_dollars

_MAX_SHOWN_ENTRIES: Final = 3
_ACCOUNT_IDS: Final = {"account": 1, "debits": 1, "credits": 2}
"""The row of the table `accounts` that each of the load's lists stands for."""


class SentStatement(NamedTuple):
    """A statement, and the lists that it touched."""

    statement: Statement
    reads: Sequence[tuple[str, list[str]]] = ()
    """The key of each list that it read, with the entries that it got."""
    writes: str | None = None
    """The key of the list that it wrote, if any."""


def iter_statements(
    transaction: Operation, name: str, settings: TransactionSettings, followed_keys: Collection[str]
) -> Iterator[SentStatement]:
    """Yields a transaction's statements from BEGIN to its end.

    `name` is the transaction's label, and `followed_keys` are the lists that the example's transactions
    write.
    """
    begin = sql.begin(settings.isolation, reads_only=not transaction.is_write)
    yield SentStatement(Statement(transaction=name, sql=begin))
    steps = transaction.result or transaction.value or ()
    locking = settings.for_update and transaction.is_write
    if settings.pattern == "independent" and not transaction.is_write:
        yield _build_snapshot_read(transaction, name, followed_keys)
    else:
        for f, key, value in steps:
            yield (
                _build_read(name, key, value, locking)
                if f == "r"
                else _build_write(name, key, value, steps, settings)
            )
    if transaction.outcome != "ok":
        yield SentStatement(Statement(transaction=name, text=f"is {transaction.error}", tone="warn"))
    elif settings.pattern == "transfers" and not transaction.is_write:
        text, tone = _describe_audit(steps)
        yield SentStatement(Statement(transaction=name, text=text, sql="COMMIT", tone=tone))
    elif settings.pattern == "independent" and transaction.is_write:
        # A long fork happens while a commit waits for its reply.
        yield SentStatement(Statement(transaction=name, text="asks to commit", sql="COMMIT"))
        yield SentStatement(Statement(transaction=name, text="gets the OK for its commit"))
    else:
        yield SentStatement(Statement(transaction=name, text="commits", sql="COMMIT"))


def _build_read(name: str, key: str, entries: list[str] | None, locking: bool) -> SentStatement:
    """Describes a transaction's read of one list for a lesson: its SQL, its result, and both in plain words.

    `entries` are the values that were read; None in an aborted transaction, whose results are unknown.
    """
    list_name = shorten_key(key)
    lock = " FOR UPDATE" if locking else ""
    sent = _fill_parameters(sql.select(1, locking=locking), _quote(list_name))
    if list_name in _ACCOUNT_IDS:
        query = f"SELECT balance FROM accounts WHERE id = {_ACCOUNT_IDS[list_name]}{lock}"
        result = str(len(entries or ()) * (-ENTRY_DOLLARS if list_name == "debits" else ENTRY_DOLLARS))
    else:
        query = f"SELECT on_call FROM doctors WHERE name = {_quote(list_name.title())}{lock}"
        result = "false" if entries else "true"
    if entries is None:
        subject = {"account": "the balance", "alice": "Alice's row", "bob": "Bob's row"}.get(
            list_name, list_name
        )
        text = f"reads {subject}. The lab records no results for a transaction that later aborts"
        statement = Statement(transaction=name, text=text, sql=query, sent=sent)
        return SentStatement(statement, [(key, [])])
    amount = _format_amount(entries)
    text = {
        "account": f"reads a balance of {amount}",
        "debits": f"reads that {amount} has left the first account so far",
        "credits": f"reads that {amount} has reached the second so far",
    }.get(list_name, f"reads that {list_name.title()} is {'off' if entries else 'on'} call")
    statement = Statement(transaction=name, text=text, sql=query, sent=sent, result=result)
    return SentStatement(statement, [(key, entries)])


def _build_snapshot_read(reader: Operation, name: str, followed_keys: Collection[str]) -> SentStatement:
    """Builds the one statement that reads all lists. It shows only the columns of the followed lists."""
    reads = [(key, entries) for _, key, entries in reader.result if key in followed_keys]
    list_names = [_quote(shorten_key(key)) for key, _ in reads]
    statement = Statement(
        transaction=name,
        text=f"reads {join_names([shorten_key(key) for key, _ in reads])} at {reader.last_member}",
        sql=f"SELECT * FROM items WHERE list IN ({', '.join(list_names)})",
        sent=f"{_fill_parameters(sql.select(len(reads), locking=False), *list_names)}, …",
        result=", ".join(f"{shorten_key(key)} = {_format_row_value(entries)}" for key, entries in reads),
    )
    return SentStatement(statement, reads)


def _build_write(
    name: str, key: str, entry: str, steps: Sequence[Any], settings: TransactionSettings
) -> SentStatement:
    """Returns the statement that wrote `entry` to `key`, as SQL and in the words of the load's pattern."""
    list_name = shorten_key(key)
    command = "RPUSH"
    value = _format_row_value([entry])
    if settings.pattern == "deposits":
        command = "SET"
        before = steps[0][2]
        value = f"'…{entry},'" if before is None else _format_row_value([*before, entry])
        balance = (
            f"what it read plus {_format_amount([entry])}"
            if before is None
            else _format_amount([*before, entry])
        )
        text = f"sets the balance to {balance}"
        dollars = f":read + {ENTRY_DOLLARS}" if before is None else (len(before) + 1) * ENTRY_DOLLARS
        query = f"UPDATE accounts SET balance = {dollars} WHERE id = {_ACCOUNT_IDS[list_name]}"
    elif settings.pattern == "onCall":
        text = f"takes {list_name.title()} off call"
        query = f"UPDATE doctors SET on_call = false WHERE name = {_quote(list_name.title())}"
    elif settings.pattern == "transfers":
        if list_name == "debits":
            sign = "-"
            text = f"takes {_format_amount([entry])} from the first account"
        else:
            sign = "+"
            text = f"pays {_format_amount([entry])} into the second account"
        change = f"balance = balance {sign} {ENTRY_DOLLARS}"
        query = f"UPDATE accounts SET {change} WHERE id = {_ACCOUNT_IDS[list_name]}"
    else:
        text = f"appends {entry} to {list_name}"
        query = f"INSERT INTO items VALUES ({_quote(list_name)}, {_quote(entry)})"
    sent = _fill_parameters(sql.WRITES[command], _quote(list_name), value)
    return SentStatement(Statement(transaction=name, text=text, sql=query, sent=sent), writes=key)


def _describe_audit(steps: Sequence[Any]) -> tuple[str, Tone]:
    """Returns the text and tone for an audit, which compares the debits and the credits that it read."""
    (_, _, debits), (_, _, paid) = steps
    if len(debits) == len(paid):
        return "finds that the total is right", "good"
    difference = format_dollars(abs(len(paid) - len(debits)) * ENTRY_DOLLARS)
    return f"finds {difference} too {'much' if len(paid) > len(debits) else 'little'}", "bad"


def _fill_parameters(statement: str, *parameters: str) -> str:
    """Returns the SQL with `$1`, `$2` and so on replaced by the parameters."""
    return re.sub(r"\$(\d+)", lambda match: parameters[int(match[1]) - 1], statement)


def shorten_key(key: str) -> str:
    """Returns the part of the key after its last dot."""
    return key.rpartition(".")[2]


def _quote(text: str) -> str:
    """Puts the text in single quotes, to show it as an SQL string. Nothing is escaped."""
    return f"'{text}'"


def _format_row_value(entries: Sequence[str]) -> str:
    """Formats the last entries of a list as the SQL value of its row.

    A list without entries has no row yet.
    """
    text = "".join(f"{entry}," for entry in entries[-_MAX_SHOWN_ENTRIES:])
    return _quote(f"…{text}" if len(entries) > _MAX_SHOWN_ENTRIES else text) if entries else "NULL"


def _format_amount(entries: Sequence[str]) -> str:
    """Returns the dollar amount that the entries stand for, at `ENTRY_DOLLARS` each."""
    return format_dollars(len(entries) * ENTRY_DOLLARS)
