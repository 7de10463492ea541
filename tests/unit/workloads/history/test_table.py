"""A table on disk behaves like the list of its operations, and workers fail cleanly."""

import os
import random
import signal
import subprocess
import sys
import tracemalloc
from contextlib import suppress

import psutil
import pytest

from faultlab.history import Operation, buckets, pair_events
from faultlab.history.parallel import parallel_map
from faultlab.history.table import (
    OperationTable,
    exclude_operations,
    group_by_key,
    select_active_between,
    select_started_between,
)

from benchmarks.common.synthetic_histories import Workload, generate

S = 10**9


@pytest.fixture(autouse=True)
def small_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(buckets, "BATCH_SIZE", 200)


@pytest.mark.parametrize("hidden", [slice(0), slice(20, 90)])
def test_a_table_equals_its_list(hidden: slice) -> None:
    everything = pair_events(generate(Workload(500, duration_ns=S), 1))
    table = exclude_operations(OperationTable(reversed(everything)), everything[hidden])
    listed = exclude_operations(everything, everything[hidden])
    assert (len(table), list(table), list(reversed(table))) == (len(listed), listed, listed[::-1])
    assert (table[0], table[-1], table[10:200:3]) == (listed[0], listed[-1], listed[10:200:3])
    assert dict(group_by_key(table)) == dict(group_by_key(listed))
    start, end = listed[200].start, listed[260].start
    assert list(select_started_between(table, start, end)) == listed[200:260]
    near = {op.index for op in select_active_between(table, start, end)}
    assert {op.index for op in listed if op.start <= end and (op.completed or 0) >= start} <= near
    assert len(near) < len(listed)
    with pytest.raises(IndexError):
        table[len(listed)]


def test_operations_that_arrive_in_any_order_are_read_back_by_time() -> None:
    everything = pair_events(generate(Workload(900, duration_ns=S), 2))
    shuffled = random.Random(1).sample(everything, len(everything))
    assert list(OperationTable(shuffled)) == everything


def test_a_table_writes_only_late_operations_twice_and_reads_each_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    in_order = [
        Operation(n, n, "write", f"k{n % 3}", n, None, "info", n * S // 50, None) for n in range(1000)
    ]
    written, read = [], []
    append, read_block = buckets.Buckets.append, buckets.Buckets._read

    def appending(self, bucket, operations):
        written.extend(operations)
        return append(self, bucket, operations)

    def reading(self, offset, length):
        read.append((self, offset))
        return read_block(self, offset, length)

    monkeypatch.setattr(buckets.Buckets, "append", appending)
    monkeypatch.setattr(buckets.Buckets, "_read", reading)
    # The first operation completes last, and so each batch ends just inside the next second.
    table = OperationTable([*in_order[1:], in_order[0]])
    assert len(written) == 1000 + 1 + 4 * 49
    assert list(table) == in_order
    assert len(read) == len(set(read))


def test_a_table_does_not_keep_its_operations_in_memory() -> None:
    tracemalloc.start()
    try:
        table = OperationTable(
            Operation(n, 0, "write", "k", f"{n:01000}", None, "ok", n * S // 100, n * S // 100 + 1)
            for n in range(5000)
        )
        assert sum(len(operation.value) for operation in table) == 5_000_000
        assert tracemalloc.get_traced_memory()[1] < 2_500_000
    finally:
        tracemalloc.stop()


def test_tasks_run_in_several_processes_that_end_afterwards() -> None:
    pids = dict(parallel_map(lambda _: os.getpid(), range(6), 2))
    assert sorted(pids) == list(range(6))
    assert len(set(pids.values()) - {os.getpid()}) == 2
    assert not any(map(psutil.pid_exists, pids.values()))


def test_a_workers_error_or_death_reaches_the_caller() -> None:
    with pytest.raises(ZeroDivisionError):
        list(parallel_map(lambda task: 1 / task, range(3), 2))
    with pytest.raises(ChildProcessError, match="killed"):
        list(parallel_map(lambda _: signal.raise_signal(signal.SIGKILL), range(2), 2))


def test_busy_workers_end_when_their_parent_is_killed() -> None:
    program = (
        "import os, time; from faultlab.history.parallel import parallel_map\n"
        "list(parallel_map(lambda _: (os.write(1, b'.'), time.sleep(120)), range(2), 2))"
    )
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as parent:
        assert parent.stdout is not None
        assert parent.stdout.read(2) == b".."
        workers = psutil.Process(parent.pid).children()
        parent.kill()
        try:
            parent.communicate(timeout=30)  # The pipe stays open as long as a worker lives.
        finally:
            for worker in workers:
                with suppress(psutil.NoSuchProcess):
                    worker.kill()
