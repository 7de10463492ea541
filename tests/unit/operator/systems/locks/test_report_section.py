"""The sentences and the table about locks, from a scripted history and the events of a real guard."""

from random import Random
from typing import Any

import pytest

from faultlab.contract.locks import Holding
from faultlab.contract.run import LockResult, MemberView, RunEvent
from faultlab.contract.summary import Damage
from faultlab.contract.web_ui import Hold
from faultlab.history.events import Event, EventType
from faultlab.history.operations import pair_events
from faultlab.runtime.hosted.protocol import MemberContext, Request
from faultlab.systems.locks.critical_section.protocol import Guard, NoState
from faultlab_operator.systems.contract import ReportSection, SystemRun
from faultlab_operator.systems.locks.checks import check_mutual_exclusion, check_stale_writes_refused
from faultlab_operator.systems.locks.report_section import build_report_section
from faultlab_operator.systems.locks.status import LocksStatus
from faultlab_operator.systems.locks.view import build_holder_views

from tests.support.sentences import Mentioning, assert_mentions

MS = 1_000_000


class Script:
    """What the clients of one lock did. Times are in ms; a process is named after its pod."""

    def __init__(self) -> None:
        self.history: list[Event] = []
        self.commands: list[tuple[int, str, tuple[str, ...]]] = []
        self.now_ms = 0

    def call(
        self, process: str, f: str, value: Any, span: tuple[int, int], outcome: EventType = "ok"
    ) -> None:
        pod, asked = process.partition(" ")[0], value if f == "release" else None
        self.history += [
            Event(process, "invoke", f, "redlock", asked, span[0] * MS, member=pod, uncertainty_ns=1000),
            Event(process, outcome, f, "redlock", value, span[1] * MS, member=pod, uncertainty_ns=1000),
        ]

    def hold(
        self, name: str, got: int, left: int, *, asked: int = 0, lease: int = 6000, token: int | None = None
    ) -> None:
        """Records one tenure of the lock. The client writes just before it leaves."""
        pod, ends = name.partition("/")[0], got + lease
        self.call(pod, "acquire", [name, token], (asked or got, got))
        self.call(pod, "release", [name, token], (min(left, ends), min(left + 1, ends)))
        self.commands += [
            (got, "ENTER", (name, str(token or ""), str(ends))),
            (left, "WRITE", (name, name)),
            (left, "LEAVE", (name,)),
        ]

    def events(self, without: str = "") -> list[RunEvent]:
        guard = Guard(MemberContext("g", {"guard": ("g",)}, Random(1)), NoState(), lambda: self.now_ms / 1000)
        events = []
        for at_ms, command, args in sorted(self.commands, key=lambda timed_command: timed_command[0]):
            self.now_ms = at_ms
            guard.step(Request("client", "g", command, tuple(arg.encode() for arg in ("redlock", *args))))
            events += [
                RunEvent(
                    0,
                    "",
                    "member",
                    event.type,
                    event.message,
                    at_ms * MS,
                    facts=event.facts and event.facts.as_json(),
                )
                for event in guard.ready().events
                if event.type != without
            ]
        return events

    def build_section(self, *expect: dict[str, str], without: str = "") -> ReportSection:
        events = self.events(without)
        operations = pair_events(sorted(self.history, key=lambda event: event.time))
        return build_report_section(
            SystemRun({}, ("redlock",), expect, [(0, 60_000 * MS)], events, operations)
        )


def given_away() -> Script:
    script = Script()
    script.hold("holder/0-1", 8500, 13_100)
    script.hold("clients/0-1", 11_800, 11_900)
    script.hold("clients/0-2", 12_100, 12_200)
    return script


def test_a_lock_given_away_under_a_valid_lease_is_reported_with_the_end_of_the_lease() -> None:
    summary = given_away().build_section()
    assert summary.headline == (
        Mentioning("redlock", "11.8 s", "clients", "holder", "8.5 s", "valid", "14.5 s", "1 more"),
        Mentioning(
            "redlock",
            "13.1 s",
            "holder",
            "accepted",
            '"clients/0-2"',
            '"holder/0-1"',
            "8.5 s",
            "clients",
            "11.8 s",
            "valid",
            "14.5 s",
        ),
    )
    assert [timed.time_ns for timed in summary.timed] == [11_800 * MS, 13_100 * MS]
    assert_mentions(summary.parts[0].happened, "3 acquisitions", 2, "1 late write")


def test_two_holders_in_one_pod_are_told_apart() -> None:
    script = Script()
    script.hold("clients/0-1", 8500, 13_100)
    script.hold("clients 2/0-1", 11_800, 11_900)
    assert_mentions(script.build_section().headline[0], "clients", "another of its clients")


