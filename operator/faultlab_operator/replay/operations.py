"""Derives outcome counts per tick, and the holders of locks, from a past run's history."""

import gzip
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.load import round_percentile
from faultlab.contract.locks import parse_tenure_owner
from faultlab.contract.web_ui import TICK_MS, Hold, Holds, Slice, Tick
from faultlab.history.events import Event
from faultlab.history.operations import CAS_MISMATCH, NEMESIS
from faultlab.history.progress import report_progress
from faultlab.history.reading import read_events
from faultlab.history.source import DECOMPRESSION_ERRORS
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.steady.requests import RequestClassifier
from faultlab_operator.runs.decoding import decode_stored
from faultlab_operator.runs.limits import is_long
from faultlab_operator.runs.record import replace_file

CACHE_FILE = "ticks.json.gz"
_BATCH_SIZE = 500
_MAX_HANDOVERS = 24
"""How many changes of holder per tick are shown at their exact time. Further ones are sampled."""


class _TickCounts:
    """The counters of one tick."""

    def __init__(self) -> None:
        self.ended = {"ok": 0, "fail": 0, "info": 0}
        self.latencies_ms: list[float] = []
        self.handovers = 0

    def to_slice(self) -> Slice:
        """Returns the tick's counts by outcome, with its median and 99th percentile of latency."""
        latencies_ms = sorted(self.latencies_ms)
        return Slice(
            **self.ended, p50_ms=round_percentile(latencies_ms, 50), p99_ms=round_percentile(latencies_ms, 99)
        )


class _TickCache(msgspec.Struct):
    """The saved ticks of a history.

    `source` identifies the file and the arguments that they were made from.
    """

    source: str
    ticks: list[Tick | Holds]


