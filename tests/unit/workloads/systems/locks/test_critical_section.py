"""The guard sees two holders at once, and the write of one that should have stopped."""

from random import Random

import msgspec
import pytest

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.locks import LateWrite, LeaseExpiry, Recovery
from faultlab.contract.locks import Contents, GuardedRegister, LockCounts
from faultlab.runtime.hosted.protocol import Answer, Event, MemberContext, Request
from faultlab.systems.locks.critical_section import protocol
from faultlab.systems.locks.critical_section.protocol import Guard, NoState

from tests.support.sentences import assert_mentions


class Section:
    """A guard with one client, and a clock that advances only when the test moves it."""

    def __init__(self) -> None:
        self.now = 100.0
        self.guard = Guard(
            MemberContext("demo-guard", {"guard": ("demo-guard",)}, Random(1)), NoState(), lambda: self.now
        )
        self.events: list[str] = []
        self.last_event: Event | None = None

    def ask(self, command: str, *args: str) -> object:
        self.guard.step(
            Request("client 1", "demo-guard", command, tuple(argument.encode() for argument in args))
        )
        ready = self.guard.ready()
        self.events += [event.type for event in ready.events]
        self.last_event = ready.events[0] if ready.events else self.last_event
        (answer,) = ready.messages
        assert isinstance(answer, Answer)
        return answer.result

    def until_ms(self, lease_s: float) -> int:
        now_ms = self.ask("CLOCK")
        assert isinstance(now_ms, int)
        return now_ms + round(lease_s * 1000)

    def enter(self, lock: str, name: str, token: str = "") -> None:
        """Enters the section with a lease of one second."""
        assert self.ask("ENTER", lock, name, token, str(self.until_ms(1.0))) == "+OK"

    def counts(self, lock: str) -> LockCounts:
        raw = self.ask("COUNTS")
        assert isinstance(raw, bytes)
        return msgspec.json.decode(raw, type=dict[str, LockCounts])[lock]


def test_holders_one_after_the_other_are_no_violation() -> None:
    section = Section()
    for number in range(3):
        section.enter("redis", f"hold-{number}")
        assert section.ask("WRITE", "redis", f"hold-{number}", "x") == [1, 1]
        section.ask("LEAVE", "redis", f"hold-{number}")
    assert section.events == []
    assert section.counts("redis") == LockCounts(holds=3)


@pytest.mark.parametrize(
    ("tokens", "is_late"), [(("9", "7"), False), (("", ""), False), (("7", "9"), True)], ids=str
)
def test_an_entrance_after_its_lease_supersedes_the_holder_only_by_a_higher_token(
    tokens: tuple[str, str], is_late: bool
) -> None:
    section = Section()
    section.enter("raft", "writer", tokens[0])
    section.ask("ENTER", "raft", "slow", tokens[1], str(section.until_ms(-5.0)))
    assert section.ask("WRITE", "raft", "writer", "x") == [1, int(not is_late)]
    assert ("StaleWrite" in section.events) == is_late


def test_the_guard_reports_the_time_left_on_each_valid_lease() -> None:
    section = Section()
    section.enter("etcd", "expired", "1")
    section.now += 1.5
    section.enter("etcd", "valid", "2")
    section.now += 0.25
    section.guard.tick()
    assert section.guard.status_fields["etcd"]["leasesLeftMs"] == {"valid": 750}


def test_a_late_write_is_reported_with_the_tokens_that_were_compared() -> None:
    section = Section()
    section.enter("etcd", "old", "4")
    section.now += 1.5
    section.enter("etcd", "new", "9")
    section.guard.step(Request("client 1", "demo-guard", "WRITE", (b"etcd", b"old", b"x")))
    write = facts_of(section.guard.ready().events[0], LateWrite)
    assert write == LateWrite("etcd", "old", "new", accepted=False, token=4, highest_token=9)


def test_two_inside_at_once_overlap_unless_the_lease_of_one_is_over() -> None:
    section = Section()
    section.enter("redlock", "a")
    section.now += 1.5
    section.enter("redlock", "b")
    assert section.counts("redlock").overlaps == 0
    section.now += 0.5
    section.enter("redlock", "c")
    assert section.counts("redlock").overlaps == 1
    assert section.guard.numbers["lock_overlaps"][2] == {"redlock": 1}
    assert section.events == ["Overlap", "Evidence"]


