"""The edges of a fault among up to 250 pods, of which there may be 62,250. Pure.

A status lists a few edges one by one, and stores larger sets as a matrix of bits. Proofs probe a sample of
them.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final

from faultlab.contract.run import CutEdge

MAX_LISTED: Final = 512
"""More edges than this are not listed one by one."""
MAX_FULLY_PROBED: Final = 32
"""A partition is probed on every edge if the system has at most this many members."""
_CACHED_FAULTS: Final = 16

type SourcesByTarget = Mapping[str, frozenset[str]]
"""A set of directed edges, as the source pods of each target pod."""


def group_sources_by_target(edges: Iterable[CutEdge]) -> SourcesByTarget:
    """Returns, for each pod that is the target of an edge, the pods at which its edges begin."""
    grouped: dict[str, set[str]] = {}
    for edge in edges:
        grouped.setdefault(edge.target, set()).add(edge.source)
    return {target: frozenset(sources) for target, sources in grouped.items()}


def count_edges(edges: SourcesByTarget) -> int:
    """Returns the number of directed edges, which is the sum of all targets' sources."""
    return sum(map(len, edges.values()))


def collect_endpoints(edges: SourcesByTarget) -> frozenset[str]:
    """Returns the pods that are the source or the target of any edge."""
    return frozenset(target for target, sources in edges.items() if sources).union(*set(edges.values()))


def restrict_edges(edges: SourcesByTarget, pods: Iterable[str]) -> SourcesByTarget:
    """Returns the edges that have both ends among these pods; a target may be left with no sources."""
    kept = frozenset(pods)
    return {target: sources & kept for target, sources in edges.items() if target in kept}


def to_pairs(edges: SourcesByTarget) -> list[tuple[str, str]]:
    """Returns the edges as sorted (source, target) pairs."""
    return sorted((source, target) for target, sources in edges.items() for source in sources)


def to_matrix(edges: SourcesByTarget) -> tuple[list[str], list[str]]:
    """Encodes the edges as (pods, rows).

    Each pod's row is a hexadecimal number whose bit N is set if pod N is among its sources.
    """
    pods = sorted(collect_endpoints(edges))
    bits = {pod: 1 << index for index, pod in enumerate(pods)}
    rows: list[str] = []
    for pod in pods:
        row = sum(bits[source] for source in edges.get(pod, ()))
        rows.append(f"{row:x}")
    return pods, rows


@lru_cache(maxsize=_CACHED_FAULTS)
def from_matrix(pods: tuple[str, ...], rows: tuple[str, ...]) -> SourcesByTarget:
    """Decodes the result of `to_matrix`. It is cached, because a status is parsed several times a second."""
    decoded = {}
    for row in set(rows):
        bits = int(row, 16)
        decoded[row] = frozenset(pod for index, pod in enumerate(pods) if bits >> index & 1)
    return {pod: decoded[row] for pod, row in zip(pods, rows, strict=False) if decoded[row]}


@lru_cache(maxsize=_CACHED_FAULTS)
def list_matrix_edges(pods: tuple[str, ...], rows: tuple[str, ...]) -> tuple[CutEdge, ...]:
    """Returns the sorted edges of a matrix from `to_matrix`."""
    return tuple(CutEdge(source, target) for source, target in to_pairs(from_matrix(pods, rows)))


def choose_covering_sample(edges: SourcesByTarget) -> list[tuple[str, str]]:
    """Returns a sample of sorted (source, target) pairs, with an edge to every target and from every source.

    The sample is always the same for the same edges. It takes both directions between two pods where it can,
    because each new pair of pods costs two entries in the kernel's neighbour table, which has 1,024.
    """
    chosen: set[tuple[str, str]] = set()
    uses_as_source: Counter[str] = Counter()
    reached: set[str] = set()

    def choose(source: str, target: str) -> None:
        for sender, receiver in ((source, target), (target, source)):
            if sender in edges.get(receiver, ()):
                chosen.add((sender, receiver))
                uses_as_source[sender] += 1
                reached.add(receiver)

    targets = sorted(target for target, sources in edges.items() if sources)
    for target in targets:
        if target not in reached:
            unused = edges[target].difference(uses_as_source)
            choose(min(unused) if unused else _pick_least_used(edges[target], uses_as_source), target)
    all_sources = frozenset[str]().union(*set(edges.values()))
    for number, source in enumerate(sorted(all_sources.difference(uses_as_source))):
        possible = [target for target in targets if source in edges[target]]
        choose(source, possible[number % len(possible)])
    return sorted(chosen)


def _pick_least_used(sources: Iterable[str], uses_as_source: Mapping[str, int]) -> str:
    """Returns the source with the fewest uses so far; of equal sources, the first by name."""
    return min(sorted(sources), key=uses_as_source.__getitem__)
