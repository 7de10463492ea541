"""The errors whose kind the load could not tell, which a list of `failures` must not hide. Pure.

They count as `rejected`. A scenario that leaves that kind out may still mean them: one may be a client's
own word for a timeout.
"""

from math import sqrt

from faultlab.contract.users import UNCLASSIFIED
from faultlab.text import format_count
from faultlab_operator.judge.steady.periods import Period, Timeline
from faultlab_operator.judge.steady.requests import RequestClassifier, make_printable


def describe_uncounted_errors(requests: RequestClassifier, timeline: Timeline, period: Period) -> str:
    """Describes the period's unclassified errors that did not count as failures. Raises Unmeasurable.

    Returns an empty string if there were none, or no more than before the fault, which makes them usual.
    """
    count, total, first_error = _count(requests, period)
    if not count:
        return ""
    if period.windows[0].start_ns >= timeline.onset_ns:
        count_before, total_before, _ = _count(requests, timeline.get_period("before"))
        usual = total * count_before / max(total_before, 1)
        if count <= usual + 3 * sqrt(usual):
            return ""
    return (
        f"{format_count(count, 'request')} ended with an error that the lab cannot classify, such as "
        f'"{make_printable(first_error)}", and the bound may not hold if they count. To count them, add '
        "`rejected` to `failures`. To leave them out, let the Locust file report them as an AssertionError"
    )


def _count(requests: RequestClassifier, period: Period) -> tuple[int, int, str]:
    """Returns the number of uncounted errors, the number of all requests, and the first such error."""
    count = 0
    total = 0
    first_error = ""
    for request in requests.select(period):
        total += 1
        if request.is_uncounted_error:
            count += 1
            first_error = first_error or (request.operation.error or "").removeprefix(UNCLASSIFIED)
    return count, total, first_error
