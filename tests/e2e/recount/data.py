"""Lost writes and stale reads, by comparing each read with the writes to its key."""

import json
import math
import re
from bisect import bisect_left
from collections.abc import Iterator
from functools import lru_cache
from itertools import accumulate

from .files import Call, Run
from .leaderless import overruled
from .rules import Values, format_duration, format_time, rule, split_names

GAPS_FOLLOWED = 16
OF_MESSAGES = ("send", "poll", "enqueue", "dequeue")


def _by_key(calls: list[Call]) -> Iterator[tuple[list[Call], list[Call]]]:
    """The writes that may have happened, and the answered reads."""
    keys: dict[str, tuple[list[Call], list[Call]]] = {}
    for call in calls:
        if call.invoke["f"] in OF_MESSAGES:
            continue  # No single read shows a whole log or queue.
        if call.outcome == "ok" or (call.is_write and call.outcome == "info"):
            keys.setdefault(call.invoke["key"], ([], []))[not call.is_write].append(call)
    return (pair for pair in keys.values() if all(pair))


def _missed(read: Call, writes: list[Call]) -> list[Call]:
    """Writes acknowledged before the read began that it neither shows nor can have seen overwritten."""
    assert read.completion is not None
    shown, kind = read.completion["value"], writes[0].invoke["f"]
    before = [write for write in writes if write.outcome == "ok" and write.latest_end < read.start]
    if read.invoke.get("model") == "list-append":
        entries = [entry for step in shown for entry in step[2]]
        missing: list[Call] = []
        for write in before:
            steps = (write.completion or {})["value"]
            if any(f == "append" and entry not in entries for f, _, entry in steps):
                missing.append(write)
        return missing
    if kind == "add":
        members = values_in(shown["ranges"])
        return [write for write in before if write.invoke["value"] not in members]
    if kind == "incr":
        return sorted(before, key=lambda write: write.latest_end)[int(shown or 0) :]
    if kind == "append":
        items = {
            str(element).rstrip(",")
            for element in (shown if isinstance(shown, list) else (shown or "").split(","))
        }
        return [write for write in before if write.invoke["value"].rstrip(",") not in items]
    if kind == "update":
        replaced: set[object] = set()
        for write in writes:
            if write.start <= read.latest_end:
                replaced.update(write.invoke["value"]["replaces"])
        return [write for write in before if write.invoke["value"]["value"] not in {*shown, *replaced}]
    sources = [
        write.latest_end if write.outcome == "ok" else math.inf
        for write in writes
        if shown == (write.invoke["value"][1] if write.invoke["f"] == "cas" else write.invoke["value"])
    ]
    written = max(sources, default=-math.inf if shown is None else math.inf)
    return [write for write in before if write.start > written]


def values_in(ranges: list[list[int]]) -> set[int]:
    """Expands a set's read, which lists the first and the last of each run of consecutive values."""
    return {value for first, last in ranges for value in range(first, last + 1)}


def _age(read: Call, missed: list[Call]) -> int:
    """The time since the first of these writes was acknowledged. In a set only each gap's first counts."""
    if missed[0].invoke["f"] == "add":
        adds = {write.invoke["value"]: write for write in missed}
        missed = [adds[value] for value in sorted(adds) if value - 1 not in adds][:GAPS_FOLLOWED]
    return read.start - min(write.latest_end for write in missed)


@lru_cache(maxsize=1)
def lost(run: Run) -> list[Call]:
    """Writes that none of the final reads shows, in the order in which they were acknowledged."""
    quiet = max((call.latest_end for call in run.calls if call.is_write and call.outcome == "ok"), default=0)
    found = [*_lost_from_logs(run), *_lost_from_a_queue(run)]
    last_part = min(
        (line["value"]["lastPartNs"] for line in run.history if line["f"] == "finalReads"), default=0
    )
    for writes, reads in _by_key(run.calls):
        if all(write.latest_end < reads[-1].start for write in writes if write.outcome == "ok"):
            final = [read for read in reads if read.start > quiet] or reads[-1:]
            if writes[0].invoke["f"] == "add":
                final = [read for read in final if read.start >= last_part] or final
            found += set.intersection(*(set(_missed(read, writes)) for read in final))
    return sorted(found, key=lambda write: write.latest_end)


