"""The damage and the figures of the checks of order and time, and of Raft's and Paxos' own checks."""

import json
import re
from collections import defaultdict
from itertools import pairwise

from . import clocks, shards, summary
from .availability import baseline, longest_gap
from .bounds import percent
from .data import without_lost
from .files import Call, Json, Run
from .rules import Values, figure, format_duration, rule

SECOND = 10**9
FIRST_PROOFS = (
    "read fits no|client's reads fit no|client saw an effect|read broke a session|client's writes were seen"
    "|write was seen without|transaction was missed|read contradicts|range of keys belonged"
)


@rule(rf"at least <n> (?:{FIRST_PROOFS})")
def first_proof(_run: Run, _: re.Match[str]) -> Values:
    """Yields a count of one: the check stops at its first proof, which is in the verdict's evidence."""
    yield (1,)


@rule(
    r"at least <n> answer is inconsistent with the other operations(?: on key ([^\s,;]+?)(?=[,;.]?(?: |$)))?"
)
def without_order(run: Run, _: re.Match[str]) -> Values:
    keys = {None, *(call.invoke.get("key") for call in run.calls)}
    return [(1, key) for key in keys]


def _answer(call: Call) -> Json:
    assert call.completion is not None
    return call.completion


def _items(value: object) -> set[str]:
    return set(
        re.findall(r"[^,]+", ",".join(map(str, value)) if isinstance(value, list) else str(value or ""))
    )


def _reads_behind(run: Run, *, own_writes: bool) -> int:
    """Compares each read with every earlier write, or read, of its session on its key."""
    lists = {call.invoke.get("key") for call in run.calls if call.invoke["f"] == "append"}
    earlier: dict[object, list[Call]] = defaultdict(list)
    count = 0
    for call in (call for call in run.calls if call.outcome == "ok"):
        key, answer = call.invoke.get("key"), _answer(call)
        own = earlier[call.invoke.get("session", call.invoke["process"]), key]
        if not call.is_write and key in lists:
            due = (
                _items(own_call.invoke["value"] if own_writes else _answer(own_call)["value"])
                for own_call in own
            )
            shown = _items(answer["value"])
            count += any(not items <= shown for items in due)
        elif not call.is_write and "version" in answer:
            count += any(_answer(own_call).get("version", 0) > answer["version"] for own_call in own)
        if call.is_write == own_writes:
            own.append(call)
    return count


@figure("ownWritesMissed")
def reads_without_own_write(run: Run) -> int:
    return _reads_behind(run, own_writes=True)


@figure("ownReadsUndone")
def reads_behind_own_read(run: Run) -> int:
    return _reads_behind(run, own_writes=False)


@rule(r"at least <n> reads? missed (?:its|their) client's own write")
def own_writes_missed(run: Run, _: re.Match[str]) -> Values:
    yield (max(1, _reads_behind(run, own_writes=True)),)


@rule(r"at least <n> reads? (?:was|were) older than one that (?:its|their) client had made before")
def went_back(run: Run, _: re.Match[str]) -> Values:
    yield (max(1, _reads_behind(run, own_writes=False)),)


@figure("keysDiverged")
def keys_diverged(run: Run) -> int:
    writes = [call for call in run.calls if call.is_write and call.outcome != "fail"]
    quiet = max([*(call.end for call in writes), *(event["timeNs"] for event in run.of_type("HealVerified"))])
    unordered = {call.invoke["key"] for call in writes if call.invoke["f"] == "update"}
    last: dict[str, dict[str | None, str]] = {call.invoke["key"]: {} for call in writes}
    for call in run.calls:
        if call.outcome == "ok" and call.start >= quiet + SECOND and (key := call.invoke["key"]) in last:
            value = _answer(call)["value"] or None
            last[key][call.member] = json.dumps(sorted(value) if value and key in unordered else value)
    return sum(len(set(values.values())) > 1 for values in last.values())


@rule(r"<n> keys? ended with different values at different members")
def diverged(run: Run, _: re.Match[str]) -> Values:
    yield (keys_diverged(run),)


@figure("eventsMisordered")
def events_misordered(run: Run) -> int:
    return len({effect["id"] for effect, _ in clocks.stamped_too_early(run)})


@rule(r"<n> events? (?:was|were) stamped (?:up to )?<time> earlier than (?:its cause|their causes)")
def misordered(run: Run, _: re.Match[str]) -> Values:
    found = clocks.stamped_too_early(run)
    yield len({effect["id"] for effect, _ in found}), format_duration(max(gap for _, gap in found))


@figure("elections")
def elections(run: Run) -> int:
    """Counts the elections of the system under load.

    Where each shard has a leader, a scenario does not count them.
    """
    record = json.loads((run.directory / "run.json").read_text())
    members = record["members"].get(record["spec"]["load"]["system"]["name"], ())
    return sum(
        event["timeNs"] >= run.faults[0].start
        and event.get("weight") != "detail"
        and event["subject"] in members
        for event in run.of_type("LeaderElected")
    )


@rule(r"<n> new elections? (?:was|were) needed")
def new_elections(run: Run, _: re.Match[str]) -> Values:
    yield (elections(run),)


@rule(r"the longest outage lasted <time>")
def longest_outage(run: Run, _: re.Match[str]) -> Values:
    calls = without_lost(run)
    gaps = (longest_gap(calls, fault.start, fault.end) for fault in run.faults)
    yield (format_duration(max(end - start for start, end in gaps)),)


@rule(r"the failover stopped writes for longer than <time>")
def no_takeover(run: Run, _: re.Match[str]) -> Values:
    return [(format_duration(fault.end - fault.start),) for fault in run.faults]


