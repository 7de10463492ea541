"""Infers the order of a list's versions: its longest read shows it, and unread appends come after that."""

import graphlib
from collections import Counter
from collections.abc import Hashable, Iterator
from itertools import chain, compress, pairwise

from faultlab.checker.isolation.transactions import Key
from faultlab.checker.isolation.versions import Pairs, Resolved, Run, Versions

_Read = tuple[int, list[Hashable]]


def iter_observed_writers(key: Key) -> Iterator[int | None]:
    """Yields the writer of each element that was read, None where there is none."""
    elements = chain(key.longest, *[read for _, read in key.strays])
    return map(key.writer.get, elements)


def resolve_list(key: Key, resolved: Resolved) -> None:
    """Adds the key's versions and findings to `resolved`; only findings if two reads disagree on the order.

    The key's `scalars` must all be null, and its elements unique.
    """
    reader = key.longest_reader
    order = key.longest
    readers = key.readers + [number for number, _ in key.scalars]
    lengths = key.lengths + [0] * len(key.scalars)
    resolved.note_lost_update(key, key.updates)
    listed = set(order)
    if key.strays or len(listed) < len(order) or not listed <= key.writer.keys():
        # Some read is wrong at read committed, so only the order of the writes is still of interest.
        reads = _remove_invalid_elements(key, resolved, [(reader, order), *key.strays])
        longest = max(reads, key=lambda read: len(read[1]))
        if other := next((read for read in reads if read[1] != longest[1][: len(read[1])]), None):
            _record_divergence(key, resolved, reads, other, longest)
            return
        reader, order = longest
        readers = []
        lengths = []
    if key.previous:
        _check_own_order(key, resolved, (reader, order))
        _check_intermediate(key, resolved, order, readers, lengths)
    _add_versions(key, resolved, order, readers, lengths)


def _add_versions(
    key: Key, resolved: Resolved, order: list[Hashable], readers: list[int], lengths: list[int]
) -> None:
    """Adds to `resolved` the dependencies of a list with this order, of which `readers[i]` saw the first
    `lengths[i]`. Unread appends become loose versions, and a read of the reader's own later append a finding.
    """
    writer = key.writer
    size = len(order)
    writers = [writer[element] for element in order]
    # A read of nothing has no source, and one of everything no known successor: both become loops.
    sources = [writers[n - 1] if n else number for number, n in zip(readers, lengths, strict=True)]
    successors = [writers[n] if n < size else number for number, n in zip(readers, lengths, strict=True)]
    for number, n in compress(
        zip(readers, lengths, strict=True), map(int.__eq__, readers, sources, strict=False)
    ):
        if n:
            resolved.note("future-read", key, (number,), order[n - 1])
    start = Run(-1, writers[-1] if writers else -1, [])
    loose = []
    updater = -1
    if size < len(writer):
        # Appends that nobody read come after all that were read, in an unknown order.
        unread = {writer[element] for element in writer.keys() - order}
        loose = [Run(number, number, []) for number in sorted(unread) if resolved.committed[number]]
        start.readers.extend(compress(readers, map(size.__eq__, lengths)))
        updater = next((number for number in start.readers if number in unread), -1)
    wr = Pairs(sources, readers)
    rw = Pairs(readers, successors)
    ww = Pairs(writers[:-1], writers[1:])
    resolved.versions.append(Versions(key, wr, rw, ww, start, loose, updater))


def _remove_invalid_elements(key: Key, resolved: Resolved, reads: list[_Read]) -> list[_Read]:
    """Records a finding for each element that is aborted, never written or duplicated, and returns the reads
    without such elements. Of duplicates, the first stays.
    """
    cleaned: list[_Read] = []
    for number, read in reads:
        counts = Counter(read)
        for element, count in counts.items():
            if element not in key.writer and element in key.failed:
                resolved.note("G1a", key, (number, key.failed[element]), element)
            elif element not in key.writer:
                resolved.note("thin-air-read", key, (number,), element)
            if count > 1:
                resolved.note("duplicate-elements", key, (number,), element)
        cleaned.append((number, [element for element in counts if element in key.writer]))
    return cleaned


def _record_divergence(key: Key, resolved: Resolved, reads: list[_Read], one: _Read, other: _Read) -> None:
    """Records that two reads of a list disagree on its order.

    Each read still orders the appends in it, so those edges are added unless they contradict each other.
    """
    resolved.note("incompatible-order", key, (one[0], other[0]), one[1], other[1])
    neighbours = dict.fromkeys(chain.from_iterable(pairwise(read) for _, read in reads))
    sorter: graphlib.TopologicalSorter[Hashable] = graphlib.TopologicalSorter()
    for first, second in neighbours:
        sorter.add(second, first)
    try:
        sorter.prepare()
    except graphlib.CycleError:
        return
    ww = Pairs([key.writer[first] for first, _ in neighbours], [key.writer[last] for _, last in neighbours])
    resolved.versions.append(Versions(key, Pairs([], []), Pairs([], []), ww, Run(-1, -1, []), []))


def _check_own_order(key: Key, resolved: Resolved, read: _Read) -> None:
    """Records a finding if the read lists one transaction's appends in an order other than the one it made
    them in.
    """
    positions = {element: position for position, element in enumerate(read[1])}
    for number, first, second in key.previous:
        if second in positions and positions.get(first, len(positions)) > positions[second]:
            resolved.note("reordered-appends", key, (read[0], number), second, first)


def _check_intermediate(
    key: Key, resolved: Resolved, order: list[Hashable], readers: list[int], lengths: list[int]
) -> None:
    """Records G1b if a read ends in the middle of another transaction's appends."""
    unfinished = {first for _, first, _ in key.previous}
    ends = {length for length, element in enumerate(order, start=1) if element in unfinished}
    if ends.isdisjoint(lengths):
        return
    for number, length in zip(readers, lengths, strict=True):
        if length in ends and (writer := key.writer[order[length - 1]]) != number:
            resolved.note("G1b", key, (number, writer), order[length - 1])