def test_an_extended_hold_lasts_and_one_that_comes_after_its_own_lease_meets_nobody() -> None:
    section = Section()
    section.enter("x", "long")
    section.ask("EXTEND", "x", "long", str(section.until_ms(3.0)))
    section.now += 2
    section.ask("ENTER", "x", "late", "", str(section.until_ms(-0.1)))
    assert section.counts("x").overlaps == 0
    section.enter("x", "next")
    assert section.counts("x").overlaps == 1


def test_each_register_keeps_who_wrote_and_in_which_order_the_last_ones(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(protocol, "MAX_LEDGER", 2)
    section = Section()
    for name, token in (("first", "7"), ("paused", "8"), ("next", "9")):
        section.enter("x", name, token)
    for name in ("first", "next", "paused"):
        section.ask("WRITE", "x", name, name)
    raw = section.ask("CONTENTS", "x")
    assert isinstance(raw, bytes)
    contents = msgspec.json.decode(raw, type=Contents)
    assert contents == Contents(
        GuardedRegister("paused", 3, ("next", "paused")), GuardedRegister("next", 1, ("next",))
    )


@pytest.mark.parametrize(("tokens", "fenced"), [(("", ""), 1), (("7", "9"), 0)])
def test_a_stale_write_is_refused_by_its_token_alone(tokens: tuple[str, str], fenced: int) -> None:
    section = Section()
    section.enter("x", "paused", tokens[0])
    section.now += 2
    section.enter("x", "next", tokens[1])
    assert section.ask("WRITE", "x", "paused", "late") == [1, fenced]
    assert section.ask("WRITE", "x", "next", "good") == [1, 1]
    counts = section.counts("x")
    assert (counts.stale_accepted, counts.stale_refused) == (1, 1 - fenced)
    assert section.events == ["StaleWrite", "Evidence"]


def test_a_lock_is_unavailable_while_nobody_gets_it_even_if_it_is_held() -> None:
    section = Section()

    def available() -> float:
        section.guard.tick()
        percent = section.guard.status_fields["x"]["availablePercent"]
        assert isinstance(percent, float)
        return percent

    section.ask("ENTER", "x", "long", "", str(section.until_ms(9.0)))
    section.now += 5
    assert available() == 0
    section.ask("LEAVE", "x", "long")
    for number in range(10):
        section.enter("x", f"short-{number}")
        section.now += 0.5
        section.ask("LEAVE", "x", f"short-{number}")
    assert available() == 50


@pytest.mark.parametrize("leaves", ["a", "b", None])
def test_an_overlap_ends_when_either_holder_leaves_or_its_lease_runs_out(leaves: str | None) -> None:
    section = Section()
    section.enter("x", "a")
    section.now += 0.5
    section.enter("x", "b")
    section.guard.tick()
    assert not section.guard.ready().events
    if leaves:
        section.ask("LEAVE", "x", leaves)
    else:
        section.now += 0.5
    section.guard.tick()
    section.ask("CLOCK")
    assert section.events == ["Overlap", "Evidence", *([] if leaves else ["LeaseExpired"]), "OverlapEnded"]
    assert list(section.guard.status_fields["x"]["holders"]) == ["a" if leaves == "b" else "b"]


def test_a_restarted_guard_does_not_judge_the_write_of_a_holder_that_entered_before() -> None:
    section = Section()
    section.enter("etcd", "clients/0-1", "8")
    assert str(section.ask("WRITE", "etcd", "holder/0-1", "x")).startswith("-ERR")
    assert section.events == []
    assert section.counts("etcd") == LockCounts(holds=1)


def test_a_late_write_is_refused_however_many_holders_came_between(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(protocol, "MAX_TENURES", 3)
    section = Section()
    section.enter("etcd", "holder/0-1", "1")
    section.now += 2
    for token in range(2, 9):
        section.enter("etcd", f"clients/0-{token}", str(token))
        section.ask("LEAVE", "etcd", f"clients/0-{token}")
    assert section.ask("WRITE", "etcd", "holder/0-1", "x") == [1, 0]
    assert section.last_event is not None
    assert_mentions(section.last_event.message, "etcd", "refused", "token 1", "8")


def test_servers_that_start_again_empty_get_no_write_refused() -> None:
    section = Section()
    for number, (pod, token) in enumerate([("a", 50), ("b", 51), ("b", 2), ("a", 3), ("b", 4)]):
        name = f"{pod}/0-{number}"
        section.enter("etcd", name, str(token))
        assert section.ask("WRITE", "etcd", name, "x") == [1, 1]
        section.ask("LEAVE", "etcd", name)
    assert section.events == ["TokensRestarted"]


def test_a_counter_that_starts_again_hides_neither_the_earlier_holder_nor_its_write() -> None:
    section = Section()
    section.enter("mine", "clients/0-1", "180")
    section.ask("LEAVE", "mine", "clients/0-1")
    section.enter("mine", "holder/0-1", "181")
    section.enter("mine", "clients/0-2", "1")
    assert section.ask("WRITE", "mine", "holder/0-1", "x") == [1, 1]
    assert {"TokensRestarted", "Overlap", "StaleWrite"} <= set(section.events)


@pytest.mark.parametrize(("late", "lease_s"), [("b/0-1", 1.0), ("a/0-1", -1.0)])
def test_an_entry_that_was_overtaken_does_not_lower_the_highest_token(late: str, lease_s: float) -> None:
    section = Section()
    section.enter("etcd", "a/0-2", "9")
    section.ask("LEAVE", "etcd", "a/0-2")
    section.ask("ENTER", "etcd", late, "8", str(section.until_ms(lease_s)))
    assert section.ask("WRITE", "etcd", late, "x") == [1, 0]


def test_a_killed_holder_makes_the_lock_unavailable_and_then_returns() -> None:
    section = Section()
    section.enter("redlock", "holder/0-1")
    section.now += 2
    section.enter("redlock", "clients/0-1")
    section.ask("WAITED", "redlock", "clients/0-1", "1800")
    assert section.last_event is not None
    assert section.last_event.facts == Recovery("redlock", 1800)
    section.ask("LEAVE", "redlock", "clients/0-1")
    section.now += 0.5
    section.enter("redlock", "holder/0-700")
    # Others got the lock during this wait.
    section.ask("WAITED", "redlock", "holder/0-700", "1500")
    assert section.events == ["LockRecovered", "HolderReturned"]
    assert section.last_event.facts == Recovery("redlock", 2500)
    section.guard.tick()
    assert section.guard.status_fields["redlock"]["superseded"] == []


def test_the_longest_outage_outlasts_a_shorter_one() -> None:
    section = Section()
    for number, wait_s in enumerate((0, 10, 2)):
        section.now += wait_s
        section.enter("x", f"a/0-{number}")
        section.ask("WAITED", "x", f"a/0-{number}", str(wait_s * 1000))
        section.ask("LEAVE", "x", f"a/0-{number}")
    assert section.counts("x").longest_outage_ms == 10_000


def test_the_timeline_has_a_dead_holders_lease_the_outage_and_the_turns_after_it() -> None:
    section = Section()

    def read_timeline() -> tuple[list[tuple[object, ...]], list[tuple[object, ...]]]:
        section.guard.tick()
        timeline = section.guard.status_fields["x"]["timeline"]
        return (
            [(s.member, s.until_ms - s.from_ms, s.token, s.count, s.expired) for s in timeline.tenures],
            [
                (outage.until_ms - outage.from_ms, outage.waited, outage.ongoing)
                for outage in timeline.outages
            ],
        )

    section.enter("x", "holder/0-1", "7")
    section.now += 1.5
    assert read_timeline() == ([("holder", 1000, 7, 1, True)], [(1500, False, True)])
    for number in range(4):
        section.enter("x", f"clients/0-{number}", str(8 + number))
        if not number:
            section.ask("WAITED", "x", "clients/0-0", "1200")
        section.now += 0.125
        section.ask("LEAVE", "x", f"clients/0-{number}")
    assert read_timeline() == (
        [("clients", 500, 8, 4, False), ("holder", 1000, 7, 1, True)],
        [(1200, True, False)],
    )
    section.now += 6
    assert read_timeline() == ([], [(6125, False, True)])


def test_a_lease_that_runs_out_is_reported_once() -> None:
    section = Section()
    section.enter("x", "holder/0-1")
    for _ in range(4):
        section.now += 0.75
        section.guard.tick()
    assert [event.facts for event in section.guard.ready().events] == [LeaseExpiry("x", "holder/0-1", 500)]


def test_a_restarted_client_does_not_overlap_with_itself() -> None:
    section = Section()
    section.enter("redis", "holder/0-1")
    section.enter("redis", "holder/0-700")
    assert section.counts("redis").overlaps == 0


def test_what_is_no_command_harms_nobody() -> None:
    section = Section()
    assert str(section.ask("ENTER", "x", "a", "seven", "1000")).startswith("-ERR")
    assert section.ask("ENTER", "x", "a", "7", "1000") == "+OK"
