"""Says how to try again after a run that never started, for the verdict and for the terminal."""

from typing import Final

from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason

_MORE_TIME: Final = " (`--set timeout=10m` allows more time)"


def make_retry_reason(scenario: str, namespace: str, *, timed_out: bool) -> Reason:
    """Returns the doubt `notStarted`, whose text only says how to try again."""
    more_time = _MORE_TIME if timed_out else ""
    return doubts.NOT_STARTED.make_reason(more_time=more_time, scenario=scenario, namespace=namespace)


def format_retry_remedy(*, timed_out: bool) -> str:
    """Returns the same advice for a user of `faultlab run`, who needs no kubectl."""
    return doubts.NOT_STARTED.remedy + (_MORE_TIME if timed_out else "")
