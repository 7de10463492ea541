"""Refuses partitions that are larger than a node accepts."""

from typing import Final

from faultlab_chaos.agent.limits import check_count, check_pod
from faultlab_chaos.contract.wire import DropRule, PartitionInjection

MAX_DROP_RULES: Final = 512
MAX_SOURCES: Final = 1024
MAX_TABLES_PER_POD: Final = 64


def check_partition(injection: PartitionInjection) -> None:
    """Raises RequestRefused if the partition has too many drop rules or addresses, or an invalid pod name."""
    check_count(f"drop rules of {injection.id}", len(injection.deaf), MAX_DROP_RULES)
    for rule in injection.deaf:
        check_pod(rule.pod)
        check_count(f"sources of {injection.id}", len(list_sources(rule)), MAX_SOURCES)


def list_sources(rule: DropRule) -> tuple[str, ...]:
    """Returns the rule's IPv4 and IPv6 sources, of pods and Services."""
    return (*rule.sources, *rule.ipv6_sources, *rule.services)
