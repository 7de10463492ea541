"""ByzantineGroup: a group that agrees on one value although some of its members lie."""

from typing import Final

from faultlab_operator.children.group import Plan
from faultlab_operator.systems.byzantine.drawing import DRAWING
from faultlab_operator.systems.byzantine.evidence import LIES
from faultlab_operator.systems.byzantine.glossary import GLOSSARY
from faultlab_operator.systems.byzantine.report_section import (
    build_report_section,
    check_honest_members_agree,
)
from faultlab_operator.systems.byzantine.resource import ByzantineGroup, ByzantineGroupSpec
from faultlab_operator.systems.checks import Check, Invariant
from faultlab_operator.systems.contract import Checks, Display, LoadProfile
from faultlab_operator.systems.group import group_system


def build_plan(spec: ByzantineGroupSpec) -> Plan:
    """Returns the group's layout and the protocol's settings."""
    settings = {"quorum": spec.quorum or 0, "waitForLie": spec.wait_for_lie}
    return Plan("byzantine", {"member": spec.members}, settings=settings)


CHECKS: Final = (
    Check(
        name="honestMembersAgree",
        question="All members that never lied decided the same value.",
        held="the honest members agreed",
        violated="honest members decided different values",
        anomaly="fork",
        by=Invariant(check_honest_members_agree),
    ),
)

_GROUP: Final = group_system(ByzantineGroup, build_plan, endpoints="member")
SYSTEM: Final = _GROUP._replace(
    topology=_GROUP.topology._replace(lies=LIES),
    clients=_GROUP.clients._replace(
        speaks=lambda _: "byzantine",
        load_profile=lambda spec: LoadProfile(
            min_operations_per_fault=50, defers_writes=bool(spec.get("waitForLie")), asks_every_member=True
        ),
    ),
    checks=Checks(CHECKS),
    display=Display(account=build_report_section, leader_title="primary", glossary=GLOSSARY, drawing=DRAWING),
)
