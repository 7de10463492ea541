"""Describes a system to the simulator."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from .campaign import RunSeed
from .case import Case


class SimulationSpec(NamedTuple):
    """The functions and data needed to run many seeds of one system."""

    system: str
    """The system's name in `faultlab sim` and `faultlab-node`."""
    run_seed: RunSeed
    case_of: Callable[[int, str | None], Case]
    """Builds the case for a seed and, optionally, a rule to break."""
    case: type[Case]
    marks: Mapping[str, str]
    """The coverage marks that a campaign of many seeds must reach, and what each means."""
    rules: tuple[str, ...]
    """The rules that can be broken deliberately."""
