"""The result of a check."""

from typing import Literal

import msgspec

from faultlab.history.operations import Operation

Verdict = Literal["valid", "invalid", "unknown"]


class CheckResult(msgspec.Struct, frozen=True, rename="camel"):
    """The result of `check`: `valid` if every key's operations have an order, `invalid` if those of `key`
    have none.

    `unknown` means that time or memory ran out, that the times are too coarse to say which process came
    first, or that the history has a gap. `message` says which, and for which key.

        from pathlib import Path
        from faultlab.checker import check
        from faultlab.history import read_events

        outcome = check(read_events(Path("history.ndjson")), "register")
        print(outcome.result, outcome.message)
        for operation in outcome.window:
            print(operation.describe())
    """

    result: Verdict
    model: str
    operations: int
    """Operations of the history, failed ones included."""
    keys: int
    elapsed_ms: float
    message: str
    key: str | None = None
    """On invalid: the key. Keys that operations use together are joined by commas."""
    window: tuple[Operation, ...] = ()
    """On invalid: operations that have no order among themselves; leaving any out may give them one."""
    window_from_start: bool = True
    """True if the window has no order from the initial state; False if it has none from any state at all."""
    order: tuple[int, ...] = ()
    """On invalid: the longest order of the window's operations that was found, as their `index`es."""
