"""Failovers of shards, moves and the mitigator's decisions.

Keys are placed by CRC16, the default, as in every library scenario that injects a fault into a ShardedStore.
"""

import json
import re
from binascii import crc_hqx
from collections.abc import Iterator
from functools import lru_cache
from itertools import pairwise
from statistics import fmean
from typing import NamedTuple

from . import service
from .bounds import phase_window
from .faults import members, reachable
from .files import Call, Fault, Json, Run
from .rules import Values, figure, format_duration, format_time, rule, split_names


class Affected(NamedTuple):
    shard: int
    old: str
    new: str | None
    taken_at: int
    gap: tuple[int, int]
    fault: Fault


@lru_cache(maxsize=1)
def _handovers(run: Run) -> list[Json]:
    first: dict[str, Json] = {}
    for event in run.of_type("Took"):
        first.setdefault(str(event["facts"]), {**event["facts"], "timeNs": event["timeNs"]})
    return list(first.values())


def _leaders(run: Run, time_ns: int) -> dict[int, tuple[str, int]]:
    """The leader and the group of each shard."""
    groups = {
        handover["shard"]: handover["group"] for handover in _handovers(run) if handover["timeNs"] <= time_ns
    }
    elections = sorted(run.of_type("ShardLed"), key=lambda event: event["term"])
    nodes = {e["facts"]["group"]: e["subject"] for e in elections if e["timeNs"] <= time_ns}
    return {shard: (nodes[group], group) for shard, group in groups.items() if shard and group in nodes}


def _gap(run: Run, shard: int, fault: Fault, until: int) -> tuple[int, int]:
    slots: dict[int, int] = {}
    for handover in _handovers(run):
        for first, last in handover["places"] if handover["timeNs"] <= fault.start else ():
            slots |= dict.fromkeys(range(int(first or "0", 16), int(last or "4000", 16)), handover["shard"])
    writes = [
        c
        for c in run.calls
        if c.is_write and slots.get(crc_hqx(c.invoke["key"].encode(), 0) % 16384) == shard
    ]
    overlapping = [gap for gap in _outages(writes) if gap[1] > fault.start and gap[0] < until]
    return max(overlapping, key=lambda gap: gap[1] - gap[0], default=(0, 0))


def _outages(writes: list[Call]) -> Iterator[tuple[int, int]]:
    """Yields the parts of each gap between two successes in which somebody asked.

    A pause after a failure counts, unless it lasts 250 ms or more and the next write succeeds.
    """
    successes = sorted(write.end for write in writes if write.outcome == "ok")
    for previous, following in pairwise([-(2**62), *successes, 2**62]):
        asked = [write for write in writes if write.end > previous and write.start < following]
        if not asked:
            continue
        first = last = max(previous, asked[0].start)
        for write in asked:
            if write.outcome == "ok" and write.start - last >= 250 * 10**6:
                yield first, last
                first = write.start
            last = max(last, min(write.end, following))
        yield first, last


def _affected_by(run: Run, fault: Fault) -> Iterator[Affected]:
    hit = {e["detail"] for e in run.of_type("MemberHit") if e["subject"] == fault.event["subject"]}
    if not re.search(" (kills|pauses) ", fault.event["message"]):
        hit = set()  # A node behind a slow or lossy link still leads its shards.
    hit |= {node for node in members(run) if 2 * len(reachable(run, node, fault.start)) < len(members(run))}
    later = [
        (event["timeNs"], _leaders(run, event["timeNs"]))
        for event in run.of_type("ShardLed", "Took")
        if fault.start < event["timeNs"] <= fault.end
    ]
    for shard, (old, group) in sorted(_leaders(run, fault.start).items()):
        changes = ((at, *leaders[shard]) for at, leaders in later if leaders[shard][0] != old)
        at, new, new_group = next(changes, (fault.end, None, None))
        if old in hit or new_group == group:
            yield Affected(shard, old, new, at, _gap(run, shard, fault, at), fault)


@lru_cache(maxsize=1)
def affected(run: Run) -> list[Affected]:
    return [shard for fault in run.faults for shard in _affected_by(run, fault)]


@rule(r"^<name> led shards? (.*) when the fault began")
def led(run: Run, match: re.Match[str]) -> Values:
    for fault in run.faults:
        shards = [
            str(outage.shard) for outage in affected(run) if outage.fault is fault and outage.old == match[1]
        ]
        if split_names(match[2]) == shards:
            yield match.groups()


@rule(r"^Shard <n>: (\S+) took over from <name>(?: at <time>)?")
def taken_over(run: Run, _: re.Match[str]) -> Values:
    for outage in affected(run):
        yield outage.shard, outage.new or "nobody", outage.old, outage.new and format_time(outage.taken_at)


@rule(r"^Shard <n>: .* no write to it succeeded for <time>, until <time>")
def unwritable(run: Run, _: re.Match[str]) -> Values:
    for outage in affected(run):
        yield outage.shard, format_duration(outage.gap[1] - outage.gap[0]), format_time(outage.gap[1])


@rule(r"(Other nodes|[Nn]obody) took over <n> shards? from <names>")
def total(run: Run, match: re.Match[str]) -> Values:
    own = [outage for outage in affected(run) if bool(outage.new) == (match[1] == "Other nodes")]
    if {outage.old for outage in own} == set(split_names(match[3])):
        yield match[1], len({outage.shard for outage in own}), match[3]


