"""Out of time or memory is `unknown`: never a guess, and never late."""

import time
from collections.abc import Callable
from typing import Any

import pytest

from faultlab.checker import MODELS, check, window
from faultlab.history import Event, pair_events

from tests.support.sentences import assert_mentions

History = Callable[..., list[Event]]


def hopeless(history: History, clients: int = 26) -> list[Event]:
    """All clients write at once, few values, and then swap in a way that no order explains."""
    rows = [(n, "write", n % 13, 0, 100) for n in range(clients)]
    rows += [(100 + n, "cas", [n % 13, (n * 5 + 1) % 13], 0, 100) for n in range(clients)]
    return history(*rows, (500, "read", 99, 200, 201), (501, "write", 99, 0, 1), (502, "write", 98, 150, 160))


@pytest.mark.slow
def test_out_of_time_is_unknown_and_says_so(history: History, monkeypatch: pytest.MonkeyPatch) -> None:
    # On this clock only the search takes time, however busy the machine is.
    monkeypatch.setattr(time, "monotonic", time.thread_time)
    started = time.monotonic()
    found = check(hopeless(history), "cas-register", time_limit_s=0.3)
    assert found.result == "unknown"
    assert_mentions(found.message, "out of time", "0.3 s", "at k")
    assert time.monotonic() - started < 5
    assert found.window == ()


@pytest.mark.slow
def test_out_of_memory_is_unknown_and_says_so(history: History) -> None:
    found = check(hopeless(history), "cas-register", time_limit_s=60, memory_limit_mb=1)
    assert found.result == "unknown"
    assert_mentions(found.message, "out of memory", "1 MiB", "at k")


@pytest.mark.parametrize(("memory_limit_mb", "verdict"), [(1, "unknown"), (64, "invalid")])
def test_equal_times_with_too_many_overlaps_for_the_memory_are_unknown(
    memory_limit_mb: int, verdict: str
) -> None:
    """One process reads a stale value. All times are 0, so every pair of operations counts as an overlap."""
    steps = [("write", 1), ("write", 2), *[("read", 1)] * 300]
    events = []
    for f, value in steps:
        events.append(Event(0, "invoke", f, "k", None if f == "read" else value, 0))
        events.append(Event(0, "ok", f, "k", value, 0))
    found = check(events, "register", memory_limit_mb=memory_limit_mb)
    assert found.result == verdict
    assert ("too coarse" in found.message) == (verdict == "unknown")


@pytest.mark.slow
def test_a_hard_key_does_not_hide_that_another_is_invalid(history: History) -> None:
    easy = history((900, "read", 5, 0, 1, "ok", 5, "z"))
    found = check([*hopeless(history), *easy], "cas-register", time_limit_s=30)
    assert (found.result, found.key) == ("invalid", "z")


@pytest.mark.parametrize(
    ("model", "row"),
    [
        ("cas-register", (900, "read", 77, 300, 301)),
        ("cas-register", (900, "read", 98, 110, 111)),
        ("mixed", (900, "cas", [77, 78], 300, 301)),
        ("kv", (900, "get", "77", 300, 301, "ok", "77")),
        ("kv", (900, "incr", None, 300, 301, "ok", 78)),
    ],
    ids=["never written", "written only later", "compared with", "a command", "counted"],
)
def test_what_nobody_wrote_is_found_in_whatever_else_is_hopeless(
    model: str, row: tuple[Any, ...], history: History
) -> None:
    """Where a search would try all orders before it came to the read in question."""
    others = [(n, "write", n % 13, 0, 100) for n in range(26)]
    others += [(100 + n, "cas", [n % 13, (n * 5 + 1) % 13], 0, 100) for n in range(26)]
    others += [(502, "write", 98, 150, 160), (503, "read", 12, 170, 171), (503, "read", 11, 172, 173)]
    if model == "kv":
        others = [
            (process, f, [str(x) for x in value] if f == "cas" else str(value), *rest)
            for process, f, value, *rest in others
        ]
    found = check(history(*others, row), model, time_limit_s=20)
    assert (found.result, [operation.process for operation in found.window]) == ("invalid", [900])


def test_a_list_with_what_nobody_appended_is_found_at_once(history: History) -> None:
    appends = [(n, "append", f"{n % 3},", 0, 100) for n in range(30)]
    for answer in ("0,1,9,", "0,1,2,4"):
        found = check(history(*appends, (900, "get", answer, 101, 102)), "append", time_limit_s=20)
        assert (found.result, len(found.window)) == ("invalid", 1), answer


def test_no_time_at_all_is_unknown_even_for_an_easy_history(history: History) -> None:
    assert check(history((0, "write", 1, 0, 1)), "register", time_limit_s=0).result == "unknown"


@pytest.mark.slow
def test_the_search_of_commands_keeps_to_the_memory_limit(history: History) -> None:
    sets = [(n, "set", str(n % 7), 0, 100) for n in range(14)]
    increments = [(100 + n, "incr", None, 0, 100, "ok", n + 1) for n in range(7)]
    reads = [(200, "get", "1", 200, 201), (200, "get", "2", 202, 203)]
    found = check(history(*sets, *increments, *reads), "kv", time_limit_s=60, memory_limit_mb=1)
    assert found.result == "unknown"
    assert_mentions(found.message, "out of memory")


def test_a_window_that_there_is_no_time_to_shrink_is_the_whole_partition(history: History) -> None:
    writes = [(0, "write", n, 2 * n, 2 * n + 1) for n in range(4)]
    operations = pair_events(history(*writes, (1, "read", 0, 10, 11)))
    found = window.find_window(MODELS["register"], operations, 0, time.monotonic() - 1)
    assert (found.operations, found.minimal) == (operations, False)
