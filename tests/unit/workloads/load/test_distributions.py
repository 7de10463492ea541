"""Where the operations of a load go, by each distribution, and that the final read goes after all of them."""

from collections import Counter
from itertools import pairwise
from pathlib import Path
from typing import get_args

import pytest

from faultlab.contract.load import MAX_SEQUENTIAL_KEYS, Distribution, Keys, LoadConfig, Mix
from faultlab.history.events import Event
from faultlab.history.reading import read_events
from faultlab.load import final_read
from faultlab.load.distributions import DISTRIBUTIONS
from faultlab.load.main import find_config_problem
from faultlab.load.mixture import WorkloadMix
from faultlab.load.worker import StoreWorker, history_path
from faultlab.load.workloads.contract import Invocation

from tests.unit.workloads.load.test_same_operations import MEMBERS, Members

READS, WRITES = Mix(1, 0), Mix(0, 1)


def drawn(keys: Keys, mix: Mix, count: int = 4000, at_s: float = 0.0, **options: int) -> list[Invocation]:
    mixture = WorkloadMix(mix, keys, prefix="p-", **{"seed": 5, "worker": 0} | options)
    return [mixture.draw(at_s) for _ in range(count)]


def shares(operations: list[Invocation]) -> dict[str, float]:
    counted = Counter(operation.key for operation in operations)
    return {key: count / len(operations) for key, count in counted.most_common()}


def test_the_table_has_all_that_a_configuration_may_name() -> None:
    assert tuple(DISTRIBUTIONS) == get_args(Distribution)


@pytest.mark.parametrize("name", DISTRIBUTIONS)
def test_the_seed_decides_and_no_number_is_too_great(name: Distribution) -> None:
    keys, mix = Keys(20, name, hot_keys=3), Mix(1, 1, 1)
    first, again, other = (drawn(keys, mix, seed=seed) for seed in (1, 1, 2))
    assert first == again != other
    assert {operation.key.strip("pk-").lstrip("0") or "0" for operation in first} == set(map(str, range(20)))


def test_a_celebrity_has_its_part_of_the_reads_and_no_more_writes_than_others() -> None:
    keys = Keys(100, "hotspot", hot_reads=0.5, hot_writes=0)
    (celebrity, share), (_, next_share) = list(shares(drawn(keys, READS)).items())[:2]
    assert celebrity == "k000000-p"
    assert share == pytest.approx(0.5, abs=0.03)
    assert next_share < 0.02
    assert max(shares(drawn(keys, WRITES)).values()) < 0.03


def test_a_hot_spot_of_several_keys_is_contiguous_in_their_order() -> None:
    hot = [
        key for key, share in shares(drawn(Keys(100, "hotspot", hot_keys=4), READS)).items() if share > 0.05
    ]
    assert sorted(hot) == [f"k00000{number}-p" for number in range(4)]


def test_a_moving_hot_spot_goes_far_away_when_it_is_time_and_is_the_same_for_all_processes() -> None:
    keys = Keys(100, "moving", move_every_ms=5000)
    hottest = [next(iter(shares(drawn(keys, READS, at_s=at_s)))) for at_s in (0, 4.9, 5, 9.9, 10, 15)]
    assert hottest[0] == hottest[1] != hottest[2] == hottest[3] != hottest[4]
    numbers = [int(key[1:7]) for key in hottest[1::2]]
    assert all(abs(previous - current) > 20 for previous, current in pairwise(numbers))
    assert next(iter(shares(drawn(keys, READS, at_s=7.0, worker=3, workers=4)))) == hottest[2]


def test_reads_of_the_latest_favour_what_was_written_last() -> None:
    operations = drawn(Keys(100, "latest", exponent=1.0), Mix(1, 1), 8000)
    ages = Counter[int]()
    written: list[str] = []
    for operation in operations:
        if operation.f == "write":
            written.append(operation.key)
        elif operation.key in written[-100:]:
            ages[written[::-1].index(operation.key)] += 1
    assert ages[0] > 1.5 * ages[1] > 2 * ages[9]
    assert max(shares([operation for operation in operations if operation.f == "write"]).values()) < 0.03


def test_sequential_writes_take_new_keys_in_the_order_of_their_bytes() -> None:
    keys = Keys(5000, "sequential")
    parts = [
        [operation.key for operation in drawn(keys, WRITES, 600, worker=at, workers=3)] for at in range(3)
    ]
    in_turn = [key for turn in zip(*parts, strict=True) for key in turn]
    assert in_turn == sorted(set(in_turn))
    mixed = drawn(keys, Mix(1, 1), 600)
    written = {operation.key for operation in mixed if operation.f == "write"}
    assert {operation.key for operation in mixed if operation.f == "read"} <= written | {"p-k000000"}


def test_after_the_last_new_key_the_first_comes_again() -> None:
    assert [int(operation.key[-6:]) for operation in drawn(Keys(3, "sequential"), WRITES, 7)] == [
        0,
        1,
        2,
        0,
        1,
        2,
        0,
    ]


def test_names_are_as_they_always_were_unless_an_order_is_wanted() -> None:
    assert {operation.key for operation in drawn(Keys(12), READS)} == {f"p-k{number}" for number in range(12)}
    in_order = {operation.key for operation in drawn(Keys(12, "zipfian", ordered=True), READS)}
    assert in_order == {f"k{number:06}-p" for number in range(12)}


@pytest.mark.parametrize(
    "keys",
    [
        Keys(5, hot_keys=6),
        Keys(hot_reads=1.1),
        Keys(move_every_ms=0),
        Keys(MAX_SEQUENTIAL_KEYS + 1, "sequential"),
    ],
)
def test_keys_that_make_no_sense_are_refused_with_what_would(keys: Keys) -> None:
    message = find_config_problem(LoadConfig("demo", MEMBERS, keys=keys))
    assert message is not None
    assert message.startswith("keys: ")
    assert "at " in message


def test_the_final_read_has_what_all_processes_wrote_and_nothing_that_never_came_to_be(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(final_read, "MAX_KEYS_FOR_ONE_READER", 10)
    keys = Keys(9000, "sequential")
    config = LoadConfig("demo", MEMBERS, workers=2, mix=Mix(1, 2, 0, 1, 1), keys=keys, data_dir=str(tmp_path))
    members, now = Members(), iter(range(10**9))
    workers = [
        StoreWorker(
            config, number=number, workers=2, start_ns=0, sleep=lambda _: None, clock=lambda: next(now),
            connect=members.connect,
        )
        for number in range(2)
    ]  # fmt: skip
    for worker, operations in zip(workers, (100, 300), strict=True):
        client = worker.create_next_client()
        for _ in range(operations):
            worker.run_one(client)
        worker.drain()
    during = [event for number in range(2) for event in read_events(history_path(str(tmp_path), number))]
    for worker in workers:
        worker.finish()
    events = list(read_events(history_path(str(tmp_path), 0)))
    last = [event.key for event in events[_of_first(during) :] if event.type == "ok"]
    assert len(last) == len(set(last)) > 200
    assert set(last) == {event.key for event in during if event.f != "read"}
    assert workers[0].unread == 0


def _of_first(during: list[Event]) -> int:
    """Counts the first process's events before the final read."""
    return sum(1 for event in during if isinstance(event.process, int) and event.process < 10_000_000)
