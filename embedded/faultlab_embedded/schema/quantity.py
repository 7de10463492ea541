"""The range, precision and canonical spelling of the quantities that Kubernetes stores.

Source: apimachinery `api/resource`. As there, precision finer than a billionth is rounded up.
"""

import re
from decimal import ROUND_UP, Decimal
from typing import Any

from faultlab_kube.quantities import BINARY_SUFFIXES, DECIMAL_SUFFIXES, parse_quantity

_PRECISION = Decimal("1e-9")


def parse(text: Any) -> Decimal:
    """Returns the number that a Kubernetes quantity such as `500m` or `256Mi` stands for.

    Raises ValueError if the text is malformed or the magnitude is 10E or more.
    """
    value = parse_quantity(str(text))
    if abs(value) >= 10**19:  # Beyond int64, and beyond the precision of the rounding below.
        raise ValueError("quantities must be less than 10E")
    return value.quantize(_PRECISION, rounding=ROUND_UP) if value % _PRECISION else value


def canonicalize(text: Any) -> str:
    """Returns the canonical spelling: a whole number with the largest suffix that allows one.

    Raises ValueError like `parse`.
    """
    value = parse(text)
    if re.search("[eE][+-]?[0-9]", str(text)):
        return _format_with_exponent(value)
    if str(text).endswith("i") and value == value.to_integral_value() and abs(value) >= 1024:
        whole = int(value)
        for suffix, size in reversed(BINARY_SUFFIXES.items()):
            if whole % size == 0:
                return f"{whole // size}{suffix}"
        return str(whole)
    return _format_with_suffix(value)


def _format_with_suffix(value: Decimal) -> str:
    """Returns the value with the largest decimal suffix that leaves an integer, such as "500m"."""
    if value == 0:
        return "0"
    for suffix, size in reversed(DECIMAL_SUFFIXES.items()):
        scaled = value / size
        if scaled == scaled.to_integral_value():
            return f"{int(scaled)}{suffix}"
    return str(value)


def _format_with_exponent(value: Decimal) -> str:
    """Formats a value with an exponent, which is a multiple of three and is omitted if 0."""
    if value == 0:
        return "0"
    for exponent in range(18, -10, -3):
        scaled = value.scaleb(-exponent)
        if scaled == scaled.to_integral_value():
            return f"{int(scaled)}e{exponent}" if exponent else str(int(scaled))
    return str(value)
