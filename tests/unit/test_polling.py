"""The polling helper of the tests. If it returned too early, hundreds of tests would check nothing."""

import asyncio
import time

import pytest

from tests.support import polling
from tests.support.polling import until, wait_until


@pytest.fixture(params=["synchronous", "asynchronous"])
def wait(request):
    async def wait_synchronously(*arguments, **options):
        return wait_until(*arguments, **options)

    return until if request.param == "asynchronous" else wait_synchronously


async def test_it_returns_the_first_value_that_holds(wait):
    assert await wait(iter([None, 0, "first", "second"]).__next__) == "first"
    assert await wait(iter([2, 1, 0]).__next__, holds=lambda count: count == 0) == 0


async def test_a_failure_names_the_condition_and_the_last_value(wait):
    with pytest.raises(AssertionError, match=r"for: a leader\nlast value: \[\]"):
        await wait(list, "a leader", within_s=0)
    with pytest.raises(AssertionError, match=r'for: .*phase == "Running".*\nlast value: .Pending.'):
        await wait(lambda: "Pending", holds=lambda phase: phase == "Running", within_s=0)


async def test_only_the_named_errors_count_as_not_yet(wait):
    def connect():
        raise ConnectionRefusedError

    with pytest.raises(AssertionError, match="last value: ConnectionRefusedError"):
        await wait(connect, within_s=0, ignoring=OSError)
    with pytest.raises(ConnectionRefusedError):
        await wait(connect, ignoring=KeyError)


async def test_the_slowdown_multiplies_the_deadline(wait, monkeypatch):
    monkeypatch.setattr(polling, "SLOWDOWN", 1e9)
    assert await wait(iter([False, False, False, True]).__next__, within_s=1e-6)


@pytest.mark.usefixtures("virtual_time")
async def test_a_stall_takes_no_virtual_time_and_a_deadline_in_it_is_exact():
    async with asyncio.timeout(0.01):
        time.sleep(0.02)  # noqa: ASYNC251 - the stall
        await asyncio.sleep(0.005)
    with pytest.raises(AssertionError, match=r"waited 0.5 s"):
        await until(lambda: False, within_s=0.5)


@pytest.mark.timeout(100)
def test_the_slowdown_multiplies_the_timeout_of_a_test(request):
    assert request.node.get_closest_marker("timeout").args == (100 * polling.SLOWDOWN,)


async def test_a_coroutine_is_awaited():
    answers = iter([False, "ready"])

    async def ask():
        return next(answers)

    assert await until(ask) == "ready"
