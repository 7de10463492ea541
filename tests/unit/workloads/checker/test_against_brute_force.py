"""The search against a checker that tries every order, on all small histories and on many random ones."""

import itertools
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from faultlab.checker import check
from faultlab.checker.order import tighten_uncertain_times
from faultlab.history import Event, Operation, pair_events

from tests.support.budget import budget, seeds

pytestmark = pytest.mark.slow

BruteForce = Callable[[str, Sequence[Operation]], bool]
Before = Callable[[Operation, Operation], bool]
EveryOrder = Callable[[str, Sequence[Operation], Before], bool]
RightVerdict = Callable[[str, Sequence[Operation]], str]
Choice = tuple[str, Any, Any, str]
"""f, value, result, outcome"""


def interval_patterns(count: int) -> Iterator[list[tuple[int, int]]]:
    """All ways in which operations, numbered by their starts, may overlap, as (start, end) of each."""

    def extend(slots: list[int], opened: int, open_now: list[int]) -> Iterator[list[int]]:
        if opened == count and not open_now:
            yield slots
            return
        if opened < count:
            yield from extend([*slots, opened], opened + 1, [*open_now, opened])
        for number in open_now:
            yield from extend([*slots, number], opened, [other for other in open_now if other != number])

    for slots in extend([], 0, []):
        yield [(slots.index(number), len(slots) - 1 - slots[::-1].index(number)) for number in range(count)]


def events_of(pattern: Sequence[tuple[int, int]], choices: Sequence[Choice]) -> list[Event]:
    timed = []
    for process, ((start, end), (f, value, result, outcome)) in enumerate(zip(pattern, choices, strict=True)):
        timed.append((start, Event(process, "invoke", f, "k", value, start)))
        if outcome == "ok":
            timed.append((end, Event(process, "ok", f, "k", result, end)))
        else:
            timed.append((end, Event(process, "info", f, "k", value, end)))
    return [event for _, event in sorted(timed, key=lambda timed_event: timed_event[0])]


READS: list[Choice] = [("read", None, value, "ok") for value in (None, 1, 2)]
WRITES: list[Choice] = [("write", value, value, outcome) for value in (1, 2) for outcome in ("ok", "info")]
SWAPS: list[Choice] = [
    ("cas", pair, pair, outcome) for pair in ([1, 2], [2, 1]) for outcome in ("ok", "info")
]


@pytest.mark.parametrize(
    ("count", "choices"),
    [
        (2, READS + WRITES + SWAPS),
        (3, READS + WRITES + SWAPS),
        (4, [READS[1], WRITES[0], WRITES[2], WRITES[3]]),
    ],
    ids=["two operations", "three operations", "four operations"],
)
def test_every_small_history_of_a_cas_register(
    count: int, choices: list[Choice], brute_force: BruteForce
) -> None:
    seen = {True: 0, False: 0}
    for pattern in interval_patterns(count):
        for chosen in itertools.product(choices, repeat=count):
            events = events_of(pattern, chosen)
            expected = brute_force("cas-register", pair_events(events))
            assert (check(events, "cas-register").result == "valid") is expected, events
            seen[expected] += 1
    assert min(seen.values()) > 50, "both verdicts must occur often, or this proves little"


Make = Callable[[random.Random], tuple[str, str | None, Any, Callable[[], Any]]]


def a_register(rng: random.Random) -> tuple[str, str | None, Any, Callable[[], Any]]:
    f = rng.choice(("read", "write", "cas"))
    if f == "read":
        return f, "k", None, lambda: rng.choice((None, 1, 2, 3))
    value = rng.randint(1, 3) if f == "write" else [rng.choice((None, 1, 2, 3)), rng.randint(1, 3)]
    return f, "k", value, lambda: value


def a_string(rng: random.Random) -> tuple[str, str | None, Any, Callable[[], Any]]:
    f = rng.choice(("get", "get", "append", "append", "put"))
    if f == "get":
        return f, "k", None, lambda: rng.choice((None, "", "a", "b", "ab", "ba", "aa", "aab"))
    return f, "k", rng.choice(("a", "b", "ab")), lambda: None


