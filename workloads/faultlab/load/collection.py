"""Brings the histories of a load's processes together, by Locust's messages if they are in other pods.

In a load with worker pods the master is worker number 0, although it runs no users: it sets up a user's
client, and makes the final read. The others have Locust's index plus 1.
"""

import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path
from typing import Any, Final

import gevent
import gevent.event
import msgspec

from faultlab.contract.load import SERVICE_PROTOCOLS, LoadConfig, Mix
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab.history.collection import EXCERPT_BYTES, INTERVAL_S, CollectedHistory, Excerpt, build_excerpt
from faultlab.history.events import Event
from faultlab.history.gaps import Gap
from faultlab.history.merge import Batches, encode_batch, merge_batches, read_batches, read_chunks, read_lines
from faultlab.history.operations import REQUEST
from faultlab.load.own_client.log import log_path
from faultlab.load.recorder import history_path, late_path
from faultlab.load.roster import Worker
from faultlab.load.worker import BaseWorker
from faultlab.load.workloads import WORKLOADS
from faultlab.load.workloads.contract import READ

COLLECT: Final = "faultlab-collect"
EXCERPT: Final = "faultlab-excerpt"
ANSWER_TIMEOUT_S: Final = 2.0
"""A worker is asked again after this long, since a reconnection may have lost the question or the answer."""
POLL_S: Final = 0.05


def get_worker_number(config: LoadConfig, runner: Any) -> int:
    """Returns the number of the worker in the process of this runner."""
    index = getattr(runner, "worker_index", None)
    is_in_worker_pod = config.worker_pods is not None and index is not None
    return max(index or 0, 0) + is_in_worker_pod


def _list_paths(config: LoadConfig, number: int) -> list[Path]:
    """Returns the files of a worker that are collected. The master's copies have the same names."""
    return [locate(config.data_dir, number) for locate in (history_path, late_path, log_path)]


def serve_excerpts(config: LoadConfig, runner: Any, worker: BaseWorker, start_ns: int) -> None:
    """Makes a process of a worker pod answer its master's questions for its history."""
    paths = _list_paths(config, get_worker_number(config, runner))

    def answer(msg: Any, **_: Any) -> None:
        sent_ns, offsets = msg.data
        worker.recorder.flush()
        pending_ns = worker.find_pending_ns()
        lines = [read_lines(path, offset, EXCERPT_BYTES) for path, offset in zip(paths, offsets, strict=True)]
        excerpt = build_excerpt(
            offsets,
            lines,
            was_closed=worker.recorder.is_closed,
            clock=time.monotonic_ns,
            start_ns=start_ns,
            pending_ns=pending_ns,
        )
        runner.send_message(EXCERPT, (sent_ns, msgspec.msgpack.encode(excerpt)))

    runner.register_message(COLLECT, answer)


@dataclass
class _Source:
    """A process of a worker pod. It is kept after the roster has forgotten the worker."""

    worker: Worker
    history: CollectedHistory
    absent_ns: int
    """A time of the history at which it had not joined yet."""
    answered: gevent.event.AsyncResult = field(default_factory=gevent.event.AsyncResult)
    """Set to whether the worker has a backlog, when it answers."""


