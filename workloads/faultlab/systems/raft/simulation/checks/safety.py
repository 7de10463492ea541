"""Checks Raft's invariants at every step (paper, figure 3; thesis, chapter 3).

All checks are incremental. An entry is checked when it is written, synced, committed and applied, a leader
when it is elected, and a state at regular intervals. The checker keeps what the cluster has acknowledged so
far, and never reads through a member's log.

- election safety: a term has one leader;
- log matching: an index and a term identify one entry, and the entry before it;
- commitment: what a leader commits is durable on a majority of each half of its configuration, and ends with
  an entry of its own term (5.4.2);
- leader completeness: a leader has every entry that was committed in an earlier term;
- state machine safety: all members apply the same entry at an index, and reach the same state;
- no committed entry is lost: a member that has seen the term of a commit never replaces the committed entry;
- durability: a member restarts with every entry and vote that it had made durable.
"""

from collections.abc import Callable, Iterable

from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Entry, HardState, SnapshotMeta
from faultlab.systems.raft.storage.store import Recovered
from faultlab.text import join_names

WINDOW = 4096
"""The number of entries before a snapshot that are kept for comparison. It bounds the memory of long runs."""

ReportViolation = Callable[[str, str], None]
"""Called with a member and a description of the invariant that it violated."""


class CommittedEntry:
    """The term of a committed entry, and the term (`by_term`) of the leader that committed it."""

    __slots__ = ("by_term", "term")

    def __init__(self, term: int, by_term: int) -> None:
        self.term = term
        self.by_term = by_term


class ShadowLog:
    """The terms of one process's log, as handed to its storage."""

    __slots__ = ("base", "base_term", "last", "terms")

    def __init__(self, base: int, base_term: int, entries: Iterable[Entry]) -> None:
        self.base = base
        """The last index that a snapshot covers."""
        self.base_term = base_term
        self.terms: dict[int, int] = {}
        self.last = base
        for entry in entries:
            self.terms[entry.index] = entry.term
            self.last = entry.index

    def term(self, index: int) -> int | None:
        """Returns the term of the entry at `index`; None if it is missing or compacted."""
        return self.base_term if index == self.base else self.terms.get(index)

    def write(self, entries: list[Entry]) -> None:
        """Appends entries. Each replaces the log from its index on: one sync may cover several Readys."""
        terms = self.terms
        for entry in entries:
            if entry.index <= self.last:
                for index in range(entry.index, self.last + 1):
                    terms.pop(index, None)
            terms[entry.index] = entry.term
            self.last = entry.index

    def compact(self, index: int) -> None:
        """Forgets the terms up to an index, if the log has it."""
        if index in self.terms:
            self.base, self.base_term = index, self.terms[index]
            self.terms = {later: term for later, term in self.terms.items() if later > index}

    def install(self, index: int, term: int) -> None:
        """Restarts the log after a snapshot with this index and term."""
        self.terms.clear()
        self.base = self.last = index
        self.base_term = term


class DurableState:
    """The state that one member has made durable and must never lose."""

    __slots__ = ("log", "state", "uuid")

    def __init__(self, log: ShadowLog, state: HardState, uuid: str) -> None:
        self.log = log
        self.state = state
        self.uuid = uuid


