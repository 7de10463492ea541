"""Runs the search over a whole history: in memory, or key by key from disk on several cores."""

from collections.abc import Sequence
from functools import partial
from itertools import chain
from operator import attrgetter
from typing import NamedTuple

from faultlab.checker.models.base import Model, MutexModel
from faultlab.checker.order import certain_times
from faultlab.checker.owners import foreign_release
from faultlab.checker.partition import KeySets, partition
from faultlab.checker.pruning import Pruned
from faultlab.checker.rounds import Finding, search_parts
from faultlab.history.buckets import Groups, batches
from faultlab.history.events import HistoryError
from faultlab.history.keyed import has_tuples, split_tuples, with_keys
from faultlab.history.operations import Operation


class Searched(NamedTuple):
    """The outcome of searching a whole history, with what is needed to describe it."""

    finding: Finding
    keys: int
    release: Operation | None = None
    """A release by a process that had not acquired the lock; see `find_foreign_release`."""
    operations: Sequence[Operation] = ()
    """At least the operations on an invalid partition's keys, failed ones included."""


class _KeysAreJoined(Exception):
    """An operation touches a key that may be in another bucket."""


def search_in_memory(
    model: Model, operations: Sequence[Operation], deadline: float, memory_bytes: int
) -> Searched:
    """Searches a history whose operations are in the order of their invocations. Raises HistoryError."""
    operations = certain_times(with_keys(operations))
    partitions = partition(operations, model)
    finding = search_parts(model, partitions, deadline, memory_bytes)
    return Searched(finding, len(partitions), _release(model, operations), operations)


def search_on_disk(model: Model, groups: Groups, deadline: float, memory_bytes: int, cores: int) -> Searched:
    """Like `search_in_memory`, for operations that are grouped by key on disk.

    Raises HistoryError and OSError.
    """
    if has_tuples(groups):
        groups = Groups(split_tuples(groups))
    if groups.uncertain:
        processes = Groups(groups, by=attrgetter("process"))
        groups = Groups(
            chain.from_iterable(certain_times(processes.load(bucket)) for bucket in processes.sizes)
        )
    if None not in groups.bucket_of:
        view = Pruned(groups, cores) if model.name in ("cas-register", "mixed") else groups
        try:
            return _search_buckets(model, view, deadline, memory_bytes, cores, joined=False)
        except _KeysAreJoined:
            pass
    keys = KeySets()
    for batch in batches(groups):
        keys.add(batch, model)
    groups = Groups(groups, by=lambda operation: keys.root(model.keys(operation)[0]))
    found = _search_buckets(model, groups, deadline, memory_bytes, cores, joined=True)
    return found._replace(keys=len(keys.sets()))


def _search_buckets(
    model: Model, groups: Groups, deadline: float, memory_bytes: int, cores: int, *, joined: bool
) -> Searched:
    """Searches the buckets in parallel. `joined` says that keys which are used together are in the same
    bucket.

    Unfinished buckets start again with eight times as many rounds, so no search has to be kept meanwhile.
    """

    def search(rounds: int, limit: int, operations: list[Operation]) -> Searched | HistoryError:
        keys = KeySets()
        try:
            partitions = partition(operations, model, keys)
            if not joined and not keys.parent.keys() <= {operation.key for operation in operations}:
                raise _KeysAreJoined
            finding = search_parts(model, partitions, deadline, limit, rounds)
        except HistoryError as error:
            return error
        return Searched(finding, len(partitions), _release(model, operations))

    results: dict[int, Searched] = {}
    buckets, rounds, workers = list(groups.sizes), 1, groups.workers(cores)
    while buckets and not _with_kind(results, "invalid"):
        outcomes = groups.map(
            partial(search, rounds, memory_bytes // workers), buckets, workers, "checking keys"
        )
        if errors := [outcome for outcome in outcomes.values() if isinstance(outcome, HistoryError)]:
            raise min(errors, key=lambda error: error.event or 0)
        results |= {bucket: outcome for bucket, outcome in outcomes.items() if isinstance(outcome, Searched)}
        buckets, rounds = _with_kind(results, "unfinished"), 8 * rounds
        if not buckets and workers > 1:
            # With all of the memory, so that the answer does not depend on the number of cores.
            buckets, workers = _with_kind(results, "out of memory"), 1
    return _combined(groups, results)


def _combined(groups: Groups, results: dict[int, Searched]) -> Searched:
    keys = sum(result.keys for result in results.values())
    for kind in ("invalid", "out of memory", "out of time"):
        if buckets := _with_kind(results, kind):
            first = min(buckets, key=lambda bucket: results[bucket].finding.name)
            return Searched(
                results[first].finding, keys, None, groups.load(first) if kind == "invalid" else ()
            )
    coarse = tuple(sorted(chain.from_iterable(result.finding.coarse for result in results.values())))
    releases = [result.release for result in results.values() if result.release is not None]
    return Searched(
        Finding("ordered", coarse=coarse), keys, min(releases, key=attrgetter("index"), default=None)
    )


def _with_kind(results: dict[int, Searched], kind: str) -> list[int]:
    return [bucket for bucket, result in results.items() if result.finding.kind == kind]


def _release(model: Model, operations: Sequence[Operation]) -> Operation | None:
    return foreign_release(operations) if isinstance(model, MutexModel) else None
