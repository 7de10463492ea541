"""ByzantineGroup: a group that agrees on one value although some of its members lie."""

from typing import Final

from faultlab.contract.byzantine import safe_quorum
from faultlab.contract.web_ui.drawing import Drawing, Key, Titles
from faultlab_operator.children.group import Plan
from faultlab_operator.systems.byzantine.evidence import LIES
from faultlab_operator.systems.byzantine.report_section import (
    build_report_section,
    check_honest_members_agree,
)
from faultlab_operator.systems.byzantine.resource import ByzantineGroup, ByzantineGroupSpec
from faultlab_operator.systems.checks import Check, Invariant
from faultlab_operator.systems.contract import Checks, Display, LoadProfile
from faultlab_operator.systems.group import group_system

GLOSSARY: Final = (
    (
        "member",
        r"members?",
        "one of the servers that must agree on a value; an honest one follows the protocol",
    ),
    ("primary", r"primary", "the member that proposes the value; it may lie like any other"),
    ("quorum", r"quorums?", "enough members to decide; any two quorums must share an honest one"),
    ("majority", r"majority", "more than half of the members; two majorities may share only a liar"),
    ("view", r"views?", "the turn of one primary; a view change replaces it"),
    ("fork", r"fork(s|ed)?", "honest members have decided different values"),
    ("equivocate", r"equivocates?", "to sign different values for different members"),
    (
        "linearizable",
        r"linearizable",
        "clients see the same as if a single server handled one request at a time",
    ),
)
DRAWING: Final = Drawing(
    picture="byzantine",
    titles=Titles(led="{leader} is the primary of view {term}", unled="No primary"),
    legend=(Key("In the circle: the view. The crown: its primary, which proposes the value."),),
    help=(
        "Each circle is a member. Together they decide one value, once, although some of them may lie. The "
        "primary (the crown) proposes the value, and all members sign their votes.",
        "A member decides when a quorum has voted for the same value. In a group of four that is three, so "
        "any two quorums share two members: with one liar, at least one is honest and never votes for two "
        "values.",
        "If a decision takes too long, the members move to the next view, which has another primary. With "
        "too many liars, or too small a quorum, honest members can decide different values: a fork.",
    ),
)


def build_plan(spec: ByzantineGroupSpec) -> Plan:
    """Returns the group's layout and the protocol's settings."""
    settings = {"quorum": spec.quorum or 0, "waitForLie": spec.wait_for_lie}
    quorums = {"member": spec.quorum or safe_quorum(spec.members)}
    return Plan("byzantine", {"member": spec.members}, settings=settings, quorums=quorums)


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
    display=Display(
        report_section=build_report_section, leader_title="primary", glossary=GLOSSARY, drawing=DRAWING
    ),
)
