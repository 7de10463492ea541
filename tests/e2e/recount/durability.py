"""The damage and the figures of `acknowledgedWritesKept` and `freshReads`."""

import json
import re
from collections import Counter
from functools import lru_cache
from itertools import permutations

from .data import also_dropped, covered_writes, lost, pairs_of, stale_by, succeeded, values_in
from .files import Call, Json, Run
from .rules import Values, figure, format_duration, rule

NOUNS = {"delete": "delete", "incr": "increment"}
LAG = 2 * 10**9


def _settings(run: Run) -> tuple[Json, str, Json, int]:
    """The load, and the kind, the spec and the number of members of its system."""
    record = json.loads((run.directory / "run.json").read_text())
    load = record["spec"].get("load") or {}
    name, kind = (load.get("system", {}).get(field, "") for field in ("name", "kind"))
    systems = [system for system in record["spec"].get("systems", ()) if system["metadata"]["name"] == name]
    return load, kind, systems[0].get("spec", {}) if systems else {}, len(record["members"].get(name, ()))


def _reads_are_weak(run: Run) -> bool:
    load, _, spec, _ = _settings(run)
    mitigator = spec.get("mitigator", {})
    caches = mitigator.get("mode") == "act" and "cache" in (mitigator.get("allow") or ["cache"])
    # Runs from before the field had only the stale cache.
    caches_stale = caches and mitigator.get("cacheMode", "ttl") == "ttl"
    return caches_stale or spec.get("reads") == "stale" or load.get("reads") == "serializable"


def _copies_may_lag(run: Run) -> bool:
    _, kind, spec, members = _settings(run)
    overlap = spec.get("writeQuorum", 2) + spec.get("readQuorum", 2) > spec.get("copies", 3)
    by_design = kind == "MultiLeaderStore" or (kind == "QuorumStore" and (spec.get("sloppy") or not overlap))
    return members != 1 and bool(by_design or _reads_are_weak(run))


@lru_cache(maxsize=1)
def losses(run: Run) -> set[Call]:
    """Where reads may be stale, missing a recent write proves nothing, nor does a miss that is covered."""
    gone = {*lost(run), *also_dropped(run)}
    if _reads_are_weak(run):
        reads = (call for call in run.calls if call.outcome == "ok" and not call.is_write)
        last_read = {read.invoke["key"]: read.start for read in reads}
        gone = {write for write in gone if write.latest_end < last_read[write.invoke["key"]] - LAG}
    if not _copies_may_lag(run):
        gone |= covered_writes(run)
    return gone


def _losses(run: Run) -> Counter[str]:
    return Counter(NOUNS.get(write.invoke["f"], "write") for write in losses(run))


_KIND = "(write|delete|increment)s?"


@rule(rf"<n> acknowledged {_KIND}(?:(?:,| and) <n> {_KIND})?(?: and <n> {_KIND})? (?:was|were) lost")
def all_losses(run: Run, _: re.Match[str]) -> Values:
    for order in permutations(_losses(run).items()):
        groups: list[object] = []
        for noun, count in order:
            groups += [count, noun]
        yield *groups, *[None] * (6 - len(groups))


@rule(r"; <n> of these (?:is a delete|are deletes)")
def deletes_among_them(run: Run, _: re.Match[str]) -> Values:
    yield (sum(write.invoke["f"] == "delete" for write in lost(run)),)


@rule(r"; <n> more (?:was|were) dropped on arrival")
def more_dropped(run: Run, _: re.Match[str]) -> Values:
    yield (len(also_dropped(run)),)


@figure("writesLost")
def writes_lost(run: Run) -> float:
    return _losses(run)["write"]


@figure("deletesLost")
def deletes_lost(run: Run) -> float:
    return _losses(run)["delete"]


@figure("incrementsLost")
def increments_lost(run: Run) -> float:
    return _losses(run)["increment"]


@figure("duplicates")
def duplicates(run: Run) -> float:
    reads = (call.completion for call in succeeded(run, "read"))
    in_sets = {value for read in reads if read for value in values_in(read["value"]["repeated"])}
    of_logs = (*succeeded(run, "send"), *succeeded(run, "poll"))
    records = {(call.invoke["key"], offset, value) for call in of_logs for offset, value in pairs_of(call)}
    in_logs = len(records) - len({(key, value) for key, _, value in records})
    taken = Counter(call.completion["value"] for call in succeeded(run, "dequeue") if call.completion)
    in_queues = sum(count > 1 for value, count in taken.items() if value is not None)
    return len(in_sets) + in_logs + in_queues


@rule(r"<n> values? appeared more than once")
def duplicated_values(run: Run, _: re.Match[str]) -> Values:
    yield (round(duplicates(run)),)


@rule(r"<n> reads? (?:was|were) out of date by (?:up to )?<time>")
def stale(run: Run, _: re.Match[str]) -> Values:
    if ages := stale_by(run):
        yield len(ages), format_duration(max(ages.values()))


@figure("staleReads")
def stale_reads(run: Run) -> float:
    return len(stale_by(run))


@figure("stalestRead")
def stalest_read(run: Run) -> float:
    return max(stale_by(run).values(), default=0) / 10**6


@rule(r"<name> is missing <n> acknowledged writes? that another member has")
def count_skipped_writes(run: Run, match: re.Match[str]) -> Values:
    """Counts the writes that only other members show, and that precede one which this member shows."""
    final = next(line["value"] for line in run.history if line["f"] == "finalReads")
    own: set[int] = set()
    others: set[int] = set()
    for read in (*succeeded(run, "read"), *succeeded(run, "poll")):
        shown = own if read.member == match[1] else others
        if read.invoke["f"] == "poll" and read.start >= final["beganNs"]:
            shown.update(value for _, value in pairs_of(read))
        elif read.completion and read.start >= final["lastPartNs"]:
            shown.update(values_in(read.completion["value"]["ranges"]))
    writes = [*succeeded(run, "add"), *succeeded(run, "send")]
    latest: Counter[str] = Counter()
    for write in writes:
        if write.invoke["value"] in own:
            latest[write.invoke["key"]] = max(latest[write.invoke["key"]], write.start)
    lacking = others - own
    earlier = [write for write in writes if write.latest_end < latest[write.invoke["key"]]]
    yield match[1], sum(write.invoke["value"] in lacking for write in earlier)
