"""A QuorumStore's repairs, and the anomalies of quorums and timestamps."""

import re
from collections import defaultdict
from functools import lru_cache

from .files import Call, Json, Run
from .records import system_spec
from .rules import Values, figure, format_duration, format_time, rule


def _reports(run: Run, name: str) -> list[tuple[int, int]]:
    counts = [(event["timeNs"], event["facts"]["counts"].get(name)) for event in run.of_type("Repairs")]
    return [(time, count) for time, count in counts if count and time <= run.calls[-1].start]


@rule(r"^Members delivered <n> hints? to the owners between <time> and <time>")
def hints(run: Run, _: re.Match[str]) -> Values:
    times, counts = zip(*_reports(run, "hints"), strict=True)
    yield sum(counts), format_time(times[0]), format_time(times[-1])


@rule(r"^Merkle trees found <n> outdated \w+ \(<n> bytes\), .* exchanged <n> bytes of records and <n> bytes")
def anti_entropy(run: Run, _: re.Match[str]) -> Values:
    names = ("keys", "differingBytes", "recordBytes", "hashBytes")
    yield tuple(sum(count for _, count in _reports(run, name)) for name in names)


@figure("hintsDelivered")
def hints_delivered(run: Run) -> int:
    return sum(count for _, count in _reports(run, "hints"))


@figure("copiesRepaired")
def copies_repaired(run: Run) -> int:
    return sum(count for _, count in _reports(run, "keys"))


def _reply(call: Call) -> Json:
    return call.completion or {}


def _succeeded(run: Run, *functions: str) -> dict[str, list[Call]]:
    """Returns the successful calls of these functions, by key."""
    found = defaultdict(list)
    for call in run.calls:
        if call.outcome == "ok" and call.invoke["f"] in functions:
            found[call.invoke["key"]].append(call)
    return found


def _overtaken(calls: list[Call]) -> dict[Call, Call]:
    """The calls with a lower version than one that had ended before, each with the highest of those."""
    found = {}
    for call in calls:
        earlier = [other for other in calls if other.latest_end < call.start]
        newest = max(earlier, key=lambda other: _reply(other).get("version", 0), default=call)
        if _reply(call).get("version", 0) < _reply(newest).get("version", 0):
            found[call] = newest
    return found


@lru_cache(maxsize=1)
def _went_back(run: Run) -> dict[Call, Call]:
    """An empty read of a key that may have been deleted says nothing: its tombstone may have expired."""
    deleted = {call.invoke["key"] for call in run.calls if call.invoke["f"] == "delete"}
    found = {}
    for key, reads in _succeeded(run, "read").items():
        found |= _overtaken([read for read in reads if key not in deleted or "version" in _reply(read)])
    return found


@figure("readsWentBack")
def reads_went_back(run: Run) -> int:
    return len(_went_back(run))


@rule(r"<n> reads? went back to an older value")
def went_back(run: Run, _: re.Match[str]) -> Values:
    yield (reads_went_back(run),)


@rule(r"reads returned the values of <n> such writes?")
def failed_and_read(run: Run, _: re.Match[str]) -> Values:
    newer = {(read.invoke["key"], _reply(read)["value"]) for read in _went_back(run).values()}
    failed = [call.invoke for call in run.calls if call.invoke["f"] == "write" and call.outcome != "ok"]
    yield (len(newer & {(write["key"], write["value"]) for write in failed}),)


@figure("deletedKeysReturned")
def deleted_keys_returned(run: Run) -> int:
    writes, reads, returned = _succeeded(run, "write"), _succeeded(run, "read"), set()
    for key, deletes in _succeeded(run, "delete").items():
        for delete in deletes:
            old = {write.invoke["value"] for write in writes[key] if write.latest_end < delete.start}
            if any(read.start > delete.latest_end and _reply(read)["value"] in old for read in reads[key]):
                returned.add(key)
    return len(returned)


@rule(r"<n> deleted keys? came back")
def came_back(run: Run, _: re.Match[str]) -> Values:
    yield (deleted_keys_returned(run),)


@rule(r"^Members forget a delete after <time>")
def tombstones(run: Run, _: re.Match[str]) -> Values:
    units = {"ms": 10**6, "s": 10**9, "m": 60 * 10**9, "h": 3600 * 10**9}
    parts = re.findall(r"([\d.]+)(ms|s|m|h)", system_spec(run).get("tombstones", "60s"))
    yield (format_duration(round(sum(float(number) * units[unit] for number, unit in parts))),)


@rule(r"^A write waits for <n> of the <n> copies and a read for <n>")
def quorums(run: Run, _: re.Match[str]) -> Values:
    spec = system_spec(run)
    yield spec.get("writeQuorum", 2), spec.get("copies", 3), spec.get("readQuorum", 2)


@lru_cache(maxsize=1)
def overruled(run: Run) -> set[Call]:
    return {write for writes in _succeeded(run, "write", "delete").values() for write in _overtaken(writes)}


@figure("writesDroppedOnArrival")
def dropped_on_arrival(run: Run) -> int:
    return len(overruled(run))


@rule(r"^From <time> on, the store acknowledged <n> writes? that it dropped at once")
def dropped(run: Run, _: re.Match[str]) -> Values:
    yield format_time(min(write.start for write in overruled(run))), dropped_on_arrival(run)


@rule(r"^No write at all took effect in the last <time> of the load")
def frozen(run: Run, _: re.Match[str]) -> Values:
    writes = [call for call in run.calls if call.is_write and call.outcome == "ok"]
    effective = max(write.start for write in writes if write not in overruled(run))
    yield (
        format_duration(writes[-1].start - min(write.start for write in writes if write.start > effective)),
    )
