"""The lab in a terminal: resuming the stream, the state that it builds, and how both are displayed."""

import contextlib
import os
import sys
import time
from collections import deque
from collections.abc import Iterator
from itertools import islice
from typing import Any

import httpx
import msgspec
import pytest
from rich.console import Console

from faultlab.contract.web_ui import (
    Change,
    Fault,
    Gone,
    Lab,
    Load,
    Mark,
    Member,
    PhaseSpan,
    Run,
    Slice,
    System,
    Tick,
)
from faultlab_cli.cluster.operator_pod import OperatorPod
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.reorder_buffer import ReorderBuffer
from faultlab_cli.watching import stream
from faultlab_cli.watching.events import create_line_printer, parse_since
from faultlab_cli.watching.marks import QUIET_MS, MarkExtractor
from faultlab_cli.watching.rendering import draw
from faultlab_cli.watching.screen import OperatorClock, capture_keyboard
from faultlab_cli.watching.state import LabState, classify_member, filter_by_namespace
from faultlab_cli.watching.stream import ConnectionChange, Feed, follow, read_until_now

from tests.support.polling import wait_until
from tests.support.sentences import Mentioning
from tests.unit.cli.cli_cluster import Cluster, operator, proxied

SYSTEM, LOAD, FAULT = "Kind/ns/demo", "LoadTest/ns/demo", "Cut/ns/cut-1"
NOW_MS = 1_760_000_100_000


def system(at_ms: int, leader: str | None, *, away: str = "") -> System:
    members = tuple(Member(name, name != away, True, None, 3, leader) for name in ("demo-0", "demo-1"))
    return System(at_ms, SYSTEM, "Kind", "ns", "demo", True, leader, 3, members)


def sent(*changes: Change, first_id: int = 1) -> httpx.Response:
    """Returns the operator's stream of the changes, with a comment and a type unknown to this version."""
    frames = [
        b"id: a-%d\ndata: %s\n\n" % (number, msgspec.json.encode(change))
        for number, change in enumerate(changes, first_id)
    ]
    return httpx.Response(
        200, content=b'retry: 1000\n\n: here\n\ndata: {"type":"new"}\n\n' + b"".join(frames)
    )


