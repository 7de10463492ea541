"""Parses quantities (`500m`, `256Mi`, `1e3`), and gives the canonical spelling that Kubernetes stores.

Source: apimachinery `api/resource`. As there, precision finer than a billionth is rounded up.
"""

from __future__ import annotations

import re
from decimal import ROUND_UP, Decimal
from typing import Any

_BINARY = {"Ki": 1024, "Mi": 1024**2, "Gi": 1024**3, "Ti": 1024**4, "Pi": 1024**5, "Ei": 1024**6}
_DECIMAL = {
    "n": Decimal("1e-9"),
    "u": Decimal("1e-6"),
    "m": Decimal("1e-3"),
    "": Decimal(1),
    "k": Decimal(10**3),
    "M": Decimal(10**6),
    "G": Decimal(10**9),
    "T": Decimal(10**12),
    "P": Decimal(10**15),
    "E": Decimal(10**18),
}
_QUANTITY = re.compile(r"([+-]?(?:\d+\.?\d*|\.\d+))(?:([KMGTPE]i)|([numkMGTPE]?)|[eE]([+-]?\d{1,3}))")
_PRECISION = Decimal("1e-9")
PATTERN_TEXT = "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"


def parse(text: Any) -> Decimal:
    """Returns the number that a Kubernetes quantity such as `500m` or `256Mi` stands for.

    Raises ValueError if the text is malformed or the magnitude is 10E or more.
    """
    match = _QUANTITY.fullmatch(str(text))
    if match is None:
        raise ValueError(PATTERN_TEXT)
    number, binary, decimal, exponent = match.groups()
    if binary:
        value = Decimal(number) * _BINARY[binary]
    elif exponent is not None:
        value = Decimal(number).scaleb(int(exponent))
    else:
        value = Decimal(number) * _DECIMAL[decimal]
    if abs(value) >= 10**19:  # Beyond int64, and beyond the precision of the rounding below.
        raise ValueError("quantities must be less than 10E")
    return value.quantize(_PRECISION, rounding=ROUND_UP) if value % _PRECISION else value


def canonicalize(text: Any) -> str:
    """Returns the canonical spelling: a whole number with the largest suffix that allows one.

    Raises ValueError like `parse`.
    """
    value = parse(text)
    match = _QUANTITY.fullmatch(str(text))
    assert match is not None
    if match.group(4) is not None:
        return _format_with_exponent(value)
    if match.group(2) and value == value.to_integral_value() and abs(value) >= 1024:
        whole = int(value)
        for suffix, size in reversed(_BINARY.items()):
            if whole % size == 0:
                return f"{whole // size}{suffix}"
        return str(whole)
    return _format_with_suffix(value)


def _format_with_suffix(value: Decimal) -> str:
    """Returns the value with the largest decimal suffix that leaves an integer, such as "500m"."""
    if value == 0:
        return "0"
    for suffix, size in reversed(_DECIMAL.items()):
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
