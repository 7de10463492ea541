"""What the Faults tab of Locust's page receives: ticks, errors by kind, and the operator's updates."""

import msgspec

from faultlab.contract.load import LoadChange
from faultlab.contract.load_timeline import LOAD_ID, ErrorCount, LabUpdate, TimelineUpdate
from faultlab.contract.web_ui import Change, Edge, Fault, Gone, Lab, Load, Mark, Member, Slice, System
from faultlab.contract.web_ui import Tick as TickChange
from faultlab.history.operations import CAS_MISMATCH
from faultlab.load.recorder import HistoryRecorder
from faultlab.load.stats.errors import MAX_ERRORS, OTHERS, ErrorCounter, merge_errors
from faultlab.load.stats.ticks import TIMEOUT_MS, Tick, TickAggregator, Ticker
from faultlab.load.stats.timeline import MAX_AGE_MS, Timeline
from faultlab.load.workloads.contract import Invocation

SYSTEM = System(5, "RaftCluster/lab/demo", "RaftCluster", "lab", "demo", ready=True, leader="demo-0")
FAULT = Fault(5, "NetworkPartition/lab/cut", "NetworkPartition", "standing", system=SYSTEM.id, began_ms=900)


def _changes(update: TimelineUpdate) -> list[Change]:
    return [msgspec.json.decode(change, type=Change) for change in update.changes]


def test_ticks_hold_what_was_answered_in_them_by_member() -> None:
    now_ms = 1000
    recorder = HistoryRecorder(None, worker=0, start_ns=0, clock=lambda: now_ms * 1_000_000)
    ticker = Ticker(recorder, lambda: now_ms * 1_000_000, lambda: 50_000 + now_ms, lambda: 0)
    write, cas = Invocation("write", "k", "1"), Invocation("cas", "k", ["1", "2"])
    done = [
        (1010, write, "ok", "m-0", None),
        (1240, cas, "fail", "m-0", CAS_MISMATCH),
        (1249, write, "info", "m-1", "late"),
        (1251, write, "fail", "m-1", "BUSY"),
        (1499, write, "ok", "m-1", None),
        (1500, write, "ok", "m-0", None),
    ]
    for at_ms, operation, outcome, member, error in done:
        now_ms = at_ms
        since_ns = recorder.record_invocation(1, operation, member, None) - 4_000_000
        recorder.complete(1, operation, outcome, since_ns=since_ns, member=member, error=error)
    now_ms = 1600
    first, second = ticker.take_completed()
    assert (first.end_ms, first.members) == (51_250, {"m-0": (2, 0, 0), "m-1": (0, 0, 1)})
    assert (second.end_ms, second.members, second.p50_ms) == (51_500, {"m-1": (1, 1, 0)}, 4.0)
    assert ticker.take_completed() == []
    now_ms = 1750
    assert [tick.members for tick in ticker.take_completed()] == [{"m-0": (1, 0, 0)}]


def test_missed_operations_are_spread_evenly_over_the_ticks_whenever_they_are_taken() -> None:
    now_ms = 0
    recorder = HistoryRecorder(None, worker=0, start_ns=0, clock=lambda: now_ms * 1_000_000)
    ticker = Ticker(recorder, lambda: now_ms * 1_000_000, lambda: now_ms, lambda: 2 * now_ms)
    ticks = []
    for now_ms in (100, 620, 1190, 1760, 2000):  # noqa: B007
        ticks += ticker.take_completed()
    assert [tick.missed for tick in ticks] == [500] * 8


def test_ticks_of_several_workers_are_added_and_none_is_waited_for_forever() -> None:
    ticks = TickAggregator(2)
    ticks.add([Tick(250, {"m-0": (1, 0, 0)}, 2.0, 3.0, 10), Tick(500, {"m-0": (5, 0, 0)})])
    assert ticks.take_completed(600) == []
    ticks.add([Tick(250, {"m-0": (1, 2, 0), "m-1": (0, 0, 4)}, 1.0, 9.0, 20)])
    assert ticks.take_completed(600) == [Tick(250, {"m-0": (2, 2, 0), "m-1": (0, 0, 4)}, 2.0, 9.0, 30)]
    assert ticks.take_completed(500 + TIMEOUT_MS) == [Tick(500, {"m-0": (5, 0, 0)})]
    ticks.add([Tick(500, {"m-0": (7, 0, 0)})])
    assert ticks.take_completed(10_000) == []


def test_errors_are_counted_by_kind_and_not_by_port_or_term() -> None:
    one, other = ErrorCounter(), ErrorCounter()
    one.add("fail", "connect to 10.0.0.7:7000: refused", 5_000_000)
    other.add("fail", "connect to 10.0.0.8:7001: refused", 9_000_000)
    other.add("info", "no answer of demo-1", 7_000_000)
    found = merge_errors([one.totals(), other.totals()], ahead_ms=100)
    assert found == [
        ErrorCount("fail", "connect to …: refused", 2, 109),
        ErrorCount("info", "no answer of demo-1", 1, 107),
    ]
    for word in range(3 * MAX_ERRORS):
        one.add("fail", "x" * word, 0)
    assert len(one.totals()) == MAX_ERRORS + 1
    assert max(one.totals(), key=lambda total: total.count).error == OTHERS


