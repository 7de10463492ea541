"""How long random tests search: `make unit` tries a few fixed examples, and `make soak` many new ones.

`FAULTLAB_FUZZ=50 pytest -m "hypothesis or seeds" tests/unit` searches fifty times as long. A failure prints
the example; hypothesis tries it again first at the next run.
"""

import os

from hypothesis import HealthCheck, settings

_FACTOR = float(os.environ.get("FAULTLAB_FUZZ", "1"))


def budget(examples: int) -> settings:
    """Returns Hypothesis settings that try `examples` examples in `make unit`, the same ones every time."""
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
    """Returns the seeds for a test marked `seeds`. `make unit` tries `count` of them."""
    return range(max(1, int(count * _FACTOR)))
