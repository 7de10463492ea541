"""Checkpoints by which members can be compared, however fast the log grows."""

from typing import get_args

import pytest

from faultlab.contract.member import MemberEvent
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.core.ready import CoreEvent, CoreEventType
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.events import MIN_STRIDE, EventReporter

from tests.support.sentences import Mentioning, assert_mentions


class FakeClock:
    def __init__(self) -> None:
        self.now_ns = 0

    def monotonic_ns(self) -> int:
        return self.now_ns

    def wall_ms(self) -> int:
        return 0

    def wall_time(self) -> str:
        return "2026-01-01T00:00:00.000000Z"


def apply_at_rate(entries_per_second: float, count: int) -> list[MemberEvent]:
    clock = FakeClock()
    watch, store = EventReporter("demo-0", clock, 0.01, "a"), KeyValueStore()
    for index in range(1, count + 1):
        clock.now_ns += int(1e9 / entries_per_second)
        store.apply(Entry(index, 1, b""))
        if index % watch.stride == 0:
            watch.report_checkpoint(store)
    return list(watch.events)


def test_a_slow_log_is_reported_at_every_multiple_of_64() -> None:
    assert [event.index for event in apply_at_rate(400, 640)] == list(range(64, 641, MIN_STRIDE))


def test_a_fast_log_is_reported_about_20_times_a_second_at_most() -> None:
    events = apply_at_rate(20_000, 100_000)
    assert 5 * 5 <= len(events) <= 5 * 20 + 10


def test_members_of_different_speed_share_checkpoints_with_equal_digests() -> None:
    slow = {event.index: event.digest for event in apply_at_rate(500, 50_000)}
    fast = {event.index: event.digest for event in apply_at_rate(50_000, 50_000)}
    shared = slow.keys() & fast.keys()
    assert len(shared) >= 10
    assert all(slow[index] == fast[index] for index in shared)


def test_a_cores_event_is_passed_on_whole_and_numbered() -> None:
    watch = EventReporter("demo-0", FakeClock(), 0.01, "a")
    watch.report_start(3, "log of 0 entries")
    watch.report_core_event(CoreEvent(type="InvariantViolated", term=4, index=9, detail="log matching"))
    started, violated = watch.events
    assert (started.id, started.type, started.term) == (1, "Started", 3)
    assert (violated.id, violated.type, violated.index, violated.detail) == (
        2,
        "InvariantViolated",
        9,
        "log matching",
    )
    assert started.incarnation == violated.incarnation == "a"


def test_the_time_without_leader_contact_is_reported_in_milliseconds() -> None:
    watch = EventReporter("demo-0", FakeClock(), 0.01, "a")
    watch.report_core_event(
        CoreEvent(type="LeaderLost", term=3, leader="demo-1", detail="demo-1 was not heard", ticks=64)
    )
    (lost,) = watch.events
    assert_mentions(lost.detail, "demo-1", "640 ms")


@pytest.mark.parametrize("type_", get_args(CoreEventType))
def test_every_event_of_a_core_has_words(type_: str) -> None:
    watch = EventReporter("demo-0", FakeClock(), 0.01, "a")
    watch.report_core_event(
        CoreEvent(type=type_, term=3, role="leader", leader="demo-1", index=7, detail="why")
    )  # type: ignore[arg-type]
    (event,) = watch.events
    assert event.message.startswith("demo-0 ")
    assert event.message.endswith(" (why)")


def test_a_leader_that_stops_says_so_to_everybody_and_why() -> None:
    watch = EventReporter("demo-0", FakeClock(), 0.01, "a")
    for term in (1, 14):
        watch.report_core_event(CoreEvent(type="RoleChanged", term=term, role="leader"))
        watch.report_core_event(CoreEvent(type="LeaderElected", term=term, leader="demo-0"))
        if term == 14:
            watch.report_core_event(
                CoreEvent(type="LeaderLost", term=14, leader="demo-0", detail="no majority")
            )
        watch.report_core_event(CoreEvent(type="RoleChanged", term=term + 1, role="follower"))
    assert [event.message for event in watch.events if event.weight == "news"] == [
        Mentioning("demo-0", "elected", "term 1"),
        Mentioning("demo-0", "stepped down", "term 2"),
        Mentioning("demo-0", "elected", "term 14"),
        Mentioning("demo-0", "stepped down", "no majority"),
    ]


@pytest.mark.parametrize(
    ("type_", "detail", "words"),
    [
        ("ElectionStarted", "preVote", "asks whether"),
        ("ElectionStarted", "vote", "runs for leader"),
        ("ElectionStarted", "transfer", "runs for leader"),
        ("LeadershipTransfer", "begun", "hands"),
        ("LeadershipTransfer", "given up", "gave up"),
    ],
)
def test_the_cores_keywords_stay_in_the_detail_and_out_of_the_message(type_, detail, words) -> None:
    watch = EventReporter("demo-0", FakeClock(), 0.01, "a")
    watch.report_core_event(CoreEvent(type=type_, term=3, leader="demo-1", detail=detail))
    (event,) = watch.events
    assert event.detail == detail
    assert detail not in event.message
    assert_mentions(event.message, words)


@pytest.mark.parametrize(
    ("configuration", "words"),
    [
        (Configuration(("a", "b#7")), ("has set", "a and b")),
        (Configuration(("a", "b"), outgoing=("a", "x")), ("begins", "a and b")),
        (Configuration(("a",), learners=("c",)), ("c catches up",)),
    ],
)
def test_a_change_of_members_names_them_and_is_news_only_from_the_leader(configuration, words) -> None:
    watch = EventReporter("demo-0", FakeClock(), 0.01, "a")
    change = CoreEvent(type="ConfigurationChanged", term=3, detail="raw", configuration=configuration)
    for event in (change, CoreEvent(type="LeaderElected", term=3), change):
        watch.report_core_event(event)
    as_follower, _, as_leader = watch.events
    assert (as_follower.weight, as_leader.weight) == ("detail", "news")
    assert_mentions(as_leader.message, *words)
    assert "raw" not in as_leader.message
