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
from faultlab_operator.systems.locks.account import account, losses_noticed_late
from faultlab_operator.systems.locks.checks import (
    PROVES,
    backend_of,
    held_in_turn,
    late_writes_refused,
    mutual_exclusion,
    stale_writes_refused,
)
from faultlab_operator.systems.locks.clashes import clash_of, missing_ends
from faultlab_operator.systems.locks.contents import contents_agree, nothing_seen
from faultlab_operator.systems.locks.members import (
    CLIENTS,
    GUARD,
    HOLDER,
    IMAGES,
    SERVER,
    dashboard_name,
    locker_names,
    places,
)
from faultlab_operator.systems.locks.resource import LockComparison, LockComparisonSpec
from faultlab_operator.systems.locks.view import DRAWING, holds

if TYPE_CHECKING:
    from faultlab_operator.services import Services


def _reconciler(services: "Services") -> SystemReconciler:
    # Imported late, so that the judge and the command line start without kubernetes and aiohttp.
    from faultlab_operator.systems.locks.reconciler import LockComparisonReconciler

    return LockComparisonReconciler(services)


def _spec(manifest: Mapping[str, Any]) -> LockComparisonSpec:
    return LockComparisonSpec.model_validate(manifest.get("spec") or {})


def _places(manifest: Mapping[str, Any]) -> Mapping[str, Place]:
    return places(manifest["metadata"]["name"], _spec(manifest).backends)


def _histories(manifest: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns all client pods, since each writes a history."""
    name = manifest["metadata"]["name"]
    pods: list[str] = []
    for backend in _spec(manifest).backends:
        pods += locker_names(name, backend).values()
    return tuple(pods)


async def _programs(services: "Services", manifest: Mapping[str, Any]) -> set[str]:
    from faultlab_operator.systems.locks.servers import server_programs

    metadata = manifest["metadata"]
    return await server_programs(services, metadata["namespace"], metadata["name"], _spec(manifest).backends)


CHECKS: Final = (
    Check(
        name="mutualExclusion",
        question="No lock had two holders at once.",
        held="no lock had two holders at once",
        violated="a lock had two holders at once",
        anomaly="mutualExclusionViolated",
        by=Invariant(mutual_exclusion, held_in_turn),
    ),
    Check(
        name="staleWritesRefused",
        question="Where tokens are compared, no write was accepted after a later holder had entered.",
        held="former lock holders' writes were refused",
        violated="a former lock holder's write was accepted",
        anomaly="staleWriteAccepted",
        by=Invariant(
            stale_writes_refused,
            late_writes_refused,
            idle="nobody wrote after a later holder had entered, so there was nothing to refuse",
        ),
    ),
    Check(
        name="contentsAgree",
        question="In the end, the protected data matches what the clients were told.",
        held="the stored data matches what clients were told",
        violated="the stored data differs from what clients were told",
        by=Invariant(nothing_seen, again=contents_agree, idle="no client read the final data"),
    ),
    Check(
        name="lossesHeardLate",
        question="Did every client that lost a lock learn of it before somebody else got the lock?",
        details="The bound is the number of losses that were noticed too late.",
        measures="the number of lost locks that a holder noticed only after others got them",
        held="clients that lost a lock found out in time",
        violated="clients that lost a lock found out too late",
        by=Measure(losses_noticed_late, of_load=False, is_timed=True),
    ),
)

SYSTEM: Final = System(
    resource=LockComparison,
    reconciler=_reconciler,
    topology=Topology(
        members=lambda manifest: tuple(_places(manifest)),
        roles=(HOLDER, CLIENTS, SERVER, GUARD),
        places=_places,
        parts=lambda manifest: tuple(backend.name for backend in _spec(manifest).backends),
        voters=lambda _members, _raw_spec: (),
        images=lambda manifest: {
            IMAGES[backend.type] for backend in _spec(manifest).backends if backend.type in IMAGES
        },
        programs=_programs,
    ),
    clients=Clients(endpoints=lambda _: (), histories=_histories, dashboard=dashboard_name),
    checks=Checks(CHECKS, part=backend_of),
    display=Display(
        account=account,
        live_views=holds,
        clash=clash_of,
        missing_marks=missing_ends,
        proves=PROVES,
        drawing=DRAWING,
    ),
)
