"""Time in which nobody tried to write is no outage."""

import pytest

from faultlab_operator.systems.outages import Attempt, iter_outages

MS = 1_000_000


@pytest.mark.parametrize(
    ("writes", "outages"),
    [
        pytest.param([(0, 5, True), (2000, 2005, True)], [(0, 5), (2000, 2005)], id="idle"),
        pytest.param([(0, 5, False), (900, 905, False), (950, 990, True)], [(0, 990)], id="failures"),
        pytest.param([(0, 5, False), (900, 905, True)], [(0, 5), (900, 905)], id="idle after a failure"),
        pytest.param([(0, 900, False), (300, 305, True)], [(0, 305), (305, 900)], id="one hangs"),
        pytest.param([], [], id="no writes"),
    ],
)
def test_an_outage_lasts_while_clients_ask(
    writes: list[tuple[int, int, bool]], outages: list[tuple[int, int]]
) -> None:
    attempts = [Attempt(start * MS, end * MS, is_ok) for start, end, is_ok in writes]
    found = iter_outages(attempts, sorted(attempt.end_ns for attempt in attempts if attempt.is_ok))
    assert [(start // MS, end // MS) for start, end in found] == outages
