"""MultiLeaderStore: a key-value store in which every site takes writes."""

from typing import Final

from faultlab_operator.children.group import Plan
from faultlab_operator.systems.checks import Check, OfHistory
from faultlab_operator.systems.contract import Checks, Display, LoadProfile
from faultlab_operator.systems.group import group_system
from faultlab_operator.systems.multileader.report_section import build_report_section, check_no_conflicts
from faultlab_operator.systems.multileader.resource import MultiLeaderStore, MultiLeaderStoreSpec


def build_plan(spec: MultiLeaderStoreSpec) -> Plan:
    """Returns the group's layout and the protocol's settings."""
    settings = spec.model_dump(include={"conflicts", "delivery"})
    return Plan("multileader", {"site": spec.sites}, settings=settings, volume="256Mi")


CHECKS: Final = (
    Check(
        name="noConflicts",
        question="Had each write's site seen the other sites' earlier writes to its key?",
        held="no writes conflicted",
        violated="sites wrote the same key concurrently",
        anomaly="writesConflicted",
        despite_gap="anyViolation",
        by=OfHistory(check_no_conflicts),
    ),
)

_GROUP: Final = group_system(MultiLeaderStore, build_plan, endpoints="site")
SYSTEM: Final = _GROUP._replace(
    clients=_GROUP.clients._replace(
        load_profile=lambda _: LoadProfile(
            min_operations_per_fault=200, read_every_member=True, quiet_ms=2500
        )
    ),
    checks=Checks(CHECKS, copies_may_lag=lambda _: True),
    display=Display(report_section=build_report_section),
)
