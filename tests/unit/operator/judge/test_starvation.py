"""A busy machine excuses only as much of an outage as it can have caused; a slow one may get less load."""

from datetime import timedelta
from pathlib import Path

import pytest
from msgspec import to_builtins
from msgspec.structs import replace

from faultlab.contract.load import LoadChange
from faultlab.history.events import Event
from faultlab_chaos.contract.cpu import CpuCounters, RunQueue
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.replay.outages import rebuild_fault_manifest
from faultlab_operator.runs.record import CpuReading, MachineCpu
from faultlab_operator.scenario.collection.cpu_sampler import MachineMeter

from tests.support.sentences import assert_mentions, find_mention
from tests.unit.operator.judge.sample import (
    CUT_AT,
    HEALED_AT,
    MEMBERS,
    MS,
    SPEC,
    START,
    S,
    Sample,
    at,
    sample,
)
from tests.unit.operator.judge.short_run import judged, recounted

DENSE, SPARSE = 200, 50
"""Writes per second: enough for a figure in milliseconds, and too few."""


def failover_run(outage_ms: int, rate: int = SPARSE, **spec: object) -> Sample:
    """Returns a run in which no write succeeds for `outage_ms` after the cut. The bound is 1500 ms."""
    run = sample(rate=0)
    run.change(
        spec={**SPEC, "warmUp": {}, "expect": SPEC["expect"][1:], "minimumOperationsPerFault": 100, **spec}
    )
    for number, time_ns in enumerate(range(5 * S, 26 * S, S // rate)):
        call = Event(0, "invoke", "write", "k", number, time_ns, member=MEMBERS[number % 5])
        outcome = "fail" if CUT_AT <= time_ns < CUT_AT + outage_ms * MS else "ok"
        run.history += [
            call,
            replace(call, type=outcome, time=time_ns + MS, term=3 if time_ns < CUT_AT else 4),
        ]
    return run


def add_machine(run: Sample, delay_ms: float, *, by_others: bool = True, from_s: int = 0) -> Sample:
    """Adds a machine on which, from `from_s` on, both cores are in use, and pods wait `delay_ms` for each
    time slice.
    """
    own, outside = (0.3, 1.7) if by_others else (1.9, 0.1)
    readings = []
    for second in range(28):
        busy_s = max(second - from_s, 0)
        delay = delay_ms if busy_s else 0.0
        readings.append(CpuReading(START + second * S, 0.9 * busy_s, own * busy_s, outside * busy_s, delay))
    run.change(cpu=(MachineCpu(("node",), 2, tuple(readings)),))
    return run


@pytest.mark.slow
@pytest.mark.parametrize(
    ("outage_ms", "machine", "verdict"),
    [
        (1000, {"delay_ms": 10}, "Pass"),
        (2200, {"delay_ms": 10}, "Inconclusive"),
        (4000, {"delay_ms": 10}, "Fail"),
        (2200, {"delay_ms": 1}, "Fail"),
        (2200, {"delay_ms": 10, "by_others": False}, "Fail"),
        (2200, {"delay_ms": 10, "from_s": HEALED_AT // S}, "Fail"),
    ],
    ids=["fast", "starved", "slow and starved", "hardly starved", "the store spins", "starved later"],
)
def test_a_busy_machine_excuses_only_what_it_can_have_added(tmp_path, outage_ms, machine, verdict) -> None:
    document = recounted(add_machine(failover_run(outage_ms), **machine), tmp_path)
    assert document.verdict == verdict
    assert document.doubts == (("machineBusy",) if verdict == "Inconclusive" else ())


@pytest.mark.parametrize("check", ["failover", "unavailability"])
def test_the_reason_names_the_machine_once(tmp_path: Path, check: str) -> None:
    run = failover_run(2200, DENSE, expect=[{"check": check, "atMost": "1500ms"}])
    (reason,) = judged(add_machine(run, 10), tmp_path).reasons
    assert_mentions(reason, check, "unknown", "2,205 ms", "added", "1,000 ms")


@pytest.mark.parametrize(("stall_ms", "verdict"), [(1000, "Inconclusive"), (300, "Fail")])
def test_a_stall_of_the_load_is_not_the_stores_outage(tmp_path: Path, stall_ms: int, verdict: str) -> None:
    run, stalled_ns = failover_run(2200), CUT_AT + S
    stall = LoadChange("heldUp", "machine", stalled_ns, at(stalled_ns), "held up", stall_ms * MS)
    run.history.append(Event("nemesis", "info", "load", None, to_builtins(stall), stalled_ns))
    assert judged(run, tmp_path).verdict == verdict


def test_sparse_writes_cannot_decide_an_outage_close_to_its_bound(tmp_path: Path) -> None:
    document = judged(failover_run(1520), tmp_path)
    assert (document.verdict, document.doubts) == ("Inconclusive", ())


def test_the_scheduling_delay_ignores_one_pod_that_a_fault_starves() -> None:
    meter, idle = MachineMeter(), dict.fromkeys("abc", RunQueue(0.0, 0))
    later = {"a": RunQueue(0.2, 100), "b": RunQueue(0.3, 100), "c": RunQueue(0.9, 10)}
    for second, queues in enumerate((idle, later)):
        meter.add(second * S, {"node": CpuCounters("boot", 2, 0.0, 0.0, 0.0, 0, 0.0, {}, queues)})
    assert meter.to_record().readings[-1].scheduling_delay_ms == 3.0


def test_a_reading_has_the_pods_waits_and_names_those_that_were_starved() -> None:
    meter = MachineMeter()
    used = {"starting": (0.2, 0.75), "spinning": (0.95, 0.05), "idle": (0.01, 0.1)}
    for second, factor in enumerate((0, 1, 0)):  # In the end, threads take their counters along.
        ran_s = {pod: factor * ran for pod, (ran, _) in used.items()}
        queues = {pod: RunQueue(factor * waited, factor * 50) for pod, (_, waited) in used.items()}
        meter.add(second * S, {"node": CpuCounters("boot", 2, 0.0, 0.0, 0.0, 0, 0.0, ran_s, queues)})
    _, starved, unknown = meter.to_record().readings
    assert (starved.queued_share, starved.cpu_bound_pods) == (0.9, ("starting",))
    assert unknown.queued_share is None


@pytest.mark.parametrize(
    ("entry", "delay_ms", "result"),
    [
        ({"check": "leaderUnchanged"}, 10, "unknown"),
        ({"check": "leaderUnchanged"}, 1, "fail"),
        ({"anomaly": "leaderDisrupted"}, 10, "pass"),
    ],
)
def test_starvation_can_cause_an_election(tmp_path: Path, entry: dict, delay_ms: int, result: str) -> None:
    run = add_machine(failover_run(500, expect=[entry]), delay_ms)
    assert judged(run, tmp_path).checks[0].result == result


@pytest.mark.parametrize(("by_others", "result"), [(True, "unknown"), (False, "fail")])
def test_starvation_spoils_a_systems_own_timed_number(tmp_path: Path, by_others: bool, result: str) -> None:
    run = failover_run(
        20_000,
        expect=[{"check": "refused", "atMost": "0.05"}],
        systems=[{"kind": "ShardedStore", "metadata": {"name": "demo"}, "spec": {}}],
    )
    run.history = [replace(event, error="BUSY") if event.type == "fail" else event for event in run.history]
    check = judged(add_machine(run, 10, by_others=by_others), tmp_path).checks[0]
    assert (check.result, check.busy_machine) == (result, by_others)


@pytest.mark.parametrize(
    ("minimum", "verdict"), [(None, "Inconclusive"), (200, "Pass"), (300, "Inconclusive")]
)
def test_a_scenario_sets_how_many_operations_a_fault_needs(tmp_path, minimum, verdict) -> None:
    document = judged(failover_run(500, rate=25, minimumOperationsPerFault=minimum), tmp_path)
    assert document.verdict == verdict
    assert any(f"from 500 to {minimum}" in note for note in document.notes) == (minimum is not None)


def test_the_verdict_states_the_length_of_an_extended_fault(tmp_path: Path) -> None:
    entry = {
        "at": "5s",
        "extendUpTo": "1m",
        "fault": {"kind": "NetworkPartition", "spec": {"duration": "6s"}},
    }
    run = failover_run(500, timeline=[entry])
    run.change(faults=(replace(run.record.faults[0], spec={"duration": "10s"}),))
    find_mention(recounted(run, tmp_path).notes, "extended", "6s", "10s")
    replayed = rebuild_fault_manifest(replace(run.record, scenario="raft"), run.record.faults[0])
    assert replayed["spec"]["duration"] == "10s"


def test_extended_faults_are_numbered_as_they_began_with_their_rounds(tmp_path: Path) -> None:
    rounds = {"kind": "NetworkPartition", "spec": {"duration": "1s", "repeat": {"times": 2, "gap": "1s"}}}
    last = {"kind": "NetworkPartition", "spec": {"duration": "2s"}}
    timeline = [{"extendUpTo": "1m", "fault": rounds}, {"at": "4s", "extendUpTo": "1m", "fault": last}]
    run = failover_run(500, timeline=timeline)
    (first,) = run.record.faults
    faults = [
        replace(
            first,
            name=f"raft-fault-{number}",
            injected_at=format_time(parse_time(first.injected_at) + timedelta(milliseconds=order)),
            spec={"duration": duration},
        )
        for number, order, duration in ((1, 0, "1s"), (2, 2, "5s"), (3, 1, "4s"))
    ]
    run.change(faults=tuple(faults))
    assert [note.split(",")[0] for note in judged(run, tmp_path).notes if "extended" in note] == [
        "Fault 2 was extended from 1s to 4s",
        "Fault 3 was extended from 2s to 5s",
    ]


@pytest.mark.parametrize(("leader", "verdict"), [("demo-3", "Inconclusive"), ("demo-0", "Fail")])
def test_a_cut_that_came_just_after_an_election_does_not_fail_the_store(tmp_path, leader, verdict) -> None:
    run = failover_run(0, expect=[{"check": "leaderChanged"}])
    run.change(faults=(replace(run.record.faults[0], leader="demo-0"),))
    run.events = [event for event in run.events if event.time_ns < CUT_AT]
    run.say("LeaderElected", CUT_AT - 50 * MS, subject=leader, term=4, incarnation="a")
    assert judged(run, tmp_path).verdict == verdict
