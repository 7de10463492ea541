"""Tracks proposed writes until their clients have a reply.

The replies that a client can get, and why each is correct:

- the write's result, once the entry applied at the proposal's index has the proposal's term;
- `-NOTLEADER`, a definite failure, once an entry of another term is applied there. An index is decided only
  once, so the proposal can never commit (paper, 5.3, log matching);
- `-UNKNOWN` after a timeout, because another leader may or may not still commit the write.

Losing the leadership decides nothing by itself, so it causes no reply.
"""

from collections.abc import Sequence

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Slot

MAX_PROPOSALS = 65_536
"""The limit on pending proposals. A batch that would exceed it is refused with -BUSY."""

REPLACED = error_line(
    "NOTLEADER the write lost its place in the log to another leader's entry; nothing happened"
)
OUTCOME_UNKNOWN = error_line("UNKNOWN the write was not decided in time; it may or may not happen")


class Proposal(msgspec.Struct, gc=False):
    """A write that waits for its index to be applied. `older` is an earlier term's write at that index."""

    term: int
    slot: Slot
    deadline_s: float
    older: Proposal | None = None


class Proposals:
    """The proposals of one member, by index."""

    def __init__(self, member: str) -> None:
        self._member = member
        self._by_index: dict[int, Proposal] = {}

    def __len__(self) -> int:
        return len(self._by_index)

    def add(self, first_index: int, term: int, slots: Sequence[Slot], deadline_s: float) -> None:
        """Tracks a batch of writes at the consecutive indexes that `Raft.propose` gave them."""
        by_index = self._by_index
        for index, slot in enumerate(slots, first_index):
            by_index[index] = Proposal(term, slot, deadline_s, by_index.pop(index, None))

    def on_applied(self, index: int, term: int, result: Result) -> None:
        """Replies to the proposals at `index`, where an entry of `term` was applied: with `result` to the
        proposal of that term, and with REPLACED to any other.
        """
        proposal = self._by_index.pop(index, None)
        while proposal is not None:
            if proposal.term == term:
                proposal.slot.resolve(result, self._member, term)
            else:
                proposal.slot.resolve(REPLACED, None, None)
            proposal = proposal.older

    def expire(self, now_s: float) -> int:
        """Answers timed-out proposals with an unknown outcome; returns their number."""
        late = [index for index, proposal in self._by_index.items() if proposal.deadline_s <= now_s]
        for index in late:
            proposal: Proposal | None = self._by_index.pop(index)
            while proposal is not None:
                proposal.slot.resolve(OUTCOME_UNKNOWN, None, None)
                proposal = proposal.older
        return len(late)

    def abandon(self) -> None:
        """Answers all proposals with an unknown outcome, at shutdown."""
        self.expire(float("inf"))