def _lost_from_logs(run: Run) -> list[Call]:
    """Acknowledged sends that no poll of the final reads shows, if those got any answer."""
    began = min((line["value"]["beganNs"] for line in run.history if line["f"] == "finalReads"), default=None)
    polls = [call for call in succeeded(run, "poll") if began is not None and call.start >= began]
    shown = {(poll.invoke["key"], value) for poll in polls for _, value in pairs_of(poll)}
    sends = succeeded(run, "send") if polls else []
    return [send for send in sends if (send.invoke["key"], send.invoke["value"]) not in shown]


def _lost_from_a_queue(run: Run) -> list[Call]:
    taken = {call.completion["value"] for call in succeeded(run, "dequeue") if call.completion}
    return [call for call in succeeded(run, "enqueue") if call.invoke["value"] not in taken]


def succeeded(run: Run, f: str) -> list[Call]:
    return [call for call in run.calls if call.outcome == "ok" and call.invoke["f"] == f]


def pairs_of(call: Call) -> list[list[int]]:
    """The offsets and values that an answered send or poll shows."""
    assert call.completion is not None
    result = call.completion["value"]
    return [[result, call.invoke["value"]]] if call.invoke["f"] == "send" else result[call.invoke["key"]]


def also_dropped(run: Run) -> set[Call]:
    """If a quorum store lost writes: the others that an earlier one with a later timestamp overruled."""
    if not lost(run):
        return set()
    load = json.loads((run.directory / "run.json").read_text())["spec"].get("load") or {}
    return overruled(run) - set(lost(run)) if load.get("system", {}).get("kind") == "QuorumStore" else set()


def without_lost(run: Run) -> list[Call]:
    """A counter shows how many increments it has lost, but not which, so they all stay."""
    gone = {*lost(run), *also_dropped(run)}
    return [call for call in run.calls if call not in gone or call.invoke["f"] == "incr"]


@rule(r"^<n> reads? from <names> returned a value that was out of date by up to <time>")
def stale_reads(run: Run, match: re.Match[str]) -> Values:
    ages: dict[Call, int] = {}
    for writes, reads in _by_key(run.calls):
        ages |= _ages_of_stale_reads(writes, reads)
    if {read.member for read in ages} == set(split_names(match[2])):
        yield len(ages), match[2], format_duration(max(ages.values()))


@rule(r"^<n> acknowledged (?:write|delete)s? (?:is|are) gone: (?:from <time> to|the one at) <time>")
def lost_writes(run: Run, _: re.Match[str]) -> Values:
    if gone := lost(run):
        yield len(gone), format_time(gone[0].end) if len(gone) > 1 else None, format_time(gone[-1].end)


@rule(r"<n> (?:other )?acknowledged writes? (?:was|were) gone when clients read")
def covered_losses(run: Run, _: re.Match[str]) -> Values:
    yield (len(covered_writes(run)),)


def covered_writes(run: Run) -> set[Call]:
    """Writes that were gone when clients read them, although the final reads do not miss them."""
    covered = set()
    for writes, reads in _by_key(run.calls):
        if not _any_stale(writes, reads):
            continue
        answered = [call for call in (*writes, *reads) if call.outcome == "ok"]
        if writes[0].invoke["f"] == "incr":
            covered.update(_covered_increment(writes, reads, answered))
        if writes[0].invoke["f"] not in ("write", "cas", "delete"):
            continue
        last_of_value = {(read.member, _observed(read)): read for read in reads}
        for read in last_of_value.values():
            missed, later = _missed(read, writes), [call for call in answered if call.start >= read.start]
            seen = {_observed(call) for call in later if call.invoke["f"] in ("read", "cas")}
            alone = {call.member for call in later} == {read.member}
            if missed and alone and seen.isdisjoint(map(_written, missed)):
                covered.add(max(missed, key=lambda write: write.latest_end))
    return covered - set(lost(run))


