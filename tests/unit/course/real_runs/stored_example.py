"""Writes the directory of a small run of `postgres-async-failover`, as the lab leaves it."""

from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.run import (
    CheckRecord,
    CutEdge,
    FaultRecord,
    OperationCounts,
    RunEvent,
    VerdictDocument,
)
from faultlab.contract.run_files import VERDICT_FILE
from faultlab.contract.summary import Figure, Summary
from faultlab.history.events import Event, write_events
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_course import catalogue
from faultlab_course.real_runs.scenarios import build_lesson_manifest
from faultlab_operator.overrides import fill_defaults
from faultlab_operator.runs.record import EVENTS_FILE, HISTORY_FILE, RunRecord, write_record

LESSON = "async-failover"
OLD, NEW, THIRD = "demo-db-0", "demo-db-1", "demo-db-2"
WRITES = {2.5: OLD, 3.5: OLD, 4.2: OLD, 5.0: OLD, 10.5: NEW, 12.0: NEW}
"""Who acknowledges one, by the second. The cut lasts from 4 to 14, and the old leader dies at 6."""
LOST = (4.2, 5.0)


def at(second: float) -> str:
    """Returns the wall time `second` seconds after the load began."""
    return f"2026-06-01T00:00:{10 + second:09.6f}Z"


def write_run(directory: Path, **verdict: Any) -> Path:
    """Writes a run with the lesson's default settings. `verdict` replaces fields of a Pass."""
    directory.mkdir(parents=True, exist_ok=True)
    manifest = build_lesson_manifest(catalogue.load(LESSON).build_live_run(), SCENARIOS.folder)
    name, spec = manifest["metadata"]["name"], fill_defaults(manifest["spec"])
    edges = tuple(CutEdge(*ends) for other in (NEW, THIRD) for ends in ((OLD, other), (other, OLD)))
    faults = (
        FaultRecord(f"{name}-fault-1", "NetworkPartition", at(4), at(4), at(14), at(14), (OLD,), edges),
        FaultRecord(
            f"{name}-fault-2", "ProcessFault", at(6), at(6), at(15), at(15), action="kill", pods=(OLD,),
        ),
    )  # fmt: skip
    record = RunRecord(
        name, "lab", "embedded", 1, at(-5), spec, faults=faults, members={"demo": (OLD, NEW, THIRD)},
        kinds={"demo": "ReplicatedStore"}, load_name="demo", load_started_at=at(0),
    )  # fmt: skip
    write_record(directory, record)
    events = [_event(-4, member, "Started", "starts", role="replica") for member in (OLD, NEW, THIRD)]
    for second, leader in ((-3, OLD), (9, NEW)):
        events.append(_event(second, leader, "LeaderElected", "is the leader", role="leader", leader=leader))
    events.insert(-1, _event(6.1, OLD, "RoleChanged", "steps down", role="replica"))
    (directory / EVENTS_FILE).write_bytes(b"".join(msgspec.json.encode(event) + b"\n" for event in events))
    write_events(directory / HISTORY_FILE, _history())
    figures = (Figure("writesLost", "Writes lost", len(LOST)), Figure("splitBrain", "Two leaders", 0, "ms"))
    passed = VerdictDocument(
        verdict="Pass", reasons=(), scenario=name, namespace="lab", world="embedded", seed=1,
        operations=OperationCounts(7, 1, 0), failover_ms=None, unavailability_ms=None, leader_before=OLD,
        leader_after=NEW, terms=(), faults=faults, started_at=at(-5), ended_at=at(20), versions={},
        checks=(CheckRecord("kept", "pass", 7, 0, figures=figures),), lesson=Summary(name, "held", ""),
        programs={"demo": "postgres 18.6"},
    )  # fmt: skip
    (directory / VERDICT_FILE).write_bytes(msgspec.json.encode(msgspec.structs.replace(passed, **verdict)))
    return directory


def _event(second: float, member: str, kind: str, does: str, **fields: Any) -> RunEvent:
    time_ns = round(second * 1e9)
    return RunEvent(
        1, at(second), "member", kind, f"{member} {does}", time_ns, member, weight="news", **fields
    )


def _history() -> list[Event]:
    kept = "".join(f"{second}," for second in WRITES if second not in LOST)
    calls = [(second, member, "append", f"{second},", "ok") for second, member in WRITES.items()]
    calls += [(7.0, OLD, "append", "7.0,", "fail"), (16.0, NEW, "read", kept, "ok")]
    events = []
    for second, member, f, value, outcome in sorted(calls):
        time_ns = round(second * 1e9)
        events.append(Event(0, "invoke", f, "k", None if f == "read" else value, time_ns, member=member))
        events.append(Event(0, outcome, f, "k", value, time_ns + 10**6, member=member))  # type: ignore[arg-type]
    return events