@rule(r"the (failover stopped writes for|longest outage lasted) at least <time>")
def sparse_outage(run: Run, match: re.Match[str]) -> Values:
    """What was measured, less four times the baseline's longest gap between successful writes."""
    calls, (start, end) = without_lost(run), baseline(run)
    times = sorted(
        call.end for call in calls if call.is_write and call.outcome == "ok" and start <= call.end < end
    )
    resolution = 4 * max(later - earlier for earlier, later in pairwise(times))
    if match[1] == "failover stopped writes for":
        measured = round(summary.failover(run) * 10**6)
    else:
        gaps = (longest_gap(calls, fault.start, fault.end) for fault in run.faults)
        measured = max(until - since for since, until in gaps)
    yield match[1], format_duration(measured - resolution)


@rule(r"the failover stopped writes for <time>")
def takeover(run: Run, _: re.Match[str]) -> Values:
    """Returns the possible takeover times.

    Where each shard has a leader, they are per shard, measured in one of two ways.
    """
    if run.of_type("ShardLed"):
        return [(format_duration(shard.gap[1] - shard.gap[0]),) for shard in shards.affected(run)]
    if not any("shard" in event.get("facts", {}) for event in run.of_type("LeaderElected")):
        return [(format_duration(round(summary.failover(run) * 10**6)),)]
    writes = [call for call in run.calls if call.is_write and call.outcome == "ok"]
    takeovers: list[tuple[str]] = []
    for fault in run.faults:
        for member in {write.member for write in writes}:
            ends = [write.end for write in writes if write.member == member and write.end > fault.start]
            if ends:
                takeovers.append((format_duration(min(ends) - fault.start),))
    return takeovers


@rule(r"(?:in the end|at the end of ([\w-]+)) the busiest node still carried <n> times the mean load")
def imbalance(run: Run, match: re.Match[str]) -> Values:
    yield match[1], f"{shards.imbalance_after(run, match[1]):.2f}"


@figure("refusedInTheEnd")
def refused_in_the_end(run: Run, phase: str | None = None) -> float:
    last = shards.end_of(run, phase)
    answers = [call.completion or {} for call in run.calls if last - 5 * SECOND < call.start <= last]
    return sum(answer.get("error", "").startswith("BUSY") for answer in answers) / len(answers)


figure("refused.*")(refused_in_the_end)


@rule(r"(?:in the end|at the end of ([\w-]+)) ([\d.]+%) of operations were refused for lack of capacity")
def refused(run: Run, match: re.Match[str]) -> Values:
    yield match[1], percent(refused_in_the_end(run, match[1]))


def _by_system(run: Run, type_: str, field: str) -> list[list[Json]]:
    """The events of one type with the same value of a field, of one system."""
    groups = defaultdict(list)
    for event in run.of_type(type_):
        groups[event["subject"].rpartition("-")[0], event.get(field)].append(event)
    return list(groups.values())


@figure("termsWithTwoLeaders")
def terms_with_two_leaders(run: Run) -> int:
    count = 0
    for elections_in_term in _by_system(run, "LeaderElected", "term"):
        leaders = {event["subject"] for event in elections_in_term}
        incarnations = {event.get("incarnation", "") for event in elections_in_term} - {""}
        if len(leaders) > 1 or len(incarnations) > 1:
            count += 1
    return count


@rule(r"<n> terms? had two leaders")
def two_leaders(run: Run, _: re.Match[str]) -> Values:
    yield (terms_with_two_leaders(run),)


@figure("differentLogs")
def different_logs(run: Run) -> int:
    at_index = _by_system(run, "Applied", "index")
    return max(len({(event.get("digest"), event.get("term")) for event in events}) for events in at_index)


@rule(r"members applied <n> different logs")
def logs(run: Run, _: re.Match[str]) -> Values:
    yield (different_logs(run),)


@rule(r"<n> members? reported a violated invariant")
def reported(run: Run, _: re.Match[str]) -> Values:
    yield (len({event["subject"] for event in run.of_type("InvariantViolated")}),)


@figure("incrementsRepeated")
def increments_repeated(run: Run) -> int:
    sent, highest = defaultdict[str, int](int), defaultdict[str, int](int)
    for call in run.calls:
        key = call.invoke["key"]
        sent[key] += call.invoke["f"] == "incr" and call.outcome != "fail"
        if call.outcome == "ok" and (shown := str(_answer(call)["value"])).isdecimal():
            highest[key] = max(highest[key], int(shown))
    return sum(max(0, highest[key] - count) for key, count in sent.items() if count)


@rule(r"<n> increments? (?:was|were) counted twice")
def counted_twice(run: Run, _: re.Match[str]) -> Values:
    yield (increments_repeated(run),)


@figure("foreignReads")
def foreign_reads(run: Run) -> int:
    sent = defaultdict(set)
    for asked in (call.invoke for call in run.calls if call.invoke["f"] in ("write", "cas")):
        sent[asked["key"]].add(asked["value"][1] if asked["f"] == "cas" else asked["value"])
    reads = (_answer(call) for call in run.calls if call.invoke["f"] == "read" and call.outcome == "ok")
    return sum(
        read["key"] in sent and read["value"] is not None and read["value"] not in sent[read["key"]]
        for read in reads
    )


@rule(r"<n> reads? returned a value that no client of the load wrote")
def foreign(run: Run, _: re.Match[str]) -> Values:
    yield (foreign_reads(run),)


@figure("valuesChosen")
def values_chosen(run: Run) -> int:
    return len({event["facts"]["value"] for event in run.of_type("ValueChosen")})


@rule(r"<n> different values were chosen")
def values(run: Run, _: re.Match[str]) -> Values:
    yield (values_chosen(run),)
