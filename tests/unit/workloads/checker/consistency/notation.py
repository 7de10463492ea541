"""Short ways to write histories."""

from collections.abc import Sequence

from faultlab.history import Event

from tests.unit.workloads.checker.consistency.oracle import Txn


def events_of(history: Sequence[Txn], *, transactional: bool = False) -> list[Event]:
    """One transaction after another, each by a new process of its session."""
    events = []
    for number, (session, steps, outcome) in enumerate(history):
        f, key, value = ("txn", None, steps) if transactional else steps[0]
        f = {"r": "read", "w": "write"}.get(f, f)
        if len(steps) == 2 and not transactional:
            f, value = "cas", [value, steps[1][2]]
        events.append(
            Event(number, "invoke", f, key, None if f == "read" else value, 2 * number, session=session)
        )
        events.append(Event(number, outcome, f, key, value, 2 * number + 1))
    return events


def parse(text: str) -> list[Event]:
    """`wx1 rx0 | aL1? rL12 | wx2+wy3!`: sessions of writes, reads and appends.

    0 is the initial value; `+` joins the steps of a transaction; `?` has no answer and `!` failed.
    """
    history = []
    for session, words in enumerate(text.split("|")):
        for word in words.split():
            steps = []
            for f, key, *digits in word.rstrip("?!").split("+"):
                values = [int(digit) for digit in digits]
                steps.append(
                    [
                        "append" if f == "a" else f,
                        key,
                        values if f == "r" and key.isupper() else values[0] or None,
                    ]
                )
            history.append(Txn(session, steps, {"?": "info", "!": "fail"}.get(word[-1], "ok")))
    return events_of(history, transactional="+" in text)
