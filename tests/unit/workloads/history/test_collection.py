"""Histories from processes with clocks of their own become one, which claims only what the clocks prove."""

import random
from bisect import bisect_right
from collections.abc import Callable
from pathlib import Path

import msgspec
import pytest

from faultlab.history import clocks, collection, merge
from faultlab.history.clocks import ClockReading, SourceClock, identify_clock
from faultlab.history.collection import CollectedHistory, Excerpt, build_excerpt
from faultlab.history.events import Event
from faultlab.history.gaps import GAP, Gap
from faultlab.history.merge import encode_batch, merge_batches, read_lines

from tests.support.platforms import needs_linux

MS = 1_000_000
S = 1000 * MS
END_NS = 20 * S
Clock = Callable[[int], int]
"""What a source's clock shows at a true time."""


def draw_clock(draw: random.Random, kind: str) -> Clock:
    """Returns a shifted and drifting clock, to which something happens once, after the first round trips."""
    shift_ns = draw.randrange(10**15)
    ppm = draw.randint(-900, 900)
    at_ns = draw.randrange(5 * S, 12 * S)
    size_ns = int(10 ** draw.uniform(4, 9.6))
    fast_ppm = draw.choice((-500_000, -3000, 3000, 50_000))

    def read(now_ns: int) -> int:
        since_ns = max(now_ns - at_ns, 0)
        if kind == "jump":
            now_ns += size_ns * (since_ns > 0)
        elif kind == "pause":
            now_ns -= min(since_ns, size_ns)
        elif kind == "freeze" and since_ns < 3 * S:  # As after a ClockFault, it catches up at the end.
            now_ns -= since_ns
        elif kind == "fast":
            now_ns += since_ns * fast_ppm // 10**6
        return shift_ns + now_ns + now_ns * ppm // 10**6

    return read


def collect(folder: Path, name: str, draw: random.Random, clock: Clock) -> CollectedHistory:
    """Collects a source over a network that delays, loses and repeats. An event's value is its true time."""
    start_ns = clock(0)
    times_ns = sorted(draw.sample(range(END_NS), 300))
    times_ns = sorted([*times_ns, *(time_ns + 1 for time_ns in times_ns[::3])])
    events = [
        Event(name, "invoke", "f", str(index), time_ns, clock(time_ns) - start_ns)
        for index, time_ns in enumerate(times_ns)
    ]
    source = folder / f"{name}.source"
    collected = CollectedHistory([folder / f"{name}.ordered", folder / f"{name}.late"], SourceClock("here"))
    written = 0
    sent_ns = draw.randrange(S)
    previous: tuple[int, Excerpt] | None = None
    while not collected.is_complete:
        there_ns, back_ns = (int(10 ** draw.uniform(4, draw.choice((6, 6, 6, 9)))) for _ in range(2))
        now_ns = sent_ns + there_ns
        due = bisect_right(times_ns, now_ns)
        with source.open("ab") as file:
            file.write(encode_batch(events[written:due]))
        written = due
        lines = (read_lines(source, collected.offsets[0], collection.EXCERPT_BYTES), b"")
        excerpt = build_excerpt(
            collected.offsets,
            lines,
            was_closed=now_ns > END_NS,
            clock=clock(now_ns).__int__,
            start_ns=start_ns,
        )
        if previous is None or draw.random() > 0.1:
            collected.add(sent_ns, excerpt, now_ns + back_ns)
        if previous is not None and draw.random() < 0.2:
            collected.add(*previous, now_ns + back_ns)
        previous = sent_ns, excerpt
        sent_ns = now_ns + back_ns + 250 * MS * (not excerpt.has_backlog)
    collected.clock.add(sent_ns, ClockReading(clock(sent_ns + MS), start_ns), sent_ns + 2 * MS)
    return collected


def read_all(*histories: CollectedHistory, start_ns: int = 0) -> list[Event]:
    batches = merge_batches(history.read(start_ns, Gap("pod", ("f",))) for history in histories)
    return [event for batch in batches for event in batch]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(10))
