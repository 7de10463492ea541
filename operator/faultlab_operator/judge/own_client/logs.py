"""Measures the workload `log`, with the checker that `faultlab test kafka` uses. Pure."""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from faultlab.checker.logs import LogHistory, LogViolation
from faultlab.contract.own_client import FinalReads
from faultlab.history.operations import Operation
from faultlab.intervals import Intervals
from faultlab_operator.judge.lost_writes import LossPoint
from faultlab_operator.judge.lost_writes.key_types import get_end_ns
from faultlab_operator.judge.own_client.contents import (
    DUPLICATES,
    LOG_ORDER,
    OFFSETS,
    UNEXPECTED,
    StoreContents,
    Violations,
)
from faultlab_operator.judge.own_client.ending import (
    FinalState,
    has_stopped_changing,
    judge_final_state,
    select_tested_points,
)

_CHECK_BY_KIND: Final = {"unsent": UNEXPECTED, "duplicate": DUPLICATES, "conflict": OFFSETS}
"""The check that each kind of violation belongs to. The other kinds belong to LOG_ORDER."""
_MAX_OFFSET: Final = 2**63
_MAX_PAIRS_SHOWN: Final = 20


def analyze_contents(
    operations: Sequence[Operation], final_reads: FinalReads | None, loss_points: Mapping[str, LossPoint]
) -> StoreContents:
    """Finds lost, misplaced and reordered messages by comparing a `log` workload's polls and sends."""
    logs = LogHistory(operations)
    by_check: defaultdict[str, list[LogViolation]] = defaultdict(list)
    refuted = None
    for violation in (*logs.find_misplaced(), *logs.find_out_of_order()):
        if violation.kind == "refused":
            refuted = refuted or violation.operations[0]
        else:
            by_check[_CHECK_BY_KIND.get(violation.kind, LOG_ORDER)].append(violation)
    violations = {
        check: Violations(
            len(check_violations),
            check_violations[0].message,
            tuple(map(_abbreviate, check_violations[0].operations)),
        )
        for check, check_violations in by_check.items()
    }
    sends = [send for send in logs.sends.values() if send.outcome == "ok"]
    ending = (
        FinalState(len(sends), ())
        if final_reads is None
        else _build_final_state(sends, logs.polls, final_reads)
    )
    durability = judge_final_state(
        ending, final_reads, select_tested_points(min(map(get_end_ns, sends), default=math.inf), loss_points)
    )
    return StoreContents(durability, len(logs.polls), violations, refuted)


def _abbreviate(operation: Operation) -> Operation:
    """Replaces the result of a long poll by its size. The violation's message names the pair that matters."""
    if operation.f != "poll" or sum(map(len, operation.result.values())) <= _MAX_PAIRS_SHOWN:
        return operation
    return replace(operation, result={"count": sum(map(len, operation.result.values()))})


class _FinalPolls:
    """The messages that each member showed in the final reads."""

    def __init__(self, polls: Sequence[Operation], final_reads: FinalReads) -> None:
        self._final_reads = final_reads
        self._changed_ns: dict[str | None, int] = {}
        """When each member last showed a message that it had not shown before."""
        self._last_poll_ns: dict[str | None, int] = {}
        self.first_seen_ns: dict[tuple[str | None, int], int] = {}
        """When each (key, message) was first polled."""
        self._last_seen: defaultdict[str | None, dict[tuple[str | None, int], tuple[int, int]]] = defaultdict(
            dict
        )
        """The time and the offset at which each member last showed each (key, message)."""
        spans: defaultdict[tuple[str | None, str | None], list[tuple[int, int]]] = defaultdict(list)
        for poll in (op for op in polls if op.start >= final_reads.began_ns):
            pairs = poll.result[poll.key]
            self._last_poll_ns[poll.last_member] = poll.start
            for offset, message in pairs:
                if (poll.key, message) not in self._last_seen[poll.last_member]:
                    self._changed_ns[poll.last_member] = poll.start
                self.first_seen_ns.setdefault((poll.key, message), poll.start)
                self._last_seen[poll.last_member][poll.key, message] = poll.start, offset
            if poll.start >= final_reads.last_part_ns:
                first = poll.value[poll.key]
                spans[poll.last_member, poll.key].append(
                    (first, max(first, pairs[-1][0]) if pairs else _MAX_OFFSET)
                )
        self._covered = {log: Intervals(sorted(ranges)) for log, ranges in spans.items()}
        """The offsets that were read in the closing phase of the final reads, by (member, key).

        An empty poll covers all offsets that follow.
        """
        self.answering = {member for member, _ in spans}
        self.members = self.answering | self._last_seen.keys()

    def has_message(self, member: str | None, send: Operation) -> bool | None:
        """Returns whether the member has the sent message, or None if no poll shows either way."""
        covered = self._covered.get((member, send.key), ())
        if sighting := self._last_seen[member].get((send.key, send.value)):
            at_ns, offset = sighting
            return at_ns >= self._final_reads.last_part_ns or offset not in covered
        return False if send.result in covered else None

    def find_skipped(
        self, member: str | None, lacking: Sequence[Operation], sends: Sequence[Operation]
    ) -> list[Operation]:
        """Returns the lacking sends that a member has skipped; none if it may still be catching up."""
        messages = self._last_seen[member]
        has_dropped_some = any((send.key, send.value) in messages for send in lacking)
        if not messages or has_dropped_some:
            return []
        if not has_stopped_changing(self._changed_ns[member], self._last_poll_ns[member], self._final_reads):
            return []
        # Each log may be replicated by itself, so only a later message of the same log counts.
        latest_ns: defaultdict[str | None, int] = defaultdict(int)
        for send in sends:
            if self.has_message(member, send):
                latest_ns[send.key] = max(latest_ns[send.key], send.start)
        return [send for send in lacking if get_end_ns(send) < latest_ns[send.key]]


def _build_final_state(
    sends: Sequence[Operation], polls: Sequence[Operation], final_reads: FinalReads
) -> FinalState:
    """Compares the earlier sends with each member's final polls, to find missing and disputed messages."""
    final = _FinalPolls(polls, final_reads)
    missing: list[Operation] = []
    disputed = 0
    unread = 0
    latest_kept_ns = -math.inf
    is_catching_up = False
    lacking: defaultdict[str | None, list[Operation]] = defaultdict(list)
    for send in (op for op in sends if get_end_ns(op) < final_reads.began_ns):
        presence = {final.has_message(member, send) for member in final.members}
        if True in presence:
            disputed += False in presence
            if False in presence:
                for member in final.members:
                    if final.has_message(member, send) is False:
                        lacking[member].append(send)
            latest_kept_ns = send.start
            is_catching_up |= final.first_seen_ns[send.key, send.value] >= final_reads.last_part_ns
        elif False in presence:
            missing.append(send)
        else:
            unread += 1
    skipped: dict[str, list[Operation]] = {}
    for member, lacking_sends in lacking.items():
        if writes := final.find_skipped(member, lacking_sends, sends):
            skipped[str(member)] = writes
    ending = FinalState(
        len(sends), final.answering, missing, disputed, unread, is_catching_up, latest_kept_ns
    )
    return ending._replace(behind=[str(member) for member in lacking], skipped=skipped)
