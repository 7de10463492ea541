"""Transactions, siblings, owners, lists and counters against a search over every order.

Their answers are too many to guess, so the histories come from a store, with one answer changed in some. The
specifications here follow docs/histories.md and share no code with the checker's models.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from random import Random
from typing import Any, NamedTuple

import pytest

from faultlab.checker import check
from faultlab.history import Event

from tests.support.budget import seeds

pytestmark = [pytest.mark.slow, pytest.mark.seeds]
REFUSED = object()
"""The answer to an operation that cannot happen in this state."""


@dataclass
class Call:
    process: int
    f: str
    value: Any
    start: int
    end: int = 0
    outcome: str = "ok"
    answer: Any = None


class Specification(NamedTuple):
    initial: Any
    draw: Callable[[Random, int], tuple[str, Any]]
    """Given a number that is unique to the operation: its function and value."""
    apply: Callable[[Any, Call], tuple[Any, Any]]
    """Returns the next state and the answer."""
    key: str | None = "k"


def draw_register(rng: Random, _number: int) -> tuple[str, Any]:
    return rng.choice([("read", None), ("read", None), ("write", rng.randint(1, 3)), ("delete", None)])


def apply_register(state: Any, call: Call) -> tuple[Any, Any]:
    return (state, state) if call.f == "read" else (call.value, call.value)


def draw_list(rng: Random, number: int) -> tuple[str, Any]:
    return rng.choice([("read", None), ("append", f"{number},")])


def apply_list(state: str, call: Call) -> tuple[Any, Any]:
    return (state, state or None) if call.f == "read" else (state + call.value, call.value)


def apply_counter(state: int, call: Call) -> tuple[Any, Any]:
    return (state, str(state) if state else None) if call.f == "read" else (state + 1, state + 1)


def draw_transaction(rng: Random, _number: int) -> tuple[str, Any]:
    keys = rng.choices("xxyz", k=rng.randint(1, 4))
    return "txn", [rng.choice([["r", key, None], ["w", key, rng.choice([1, 2, 3, None])]]) for key in keys]


def apply_transaction(state: dict[str, Any], call: Call) -> tuple[Any, Any]:
    state, done = dict(state), []
    for f, key, value in call.value:
        if f == "w":
            state[key] = value
        done.append([f, key, state.get(key)])
    return state, done


def draw_siblings(rng: Random, _number: int) -> tuple[str, Any]:
    update = {"value": rng.randint(1, 4), "replaces": rng.sample(range(1, 5), rng.randint(0, 2))}
    return rng.choice([("read", None), ("update", update)])


def apply_siblings(state: list[int], call: Call) -> tuple[Any, Any]:
    if call.f == "read":
        return state, state
    return sorted({*state} - {*call.value["replaces"]} | {call.value["value"]}), None


def apply_owned_lock(state: Any, call: Call) -> tuple[Any, Any]:
    """The state is None, the owner, "anybody" after an unanswered acquire, or "maybe" after such a release.

    The client of an unanswered release does not know that the lock is free, and may release it again.
    """
    answered = call.outcome == "ok"
    if call.f == "acquire" and state in (None, "maybe"):
        return call.process if answered else "anybody", None
    if call.f == "release" and state in (call.process, "anybody", "maybe"):
        return None if answered else "maybe", None
    return state, REFUSED


LIST = Specification("", draw_list, apply_list)
COUNTER = Specification(0, lambda rng, _: (rng.choice(["read", "incr"]), None), apply_counter)
REGISTER = Specification(None, draw_register, apply_register)
TRANSACTIONS = Specification({}, draw_transaction, apply_transaction, None)
CASES = {
    "register": ("register", REGISTER),
    "txn": ("txn", TRANSACTIONS),
    "txn in a group": ("txn", TRANSACTIONS._replace(key="g")),
    "siblings": ("siblings", Specification([], draw_siblings, apply_siblings)),
    "owner-aware-mutex": (
        "owner-aware-mutex",
        Specification(None, lambda rng, _: (rng.choice(["acquire", "release"]), None), apply_owned_lock),
    ),
    "mixed register": ("mixed", REGISTER),
    "mixed list": ("mixed", LIST),
    "mixed counter": ("mixed", COUNTER),
    "mixed txn": ("mixed", TRANSACTIONS),
}


def random_calls(rng: Random, specification: Specification) -> list[Call]:
    """Each call takes effect as it begins. A faulty store may use an old state, or lose the new one."""
    free_at, processes = [0, 0, 0], [0, 1, 2]
    states, calls, faults = [specification.initial], [], rng.choice([0, 0.3, 0.6])
    now = 0
    for number in range(1, rng.randint(4, 9)):
        client = rng.randrange(3)
        now = max(now, free_at[client]) // 10 * 10 + 10
        call = Call(processes[client], *specification.draw(rng, number), now)
        free_at[client] = call.end = now + rng.choice([0, 0, 10, 30]) + number  # no two times are equal
        call.outcome = rng.choices(["ok", "info", "fail"], [15, 3, 1])[0]
        state, call.answer = specification.apply(
            rng.choice(states) if rng.random() < faults else states[-1], call
        )
        if call.answer is REFUSED:
            call.outcome, call.answer = "ok" if rng.random() < faults / 2 else "fail", None
        elif rng.random() < {"ok": 1 - faults / 3, "info": 0.6, "fail": faults}[call.outcome]:
            states.append(state)
        if call.outcome == "info":
            processes[client] = 2 + number
        calls.append(call)
    for call in calls:
        if call.f == "read" and rng.random() < faults / 2:
            call.answer = specification.apply(rng.choice(states), call)[1]  # perhaps from the future
    return calls


def events_of(calls: list[Call], key: str | None) -> list[Event]:
    events = [Event(call.process, "invoke", call.f, key, call.value, call.start) for call in calls]
    for call in calls:
        answer = call.answer if call.outcome == "ok" else call.value
        events.append(Event(call.process, call.outcome, call.f, key, answer, call.end))
    return sorted(events, key=lambda event: event.time)


def executions(specification: Specification, calls: list[Call]) -> Iterator[list[tuple[Call, Any]]]:
    """Every order of the answered calls and some unanswered ones that respects time, with the states."""

    def extend(done: list[tuple[Call, Any]], left: list[Call]) -> Iterator[list[tuple[Call, Any]]]:
        ends = [call.end for call in left if call.outcome == "ok"]
        if not ends:
            yield done
        for call in left:
            state, answer = specification.apply(done[-1][1] if done else specification.initial, call)
            fits = answer == call.answer if call.outcome == "ok" else answer is not REFUSED
            if fits and all(call.start < end for end in ends):
                yield from extend([*done, (call, state)], [other for other in left if other is not call])

    return extend([], [call for call in calls if call.outcome != "fail"])


def compare(model: str, specification: Specification, allows: Callable[[list[Call]], bool]) -> None:
    verdicts: Counter[str] = Counter()
    for seed in seeds(400):
        calls = random_calls(Random(seed), specification)
        found = check(events_of(calls, specification.key), model)
        assert found.result == ("valid" if allows(calls) else "invalid"), (seed, calls, found.message)
        verdicts[found.result] += 1
    assert min(verdicts["valid"], verdicts["invalid"]) > verdicts.total() / 50, verdicts


@pytest.mark.parametrize("case", CASES)
def test_the_verdict_is_that_of_trying_every_order(case: str) -> None:
    model, specification = CASES[case]
    compare(model, specification, lambda calls: any(True for _ in executions(specification, calls)))


@pytest.mark.parametrize("specification", [REGISTER, LIST, COUNTER], ids=["register", "list", "counter"])
def test_a_stale_read_returns_what_was_once_there(specification: Specification) -> None:
    def was_there(read: Call, execution: list[tuple[Call, Any]]) -> bool:
        states = [specification.initial]
        for call, state in execution:
            if call.start > read.end:
                break
            states.append(state)
        return any(specification.apply(state, read)[1] == read.answer for state in states)

    def allows(calls: list[Call]) -> bool:
        reads = [call for call in calls if (call.f, call.outcome) == ("read", "ok")]
        writes = [call for call in calls if call.f != "read"]
        return any(
            all(was_there(read, execution) for read in reads)
            for execution in executions(specification, writes)
        )

    compare("stale-reads", specification, allows)
