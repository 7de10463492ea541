"""PaxosGroup: a group of proposers, acceptors and learners that agrees on one value."""

from collections.abc import Sequence
from typing import Final

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import ChosenValue
from faultlab.contract.run import RunEvent
from faultlab.contract.summary import Damage, Figure
from faultlab_operator.children.group import Plan
from faultlab_operator.systems.checks import Check, CheckOutcome, Invariant, Violation
from faultlab_operator.systems.contract import Checks, Display, ReportSection, SystemRun
from faultlab_operator.systems.damage import sample_onsets
from faultlab_operator.systems.group import group_system
from faultlab_operator.systems.paxos.resource import PaxosGroup, PaxosGroupSpec


def _build_plan(spec: PaxosGroupSpec) -> Plan:
    """Returns the group's plan: the numbers of proposers, acceptors and learners, and any broken rule."""
    roles = {"proposer": spec.proposers, "acceptor": spec.acceptors, "learner": spec.learners}
    break_rule = None if spec.testing is None else spec.testing.break_rule
    quorums = {"acceptor": spec.acceptors // 2 + 1, "learner": 0}
    return Plan("paxos", roles, "acceptor", break_rule, quorums=quorums)


def check_single_value_chosen(events: Sequence[RunEvent]) -> CheckOutcome:
    """Reports a violation if any members learned that different values were chosen."""
    learned = list(with_facts(events, ChosenValue))
    by_value: dict[str, RunEvent] = {}
    for event, chosen in learned:
        by_value.setdefault(chosen.value, event)
    if len(by_value) < 2:
        return CheckOutcome(len(learned))
    (first_value, first), (second_value, second), *others = by_value.items()
    message = f"{first.subject} has learned {first_value!r}, and {second.subject} {second_value!r}"
    more = f" (and {len(others)} more were learned)" if others else ""
    damage = Damage(
        len(by_value),
        "count",
        f"{len(by_value)} different values were chosen",
        sample_onsets([second.time_ns]),
    )
    violation = Violation(f"more than one value was chosen: {message}{more}", [first, second], damage)
    return CheckOutcome(len(learned), violation, (Figure("valuesChosen", "Values chosen", len(by_value)),))


def _build_report_section(run: SystemRun) -> ReportSection:
    """Returns a section that says which value the members learned, or that they learned none or several."""
    learned = list(with_facts(run.events, ChosenValue))
    values = list(dict.fromkeys(chosen.value for _, chosen in learned))
    if not values:
        return ReportSection(story=("No member learned that a value was chosen.",))
    if len(values) > 1:
        return ReportSection(
            story=(f"Members learned different values: {', '.join(map(repr, values[:4]))}.",)
        )
    learners = "1 member" if len(learned) == 1 else f"{len({event.subject for event, _ in learned})} members"
    return ReportSection(story=(f"{values[0]!r} was chosen, as {learners} learned.",))


CHECKS: Final = (
    Check(
        name="singleValueChosen",
        question="Only one value was ever chosen.",
        held="only one value was chosen",
        violated="two values were chosen",
        anomaly="twoValuesChosen",
        by=Invariant(check_single_value_chosen),
    ),
)

# Clients ask proposers, because a learner may not know the chosen value yet.
_GROUP: Final = group_system(PaxosGroup, _build_plan, endpoints="proposer")
SYSTEM: Final = _GROUP._replace(
    clients=_GROUP.clients._replace(speaks=lambda _: "paxos", shared_by_loads=lambda _: "its only decision"),
    checks=Checks(CHECKS),
    display=Display(report_section=_build_report_section),
)
