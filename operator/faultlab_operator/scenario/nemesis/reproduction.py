"""Turns a failed nemesis run into a scenario whose timeline has all the faults that ran. Pure."""

import math
from collections.abc import Sequence
from typing import Any, Final

from faultlab.contract.run import FaultRecord, VerdictDocument
from faultlab_operator.common.times import parse_time
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.manifest import build_spec, format_scenario
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.scenario.nemesis.replay_targets import ReplayTargets
from faultlab_operator.scenario.resource import MAX_FAULTS

TIMEOUT_MARGIN_S: Final = 180
"""The time that a replay's `timeout` leaves for start-up and settling."""
MAX_TIMEOUT_S: Final = 24 * 3600

_WITH_TIMELINE: Final = """\
# The timeline has every fault of the failed run, at the time at which it began. This file has not been run.
# `faultlab find replay.yaml` runs it, and shrinks the timeline if it fails.
"""
_WITH_NEMESIS: Final = """\
# The faults of the failed run need {entries} entries, and a timeline has room for {limit}. So this file keeps
# the nemesis and its seed, which draw the same faults on the same members. It has not been run.
"""


def build_reproduction(run: RecordedRun, verdict: VerdictDocument) -> str | None:
    """Returns a Scenario as YAML, with the faults that ran in place of the nemesis.

    Keeps the nemesis if they do not fit into a timeline. Returns None unless a nemesis run failed.
    """
    record = run.record
    if verdict.verdict != "Fail" or not record.spec.get("nemesis"):
        return None
    failed = [check for check in verdict.checks if check.result == "fail"]
    check = next((candidate for candidate in failed if candidate.evidence), failed[0])
    spec = {
        **build_spec(record),
        "title": f"The faults under which {record.scenario} failed",
        "description": f"{check.name}: {check.message}"[:4096],
    }
    timeline = _build_timeline(record, has_one_leader=verdict.leader_title == "leader")
    further_rounds = sum(entry.rounds - 1 for entry in record.scenario_spec.timeline)
    if len(timeline) + further_rounds > MAX_FAULTS:
        header = _WITH_NEMESIS.format(entries=len(timeline) + further_rounds, limit=MAX_FAULTS)
    else:
        header = _WITH_TIMELINE
        del spec["nemesis"]
        spec |= {"timeline": timeline, "timeout": _choose_timeout(spec.get("timeout") or "3m", timeline)}
    return header + format_scenario(f"{record.scenario[:38].rstrip('-.')}-replay", spec)


def _build_timeline(record: RunRecord, *, has_one_leader: bool) -> list[dict[str, Any]]:
    """Returns the run's own timeline, followed by entries for the faults that the nemesis injected.

    The own entries keep their indexes and targets, because `expect` and `hitBy` may refer to them.
    """
    injected = [fault for fault in record.faults if fault.injected_at and fault.spec]
    by_number = {fault.name.rpartition("-")[2]: fault for fault in injected}
    targets = ReplayTargets(injected, has_one_leader=has_one_leader)
    timeline: list[dict[str, Any]] = []
    for index, written in enumerate(record.spec.get("timeline") or ()):
        entry = dict(written)
        if (fault := by_number.get(str(index + 1))) is not None:
            entry.pop("extendUpTo", None)
            spec = {**entry["fault"]["spec"], "duration": fault.spec["duration"]}
            entry |= {"at": _format_start(record, fault), "fault": {"kind": fault.kind, "spec": spec}}
            if not spec.get("repeat"):
                targets.remember_entry(index, fault)
        timeline.append(entry)
    for fault in record.drawn_faults:
        if by_number.get(number := fault.name.rpartition("-")[2]) is not fault:
            continue
        if number.isdigit() and int(number) <= len(record.scenario_spec.timeline):
            continue  # An entry of the run's own timeline.
        for spec in targets.rewrite_fault(len(timeline), fault):
            spec.pop("selector", None)  # The default is the system under load.
            timeline.append(
                {
                    "at": _format_start(record, fault),
                    "drawn": True,
                    "fault": {"kind": fault.kind, "spec": spec},
                }
            )
    return timeline


def _format_start(record: RunRecord, fault: FaultRecord) -> str:
    """Returns the time from the end of the warm-up to the fault's injection, as a timeline's `at`."""
    origin = next(phase.started_at for phase in record.phases if phase.name == "Fault")
    began_at = fault.opened_at or fault.injected_at
    assert began_at is not None
    return f"{max((parse_time(began_at) - parse_time(origin)).total_seconds(), 0):.1f}s"


def _choose_timeout(written: str, timeline: Sequence[dict[str, Any]]) -> str:
    """Returns the run's timeout, or a longer one if the timeline needs it.

    Each fault that is proven late delays all later ones, so a replay takes longer than the run did.
    """
    ends_s = [
        Duration(entry["at"]).seconds + Duration(entry["fault"]["spec"]["duration"]).seconds
        for entry in timeline
    ]
    needed_s = min(math.ceil(1.5 * max(ends_s, default=0)) + TIMEOUT_MARGIN_S, MAX_TIMEOUT_S)
    return written if Duration(written).seconds >= needed_s else f"{needed_s}s"
