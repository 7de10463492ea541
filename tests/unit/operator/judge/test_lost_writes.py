"""Losses and stale reads are named where they are certain, and never where an order explains the answers."""

import random
from collections.abc import Iterator
from typing import Any

import pytest

from faultlab.checker import check
from faultlab.history import Event, Operation, pair_events
from faultlab_operator.judge.lost_writes import check_durability, find_stale_reads

CHANGES = {"k": ("write", "cas"), "l": ("append",), "c": ("incr",)}


def asked(chance: random.Random, f: str, number: int) -> Any:
    """Returns an operation's argument. Registers get few different values, so that they repeat."""
    if f == "cas":
        return [chance.choice([None, "0", "1"]), chance.choice("012")]
    return {"write": chance.choice("012"), "append": f"{number},"}.get(f)


def apply(store: dict[str, Any], key: str, f: str, value: Any) -> tuple[bool, Any]:
    """Applies an operation as an honest store does. Returns whether it took effect, and the response."""
    held = store.get(key)
    if f == "read":
        return True, held
    if f == "cas":
        if held == value[0]:
            store[key] = value[1]
        return held == value[0], value
    if f == "incr":
        store[key] = str(int(held or 0) + 1)
        return True, int(store[key])
    store[key] = value if f == "write" else f"{held or ''}{value}"
    return True, value


def history(chance: random.Random, *, forgets: float) -> list[Event]:
    """Returns overlapping operations on one key, in which times repeat.

    The store forgets a write with the probability `forgets`.
    """
    key = chance.choice("klc")
    store: dict[str, Any] = {}
    events: list[tuple[int, int, Event]] = []
    plan = []
    for process in range(chance.randint(2, 7)):
        start = chance.randint(0, 12)
        end = start + chance.randint(0, 6)
        f = chance.choice(["read", *CHANGES[key]])
        gone = f != "read" and chance.random() < 0.2
        effect_time = chance.uniform(start, end + (20 if gone else 0))
        plan.append((effect_time, process, f, asked(chance, f, process), start, end, gone))
    for effect_time, process, f, value, start, end, gone in sorted(plan, key=lambda planned: planned[0]):
        before = dict(store)
        done, answer = (False, None) if gone and effect_time > 25 else apply(store, key, f, value)
        if f != "read" and chance.random() < forgets:
            store = before
        type_ = "info" if gone else "ok" if done else "fail"
        events.append((start, 0, Event(process, "invoke", f, key, value, start)))
        events.append((end, 1, Event(process, type_, f, key, answer, end)))
    return [event for *_, event in sorted(events, key=lambda timed_event: timed_event[:2])]


def histories(count: int, forgets: float) -> Iterator[list[Event]]:
    for seed in range(count):
        yield history(random.Random(seed), forgets=forgets)


def found(events: list[Event]) -> tuple[int, int]:
    operations = pair_events(events)
    kept = check_durability(operations)
    return len(kept.lost) + kept.lost_increments, len(find_stale_reads(operations)[1])


@pytest.mark.slow
def test_nothing_is_reported_of_a_history_that_some_order_explains() -> None:
    for seed, events in enumerate(histories(3000, forgets=0)):
        assert found(events) == (0, 0), f"seed {seed}"


@pytest.mark.slow
def test_whatever_is_reported_is_reported_of_a_history_without_an_order() -> None:
    accused = 0
    for seed, events in enumerate(histories(3000, forgets=0.3)):
        if any(found(events)):
            accused += 1
            assert check(events, "mixed").result == "invalid", f"seed {seed}"
    assert accused > 300


def two_sided(chance: random.Random) -> tuple[list[Operation], set[str]]:
    """Lists whose store falls in two at 10 s; what one side took until 22 s is thrown away then."""
    kept, other, lost = "", None, set()
    events = []
    for number in range(3000):
        at, process = number * 10_000_000, number % 10
        if at == 10_000_000_000:
            other = kept
        aside = process < 3 and other is not None and at < 22_000_000_000
        if chance.random() < 0.3:
            f, value, answer = "read", None, other if aside else kept
        else:
            f, value = "append", f"{number},"
            answer = value
            if aside:
                other = f"{other}{value}"
                lost.add(value)
            else:
                kept += value
        events += [
            Event(process, "invoke", f, "l", value, at, member="a" if aside else "b"),
            Event(process, "ok", f, "l", answer, at + 1_000_000, member="a" if aside else "b"),
        ]
    events += [Event(0, "invoke", "read", "l", None, 10**11), Event(0, "ok", "read", "l", kept, 10**11 + 1)]
    return pair_events(events), lost


def test_all_that_one_side_of_a_split_store_took_is_named() -> None:
    operations, lost = two_sided(random.Random(1))
    kept = check_durability(operations)
    assert {write.value for write in kept.lost} == lost
    assert (kept.judged, kept.unread) == (sum(1 for operation in operations if operation.f == "append"), 0)


def test_a_register_that_went_back_is_found_and_one_that_was_covered_is_not() -> None:
    def ended_with(value: str) -> int:
        events = []
        for time_, written in enumerate("abcd"):
            events += [Event(0, "invoke", "write", "k", written, 10 * time_)]
            events += [Event(0, "ok", "write", "k", written, 10 * time_ + 5)]
        events += [Event(1, "invoke", "read", "k", None, 90), Event(1, "ok", "read", "k", value, 95)]
        return len(check_durability(pair_events(events)).lost)

    assert [ended_with(value) for value in "dcba"] == [0, 1, 2, 3]