@pytest.fixture
def lab(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    monkeypatch.setattr(stream, "RECONNECT_DELAY_S", 0.001)
    cluster.has_pods(operator())
    return cluster


def asked(cluster: Cluster) -> list[httpx.Request]:
    return [request for request in cluster.asked if request.url.path == proxied("v1/lab/stream")]


def test_a_stream_that_breaks_off_is_taken_up_after_the_last_event(lab: Cluster) -> None:
    lab.answers[proxied("v1/lab/stream")] = [
        sent(Lab(1), Gone(2, "x")),
        httpx.ConnectError("refused"),
        sent(Gone(3, "y"), first_id=3),
    ]
    found = list(islice(follow(OperatorPod(lab.kube()), 60), 5))
    assert found[:2] == [Lab(1), Gone(2, "x")]
    assert isinstance(found[2], ConnectionChange)
    assert found[2].error
    assert found[3:] == [ConnectionChange(""), Gone(3, "y")], "a trouble that lasts is told once"
    first, *later = asked(lab)
    assert first.url.params["back"] == "60"
    assert [request.headers["Last-Event-ID"] for request in later] == ["a-2", "a-2"]


def test_nobody_waits_for_a_world_that_has_ended(lab: Cluster) -> None:
    lab.answers[proxied("v1/lab/stream")] = [sent(Lab(1)), httpx.ConnectError("refused")]
    kube = lab.kube()
    updates = follow(OperatorPod(kube), 60)
    assert [next(updates), next(updates)] == [
        Lab(1),
        ConnectionChange(Mentioning("operator", "ended", "stream")),
    ]
    kube.has_ended = lambda: True
    with pytest.raises(CliError, match="has ended"):
        next(updates)


def test_the_past_is_over_once_the_present_is_reached() -> None:
    def updates() -> Iterator[Change]:
        yield Lab(1000)
        yield Gone(1500, "x")
        yield Gone(3000, "y")
        time.sleep(60)

    assert [update.at_ms for update in read_until_now(Feed(updates()), 2)] == [1000, 1500, 3000]
    with pytest.raises(CliError, match="nobody"):
        list(read_until_now(Feed(iter([ConnectionChange("nobody answers")])), 2))


def test_state_is_what_came_last_and_forgets_what_is_gone() -> None:
    state = LabState()
    for change in (
        Lab(1, systems=(system(0, "demo-0"),)),
        system(5, "demo-1"),
        Tick(6, {LOAD: Slice(3)}),
    ):
        state.apply(change)
    assert state.systems[SYSTEM].leader == "demo-1"
    assert list(state.lanes[SYSTEM, "demo-0"]) == [(1, "leads"), (5, "serves")]
    state.apply(Gone(7, SYSTEM))
    assert not state.systems
    assert not state.lanes
    assert not state.ticks


def test_who_takes_itself_for_the_leader_against_the_others_only_claims_to_lead() -> None:
    cut_off = Member("demo-0", True, True, None, 1, "demo-0")
    assert classify_member(cut_off, "demo-0") == "leads"
    assert classify_member(cut_off, "demo-1") == "claims"


def full() -> LabState:
    state = LabState()
    begin = NOW_MS - 60_000
    clients = Load(begin, LOAD, system=SYSTEM, phase="running", users=20)
    changes: list[Change] = [
        Lab(begin, systems=(system(0, "demo-0"),), loads=(clients,)),
        Run(begin, "u", "ns", "try", phase="Fault", began_ms=begin, expected_ms=90_000),
        system(NOW_MS - 5000, "demo-1", away="demo-0"),
        Fault(
            0, FAULT, "Cut", "standing", "cuts demo-0", SYSTEM, began_ms=NOW_MS - 5000, ends_ms=NOW_MS + 7000
        ),
        *(Tick(begin + 250 * n, {LOAD: Slice(100, 0, 0, 3.0, 9.0)}) for n in range(1, 241)),
    ]
    for change in changes:
        state.apply(change)
    return state


def test_the_display_has_members_load_and_faults_with_what_they_went_through() -> None:
    text = [line.plain for line in draw(full(), NOW_MS, 100)]
    rows = {line.split()[0]: line for line in text if line.startswith("  ")}
    assert "demo-1 leads in term 3" in "\n".join(text)
    assert "unreachable" in rows["demo-0"]
    assert rows["demo-0"].endswith("█×××××")
    assert rows["demo-1"].endswith("─██████")
    assert "400/s  p50 3.0 p99 9.0 ms" in rows["20"]
    assert "active, 6 s left" in rows["Cut"]
    assert rows["Cut"].endswith(" ━━━━━━")


def test_failures_stand_out_where_most_fail_or_nobody_knows() -> None:
    state = full()
    slices = (Slice(5, 1), Slice(1, 5), Slice(9, 0, 1))
    state.ticks[LOAD] = deque(
        (NOW_MS - 3000 + 1000 * n, time_slice) for n, time_slice in enumerate(slices, 1)
    )
    (row,) = (line.plain for line in draw(state, NOW_MS, 100) if "failures " in line.plain)
    assert row.endswith("·!? ")


@pytest.mark.parametrize("width", [20, 40, 80, 300])
def test_no_line_is_wider_than_the_terminal(width: int) -> None:
    assert max(line.cell_len for line in draw(full(), NOW_MS, width)) <= width


def test_a_load_that_is_over_fails_no_more() -> None:
    state = full()
    state.ticks[LOAD].append((NOW_MS, Slice(1, 7)))
    state.apply(Load(NOW_MS, LOAD, SYSTEM, phase="finished"))
    text = "\n".join(line.plain for line in draw(state, NOW_MS, 100))
    assert "0 failed/s" in text
    assert "finished" in text


def test_an_empty_lab_says_how_to_begin() -> None:
    assert "faultlab run" in "\n".join(line.plain for line in draw(LabState(), NOW_MS, 80))


def test_each_step_is_reported_once_however_often_the_state_is_sent() -> None:
    extractor = MarkExtractor(since_ms=10)
    standing = Fault(0, FAULT, "Cut", "standing", "cuts demo-0", began_ms=20)
    run = Run(0, "u", "ns", "try", phases=(PhaseSpan("Deploy", 5), PhaseSpan("Fault", 15)))
    messages = [mark.message for mark in extractor.iter_new_marks(Lab(10, faults=(standing,), runs=(run,)))]
    assert messages == ["cut-1 cuts demo-0", "try: phase Fault"], "Deploy was before"
    healed = msgspec.structs.replace(standing, phase="over", ended_ms=30)
    assert [mark.event for mark in extractor.iter_new_marks(healed)] == ["Healed"]
    assert not list(extractor.iter_new_marks(Lab(40, faults=(healed,), runs=(run,))))


def test_what_a_member_says_all_the_time_is_reported_again_only_after_a_silence() -> None:
    extractor = MarkExtractor(0)

    def is_shown(at_ms: int) -> bool:
        return bool(
            list(
                extractor.iter_new_marks(Mark(at_ms, "ElectionStarted", "demo-0 campaigns", member="demo-0"))
            )
        )

    assert [is_shown(at_ms) for at_ms in (1, 5000, 12_000, 12_001 + QUIET_MS)] == [True, False, False, True]


def test_late_marks_find_their_position() -> None:
    waiting = ReorderBuffer(delay_s=1.0, get_time=lambda mark: mark.at_ms)
    waiting.add([Mark(20, "b", "")], now_s=0.0)
    waiting.add([Mark(10, "a", "")], now_s=0.5)
    assert not list(waiting.pop_due(0.9))
    assert [mark.event for mark in waiting.pop_due(1.5)] == ["a", "b"]


@pytest.mark.parametrize(("since", "messages"), [("2h", "keeps an hour"), ("soon", "not a duration")])
def test_what_is_no_time_or_too_long_ago_is_refused(since: str, messages: str) -> None:
    with pytest.raises(CliError, match=messages):
        parse_since(since)


@pytest.mark.skipif(sys.platform == "win32", reason="no pseudo-terminals")
def test_the_terminal_is_left_as_it_was_and_no_early_key_is_lost(monkeypatch: pytest.MonkeyPatch) -> None:
    import termios

    outside, inside = os.openpty()
    with open(inside, "rb", closefd=False) as terminal:
        monkeypatch.setattr(sys, "stdin", terminal)
        before: Any = termios.tcgetattr(inside)
        with contextlib.suppress(KeyboardInterrupt), capture_keyboard() as pressed:
            assert termios.tcgetattr(inside) != before
            os.write(outside, b"q")
            assert wait_until(pressed) == ["q"]
            raise KeyboardInterrupt
        assert termios.tcgetattr(inside) == before
    os.close(outside)
    os.close(inside)


def test_time_goes_on_from_the_present_also_where_nothing_has_happened_since() -> None:
    clock = OperatorClock(back_ms=120_000)
    clock.synchronize(NOW_MS - 120_000)
    clock.synchronize(NOW_MS - 90_000)
    assert NOW_MS - 1 <= clock.now_ms() < NOW_MS + 5_000
    clock.synchronize(NOW_MS + 10_000)
    assert clock.now_ms() >= NOW_MS + 9_999


def test_top_shows_one_namespace_with_the_faults_that_hit_it() -> None:
    other = System(0, "Kind/other/demo", "Kind", "other", "demo")
    faults = Fault(0, "Cut/other/a", "Cut", system=SYSTEM), Fault(0, "Cut/other/b", "Cut", system=other.id)
    whole, state = Lab(1, systems=(system(0, "demo-0"), other), faults=faults), LabState("ns")
    state.apply(whole)
    assert [*state.systems, *state.faults] == [SYSTEM, "Cut/other/a"]
    assert [system["id"] for system in filter_by_namespace(msgspec.to_builtins(whole), "ns")["systems"]] == [
        SYSTEM
    ]


def test_events_name_their_namespace() -> None:
    console, extractor = Console(color_system=None), MarkExtractor(0)
    with console.capture() as captured:
        for namespace in ("a", "b"):
            (mark,) = extractor.iter_new_marks(
                Mark(NOW_MS, "Started", "demo-0 started", of=f"Kind/{namespace}/demo")
            )
            create_line_printer(console, namespaces=True)(mark)
    assert [line.split()[1] for line in captured.get().splitlines()] == ["a", "b"]


def test_a_sharded_store_has_no_single_leader() -> None:
    state = LabState()
    state.apply(msgspec.structs.replace(system(0, "demo-0"), kind="ShardedStore"))
    assert any("demo-0 leads the directory" in line.plain for line in draw(state, NOW_MS, 120))
