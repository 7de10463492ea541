"""ShardedStore: a sharded key-value store with hot-spot mitigation."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from faultlab.contract.facts.sharding import GroupLed
from faultlab_operator.systems.checks import Check, Invariant, Measure
from faultlab_operator.systems.contract import Checks, Clients, Display, System, SystemReconciler, Topology
from faultlab_operator.systems.sharding.checks import check_single_owner
from faultlab_operator.systems.sharding.heat import WINDOW_S, measure_balance
from faultlab_operator.systems.sharding.moved_keys import measure_keys_moved
from faultlab_operator.systems.sharding.rejections import measure_refused_share
from faultlab_operator.systems.sharding.report_section import build_report_section
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.settings import (
    find_shared_by_loads,
    find_weak_reads_setting,
    get_node_count,
    list_node_addresses,
    list_node_names,
)
from faultlab_operator.systems.sharding.view import DRAWING, build_live_views, iter_replay_views

if TYPE_CHECKING:
    from faultlab_operator.services import Services


def _create_reconciler(services: Services) -> SystemReconciler:
    """Imports and returns the reconciler of ShardedStores."""
    # Imported late, so that the judge and the command line start without kubernetes and aiohttp.
    from faultlab_operator.systems.sharding.reconciler import ShardedStoreReconciler

    return ShardedStoreReconciler(services)


def _get_members(manifest: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns the pod names of the store's nodes, for the number of nodes in its manifest."""
    return list_node_names(manifest["metadata"]["name"], get_node_count(manifest))


CHECKS: Final = (
    Check(
        name="singleOwner",
        question="No key ever belonged to two groups of nodes at once.",
        held="no key belonged to two groups of nodes at once",
        violated="a key belonged to two groups of nodes at once",
        anomaly="placeOwnedTwice",
        by=Invariant(check_single_owner, idle="no shard was moved, so ownership never changed"),
    ),
    Check(
        name="balanced",
        question="Was the load spread evenly in the end?",
        details="The bound is the busiest node's load divided by the mean, in the last seconds of the load, "
        "or of the phase that `during` names.",
        measures="the busiest node's load in the last seconds, divided by the mean",
        held="the load was spread evenly in the end",
        violated="one node had far more load than the others",
        by=Measure(measure_balance, is_timed=True, ending_s=WINDOW_S),
    ),
    Check(
        name="refused",
        question="Was there capacity for the load in the end?",
        details="The bound is the share of operations refused in the last seconds of the load, or of the "
        "phase that `during` names.",
        measures="the share of operations that were refused in the last seconds",
        held="there was enough capacity",
        violated="requests were refused for lack of capacity",
        by=Measure(measure_refused_share, is_timed=True, ending_s=WINDOW_S),
    ),
    Check(
        name="keysMoved",
        question="Did few keys move when a node joined or left?",
        details="The bound is a share of the keys. It needs `replicas: 1` and keys placed by their hash.",
        measures="the share of keys that moved to another node",
        held="few keys moved",
        violated="too many keys moved",
        by=Measure(measure_keys_moved),
    ),
)

SYSTEM: Final = System(
    resource=ShardedStore,
    reconciler=_create_reconciler,
    topology=Topology(
        members=_get_members,
        # Each shard has a majority of its own.
        voters=lambda _names, _spec: (),
        # The directory has three members, however many a shard has.
        smallest_group=lambda spec: min(3, int(spec.get("replicas", 3))),
        checksums=True,
        shard_events=GroupLed.EVENTS,
    ),
    clients=Clients(
        endpoints=list_node_addresses,
        speaks=lambda _: "sharded",
        takes_locustfile=True,
        shared_by_loads=find_shared_by_loads,
    ),
    checks=Checks(CHECKS, weak_reads=find_weak_reads_setting),
    display=Display(
        report_section=build_report_section,
        live_views=build_live_views,
        replay_views=iter_replay_views,
        chart_marks={"CureApplied": "mitigator acts", "CureEnded": "mitigation undone"},
        leader_title="directory leader",
        drawing=DRAWING,
    ),
)
