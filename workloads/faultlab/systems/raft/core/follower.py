"""Handles the leader's appends and heartbeats on a follower (paper, 5.3 and figure 2).

The log matching property rests on one check: an append is accepted only if the entry before it matches the
leader's. If a leader contradicts a committed entry, or sends different data for the same index and term, then
either it is no valid leader or this member has lost data. The core raises BadState, because anything served
from then on may be wrong.

If a rule is deliberately broken (`break_rule`, in all members alike), the core emits InvariantViolated
instead. It then continues like a member without that assertion, so that the damage becomes visible:

- committed entries that the leader contradicts are replaced (see `RaftLog.truncate`);
- an entry with the same index and term but different data is kept.
"""

from faultlab.systems.raft.core.log import extract_configurations
from faultlab.systems.raft.core.messages import Append, AppendResponse, Entry, Heartbeat, HeartbeatResponse
from faultlab.systems.raft.core.poll import Poll
from faultlab.systems.raft.core.state import State
from faultlab.systems.raft.errors import BadState, MalformedMessage


def handle_append(state: State, append: Append) -> None:
    """Makes the log match the leader's, and queues the response to be sent after the sync.

    Raises BadState for an append that violates an invariant, unless a rule is broken on purpose.
    """
    log = state.log
    prev = append.prev_index
    entries = append.entries
    _check_shape(append)
    configurations = extract_configurations(entries)
    if not (log.matches(prev, append.prev_term) or _skips_log_matching(state, prev)):
        _reject(state, append)
        return
    last_new = prev + len(entries)
    if prev < log.offset:
        entries = entries[log.offset - prev :]
        prev = log.offset
    if prev < log.last_index and entries:
        entries = _resolve_overlap(state, append, prev, entries)
    if entries:
        first = entries[0].index
        log.append(entries)
        if configurations:
            log.history.extend(
                (index, configuration) for index, configuration in configurations if index >= first
            )
    if append.commit > log.commit:
        log.commit = max(log.commit, min(append.commit, last_new))
    state.after_persist.append(
        AppendResponse(state.id, append.sender, state.term, last_new, False, 0, 0, state.config.log_version)
    )


def handle_heartbeat(state: State, heartbeat: Heartbeat, poll: Poll) -> None:
    """Updates the commit index, and confirms that no later term was known when the round arrived.

    The response carries this member's lease promise, and waits for the next sync if the promise is not yet on
    disk. It also carries the result of a poll that the leader asks for.
    """
    log = state.log
    if heartbeat.commit > log.commit:
        log.commit = max(log.commit, min(heartbeat.commit, log.last_index))
    promise = state.promise
    outbox = state.messages if promise.synced else state.after_persist
    outbox.append(
        HeartbeatResponse(
            state.id,
            heartbeat.sender,
            state.term,
            heartbeat.round,
            promise.length_ns,
            state.config.log_version,
            heartbeat.poll and poll.advance(),
        )
    )


def _check_shape(append: Append) -> None:
    """Raises MalformedMessage unless the entries follow `prev_index` and are not from a future term."""
    entries = append.entries
    prev = append.prev_index
    if prev < 0 or (
        entries
        and (
            entries[0].index != prev + 1
            or entries[-1].index != prev + len(entries)
            or entries[-1].term > append.term
        )
    ):
        raise MalformedMessage(
            f"an append from {append.sender} holds {len(entries)} entries that do not follow entry {prev};"
            f" expected indexes without a gap and no term beyond {append.term}"
        )


def _skips_log_matching(state: State, prev: int) -> bool:
    """Returns whether the deliberate bug appendAnywhere skips the check of the previous entry's term."""
    return state.config.break_rule == "appendAnywhere" and prev <= state.log.last_index


def _reject(state: State, append: Append) -> None:
    """Rejects an append, with a hint at the highest index at which the two logs may match.

    The hint skips all entries whose term is later than the leader's `prev_term`. It is never below the
    compacted entries, which are committed and therefore match.
    """
    log = state.log
    hint = max(log.find_conflict_by_term(append.prev_index, append.prev_term), log.offset)
    state.after_persist.append(
        AppendResponse(
            state.id,
            append.sender,
            state.term,
            append.prev_index,
            True,
            hint,
            log.term(hint),
            state.config.log_version,
        )
    )


def _resolve_overlap(state: State, append: Append, prev: int, entries: list[Entry]) -> list[Entry]:
    """Truncates the log at the first conflict with `entries`, and returns the entries left to append.

    Reports a violation, normally as BadState, if a committed entry would be replaced or entries of equal
    index and term differ.
    """
    log = state.log
    existing = log.range(prev + 1, prev + len(entries))
    matching = len(existing)
    # Equal terms at the end mean equal terms throughout; only a conflict is searched for.
    if existing[-1].term != entries[matching - 1].term:
        matching = next(
            position for position, entry in enumerate(existing) if entry.term != entries[position].term
        )
    if existing[:matching] != entries[:matching]:
        _report_mismatch(state, append, existing, entries)
    if matching < len(existing):
        conflict = existing[matching]
        if conflict.index <= log.commit:
            _report_violation(
                state,
                "leader completeness",
                f"entry {conflict.index} of term {conflict.term} was committed, and {append.sender},"
                f" leader of term {append.term}, replaces it by one of term {entries[matching].term}"
                f" (commit index {log.commit}, last {log.last_index})",
                conflict.index,
            )
        log.truncate(conflict.index - 1)
    return entries[matching:]


def _report_mismatch(state: State, append: Append, existing: list[Entry], entries: list[Entry]) -> None:
    """Reports a log matching violation, normally as BadState, for the first entry that has the same index and
    term as the leader's, but different data.
    """
    differing = next(entry for entry, theirs in zip(existing, entries, strict=False) if entry != theirs)
    _report_violation(
        state,
        "log matching",
        f"entry {differing.index} of term {differing.term} holds other data here than at {append.sender},"
        f" leader of term {append.term}",
        differing.index,
    )


def _report_violation(state: State, invariant: str, detail: str, index: int) -> None:
    """Raises BadState for a violated invariant, or only emits an event if a rule is broken on purpose."""
    if state.config.break_rule is None:
        raise BadState(
            f"{invariant}: {detail}; this member exits before it serves anything else. Compare the members' "
            "logs and applied digests before it is started again"
        )
    state.report_violation(invariant, detail, index)
