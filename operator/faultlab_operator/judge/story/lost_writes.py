"""Describes lost writes and stale reads in sentences. Pure."""

from collections import Counter
from collections.abc import Container, Iterator, Sequence

from faultlab.history.operations import Operation
from faultlab.history.totals import compute_totals
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.leadership import LeadershipPeriod
from faultlab_operator.judge.lost_writes import Staleness


def explain_lost_writes(
    lost: Sequence[Operation], periods: Sequence[LeadershipPeriod], *, by_own_client: bool = False
) -> Iterator[str]:
    """Yields sentences on who acknowledged the lost writes, if there are any.

    `periods` are those of the system under load. For the user's own client, only the member that it was
    assigned to is known, and not where its driver really sent the write.
    """
    by_member = Counter(write.last_member for write in lost if write.last_member is not None)
    if not by_member:
        return
    member, count = by_member.most_common(1)[0]
    member_writes = [write for write in lost if write.last_member == member]
    if count < len(lost):
        whose = f"{count:,} of them"
    elif count == 1:
        whose = "it"
    else:
        whose = "all of them"
    acknowledged = f"{member} had acknowledged {whose}"
    if by_own_client:
        acknowledged = f"The clients of {member} had written {whose}"
    rival = _find_rival(member, member_writes, periods)
    if rival is None:
        # Where several members acknowledged them, the one with the most may have done nothing wrong.
        if count == len(lost):
            yield f"{acknowledged}."
        return
    # The other clients need not have followed: their drivers may have stayed with the old leader too.
    others = "other members" if by_own_client else "others"
    yield (
        f"{acknowledged}, and the {others} followed {rival.leader} from "
        f"{format_history_time(rival.start_ns)} on."
    )
    yield f"In the end the data of {rival.leader} won, and writes that only {member} had were dropped."


def describe_lost_ending(
    operations: Sequence[Operation], useful_operations: Sequence[Operation]
) -> Iterator[str]:
    """Yields a sentence if every write of the run's last seconds was lost.

    `useful_operations` are the operations without the lost writes.
    """
    acknowledged = compute_totals(operations).acknowledged
    survived = compute_totals(useful_operations).acknowledged
    if survived and acknowledged[-1] - survived[-1] >= NS_PER_S:
        length = format_duration(acknowledged[-1] - survived[-1])
        since = format_history_time(survived[-1])
        yield f"None of the writes acknowledged in the last {length}, after {since}, survived."


def describe_stale_reads(reads: Staleness, lost: Container[int]) -> Iterator[str]:
    """Describes the stale reads, unless lost writes explain them. `lost` has the indexes of those writes.

    Every read after a loss lacks the lost write, which says nothing about how far copies lag.
    """
    examples = [] if reads.worst is None else [*reads.first, reads.worst]
    explained = [example.newer.index in lost for example in examples]
    if all(explained):
        return
    caveat = ", counting those that lack a lost write" if any(explained) else ""
    whom = f" from {join_names(sorted(reads.members))}" if reads.members else ""
    late = format_duration(reads.worst_ns)
    count = format_count(reads.stale, "read")
    yield f"{count}{whom} returned a value that was out of date by up to {late}{caveat}."


def _find_rival(
    member: str, writes: Sequence[Operation], periods: Sequence[LeadershipPeriod]
) -> LeadershipPeriod | None:
    """Returns the first leadership of another member that began while `member` led and took these writes."""
    for period in periods:
        if period.leader != member or not any(period.contains(write.start) for write in writes):
            continue
        for other in periods:
            if (
                other.leader != member
                and period.start_ns < other.start_ns
                and period.contains(other.start_ns)
            ):
                return other
    return None
