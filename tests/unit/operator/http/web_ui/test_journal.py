"""The hour that is kept: what readers are given, what is dropped, and ticks out of totals."""

import asyncio
from datetime import UTC, datetime, timedelta

import msgspec
import pytest

from faultlab.contract.load import LoadStatus, LoadWindow
from faultlab.contract.web_ui import (
    Change,
    Fault,
    Gone,
    Lab,
    Load,
    LogEnds,
    Mark,
    Run,
    Slice,
    Spread,
    System,
    Tick,
)
from faultlab_operator.common.times import format_time
from faultlab_operator.http.web_ui.journal import READ_BATCH_BYTES, Journal
from faultlab_operator.replay.throughput import Throughput

from tests.support.polling import MAX_WAIT_S


def system(at_ms: int, name: str = "demo", leader: str | None = None) -> System:
    return System(at_ms, f"RaftCluster/lab/{name}", "RaftCluster", "lab", name, leader=leader)


def lab_of(journal: Journal, now_ms: int, back_ms: int = 0) -> Lab:
    return msgspec.json.decode(journal.encode_lab(now_ms, back_ms)[0], type=Lab)


def events(data: bytes) -> dict[str, Change]:
    """Parses a stream of server-sent events, and returns the changes by id."""
    found = {}
    for block in data.decode().strip().split("\n\n"):
        id_, text = block.split("\n")
        found[id_.removeprefix("id: ")] = msgspec.json.decode(text.removeprefix("data: "), type=Change)
    return found


@pytest.fixture
def journal() -> Journal:
    return Journal("life", "embedded")


def test_a_reader_without_the_token_gets_only_what_concerns_the_labs_own_systems(journal: Journal) -> None:
    def describe(kind: str, name: str) -> list[Change]:
        id_ = f"{kind}/lab/{name}"
        return [
            System(1, id_, kind, "lab", name),
            Load(1, f"LoadTest/lab/{name}", id_),
            Fault(1, f"ProcessFault/lab/{name}", "ProcessFault", system=id_),
            Run(1, f"uid-{name}", "lab", name, systems=("RaftCluster/lab/demo", id_)),
            Mark(1, "Started", name, of=id_),
            Mark(1, "Warning", name, of=f"uid-{name}"),
            Tick(1, logs={id_: {name: LogEnds(1)}}),
            Gone(1, f"ProcessFault/lab/{name}"),
        ]

    own = describe("RaftCluster", "demo")
    by_labels = Fault(1, "PodFault/lab/mine", "PodFault")
    both = Tick(2, loads={"LoadTest/lab/demo": Slice(1), "LoadTest/lab/mine": Slice(2)})
    changes = [*own, *describe("ExistingSystem", "mine"), by_labels, both]
    for change in changes:
        journal.add(change, 1)
    assert list(events(journal.read(1)[0]).values()) == changes
    shown = events(journal.read(1, restricted=True)[0])
    assert list(shown.values()) == [*own, Tick(2, loads={"LoadTest/lab/demo": Slice(1)})]
    for back_ms in (0, 5):
        lab, _ = journal.encode_lab(10, back_ms, restricted=True)
        assert (b"demo" in lab, b"mine" in lab) == (True, False)


def test_the_last_of_each_counts_and_what_is_gone_is_gone(journal: Journal) -> None:
    journal.add(system(1, leader="a"), 1)
    journal.add(system(2, "other"), 2)
    journal.add(Spread(3, "RaftCluster/lab/other"), 3)
    journal.add(Tick(3), 3)
    journal.add(system(4, leader="b"), 4)
    assert lab_of(journal, 9) == Lab(
        9,
        "embedded",
        systems=(system(4, leader="b"), system(2, "other")),
        spreads=(Spread(3, "RaftCluster/lab/other"),),
    )
    journal.add(Gone(5, "RaftCluster/lab/other"), 5)
    assert lab_of(journal, 9) == Lab(9, "embedded", systems=(system(4, leader="b"),))


def test_the_past_has_its_own_state_and_all_that_followed(journal: Journal) -> None:
    for at_ms, leader in ((1000, "a"), (2000, "b"), (3000, "c")):
        journal.add(system(at_ms, leader=leader), at_ms)
    assert lab_of(journal, 3500, 1000).systems == (system(2000, leader="b"),)
    _, first = journal.encode_lab(3500, 1000)
    found = journal.read(first)
    assert found is not None
    assert list(events(found[0]).values()) == [system(3000, leader="c")]


def test_what_is_older_than_the_hour_stays_as_state_alone() -> None:
    journal = Journal("life", "", kept_ms=100)
    journal.add(system(0, leader="a"), 0)
    journal.add(Tick(1), 1)
    journal.add(Tick(200), 200)
    assert journal.read(1) is None
    assert journal.find_entry_after("life-0") is None
    assert lab_of(journal, 200, 100).systems == (system(0, leader="a"),)


