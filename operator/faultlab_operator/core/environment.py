"""Parses environment variables; errors name the variable and the expected form."""

import re
from collections.abc import Mapping, Sequence
from typing import Final
from urllib.parse import urlsplit

from faultlab_operator.errors import BadSetting
from faultlab_operator.quantities import parse_quantity

_AGE: Final = re.compile(r"([0-9]{1,9}(?:\.[0-9]{1,3})?)(s|m|h|d)")
"""One number and unit of an age such as `1h30m`."""
_UNIT_S: Final = {"s": 1, "m": 60, "h": 3_600, "d": 86_400}


def read_int(environ: Mapping[str, str], name: str, default: int, minimum: int, maximum: int) -> int:
    """Reads an integer variable; returns `default` if it is unset or empty.

    Raises BadSetting unless it is a whole number from `minimum` to `maximum`.
    """
    text = environ.get(name) or ""
    if not text:
        return default
    if re.fullmatch(r"[0-9]{1,9}", text) and minimum <= int(text) <= maximum:
        return int(text)
    raise BadSetting(
        f"{name} is {text!r}: write a whole number from {minimum} to {maximum}, such as {default}"
    )


def read_choice(environ: Mapping[str, str], name: str, choices: Sequence[str]) -> str:
    """Reads a variable that must be one of `choices`; returns "" if it is not set. Raises BadSetting."""
    text = environ.get(name) or ""
    if text and text not in choices:
        raise BadSetting(f"{name} is {text!r}: write one of {', '.join(choices)}")
    return text


def read_port(environ: Mapping[str, str], name: str, default: int) -> int:
    """Reads a variable that holds a TCP port. Raises BadSetting."""
    return read_int(environ, name, default, 1, 65535)


def read_size_bytes(environ: Mapping[str, str], name: str, default: str, minimum: str) -> int:
    """Reads a size in bytes, written as a number or as a Kubernetes quantity (`500M`, `2Gi`).

    Uses `default` if the variable is unset. Raises BadSetting if it is malformed or below `minimum`.
    """
    text = environ.get(name) or default
    try:
        size = parse_quantity(text)
    except ValueError:
        size = None
    if size is None or not parse_quantity(minimum) <= size < 2**63:
        raise BadSetting(f"{name} is {text!r}: write a size of at least {minimum}, such as {default} or 500M")
    return round(size)


def read_age_s(environ: Mapping[str, str], name: str, default: str, minimum: str) -> float:
    """Reads a duration with a unit (`90m`, `720h`, `30d`), and returns it in seconds.

    Uses `default` if the variable is unset. Raises BadSetting if it is malformed or below `minimum`.
    """
    text = environ.get(name) or default
    seconds = _parse_age_s(text)
    min_seconds = _parse_age_s(minimum)
    if seconds is None or min_seconds is None or seconds < min_seconds:
        raise BadSetting(f"{name} is {text!r}: write a time of at least {minimum}, such as {default} or 720h")
    return seconds


def read_base_url(environ: Mapping[str, str], name: str) -> str:
    """Reads a URL for browsers, without a trailing slash; empty if it is not set.

    Raises BadSetting unless it is an http or https URL without query or fragment.
    """
    text = (environ.get(name) or "").rstrip("/")
    if not text:
        return ""
    try:
        parts = urlsplit(text)
        usable = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0
    except ValueError:
        usable = False
    if not usable or parts.query or parts.fragment or not text.isprintable() or " " in text:
        raise BadSetting(f"{name} is {text!r}: write an address such as http://localhost:8080, or nothing")
    return text


def _parse_age_s(text: str) -> float | None:
    """Returns the seconds in a text such as `1h30m`, or None if the text has another form."""
    parts = list(_AGE.finditer(text))
    if not parts or "".join(part[0] for part in parts) != text:
        return None
    return sum(float(part[1]) * _UNIT_S[part[2]] for part in parts)
