"""Counts and write times of a whole history, gathered in one pass, at 16 bytes per successful write."""

from array import array
from bisect import insort
from collections import defaultdict
from collections.abc import Iterable, Sequence

from faultlab.history.operations import READS, Operation
from faultlab.history.table import once_per_run


class Totals:
    """Summarizes operations, which may be added in any order. Times are nanoseconds."""

    def __init__(self, operations: Iterable[Operation] = ()) -> None:
        self.outcomes = {"ok": 0, "fail": 0, "info": 0}
        self.members: set[str | None] = set()
        """The members that clients were connected to."""
        self.error_codes: set[str] = set()
        """The first word of each error."""
        self.end_ns = 0
        """The last start or completion."""
        self.first_write_ns: int | None = None
        self.last_write_ns: int | None = None
        """The start of the last write, whatever its outcome."""
        self.acknowledged = array("q")
        """The completion times of successful writes, in ascending order."""
        self.by_term: defaultdict[int, array[int]] = defaultdict(lambda: array("q"))
        self.by_member: defaultdict[str | None, array[int]] = defaultdict(lambda: array("q"))
        """The same times by term or, for writes without one, by the member that answered. Members are in the
        order in which their first such writes began, which breaks ties between them."""
        self.last_end_ns: dict[str, int] = {}
        """The latest `end` of a successful write, by `f`."""
        self._first_by_member: dict[str | None, tuple[int, int]] = {}
        self.add(operations)

    def add(self, operations: Iterable[Operation]) -> None:
        """Adds the operations to the outcomes, members, error codes, writes and end time.

        It is fastest if they are roughly in the order of time.
        """
        outcomes = self.outcomes
        members = self.members
        for op in operations:
            # `Operation.completed`, inlined for speed.
            completed = (op.given_up if op.end is None else op.end - op.widened[1]) or op.start
            if not members:
                self.end_ns = op.start  # Times may be negative.
            if completed > self.end_ns:
                self.end_ns = completed
            outcomes[op.outcome] += 1
            members.add(op.member)
            if op.error:
                self.error_codes.add(op.error.partition(" ")[0])
            if op.f not in READS:
                self._add_write(op, completed)
        for member in sorted(self.by_member, key=self._first_by_member.__getitem__):
            self.by_member[member] = self.by_member.pop(member)

    def _add_write(self, op: Operation, completed: int) -> None:
        """Updates the first and last write times.

        For an acknowledged write, also stores its completion time, overall and by term or member.
        """
        if self.first_write_ns is None or op.start < self.first_write_ns:
            self.first_write_ns = op.start
        if self.last_write_ns is None or op.start > self.last_write_ns:
            self.last_write_ns = op.start
        if op.outcome == "ok" and op.end is not None:
            if op.end >= self.last_end_ns.get(op.f, op.end):
                self.last_end_ns[op.f] = op.end
            if op.term is None:
                group_times = self.by_member[op.last_member]
                order = (op.start, op.index)
                if not group_times or order < self._first_by_member[op.last_member]:
                    self._first_by_member[op.last_member] = order
            else:
                group_times = self.by_term[op.term]
            for times in (self.acknowledged, group_times):
                if times and completed < times[-1]:
                    insort(times, completed)
                else:
                    times.append(completed)


@once_per_run
def compute_totals(operations: Sequence[Operation]) -> Totals:
    """Returns the totals of a whole run. They are computed only once for a table."""
    return Totals(operations)
