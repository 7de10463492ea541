"""A store's load is drawn, and its refusals are blamed, by what was measured at the time."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from faultlab.contract.facts.sharding import LoadInterval, LoadSample
from faultlab.contract.run import RunEvent
from faultlab.contract.web_ui import Spread
from faultlab.history.events import Event
from faultlab_operator.systems.sharding.heat import build_heat_map
from faultlab_operator.systems.sharding.view import iter_replay_views

from tests.unit.operator.judge.sample import MS, START, S, at
from tests.unit.operator.judge.short_run import judged
from tests.unit.operator.judge.test_starvation import add_machine, failover_run


def report(second: int, *intervals: LoadInterval, share: float = 0.0) -> RunEvent:
    sample = LoadSample({}, {}, {}, hot_keys={"star": share}, intervals=intervals)
    return RunEvent(second, at(second * S), "member", "LoadSeen", "", second * S, facts=sample.as_json())


def replay(events: list[RunEvent]) -> dict[float, Spread]:
    return {(view.at_ms - START // MS) / 1000: view for view in iter_replay_views("id", events)}


def test_the_report_that_spans_a_pause_is_drawn_as_a_gap() -> None:
    reports = ((1, 1.0), (6, 5.0), (7, 1.0))
    events = [report(second, LoadInterval("a", length, 3.0, 2.0, {})) for second, length in reports]
    assert [second for second, view in replay(events).items() if view.nodes] == [0, 0.5, 6, 6.5]
    heat = build_heat_map(events)
    assert heat
    assert heat.rows[0].values == (3, None, None, None, None, None, 3)


@pytest.mark.parametrize("has_keys", [True, False])
def test_later_load_does_not_change_a_keys_share(has_keys: bool) -> None:
    events = []
    for second, (rate, mean) in enumerate(((70, 0.7), (70, 0.7), (70, 0.7), (0, 0.45), (0, 0.2)), 1):
        interval = LoadInterval("a", 1.0, 100.0, 0.0, {}, keys={"star": rate} if has_keys else None)
        events.append(report(second, interval, share=mean))
    views = replay(events)
    assert [views[second].hot_keys[0].share for second in (2.5, 4)] == [0.7, 0 if has_keys else 0.45]


@pytest.mark.parametrize(
    ("served", "mode", "first_leader", "late_s", "result"),
    [
        pytest.param(30, "off", "demo-1", 0, "fail", id="more than the capacity"),
        pytest.param(10, "off", "demo-1", 0, "unknown", id="bursts within the capacity"),
        pytest.param(30, "off", "demo-1", 3, "unknown", id="a load that catches up"),
        pytest.param(30, "act", "demo-1", 0, "unknown", id="a mitigation may be late"),
        pytest.param(30, "off", "demo-2", 0, "unknown", id="an election brought the load"),
    ],
)
def test_a_busy_machine_explains_only_refusals_that_the_capacity_does_not(
    tmp_path: Path, served: int, mode: str, first_leader: str, late_s: int, result: str
) -> None:
    store = {"kind": "ShardedStore", "metadata": {"name": "demo"}, "spec": {}}
    run = failover_run(0, expect=[{"check": "refused", "atMost": "0.05"}], systems=[store])
    run.history = []
    for number, time_ns in enumerate(range(5 * S, 26 * S, 20 * MS)):
        call = Event(0, "invoke", "write", "k", number, time_ns, intended=time_ns - late_s * S)
        answer = replace(call, type="ok", time=time_ns + MS, intended=None)
        run.history += [call, replace(answer, type="fail", error="BUSY") if number % 5 < 2 else answer]
    for second in range(5, 27):
        led = {"shard 1": first_leader if second < 10 else "demo-1"}
        intervals = (LoadInterval("demo-1", 1.0, served, 20.0, {}),)
        sample = LoadSample({}, {}, led, capacities={"demo-1": 30}, mitigator=mode, intervals=intervals)
        run.say("LoadSeen", second * S, subject="demo-0", facts=sample.as_json())
    assert judged(add_machine(run, 10), tmp_path).checks[0].result == result
