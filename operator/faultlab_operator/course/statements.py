"""The statements of a recorded transaction: the load's SQL, the results, and both in plain words. Pure.

A history has a transaction's reads and appends. The SQL is built from them with the load's own templates.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final, NamedTuple

from faultlab.contract import sql
from faultlab.contract.load import ENTRY_DOLLARS, TransactionSettings
from faultlab.course.mechanism import Statement, Tone
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import dollars, names

_LAST_ENTRIES: Final = 3


class Sent(NamedTuple):
    """A statement, and the lists that it touched."""

    statement: Statement
    reads: Sequence[tuple[str, list[str]]] = ()
    """The key of each list that it read, with the entries that it got."""
    writes: str | None = None
    """The key of the list that it wrote, if any."""


def statements_of(
    transaction: Operation, name: str, settings: TransactionSettings, followed: Collection[str]
) -> Iterator[Sent]:
    """Yields a transaction's statements from BEGIN to its end.

    `name` is the transaction's label, and `followed_keys` are the lists that the example's transactions
    write.
    """
    begin = sql.begin(settings.isolation, reads_only=not transaction.is_write)
    yield Sent(Statement(transaction=name, sql=begin))
    steps = transaction.result or transaction.value or ()
    locking = settings.for_update and transaction.is_write
    if settings.pattern == "independent" and not transaction.is_write:
        yield _snapshot(transaction, name, followed)
    else:
        for f, key, value in steps:
            yield _read(name, key, value, locking) if f == "r" else _write(name, key, value, steps, settings)
    if transaction.outcome != "ok":
        yield Sent(Statement(transaction=name, text=f"is {transaction.error}", tone="warn"))
    elif settings.pattern == "transfers" and not transaction.is_write:
        text, tone = _audit(steps)
        yield Sent(Statement(transaction=name, text=text, sql="COMMIT", tone=tone))
    elif settings.pattern == "independent" and transaction.is_write:
        # A long fork happens while a commit waits for its reply.
        yield Sent(Statement(transaction=name, text="asks to commit", sql="COMMIT"))
        yield Sent(Statement(transaction=name, text="gets the OK for its commit"))
    else:
        yield Sent(Statement(transaction=name, text="commits", sql="COMMIT"))


def _read(name: str, key: str, entries: list[str] | None, locking: bool) -> Sent:
    """Builds a read of one list. `entries` is None in an aborted transaction, whose results are unknown."""
    list_name, query = _short(key), _filled(sql.select(1, locking=locking), _quote(_short(key)))
    if entries is None:
        subject = {"account": "the balance", "alice": "Alice's row", "bob": "Bob's row"}.get(
            list_name, list_name
        )
        return Sent(Statement(transaction=name, text=f"reads {subject}", sql=query), [(key, [])])
    amount = _amount(entries)
    text = {
        "account": f"reads a balance of {amount}",
        "debits": f"reads that {amount} has left the first account so far",
        "credits": f"reads that {amount} has reached the second so far",
    }.get(list_name, f"reads that {list_name.title()} is {'off' if entries else 'on'} call")
    return Sent(Statement(transaction=name, text=text, sql=query, result=_stored(entries)), [(key, entries)])


def _snapshot(reader: Operation, name: str, followed: Collection[str]) -> Sent:
    """Builds the one statement that reads all lists. It shows only the columns of the followed lists."""
    reads = [(key, entries) for _, key, entries in reader.result if key in followed]
    query = _filled(sql.select(len(reads), locking=False), *(_quote(_short(key)) for key, _ in reads))
    statement = Statement(
        transaction=name,
        text=f"reads {names([_short(key) for key, _ in reads])} at {reader.last_member}",
        sql=f"{query}, …",
        result=", ".join(f"{_short(key)} = {_stored(entries)}" for key, entries in reads),
    )
    return Sent(statement, reads)


def _write(name: str, key: str, entry: str, steps: Sequence[Any], settings: TransactionSettings) -> Sent:
    list_name, command, value = _short(key), "RPUSH", _stored([entry])
    if settings.pattern == "deposits":
        command, before = "SET", steps[0][2]
        value = f"'…{entry},'" if before is None else _stored([*before, entry])
        balance = f"what it read plus {_amount([entry])}" if before is None else _amount([*before, entry])
        text = f"sets the balance to {balance}"
    elif settings.pattern == "onCall":
        text = f"takes {list_name.title()} off call"
    else:
        text = {
            "debits": f"takes {_amount([entry])} from the first account",
            "credits": f"pays {_amount([entry])} into the second account",
        }.get(list_name, f"appends {entry} to {list_name}")
    query = _filled(sql.WRITES[command], _quote(list_name), value)
    return Sent(Statement(transaction=name, text=text, sql=query), writes=key)


def _audit(steps: Sequence[Any]) -> tuple[str, Tone]:
    """Returns the text and tone for an audit, which compares the debits and the credits that it read."""
    (_, _, debits), (_, _, paid) = steps
    if len(debits) == len(paid):
        return "finds that the total is right", "good"
    difference = dollars(abs(len(paid) - len(debits)) * ENTRY_DOLLARS)
    return f"finds {difference} too {'much' if len(paid) > len(debits) else 'little'}", "bad"


def _filled(statement: str, *parameters: str) -> str:
    return re.sub(r"\$(\d+)", lambda match: parameters[int(match[1]) - 1], statement)


def _short(key: str) -> str:
    return key.rpartition(".")[2]


def _quote(text: str) -> str:
    return f"'{text}'"


def _stored(entries: Sequence[str]) -> str:
    """Formats the last entries of a list as the SQL value of its row.

    A list without entries has no row yet.
    """
    text = "".join(f"{entry}," for entry in entries[-_LAST_ENTRIES:])
    return _quote(f"…{text}" if len(entries) > _LAST_ENTRIES else text) if entries else "NULL"


def _amount(entries: Sequence[str]) -> str:
    return dollars(len(entries) * ENTRY_DOLLARS)
