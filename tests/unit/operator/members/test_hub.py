"""Following members: no event is lost or delivered twice, and views are what members last reported."""

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from typing import Any

import aiohttp
import msgspec
import pytest

from faultlab.contract.member import MemberEvent
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import Key
from faultlab_operator.members import MembersHub, follower

from tests.support.polling import until

pytestmark = pytest.mark.usefixtures("short_waits")

DEMO = Key("RaftCluster", "ns", "demo")
NAMES = ("demo-0", "demo-1", "demo-2")


@pytest.fixture
async def hub(http: aiohttp.ClientSession, members: list[Any]) -> AsyncIterator[MembersHub]:
    made = MembersHub(http, admin_port=members[0].port)
    yield made
    await made.close()


def follow(hub: MembersHub, members: list[Any]) -> None:
    hub.follow(DEMO, NAMES, {member.name: member.address for member in members})


def ids(events: list[MemberEvent], member: str) -> list[tuple[str, int]]:
    return [(event.incarnation, event.id) for event in events if event.member == member]


async def test_every_member_is_seen_and_one_without_an_address_is_not_reachable(
    hub: MembersHub, members: list[Any]
) -> None:
    follow(hub, members[:2])
    await until(lambda: sum(view.reachable for view in hub.get_views(DEMO).values()) == 2)
    views = hub.get_views(DEMO)
    assert list(views) == list(NAMES)
    assert not views["demo-2"].reachable
    assert views["demo-0"].status is not None
    assert views["demo-0"].status.role == "follower"


async def test_events_after_a_broken_stream_come_once_and_none_is_missing(
    hub: MembersHub, members: list[Any]
) -> None:
    seen: list[MemberEvent] = []
    hub.subscribe(DEMO, seen.append)
    follow(hub, members)
    await until(lambda: len(seen) == 3)
    for number in range(20):
        members[0].emit("RoleChanged", term=number)
        if number % 5 == 4:
            await until(lambda number=number: len(ids(seen, "demo-0")) == number + 2)
            members[0].break_streams()
    await until(lambda: len(ids(seen, "demo-0")) == 21)
    assert ids(seen, "demo-0") == [("demo-0-1", number) for number in range(1, 22)]
    assert len(members[0].asked_after) > 1
    assert members[0].asked_after[1] == "6"
    assert hub.count_lost_events(DEMO) == 0


async def test_a_restarted_member_is_accepted_from_its_first_event(
    hub: MembersHub, members: list[Any]
) -> None:
    seen: list[MemberEvent] = []
    hub.subscribe(DEMO, seen.append)
    follow(hub, members)
    for number in range(5):
        members[1].emit("RoleChanged", term=number)
    await until(lambda: len(ids(seen, "demo-1")) == 6)
    await members[1].stop()
    await until(lambda: not hub.get_views(DEMO)["demo-1"].reachable)
    await members[1].start()
    members[1].emit("LeaderKnown", leader="demo-0")
    await until(lambda: len(ids(seen, "demo-1")) == 8)
    assert ids(seen, "demo-1")[6:] == [("demo-1-2", 1), ("demo-1-2", 2)]
    assert hub.count_lost_events(DEMO) == 0