def test_the_damage_of_two_holders_says_how_often_and_for_how_long() -> None:
    script = given_away()
    script.hold("clients/0-3", 12_300, 12_700)
    outcome = check_mutual_exclusion(script.events())
    assert outcome.violation.damage == Damage(
        3,
        "count",
        Mentioning("redlock", "two holders", "3 times", "400 ms"),
        (11_800 * MS, 12_100 * MS, 12_300 * MS),
    )
    assert {figure.name: figure.value for figure in outcome.figures} == {
        "twoHolders.redlock": 3,
        "longestOverlap.redlock": 400,
    }
    older = check_mutual_exclusion(script.events(without="OverlapEnded"))
    assert_mentions(older.violation.damage.clause, "redlock", "two holders", "3 times", absent="ms")


def test_a_late_write_is_dated_by_the_end_of_its_lease_and_not_by_its_arrival() -> None:
    script = Script()
    script.hold("holder/0-1", 1000, 7000, lease=2000)
    script.hold("clients/0-1", 3100, 3200)
    assert check_stale_writes_refused(script.events()).violation.damage == Damage(
        1, "count", Mentioning("redlock", "accepted", "1 write"), (3000 * MS,)
    )


def test_a_run_that_prevents_an_anomaly_states_its_figure_as_zero() -> None:
    script = Script()
    script.hold("holder/0-1", 1000, 1100)
    first, *_ = script.build_section(
        {"anomaly": "mutualExclusionViolated", "preventedBy": "lease=8s"}
    ).figures
    assert (first.name, first.value) == ("twoHolders.redlock", 0)


def test_an_older_run_does_not_mistake_the_release_for_the_end_of_the_lease() -> None:
    for sentence in given_away().build_section(without="Evidence").timed:
        assert "lease was still valid." in sentence.text


def test_a_refused_write_names_both_tokens_and_the_value_that_survived() -> None:
    script = Script()
    script.hold("holder/0-1", 1000, 7000, lease=2000, token=33)
    script.hold("clients/0-1", 3100, 3200, token=34)
    assert script.build_section().headline == (
        Mentioning(
            "redlock",
            "7.0 s",
            "holder",
            "refused",
            33,
            "lower",
            34,
            '"clients/0-1"',
            "1.0 s",
            "ran out",
            "3.0 s",
            "clients",
            "3.1 s",
        ),
    )


@pytest.mark.parametrize("outcome", ["fail", "info"])
def test_waiting_counts_through_retries_even_behind_a_valid_lease(outcome: EventType) -> None:
    script = Script()
    script.hold("holder/0-1", 0, 6700, lease=8000)
    for turn in range(6):
        process = "clients" if outcome == "fail" else f"clients {turn}"
        script.call(process, "acquire", None, (200 + 1000 * turn, 1150 + 1000 * turn), outcome)
    script.hold("clients/0-1", 6800, 6900, asked=6200)
    script.hold("clients/0-2", 10_000, 10_100)  # nobody wanted it in between
    summary = script.build_section({"anomaly": "staleWriteAccepted", "preventedBy": "lease=8s"})
    assert_mentions(summary.parts[0].happened, "3 acquisitions", "34 %", "6.6 s")
    assert summary.parts[0].why == "prevented by lease=8s"
    assert summary.headline == (
        Mentioning("redlock", "6.8 s", "clients", "got", "6.6 s", "holder", "0.0 s", "6.7 s"),
    )


def test_a_client_that_is_cut_off_waits_although_the_lock_is_available() -> None:
    script = Script()
    for turn in range(10):
        script.hold(f"holder/0-{turn}", 500 * turn, 500 * turn + 20)
    script.call("clients", "acquire", None, (100, 4600), "fail")
    summary = script.build_section()
    assert_mentions(summary.parts[0].happened, "10 acquisitions", "100 %", "4.5 s")
    assert_mentions(summary.headline[0], "without the lock", "4.5 s", "holder", "9 times")


def test_the_page_shows_the_holders_that_the_guard_sees() -> None:
    seen = {"holders": {"clients/2-9": 4}, "leasesLeftMs": {"clients/2-9": 1200}}
    statuses = (
        LocksStatus(system="locks", member="paused", backend="etcd", holding=(Holding(0, "x", 3),)),
        LocksStatus(system="guard", member="guard", shows={"etcd": seen}),
    )
    (holder_view,) = build_holder_views(
        "id", 0, {status.member: MemberView(status.member, True, status) for status in statuses}, {}
    )
    assert holder_view.holds == (Hold("etcd", "clients", 2, 4, lease_left_ms=1200),)


@pytest.mark.parametrize(
    ("tokens", "expected"),
    [((None, None), LockResult(False, 2, 0, 1, 0, 5900)), ((1, 2), LockResult(True, 2, 0, 0, 1, 5900))],
)
def test_a_locks_row_has_its_figures(tokens: tuple[int | None, int | None], expected: LockResult) -> None:
    script = Script()
    script.hold("holder/0-1", 100, 9000, token=tokens[0])
    script.hold("clients/0-1", 6200, 6300, asked=300, token=tokens[1])
    assert script.build_section().parts[0].lock == expected