def test_bytes_are_bounded() -> None:
    journal = Journal("life", "", max_bytes=10_000)
    for number in range(1000):
        journal.add(system(number, leader="x" * 100), number)
    assert sum(len(entry.frame) for entry in journal._entries) <= 10_000


def test_a_broken_stream_is_taken_up_behind_the_last_event(journal: Journal) -> None:
    for at_ms in range(5):
        journal.add(Tick(at_ms), at_ms)
    found = journal.read(journal.find_entry_after("life-2") or 0)
    assert found is not None
    assert list(events(found[0])) == ["life-3", "life-4", "life-5"]


@pytest.mark.parametrize(
    "event_id", ["", "-", "life", "life-", "life-x", "other-2", "life-9", "life--1", "9" * 40]
)
def test_ids_that_are_not_of_this_journal_begin_anew(journal: Journal, event_id: str) -> None:
    for at_ms in range(5):
        journal.add(Tick(at_ms), at_ms)
    assert journal.find_entry_after(event_id) is None


def test_nobody_is_given_everything_at_once(journal: Journal) -> None:
    for number in range(3000):
        journal.add(system(number, leader="x" * 200), number)
    seen, first = 0, 1
    while first < journal.end:
        found = journal.read(first)
        assert found is not None
        assert len(found[0]) < READ_BATCH_BYTES + 1000
        seen, first = seen + found[0].count(b"data: "), found[1]
    assert seen == 3000


def test_all_who_are_up_to_date_read_the_same_bytes(journal: Journal) -> None:
    journal.add(Tick(1), 1)
    first, second = journal.read(1), journal.read(1)
    assert first is not None
    assert second is not None
    assert first[0] is second[0]


async def test_all_who_wait_are_woken(journal: Journal) -> None:
    waiting = [asyncio.create_task(journal.wait(1)) for _ in range(3)]
    await asyncio.sleep(0)
    journal.add(Tick(1), 1)
    await asyncio.wait_for(asyncio.gather(*waiting), MAX_WAIT_S)


NOW = datetime(2026, 6, 1, tzinfo=UTC)
NOW_MS = int(NOW.timestamp() * 1000)


def load_status(after_ms: int, ok: int, info: int = 0) -> LoadStatus:
    window = LoadWindow(ok, ok, ok, 0, 0, 1.0, float(after_ms))
    wall = format_time(NOW + timedelta(milliseconds=after_ms))
    return LoadStatus("demo", "running", ok, 0, info, 0, 20, window, after_ms * 1_000_000, wall, 0)


def test_ticks_add_up_to_what_the_load_has_counted() -> None:
    pace = Throughput()
    for after_ms, ok in ((0, 10), (310, 41), (590, 70), (1020, 111)):
        pace.add_status(load_status(after_ms, ok), NOW_MS + after_ms)
        pace.add_status(load_status(after_ms, ok), NOW_MS + after_ms + 50)
    found = count_ok(pace, 250, 500, 750, 1000)
    assert found == [25, 26, 24, 24]
    assert not pace.has_data_until(NOW_MS + 1250)
    pace.add_status(load_status(1300, 111), NOW_MS + 1300)
    assert count_ok(pace, 1250) == [111 - 10 - 99]


def count_ok(pace: Throughput, *ends_ms: int) -> list[int | None]:
    slices = (pace.compute_slice(NOW_MS + end_ms) for end_ms in ends_ms)
    return [None if counts is None else counts.ok for counts in slices]


def test_a_load_that_is_silent_has_no_rate_and_afterwards_no_burst() -> None:
    pace = Throughput()
    pace.add_status(load_status(0, 10), NOW_MS)
    assert count_ok(pace, 0, 250) == [None, None]
    pace.add_status(load_status(5000, 210), NOW_MS + 5000)
    assert count_ok(pace, 5000) == [10]


def test_the_totals_of_another_reporter_are_no_burst_of_operations() -> None:
    pace = Throughput()
    pace.add_status(load_status(0, 10), NOW_MS)
    for after_ms, ok in ((250, 500), (500, 504)):
        pace.add_status(msgspec.structs.replace(load_status(after_ms, ok), name="other"), NOW_MS + after_ms)
    assert count_ok(pace, 250, 500) == [None, 4]


def test_a_load_that_began_again_counts_from_there() -> None:
    pace = Throughput()
    for after_ms, ok in ((0, 1000), (250, 5), (500, 9)):
        pace.add_status(load_status(after_ms, ok), NOW_MS + after_ms)
    assert count_ok(pace, 250, 500) == [None, 4]
