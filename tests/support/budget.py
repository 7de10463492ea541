"""How long random tests look: `make unit` at a few examples, always the same; `make soak` at many new ones.

`FAULTLAB_FUZZ=50 pytest -m "hypothesis or seeds" tests/unit` looks fifty times as long. A failure prints the
example; hypothesis tries it again first at the next run.
"""

import os

from hypothesis import HealthCheck, settings

_FACTOR = float(os.environ.get("FAULTLAB_FUZZ", "1"))


def budget(examples: int) -> settings:
    """For a test of hypothesis that tries so many examples in `make unit`, the same ones every time."""
    return settings(
        max_examples=max(1, int(examples * _FACTOR)),
        derandomize=_FACTOR == 1,
        deadline=None,
        suppress_health_check=[
            HealthCheck.too_slow,
            HealthCheck.data_too_large,
            HealthCheck.filter_too_much,
            HealthCheck.function_scoped_fixture,
        ],
    )


def seeds(count: int) -> range:
    """For a test marked `seeds`, which tries so many in `make unit`."""
    return range(max(1, int(count * _FACTOR)))
