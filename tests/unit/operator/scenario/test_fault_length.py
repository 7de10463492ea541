"""A slow load gets longer faults where the scenario allows that, a warning elsewhere, and a longer end."""

from dataclasses import replace
from datetime import timedelta
from math import inf
from pathlib import Path
from typing import Any

import msgspec
import pytest
import yaml

from faultlab.contract.load import LoadPace
from faultlab.contract.run import FaultRecord
from faultlab_operator.common.times import format_time
from faultlab_operator.runs.record import EVENTS_FILE
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.scenario.collection.run_events import record_warnings
from faultlab_operator.scenario.environment import (
    CreateFault,
    Observation,
    ObservedFault,
    ObservedLoad,
    Progress,
    ReleaseFault,
)
from faultlab_operator.scenario.fault_length import FaultOperations, describe_shortfall
from faultlab_operator.scenario.phases import Step, plan
from faultlab_operator.scenario.resource import Scenario, ScenarioSpec
from faultlab_operator.scenario.steady.last_periods import MAX_OVERTIME_S, LastPeriods
from faultlab_operator.scenario.steady.validation import find_steady_state_errors
from faultlab_operator.systems import SYSTEMS

from tests.support import ROOT
from tests.unit.operator.scenario.simulated_world import EPOCH, SimulatedWorld, load_status, spec

IN_FAULT = Progress().enter("Fault", EPOCH)


def entry(at: str = "0s", **fields: Any) -> dict[str, Any]:
    return {"at": at, "fault": {"kind": "NetworkPartition", "spec": {"duration": "6s"}}, **fields}


def change(at: str) -> dict[str, Any]:
    return {"at": at, "spec": {"replicas": 5}}


def observe(rate: float, *faults: ObservedFault, completed: float | None = None) -> Observation:
    pace = LoadPace(3.0, completed or rate, 5.0)
    status = msgspec.structs.replace(load_status("running", 0), offered_per_second=rate, pace=pace)
    return Observation(
        load=ObservedLoad(True, status=status), faults={fault.record.name: fault for fault in faults}
    )


def first_fault(duration: str) -> ObservedFault:
    began = format_time(EPOCH)
    return ObservedFault(
        FaultRecord("run-fault-1", "NetworkPartition", began, began, None, None, spec={"duration": duration})
    )


def step(scenario: ScenarioSpec, seen: Observation, elapsed_s: float = 0) -> Step:
    return plan("run", scenario, IN_FAULT, seen, EPOCH + timedelta(seconds=elapsed_s))


def awaiting_release(**fields: Any) -> ObservedFault:
    fault = first_fault("6s")
    return replace(fault, record=msgspec.structs.replace(fault.record, **fields), awaits_release=True)


@pytest.mark.parametrize(
    ("limit", "fields", "allowed"),
    [
        ("1m", {}, "1m"),
        (None, {}, None),
        ("3s", {}, None),
        ("1m", {"changes": [change("5s")]}, "1m"),
        ("1m", {"changes": [change("5s"), change("6s")]}, None),
    ],
)
def test_a_fault_may_be_extended_only_where_the_scenario_allows_it(limit, fields, allowed) -> None:
    (action,) = step(spec(timeline=[entry(extendUpTo=limit)], **fields), observe(600)).actions
    assert action == CreateFault(0, "run-fault-1", extend_up_to=allowed)
    assert msgspec.json.decode(msgspec.json.encode(action.extend_up_to)) == allowed


@pytest.mark.parametrize(
    ("kind", "fields", "allowed"),
    [
        ("PodFault", {}, None),
        ("ProcessFault", {"action": "pause", "restartAfter": "1s"}, None),
        ("ProcessFault", {"action": "kill", "restartAfter": "1s"}, None),
        ("ProcessFault", {"action": "kill", "restartAfter": "1s", "every": "3s"}, "1m"),
    ],
)
def test_a_fault_is_not_extended_by_time_in_which_nothing_is_broken(kind, fields, allowed) -> None:
    fault = {"kind": kind, "spec": {"duration": "6s", **fields}}
    scenario = spec(timeline=[entry(extendUpTo="1m", fault=fault)])
    assert step(scenario, observe(25)).actions == (CreateFault(0, "run-fault-1", extend_up_to=allowed),)


@pytest.mark.parametrize(
    ("met", "fields", "is_released"),
    [(499, {}, False), (500, {}, True), (100, {"minimumOperationsPerFault": 100}, True)],
)
def test_a_fault_is_released_once_it_has_met_enough_operations(met, fields, is_released) -> None:
    seen = replace(observe(600, awaiting_release()), fault_operations={"run-fault-1": met})
    actions = step(spec(timeline=[entry(extendUpTo="1m")], **fields), seen, 2).actions
    assert actions == ((ReleaseFault("run-fault-1"),) if is_released else ())


