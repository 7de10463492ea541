"""Converts Kubernetes quantities, such as `256Mi`, `50m` or `1e3`, to numbers.

The `kubernetes` package can do that too, but its import takes 0.3 s and 25 MB, which simulations, the command
line and the embedded world would have to pay. Source: apimachinery `api/resource`.
"""

import re
from decimal import Decimal
from typing import Final

BINARY_SUFFIXES: Final = {f"{prefix}i": 1024**power for power, prefix in enumerate("KMGTPE", start=1)}
DECIMAL_SUFFIXES: Final = {
    suffix: Decimal(1000) ** power for power, suffix in enumerate((*"num", "", *"kMGTPE"), start=-3)
}
_SUFFIXES: Final = BINARY_SUFFIXES | DECIMAL_SUFFIXES
_QUANTITY: Final = re.compile(r"([+-]?(?:\d+\.?\d*|\.\d+))(?:([KMGTPE]i|[numkMGTPE]?)|[eE]([+-]?\d{1,3}))")


def parse_quantity(text: str) -> Decimal:
    """Returns the value of a quantity. Raises ValueError, in the API server's words, if it is malformed."""
    match = _QUANTITY.fullmatch(text)
    if match is None:
        raise ValueError(
            "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
        )
    number, suffix, exponent = match.groups()
    return Decimal(number).scaleb(int(exponent)) if exponent else Decimal(number) * _SUFFIXES[suffix]
