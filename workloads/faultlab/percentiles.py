"""The lab's one definition of a percentile."""

from collections.abc import Sequence


def percentile[Number: (int, float)](ordered: Sequence[Number], percent: int) -> Number:
    """Returns the smallest value that `percent` of the values do not exceed (the nearest-rank method).

    The values must be sorted, there must be at least one, and `percent` is from 1 to 100.
    """
    # This is ceil(n * p) in integers, because 100 * 0.07 is more than 7 in floating point.
    rank = (len(ordered) * percent + 99) // 100
    return ordered[rank - 1]
