"""Runs the search over a whole history: in memory, or key by key from disk on several cores."""

from collections.abc import Sequence
from functools import partial
from itertools import chain
from operator import attrgetter
from typing import NamedTuple

from faultlab.checker.models.base import Model, MutexModel
from faultlab.checker.order import tighten_uncertain_times
from faultlab.checker.owners import find_foreign_release
from faultlab.checker.partition import KeySets, partition
from faultlab.checker.pruning import PrunedBuckets
from faultlab.checker.rounds import SearchOutcome, search_partitions
from faultlab.history.buckets import GroupedBuckets, split_into_batches
from faultlab.history.events import HistoryError
from faultlab.history.keyed import extract_keys, has_tuples, split_tuples
from faultlab.history.operations import Operation


class HistorySearchResult(NamedTuple):
    """The outcome of searching a whole history, with what is needed to describe it."""

    finding: SearchOutcome
    keys: int
    release: Operation | None = None
    """A release by a process that had not acquired the lock; see `find_foreign_release`."""
    operations: Sequence[Operation] = ()
    """At least the operations on an invalid partition's keys, failed ones included."""


class _KeysAreJoined(Exception):
    """An operation touches a key that may be in another bucket."""


def search_in_memory(
    model: Model, operations: Sequence[Operation], deadline: float, memory_bytes: int
) -> HistorySearchResult:
    """Searches a history whose operations are in the order of their invocations. Raises HistoryError."""
    operations = tighten_uncertain_times(extract_keys(operations))
    partitions = partition(operations, model)
    finding = search_partitions(model, partitions, deadline, memory_bytes)
    return HistorySearchResult(finding, len(partitions), _find_foreign_release(model, operations), operations)


def search_on_disk(
    model: Model, groups: GroupedBuckets, deadline: float, memory_bytes: int, cores: int
) -> HistorySearchResult:
    """Searches for an order of operations that are grouped by key on disk, bucket by bucket on several cores,
    and returns what `search_in_memory` would. Regroups them if operations join keys. Raises HistoryError and
    OSError.
    """
    if has_tuples(groups):
        groups = GroupedBuckets(split_tuples(groups))
    if groups.uncertain:
        processes = GroupedBuckets(groups, by=attrgetter("process"))
        groups = GroupedBuckets(
            chain.from_iterable(tighten_uncertain_times(processes.load(bucket)) for bucket in processes.sizes)
        )
    if None not in groups.bucket_of:
        view = PrunedBuckets(groups, cores) if model.name in ("cas-register", "mixed") else groups
        try:
            return _search_buckets(model, view, deadline, memory_bytes, cores, joined=False)
        except _KeysAreJoined:
            pass
    keys = KeySets()
    for batch in split_into_batches(groups):
        keys.add(batch, model)
    groups = GroupedBuckets(groups, by=lambda operation: keys.find_root(model.keys(operation)[0]))
    found = _search_buckets(model, groups, deadline, memory_bytes, cores, joined=True)
    return found._replace(keys=len(keys.list_sets()))


def _search_buckets(
    model: Model, groups: GroupedBuckets, deadline: float, memory_bytes: int, cores: int, *, joined: bool
) -> HistorySearchResult:
    """Searches the buckets in parallel. `joined` says that keys which are used together are in the same
    bucket.

    Unfinished buckets start again with eight times as many rounds, so no search has to be kept meanwhile.
    """

    def search(rounds: int, limit: int, operations: list[Operation]) -> HistorySearchResult | HistoryError:
        keys = KeySets()
        try:
            partitions = partition(operations, model, keys)
            if not joined and not keys.parent.keys() <= {operation.key for operation in operations}:
                raise _KeysAreJoined
            finding = search_partitions(model, partitions, deadline, limit, rounds)
        except HistoryError as error:
            return error
        return HistorySearchResult(finding, len(partitions), _find_foreign_release(model, operations))

    results: dict[int, HistorySearchResult] = {}
    buckets = list(groups.sizes)
    rounds = 1
    workers = groups.count_workers(cores)
    while buckets and not _list_buckets_with_outcome(results, "invalid"):
        outcomes = groups.map(
            partial(search, rounds, memory_bytes // workers), buckets, workers, "checking keys"
        )
        if errors := [outcome for outcome in outcomes.values() if isinstance(outcome, HistoryError)]:
            raise min(errors, key=lambda error: error.event or 0)
        results |= {
            bucket: outcome
            for bucket, outcome in outcomes.items()
            if isinstance(outcome, HistorySearchResult)
        }
        buckets = _list_buckets_with_outcome(results, "unfinished")
        rounds = 8 * rounds
        if not buckets and workers > 1:
            # With all of the memory, so that the answer does not depend on the number of cores.
            buckets = _list_buckets_with_outcome(results, "out of memory")
            workers = 1
    return _combine_results(groups, results)


def _combine_results(groups: GroupedBuckets, results: dict[int, HistorySearchResult]) -> HistorySearchResult:
    """Merges the buckets' results. The worst wins: invalid, out of memory, out of time, then ordered."""
    keys = sum(result.keys for result in results.values())
    for kind in ("invalid", "out of memory", "out of time"):
        if buckets := _list_buckets_with_outcome(results, kind):
            first = min(buckets, key=lambda bucket: results[bucket].finding.name)
            return HistorySearchResult(
                results[first].finding, keys, None, groups.load(first) if kind == "invalid" else ()
            )
    coarse = tuple(sorted(chain.from_iterable(result.finding.coarse for result in results.values())))
    releases = [result.release for result in results.values() if result.release is not None]
    return HistorySearchResult(
        SearchOutcome("ordered", coarse=coarse), keys, min(releases, key=attrgetter("index"), default=None)
    )


def _list_buckets_with_outcome(results: dict[int, HistorySearchResult], kind: str) -> list[int]:
    return [bucket for bucket, result in results.items() if result.finding.kind == kind]


def _find_foreign_release(model: Model, operations: Sequence[Operation]) -> Operation | None:
    """Returns a release by a process that does not hold the lock; None if none, or if it is no mutex."""
    return find_foreign_release(operations) if isinstance(model, MutexModel) else None