def _any_stale(writes: list[Call], reads: list[Call]) -> bool:
    """False only if no read misses a write. Spares the comparison of all pairs on a hot key."""
    done = sorted((write for write in writes if write.outcome == "ok"), key=lambda write: write.latest_end)
    before = {read: bisect_left(done, read.start, key=lambda write: write.latest_end) for read in reads}
    if writes[0].invoke["f"] == "incr":
        return any(int(str(_observed(read) or 0)) < count for read, count in before.items())
    if writes[0].invoke["f"] not in ("write", "cas", "delete"):
        return True
    latest_start = list(accumulate((write.start for write in done), max))
    over = {repr(_written(write)): write.latest_end for write in done}
    return any(
        count and latest_start[count - 1] > over.get(repr(_observed(read)), -math.inf)
        for read, count in before.items()
    )


@lru_cache(maxsize=1)
def stale_by(run: Run) -> dict[Call, int]:
    """Returns, for each stale read, the time since the first write that it misses was acknowledged."""
    ages: dict[Call, int] = {}
    for writes, reads in _by_key(run.calls):
        if _any_stale(writes, reads):
            ages |= _ages_of_stale_reads(writes, reads)
    return ages


def _ages_of_stale_reads(writes: list[Call], reads: list[Call]) -> dict[Call, int]:
    return {read: _age(read, missed) for read in reads if (missed := _missed(read, writes))}


def _covered_increment(writes: list[Call], reads: list[Call], answered: list[Call]) -> list[Call]:
    total = max(int(str(_observed(read) or 0)) for read in reads)
    stale = [read for read in reads if _missed(read, writes)]
    if not stale or not sum(write.outcome == "ok" for write in writes) <= total < len(writes):
        return []
    later = {call.member for call in answered if call.start >= stale[-1].start}
    return _missed(stale[-1], writes)[:1] if later == {stale[-1].member} else []


def _observed(call: Call) -> object:
    assert call.completion is not None
    return call.invoke["value"][0] if call.invoke["f"] == "cas" else call.completion["value"]


def _written(write: Call) -> object:
    return write.invoke["value"][1] if write.invoke["f"] == "cas" else write.invoke["value"]


@rule(r"<n> acknowledged increments? of counters (?:is|are) gone")
def lost_increments(run: Run, _: re.Match[str]) -> Values:
    yield (sum(write.invoke["f"] == "incr" for write in lost(run)),)


@rule(r", (all|[\d,]+) of them after the (?:network was healed|fault was over)")
def lost_after_the_fault(run: Run, _: re.Match[str]) -> Values:
    count = 0
    for write in lost(run):
        is_during_a_fault = any(fault.start <= write.end < fault.end for fault in run.faults)
        if write.end >= run.faults[0].start and not is_during_a_fault:
            count += 1
    yield ("all" if count == len(lost(run)) else count,)


@rule(r"^(?:The clients of )?<name> had (?:acknowledged|written) (all|[\d,]+) of them")
def lost_by(run: Run, match: re.Match[str]) -> Values:
    count = sum(write.member == match[1] for write in lost(run))
    yield match[1], "all" if count == len(lost(run)) else count


@rule(r"^None of the writes acknowledged in the last <time>, after <time>, survived")
def lost_ending(run: Run, _: re.Match[str]) -> Values:
    last, last_kept = (
        max(call.end for call in calls if call.is_write and call.outcome == "ok")
        for calls in (run.calls, without_lost(run))
    )
    yield format_duration(last - last_kept), format_time(last_kept)