class SafetyChecker:
    """Checks Raft's safety properties across the cluster."""

    def __init__(self, report: ReportViolation) -> None:
        self._report = report
        self._leaders: dict[int, str] = {}
        self._entries: dict[tuple[int, int], tuple[int, bytes, int]] = {}
        """For each (index, term): the previous entry's term, and the entry's data and kind."""
        self._durable: dict[tuple[int, int], dict[str, None]] = {}
        """For each (index, term): the members that have synced the entry."""
        self._members: dict[str, DurableState] = {}
        self._committed: dict[int, CommittedEntry] = {}
        self._states: dict[int, str] = {}
        """The fingerprint of the state after each index that was compared."""
        self.commit = 0
        """The highest index that anybody has committed."""

    def check_elected(self, member: str, term: int, log: ShadowLog) -> None:
        """Records the leader of `term`, and reports a violation if the term has another leader (election
        safety) or the log lacks a committed entry (leader completeness).
        """
        first = self._leaders.setdefault(term, member)
        if first != member:
            self._report(member, f"election safety: {first} and {member} both lead term {term}")
        for index in range(log.base + 1, self.commit + 1):
            entry = self._committed.get(index)
            if entry is not None and entry.by_term < term and log.term(index) != entry.term:
                self._report(
                    member,
                    f"leader completeness: {member} became leader of term {term} without entry {index},"
                    f" which was committed in term {entry.by_term}",
                )
                return

    def check_written(self, member: str, entries: list[Entry], log: ShadowLog) -> None:
        """Writes entries to a member's shadow log, replacing it from the first one's index on.

        Reports a violation if they overwrite a committed entry or break log matching.
        """
        known = self._entries
        if entries[0].index <= log.last:
            self._check_overwritten(member, entries, log)
        log.write(entries)
        previous_term = log.term(entries[0].index - 1) or 0
        for entry in entries:
            index = entry.index
            term = entry.term
            first_previous, first_data, first_kind = known.setdefault(
                (index, term), (previous_term, entry.data, entry.kind)
            )
            if first_previous != previous_term or first_data != entry.data or first_kind != entry.kind:
                self._report(
                    member,
                    f"log matching: entry {index} of term {term} at {member} differs from that of another"
                    f" member, or follows one of term {previous_term} in place of {first_previous}",
                )
            previous_term = term

    def check_started(self, member: str, recovered: Recovered) -> ShadowLog:
        """Checks that a starting member has everything that it synced before, and returns its shadow log.

        A member whose data has a different uuid has lost its state. Peers must refuse it; see
        `report_revived`.
        """
        snapshot = recovered.snapshot
        entries = recovered.entries
        log = ShadowLog(snapshot.index, snapshot.term, entries)
        durable = self._members.get(member)
        if durable is not None and durable.uuid == recovered.uuid:
            self._check_durability(member, durable, log, recovered.hard_state)
        shadow = ShadowLog(snapshot.index, snapshot.term, entries)
        self._members[member] = DurableState(shadow, recovered.hard_state, recovered.uuid)
        self._note_durable(member, entries)
        return log

    def forget_member(self, member: str) -> None:
        """Forgets a member that has left for good."""
        self._members.pop(member, None)

    def report_revived(self, member: str) -> None:
        """Reports that peers accepted a member whose data was replaced."""
        self._report(member, f"durability: {member} is back without the data that it had acknowledged")

    def record_synced(
        self, member: str, entries: list[Entry], state: HardState | None, installed: SnapshotMeta | None
    ) -> None:
        """Records what a member has made durable: an installed snapshot, entries and a hard state."""
        durable = self._members[member]
        if installed is not None:
            durable.log.install(installed.index, installed.term)
        if entries:
            durable.log.write(entries)
            self._note_durable(member, entries)
        if state is not None:
            durable.state = state

    def _note_durable(self, member: str, entries: list[Entry]) -> None:
        """Records that the member has each entry, identified by index and term, on its disk."""
        durable = self._durable
        for entry in entries:
            durable.setdefault((entry.index, entry.term), {})[member] = None

    def _check_durability(self, member: str, durable: DurableState, log: ShadowLog, state: HardState) -> None:
        """Reports a violation if a restarted member has lost a durable term, vote or entry.

        A shorter log is legal only if its end was replaced, which shows as a different last term.
        """
        old = durable.state
        if state.term < old.term or (state.term == old.term and old.vote not in (None, state.vote)):
            self._report(
                member,
                f"durability: {member} comes back with term {state.term}, vote {state.vote}, and had made "
                f"durable term {old.term}, vote {old.vote}",
            )
        last = log.last
        is_cut = last < durable.log.base or durable.log.term(last) == log.term(last)
        if last < durable.log.last and is_cut:
            self._report(
                member,
                f"durability: {member} comes back with entries up to {last}, and had made those up to "
                f"{durable.log.last} durable",
            )

    def check_committed(
        self, member: str, commit: int, term: int, log: ShadowLog, configurations: tuple[Configuration, ...]
    ) -> None:
        """Checks an advance of a member's commit index in `term`.

        For a leader, `configurations` are those before and after the advance, one of which it used. For any
        other member they are empty.
        """
        if commit > self.commit:
            stored_by = self._find_holders(commit, log)
            if configurations and not any(_is_quorum(stored_by, candidate) for candidate in configurations):
                holders = f"only on {join_names(sorted(stored_by))}" if stored_by else "on no disk"
                configuration = configurations[-1]
                voters = f"its {len(configuration.voters)} voters"
                if configuration.outgoing:
                    voters = f"both the old and the new voters ({configuration.describe()})"
                self._report(
                    member,
                    f"commitment: {member}, leader of term {term}, commits entry {commit} while it is"
                    f" {holders}, which is not a majority of {voters}",
                )
            if configurations and log.term(commit) not in (None, term):
                self._report(
                    member,
                    f"commitment: {member}, leader of term {term}, commits entry {commit} of the earlier"
                    f" term {log.term(commit)} by counting its copies, though it may still be replaced",
                )
            for index in range(self.commit + 1, commit + 1):
                entry_term = log.term(index)
                if entry_term is not None:
                    self._committed[index] = CommittedEntry(entry_term, term)
            self.commit = commit

    def check_installed(self, member: str, snapshot: SnapshotMeta, last_index: int, log: ShadowLog) -> None:
        """Records that a snapshot replaced a member's log, and checks that no old entries remain after it.

        `last_index` is where the member's log ends now, without the new entries of the same Ready.
        """
        log.install(snapshot.index, snapshot.term)
        if last_index > snapshot.index:
            self._report(
                member,
                f"log matching: {member} keeps entries {snapshot.index + 1} to {last_index} behind a snapshot"
                f" up to entry {snapshot.index} of term {snapshot.term}, which they did not follow",
            )

    def compact(self, member: str, snapshot_index: int, log: ShadowLog) -> None:
        """Forgets everything that lies more than WINDOW entries before a member's new snapshot."""
        horizon = snapshot_index - WINDOW
        if horizon <= 0:
            return
        log.compact(horizon)
        if member in self._members:
            self._members[member].log.compact(horizon)
        self._entries = {key: entry for key, entry in self._entries.items() if key[0] > horizon}
        self._durable = {key: holders for key, holders in self._durable.items() if key[0] > horizon}
        self._committed = {index: entry for index, entry in self._committed.items() if index > horizon}
        self._states = {index: state for index, state in self._states.items() if index > horizon}

    def check_applied(self, member: str, entries: list[Entry]) -> None:
        """Reports a violation if a member applies an entry of another term than the one committed at its
        index.
        """
        for entry in entries:
            committed = self._committed.get(entry.index)
            if committed is None:
                continue
            if committed.term != entry.term:
                self._report(
                    member,
                    f"state machine safety: {member} applies entry {entry.index} of term {entry.term},"
                    f" although the committed entry {entry.index} is of term {committed.term}",
                )
                return

    def check_state(self, member: str, index: int, fingerprint: str) -> None:
        """Records the first fingerprint of a state after `index`, and reports a violation if a later one
        differs.
        """
        if self._states.setdefault(index, fingerprint) != fingerprint:
            self._report(
                member,
                f"state machine safety: after entry {index} the state of {member} differs from another's,"
                " though the entries are the same",
            )

    def _check_overwritten(self, member: str, entries: list[Entry], log: ShadowLog) -> None:
        """Reports a violation if `entries` overwrite or truncate a committed entry in the member's log.

        A member that has never seen the term of the commit was not part of its majority. Raft lets a delayed
        message of an earlier leader overwrite that member's copy, which the current leader then restores.

        The sender's term is not known here, only those of its entries. So a later leader that sends nothing
        but old entries to such a member passes too, and `check_elected` reports that it lacks the entry.
        """
        new_terms = {entry.index: entry.term for entry in entries}
        latest_term = max(self._members[member].state.term, entries[-1].term)
        for index in range(entries[0].index, log.last + 1):
            committed = self._committed.get(index)
            if committed is None or latest_term < committed.by_term:
                continue
            if log.term(index) == committed.term != new_terms.get(index):
                self._report(
                    member,
                    f"no committed entry is lost: {member} gives up entry {index} of term {committed.term}",
                )
                return

    def _find_holders(self, index: int, log: ShadowLog) -> dict[str, None]:
        """Returns the members that have synced the entry which `log` has at `index`."""
        term = log.term(index)
        return {} if term is None else self._durable.get((index, term), {})


def _is_quorum(members: dict[str, None], configuration: Configuration) -> bool:
    """Returns whether `members` are a majority of each half. Does not use quorum.py, which is under test."""
    for half in (configuration.voters, configuration.outgoing):
        if half and len(members.keys() & half) <= len(half) // 2:
            return False
    return True