def test_the_timeline_reports_each_change_once_and_a_state_only_when_it_is_another() -> None:
    timeline = Timeline("a")
    assert not timeline.read("", 0).told
    timeline.add_lab_events(LabUpdate((Lab(1000, systems=(SYSTEM,), faults=(FAULT,)),), "http://lab/"))
    timeline.add_tick(Tick(1250, {"m-0": (3, 0, 1)}, 2.0, 4.0))
    first = timeline.read("", 1300)
    assert (first.whole, first.more, first.told, first.page) == (True, False, True, "http://lab/")
    assert _changes(first) == [
        msgspec.structs.replace(SYSTEM, at_ms=1000),
        msgspec.structs.replace(FAULT, at_ms=1000),
        TickChange(1250, loads={LOAD_ID: Slice(3, 0, 1, 2.0, 4.0), f"{LOAD_ID} m-0": Slice(3, 0, 1)}),
    ]
    load = Load(1500, LOAD_ID, phase="running", users=5)
    stopped = LoadChange("stopped", "page", 700_000_000, "", "the load was stopped")
    timeline.add_load(load, [stopped], start_ms=1000)
    timeline.add_load(msgspec.structs.replace(load, at_ms=1750), [stopped], start_ms=1000)
    timeline.add_lab_events(LabUpdate((msgspec.structs.replace(SYSTEM, at_ms=1800),)))
    second = timeline.read(first.id, 1800)
    assert not second.whole
    assert _changes(second) == [load, Mark(1700, "LoadStopped", "the load was stopped", of=LOAD_ID)]
    assert timeline.read(second.id, 1900).changes == ()


def test_a_new_snapshot_of_the_lab_ends_what_is_not_in_it() -> None:
    timeline = Timeline("a")
    timeline.add_lab_events(LabUpdate((Lab(1000, systems=(SYSTEM,), faults=(FAULT,)),)))
    last = timeline.read("", 0).id
    timeline.add_lab_events(LabUpdate((Lab(2000, systems=(SYSTEM,)),)))
    assert _changes(timeline.read(last, 0)) == [Gone(2000, FAULT.id)]


def test_beyond_its_bound_a_timeline_keeps_the_state_that_all_led_to() -> None:
    timeline = Timeline("a", max_bytes=5000)
    timeline.add_lab_events(LabUpdate((Lab(1000, systems=(SYSTEM,), faults=(FAULT,)), Gone(1001, FAULT.id))))
    early = timeline.read("", 0).id
    for number in range(1, 500):
        timeline.add_tick(Tick(1000 + 250 * number, {"m-0": (number, 0, 0)}))
    update = timeline.read(early, 0)
    assert update.whole
    changes = _changes(update)
    assert changes[0] == msgspec.structs.replace(SYSTEM, at_ms=1000)
    assert {type(event) for event in changes[1:]} == {TickChange}
    assert sum(map(len, update.changes)) < 6000


def test_a_timeline_forgets_what_is_older_than_its_window_except_the_state() -> None:
    timeline = Timeline("a")
    timeline.add_lab_events(LabUpdate((SYSTEM,)))
    for end_ms in (1000, 2000):
        timeline.add_tick(Tick(end_ms, {"m-0": (1, 0, 0)}))
    timeline.add_load(Load(MAX_AGE_MS + 1500, LOAD_ID), [], start_ms=0)
    kept = [(type(change), change.at_ms) for change in _changes(timeline.read("", 0))]
    assert kept == [(System, SYSTEM.at_ms), (TickChange, 2000), (Load, MAX_AGE_MS + 1500)]


def test_a_fault_that_selects_by_labels_is_kept_only_if_it_hit_a_member() -> None:
    system = msgspec.structs.replace(SYSTEM, members=(Member("demo-0"),))
    kill = Fault(5, "PodFault/lab/kill", "PodFault", members=("demo-0",))
    cut = Fault(5, "NetworkPartition/lab/cut", "NetworkPartition", edges=(Edge("demo-load", "demo-0"),))
    other = Fault(5, "PodFault/lab/other", "PodFault", members=("other-0",))
    ended = msgspec.structs.replace(kill, ended_ms=9)
    timeline = Timeline("a")
    # The kill's end arrives when its pod is no longer a member.
    timeline.add_lab_events(LabUpdate((system, kill, cut, other, SYSTEM, ended)))
    assert _changes(timeline.read("", 0)) == [system, kill, cut, SYSTEM, ended]


def test_a_fault_on_machines_is_kept_only_if_a_member_runs_there() -> None:
    timeline = Timeline("a")
    system = System(0, "ours", "RaftCluster", "lab", "demo", members=(Member("demo-0", node="here"),))
    faults = [Fault(0, node, "NodeFault", nodes=(node,)) for node in ("here", "there")]
    timeline.add_lab_events(LabUpdate((system, *faults)))
    assert _changes(timeline.read("", 0)) == [system, faults[0]]


def test_ids_of_another_load_or_of_nobody_begin_anew() -> None:
    timeline = Timeline("b")
    timeline.add_tick(Tick(250, {"m-0": (1, 0, 0)}))
    for after in ("a-1", "b-7", "b-x", "-1", "b--1", "b-" + "9" * 40, "ü"):
        update = timeline.read(after, 0)
        assert (update.whole, len(update.changes)) == (True, 1), after
    assert timeline.read("b-1", 0).changes == ()
