"""Draws the next operation: its kind by the mix, its key by the distribution, all from one seed.

The table of workloads defines what can be drawn. The only operation that this module knows is the read.

Workloads have no random generators of their own, so a seed gives the same operations in a pod and in a
simulation.
"""

import random
from collections.abc import Callable, Iterable, Mapping
from itertools import accumulate

import msgspec

from faultlab.contract.load import Keys, Mix, TransactionSettings
from faultlab.history.events import Event
from faultlab.history.operations import READS
from faultlab.load.distributions import DISTRIBUTIONS, Sequential
from faultlab.load.weighted_choice import make_chooser
from faultlab.load.worker_settings import Share, Traffic
from faultlab.load.workloads import WORKLOADS
from faultlab.load.workloads.contract import (
    READ,
    Answer,
    Channel,
    Invocation,
    Keyspace,
    SoleWorkload,
    Workload,
)
from faultlab.load.workloads.list_transactions import ListTransactions


class WorkloadMix:
    """The workloads of one process, mixed with the weights of a LoadTest.

    Reads are spread over the workloads in the same proportion as their writes. A workload without weight is
    not read.
    """

    def __init__(
        self,
        mix: Mix | Mapping[str, int],
        keys: Keys,
        *,
        seed: int,
        worker: int,
        workers: int = 1,
        prefix: str = "",
        transactions: TransactionSettings | None = None,
        sole: Callable[[Keyspace, random.Random], SoleWorkload] | None = None,
        numbers_from: int | None = None,
    ) -> None:
        """Builds the mix for one process.

        With `transactions`, every operation is a transaction on lists. With `sole`, every operation belongs
        to that workload, and `mix` has the operations' weights by name. For `numbers_from` see `Keyspace`.
        """
        self._random = random.Random(seed * 1_000_003 + worker)
        keyspace = self._keyspace = Keyspace(
            keys.count,
            worker=worker,
            value_bytes=keys.value_bytes,
            hot_items=keys.hot_items,
            numbers_from=numbers_from,
        )
        keyspace.name_keys(prefix, keys)
        self._workloads: dict[str, Workload] = {name: make(keyspace) for name, make in WORKLOADS.items()}
        # What has no weight is never drawn, so a workload at the table's end leaves old seeds as they were.
        self._workload_by_write: dict[str, Workload] = {}
        for workload in self._workloads.values():
            self._workload_by_write |= dict.fromkeys(workload.changes, workload)
        self._mixed = list(self._workloads.values())[:1]
        self._shares = [1]
        self._weigh(mix)
        self._key_settings = keys
        self._place = (worker, workers)
        self._keys = DISTRIBUTIONS[keys.distribution](keys, self._random, *self._place)
        self._on_lists = ListTransactions(keyspace, transactions, self._random) if transactions else None
        self._sole: SoleWorkload | None = sole(keyspace, self._random) if sole else self._on_lists
        self.has_unbounded_keys = keys.distribution == "sequential" or transactions is not None
        """Whether only the history knows which keys were written, so that `list_final_reads` is of no use."""

    def change(self, traffic: Traffic) -> None:
        """Draws by this mix and distribution from now on.

        The keyspace and the workloads stay. So values stay unique, and a key keeps its name and its type.
        """
        self._keyspace.name_keys(traffic.prefix, traffic.first_keys)
        self._weigh(traffic.mix)
        if (keys := traffic.keys) != self._key_settings:
            self._key_settings = keys
            self._keys = DISTRIBUTIONS[keys.distribution](keys, self._random, *self._place)
        self.has_unbounded_keys = True

    def take_share(self, share: Share) -> None:
        """Notes this process's new place among those of the load, which sequential keys depend on."""
        self._place = (share.rank, share.workers)
        if isinstance(self._keys, Sequential):
            self._keys.take_share(share)

    @property
    def next_key(self) -> int:
        """The number that the `sequential` distribution takes next; 0 before its first write."""
        return self._keys.reached if isinstance(self._keys, Sequential) else 0

    def _weigh(self, mix: Mix | Mapping[str, int]) -> None:
        """Sets the weights of the operations. A mix without writes goes on reading what was read before."""
        weights: Mapping[str, int] = msgspec.structs.asdict(mix) if isinstance(mix, Mix) else mix
        kinds = (READ, *self._workload_by_write) if isinstance(mix, Mix) else tuple(weights)
        self._choose = make_chooser(self._random, kinds, list(accumulate(weights[f] for f in kinds)))
        shares: dict[str, int] = {}
        for name, workload in self._workloads.items():
            shares[name] = sum(weights.get(f, 0) for f in workload.changes)
        if any(shares.values()):
            self._mixed = [self._workloads[name] for name, share in shares.items() if share]
            self._shares = [share for share in shares.values() if share]

    @property
    def saw_long_fork(self) -> bool:
        """Whether two reads of this process's list transactions have shown a long fork."""
        return self._on_lists is not None and self._on_lists.saw_long_fork

    def draw(self, at_s: float = 0.0) -> Invocation:
        """Draws the operation at `at_s` after the load's start. It depends only on the seed, earlier outcomes
        and, for a moving hot spot, the time."""
        f = self._choose()
        number = self._keys.next(reads=f in READS, at_s=at_s)
        workload = self._sole or (self._workload_by_write[f] if f != READ else self._pick_workload_to_read())
        return workload.draw(f, number)

    def list_final_reads(self) -> list[Invocation]:
        """Returns the reads that all workloads in the mix make at the end of a run, to see the keys' last
        values.
        """
        reads: list[Invocation] = []
        for workload in self._mixed:
            reads += workload.list_final_reads()
        return reads

    def list_final_reads_for(self, history: Iterable[Event]) -> list[Invocation]:
        """Returns the final reads of only those keys that a history may have changed, sorted by key."""
        changed = {
            event.key: (self._sole or self._workload_by_write[event.f]).type
            for event in history
            if event.type == "invoke" and event.f in self._workload_by_write and event.key is not None
        }
        return [Invocation(READ, key, None, changed[key]) for key in sorted(changed)]

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends the operation once through its workload."""
        return (self._sole or self._workloads[operation.type]).perform(channel, operation, timeout_s)

    def _pick_workload_to_read(self) -> Workload:
        """Returns one of the mixed workloads, drawn at random by their shares."""
        if len(self._mixed) == 1:
            return self._mixed[0]
        return self._random.choices(self._mixed, self._shares)[0]
