"""Quantities as every view writes them."""

import pytest

from faultlab.contract.summary import Unit
from faultlab_operator.common.formatting import format_milliseconds, format_quantity


@pytest.mark.parametrize(
    ("value", "unit", "text"),
    [
        (0, "count", "0"),
        (1808.0, "count", "1,808"),
        (2.5, "count", "2.5"),
        (0, "ms", "0 ms"),
        (0.42, "ms", "0.4 ms"),
        (9.97, "ms", "10 ms"),
        (338.2, "ms", "338 ms"),
        (999.7, "ms", "1.0 s"),
        (6140, "ms", "6.1 s"),
        (1808, "dollars", "$1,808"),
        (12.5, "dollars", "$12.50"),
        (-30, "dollars", "-$30"),
        (0.34, "share", "34%"),
        (0.00001, "share", "0.1%"),
        (0.99999, "share", "99.9%"),
        (1, "share", "100%"),
        (7.64, "perSecond", "7.6/s"),
        (1200.4, "perSecond", "1,200/s"),
        (512, "bytes", "512 B"),
        (1536, "bytes", "1.5 KiB"),
        (2**20 - 1, "bytes", "1.0 MiB"),
        (120 * 2**20, "bytes", "120 MiB"),
    ],
)
def test_a_quantity_is_written_by_its_unit(value: float, unit: Unit, text: str) -> None:
    assert format_quantity(value, unit) == text


def test_milliseconds_keep_their_unit_beyond_a_second() -> None:
    assert format_milliseconds(1070) == "1,070 ms"
