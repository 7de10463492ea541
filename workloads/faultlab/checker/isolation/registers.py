"""Infers the order of a register's versions, as far as reads show it.

From snapshot isolation up, a transaction that reads a key and then writes it makes the very next version.
That joins versions into runs. Nothing shows the order of the runs, except that the initial state is first.
"""

from collections.abc import Hashable, Iterator, Mapping

from faultlab.checker.isolation.transactions import Key
from faultlab.checker.isolation.versions import Pairs, Resolved, Run, Versions

INITIAL = -1
Read = tuple[str, int, Hashable]
"""A key's name, the reader and the value."""


def find_possible_sources(key: Key) -> Iterator[tuple[Read, list[int]]]:
    """Yields each read with the transactions that it may have read from: one, if values are unique.

    Writers that would make the read an anomaly are left out, unless there are no others.
    """
    overwritten = _find_overwritten_writes(key)
    for number, value in key.scalars:
        writers = [INITIAL] if value is None else []
        if value in key.writer:
            writers += dict.fromkeys([key.writer[value], *key.repeated.get(value, ())])
        if len(writers) > 1:
            good = [writer for writer in writers if writer != number and (writer, value) not in overwritten]
            writers = good or writers[:1]
        yield (key.name, number, value), writers


def _find_overwritten_writes(key: Key) -> set[tuple[int, Hashable]]:
    """Returns the writes whose transaction left another value in the key."""
    final = {number: second for number, _, second in key.previous}
    return {(number, first) for number, first, _ in key.previous if first != final[number]}


def resolve_register(key: Key, resolved: Resolved, source_of: Mapping[Read, int]) -> None:
    """Adds the key's versions and findings to `resolved`.

    A read that `source_of` lacks adds no edge, but is a finding if its value was aborted or never written.
    """
    overwritten = _find_overwritten_writes(key)
    wr = Pairs([], [])
    rw = Pairs([], [])
    readers: dict[int, list[int]] = {}
    for number, value in key.scalars:
        source = source_of.get((key.name, number, value))
        if source is None:
            if value not in key.writer and value in key.failed:
                resolved.note("G1a", key, (number, key.failed[value]), value)
            elif value not in key.writer:
                resolved.note("thin-air-read", key, (number,), value)
        elif source == number:
            resolved.note("future-read", key, (number,), value)
        elif (source, value) in overwritten:
            resolved.note("G1b", key, (number, source), value)
        else:
            readers.setdefault(source, []).append(number)
            if source != INITIAL:
                wr.befores.append(source)
                wr.afters.append(number)
    updates = [(number, source_of.get((key.name, number, value), number)) for number, value in key.updates]
    updates = [(number, source) for number, source in updates if source != number]
    resolved.note_lost_update(key, updates)
    successor = {source: number for number, source in reversed(updates)}
    for source, number in successor.items():
        rw.befores.extend(readers.get(source, ()))
        rw.afters.extend([number] * len(readers.get(source, ())))

    def run_from(first: int) -> Run:
        last = first
        while last in successor:
            last = successor[last]
        return Run(first, last, readers.get(last, []))

    writers = set(key.writer.values())
    for further_writers in key.repeated.values():
        writers.update(further_writers)
    blind = sorted(writers.difference(number for number, _ in updates))
    loose = [run_from(number) for number in blind if resolved.committed[number]]
    resolved.versions.append(Versions(key, wr, rw, Pairs([], []), run_from(INITIAL), loose))