class HistoryCollector:
    """Copies the histories of a master's worker pods while the load runs, if it records a history."""

    def __init__(self, config: LoadConfig, runner: Any, start_ns: int) -> None:
        self.problem = ""
        """Why the histories cannot be kept."""
        self.mixes = {config.mix, *config.planned_mixes}
        """Every mix that a worker may have followed."""
        self._config = config
        self._runner = runner
        self._start_ns = start_ns
        self._sources: dict[str, _Source] = {}
        self._listed_ns = 0
        self._is_collecting = config.record
        runner.register_message(EXCERPT, self._handle_excerpt)
        gevent.spawn(self._watch_roster)

    def is_collected(self, worker: Worker) -> bool:
        """Returns whether nothing more is wanted of this worker."""
        source = self._sources.get(worker.id)
        return not self._is_collecting or (source is not None and source.history.is_complete)

    def conclude(self) -> None:
        """Waits for the whole history of each worker that is not lost, and ends the collection.

        A lost worker keeps its gap even if it returns, because the final read would miss its last writes.
        Returns when the clocks prove that all collected events are in the past.
        """
        workers = self._runner.roster.workers
        while not all(worker.is_silent or self.is_collected(worker) for worker in workers.values()):
            gevent.sleep(POLL_S)
        self._is_collecting = False
        for source in self._sources.values():
            end_ns = source.history.find_end_ns(self._start_ns)
            gevent.sleep(max(self._start_ns + end_ns - time.monotonic_ns(), 0) / 1e9)

    def read(self) -> list[Batches]:
        """Returns each worker's events so far, on the master's clock."""
        if self._is_collecting:
            self._add_sources()
        operations = _list_operations(self._config, self.mixes)
        histories: list[Batches] = []
        for source in list(self._sources.values()):
            gap = Gap(source.worker.pod, operations)
            histories.append(source.history.read(self._start_ns, gap, source.absent_ns))
            gevent.sleep(0)
        return histories

    def _watch_roster(self) -> None:
        while self._is_collecting:
            self._add_sources()
            gevent.sleep(INTERVAL_S)

    def _add_sources(self) -> None:
        """Starts to collect from the workers that have joined since the last call."""
        for worker in self._runner.roster.workers.values():
            if worker.id not in self._sources:
                history = CollectedHistory(_list_paths(self._config, worker.index + 1))
                self._sources[worker.id] = _Source(worker, history, self._listed_ns)
                gevent.spawn(self._collect, self._sources[worker.id])
        self._listed_ns = time.monotonic_ns() - self._start_ns

    def _collect(self, source: _Source) -> None:
        """Asks one worker again and again, with one question open at a time."""
        worker = source.worker
        while self._is_collecting and worker.id in self._runner.roster.workers:
            has_backlog = False
            if worker.report is not None and not worker.is_silent:  # Only then does it listen.
                source.answered = gevent.event.AsyncResult()
                question = (time.monotonic_ns(), source.history.offsets)
                self._runner.send_message(COLLECT, question, client_id=worker.id)
                has_backlog = source.answered.wait(ANSWER_TIMEOUT_S)
            if not has_backlog:
                gevent.sleep(INTERVAL_S)

    def _handle_excerpt(self, msg: Any, **_: Any) -> None:
        """Stores a worker's answer."""
        received_ns = time.monotonic_ns()
        if not self._is_collecting:
            return
        source = self._sources[msg.node_id]
        sent_ns, encoded = msg.data
        excerpt = msgspec.msgpack.decode(encoded, type=Excerpt)
        try:
            source.history.add(sent_ns, excerpt, received_ns)
        except OSError as error:
            self.problem = f"the master cannot store the history of {source.worker.pod}: {error.strerror}"
        else:
            source.answered.set(excerpt.has_backlog)


def _list_operations(config: LoadConfig, mixes: Iterable[Mix]) -> tuple[str, ...]:
    """Returns each `f` that a worker can generate under any of the mixes."""
    if config.speaks in SERVICE_PROTOCOLS:
        return (REQUEST,)
    all_weights: list[Mapping[str, int]] = [msgspec.structs.asdict(mix) for mix in mixes]
    if config.client is not None:
        all_weights = [config.client.weights or CLIENT_WORKLOADS[config.client.workload].weights]
    operations: set[str] = set()
    for weights in all_weights:
        operations.update(f for f, weight in weights.items() if weight)
    for workload in WORKLOADS.values():
        if operations.intersection(workload.changes):
            operations.add(workload.changes[0])  # It stands in for the others, as a write does for a cas.
    return tuple(sorted({READ, *operations}))


def merge_history(
    config: LoadConfig, changes: Sequence[Event], collector: HistoryCollector | None = None
) -> Iterator[bytes]:
    """Returns the history so far as NDJSON, in the order of time. `changes` are the changes to the load."""
    ordered, late, _ = _list_paths(config, 0)
    if collector is None and config.workers == 1 and not changes and not late.exists():
        return read_chunks(ordered)
    return filter(None, map(encode_batch, _merge(config, changes, collector)))


def read_events(config: LoadConfig, collector: HistoryCollector) -> Iterator[Event]:
    """Returns the events of `merge_history`, without the changes."""
    return chain.from_iterable(_merge(config, (), collector))


def _merge(config: LoadConfig, changes: Sequence[Event], collector: HistoryCollector | None) -> Batches:
    """Yields the merged events. Other greenlets run in between, or a master would miss heartbeats."""
    histories = [] if collector is None else collector.read()
    for number in range(config.workers if collector is None else 1):
        ordered, late, _ = _list_paths(config, number)
        histories.append(read_batches(ordered, late))
    for batch in merge_batches([*histories, iter([list(changes)])]):
        yield batch
        gevent.sleep(0)
