import pytest

from faultlab.contract.load import round_percentile
from faultlab.percentiles import percentile


@pytest.mark.parametrize(
    ("count", "percent", "rank"),
    [
        (1, 1, 1),
        (1, 99, 1),
        (4, 50, 2),
        (5, 50, 3),
        (20, 95, 19),
        (99, 99, 99),
        (100, 7, 7),
        (100, 99, 99),
        (100, 100, 100),
        (101, 99, 100),
    ],
)
def test_a_percentile_is_the_value_of_the_nearest_rank(count, percent, rank):
    assert percentile(range(1, count + 1), percent) == rank


def test_a_load_reports_the_same_percentiles_rounded():
    latencies_ms = [rank + 0.1234 for rank in range(1, 101)]
    assert round_percentile(latencies_ms, 50) == 50.123
    assert round_percentile(latencies_ms, 99) == 99.123
    assert round_percentile([], 99) is None
