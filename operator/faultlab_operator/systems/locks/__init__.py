"""LockComparison: several locks side by side, each with clients, and a guard of what they protect."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from faultlab_operator.systems.checks import Check, Invariant, Measure
from faultlab_operator.systems.contract import (
    Checks,
    Clients,
    Display,
    Place,
    System,
    SystemReconciler,
    Topology,
)
from faultlab_operator.systems.locks.checks import (
    PROVES,
    check_exclusion_in_history,
    check_late_writes_in_history,
    check_mutual_exclusion,
    check_stale_writes_refused,
    get_event_lock,
    select_certain_events,
)
from faultlab_operator.systems.locks.clashes import extract_clash, infer_missing_ends
from faultlab_operator.systems.locks.contents import check_contents_agree, check_no_events
from faultlab_operator.systems.locks.members import (
    CLIENTS,
    FIRST_SERVER,
    GUARD,
    HOLDER,
    IMAGES,
    MAJORITY,
    MINORITY,
    SERVER,
    build_placements,
    get_dashboard_name,
    get_guard_name,
    get_locker_names,
)
from faultlab_operator.systems.locks.report_section import build_report_section, measure_losses_noticed_late
from faultlab_operator.systems.locks.resource import LockComparison, LockComparisonSpec
from faultlab_operator.systems.locks.takeover import awaits_next_holder
from faultlab_operator.systems.locks.timeline import build_timeline
from faultlab_operator.systems.locks.view import DRAWING, build_holder_views

if TYPE_CHECKING:
    from faultlab_operator.services import Services


MUTUAL_EXCLUSION: Final = "mutualExclusion"
STALE_WRITES_REFUSED: Final = "staleWritesRefused"


def _create_reconciler(services: Services) -> SystemReconciler:
    """Imports and returns the reconciler of LockComparisons."""
    # Imported late, so that the judge and the command line start without kubernetes and aiohttp.
    from faultlab_operator.systems.locks.reconciler import LockComparisonReconciler

    return LockComparisonReconciler(services)


def _parse_spec(manifest: Mapping[str, Any]) -> LockComparisonSpec:
    return LockComparisonSpec.model_validate(manifest.get("spec") or {})


def _get_placements(manifest: Mapping[str, Any]) -> Mapping[str, Place]:
    """Returns the role and lock of each of the comparison's pods, by pod name."""
    return build_placements(manifest["metadata"]["name"], _parse_spec(manifest).backends)


def _list_history_writers(manifest: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns all client pods, since each writes a history."""
    name = manifest["metadata"]["name"]
    pods: list[str] = []
    for backend in _parse_spec(manifest).backends:
        pods += get_locker_names(name, backend).values()
    return tuple(pods)


async def _fetch_programs(services: Services, manifest: Mapping[str, Any]) -> set[str]:
    """Returns the programs and versions of the lock servers that answer, such as `redis 7.2.11`."""
    from faultlab_operator.systems.locks.servers import fetch_server_programs

    metadata = manifest["metadata"]
    return await fetch_server_programs(
        services, metadata["namespace"], metadata["name"], _parse_spec(manifest).backends
    )


CHECKS: Final = (
    Check(
        name=MUTUAL_EXCLUSION,
        question="No lock had two holders at once.",
        held="no lock had two holders at once",
        violated="a lock had two holders at once",
        anomaly="mutualExclusionViolated",
        by=Invariant(
            check_mutual_exclusion, check_exclusion_in_history, select_certain=select_certain_events
        ),
    ),
    Check(
        name=STALE_WRITES_REFUSED,
        question="Where tokens are compared, no write was accepted after a later holder took the lock.",
        held="former lock holders' writes were refused",
        violated="a former lock holder's write was accepted",
        anomaly="staleWriteAccepted",
        by=Invariant(
            check_stale_writes_refused,
            check_late_writes_in_history,
            idle="nobody wrote after a later holder took the lock, so there was nothing to refuse",
            select_certain=select_certain_events,
        ),
    ),
    Check(
        name="contentsAgree",
        question="In the end, the protected data matches what the clients were told.",
        held="the stored data matches what clients were told",
        violated="the stored data differs from what clients were told",
        by=Invariant(check_no_events, again=check_contents_agree, idle="no client read the final data"),
    ),
    Check(
        name="lossesHeardLate",
        question="Did every client that lost a lock learn of it before somebody else got the lock?",
        details="The bound is the number of losses that were noticed too late.",
        measures="the number of lost locks that a holder noticed only after others got them",
        held="clients that lost a lock found out in time",
        violated="clients that lost a lock found out too late",
        by=Measure(measure_losses_noticed_late, of_load=False, is_timed=True),
    ),
)

SYSTEM: Final = System(
    resource=LockComparison,
    reconciler=_create_reconciler,
    topology=Topology(
        members=lambda manifest: tuple(_get_placements(manifest)),
        roles=(HOLDER, CLIENTS, SERVER, MAJORITY, MINORITY, FIRST_SERVER, GUARD),
        places=_get_placements,
        parts=lambda manifest: tuple(backend.name for backend in _parse_spec(manifest).backends),
        voters=lambda _members, _raw_spec: (),
        images=lambda manifest: {
            IMAGES[backend.type] for backend in _parse_spec(manifest).backends if backend.type in IMAGES
        },
        programs=_fetch_programs,
        awaits_next_holder=awaits_next_holder,
    ),
    clients=Clients(
        endpoints=lambda _: (),
        histories=_list_history_writers,
        witnesses=lambda manifest: (get_guard_name(manifest["metadata"]["name"]),),
        dashboard=get_dashboard_name,
    ),
    checks=Checks(CHECKS, part=get_event_lock),
    display=Display(
        report_section=build_report_section,
        live_views=build_holder_views,
        clash=extract_clash,
        missing_marks=infer_missing_ends,
        lock_timeline=build_timeline,
        proves=PROVES,
        drawing=DRAWING,
    ),
)
