"""Members that report no events: their changes are found by polling them."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any

import aiohttp
import pytest

from faultlab.contract.member import MemberEvent, MemberStatus
from faultlab.contract.run import find_leader
from faultlab_operator.core import Key
from faultlab_operator.members import MembersHub
from faultlab_operator.members.changes import ChangeDetector, derive_initial_events

from tests.support.polling import until
from tests.support.sentences import Mentioning

STORE = Key("ExistingSystem", "ns", "store")
NAMES = ("store-0", "store-1", "store-2")
BEGUN = datetime(2026, 1, 1, tzinfo=UTC)


@dataclass
class FakeStore:
    """A primary with replicas that say who they are, and know nothing of terms."""

    primary: str = "store-0"
    silent: set[str] = field(default_factory=set)
    starts: dict[str, int] = field(default_factory=dict)
    asked: int = 0

    async def fetch_status(self, name: str, address: str) -> MemberStatus:
        assert address == f"10.0.0.{name[-1]}"
        self.asked += 1
        if name in self.silent:
            raise ConnectionRefusedError("nobody is there")
        return MemberStatus(
            system="store",
            member=name,
            role="primary" if name == self.primary else "replica",
            leader=self.primary,
            ready=True,
            started_at=(BEGUN + timedelta(minutes=self.starts.get(name, 0))).isoformat(),
        )


@pytest.fixture
async def hub(http: aiohttp.ClientSession) -> AsyncIterator[MembersHub]:
    made = MembersHub(http)
    yield made
    await made.close()


@pytest.mark.slow
async def test_a_change_of_leader_a_silence_and_a_restart_are_reported_in_the_servers_own_words(
    hub: MembersHub,
) -> None:
    store, seen = FakeStore(), list[MemberEvent]()
    hub.subscribe(STORE, seen.append)

    def event_messages() -> list[str]:
        return sorted(event.message for event in seen)

    with hub.poll_fast(STORE):
        hub.follow(
            STORE, NAMES, {name: f"10.0.0.{name[-1]}" for name in NAMES}, fetch_status=store.fetch_status
        )
        await until(lambda: hub.is_settled(STORE) and len(seen) == 6)
        assert event_messages() == [
            "store-0 is the primary",
            "store-0 runs as primary",
            "store-1 follows store-0",
            "store-1 runs as replica",
            "store-2 follows store-0",
            "store-2 runs as replica",
        ]
        seen.clear()
        store.silent = {"store-0"}
        await until(lambda: not hub.get_views(STORE)["store-0"].reachable)
        assert (seen, hub.is_settled(STORE), find_leader(hub.get_views(STORE))) == ([], False, None)
        store.primary = "store-1"
        await until(lambda: len(seen) == 2)
        assert event_messages() == ["store-1 is now the primary", "store-2 follows store-1"]
        assert find_leader(hub.get_views(STORE)) == "store-1"
        seen.clear()
        store.silent, store.starts = set(), {"store-0": 3}
        await until(lambda: hub.is_settled(STORE) and len(seen) == 2)
    assert event_messages() == ["store-0 follows store-1", "store-0 started again"]
    assert seen[0].wall_time == "2026-01-01T00:03:01.000000Z"  # The end of the second in which it started.


@pytest.mark.slow
@pytest.mark.usefixtures("short_waits")
async def test_a_polled_member_is_polled_slowly_unless_hurried(hub: MembersHub) -> None:
    store = FakeStore(primary="elsewhere")
    hub.follow(STORE, NAMES[:1], {NAMES[0]: "10.0.0.0"}, fetch_status=store.fetch_status)
    await until(lambda: hub.get_views(STORE)[NAMES[0]].reachable)
    await asyncio.sleep(0.3)
    assert store.asked == 1
    with hub.poll_fast(STORE):
        await until(lambda: store.asked >= 4, within_s=1.0)


async def test_a_reconcile_that_fails_in_an_unforeseen_way_is_tried_again(hub: MembersHub) -> None:
    store, failures = FakeStore(), iter([KeyError("role"), KeyError("role")])

    async def fetch_status(name: str, address: str) -> MemberStatus:
        for failure in failures:
            raise failure
        return await store.fetch_status(name, address)

    with hub.poll_fast(STORE):
        hub.follow(STORE, NAMES[:1], {NAMES[0]: "10.0.0.0"}, fetch_status=fetch_status)
        await until(lambda: hub.get_views(STORE)[NAMES[0]].reachable)


def events_between(*statuses: dict[str, Any]) -> list[tuple[str, str]]:
    """Returns the weight and message of each event that follows from the last of several statuses of `a`."""
    changes = ChangeDetector()
    events: list[MemberEvent] = []
    for number, fields in enumerate(statuses):
        status = MemberStatus(**{"system": "s", "member": "a", **fields})
        events = changes.derive_events(status, BEGUN + timedelta(hours=1, seconds=number), number)
    return [(event.weight, event.message) for event in events]


LEADS = {"role": "leader", "term": 4, "leader": "a"}


@pytest.mark.parametrize(
    ("before", "now", "expected"),
    [
        (LEADS, LEADS, []),
        (LEADS, {**LEADS, "applied_index": 8}, []),
        (LEADS, {**LEADS, "term": 5}, [("news", Mentioning("a is", "leader", "term 5"))]),
        (
            LEADS,
            {"role": "follower", "term": 5, "leader": "b"},
            [
                ("news", Mentioning("a does not lead", "follower")),
                ("detail", Mentioning("a follows b", "term 5")),
            ],
        ),
        (LEADS, {"role": "follower", "term": 4}, [("news", Mentioning("a does not lead", "follower"))]),
        ({"leader": "b"}, {}, [("news", "a lost its leader b")]),
        ({"leader": "b"}, {"leader": "a"}, [("news", "a leads now")]),
        ({"role": "learner"}, {"role": "acceptor"}, [("detail", "a is now an acceptor")]),
        # A start that is reckoned from whole seconds of uptime wavers.
        ({"started_at": "2026-01-01T00:00:01Z"}, {"started_at": "2026-01-01T00:00:02Z"}, []),
        ({"started_at": "2026-01-01T00:00:01Z"}, {"started_at": "never"}, []),
        (
            {"role": None, "started_at": "2026-01-01T00:00:01Z"},
            {"role": None, "started_at": "2026-01-01T00:00:09Z"},
            [("news", Mentioning("a", "new container", absent="started"))],
        ),
        (
            {**LEADS, "started_at": "2026-01-01T00:00:01Z"},
            {**LEADS, "started_at": "2026-01-01T00:00:09Z"},
            [("news", "a started again"), ("news", Mentioning("a is", "leader", "term 4"))],
        ),
    ],
)
def test_what_differs_between_two_answers_is_reported(
    before: dict[str, Any], now: dict[str, Any], expected: list[tuple[str, str]]
) -> None:
    assert events_between(before, now) == expected


@pytest.mark.parametrize(
    ("started", "seen", "shown"), [("31", "31.8", "31.8"), ("31", "35", "32"), ("31.2", "35", "31.2")]
)
def test_a_restart_that_is_known_to_the_second_is_not_put_before_its_cause(
    started: str, seen: str, shown: str
) -> None:
    changes, minute = ChangeDetector(), "2026-01-01T00:00:{}Z"
    for second in ("01", started):
        status = MemberStatus(system="s", member="a", started_at=minute.format(second))
        [event] = changes.derive_events(status, datetime.fromisoformat(minute.format(seen)), 0)
    assert datetime.fromisoformat(event.wall_time) == datetime.fromisoformat(minute.format(shown))


def test_a_late_subscriber_gets_a_members_state_but_not_its_past() -> None:
    def event_messages(**fields: Any) -> list[tuple[str, str]]:
        events = derive_initial_events(MemberStatus(system="s", member="a", **fields), BEGUN)
        assert {event.incarnation for event in events} == {""}
        return [(event.type, event.message) for event in events]

    assert event_messages(**LEADS) == [("LeaderElected", Mentioning("a is", "leader", "term 4"))]
    assert event_messages(role="replica", leader="b") == [("LeaderKnown", "a follows b")]
    assert event_messages(role="acceptor") == [("Started", "a runs as acceptor")]
