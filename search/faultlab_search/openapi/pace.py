"""Chooses how often the users of a generated load start an operation. Pure."""

from collections.abc import Sequence
from statistics import fmean
from typing import Final, NamedTuple

INTERVALS_S: Final = (0.25, 0.5, 1, 1.75)
"""A few steps, so that a service usually gets the same file each time. None is close to 2 s, after which
Gunicorn closes an idle connection."""
INTERVAL_PER_LATENCY: Final = 20
"""An open loop does not slow down by itself. At this ratio, ten users keep a single thread half busy."""


class Pace(NamedTuple):
    """The schedule of one user."""

    interval_s: float = INTERVALS_S[0]
    max_in_flight: int = 20
    """The operations that start within a request's timeout, so that hanging ones leave room for others."""


def choose_pace(latencies_s: Sequence[float]) -> Pace:
    """Returns a pace that the service should carry, given how long each operation takes when it is idle."""
    needed_s = INTERVAL_PER_LATENCY * fmean(latencies_s)
    return Pace(next((step_s for step_s in INTERVALS_S if step_s >= needed_s), INTERVALS_S[-1]))
