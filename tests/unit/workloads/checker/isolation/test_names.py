"""An everyday name is given only to the cycles that it is true of."""

from typing import Any

import pytest

from faultlab.checker.isolation import IsolationResult, check_isolation
from faultlab.history import Event, pair_events

from tests.support.sentences import Mentioning


def step(text: str) -> list[Any]:
    """`x+1` appends, `x=1` writes, `x:12` reads the list [1, 2], `x?1` reads a register."""
    key, sign, digits = text[0], text[1], [int(digit) for digit in text[2:]]
    f = {"+": "append", "=": "w"}.get(sign, "r")
    return [f, key, digits if sign == ":" else digits[0]]


def checked(text: str, level: str) -> IsolationResult:
    """Transactions between commas are concurrent. Those after a semicolon begin when all before it ended."""
    events: list[Event] = []
    for batch in text.split(";"):
        first = len(events)
        for kind in ("invoke", "ok"):
            for process, words in enumerate(batch.split(","), start=first):
                events.append(Event(process, kind, "txn", None, [*map(step, words.split())], len(events)))
    return check_isolation(pair_events(events), level)


def title(text: str, level: str) -> str:
    return checked(text, level).message.partition(":")[0]


def test_a_transaction_that_saw_the_other_write_before_its_own_lost_no_update() -> None:
    found = checked("x: x+1, x: x:1 x+2; x:12", "snapshotIsolation")
    assert {anomaly.plain for anomaly in found.anomalies} == {"internal inconsistency", "non-repeatable read"}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("x+1 y+1, x: y:1", "G-single (read skew)"),
        ("x+1 y+1, x: y+2, y:12", "G-single (cycle with one anti-dependency)"),
        ("x+1; x:", "G-single-realtime (stale read)"),
        ("x+1, x: x+2, x:12", "G-single (lost update)"),
        ("x: x+1, x: x+2", "P4 (lost update)"),
        ("x: x+1; x: x+2", "lost update"),
        ("x+1, y+1, x:1 y:, x: y:1", "G-nonadjacent (long fork)"),
        (
            "x+1 a+1, a+2 y:, y+1 b+1, b+2 x:, a:12 b:12",
            "G-nonadjacent (cycle with separate anti-dependencies)",
        ),
        ("x: y+1, y: x+1", "G2-item (write skew)"),
        ("x: y+1, x+1, x:1 y:", "G2-item (cycle with anti-dependencies)"),
        ("x=1; x=2; x?1", Mentioning("G-SI-realtime (", "every order")),
        ("x: y+1 z+1, z: y+2 x+1", Mentioning("G-single (", "every order")),
    ],
)
def test_a_cycle_has_the_name_that_fits_it(text: str, expected: Mentioning | str) -> None:
    assert title(text, "strictSerializable") == expected
