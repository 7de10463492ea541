"""Proves without a search that a register whose values are written once has an order within uncertain times.

As in `zones`, a write, the swaps that follow from it and the reads of their values are adjacent in every
order, and form a *chain*. But a process's operations now overlap, so times alone no longer keep them in turn.
The chains are therefore sorted topologically, by real time and by the order of each process.
"""

import heapq
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from math import inf

from faultlab.checker.order import find_process_links
from faultlab.checker.search.witness import to_accesses
from faultlab.checker.search.zones import NO_VALUE, Access
from faultlab.history.operations import Operation


def chains_have_order(operations: Sequence[Operation]) -> bool:
    """Returns True only if these are operations on a register, and linearizable in the certain order.

    They must be sorted by start, and each process's must be in order.
    """
    accesses = to_accesses(operations)
    if accesses is None:
        return False
    links = find_process_links(operations)
    order = list(_sort_chains(_build_chains(accesses), accesses, links))
    return _is_linearization(order, accesses, links)


def _build_chains(accesses: Sequence[Access]) -> list[list[int]]:
    """Returns the positions of each chain's accesses, in order. The first chain begins with null."""
    writers = {access[3]: position for position, access in enumerate(accesses) if access[3] is not NO_VALUE}
    readers: defaultdict[Hashable, list[int]] = defaultdict(list)
    swaps: dict[Hashable, int] = {}
    heads: list[int] = []
    # A write with an unknown outcome took effect only if something depends on it.
    effective = [position for position, access in enumerate(accesses) if access[1] != inf]
    for position in effective:
        _, _, need, make = accesses[position]
        if need is NO_VALUE:
            heads.append(position)
            continue
        if make is NO_VALUE:
            readers[need].append(position)
        else:
            swaps[need] = position
        if need in writers and accesses[writers[need]][1] == inf:
            effective.append(writers.pop(need))

    def follow(value: Hashable) -> Iterator[int]:
        yield from readers.pop(value, ())
        while value in swaps:
            position = swaps.pop(value)
            yield position
            value = accesses[position][3]
            yield from readers.pop(value, ())

    return [list(follow(None)), *([head, *follow(accesses[head][3])] for head in heads)]


def _sort_chains(
    chains: Sequence[Sequence[int]], accesses: Sequence[Access], links: Mapping[int, int]
) -> Iterator[int]:
    """Yields the chains' positions in an order that is a linearization if any is (Kahn's algorithm)."""
    chain_of = {position: number for number, chain in enumerate(chains) for position in chain}
    followers: defaultdict[int, list[int]] = defaultdict(list)
    waiting = [0] * len(chains)
    for position, before in links.items():
        if position in chain_of and before in chain_of and chain_of[position] != chain_of[before]:
            followers[chain_of[before]].append(chain_of[position])
            waiting[chain_of[position]] += 1
    returned = [-inf, *(min(accesses[position][1] for position in chain) for chain in chains[1:])]
    called = [max((accesses[position][0] for position in chain), default=0) for chain in chains]
    ready = sorted((called[number], number) for number in range(len(chains)) if not waiting[number])
    placed: set[int] = set()
    for first in sorted(range(len(chains)), key=returned.__getitem__):
        while first not in placed:
            # Before the chain that returns first, only those can come that were called by then.
            number = heapq.heappop(ready)[1] if ready and ready[0][0] <= returned[first] else first
            if number in placed:
                continue
            placed.add(number)
            yield from chains[number]
            for follower in followers[number]:
                waiting[follower] -= 1
                if not waiting[follower]:
                    heapq.heappush(ready, (called[follower], follower))


def _is_linearization(order: Sequence[int], accesses: Sequence[Access], links: Mapping[int, int]) -> bool:
    """Replays the order, so that no proof rests on how it was found."""
    value: Hashable = None
    latest_start = -inf
    done: set[int] = set()
    for position in order:
        start, end, need, make = accesses[position]
        if end < latest_start or (need is not NO_VALUE and need != value) or position in done:
            return False
        if position in links and links[position] not in done:
            return False
        latest_start = max(latest_start, start)
        done.add(position)
        if make is not NO_VALUE:
            value = make
    return all(position in done for position, access in enumerate(accesses) if access[1] != inf)