def a_mutex(rng: random.Random) -> tuple[str, str | None, Any, Callable[[], Any]]:
    return rng.choice(("acquire", "release")), None, None, lambda: None


def a_decision(rng: random.Random) -> tuple[str, str | None, Any, Callable[[], Any]]:
    if rng.random() < 0.4:
        return "read", "k", None, lambda: rng.choice((None, 1, 1, 2, 3))
    return "propose", "k", rng.randint(1, 4), lambda: rng.choice((1, 1, 2, 3))


def a_command(rng: random.Random) -> tuple[str, str | None, Any, Callable[[], Any]]:
    key, old = rng.choice("xxy"), (None, "1", "2")
    made = rng.choice(old[1:])
    option = rng.choice(("nx", "xx", "get"))
    return rng.choice(
        [
            ("get", key, None, lambda: rng.choice(old)),
            ("set", key, made, lambda: "OK"),
            (
                "set",
                key,
                {"value": made, option: True},
                lambda: rng.choice(old if option == "get" else ("OK", None)),
            ),
            ("cas", key, [rng.choice(old[1:]), made], lambda: rng.choice((1, 1, 0))),
            ("incr", key, None, lambda: rng.randint(1, 3)),
            ("del", key, None, lambda: rng.randint(0, 1)),
            ("exists", key, None, lambda: rng.randint(0, 1)),
            ("del", None, ["x", "y"], lambda: rng.randint(0, 2)),
            ("exists", None, ["x", "y"], lambda: rng.randint(0, 2)),
            ("mget", None, ["x", "y"], lambda: [rng.choice(old), rng.choice(old)]),
            ("mset", None, {"x": made}, lambda: "OK"),
            ("mset", None, {"x": made, "y": rng.choice(old[1:])}, lambda: "OK"),
        ]
    )


def a_fenced_mutex(rng: random.Random) -> tuple[str, str | None, Any, Callable[[], Any]]:
    token = rng.randint(1, 3)
    return rng.choice([("acquire", "x", None, lambda: token), ("release", "x", token, lambda: token)])


def one_key_of(make: Make) -> Make:
    def made(rng: random.Random) -> tuple[str, str | None, Any, Callable[[], Any]]:
        while (found := make(rng))[1] != "x":
            pass
        return found

    return made


def random_history(
    seed: int, make: Make, steps: Sequence[int] = (0, 1, 1), uncertainties: Sequence[int] = (0,)
) -> list[Event]:
    """Two to eight operations by up to four clients; a fifth end as info, some as fail, times often equal.

    `steps` are those of the clock from event to event, `uncertainties` what events say of their times.
    """
    rng = random.Random(seed)
    clients = list(range(rng.randint(1, 4)))
    fresh, left, now = len(clients), rng.randint(2, 8), 0
    events: list[Event] = []
    waiting: dict[int, tuple[str, str | None, Any, Callable[[], Any]]] = {}
    while left or waiting:
        now += rng.choice(steps)
        doubt = rng.choice(uncertainties)
        client = rng.choice(clients)
        if client in waiting:
            f, key, value, answer = waiting.pop(client)
            luck = rng.random()
            if luck < 0.05:
                events.append(Event(client, "fail", f, key, value, now, None, doubt))
            elif luck < 0.25:
                events.append(Event(client, "info", f, key, value, now, None, doubt))
                clients[clients.index(client)] = fresh
                fresh += 1
            else:
                events.append(Event(client, "ok", f, key, answer(), now, None, doubt))
        elif left:
            left -= 1
            waiting[client] = make(rng)
            events.append(Event(client, "invoke", *waiting[client][:3], now, None, doubt))
    return events