def test_every_event_arrives_once_in_its_order_and_within_its_uncertainty(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    monkeypatch.setattr(collection, "EXCERPT_BYTES", 900)
    monkeypatch.setattr(merge, "BATCH_BYTES", 700)
    draw = random.Random(seed)
    kinds = ("steady", "jump", "pause", "freeze", "fast")
    events = read_all(*(collect(tmp_path, kind, draw, draw_clock(draw, kind)) for kind in kinds))
    assert [event for event in events if abs(event.time - event.value) > event.uncertainty_ns] == []
    assert [event.time for event in events] == sorted(event.time for event in events)
    for kind in kinds:
        assert [event.key for event in events if event.process == kind] == list(map(str, range(400)))
    # Round trips of up to two seconds do not blur what the fast ones have measured.
    assert max(event.uncertainty_ns for event in events if event.process == "steady") < 15 * MS


@pytest.mark.parametrize("kind", ["steady", "jump"])
def test_thinned_round_trips_still_bound_every_event(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    monkeypatch.setattr(clocks, "MAX_ROUND_TRIPS", 16)
    draw = random.Random(1)
    collected = collect(tmp_path, kind, draw, draw_clock(draw, kind))
    assert len(collected.clock._trips) <= 16
    end_ns = collected.find_end_ns(0)
    for event in read_all(collected):
        assert abs(event.time - event.value) <= event.uncertainty_ns <= end_ns - event.time


def answer(history: CollectedHistory, at_ns: int, reading: ClockReading, *times_ns: int, last: bool) -> None:
    """Adds late events at these times, in a round trip of 2 ms around `at_ns`."""
    lines = encode_batch([Event(0, "invoke", "f", None, None, ns, intended=ns - 7) for ns in times_ns])
    history.add(at_ns - MS, Excerpt(tuple(history.offsets), (b"", lines), last, reading), at_ns + MS)


@pytest.mark.parametrize(
    ("here", "there", "shift_ns", "is_exact"),
    [("a", "a", 0, True), ("a", "b", 0, False), ("", "", 0, False), ("a", "a", 5 * MS, False)],
)
def test_only_a_clock_that_has_our_name_and_never_disagrees_is_exact(
    tmp_path: Path, here: str, there: str, shift_ns: int, is_exact: bool
) -> None:
    history = CollectedHistory([tmp_path / "ordered", tmp_path / "late"], SourceClock(here))
    answer(history, 11 * S, ClockReading(11 * S + shift_ns, 10 * S, there), 500, 100, last=False)
    answer(history, 12 * S, ClockReading(12 * S + 9, 10 * S, there), 300, last=True)
    events = read_all(history, start_ns=4 * S)
    assert [event.time - (event.intended or 0) for event in events] == [7, 7, 7]
    if is_exact:
        assert [event.time for event in events] == [6 * S + 100, 6 * S + 300, 6 * S + 500]
    assert {event.uncertainty_ns == 0 for event in events} == {is_exact}


def test_a_history_of_only_late_events_ends_with_a_gap_at_its_last_event(tmp_path: Path) -> None:
    history = CollectedHistory([tmp_path / "ordered", tmp_path / "late"])
    answer(history, 11 * S, ClockReading(3 * S, S, "elsewhere"), 900 * MS, 100 * MS, last=False)
    _, last, gap = read_all(history)
    assert (gap.f, gap.time, gap.uncertainty_ns) == (GAP, last.time, last.uncertainty_ns)


def test_a_history_that_was_never_closed_has_a_gap_at_its_last_ordered_event(tmp_path: Path) -> None:
    history = CollectedHistory([tmp_path / "ordered", tmp_path / "late"])
    assert [(event.f, event.time) for event in read_all(history)] == [(GAP, 0)]
    reading = ClockReading(3 * S, S, "elsewhere")
    ordered = encode_batch([Event(0, "invoke", "f", None, None, ns) for ns in (100 * MS, 900 * MS)])
    history.add(11 * S - MS, Excerpt((0, 0), (ordered, b""), False, reading), 11 * S + MS)
    answer(history, 11 * S, reading, 1500 * MS, last=False)  # With a backlog, the late file is ahead.
    _, last, gap, _ = read_all(history)
    assert (gap.process, gap.type, gap.f) == ("nemesis", "info", GAP)
    assert (gap.time, gap.uncertainty_ns) == (last.time, last.uncertainty_ns)
    assert msgspec.convert(gap.value, Gap) == Gap("pod", ("f",))


def test_an_excerpt_has_whole_lines_even_if_one_is_longer_than_its_size(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"first\nsecond\ntorn")
    assert [read_lines(tmp_path / "file", offset, 2) for offset in (0, 6, 13)] == [
        b"first\n",
        b"second\n",
        b"",
    ]


@needs_linux
def test_the_clock_is_named_after_the_boot() -> None:
    assert Path("/proc/sys/kernel/random/boot_id").read_text().strip() in identify_clock()