class TickBuilder:
    """Turns events into ticks, one batch at a time. A builder serves one pass over a history.

    `since_ms` is the Unix time of the history's time 0, `load` the load's id, and `system` the lock system's
    id, if any. `requests` classifies the requests of a service.
    """

    def __init__(
        self, since_ms: int, load: str, system: str | None, requests: RequestClassifier | None = None
    ) -> None:
        self.since_ms = since_ms
        self.load = load
        self.system = system
        self._requests = requests
        self._due: dict[int | str, int] = {}
        self._held: dict[tuple[str, str], Hold] = {}
        self._last_emitted: tuple[Hold, ...] = ()
        self._counts = _TickCounts()
        self._end_ms = since_ms - since_ms % TICK_MS + TICK_MS

    def advance(self, events: Iterable[Event]) -> Iterator[Tick | Holds]:
        """Counts the events, and yields the ticks that end before the last, and the changes of holder."""
        due = self._due
        requests = self._requests
        system = self.system
        end_ns = (self._end_ms - self.since_ms) * NS_PER_MS
        for event in events:
            process = event.process
            now = event.time
            if process == NEMESIS:
                continue
            while now >= end_ns:
                yield from self._emit_tick()
                end_ns += TICK_MS * NS_PER_MS
            if event.type == "invoke":
                due[process] = now if event.intended is None or now < event.intended else event.intended
            elif process in due:
                latency_ns = now - due.pop(process)
                outcome = event.type if requests is None else requests.classify_completion(event, latency_ns)
                if event.error == CAS_MISMATCH:  # The store has served it.
                    outcome = "ok"
                self._counts.ended[outcome] += 1
                if outcome == "ok":
                    self._counts.latencies_ms.append(latency_ns / NS_PER_MS)
            if system is None:
                continue
            _update_tenures(self._held, event, self.since_ms)
            if self._counts.handovers < _MAX_HANDOVERS and self._last_emitted != tuple(self._held.values()):
                self._counts.handovers += 1
                self._last_emitted = tuple(self._held.values())
                yield Holds(self.since_ms + now // NS_PER_MS, system, self._last_emitted)

    def finish(self) -> Iterator[Tick | Holds]:
        """Yields the last tick, after which nobody holds a lock."""
        yield Tick(self._end_ms, loads={self.load: self._counts.to_slice()})
        if self.system is not None and self._last_emitted:
            yield Holds(self._end_ms, self.system)

    def _emit_tick(self) -> Iterator[Tick | Holds]:
        """Yields the current tick, and the locks' holders if they changed, then begins the next tick."""
        end_ms = self._end_ms
        yield Tick(end_ms, loads={self.load: self._counts.to_slice()})
        if self.system is not None and self._last_emitted != tuple(self._held.values()):
            self._last_emitted = tuple(self._held.values())
            yield Holds(end_ms, self.system, self._last_emitted)
        self._counts = _TickCounts()
        self._end_ms = end_ms + TICK_MS


def load_ticks(path: Path, ticker: TickBuilder) -> Iterable[Tick | Holds]:
    """Returns a history's outcome counts per tick and its holders of locks, as `compute_ticks` does.

    For a long history, which takes minutes, the result is cached on disk.
    """
    if not is_long(path):
        return compute_ticks(path, ticker)
    file = path.with_name(CACHE_FILE)
    source = _build_cache_key(path, ticker)
    with suppress(OSError, msgspec.DecodeError, *DECOMPRESSION_ERRORS):
        cache = decode_stored(gzip.decompress(file.read_bytes()), _TickCache)
        if cache.source == source:
            return cache.ticks
    documents = list(compute_ticks(path, ticker))
    _save_cache(file, _TickCache(source, documents))
    return documents


def read_events_and_cache_ticks(path: Path, ticker: TickBuilder) -> Iterator[Event]:
    """Yields a history's events. Once all are consumed, it saves their ticks for `load_ticks`."""
    source = _build_cache_key(path, ticker)

    def iter_batches() -> Iterator[list[Event]]:
        documents: list[Tick | Holds] = []
        events = iter(read_events(path))
        while batch := list(islice(events, _BATCH_SIZE)):
            yield batch
            documents += ticker.advance(batch)
        _save_cache(path.with_name(CACHE_FILE), _TickCache(source, [*documents, *ticker.finish()]))

    return chain.from_iterable(iter_batches())


def _build_cache_key(path: Path, ticker: TickBuilder) -> str:
    """Returns a key that changes with the history file's size or modification time, or the arguments."""
    stat = path.stat()
    return f"{stat.st_size} {stat.st_mtime_ns} {ticker.since_ms} {ticker.load} {ticker.system}"


def _save_cache(file: Path, cache: _TickCache) -> None:
    """Writes the ticks to the file as compressed JSON, and ignores a failure to write."""
    with suppress(OSError):  # Without the cache, the next replay only takes longer.
        replace_file(file, gzip.compress(msgspec.json.encode(cache), 1))


def compute_ticks(path: Path, ticker: TickBuilder) -> Iterator[Tick | Holds]:
    """Yields a history's ticks and the changes of its locks' holders. Raises HistoryError."""
    for change in ticker.advance(read_events(path)):
        second = (change.at_ms - ticker.since_ms) // 1000
        if second >= 60:  # The replay of a shorter run takes only a moment.
            report_progress(f"building the replay, at second {second:,} of the run")
        yield change
    yield from ticker.finish()


def _update_tenures(held: dict[tuple[str, str], Hold], event: Event, since_ms: int) -> None:
    """Adds or removes a lock's tenure in `held` for an acquire or release event.

    Such an event's value is `[ID, TOKEN]`; see contract/locks.py.
    """
    value: Any = event.value
    if event.f not in ("acquire", "release") or event.key is None or not isinstance(value, list) or not value:
        return
    tenure_key = (event.key, str(value[0]))
    if event.f == "release":
        # The tenure ends when the release is invoked: the next holder often gets the lock before the
        # response.
        held.pop(tenure_key, None)
    elif event.type == "ok":
        client = parse_tenure_owner(tenure_key[1])[1]
        token = value[1] if len(value) > 1 else None
        acquired_ms = since_ms + event.time // NS_PER_MS
        held[tenure_key] = Hold(event.key, event.member or "", client, token, acquired_ms=acquired_ms)
