"""Converts Kubernetes quantities, such as `256Mi` or `50m`, to numbers.

The `kubernetes` package can do that too, but its import takes half a second, which simulations and the
command line would have to wait for.
"""

import re
from typing import Final

_UNITS: Final = {
    "n": 1e-9, "u": 1e-6, "m": 1e-3, "": 1.0,
    "k": 1e3, "K": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "E": 1e18,
    "Ki": 2.0**10, "Mi": 2.0**20, "Gi": 2.0**30, "Ti": 2.0**40, "Pi": 2.0**50, "Ei": 2.0**60,
}  # fmt: skip
_QUANTITY: Final = re.compile(r"([+-]?[0-9.]+(?:[eE][+-]?[0-9]+)?)([a-zA-Z]*)")
"""A number and its unit."""


def parse_quantity(text: str) -> float:
    """Returns the value of a Kubernetes quantity. Raises ValueError if the text is none."""
    match = _QUANTITY.fullmatch(text)
    if match is None or match[2] not in _UNITS:
        raise ValueError(f"{text!r} is not a quantity: write one such as 256Mi, 50m or 2")
    return float(match[1]) * _UNITS[match[2]]