async def test_the_events_of_a_member_that_comes_up_do_not_wait_for_the_back_off(
    hub: MembersHub, members: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab_operator.members.follower.RECONNECT_S", (3600.0,))
    seen: list[MemberEvent] = []
    hub.subscribe(DEMO, seen.append)
    follow(hub, members)
    await until(lambda: ids(seen, "demo-1"))
    await members[1].stop()
    await until(lambda: not hub.get_views(DEMO)["demo-1"].reachable)
    await members[1].start()
    await until(lambda: ("demo-1-2", 1) in ids(seen, "demo-1"))


async def test_events_that_never_came_are_counted(hub: MembersHub, members: list[Any]) -> None:
    members[2].events = [members[2].emit("RoleChanged") for _ in range(4)][3:]
    seen: list[MemberEvent] = []
    hub.subscribe(DEMO, seen.append)
    follow(hub, members)
    await until(lambda: ids(seen, "demo-2"))
    assert ids(seen, "demo-2") == [("demo-2-1", 5)]
    assert hub.count_lost_events(DEMO) == 4


async def test_who_subscribes_late_hears_what_was_before(hub: MembersHub, members: list[Any]) -> None:
    early: list[MemberEvent] = []
    hub.subscribe(DEMO, early.append)
    follow(hub, members)
    await until(lambda: len(early) == 3)
    late: list[MemberEvent] = []
    end = hub.subscribe(DEMO, late.append)
    assert late == early
    end()
    members[0].emit("RoleChanged")
    await until(lambda: len(early) == 4)
    assert len(late) == 3


async def test_old_checkpoints_are_forgotten_and_other_events_are_not(
    hub: MembersHub, members: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab_operator.members.hub.KEEP_CHECKPOINTS_S", 0)
    early: list[MemberEvent] = []
    hub.subscribe(DEMO, early.append)
    for kind, weight in (("Applied", "checkpoint"), ("LeaderElected", "news"), ("Applied", "checkpoint")):
        members[0].emit(kind, weight=weight, wall_time="2020-01-01T00:00:00.000000Z")
    follow(hub, members[:1])
    await until(lambda: len(early) == 4)
    late: list[MemberEvent] = []
    hub.subscribe(DEMO, late.append)
    assert [event.id for event in late] == [1, 3, 4]


@pytest.mark.parametrize(("expired_id", "lost"), [(0, 3), (2, 1), (3, 0)])
async def test_events_that_expired_after_their_delivery_are_not_lost(
    hub: MembersHub, members: list[Any], expired_id: int, lost: int
) -> None:
    member, seen = members[0], []
    member.events = [msgspec.structs.replace(member.events[0], id=4)]
    member.expired_id = expired_id
    hub.subscribe(DEMO, seen.append)
    follow(hub, [member])
    await until(lambda: seen)
    assert hub.count_lost_events(DEMO) == lost


async def test_a_subscriber_that_fails_does_not_keep_events_from_others(
    hub: MembersHub, members: list[Any]
) -> None:
    def fails(_event: MemberEvent) -> None:
        raise RuntimeError("mine")

    seen: list[MemberEvent] = []
    hub.subscribe(DEMO, fails)
    hub.subscribe(DEMO, seen.append)
    follow(hub, members)
    await until(lambda: len(seen) == 3)


async def test_a_change_of_leader_is_reported_at_once(
    hub: MembersHub, members: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    # So that only the event can bring the change, not the next poll.
    monkeypatch.setattr("faultlab_operator.members.follower.SLOW_POLL_S", 3600.0)
    changes: list[Key] = []
    hub.listen(changes.append)
    follow(hub, members)
    for member in members:
        member.leader = "demo-0"
    members[0].role = "leader"
    await until(lambda: hub.is_settled(DEMO))
    changes.clear()
    members[1].role, members[1].term, members[1].leader = "leader", 2, "demo-1"
    members[1].emit("LeaderElected", term=2)
    await until(lambda: changes)
    assert changes[0] == DEMO
    assert hub.get_views(DEMO)["demo-1"].status.term == 2  # type: ignore[union-attr]
    assert not hub.is_settled(DEMO)


async def test_a_settled_cluster_is_polled_seldom_and_often_in_a_hurry(
    hub: MembersHub, members: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Looks at the pauses that a follower asks for, which do not depend on the machine's speed."""
    pauses_s: list[float] = []
    wait = follower._wait_at_most

    async def recording_wait(event: asyncio.Event, seconds: float) -> None:
        task = asyncio.current_task()
        if task is not None and task.get_name() == "poll demo-0":
            pauses_s.append(seconds)
        await wait(event, min(seconds, 0.05))

    monkeypatch.setattr(follower, "_wait_at_most", recording_wait)
    for member in members:
        member.leader = "demo-0"
    members[0].role = "leader"
    follow(hub, members)
    await until(lambda: hub.is_settled(DEMO))
    await until(lambda: follower.SLOW_POLL_S in pauses_s)

    pauses_s.clear()
    before = members[0].polls
    with hub.poll_fast(DEMO):
        await until(lambda: len(pauses_s) >= 3 and members[0].polls >= before + 3)
        assert set(pauses_s) == {follower.FAST_POLL_S}
    await until(lambda: follower.SLOW_POLL_S in pauses_s)
    assert follower.SLOW_POLL_S > 5 * follower.FAST_POLL_S


async def test_a_cluster_that_is_forgotten_is_left_alone(hub: MembersHub, members: list[Any]) -> None:
    follow(hub, members)
    await until(lambda: all(view.reachable for view in hub.get_views(DEMO).values()))
    hub.forget(DEMO)
    assert hub.get_views(DEMO) == {}
    await until(lambda: all(stream.is_closing() for member in members for stream in member._streams))


async def test_events_under_way_when_a_cluster_is_forgotten_do_not_reach_its_successor(
    hub: MembersHub, members: list[Any]
) -> None:
    for _ in range(5):
        members[0].emit("RoleChanged")
    first: list[MemberEvent] = []

    def forget_at_once(event: MemberEvent) -> None:
        if not first:
            first.append(event)
            hub.forget(DEMO)

    hub.subscribe(DEMO, forget_at_once)
    follow(hub, members[:1])
    await until(lambda: first and all(stream.is_closing() for stream in members[0]._streams))
    remembered: list[MemberEvent] = []
    hub.subscribe(DEMO, remembered.append)
    assert remembered == []


async def test_a_member_that_moved_is_followed_to_its_new_address(
    hub: MembersHub, members: list[Any]
) -> None:
    hub.follow(DEMO, ("demo-0",), {"demo-0": "127.77.0.99"})
    assert not hub.get_views(DEMO)["demo-0"].reachable
    hub.follow(DEMO, ("demo-0",), {"demo-0": members[0].address})
    await until(lambda: hub.get_views(DEMO)["demo-0"].reachable)


async def test_a_refresh_is_what_members_say_now(hub: MembersHub, members: list[Any]) -> None:
    follow(hub, members)
    await until(lambda: all(view.reachable for view in hub.get_views(DEMO).values()))
    members[0].term = 9
    await members[1].stop()
    views = await hub.refresh(DEMO)
    assert views["demo-0"].status is not None
    assert views["demo-0"].status.term == 9
    assert not views["demo-1"].reachable
    assert views["demo-2"].reachable


async def test_two_kinds_of_system_of_one_name_are_two(hub: MembersHub, members: list[Any]) -> None:
    other = Key("AnotherKind", DEMO.namespace, DEMO.name)
    seen: list[MemberEvent] = []
    changed: list[Key] = []
    hub.subscribe(DEMO, seen.append)
    hub.listen(changed.append)
    hub.follow(other, ("demo-0",), {"demo-0": members[0].address})
    await until(lambda: hub.get_views(other)["demo-0"].reachable)
    assert (hub.get_views(DEMO), seen, set(changed)) == ({}, [], {other})
    follow(hub, members)
    await until(lambda: len(seen) == 3)
    hub.forget(other)
    assert list(hub.get_views(DEMO)) == list(NAMES)


async def test_no_event_is_later_than_its_arrival_whatever_a_members_clock_says(
    hub: MembersHub, members: list[Any]
) -> None:
    seen: list[MemberEvent] = []
    hub.subscribe(DEMO, seen.append)
    follow(hub, members[:1])
    members[0].emit("RoleChanged", wall_time="2099-01-01T00:00:00.000000Z")
    await until(lambda: len(seen) == 2)
    assert parse_time(seen[1].wall_time) <= datetime.now(UTC)


async def test_failed_polls_do_not_move_a_members_last_answer(hub: MembersHub, members: list[Any]) -> None:
    follow(hub, members)
    await until(lambda: hub.get_last_answer(DEMO, "demo-1") is not None)
    await members[1].stop()
    await until(lambda: not hub.get_views(DEMO)["demo-1"].reachable)
    answered_at = hub.get_last_answer(DEMO, "demo-1")
    await hub.refresh(DEMO)
    assert hub.get_last_answer(DEMO, "demo-1") == answered_at
