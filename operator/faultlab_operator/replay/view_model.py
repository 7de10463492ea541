"""Builds the documents of members, faults and expectations for both live views and replays. Pure."""

from collections.abc import Iterable, Mapping, Sequence
from types import MappingProxyType
from typing import Any, Literal

import msgspec
from pydantic import ValidationError

from faultlab.contract.facts.common import Machine
from faultlab.contract.run import CutEdge, FaultRecord, MemberView, VerdictDocument, find_leader
from faultlab.contract.web_ui import (
    REPLICA_FIELDS,
    BandGap,
    Bundle,
    CheckResult,
    Edge,
    Member,
    Run,
    System,
    Tile,
)
from faultlab.contract.web_ui.drawing import Drawing
from faultlab.masking.manifests import omit_user_code
from faultlab_operator.common.edges import MAX_LISTED, group_sources_by_target
from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.common.presentation import describe_settings, get_check_state
from faultlab_operator.common.times import parse_unix_ms
from faultlab_operator.core import Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.resource import FaultResource, FaultStatus
from faultlab_operator.judge.check_registry import EXPECTED_ANOMALY, find_check_for_anomaly, get_declaration
from faultlab_operator.judge.expectations import format_record_name
from faultlab_operator.judge.figures.bounds import describe_bounds
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import KEY_VALUE_PROTOCOLS, Place


def format_id(key: Key) -> str:
    """Returns the id by which the web UI knows an object: `KIND/NAMESPACE/NAME`."""
    return "/".join(key)


def build_system_document(
    key: Key,
    at_ms: int,
    views: Mapping[str, MemberView],
    placements: Mapping[str, Place],
    *,
    ready: bool,
    message: str = "",
    keys: bool = False,
    drawing: Drawing | None = None,
    workloads: Mapping[str, str] = MappingProxyType({}),
    machines: Mapping[str, Machine] = MappingProxyType({}),
    created_ms: int | None = None,
) -> System:
    """Returns a system's document with its members, leader and highest term.

    `message` is kept only if the system is not ready.
    """
    absent = {name for name, machine in machines.items() if name in machine.absent}
    views = {
        name: msgspec.structs.replace(view, reachable=False) if name in absent else view
        for name, view in views.items()
    }
    terms = [view.status.term for view in views.values() if view.status is not None and view.status.term]
    return System(
        at_ms=at_ms,
        id=format_id(key),
        kind=key.kind,
        namespace=key.namespace,
        name=key.name,
        ready=ready,
        leader=find_leader(views),
        term=max(terms, default=None),
        members=tuple(
            _add_machine(
                _build_member_document(view, placements.get(name), workloads.get(name)), machines.get(name)
            )
            for name, view in views.items()
        ),
        message="" if ready else message,
        keys=keys,
        drawing=drawing,
        created_ms=created_ms,
    )


def _build_member_document(view: MemberView, placement: Place | None, workload: str | None) -> Member:
    """Returns a member's document with its placement, and with its reported status if there is one."""
    status = view.status
    role, component = (None, None) if placement is None else (placement.role, placement.part)
    if status is None:
        return Member(view.name, view.reachable, place=role, part=component, workload=workload)
    return Member(
        view.name,
        view.reachable,
        status.ready,
        status.role,
        status.term,
        status.leader,
        role,
        component,
        status.version or None,
        workload,
    )


def _add_machine(member: Member, machine: Machine | None) -> Member:
    if machine is None:
        return member
    return msgspec.structs.replace(member, node=machine.node, zone=machine.zone, node_loss=machine.loss)


def get_placements(manifest: Mapping[str, Any]) -> Mapping[str, Place]:
    """Returns each member's role and component in its system; empty if the manifest is invalid."""
    try:
        return SYSTEMS[manifest["kind"]].topology.places(manifest)
    except ValidationError, KeyError:
        return {}


def get_workload_names(manifest: Mapping[str, Any]) -> dict[str, str]:
    """Returns the name of each member's workload; empty for the lab's own systems."""
    workloads = SYSTEMS[manifest["kind"]].topology.workloads(manifest)
    return {member: workload.name for member, workload in workloads.items()}


def get_drawing(manifest: Mapping[str, Any]) -> Drawing | None:
    """Returns how the web UI draws a system, with the settings that its diagram may read.

    Returns None if the system's kind is unknown or has no drawing.
    """
    system = SYSTEMS.get(manifest["kind"])
    if system is None or (drawing := system.display.drawing) is None:
        return None
    if drawing.picture is None:
        return drawing
    try:
        resource = system.resource.parse(manifest)
        settings = resource.model_dump(mode="json", by_alias=True, exclude_none=True)["spec"]
    except ValidationError:
        settings = manifest.get("spec")
    # Whoever reaches the page gets these settings, even without the lab's token.
    return msgspec.structs.replace(drawing, settings=omit_user_code(settings))


def get_key_value_protocol(manifest: Mapping[str, Any]) -> str | None:
    """Returns a key-value system's client protocol; None for other systems, or if no member serves yet."""
    system = SYSTEMS[manifest["kind"]]
    try:
        parsed = system.resource.parse(manifest)
    except ValidationError:
        return None
    speaks = system.clients.speaks(parsed)
    return speaks if speaks in KEY_VALUE_PROTOCOLS and system.clients.endpoints(parsed) else None


