"""QuorumStore: a key-value store with read and write quorums and no leader."""

from collections.abc import Mapping
from typing import Any, Final

from faultlab.contract.web_ui.drawing import Drawing, Key
from faultlab_operator.children.group import Plan
from faultlab_operator.systems.contract import Checks, Display, LoadProfile
from faultlab_operator.systems.group import group_system
from faultlab_operator.systems.leaderless.checks import CHECKS
from faultlab_operator.systems.leaderless.overruled import find_overruled_writes
from faultlab_operator.systems.leaderless.report_section import build_report_section
from faultlab_operator.systems.leaderless.resource import QuorumStore, QuorumStoreSpec

DRAWING: Final = Drawing(
    picture="leaderless",
    legend=(
        Key("W: in the write's quorum", "box", "main"),
        Key("R: in the read's", "box", "good"),
        Key("in both", "box", "info"),
        Key("hints that wait for their owner", "dashed", "warn"),
        Key("In the circle: the keys that a member stores."),
    ),
    help=(
        "Each circle is a member. N of them own a copy of each key, and there is no leader: any member takes "
        "a request, sends it to all N, and answers once W have stored a write or R have answered a read.",
        "The tables follow one key: which copies its last write and its last read reached, and what each "
        "holds now. With last-writer-wins a version has a timestamp, and the latest stays. With vector "
        "clocks it has a dot such as n2:7, the seventh version that member 2 made; a copy's clock covers "
        "all that it has seen, and concurrent versions stay side by side.",
        "Nothing gets through where a line is red. A member keeps the writes that an owner has missed as "
        "hints, and hands them over when that one is back.",
    ),
)


def build_plan(spec: QuorumStoreSpec) -> Plan:
    """Returns the group's layout and the protocol's settings."""
    unchanged = {"copies", "write_quorum", "read_quorum", "versions", "read_repair", "sloppy", "hints"}
    settings = spec.model_dump(include=unchanged, by_alias=True) | {
        "antiEntropyMs": round(spec.anti_entropy.ms),
        "tombstonesMs": round(spec.tombstones.ms),
        "timeoutMs": round(spec.request_timeout.ms),
    }
    needed = max(spec.write_quorum, spec.read_quorum)
    if not spec.sloppy:
        # Any N members own some key together, and no other member can stand in for one of them.
        needed += spec.members - spec.copies
    return Plan(
        "leaderless", {"node": spec.members}, settings=settings, volume="256Mi", quorums={"node": needed}
    )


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
    display=Display(report_section=build_report_section, drawing=DRAWING),
)