def test_a_run_that_cannot_count_extends_no_fault() -> None:
    seen = observe(25, replace(awaiting_release(), interrupted="its lease ran out"))
    assert step(spec(timeline=[entry(extendUpTo="1m")]), seen, 2).actions == (ReleaseFault("run-fault-1"),)


@pytest.mark.parametrize(
    ("fields", "counts"),
    [
        ({}, [None, -20, 80, 180]),
        ({"when": "committed", "began_at": format_time(EPOCH + timedelta(seconds=1))}, [None, None, -20, 80]),
        ({"when": "committed"}, [None] * 4),
    ],
    ids=["at once", "at a failpoint", "at a failpoint that is never reached"],
)
def test_only_operations_that_were_surely_invoked_during_the_fault_count(fields, counts) -> None:
    """The load completes 100 operations in a second, and each of its 20 users may have one open."""
    operations = FaultOperations()
    faults = {"fault": awaiting_release(**fields)}
    for second, count in enumerate(counts):
        now = format_time(EPOCH + timedelta(seconds=second))
        status = msgspec.structs.replace(
            load_status("running", 0), ok=900 + 80 * second, fail=10 * second, info=10 * second, wall_time=now
        )
        assert operations.count(faults, status).get("fault") == count


def test_a_load_that_reports_no_rate_is_taken_at_the_written_one() -> None:
    arrival = {"mode": "constantRate", "operationsPerSecond": 60}
    load = {"system": {"kind": "RaftCluster", "name": "demo"}, "arrival": arrival}
    seen = Observation(load=ObservedLoad(True, status=load_status("running", 0)))
    assert "at 60 operations/s" in describe_shortfall(spec(timeline=[entry()], load=load), 0, seen)


def test_a_warning_goes_by_the_operations_that_complete() -> None:
    assert "at 90 operations/s" in describe_shortfall(spec(timeline=[entry()]), 0, observe(600, completed=90))


def healed(number: int, duration: str, began_s: float, ended_s: float) -> ObservedFault:
    began, ended = (format_time(EPOCH + timedelta(seconds=seconds)) for seconds in (began_s, ended_s))
    record = FaultRecord(
        f"run-fault-{number}", "NetworkPartition", began, began, ended, ended, spec={"duration": duration}
    )
    return ObservedFault(record, over=True, closed=True)


def pause(at: str) -> dict[str, Any]:
    return entry(at, fault={"kind": "ProcessFault", "spec": {"action": "pause", "duration": "1s"}})


def test_a_later_fault_waits_for_a_fault_that_may_yet_be_extended() -> None:
    scenario = spec(timeline=[entry(extendUpTo="1m"), pause("6s")])
    assert step(scenario, observe(25, awaiting_release()), 6).actions == ()
    assert step(scenario, observe(25, first_fault("6s")), 6).actions == (CreateFault(1, "run-fault-2"),)


def test_an_extension_delays_later_faults_and_the_timeout() -> None:
    scenario = spec(timeline=[entry(extendUpTo="1m"), pause("8s")], timeout="20s")
    assert step(scenario, observe(25, first_fault("1m")), 62).actions == ()
    seen = observe(25, healed(1, "1m", 0, 60.5))
    waiting = step(scenario, seen, 62.4)
    assert (waiting.actions, waiting.progress) == ((), IN_FAULT)
    assert step(scenario, seen, 62.5).actions == (CreateFault(1, "run-fault-2"),)
    assert step(scenario, seen, 75).progress.broken_off


@pytest.mark.parametrize(
    ("duration", "ended_s"), [("10s", 22), ("6s", 18)], ids=["extended too", "as written"]
)
def test_a_later_fault_keeps_its_gap_from_the_last_round_of_an_extended_fault(duration, ended_s) -> None:
    rounds = {"kind": "NetworkPartition", "spec": {"duration": "6s", "repeat": {"times": 2, "gap": "2s"}}}
    scenario = spec(timeline=[entry(extendUpTo="1m", fault=rounds), pause("15s")])
    first = healed(1, "10s", 0, 10)
    assert CreateFault(1, "run-fault-2") not in step(scenario, observe(25, first), 30).actions
    seen = observe(25, first, healed(3, duration, 12, ended_s))
    assert step(scenario, seen, ended_s + 0.9).actions == ()
    assert step(scenario, seen, ended_s + 1).actions == (CreateFault(1, "run-fault-2"),)


def test_a_fault_that_was_to_overlap_an_extended_one_keeps_its_time() -> None:
    scenario = spec(timeline=[entry(extendUpTo="1m"), entry("3s")])
    assert step(scenario, observe(25, first_fault("1m")), 3).actions == (CreateFault(1, "run-fault-2"),)


