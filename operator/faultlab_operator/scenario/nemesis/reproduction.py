"""Turns a failed nemesis run into a scenario with only the faults that were active at the violation."""

from collections.abc import Iterator, Sequence
from typing import Any, Final

import yaml

from faultlab.contract.run import CheckRecord, FaultRecord, VerdictDocument
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window, iter_write_gaps
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.measures import MEASURES
from faultlab_operator.judge.windows import FaultWindow, find_fault_windows
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.resources.duration import Duration

LEAD_IN_MS: Final = 5000
MAX_FAULTS: Final = 8
"""Each may become two of a timeline's 16 entries."""


def build_reproduction(run: RecordedRun, verdict: VerdictDocument) -> str | None:
    """Returns a Scenario as YAML, with only the faults around the violation in place of the nemesis.

    Returns None unless the run had a nemesis and failed.
    """
    record = run.record
    failed = [check for check in verdict.checks if check.result == "fail"]
    if verdict.verdict != "Fail" or not record.spec.get("nemesis"):
        return None
    check = next((candidate for candidate in failed if candidate.evidence), failed[0])
    faults = {fault.name: fault for fault in record.faults if fault.spec}
    windows = [fault for fault in find_fault_windows(record) if fault.name in faults]
    suspects = _find_suspects(windows, check, run)[-MAX_FAULTS:]
    start_ms = LEAD_IN_MS + max(
        (Duration(change["at"]).ms for change in record.spec.get("changes") or ()), default=0
    )
    timeline: list[dict[str, Any]] = []
    for suspect in suspects:
        fault = faults[suspect.name]
        at_ms = start_ms + (suspect.window.start_ns - suspects[0].window.start_ns) / NS_PER_MS
        timeline += [
            {"at": f"{at_ms / 1000:.1f}s", "fault": {"kind": fault.kind, "spec": spec}}
            for spec in (_target_by_role(fault) if verdict.leader_title == "leader" else [fault.spec])
        ]
    spec = {name: value for name, value in record.spec.items() if name != "nemesis"}
    systems = spec.get("systems") or []
    spec |= {
        "title": f"The faults under which {record.scenario} failed",
        "description": f"{check.name}: {check.message}"[:4096],
        "systems": systems[: len(systems) - len(record.existing)],  # The record lists existing ones last.
        "timeline": timeline,
        "seed": record.seed,
    }
    metadata = {"name": f"{record.scenario[:38].rstrip('-.')}-replay"}
    manifest = {"apiVersion": API_VERSION, "kind": "Scenario", "metadata": metadata, "spec": spec}
    return yaml.dump(manifest, Dumper=_WithoutAnchors, sort_keys=False, allow_unicode=True, width=100)


class _WithoutAnchors(yaml.SafeDumper):
    def ignore_aliases(self, _data: Any) -> bool:
        """Makes the dumper write repeated values in full, without YAML anchors."""
        return True


def _find_suspects(windows: list[FaultWindow], check: CheckRecord, run: RecordedRun) -> list[FaultWindow]:
    """Returns the faults that overlap the violation, or else its neighbours. All if it has no time."""
    evidence = check.evidence or {}
    # These list many violations, and the first will do. Other evidence is one violation as a whole.
    first = (evidence.get("stale") or evidence.get("gone") or ())[:1]
    times_ns = list(_iter_times(first or evidence))
    if times_ns:
        violation = Window(min(times_ns), max(times_ns))
    elif check.check in MEASURES and (
        longest := max(iter_write_gaps(run.operations), key=lambda gap: gap.length_ns, default=None)
    ):
        violation = longest
    else:
        return windows
    begun = [fault for fault in windows if fault.window.start_ns <= violation.end_ns]
    active = [fault for fault in begun if fault.window.end_ns >= violation.start_ns]
    # A write can also be lost by the fault that follows it.
    return active or begun[-1:] + (windows[len(begun) :][:1] if "gone" in evidence else [])


def _iter_times(evidence: Any) -> Iterator[int]:
    """Yields the times of the operations and events in a check's evidence."""
    if isinstance(evidence, dict):
        yield from (
            evidence[key] for key in ("startNs", "endNs", "timeNs") if isinstance(evidence.get(key), int)
        )
        evidence = list(evidence.values())
    if isinstance(evidence, list | tuple):
        for child in evidence:
            yield from _iter_times(child)


def _target_by_role(fault: FaultRecord) -> list[dict[str, Any]]:
    """Returns specs for the fault that name its targets by role, because another member will lead next time.

    Leader and followers may each get a spec. The spec is unchanged if the roles cannot be derived.
    """
    sides = list(_find_named_sides(fault.spec))
    if fault.leader is None or len(sides) != 1 or "mode" in sides[0] or "mode" in fault.spec:
        return [fault.spec]
    names: Sequence[str] = sides[0]["members"]
    count = len(names) - (fault.leader in names)
    roles = [{"role": "followers", "mode": "fixed", "value": str(count)}] if count else []
    if fault.leader in names:
        # A system has one partition at a time; its size brings the followers along.
        roles = [*([] if fault.cut_edges else roles), {"role": "leader"}]
    return [_replace_node(fault.spec, sides[0], role) for role in roles]


def _find_named_sides(node: Any) -> Iterator[dict[str, Any]]:
    """Yields each object in a fault's spec that lists `members` by name."""
    if isinstance(node, dict) and "members" in node:
        yield node
    elif isinstance(node, dict | list):
        for child in node.values() if isinstance(node, dict) else node:
            yield from _find_named_sides(child)


def _replace_node(node: Any, old: Any, new: Any) -> Any:
    """Returns a copy of nested dicts and lists with `new` in place of `old`, compared by identity."""
    if node is old:
        return new
    if isinstance(node, dict):
        return {key: _replace_node(value, old, new) for key, value in node.items()}
    return [_replace_node(child, old, new) for child in node] if isinstance(node, list) else node
