"""Past runs as browsers get them, and the example that the page is built with."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.facts.sharding import LoadInterval, LoadSample
from faultlab.contract.run import CutEdge, FaultRecord, PhaseRecord, RunEvent
from faultlab.contract.web_ui import (
    Change,
    Edge,
    Fault,
    Hold,
    Holds,
    Lab,
    Mark,
    Replay,
    Run,
    Spread,
    System,
    Tick,
)
from faultlab.history.events import Event, write_events
from faultlab.history.operations import CAS_MISMATCH
from faultlab_operator.replay.operations import TickBuilder, compute_ticks
from faultlab_operator.replay.playback import build_replay
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.reading import read_record
from faultlab_operator.runs.record import EVENTS_FILE, HISTORY_FILE, RunRecord, write_record
from faultlab_operator.systems import SYSTEMS

EXAMPLES = sorted(Path(__file__).parents[1].glob("web-ui-example*.json"))
BEGAN_MS = 1_780_272_000_000


def at(second: float) -> str:
    """Returns the wall time `second` seconds after the run began."""
    return f"2026-06-01T00:00:{second:09.6f}Z"


def member(number: int, second: float, name: str, type_: str, **fields: Any) -> RunEvent:
    return RunEvent(number, at(second), "member", type_, f"{name} {type_}", subject=name, **fields)


@pytest.fixture
def directory(tmp_path: Path) -> Path:
    """A run in which demo-0 leads, is paused, and demo-1 takes over."""
    path = tmp_path / "the-uid"
    path.mkdir()
    spec = {
        "title": "A title",
        "systems": [{"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"replicas": 3}}],
        "load": {"system": {"kind": "RaftCluster", "name": "demo"}, "users": 4},
        "timeline": [
            {
                "at": "2s",
                "fault": {
                    "kind": "ProcessFault",
                    "spec": {"target": {"role": "leader"}, "action": "pause", "duration": "3s"},
                },
            }
        ],
        "expect": [{"check": "failover", "atMost": "1500ms"}],
    }
    fault = FaultRecord(
        "run-fault-1", "ProcessFault", at(4), at(4.1), at(7), at(7.2), does="stops demo-0", pods=("demo-0",)
    )
    write_record(
        path,
        RunRecord(
            scenario="run", namespace="lab", world="embedded", seed=1, started_at=at(0), spec=spec,
            phases=(PhaseRecord("Deploy", at(0), at(2)), PhaseRecord("Fault", at(2), None)),
            faults=(fault,), members={"demo": ("demo-0", "demo-1", "demo-2")}, kinds={"demo": "RaftCluster"},
            load_started_at=at(2), load_name="demo",
        ),
    )  # fmt: skip
    events = [
        *(member(number, 1, f"demo-{number}", "Started", term=0) for number in range(3)),
        member(4, 1.5, "demo-0", "LeaderElected", term=1),
        member(5, 1.6, "demo-1", "LeaderKnown", term=1, leader="demo-0"),
        member(6, 3.0, "demo-0", "Applied", term=1, index=7, weight="checkpoint"),
        member(7, 5.0, "demo-1", "LeaderElected", term=2),
        member(8, 7.1, "demo-0", "LeaderKnown", term=2, leader="demo-1"),
        member(9, 7.2, "demo-2", "InvariantViolated", term=2, weight="alarm"),
    ]
    (path / EVENTS_FILE).write_bytes(b"".join(msgspec.json.encode(event) + b"\n" for event in events))
    return path


def of_type(changes: tuple[Change, ...], kind: type) -> list[Any]:
    return [change for change in changes if isinstance(change, kind)]


def test_it_begins_with_the_lab_and_goes_on_in_order(directory: Path) -> None:
    changes = build_replay(directory).changes
    assert changes[0] == Lab(BEGAN_MS, "embedded")
    assert [change.at_ms for change in changes] == sorted(change.at_ms for change in changes)


def test_who_leads_is_reported_when_it_changes(directory: Path) -> None:
    led = {}
    for system in of_type(build_replay(directory).changes, System):
        led.setdefault(system.leader, (system.at_ms - BEGAN_MS, system.term, system.ready))
    assert led == {None: (0, None, False), "demo-0": (1500, 1, True), "demo-1": (5000, 2, True)}


def test_a_fault_says_what_it_makes_of_whom_and_until_when(directory: Path) -> None:
    faults: list[Fault] = of_type(build_replay(directory).changes, Fault)
    assert [(fault.at_ms - BEGAN_MS, fault.phase) for fault in faults] == [
        (4000, "standing"), (4100, "standing"), (7000, "healing"), (7200, "over"),
    ]  # fmt: skip
    last = faults[-1]
    assert (last.members, last.makes, last.system) == (("demo-0",), "paused", "RaftCluster/lab/demo")
    assert (last.ends_ms, last.run) == (BEGAN_MS + 7000, "the-uid")


def silent_members(directory: Path) -> list[tuple[int, list[str], bool]]:
    """Returns each change of the silent members from the fault on, as (time in ms, their names, whether the
    system is ready).
    """
    found: list[tuple[int, list[str], bool]] = []
    for system in of_type(build_replay(directory).changes, System):
        silent = [member.name for member in system.members if not member.reachable]
        if system.at_ms >= BEGAN_MS + 4000 and (not found or found[-1][1] != silent):
            found.append((system.at_ms - BEGAN_MS, silent, system.ready))
    return found


def test_a_paused_member_does_not_answer_until_the_heal(directory: Path) -> None:
    assert silent_members(directory) == [(4000, ["demo-0"], False), (7000, [], True)]


@pytest.mark.parametrize(("starts", "back_ms"), [(True, 9000), (False, 7200)])
def test_a_killed_member_does_not_answer_until_it_is_back(
    directory: Path, starts: bool, back_ms: int
) -> None:
    record = read_record(directory)
    record.spec["timeline"][0]["fault"]["spec"]["action"] = "kill"
    write_record(directory, record)
    if starts:
        with (directory / EVENTS_FILE).open("ab") as events:
            events.write(msgspec.json.encode(member(10, 9, "demo-0", "Started")) + b"\n")
    assert silent_members(directory) == [(4000, ["demo-0"], False), (back_ms, [], True)]


def test_edges_keep_their_direction(directory: Path) -> None:
    record = msgspec.json.decode((directory / "run.json").read_bytes(), type=RunRecord)
    cut = FaultRecord(
        "run-fault-9", "NetworkPartition", at(4), None, None, None, cut_edges=(CutEdge("demo-0", "demo-2"),)
    )
    write_record(directory, msgspec.structs.replace(record, faults=(cut,)))
    (fault,) = of_type(build_replay(directory).changes, Fault)
    assert fault.edges == (Edge("demo-0", "demo-2", "cut"),)
    assert fault.makes is None


def test_a_violation_is_an_alarm_and_checkpoints_are_log_positions(directory: Path) -> None:
    changes = build_replay(directory).changes
    marks: list[Mark] = of_type(changes, Mark)
    assert [mark.member for mark in marks if mark.weight == "alarm"] == ["demo-2"]
    assert "Applied" not in {mark.event for mark in marks}
    (tick,) = of_type(changes, Tick)
    assert tick.logs["RaftCluster/lab/demo"]["demo-0"].applied == 7


def test_phases_follow_each_other_and_only_the_last_is_open(directory: Path) -> None:
    runs: list[Run] = of_type(build_replay(directory).changes, Run)
    assert [run.phase for run in runs] == ["Deploy", "Fault"]
    assert [[span.ended_ms is None for span in run.phases] for run in runs] == [[True], [False, True]]
    assert runs[0].expects == ("failover at most 1500ms",)


def event(process: int, type_: Any, milliseconds: float, f: str = "write", value: Any = None) -> Event:
    return Event(process, type_, f, "k", value, int(milliseconds * 1e6), member="pod")


def test_a_cas_that_finds_another_value_is_not_drawn_as_a_failure(tmp_path: Path) -> None:
    answer = msgspec.structs.replace(event(1, "fail", 10, "cas"), error=CAS_MISMATCH)
    write_events(tmp_path / HISTORY_FILE, [event(1, "invoke", 0, "cas"), answer])
    (tick,) = compute_ticks(tmp_path / HISTORY_FILE, TickBuilder(1000, "load", None))
    assert (tick.loads["load"].ok, tick.loads["load"].fail) == (1, 0)


def test_operations_count_in_the_tick_in_which_they_were_answered(tmp_path: Path) -> None:
    path = tmp_path / HISTORY_FILE
    write_events(
        path,
        [
            event(1, "invoke", 0), event(2, "invoke", 1), event(1, "ok", 10), event(1, "invoke", 20),
            event(2, "info", 240), event(1, "fail", 510),
        ],
    )  # fmt: skip
    found = [
        tick.loads["load"]
        for tick in compute_ticks(path, TickBuilder(1000, "load", None))
        if isinstance(tick, Tick)
    ]
    assert [(load_slice.ok, load_slice.fail, load_slice.info) for load_slice in found] == [
        (1, 0, 1),
        (0, 0, 0),
        (0, 1, 0),
    ]
    assert (found[0].p50_ms, found[1].p50_ms) == (10, None)


def test_whoever_acquired_a_lock_holds_it_until_it_is_released(tmp_path: Path) -> None:
    path = tmp_path / HISTORY_FILE
    write_events(
        path,
        [
            event(1, "invoke", 0, "acquire"), event(1, "ok", 10, "acquire", ["p/1-7", 33]),
            event(1, "invoke", 300, "release", ["p/1-7", 33]), event(1, "ok", 601, "release", ["p/1-7", 33]),
            event(1, "invoke", 700, "acquire"),
        ],
    )  # fmt: skip
    found = [
        change
        for change in compute_ticks(path, TickBuilder(1000, "load", "locks"))
        if isinstance(change, Holds)
    ]
    assert found == [Holds(1010, "locks", (Hold("k", "pod", 1, 33, acquired_ms=1010),)), Holds(1300, "locks")]


def test_members_that_tell_nothing_were_there_when_the_load_began(directory: Path) -> None:
    lines = (directory / EVENTS_FILE).read_bytes().splitlines()
    silent = [line for line in lines if b"demo-2" not in line]
    warm = RunEvent(99, at(2), "scenario", "PhaseChanged", "phase WarmUp", subject="WarmUp")
    (directory / EVENTS_FILE).write_bytes(b"\n".join([*silent, msgspec.json.encode(warm)]) + b"\n")
    since = [
        system.at_ms - BEGAN_MS
        for system in of_type(build_replay(directory).changes, System)
        if system.members[2].reachable
    ]
    assert since[0] == 2000


def test_the_load_of_a_store_in_shards_is_drawn_when_its_nodes_measured_it() -> None:
    def replay(sample: LoadSample) -> list[Spread]:
        load_seen = member(1, 5, "n-0", "LoadSeen", facts=sample.as_json(), weight="checkpoint")
        return list(SYSTEMS["ShardedStore"].display.replay_views("id", [load_seen]))

    sample = LoadSample({"n-0": 30.0, "n-1": 0.0}, {"shard 1": 30.0}, {"shard 1": "n-0"})
    spread = replay(sample)[0]
    assert [(node.name, node.per_second, node.leads) for node in spread.nodes] == [
        ("n-0", 30, 1), ("n-1", 0, 0),
    ]  # fmt: skip
    assert [(shard.name, shard.leader) for shard in spread.shards] == [("shard 1", "n-0")]
    assert (spread.nodes[0].capacity, spread.mitigator) == (None, None), "as earlier releases recorded it"

    intervals = (LoadInterval("n-0", 0.5, 40.0, 12.0, {}, age_s=0.5), LoadInterval("n-0", 0.5, 9.0, 0.0, {}))
    sample = msgspec.structs.replace(
        sample, capacities={"n-0": 40.0}, hot_keys={"star": 0.8}, mitigator="act", intervals=intervals
    )
    hot, cool, unknown = replay(sample)
    assert (hot.at_ms, cool.at_ms, unknown.at_ms) == (spread.at_ms, spread.at_ms + 500, spread.at_ms + 1000)
    assert [(node.per_second, node.refused_per_second, node.capacity) for node in hot.nodes + cool.nodes] == [
        (40, 12, 40), (9, 0, 40),
    ]  # fmt: skip
    assert ([(key.key, key.share) for key in hot.hot_keys], hot.mitigator) == ([("star", 0.8)], "act")
    assert not unknown.nodes


def test_a_directory_without_a_run_is_refused(tmp_path: Path) -> None:
    with pytest.raises(RecordError, match="directory of a run"):
        build_replay(tmp_path)


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda path: path.stem)
def test_the_examples_are_what_the_documents_say(example: Path) -> None:
    text = example.read_bytes()
    again = msgspec.json.encode(msgspec.json.decode(text, type=Replay))
    assert msgspec.json.decode(again) == msgspec.json.decode(text)


def test_the_term_of_a_shard_is_not_that_of_its_node(directory: Path) -> None:
    write_record(directory, msgspec.structs.replace(read_record(directory), kinds={"demo": "ShardedStore"}))
    before = of_type(build_replay(directory).changes, System)
    with (directory / EVENTS_FILE).open("ab") as file:
        file.write(msgspec.json.encode(member(99, 3, "demo-2", "ShardLed", term=77, detail="1")) + b"\n")
    assert of_type(build_replay(directory).changes, System) == before


def test_a_pause_before_a_write_begins_when_it_reaches_its_member(directory: Path) -> None:
    record = read_record(directory)
    fault = msgspec.structs.replace(
        record.faults[0], when="beforeWrite", began_at=at(3), onsets={"demo-0": at(3)}
    )
    write_record(directory, msgspec.structs.replace(record, faults=(fault,)))
    replayed = of_type(build_replay(directory).changes, Fault)[0]
    assert replayed.began_ms == BEGAN_MS + 3000
    assert [(onset.member, onset.began_ms) for onset in replayed.onsets or ()] == [
        ("demo-0", replayed.began_ms)
    ]
    assert replayed.timing == "just before a write"


@pytest.mark.parametrize(("pods", "members"), [(("demo-1",), ("demo-1",)), (None, ("demo-0",))])
def test_a_fault_is_drawn_on_its_pods_or_else_on_those_that_an_earlier_release_wrote_of(
    directory: Path, pods: tuple[str, ...] | None, members: tuple[str, ...]
) -> None:
    record = read_record(directory)
    fault = msgspec.structs.replace(record.faults[0], cut_off=(), does="pauses demo-0", pods=pods)
    write_record(directory, msgspec.structs.replace(record, faults=(fault,), format=0))
    assert of_type(build_replay(directory).changes, Fault)[0].members == members


@pytest.mark.parametrize(("length_s", "is_reported"), [(20, False), (90, True)])
def test_only_a_long_replay_reports_progress(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, length_s: int, is_reported: bool
) -> None:
    messages: list[str] = []
    monkeypatch.setattr("faultlab_operator.replay.operations.report_progress", messages.append)
    events = []
    for second in range(length_s):
        events.append(Event(0, "invoke", "read", "k", None, second * 10**9))
        events.append(Event(0, "ok", "read", "k", None, second * 10**9 + 1000))
    write_events(tmp_path / HISTORY_FILE, events)
    assert list(compute_ticks(tmp_path / HISTORY_FILE, TickBuilder(BEGAN_MS, "load", None)))
    assert bool(messages) == is_reported
