"""The rules that most models share: given the writes that a read had to see, what follows from its result?"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

from faultlab.checker.consistency.graph import Cycle, DependencyGraph, Edge
from faultlab.checker.consistency.history import Key, Node, Read
from faultlab.checker.consistency.result import Violation
from faultlab.checker.consistency.steps import describe_operation


def require_visible(graph: DependencyGraph, read: Read, required: int, *, order: bool = True) -> None:
    """Raises Cycle if the read misses one of the `required` writes of its key.

    A register hides all writes but one. With `order`, edges are added that make that one the latest.
    """
    key = read.key
    if key.is_list or not read.observed:
        if missing := required & ~read.elements:
            raise _build_missed_write_cycle(graph, read, missing.bit_length() - 1)
        return
    source = read.observed[0]
    earlier = graph.earlier[key]
    for number in graph.iter_latest_writes(key, required & ~(earlier[source] | 1 << source)):
        if earlier[number] >> source & 1:
            raise _build_missed_write_cycle(graph, read, number)
        if order:
            graph.add(key.writers[number], key.writers[source], "ww", read)


def _build_missed_write_cycle(graph: DependencyGraph, read: Read, number: int) -> Cycle:
    """Returns the cycle that shows that write `number` of the key precedes a read that missed it."""
    writer = read.key.writers[number]
    back = Edge(read.node, writer, "rw", read, graph.round)
    return Cycle(graph, [*graph.find_path(writer, read.node, graph.round), back])


def _deduplicate_list_reads(reads: Iterable[Read]) -> Iterable[Read]:
    """Returns one read for each distinct result of each list, leaving out the empty reads."""
    return {(read.key, read.observed): read for read in reads if read.elements}.values()


def order_elements(graph: DependencyGraph, reads: Iterable[Read]) -> None:
    """Adds edges that order appends as these reads list them."""
    for read in _deduplicate_list_reads(reads):
        graph.history.budget.check()
        for first, second in pairwise(read.observed):
            graph.add(read.key.writers[first], read.key.writers[second], "ww", read)


def find_inversions(key: Key, earlier: Sequence[int]) -> Iterator[Edge]:
    """Yields an edge for each pair of appends that a read lists in the opposite order to `earlier`."""
    for read in _deduplicate_list_reads(key.reads):
        later = read.elements
        for number in read.observed:
            later ^= 1 << number
            if wrong := earlier[number] & later:
                yield Edge(key.writers[number], key.writers[wrong.bit_length() - 1], "ww", read)


def find_longest_read(key: Key) -> Read:
    """Returns the longest read of a list, which must have been read.

    Of equally long reads, prefers one that shows its own transaction's append.
    """
    return max(key.reads, key=lambda read: (len(read.observed), read.shows_own))


def find_unread_appends(longest: Read) -> list[Node]:
    """Returns the transactions that took effect and appended to the list, but are missing from its longest
    read.
    """
    return [
        node
        for number, node in enumerate(longest.key.writers)
        if node.session is not None and not longest.elements >> number & 1
    ]


def require_prefixes(graph: DependencyGraph, key: Key) -> None:
    """Raises Violation unless all reads of a list are prefixes of one sequence.

    The list only grows at its end, so edges are added that put the appends which nobody read last.
    """
    if not key.is_list or not key.reads:
        return
    longest = find_longest_read(key)
    listed = longest.listed
    for read in key.reads:
        if (own := read.listed) != listed[: len(own)]:
            both = [read.node.operation, longest.node.operation]
            message = (
                f"{'; '.join(map(describe_operation, both))}. "
                f"Neither read of {key.name} is a prefix of the other"
            )
            raise Violation("incompatible order", message, both)
    if listed:
        for writer in find_unread_appends(longest):
            graph.add(key.writers[listed[-1]], writer, "ww", longest)