def parse_fault(manifest: Mapping[str, Any]) -> FaultResource | None:
    """Parses a fault's manifest into its resource class; None if it is invalid or its kind is unknown."""
    try:
        fault: FaultResource = FAULTS[manifest["kind"]].resource.parse(manifest)
    except ValidationError, KeyError:
        return None
    return fault


def build_edge_documents(cut: Sequence[CutEdge], degraded: Sequence[CutEdge]) -> tuple[Edge, ...]:
    """Returns a document for each edge; empty if there are so many that `build_bundle_documents` applies."""
    if len(cut) + len(degraded) > MAX_LISTED:
        return ()
    return (
        *(Edge(edge.source, edge.target, "cut") for edge in cut),
        *(Edge(edge.source, edge.target, "slow") for edge in degraded),
    )


def build_bundle_documents(cut: Sequence[CutEdge], degraded: Sequence[CutEdge]) -> tuple[Bundle, ...]:
    """Returns the edges grouped into bundles; empty if they are few enough for `build_edge_documents`."""
    if len(cut) + len(degraded) <= MAX_LISTED:
        return ()
    return (*_group_into_bundles(cut, "cut"), *_group_into_bundles(degraded, "slow"))


def _group_into_bundles(edges: Sequence[CutEdge], state: Literal["cut", "slow"]) -> list[Bundle]:
    """Groups the links so that all targets with the same set of sources form one bundle."""
    targets: dict[frozenset[str], list[str]] = {}
    for target, sources in group_sources_by_target(edges).items():
        targets.setdefault(sources, []).append(target)
    return [Bundle(tuple(sorted(sources)), tuple(sorted(group)), state) for sources, group in targets.items()]


def build_gap_documents(fault: FaultStatus | FaultRecord) -> tuple[BandGap, ...]:
    """Returns the periods in which the fault was lifted or had lapsed."""
    documents: list[BandGap] = []
    for gaps, lapsed in ((fault.gaps, False), (fault.lapses, True)):
        documents += [
            BandGap(parse_unix_ms(gap.started_at) or 0, parse_unix_ms(gap.ended_at), lapsed) for gap in gaps
        ]
    return tuple(documents)


def get_fault_effect(fault: FaultResource) -> str | None:
    """Returns the fault's effect on a member, from `FaultKind.makes`."""
    effect: str | None = FAULTS[fault.kind_name].makes(fault)
    return effect


def add_verdict(run: Run, verdict: VerdictDocument) -> Run:
    """Returns a run's document with the verdict's summary, figures, checks and story added."""
    summary = verdict.lesson
    tiles = tuple(
        Tile(figure.label, format_quantity(figure.value, figure.unit), figure.harm and figure.value > 0)
        for figure in summary.figures
    )
    checks = tuple(
        CheckResult(check.name, check.result, check.message, shown=get_check_state(check) == "shown")
        for check in verdict.checks
    )
    return msgspec.structs.replace(
        run,
        checks=checks,
        lesson=summary,
        tiles=tiles,
        story=verdict.story,
        headline=verdict.headline,
        run_with=describe_settings(summary),
    )


def describe_expectations(expect: Sequence[ExpectEntry], checks: Iterable[str]) -> dict[str, str]:
    """Maps expectations and checks to their descriptions, for `Run.describe_expectations`."""
    descriptions: dict[str, str] = {}
    for entry in expect:
        meaning = EXPECTED_ANOMALY if entry.anomaly else get_declaration(entry.check or "").question
        descriptions[format_expectation(entry)] = descriptions[format_record_name(entry)] = meaning
    # The rest are invariants that nobody asked for, which are shown by their declared names.
    return {name: get_declaration(name).question for name in checks} | descriptions


def describe_intended_anomalies(expect: Sequence[ExpectEntry]) -> dict[str, str]:
    """Describes the anomalies that a scenario is meant to show, by expectation, for
    `Run.describe_intended_anomalies`.
    """
    descriptions: dict[str, str] = {}
    for entry in expect:
        if entry.anomaly:
            clause = get_declaration(find_check_for_anomaly(entry.anomaly)).violated
            scope = [entry.part, entry.during]
            description = f"{clause} ({', '.join(filter(None, scope))})" if any(scope) else clause
            descriptions[format_expectation(entry)] = descriptions[format_record_name(entry)] = description
    return descriptions


def format_expectation(entry: ExpectEntry) -> str:
    """Formats one entry of a scenario's `expect` as a line of text."""
    subject = entry.check or f"anomaly {entry.anomaly}"
    target = f" of {entry.of}" if entry.of else ""
    during = f" during {entry.during}" if entry.during else ""
    relative = f" times that during {entry.relative_to}" if entry.relative_to else ""
    return f"{subject}{target}{during} {describe_bounds(entry)}{relative}".rstrip()


def pick_replica_fields(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Picks the fields of `LogEnds` from a hosted protocol's own status."""
    picked: dict[str, Any] = {
        name: fields[name] for name in REPLICA_FIELDS if isinstance(fields.get(name), int)
    }
    if isinstance(fields.get("picture"), dict):
        picked["picture"] = fields["picture"]
    return picked
