"""ByzantineGroup: a group that agrees on one value although some of its members lie."""

from typing import Final

from faultlab_operator.children.group import Plan
from faultlab_operator.systems.byzantine.account import account, honest_members_agree
from faultlab_operator.systems.byzantine.evidence import LIES
from faultlab_operator.systems.byzantine.resource import ByzantineGroup, ByzantineGroupSpec
from faultlab_operator.systems.contract import LoadProfile, MembersCheck
from faultlab_operator.systems.group import group_system


def plan(spec: ByzantineGroupSpec) -> Plan:
    """Returns the group's layout and the protocol's settings."""
    settings = {"quorum": spec.quorum or 0, "waitForLie": spec.wait_for_lie}
    return Plan("byzantine", {"member": spec.members}, settings=settings)


SYSTEM: Final = group_system(ByzantineGroup, plan, endpoints="member")._replace(
    speaks=lambda _: "byzantine",
    account=account,
    checks={
        "honestMembersAgree": MembersCheck(
            "All members that never lied decided the same value.", honest_members_agree, "fork"
        )
    },
    lies=LIES,
    leader_title="primary",
    load_profile=lambda spec: LoadProfile(
        min_operations_per_fault=50, defers_writes=bool(spec.get("waitForLie")), asks_every_member=True
    ),
)