@pytest.mark.parametrize(
    ("limit", "seen", "expected"),
    [
        (None, observe(25), [("FaultTooShort", "`--set timeline.0.extendUpTo=60s`")]),
        ("10s", observe(25), [("FaultTooShort", "about 250 operations")]),
        (None, observe(600), []),
        ("1m", observe(25), []),
        ("1m", observe(25, first_fault("1m")), [("FaultExtended", "extended to at most 1m")]),
        ("1m", observe(600, first_fault("6s")), []),
    ],
)
def test_the_run_announces_a_fault_that_is_too_short_or_extended(
    tmp_path: Path, limit, seen, expected
) -> None:
    scenario = Scenario(metadata={"name": "run"}, spec=spec(timeline=[entry("5s", extendUpTo=limit)]))
    recorder = Recorder(tmp_path)
    for _ in range(2):
        record_warnings(recorder, scenario, seen, format_time(EPOCH))
    recorder.close()
    events = map(msgspec.json.decode, (tmp_path / EVENTS_FILE).read_bytes().splitlines())
    announced = [event for event in events if event["type"].startswith("Fault")]
    for event, (type_, words) in zip(announced, expected, strict=True):
        assert event["type"] == type_
        assert words in event["message"]


@pytest.mark.parametrize(
    ("changed_at", "advice"),
    [
        ("7s", "`--set timeline.0.extendUpTo=60s`, or"),
        ("8s", "`--set timeline.0.fault.spec.duration=60s` and delay what is due after the fault, or"),
    ],
)
def test_a_warning_names_the_setting_that_can_lengthen_the_fault(changed_at, advice) -> None:
    scenario = spec(timeline=[entry("2s")], changes=[change(changed_at)])
    assert advice in describe_shortfall(scenario, 0, observe(25))


def test_a_warning_advises_no_longer_duration_for_a_member_that_is_back_before() -> None:
    fault = {"kind": "ProcessFault", "spec": {"action": "kill", "restartAfter": "1s", "duration": "6s"}}
    assert "Use more load, or" in describe_shortfall(spec(timeline=[entry(fault=fault)]), 0, observe(25))


@pytest.mark.slow
@pytest.mark.parametrize("sustained_rate", [inf, 100], ids=["fast machine", "slow machine"])
def test_no_scenario_of_the_library_gets_a_warning(sustained_rate) -> None:
    warnings = []
    for path in sorted((ROOT / "chaos/scenarios").glob("*.yaml")):
        scenario = ScenarioSpec.model_validate(yaml.safe_load(path.read_text())["spec"])
        load = scenario.load
        if load is None or load.locustfile is not None or not load.arrival.operations_per_second:
            continue
        seen = observe(min(load.arrival.operations_per_second, sustained_rate))
        minimum = SYSTEMS[load.system.kind].clients.load_profile({}).min_operations_per_fault
        seen = replace(seen, load=replace(seen.load, min_operations_per_fault=minimum))
        warnings += [
            (path.stem, describe_shortfall(scenario, index, seen)) for index in range(len(scenario.timeline))
        ]
    assert warnings
    assert [(name, warning) for name, warning in warnings if warning] == []


def test_the_settings_for_a_stores_faults_are_refused_for_a_service() -> None:
    scenario = spec(timeline=[entry(extendUpTo="1m")], minimumOperationsPerFault=100, expect=None)
    errors = [error.split()[0] for error in find_steady_state_errors(scenario, of_requests=True)]
    assert errors == ["minimumOperationsPerFault", "timeline[0].extendUpTo"]


@pytest.mark.parametrize(
    ("rate", "during", "settled_s"),
    [(100, "after", 3), (10, "after", 12.5), (10, "fault", 3), (1, "after", 3 + MAX_OVERTIME_S)],
)
def test_the_last_period_waits_for_the_requests_that_its_bound_needs(rate, during, settled_s) -> None:
    """A bound that tolerates no error needs 100 requests, and each of the 20 users may have one open."""
    periods = LastPeriods()

    def count(world: SimulatedWorld) -> None:
        if (status := world.observed.load.status) is not None:
            status = msgspec.structs.replace(status, ok=int(rate * (world.now - EPOCH).total_seconds()))
            counts = periods.count(world.scenario, world.progress, status, world.now)
            world.observed = replace(world.observed, last_requests=counts)

    scenario = spec(expect=[{"check": "errorRate", "during": during, "atMost": "0"}])
    progress = SimulatedWorld(scenario, bend=count).run().progress
    lasted = progress.started_at("FinalRead") - progress.started_at("Settle")
    assert lasted.total_seconds() == pytest.approx(settled_s, abs=0.6)
    assert progress.reasons == ()
