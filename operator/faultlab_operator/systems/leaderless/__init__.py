"""QuorumStore: a key-value store with read and write quorums and no leader."""

from collections.abc import Mapping
from typing import Any, Final

from faultlab_operator.children.group import Plan
from faultlab_operator.systems.contract import Checks, Display, LoadProfile
from faultlab_operator.systems.group import group_system
from faultlab_operator.systems.leaderless.checks import CHECKS
from faultlab_operator.systems.leaderless.drawing import DRAWING
from faultlab_operator.systems.leaderless.overruled import find_overruled_writes
from faultlab_operator.systems.leaderless.report_section import build_report_section
from faultlab_operator.systems.leaderless.resource import QuorumStore, QuorumStoreSpec


def build_plan(spec: QuorumStoreSpec) -> Plan:
    """Returns the group's layout and the protocol's settings."""
    unchanged = {"copies", "write_quorum", "read_quorum", "versions", "read_repair", "sloppy", "hints"}
    settings = spec.model_dump(include=unchanged, by_alias=True) | {
        "antiEntropyMs": round(spec.anti_entropy.ms),
        "tombstonesMs": round(spec.tombstones.ms),
        "timeoutMs": round(spec.request_timeout.ms),
    }
    return Plan("leaderless", {"node": spec.members}, settings=settings, volume="256Mi")


def _can_reads_miss_writes(spec: Mapping[str, Any]) -> bool:
    """Returns whether read and write quorums need not overlap: they are sloppy, or W + R <= N."""
    store = QuorumStoreSpec.model_validate(spec)
    return store.sloppy or store.write_quorum + store.read_quorum <= store.copies


_GROUP: Final = group_system(QuorumStore, build_plan, endpoints="node")
SYSTEM: Final = _GROUP._replace(
    clients=_GROUP.clients._replace(
        load_profile=lambda _: LoadProfile(
            min_operations_per_fault=200, read_every_member=True, quiet_ms=2500
        )
    ),
    checks=Checks(
        CHECKS,
        copies_may_lag=_can_reads_miss_writes,
        dropped_on_arrival=lambda operations: find_overruled_writes(operations).writes,
    ),
    display=Display(account=build_report_section, drawing=DRAWING),
)
