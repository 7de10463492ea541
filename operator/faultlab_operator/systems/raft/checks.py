"""Checks Raft's invariants against the members' events (Raft paper, figure 3).

- Election safety: at most one leader is elected in a term.
- Log matching, as far as it was applied (state machine safety): no two members applied different
  entries at one index. `Applied` events carry a digest chained over every applied entry, so that
  logs which differ anywhere differ at every later index at which two digests can be compared.
- A core that detects a broken invariant emits `InvariantViolated`.
"""

from collections.abc import Collection, Sequence
from typing import Final

from faultlab.contract.run import RunEvent
from faultlab.contract.summary import Damage, Figure
from faultlab_operator.systems.checks import Check, CheckOutcome, Invariant, Violation
from faultlab_operator.systems.damage import counted_damage, sample_onsets


def check_election_safety(events: Sequence[RunEvent]) -> CheckOutcome:
    """Reports a violation if a term had two leaders: different members, or one member in two incarnations.

    An event without an incarnation is what the operator found when the run began; the member may have
    reported the same election too.
    """
    elected: dict[int, dict[tuple[str | None, str | None], RunEvent]] = {}
    count = 0
    for event in events:
        if event.type == "LeaderElected" and event.term is not None:
            count += 1
            elected.setdefault(event.term, {}).setdefault((event.subject, event.incarnation), event)
    offending = [
        (term, list(winners.values()))
        for term, winners in sorted(elected.items())
        if _has_several_winners(winners)
    ]
    if not offending:
        return CheckOutcome(count)
    term, winners = offending[0]
    names = " and ".join(sorted({str(event.subject) for event in winners}))
    message = f"two leaders were elected in term {term}: {names}"
    if len(offending) > 1:
        message += f" (and in {len(offending) - 1} more terms)"
    times_ns = (elections[-1].time_ns for _, elections in offending)
    damage = counted_damage(len(offending), "term had two leaders", "terms had two leaders", times_ns)
    proof: list[RunEvent] = []
    for _, term_elections in offending:
        proof += term_elections
    return CheckOutcome(
        count,
        Violation(message, proof, damage),
        (_make_figure("termsWithTwoLeaders", "Terms with two leaders", damage),),
    )


def _make_figure(name: str, label: str, damage: Damage) -> Figure:
    """Returns the figure of a violated invariant. Others get none, since zeros would crowd out the rest."""
    return Figure(name, label, damage.size, harm=True)


def _has_several_winners(winners: Collection[tuple[str | None, str | None]]) -> bool:
    """Returns whether these (member, incarnation) pairs belong to more than one process."""
    members = {member for member, _ in winners}
    incarnations = {incarnation for _, incarnation in winners if incarnation != ""}
    return len(members) > 1 or len(incarnations) > 1


def check_log_matching(events: Sequence[RunEvent]) -> CheckOutcome:
    """Reports a violation if two `Applied` checkpoints at one index differ in their digest or term."""
    first_at: dict[int, RunEvent] = {}
    count = 0
    for event in events:
        if event.type != "Applied" or event.index is None:
            continue
        count += 1
        first = first_at.setdefault(event.index, event)
        if (first.digest, first.term) != (event.digest, event.term):
            message = (
                f"{first.subject} and {event.subject} applied different logs up to index {event.index}"
                if first.subject != event.subject
                else f"{event.subject} applied a different log up to index {event.index} after its restart"
            )
            logs = _count_different_logs(events)
            damage = Damage(
                logs, "count", f"members applied {logs} different logs", sample_onsets([event.time_ns])
            )
            return CheckOutcome(
                count,
                Violation(message, [first, event], damage),
                (_make_figure("differentLogs", "Different logs", damage),),
            )
    return CheckOutcome(count)


def _count_different_logs(events: Sequence[RunEvent]) -> int:
    """Returns the greatest number of different checkpoints at one index."""
    by_index: dict[int, set[tuple[str | None, int | None]]] = {}
    for event in events:
        if event.type == "Applied" and event.index is not None:
            by_index.setdefault(event.index, set()).add((event.digest, event.term))
    return max(map(len, by_index.values()))


def check_member_invariants(events: Sequence[RunEvent]) -> CheckOutcome:
    """Reports a violation if any member emitted `InvariantViolated` about itself."""
    violated = [event for event in events if event.type == "InvariantViolated"]
    if not violated:
        return CheckOutcome(len(events))
    first = violated[0]
    members = {event.subject for event in violated}
    reported = "reported a violated invariant"
    damage = counted_damage(len(members), f"member {reported}", f"members {reported}", [first.time_ns])
    return CheckOutcome(
        len(events),
        Violation(f"{first.subject} detected a broken invariant: {first.detail}", violated, damage),
    )


CHECKS: Final = (
    Check(
        name="electionSafety",
        question="At most one leader in each term.",
        held="no term had two leaders",
        violated="two leaders were elected at once",
        anomaly="electionSafety",
        by=Invariant(check_election_safety),
    ),
    Check(
        name="logMatching",
        question="No two members applied different entries at one index.",
        held="all members applied the same log",
        violated="two members hold different data",
        anomaly="logMatching",
        by=Invariant(check_log_matching),
    ),
    Check(
        name="memberInvariants",
        question="No member detected a broken invariant.",
        held="no member reported a violated invariant",
        violated="a member reported a violated invariant",
        anomaly="invariantViolated",
        by=Invariant(check_member_invariants),
    ),
)
