"""Coroutines in a hosted protocol."""

import pytest

from faultlab.systems.shop.tasks import Tasks


def waiter(tasks, results, key, timeout_ms=None):
    async def wait():
        results.append(await tasks.wait(key, timeout_ms))

    tasks.spawn(wait())
    tasks.run()


def advance(tasks, duration_ms):
    for _ in range(duration_ms // 10):
        tasks.tick()
        tasks.run()


def test_a_wake_resumes_all_who_wait_for_its_key_once():
    tasks, results = Tasks(), []
    for key in "aab":
        waiter(tasks, results, key, 30)
    tasks.wake("a", 7)
    tasks.wake("a", 8)
    tasks.run()
    assert results == [7, 7]
    advance(tasks, 30)
    assert results == [7, 7, None]


def test_a_timeout_ends_one_wait_and_leaves_the_others():
    tasks, results = Tasks(), []
    waiter(tasks, results, "a", 20)
    waiter(tasks, results, "a")
    advance(tasks, 10)
    assert not results
    advance(tasks, 10)
    tasks.wake("a", 1)
    tasks.run()
    assert results == [None, 1]


def test_an_error_in_a_task_reaches_the_host():
    async def fail():
        raise KeyError("bug")

    tasks = Tasks()
    tasks.spawn(fail())
    with pytest.raises(KeyError):
        tasks.run()


def test_an_error_closes_the_tasks_that_have_not_started():
    async def fail():
        raise KeyError("bug")

    tasks, late = Tasks(), fail()
    tasks.spawn(fail())
    tasks.spawn(late)
    with pytest.raises(KeyError):
        tasks.run()
    assert late.cr_frame is None