def test_what_was_still_there_for_a_while_is_gone_all_the_same() -> None:
    events = []
    for process, f, key, value, at in (
        (0, "append", "l", "a,", 0), (1, "read", "l", "a,", 10), (0, "append", "other", "b,", 20),
        (1, "read", "l", None, 30),
    ):  # fmt: skip
        events.append(Event(process, "invoke", f, key, value if f == "append" else None, at))
        events.append(Event(process, "ok", f, key, value, at + 5))
    kept = check_durability(pair_events(events))
    assert [write.value for write in kept.lost] == ["a,"]
    assert kept.unread == 1


def test_writes_that_nobody_read_later_are_not_called_kept() -> None:
    events = [Event(0, "invoke", "write", "k", "a", 0), Event(0, "ok", "write", "k", "a", 5)]
    assert check_durability(pair_events(events)).unread == 1


def test_a_read_that_may_be_late_does_not_take_a_new_write_for_lost() -> None:
    events = []
    for value, at in (("0,", 0), ("1,", 100)):
        events.append(Event(0, "invoke", "append", "l", value, at))
        events.append(Event(0, "ok", "append", "l", value, at + 5))
    events += [Event(1, "invoke", "read", "l", None, 110), Event(1, "ok", "read", "l", None, 115)]
    operations = pair_events(events)
    assert [write.value for write in check_durability(operations).lost] == ["0,", "1,"]
    assert [write.value for write in check_durability(operations, lag_ns=20).lost] == ["0,"]


@pytest.mark.slow
def test_a_long_sound_history_has_no_loss_and_no_stale_read() -> None:
    chance, store, events = random.Random(1), {}, []
    for number in range(100_000):
        at, process, kind = number * 1000, number % 20, chance.choice("klc")
        key = f"{kind}{chance.randrange(20)}" + (f".{number // 20_000}" if kind == "l" else "")
        f = chance.choice(["read", CHANGES[kind][0]])
        value = {"write": str(number), "append": f"{number},"}.get(f)
        _, answer = apply(store, key, f, value)
        events += [
            Event(process, "invoke", f, key, value, at),
            Event(process, "ok", f, key, answer, at + 15_000),
        ]
    operations = pair_events(events)
    assert not check_durability(operations).lost
    assert find_stale_reads(operations)[1] == []


def test_an_added_workloads_update_or_txn_is_not_mistaken_for_the_built_in_one() -> None:
    for f in ("update", "txn"):
        operations = [
            Operation(1, 0, f, "k", 5, 5, "ok", 0, 1, model="bank"),
            Operation(3, 0, "read", "k", None, 5, "ok", 2, 3, model="bank"),
        ]
        assert check_durability(operations).judged == 0
        assert find_stale_reads(operations) == (0, [])


@pytest.mark.slow
def test_a_write_is_covered_only_in_a_history_without_an_order() -> None:
    covered = [
        events for events in histories(3000, 0.3) if check_durability(pair_events(events)).overwritten_misses
    ]
    assert covered
    assert all(check(events, "mixed").result == "invalid" for events in covered)


@pytest.mark.parametrize(("total", "uncounted", "covered"), [("0", 1, 0), ("1", 0, 1), ("2", 0, 0)])
def test_an_increment_of_unknown_outcome_does_not_make_up_for_one_that_a_read_missed(
    total: str, uncounted: int, covered: int
) -> None:
    kept = check_durability(
        [
            Operation(1, 0, "incr", "c", None, 1, "ok", 0, 1),
            Operation(3, 0, "read", "c", None, None, "ok", 2, 3),
            Operation(5, 0, "incr", "c", None, None, "info", 4, None),
            Operation(7, 1, "read", "c", None, total, "ok", 6, 7),
        ]
    )
    assert (kept.lost_increments, len(kept.overwritten_misses)) == (uncounted, covered)


def run_transactions(*transactions: tuple[str, dict[str, int]]) -> list[Operation]:
    """Returns consecutive transactions, each of which writes (`w`) or reads (`r`) some registers."""
    events = []
    for number, (step, values) in enumerate(transactions):
        f, steps = "txn" if step == "w" else "read", [[step, key, value] for key, value in values.items()]
        events.append(Event(0, "invoke", f, "group", steps, 10 * number, model="txn"))
        events.append(Event(0, "ok", f, "group", steps, 10 * number + 1))
    return pair_events(events)


@pytest.mark.parametrize(("x", "y", "is_lost"), [(2, 2, False), (2, 1, True), (1, 2, True), (1, 1, True)])
def test_a_transaction_is_lost_if_any_of_its_registers_lacks_it(x: int, y: int, is_lost: bool) -> None:
    operations = run_transactions(("w", {"x": 1, "y": 1}), ("w", {"x": 2, "y": 2}), ("r", {"x": x, "y": y}))
    _, write, read = operations
    assert check_durability(operations).lost == ([write] if is_lost else [])
    assert find_stale_reads(operations) == (1, [(read, write)] if is_lost else [])


def test_a_later_transaction_does_not_hide_that_an_earlier_one_was_missing() -> None:
    operations = run_transactions(
        ("w", {"x": 1}), ("w", {"x": 2}), ("r", {"x": 1}), ("w", {"x": 3}), ("r", {"x": 3})
    )
    durability = check_durability(operations)
    assert not durability.lost
    assert [missed.write for missed in durability.overwritten_misses] == [operations[1]]
