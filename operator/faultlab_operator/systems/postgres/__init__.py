"""ReplicatedStore: PostgreSQL with one leader and replicas, and a failover agent beside each server."""

from typing import TYPE_CHECKING, Final

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.stores import Fencing
from faultlab.contract.run import RunEvent
from faultlab.contract.web_ui.drawing import Drawing, Key
from faultlab_operator.systems.contract import Checks, Display, LoadProfile, SystemReconciler
from faultlab_operator.systems.group import group_system
from faultlab_operator.systems.postgres.checks import CHECKS
from faultlab_operator.systems.postgres.plan import ROLE, build_plan
from faultlab_operator.systems.postgres.report_section import build_report_section
from faultlab_operator.systems.postgres.resource import ReplicatedStore

if TYPE_CHECKING:
    from faultlab_operator.services import Services

DRAWING: Final = Drawing(
    picture="postgres",
    legend=(
        Key("request", "dot", "good"),
        Key("replication", "dot", "main"),
        Key("refused or lost", "ring", "bad"),
        Key("A crown: the server takes writes."),
    ),
    help=(
        "Each circle is a PostgreSQL server. One of them (the crown) takes the writes, and the replicas "
        "replay its log. Below each is the number of write transactions in its log.",
        "Whether a write waits for a replica, and whether a replica takes over from a silent leader, "
        "depends on the store's settings. By default neither happens.",
        "Nothing gets through where a line is red. Two crowns are a split brain: both servers take writes, "
        "and the bars show how many each has that the other lacks.",
    ),
)


def _create_reconciler(services: Services) -> SystemReconciler:
    """Imports and returns the reconciler of ReplicatedStores."""
    # Imported late, so that the judge and the command line start without kubernetes and aiohttp.
    from faultlab_operator.systems.postgres.reconciler import ReplicatedStoreReconciler

    return ReplicatedStoreReconciler(services)


def _get_load_options(store: ReplicatedStore) -> dict[str, str]:
    """Returns the driver's options: the database user, and the settings in `spec.clients`."""
    clients = store.spec.clients
    return {
        "user": "faultlab",
        "cancelAfterMs": str(round(clients.cancel_after.ms)),
        "waitForPosition": str(clients.wait_for_position).lower(),
    }


def _get_fenced_members(event: RunEvent) -> tuple[str, ...]:
    """Returns the members that a fencing event names; empty for any other event."""
    fencing = facts_of(event, Fencing)
    return () if fencing is None else fencing.members


_GROUP: Final = group_system(ReplicatedStore, build_plan, endpoints=ROLE)
SYSTEM: Final = _GROUP._replace(
    reconciler=_create_reconciler,
    topology=_GROUP.topology._replace(decides_by_majority=False, fences=_get_fenced_members),
    clients=_GROUP.clients._replace(
        speaks=lambda _: "postgres",
        load_options=_get_load_options,
        # A client whose commit waits sends about one operation a second. Two leaders may hold different data.
        load_profile=lambda _: LoadProfile(min_operations_per_fault=50, read_every_member=True),
    ),
    checks=Checks(CHECKS),
    display=Display(report_section=build_report_section, drawing=DRAWING),
)
