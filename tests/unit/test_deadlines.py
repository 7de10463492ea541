"""Only a late attempt is repeated, and a test that is always late fails."""

import asyncio
from collections.abc import Callable
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.deadlines import SCALES, TooLate, assert_in_time, retry_if_late, retry_if_late_async

Retry = Callable[[Mock], None]
both_versions = pytest.mark.parametrize(
    "retry",
    [retry_if_late, lambda attempt: asyncio.run(retry_if_late_async(AsyncMock(side_effect=attempt)))],
    ids=["sync", "async"],
)


@both_versions
def test_a_late_attempt_is_repeated_with_longer_timers(retry: Retry) -> None:
    attempt = Mock(side_effect=lambda scale: assert_in_time(scale > 1, "a renewal"))
    retry(attempt)
    assert [call.args[0] for call in attempt.call_args_list] == list(SCALES[:2])


@both_versions
@pytest.mark.parametrize(("error", "attempts"), [(TooLate, len(SCALES)), (AssertionError, 1)])
def test_a_failure_is_raised(retry: Retry, error: type[Exception], attempts: int) -> None:
    attempt = Mock(side_effect=error)
    with pytest.raises(error):
        retry(attempt)
    assert attempt.call_count == attempts
