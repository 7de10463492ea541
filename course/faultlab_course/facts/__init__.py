"""The facts that lessons may ask of a run, each declared once with its meaning and unit.

Every module of this package lists its own as `FACTS`.
"""

import functools
import importlib
import pkgutil
from collections.abc import Iterator, Mapping
from typing import Literal, NamedTuple

Unit = Literal["count", "ms", "s", "percent", "per_second", "times", "bytes", "number", "flag", "text"]
"""A `percent` is between 0 and 100, `times` is a factor, and a `flag` is true or false."""


class Fact(NamedTuple):
    """Something that is measured in a run."""

    name: str
    """The name in conditions and placeholders, such as `write_gap_ms`."""
    unit: Unit
    title: str
    """What it means, as the heading of a row when two runs are compared: `Longest time without a write`."""


def iter_declarations() -> Iterator[tuple[str, Fact]]:
    """Yields a (module name, fact) pair for every declared fact."""
    for module in pkgutil.iter_modules(__path__):
        for fact in getattr(importlib.import_module(f"{__name__}.{module.name}"), "FACTS", ()):
            yield module.name, fact


@functools.cache
def get_declared_facts() -> Mapping[str, Fact]:
    """Returns every declared fact by its name."""
    return {fact.name: fact for _, fact in iter_declarations()}
