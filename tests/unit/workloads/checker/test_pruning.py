"""Leaving out the correct segments of a long register changes no verdict, stale read or lost write."""

import random
from collections import Counter
from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from faultlab.checker import check, pruning
from faultlab.history import Operation, buckets, pair_events
from faultlab.history.table import OperationTable
from faultlab_operator.judge import lost_writes

from benchmarks.common.synthetic_histories import Workload, generate

SEEDS = 60


@pytest.mark.slow
def test_a_pruned_history_gets_the_answers_of_the_whole(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(check.__globals__, "MAX_IN_MEMORY_EVENTS", 0)
    monkeypatch.setattr(buckets, "MAX_GROUP_BUCKETS", 1)
    monkeypatch.setattr(pruning, "MAX_UNPRUNED_OPERATIONS", 100)
    monkeypatch.setattr(pruning, "SEGMENT_EVENTS", 30)
    pruned: Counter[str] = Counter()
    for seed in range(SEEDS):
        rng = random.Random(seed)
        values = rng.choice([None, None, 40])
        events = generate(Workload(200, 3, 2, hot=0.7, info=0.05, values=values, pause_ns=4_000_000), seed)
        reads = [event for event in events if (event.f, event.type) == ("read", "ok")]
        if seed % 2:
            rng.choice([rng.choice(reads)] * 4 + reads[-1:]).value = rng.choice(reads).value
        operations = pair_events(events)
        table, whole, found = OperationTable(operations), check(events, "mixed"), check(iter(events), "mixed")
        assert (found.result, found.key, found.operations) == (whole.result, whole.key, 200), seed
        assert lost_writes.measure_staleness(table) == lost_writes.measure_staleness(operations), seed
        assert lost_writes.check_durability(table) == lost_writes.check_durability(operations), seed
        assert lost_writes.check_durability(table).staleness == lost_writes.measure_staleness(operations), (
            seed
        )
        view = pruning.PrunedBuckets(table.keyed, 1)
        assert len(view.load(0)) == view.sizes[0]
        pruned[whole.result] += view.sizes[0] < 150
    assert min(pruned["valid"], pruned["invalid"]) > SEEDS // 8


@pytest.mark.parametrize(
    ("positions", "change"),
    [
        pytest.param([30], {"start": 5, "end": 6}, id="lines out of order"),
        pytest.param(range(20, 50), {"f": "read", "value": None, "result": 19}, id="too long without a cut"),
        pytest.param([30], {"model": "write-once"}, id="another model"),
        pytest.param([30], {"f": "append"}, id="not a register"),
    ],
)
def test_a_key_that_cannot_be_cut_is_kept_whole(
    monkeypatch: pytest.MonkeyPatch, positions: Sequence[int], change: dict[str, object]
) -> None:
    monkeypatch.setattr(pruning, "MAX_UNPRUNED_OPERATIONS", 20)
    monkeypatch.setattr(pruning, "SEGMENT_EVENTS", 10)
    operations = [Operation(2 * n + 1, n, "write", "k", n, n, "ok", 10 * n, 10 * n + 1) for n in range(70)]
    assert pruning.PrunedBuckets(buckets.GroupedBuckets(operations), 1).omitted
    for position in positions:
        operations[position] = replace(operations[position], **change)
    view = pruning.PrunedBuckets(buckets.GroupedBuckets(operations), 1)
    assert (view.omitted, view.load(0)) == ([], operations)
