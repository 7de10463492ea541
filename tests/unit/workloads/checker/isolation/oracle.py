"""Decides the isolation levels by trying every execution. It knows nothing of graphs or cycles."""

import random
from collections.abc import Iterator, Sequence
from itertools import combinations, permutations
from typing import Any

from faultlab.history import Event, Operation, pair_events

State = dict[str, Any]


def meets(operations: Sequence[Operation], level: str) -> bool:
    """Whether some choice of the unknown outcomes, and some order of commits, explains every read."""
    acknowledged = [op for op in operations if op.outcome == "ok"]
    unknown = [op for op in operations if op.outcome == "info"]
    if level.endswith("Uncommitted"):
        return _read_uncommitted(operations, level)
    for count in range(len(unknown) + 1):
        for chosen in combinations(unknown, count):
            if _extends([], [{}], [*acknowledged, *chosen], level):
                return True
    return False


def _steps(op: Operation) -> list[list[Any]]:
    return op.result if op.outcome == "ok" else [step for step in op.value if step[0] != "r"]


def _precedes(first: Operation, second: Operation, level: str) -> bool:
    if first.outcome != "ok" or first.end is None or first.end >= second.start:
        return False
    return first.session == second.session if "ession" in level else level.startswith(("strong", "strict"))


def _write(state: State, f: str, key: str, value: Any) -> State:
    return {**state, key: [*state.get(key, []), value] if f == "append" else value}


def _extends(done: list[Operation], states: list[State], rest: list[Operation], level: str) -> bool:
    """`states` has the database before the first commit and after each of `done`."""
    for op in rest:
        others = [other for other in rest if other is not op]
        if any(_precedes(other, op, level) for other in others) or not _may_commit(op, done, states, level):
            continue
        state = states[-1]
        for f, key, value in _steps(op):
            state = state if f == "r" else _write(state, f, key, value)
        if _extends([*done, op], [*states, state], others, level):
            return True
    return not rest


def _may_commit(op: Operation, done: list[Operation], states: list[State], level: str) -> bool:
    if level.endswith(("read-committed", "ReadCommitted")):
        visible = list(states)
        for f, key, value in _steps(op):
            if f != "r":
                visible.append(_write(visible[-1], f, key, value))
            elif not any(state.get(key) == (value or None) for state in visible):
                return False
        return True
    written = {key for f, key, _ in _steps(op) if f != "r"}
    for snapshot in range(len(done) + 1) if "napshot" in level else [len(done)]:
        concurrent = done[snapshot:]
        if any(_precedes(other, op, level) for other in concurrent):
            continue
        if any(f != "r" and key in written for other in concurrent for f, key, _ in _steps(other)):
            continue
        if _runs(op, states[snapshot]):
            return True
    return False


def _runs(op: Operation, state: State) -> bool:
    for f, key, value in _steps(op):
        if f != "r":
            state = _write(state, f, key, value)
        elif state.get(key) != (value or None):
            return False
    return True


def _read_uncommitted(operations: Sequence[Operation], level: str) -> bool:
    """Reads may show any write, but the committed appends have one order for all keys."""
    writer = {(key, value): op for op in operations for f, key, value in _steps(op) if f != "r"}
    lists: dict[str, list[list[Any]]] = {}
    seen = set()
    for key, value in [
        (key, value) for op in operations for f, key, value in _steps(op) if f == "r" and value
    ]:
        elements = value if isinstance(value, list) else [value]
        if len(set(elements)) < len(elements) or any((key, element) not in writer for element in elements):
            return False
        if isinstance(value, list):
            lists.setdefault(key, []).append(
                [element for element in value if writer[key, element].outcome != "fail"]
            )
            seen |= {writer[key, element].index for element in lists[key][-1]}
    committed = [op for op in operations if op.outcome == "ok" or op.index in seen]
    for order in permutations(committed):
        if any(_precedes(second, first, level) for first, second in combinations(order, 2)):
            continue
        if all(_shows(order, key, reads) for key, reads in lists.items()):
            return True
    return False


def _shows(order: Sequence[Operation], key: str, reads: list[list[Any]]) -> bool:
    final = [value for op in order for f, name, value in _steps(op) if (f, name) == ("append", key)]
    longest = max(reads, key=len)
    if all(read == longest[: len(read)] for read in reads):
        return longest == final[: len(longest)]
    # Reads that disagree are forbidden only from read committed on. They still order the transactions in
    # them, unless they contradict each other.
    owner = {
        value: position for position, op in enumerate(order) for f, name, value in _steps(op) if f != "r"
    }
    before = {pair for read in reads for pair in combinations(read, 2)}
    for _ in final:
        before |= {(a, d) for a, b in before for c, d in before if b == c}
    return any(a == b for a, b in before) or all(owner[a] <= owner[b] for a, b in before)


def random_history(seed: int, f: str, *, unique: bool = True, most: int = 6) -> list[Operation]:
    """A few transactions of a database that reads from old snapshots, and now and then does worse."""
    rng = random.Random(seed)
    keys = "xyz"[: rng.randint(1, 3)]
    values: Iterator[int] = iter(range(1, 99)) if unique else iter(lambda: rng.randint(1, 2), 0)
    staleness, sloppiness = rng.choice([0.3, 0.9]), rng.choice([0, 0, 0.1, 0.3])
    states: list[State] = [{}]
    dirty: list[State] = [{}]
    ran = []
    for _ in range(rng.randint(2, most)):
        view, state = rng.choice(states) if rng.random() < staleness else states[-1], states[-1]
        steps: list[list[Any]] = []
        for _ in range(rng.randint(1, 4)):
            key = rng.choice(keys)
            if rng.random() < 0.55:
                steps.append(["r", key, view.get(key)])
                continue
            steps.append([f, key, next(values)])
            view, state = _write(view, *steps[-1]), _write(state, *steps[-1])
            dirty.append(state)
        outcome = rng.choices(["ok", "info", "fail"], [8, 1, 1])[0]
        if outcome == "ok" or (outcome == "info" and rng.random() < 0.6):
            states.append(state)
        ran.append((outcome, steps))
    for step in [step for _, steps in ran for step in steps if step[0] == "r" and rng.random() < sloppiness]:
        step[2] = _spoiled(rng, rng.choice(dirty).get(step[1]))
    if rng.random() < 0.3:
        rng.shuffle(ran)
    return pair_events(_timed(rng, ran))


def _spoiled(rng: random.Random, value: Any) -> Any:
    if isinstance(value, list) and rng.random() < 0.5:
        return rng.sample(value, rng.randint(1, len(value))) + rng.choice([[]] * 9 + [value[:1], [99]])
    return 99 if isinstance(value, int) and rng.random() < 0.3 else value


def _timed(rng: random.Random, ran: list[tuple[str, list[list[Any]]]]) -> list[Event]:
    events, free, slack = [], [0.0] * rng.randint(2, 4), rng.choice([0.5, 3, 9])
    for process, (outcome, steps) in enumerate(ran):
        session = rng.randrange(len(free))
        start = max(free[session], process - rng.random() * slack) + rng.random() / 9
        free[session] = end = max(start, process) + rng.random() * slack
        asked = [[f, key, None if f == "r" else value] for f, key, value in steps]
        events.append(Event(process, "invoke", "txn", None, asked, int(start * 1e9), session=session))
        events.append(Event(process, outcome, "txn", None, steps, int(end * 1e9)))  # type: ignore[arg-type]
    return sorted(events, key=lambda event: event.time)
