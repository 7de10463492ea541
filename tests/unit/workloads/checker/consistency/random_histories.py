"""Small random histories from stores that are sound, nearly sound, or broken in one answer."""

from collections.abc import Callable
from itertools import count
from random import Random
from typing import Any

from tests.unit.workloads.checker.consistency.oracle import Txn

View = Callable[[int, str], list[int]]
"""Given a reading transaction and a key: the transactions whose writes it sees, in the order it sees them."""


def random_history(rng: Random, *, transactional: bool, unique: bool = True) -> list[Txn]:
    """Without `unique`, a value may be written twice, or a register deleted."""
    history = _requests(rng, transactional)
    if not unique:
        _repeat_or_delete(rng, history)
    effective = [
        t
        for t, txn in enumerate(history)
        if txn.outcome == "ok" or (txn.outcome == "info" and rng.random() < 0.7)
    ]
    store = rng.choice([_serial, _snapshots, _logs_by_key, _logs_by_key, _replicas, _replicas, _replicas])
    view = store(rng, history, effective)
    for t, txn in enumerate(history):
        for at, step in enumerate(txn.steps):
            if step[0] == "r":
                seen = [
                    visible_step for other in view(t, step[1]) for visible_step in history[other].steps
                ] + txn.steps[:at]
                values = _values(seen, step[1])
                step[2] = values if step[1].isupper() else values[-1] if values else None
    if rng.random() < (0.7 if store is _serial else 0.15):
        _mutate(rng, history)
    return sorted(history, key=lambda txn: txn.session) if rng.random() < 0.5 else history


def _values(steps: list[list[Any]], key: str) -> list[Any]:
    return [value for f, name, value in steps if f != "r" and name == key]


def _repeat_or_delete(rng: Random, history: list[Txn]) -> None:
    """Changes only one write, since the oracle tries every writer for every read of a repeated value."""
    writes = [step for txn in history for step in txn.steps if step[0] != "r"]
    if writes:
        write = rng.choice(writes)
        write[2] = rng.choice(_values(writes, write[1]) + [None] * write[1].islower())


def _requests(rng: Random, transactional: bool) -> list[Txn]:
    keys, sessions = rng.choice(["x", "xy", "xy", "L", "xL", "LM", "LM"]), rng.randint(2, 4)
    values = count(1)

    def step(key: str, reads: bool) -> list[Any]:
        if reads:
            return ["r", key, None]
        return ["append" if key.isupper() else "w", key, next(values)]

    history = []
    for _ in range(rng.randint(3, 6) if transactional else rng.randint(5, 8)):
        key = rng.choice(keys)
        if transactional:
            share = rng.choice([0, 0.5, 0.5, 1])
            steps = [step(rng.choice(keys), rng.random() < share) for _ in range(rng.randint(1, 3))]
        elif key.islower() and rng.random() < 0.15:
            steps = [step(key, True), step(key, False)]
        else:
            steps = [step(key, rng.random() < 0.55)]
        history.append(
            Txn(rng.randrange(sessions), steps, rng.choices(["ok", "info", "fail"], [20, 3, 1])[0])
        )
    return history


def _serial(_rng: Random, _history: list[Txn], effective: list[int]) -> View:
    return lambda t, _key: [other for other in effective if other < t]


def _snapshots(rng: Random, history: list[Txn], effective: list[int]) -> View:
    """One log, which transactions read late: from one snapshot, or from a new one for each read."""
    ends, one_each = [rng.randint(0, t) for t in range(len(history))], rng.random() < 0.5

    def view(t: int, _key: str) -> list[int]:
        ends[t] = ends[t] if one_each else rng.randint(ends[t], t)
        return [other for other in effective if other < ends[t]]

    return view


def _logs_by_key(rng: Random, _history: list[Txn], effective: list[int]) -> View:
    """Each key applies the transactions in an order of its own."""
    logs: dict[str, list[int]] = {}

    def view(t: int, key: str) -> list[int]:
        log = logs.setdefault(key, sorted(effective, key=lambda other: other + rng.uniform(0, 4)))
        return log[: log.index(t) if t in log else rng.randint(0, len(log))]

    return view


def _replicas(rng: Random, history: list[Txn], effective: list[int]) -> View:
    """Each session has a replica, which gets the others' writes late and in any order. Sessions may roam."""
    homes = [txn.session if rng.random() < 0.8 else rng.choice(history).session for txn in history]
    replicas: dict[tuple[int, str], list[int]] = {}

    def view(t: int, key: str) -> list[int]:
        has = replicas.setdefault((homes[t], key), [])
        has += [other for other in effective if other < t and homes[other] == homes[t] and other not in has]
        lacking = [other for other in effective if other < t and other not in has]
        has += rng.sample(lacking, rng.randint(0, len(lacking)))
        if rng.random() < 0.2:
            rng.shuffle(has)
        return has

    return view


def _mutate(rng: Random, history: list[Txn]) -> None:
    """Changes one answer, mostly to what somebody wrote at some time, whatever became of it."""
    steps = [step for txn in history for step in txn.steps]
    if not (reads := [step for step in steps if step[0] == "r"]):
        return
    read = rng.choice(reads)
    other = 99 if rng.random() < 0.05 else rng.choice([None, *_values(steps, read[1])])
    if read[1].islower():
        read[2] = other
        return
    at = rng.randint(0, len(read[2]))
    if other is not None and rng.random() < 0.4:
        read[2].insert(at, other)
    elif rng.random() < 0.6:
        del read[2][at - 1 : at or None]
    else:
        rng.shuffle(read[2])
