"""The errors whose kind the load could not tell, which a list of `failures` must not hide. Pure.

They count as `rejected`. A scenario that leaves that kind out may still mean them: one may be a client's
own word for a timeout.
"""

from collections.abc import Iterator
from math import sqrt

from faultlab.contract.users import UNCLASSIFIED
from faultlab.text import format_count
from faultlab_operator.judge.steady.periods import Period, Timeline
from faultlab_operator.judge.steady.requests import JudgedRequest, RequestClassifier, make_printable


class StrictRequestClassifier(RequestClassifier):
    """Classifies requests like its base class, but counts the unclassified errors as failures."""

    def select(self, period: Period) -> Iterator[JudgedRequest]:
        return map(_count_as_failure, super().select(period))

    def select_left_open(self, period: Period) -> Iterator[JudgedRequest]:
        return map(_count_as_failure, super().select_left_open(period))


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
    count, total, first_error = 0, 0, ""
    for request in requests.select(period):
        total += 1
        if _is_left_out(request):
            count += 1
            first_error = first_error or (request.operation.error or "").removeprefix(UNCLASSIFIED)
    return count, total, first_error


def _is_left_out(request: JudgedRequest) -> bool:
    """Returns whether the request had an unclassified error that did not count as a failure.

    A request with a status got a response, so it has no `problem` unless `failures` lists that status.
    """
    is_unlisted = bool(request.problem) and not request.failed
    return is_unlisted and (request.operation.error or "").startswith(UNCLASSIFIED)


def _count_as_failure(request: JudgedRequest) -> JudgedRequest:
    return request._replace(problem="unclassified error", failed=True) if _is_left_out(request) else request
