"""Describes a system to the simulator."""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from .campaign import RunSeed
from .case import Case


class Simulation(NamedTuple):
    """The functions and data needed to run many seeds of one system."""

    system: str
    """The system's name in `faultlab sim` and `faultlab-node`."""
    run_seed: RunSeed
    case_of: Callable[[int, str | None], Case]
    """The whole run of a seed, with the guard that is switched off."""
    case: type[Case]
    marks: Mapping[str, str]
    """The situations that many seeds must have been in, and what each means."""
    rules: tuple[str, ...]
    """The guards that can be switched off."""
