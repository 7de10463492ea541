"""Judges a set that only grows, for `broadcast` and `g-set`."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from faultlab.checker.sets import find_unexpected_values
from faultlab.contract.summary import Figure
from faultlab.history import Operation
from faultlab.intervals import Intervals
from faultlab.sim.loop import MS
from faultlab.text import format_count
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import format_list, format_seconds, format_times
from faultlab_course.maelstrom.protocol import Reply
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.workloads.carriers import CarrierSearch, CarryingMessages, sample_evenly
from faultlab_course.maelstrom.workloads.tracing import ValueTrace

NOTHING_LOST: Final = Check(
    "nothingLost", "Does every node's final read have each value that was acknowledged or read before?"
)
NOTHING_INVENTED: Final = Check("nothingInvented", "Did reads return only values that were added, each once?")
_VALUES_TRACED: Final = 5


def null_as_empty(reply: Reply) -> Reply:
    """Replaces a null value by an empty list, because Go encodes an empty slice as null."""
    return reply._replace(value=reply.value or [])


class GrowingSet:
    """The adds and the successful reads of a run."""

    def __init__(self, record: Record, add: str) -> None:
        self.record = record
        self._add = add
        self.reads = [read for read in record.get_operations("read") if read.outcome == "ok"]
        self.adds: dict[int, Operation] = {}
        """Each element's first add that may have happened."""
        self.known_ns: dict[int, int] = {}
        """When each element was acknowledged or first read, whichever came first."""
        for operation in record.get_operations(add):
            if operation.outcome != "fail":
                self.adds.setdefault(operation.value, operation)
            if operation.outcome == "ok":
                self._mark_known(operation.value, operation)
        unread = set(self.adds)
        for read in sorted(self.reads, key=lambda read: read.end or 0):
            for element in unread.intersection(read.result):
                self._mark_known(element, read)
                unread.remove(element)

    def _mark_known(self, element: int, operation: Operation) -> None:
        """Records the operation's end as the time since which the element surely exists, if it is the
        earliest.
        """
        assert operation.end is not None
        self.known_ns[element] = min(operation.end, self.known_ns.get(element, operation.end))

    def judge(self) -> Iterator[Finding]:
        """Yields the finding on lost values, and then the finding on invented values."""
        yield self._check_lost()
        yield self._check_invented()

    def stable_latencies_ms(self) -> list[int]:
        """Returns the sorted stable latencies of the elements in the last read.

        An element's latency is the time from when it was known to the start of the last read that lacked it.
        """
        undecided = set(self.reads[-1].result).intersection(self.known_ns) if self.reads else set()
        latencies: list[int] = []
        for read in reversed(self.reads):
            for element in undecided.difference(read.result):
                latencies.append(max(0, read.start - self.known_ns[element]) // MS)
                undecided.remove(element)
        return [0] * len(undecided) + sorted(latencies)

    def _check_lost(self) -> Finding:
        """Returns the finding on whether each final read has all values known to exist before it began."""
        finals = self.record.get_final_operations("read")
        missing: dict[str, dict[int, Operation]] = {}
        for node, reads in finals.items():
            for read in reversed(reads):
                for element in self.known_ns.keys() - set(read.result):
                    if self.known_ns[element] < read.start:
                        missing.setdefault(node, {})[element] = read
        if missing:
            return self._report_loss(missing)
        if unread := [node for node, reads in finals.items() if not reads]:
            return NOTHING_LOST.unknown(f"no final read succeeded on {format_list(unread)}")
        if not self.known_ns:
            return NOTHING_LOST.unknown("no value was acknowledged, so none could be lost")
        return NOTHING_LOST.passed(f"every node has all {format_count(len(self.known_ns), 'value')}")

    def _report_loss(self, missing: dict[str, dict[int, Operation]]) -> Finding:
        """Returns the failed finding, with the story of one lost element.

        `missing` has, by node and element, the final read that lacks the element.
        """
        lost: set[int] = set()
        for lacking in missing.values():
            lost.update(lacking)
        adds: dict[int, list[Operation]] = {}
        for add in self.record.get_operations(self._add):
            if add.outcome != "fail":
                adds.setdefault(add.value, []).append(add)
        element, carried = _choose_clearest_loss(
            CarrierSearch(self.record, adds), [value for value in adds if value in lost]
        )
        read = next(elements[element] for elements in missing.values() if element in elements)
        returned = [other_read for other_read in self.reads if element in other_read.result]
        fate = ValueTrace(self.record, adds[element], returned, read, carried).explain()
        return NOTHING_LOST.failed(fate.story, adds[element][0], read)._replace(
            messages=fate.messages,
            blamed=fate.blamed,
            figures=[Figure("valuesLost", "Values missing on some node", len(lost), harm=True)],
            lost={node: sorted(elements) for node, elements in missing.items()},
        )

    def _check_invented(self) -> Finding:
        """Returns the finding on whether any read has a value that nobody added, or has a value twice."""
        in_order = sorted([*self.adds.values(), *self.reads], key=lambda operation: operation.start)
        unexpected = find_unexpected_values(
            in_order, self._add, lambda read: Intervals.from_values(read.result)
        )
        first, elements = next(unexpected, (None, Intervals()))
        for read in sorted(self.reads, key=lambda read: read.end or 0):
            read_text = f"{read.member}'s read at {format_seconds(read.start)}"
            if read is first:
                return NOTHING_INVENTED.failed(
                    f"{read_text} has {min(elements)}, although no client had added it, "
                    "or the add was refused",
                    read,
                )
            if len(set(read.result)) < len(read.result):
                ordered = sorted(read.result)
                element = next(value for value, successor in pairwise(ordered) if value == successor)
                return NOTHING_INVENTED.failed(
                    f"{read_text} has {element} {format_times(ordered.count(element))}",
                    self.adds[element],
                    read,
                    advice="A value can arrive more than once: keep a set, not a list.",
                )
        return NOTHING_INVENTED.passed(f"{format_count(len(self.reads), 'read')} had only what was added")


def _choose_clearest_loss(carriers: CarrierSearch, lost: Sequence[int]) -> tuple[int, CarryingMessages]:
    """Returns a lost value and the messages that carried it, preferring an unambiguous one."""
    first = carriers.find(lost[0])
    if first.ambiguous:
        for element in sample_evenly(lost, _VALUES_TRACED)[1:]:
            if not (carried := carriers.find(element)).ambiguous:
                return element, carried
    return lost[0], first