@rule(r"shard <n> went longest without a successful write, <time>")
def worst(run: Run, _: re.Match[str]) -> Values:
    longest = max(affected(run), key=lambda outage: outage.gap[1] - outage.gap[0])
    yield longest.shard, format_duration(longest.gap[1] - longest.gap[0])


@rule(r"^Keys moved from one group of nodes to another (once|\d+ times)")
def moves(run: Run, _: re.Match[str]) -> Values:
    count = shard_moves(run)
    yield ("once" if count == 1 else f"{count} times",)


def end_of(run: Run, phase: str | None = None) -> int:
    """Returns when the phase ended, or else the load: with its last write, unless it has phases."""
    if window := phase_window(run, phase or ""):
        return window[1]
    if run.of_type("PhaseBegan"):
        return service.load_end(run)
    return max(call.start for call in [call for call in run.calls if call.is_write] or run.calls)


def _events_during_load(run: Run, *types: str) -> list[Json]:
    """Returns the events up to 100 ms after the last write, since the final reads are not load."""
    until = end_of(run) + 10**8 if any(call.is_write for call in run.calls) else float("inf")
    return [event for event in run.of_type(*types) if event["timeNs"] <= until]


def _decisions(run: Run) -> list[Json]:
    mitigations = _events_during_load(run, "CureApplied", "CureRefused", "CureEnded", "MoveCancelled")
    return mitigations or _events_during_load(run, "HotSpotFound")


@rule(r"^At <time>: (.*)\.$")
def decision(run: Run, match: re.Match[str]) -> Values:
    """The figures in a decision are the mitigator's own estimates, and must be quoted unchanged."""
    for event in _decisions(run):
        if event["facts"]["description"].lower().rstrip(".").endswith(match[2].lower()):
            yield format_time(event["timeNs"]), match[2]


@rule(r"^The run's events list <n> more decision")
def more_decisions(run: Run, _: re.Match[str]) -> Values:
    yield (len(_decisions(run)) - 12,)


@figure("shardMoves")
def shard_moves(run: Run) -> float:
    return len({event["index"] for event in _events_during_load(run, "MoveDone")})


@figure("shardsTakenOver")
def shards_taken_over(run: Run) -> float:
    return len({outage.shard for outage in affected(run) if outage.new})


def _under_load(run: Run, phase: str | None = None) -> range:
    """Returns the period from the first write to the last."""
    calls = [call for call in run.calls if call.is_write] or run.calls
    first = run.calls[0] if run.of_type("PhaseBegan") else calls[0]
    return range(first.start, end_of(run, phase))


def _list_samples(run: Run) -> list[Json]:
    """Returns the samples of the load that had been recorded when judging began."""
    count = json.loads((run.directory / "run.json").read_text()).get("eventCount")
    return [event for event in run.of_type("LoadSeen") if not count or event["id"] <= count]


def _served(run: Run, start: int, end: int) -> dict[str, float]:
    """Returns each node's mean rate in the period, from the intervals in which the node measured it."""
    intervals = []
    for event in _list_samples(run):
        for node, seconds, served, _, _, age, *_ in event["facts"]["intervals"]:
            intervals.append((event["timeNs"] - round(age * 10**9), round(seconds * 10**9), node, served))
    previous_end: dict[str, int] = {}
    weighted: dict[str, list[tuple[float, int]]] = {}
    for ended, length, node, served in sorted(intervals, key=lambda interval: interval[0]):
        began = ended - length
        if node in previous_end and began < previous_end[node] + 10**9 // 4:
            began = previous_end[node]
        previous_end[node] = ended
        if (overlap := min(ended, end) - max(began, start)) > 0:
            weighted.setdefault(node, []).append((served, overlap))
    return {node: fmean(*zip(*pairs, strict=True)) for node, pairs in weighted.items()}


@figure("imbalanceBefore")
def imbalance_before(run: Run) -> float:
    """Returns the imbalance in a second shortly before any mitigation, or else in the first five seconds."""
    load = _under_load(run)
    acted = next((event["timeNs"] for event in run.of_type("CureApplied", "MoveBegun")), load.start)
    rates = {}
    if load.start < acted <= load.stop:
        rates = _served(run, max(load.start, acted - 15 * 10**8), acted - 5 * 10**8)
    rates = rates or _served(run, load.start, min(load.stop, load.start + 5 * 10**9))
    return max(rates.values()) / fmean(rates.values())


@figure("imbalanceAfter")
def imbalance_after(run: Run, phase: str | None = None) -> float:
    """Returns the imbalance in the last five seconds, among the nodes that were still there in the last."""
    load = _under_load(run, phase)
    samples = _list_samples(run)
    last = next((event for event in samples if event["timeNs"] >= load.stop - 10**9), samples[-1])
    served = _served(run, max(load.start, load.stop - 5 * 10**9), load.stop)
    rates = [rate for node, rate in served.items() if node in last["facts"]["nodes"]]
    return max(rates) / fmean(rates)


@rule(r"^The busiest node carried <n> times the mean load at first, and <n> times in the end")
def imbalance(run: Run, _: re.Match[str]) -> Values:
    yield f"{imbalance_before(run):.1f}", f"{imbalance_after(run):.1f}"
