"""A fault's band in a report's charts leaves out the times in which the fault was not in effect."""

from faultlab_operator.report.time_axis import Band


def test_a_band_is_split_at_gaps_that_overlap_or_last_until_the_heal() -> None:
    band = Band(1, 20, "cut", gaps_s=((15, 30), (3, 6), (5, 8)))
    assert [(part.start_s, part.end_s) for part in band.split_at_gaps()] == [(1, 3), (8, 15)]
