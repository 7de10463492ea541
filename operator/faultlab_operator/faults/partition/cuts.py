"""Turns the cut edges in a partition's status into injections. Does no I/O."""

from collections.abc import Mapping
from itertools import chain

from faultlab_chaos.contract.wire import AnyInjection, DropRule, PartitionInjection
from faultlab_operator.common.edges import collect_endpoints
from faultlab_operator.faults.cluster_ips import find_covered_services
from faultlab_operator.faults.contract import LEASE_MS
from faultlab_operator.faults.partition.resource import NetworkPartition
from faultlab_operator.faults.pods import PodLocation


def get_affected_pods(partition: NetworkPartition) -> frozenset[str]:
    """Returns the pods at the ends of the partition's cut edges."""
    return collect_endpoints(partition.status.unheard)


def injections(partition: NetworkPartition, pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Builds each node's injection, with a drop rule for each of its pods that is cut off from others.

    Pods that are not running get no rule: they cannot receive anything, and are added when they run again.
    """
    status = partition.status
    unheard = dict(status.unheard)
    # Otherwise a deleted pod could serve, and close its connections, in the middle of the partition.
    for predecessor, successor in status.successor_of.items():
        if predecessor not in pods:
            continue
        for name, sources in unheard.items():
            if successor in sources:
                unheard[name] = sources | {predecessor}
        if successor in unheard:
            unheard[predecessor] = unheard[successor]
    # The pods of one side share their sources.
    addresses = {sources: _list_addresses(sources, pods) for sources in set(unheard.values())}
    by_node: dict[str, list[DropRule]] = {}
    for name in sorted(unheard.keys() & pods.keys()):
        pod = pods[name]
        services = find_covered_services(status, unheard[name])
        cluster_ips = tuple(chain.from_iterable(service.addresses for service in services))
        if addresses[unheard[name]]:
            by_node.setdefault(pod.node, []).append(DropRule(pod.ref, addresses[unheard[name]], cluster_ips))
    return {node: PartitionInjection(partition.id, LEASE_MS, tuple(rules)) for node, rules in by_node.items()}


def _list_addresses(names: frozenset[str], pods: Mapping[str, PodLocation]) -> tuple[str, ...]:
    """Returns the sorted addresses of the named pods that are running."""
    return tuple(sorted(set(chain.from_iterable(pods[name].addresses for name in names if name in pods))))
