"""Facts about agreement: elections in Raft, and the one decision of Paxos or a Byzantine group."""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

from faultlab.contract.facts import HasFacts, with_facts
from faultlab.contract.facts.byzantine import Decision, Lying
from faultlab.contract.facts.common import Campaign
from faultlab.contract.member import MemberEvent
from faultlab.contract.run import RunEvent
from faultlab.history.operations import Operation
from faultlab_course.facts import Fact
from faultlab_course.run import Value

FACTS: Final = (
    Fact("leaders_elected", "count", "Leaders elected after the fault began"),
    Fact("split_votes", "count", "Terms in which nobody won"),
    Fact("last_leader", "text", "Leader at the end"),
    Fact("follower_lag", "count", "Most log entries by which a follower was behind"),
    Fact("peer_bytes_per_write", "bytes", "Sent between the servers for each write"),
    Fact("last_read", "text", "Answer to the last read"),
    Fact("extra_increments", "count", "Increments that were counted twice"),
    Fact("foreign_reads", "count", "Reads of a value that no known client wrote"),
    Fact("values_chosen", "count", "Different values that clients were given"),
    Fact("ballots", "count", "Ballots"),
    Fact("messages_lost", "count", "Messages lost"),
    Fact("undecided_s", "s", "Time without a decision"),
    Fact("honest_values", "count", "Different values that honest members decided"),
    Fact("honest_deciders", "count", "Honest members that decided"),
)


def compute_election_facts(events: Sequence[MemberEvent | RunEvent]) -> dict[str, Value]:
    """Counts the terms that were won, and those that were not. A pre-vote begins no term."""
    won = {event.term for event in events if event.type == "LeaderElected"}
    begun = {event.term for event, campaign in with_facts(events, Campaign) if campaign.kind != "preVote"}
    return {"leaders_elected": len(won), "split_votes": len(begun - won)}


def compute_decision_facts(operations: Sequence[Operation]) -> dict[str, Value]:
    """Counts the values that the clients of a single decision were given."""
    values = {str(op.result) for op in operations if op.outcome == "ok" and op.result is not None}
    return {"values_chosen": len(values)}


def compute_agreement_facts(events: Iterable[tuple[str, HasFacts]]) -> dict[str, Value]:
    """Counts the members that decided and never lied, and the distinct values that they decided.

    Each event comes with its member.
    """
    liars: set[str] = set()
    decided: dict[str, object] = {}
    for member, event in events:
        if any(with_facts([event], Lying)):
            liars.add(member)
        for _, decision in with_facts([event], Decision):
            decided[member] = decision.value
    honest = [value for member, value in decided.items() if member not in liars]
    return {"honest_values": len(set(honest)), "honest_deciders": len(honest)}


def compute_counter_facts(operations: Sequence[Operation]) -> dict[str, Value]:
    """Returns `extra_increments`: how far the counters exceed the increments that can have taken effect.

    Each counter counts with its highest observed value.
    """
    increments = Counter(op.key for op in operations if op.f == "incr" and op.outcome != "fail")
    highest: Counter[str | None] = Counter()
    for operation in operations:
        if operation.key in increments and operation.outcome == "ok":
            highest[operation.key] = max(highest[operation.key], int(operation.result or 0))
    return {"extra_increments": (highest - increments).total()}


def compute_foreign_facts(operations: Sequence[Operation]) -> dict[str, Value]:
    """Counts the reads of registers that returned a value which is in no write of this history."""
    written = {(op.key, str(op.value[1] if op.f == "cas" else op.value)) for op in operations if op.is_write}
    computed = {op.key for op in operations if op.f in ("incr", "append")}
    reads = [op for op in operations if not op.is_write and op.result is not None and op.key not in computed]
    return {"foreign_reads": sum((read.key, str(read.result)) not in written for read in reads)}
