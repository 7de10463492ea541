"""Which part of a load was served."""

import pytest

from faultlab.history.events import Event
from faultlab.history.operations import CAS_MISMATCH, pair_events
from faultlab_operator.judge.served_ratio import compute_served_share


def share(*ends: tuple[str, str, str | None], missed: int = 0) -> float | None:
    """Returns the served share of some operations, each given as (f, type, error)."""
    events: list[Event] = []
    for number, (f, end, error) in enumerate(ends):
        events.append(Event(number, "invoke", f, "k", None, 2 * number))
        events.append(Event(number, end, f, "k", None, 2 * number + 1, error=error))
    return compute_served_share(pair_events(events), missed)


OK, BUSY = ("write", "ok", None), ("write", "fail", "BUSY m-0 serves 300 operations/s")


def test_it_is_what_was_answered_of_all_that_was_due() -> None:
    assert share(OK, BUSY) == 0.5
    assert share(OK, BUSY, missed=2) == 0.25
    assert share(BUSY, ("cas", "fail", CAS_MISMATCH), ("write", "info", "no answer"), OK) == 0.5


def test_the_final_read_is_no_load_and_without_refusals_for_want_of_capacity_there_is_no_number() -> None:
    read = ("read", "fail", "BUSY too much")
    assert share(OK, ("write", "fail", "NOTLEADER"), read, read, ("read", "ok", None)) is None
    assert share(OK, read, OK, read) == pytest.approx(2 / 3)
