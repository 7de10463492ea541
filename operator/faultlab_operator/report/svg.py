"""SVG elements, scales and ticks. Colours come from the page's style by class.

All drawings are made of `element`s, which is where their text is escaped.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from markupsafe import Markup, escape


def element(tag: str, *children: str, **attributes: object) -> Markup:
    """Returns an SVG element. Children that are not elements themselves are escaped as text.

    The attribute `class_` becomes `class`, other underscores become hyphens, and None leaves an attribute
    out.
    """
    inner = "".join(map(escape, children))
    attrs = "".join(
        f' {name.rstrip("_").replace("_", "-")}="{escape(_format_value(value))}"'
        for name, value in attributes.items()
        if value is not None
    )
    return Markup(f"<{tag}{attrs}>{inner}</{tag}>" if inner else f"<{tag}{attrs}/>")


def _format_value(value: object) -> str:
    """Returns an attribute's value as text, a float with at most two decimals and no trailing zeros."""
    return f"{value:.2f}".rstrip("0").rstrip(".") if isinstance(value, float) else str(value)


@dataclass(frozen=True)
class LinearScale:
    """Maps values between `low` and `high` to pixels between `start` and `end`."""

    low: float
    high: float
    start: float
    end: float

    def __call__(self, value: float) -> float:
        span = self.high - self.low or 1.0
        return self.start + (value - self.low) / span * (self.end - self.start)


def compute_ticks(low: float, high: float, approximate_count: int) -> list[float]:
    """Returns roughly `approximate_count` round numbers within the range."""
    span = high - low
    if span <= 0:
        return [low]
    raw = span / max(1, approximate_count)
    magnitude: float = 10.0 ** math.floor(math.log10(raw))
    step = next(factor * magnitude for factor in (1, 2, 5, 10) if factor * magnitude >= raw)
    first = math.ceil(low / step - 1e-9)
    return [round(index * step, 10) for index in range(first, math.floor(high / step + 1e-9) + 1)]


def polyline(points: Sequence[tuple[float, float]], class_: str, *, closed: bool = False) -> str:
    """Returns a path through the points, or an empty string without any."""
    path = " L".join(f"{_format_value(x)},{_format_value(y)}" for x, y in points)
    return element("path", d=f"M{path}Z" if closed else f"M{path}", class_=class_) if points else ""


def area(upper: Sequence[tuple[float, float]], lower: Sequence[tuple[float, float]], class_: str) -> str:
    """Returns the filled area between two lines, or an empty string without any points."""
    return polyline([*upper, *reversed(lower)], class_, closed=True)
