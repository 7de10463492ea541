"""Events carry facts from a member to the judge, and those of earlier releases get theirs from their text."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.facts import Facts, byzantine, common, facts_of, locks, sharding, stores, with_facts
from faultlab.contract.run import RunEvent
from faultlab.runtime.clock import SystemClock
from faultlab.runtime.hosted.event_recorder import EventRecorder
from faultlab.runtime.hosted.protocol import Event
from faultlab_operator.runs.reading import read_run_events
from faultlab_operator.runs.record import EVENTS_FILE, RunRecord, write_record
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.runs.upgrade.events import add_facts

NOW = "2026-01-01T00:00:00.000000Z"
LATE = locks.LateWrite("redis", "a/0-1", "b/0-2", accepted=False)


def event(kind: str, message: str = "x", **fields: Any) -> RunEvent:
    return RunEvent(1, NOW, "member", kind, message, subject="m-1", **fields)


def test_facts_that_a_protocol_emits_are_read_from_the_stored_run(tmp_path: Path) -> None:
    decision = byzantine.Decision("'a'", ("m-0", "m-1"))
    watch = EventRecorder("m-1", "member", SystemClock(), "first")
    watch.record(Event(type="Decided", message="x", facts=decision))
    recorder = Recorder(tmp_path)
    for emitted in watch.events:
        recorder.add_member_event(emitted)
    recorder.close()
    assert [facts for _, facts in with_facts(read_run_events(tmp_path), byzantine.Decision)] == [decision]


def test_events_that_differ_only_in_their_facts_are_both_recorded(tmp_path: Path) -> None:
    recorder = Recorder(tmp_path)
    for suspect in ("m-2", "m-3", "m-2"):
        recorder.add("member", "Suspects", "x", NOW, facts=byzantine.Suspicion(suspect).as_json())
    recorder.close()
    assert len(read_run_events(tmp_path)) == 2


def test_facts_are_read_only_from_their_own_type_of_event_and_in_their_own_shape() -> None:
    assert facts_of(event("Accepted", facts={"value": "a"}), byzantine.Decision) is None
    assert facts_of(event("Decided", facts={"value": 7}), byzantine.Decision) is None
    later_release = event("Decided", facts={"value": "a", "sequence": 2})
    assert facts_of(later_release, byzantine.Decision) == byzantine.Decision("a")


@pytest.mark.parametrize(
    ("kind", "detail", "message", "expected"),
    [
        (
            "Decided",
            "'a'",
            "m-1 decides 'a' on the commits of m-0, m-1",
            byzantine.Decision("'a'", ("m-0", "m-1")),
        ),
        (
            "LieProven",
            "m-0 equivocate",
            "m-1 proves that m-0 lies (equivocate): it signed PREPARE(view 0, 'a and b', by m-0) and "
            "PREPARE(view 0, 'c', by m-0)",
            byzantine.ProvenLie("m-0", "equivocate", ("PREPARE(view 0, 'a and b')", "PREPARE(view 0, 'c')")),
        ),
        ("Overlap", "redis b/0-2 a/0-1", "", locks.TwoHolders("redis", entered="b/0-2", inside="a/0-1")),
        ("StaleWrite", "redis a/0-1 b/0-2 refused", "", LATE),
        (
            "Evidence",
            '{"about":"redis a/0-1 b/0-2 refused","leaseLeftMs":-5}',
            "",
            locks.GuardEvidence(late_write=LATE, lease_left_ms=-5),
        ),
        ("ShardLed", "group 7", "", sharding.GroupLed(7)),
        (
            "Took",
            '{"move":0,"group":7,"shard":7,"places":[["26",null]]}',
            "",
            sharding.Handover(0, 7, 7, (("26", None),)),
        ),
        ("ValueChosen", '{"a":1}', "", common.ChosenValue('{"a":1}')),
        ("StatusSampled", '{"applied": 8}', "", common.StatusSample({"applied": 8})),
        ("Fenced", "db-0, db-1", "", stores.Fencing(("db-0", "db-1"))),
        (
            "Conflicts",
            '[["k","list",9,"s-2",0]]',
            "",
            stores.Conflicts((stores.ConflictingWrite("k", "list", 9, "s-2", 0),)),
        ),
    ],
)
def test_a_stored_event_of_an_earlier_release_gets_its_facts(
    tmp_path: Path, kind: str, detail: str, message: str, expected: Facts
) -> None:
    (tmp_path / EVENTS_FILE).write_bytes(msgspec.json.encode(event(kind, message, detail=detail)) + b"\n")
    (read,) = read_run_events(tmp_path)
    assert facts_of(read, type(expected)) == expected
    assert read.detail == detail


@pytest.mark.parametrize(("kind", "detail"), [("Overlap", "two words"), ("Evidence", "{"), ("Own", "{a}")])
def test_text_of_another_form_gives_no_facts_and_no_error(kind: str, detail: str) -> None:
    assert add_facts(event(kind, detail=detail)).facts is None


def test_an_events_own_facts_are_kept() -> None:
    own = event("ShardLed", detail="group 7", facts={"group": 8})
    assert add_facts(own) == own


def test_the_events_of_the_first_release_get_their_weights() -> None:
    weights = {event.type: event.weight for event in read_run_events(Path(__file__).with_name("released"))}
    assert {kind: weight for kind, weight in weights.items() if weight != "news"} == {
        "Applied": "checkpoint",
        "Started": "detail",
        "RoleChanged": "detail",
        "LeaderKnown": "detail",
        "InvariantViolated": "alarm",
    }


def test_an_events_own_weight_is_kept_even_if_it_is_the_default(tmp_path: Path) -> None:
    recorder = Recorder(tmp_path)
    recorder.add("member", "Started", "x", NOW, weight="news")
    recorder.close()
    assert [event.weight for event in read_run_events(tmp_path)] == ["news"]


@pytest.mark.parametrize(("mode", "expected"), [(None, {"m-0": 40, "m-1": 20}), ("off", {})])
def test_load_samples_from_before_capacities_take_them_from_the_spec(
    tmp_path: Path, mode: str | None, expected: dict[str, float]
) -> None:
    capacity = {"operationsPerSecond": 40, "slowNodes": {"m-1": 20}}
    spec = {"systems": [{"kind": "ShardedStore", "metadata": {"name": "m"}, "spec": {"capacity": capacity}}]}
    write_record(tmp_path, RunRecord("s", "lab", "embedded", 1, NOW, spec, members={"m": ("m-0", "m-1")}))
    sample = sharding.LoadSample({"m-0": 1, "m-1": 2}, {}, {}, mitigator=mode)
    (tmp_path / EVENTS_FILE).write_bytes(msgspec.json.encode(event("LoadSeen", facts=sample.as_json())))
    ((_, read),) = with_facts(read_run_events(tmp_path), sharding.LoadSample)
    assert read.capacities == expected