MAKERS: dict[str, tuple[str, Make]] = {
    "cas-register": ("cas-register", a_register),
    "append": ("append", a_string),
    "mutex": ("mutex", a_mutex),
    "fenced-mutex": ("fenced-mutex", a_fenced_mutex),
    "write-once": ("write-once", a_decision),
    "mixed": ("mixed", a_decision),
    "kv": ("kv", a_command),
    "kv on one key": ("kv", one_key_of(a_command)),
}


CLOCKS: dict[str, tuple[Sequence[int], Sequence[int]]] = {
    "fine": ((0, 1, 1), (0,)),
    "coarse": ((0, 0, 0, 0, 1), (0,)),
    "stopped": ((0,), (0,)),
    "uncertain": ((0, 1, 2), (1, 2, 4)),
    "partly uncertain": ((0, 1, 2), (0, 1, 3)),
}
"""Steps of the clock from event to event, and what events say of its uncertainty."""


def is_right(found: str, right: str, kind: str, clock: str) -> bool:
    """On several keys an order may be missing only because they need open orders taken differently."""
    if found == right:
        return True
    if kind == "kv" and right == "invalid":
        return found == "unknown" or "uncertain" in clock
    # The operations that matter may all be exact, and then equal times leave the result open.
    return clock == "partly uncertain" and (found, right) == ("unknown", "valid")


@pytest.mark.seeds
@pytest.mark.parametrize("clock", CLOCKS)
@pytest.mark.parametrize("kind", MAKERS)
def test_random_histories_and_their_windows(
    kind: str, clock: str, brute_force: BruteForce, right_verdict: RightVerdict
) -> None:
    """Whatever the clock: valid and invalid are right, and unknown is said only where nobody can know."""
    model, make = MAKERS[kind]
    seen = set()
    for seed in seeds(400 if clock == "fine" else 80):
        events = random_history(seed, make, *CLOCKS[clock])
        operations = pair_events(events)
        found = check(events, model)
        seen.add(found.result)
        assert is_right(found.result, right_verdict(model, operations), kind, clock), f"seed {seed}: {events}"
        if found.result == "invalid":
            assert not brute_force(model, found.window), f"seed {seed}: the window of {events} has an order"
            assert all(operation in tighten_uncertain_times(operations) for operation in found.window), (
                f"seed {seed}"
            )
    assert seen >= {"valid", "invalid"}
    if clock != "partly uncertain":
        assert ("unknown" in seen) == (clock != "uncertain")


@budget(40)
@given(
    seed=st.integers(min_value=10_000),
    kind=st.sampled_from(sorted(MAKERS)),
    clock=st.sampled_from(sorted(CLOCKS)),
)
def test_whatever_the_seed(seed: int, kind: str, clock: str, right_verdict: RightVerdict) -> None:
    model, make = MAKERS[kind]
    events = random_history(seed, make, *CLOCKS[clock])
    assert is_right(check(events, model).result, right_verdict(model, pair_events(events)), kind, clock)


def naive_stale_reads(operations: Sequence[Operation], every_order: EveryOrder, before: Before) -> bool:
    updates = [op for op in operations if op.f != "read"]
    offers = [(op.value if op.f == "write" else op.value[1], op) for op in updates if op.outcome != "fail"]
    return every_order("cas-register", updates, before) and all(
        read.result is None or any(value == read.result and not before(read, op) for value, op in offers)
        for read in operations
        if read.f == "read" and read.outcome == "ok"
    )


@pytest.mark.seeds
@pytest.mark.parametrize("clock", ["fine", "coarse", "uncertain"])
def test_stale_reads_are_asked_only_that_their_value_was_offered(
    clock: str, brute_force: EveryOrder, orders: tuple[Before, Before]
) -> None:
    by_lines, certainly = orders
    for seed in seeds(100):
        events = random_history(seed, a_register, *CLOCKS[clock])
        operations = pair_events(events)
        possible = "valid" if clock == "uncertain" else "unknown"
        right = possible if naive_stale_reads(operations, brute_force, certainly) else "invalid"
        if naive_stale_reads(operations, brute_force, by_lines):
            right = "valid"
        assert check(events, "stale-reads").result == right, f"seed {seed}: {events}"
