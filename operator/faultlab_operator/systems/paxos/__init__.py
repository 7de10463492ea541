"""PaxosGroup: a group that agrees on one value; its members are made as those of any small system."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from faultlab.contract.member import PeerAddress
from faultlab.contract.run import RunEvent
from faultlab_operator.systems.contract import (
    Account,
    Finding,
    MembersCheck,
    System,
    SystemReconciler,
    SystemRun,
)
from faultlab_operator.systems.paxos.resource import PaxosGroup, PaxosGroupSpec

if TYPE_CHECKING:
    from faultlab_operator.children.group import Plan
    from faultlab_operator.services import Services


_ROLES: Final = ("proposer", "acceptor", "learner")
"""The spec says how many there are of each."""


def _plan(group: PaxosGroup) -> "Plan":
    from faultlab_operator.children.group import Plan

    spec = group.spec
    roles = {role: getattr(spec, f"{role}s") for role in _ROLES}
    return Plan("paxos", roles, "acceptor", None if spec.testing is None else spec.testing.break_rule)


def _reconciler(services: "Services") -> SystemReconciler:
    # Imported late, so that the judge and the command line start without kubernetes and aiohttp.
    from faultlab_operator.children.group_reconciler import GroupReconciler

    return GroupReconciler(services, PaxosGroup, _plan)


def _members(manifest: Mapping[str, Any]) -> tuple[str, ...]:
    from faultlab_operator.children.group import group_members

    spec, fields = manifest.get("spec") or {}, PaxosGroupSpec.model_fields
    roles = {role: int(spec.get(f"{role}s") or fields[f"{role}s"].default) for role in _ROLES}
    return group_members(manifest["metadata"]["name"], roles)


def _doors(group: PaxosGroup) -> tuple[PeerAddress, ...]:
    """The proposers: who asks one of them hears what is chosen, and not what it happens to know."""
    from faultlab_operator.children.group import group_addresses

    return tuple(member for member in group_addresses(group, _plan(group)) if member.role == "proposer")


def single_value_chosen(events: Sequence[RunEvent]) -> tuple[int, Finding | None]:
    """Two `ValueChosen` with different values, whoever has learned them."""
    learned = [event for event in events if event.type == "ValueChosen"]
    by_value: dict[str | None, RunEvent] = {}
    for event in learned:
        by_value.setdefault(event.detail, event)
    if len(by_value) < 2:
        return len(learned), None
    first, second, *others = by_value.values()
    message = f"{first.subject} has learned {first.detail!r}, and {second.subject} {second.detail!r}"
    more = f" (and {len(others)} more were learned)" if others else ""
    return len(learned), (f"more than one value was chosen: {message}{more}", [first, second])


def _account(run: SystemRun) -> Account:
    learned = [event for event in run.events if event.type == "ValueChosen"]
    values = list(dict.fromkeys(str(event.detail) for event in learned))
    if not values:
        return Account(story=("No member learned that a value was chosen.",))
    if len(values) > 1:
        return Account(story=(f"Members learned different values: {', '.join(map(repr, values[:4]))}.",))
    who = "1 member" if len(learned) == 1 else f"{len({event.subject for event in learned})} members"
    return Account(story=(f"{values[0]!r} was chosen, as {who} learned.",))


SYSTEM: Final = System(
    resource=PaxosGroup,
    reconciler=_reconciler,
    members=_members,
    doors=_doors,
    speaks=lambda _: "paxos",
    account=_account,
    voters=lambda members, _: [name for name in members if name.rpartition("-")[0].endswith("-acceptor")],
    checks={
        "singleValueChosen": MembersCheck(
            "Only one value was ever chosen.", single_value_chosen, "twoValuesChosen"
        )
    },
)
