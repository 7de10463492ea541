"""Two leaders, fencing, stalls and the fate of appends in a ReplicatedStore."""

import re
from itertools import pairwise

from .files import Call, Run
from .records import fault_records, on_history_clock
from .rules import Values, figure, format_duration, format_time, rule


def _values(read: Call) -> set[tuple[str, str]]:
    text = (read.completion or {}).get("value") or ""
    return {(read.invoke["key"], value) for value in text.split(",") if value}


def _appended(write: Call) -> tuple[str, str]:
    return write.invoke["key"], write.invoke["value"].rstrip(",")


def _reads(run: Run) -> list[Call]:
    return [call for call in run.calls if not call.is_write and call.outcome == "ok"]


def _final(run: Run, member: str | None = None) -> set[tuple[str, str]]:
    quiet = max(call.end for call in run.calls if call.is_write)
    reads = [read for read in _reads(run) if read.start > quiet and member in (None, read.member)]
    return set().union(*map(_values, reads))


def _stall(run: Run) -> tuple[int, int]:
    """The write after whose start it took longest until any succeeded."""
    writes = [call for call in run.calls if call.is_write and call.outcome != "fail"]
    ends = [call.end for call in writes if call.outcome == "ok"]
    spans: list[tuple[int, int]] = []
    for call in writes:
        next_success = min((end for end in ends if end >= call.start), default=call.end)
        spans.append((call.start, next_success))
    return max(spans, key=lambda span: span[1] - span[0])


@rule(r"^<name> won the election at <time>, and asked")
def won(run: Run, _: re.Match[str]) -> Values:
    return [(event["subject"], format_time(event["timeNs"])) for event in run.of_type("FencingRequested")]


@rule(r"^At <time> the pod of .* had been ended")
def fenced(run: Run, _: re.Match[str]) -> Values:
    return [(format_time(event["timeNs"]),) for event in run.of_type("Fenced")]


@rule(r"^At <time> <name> began to replace its data")
def replaced(run: Run, _: re.Match[str]) -> Values:
    return [(format_time(event["timeNs"]), event["subject"]) for event in run.of_type("DataReplaced")]


@rule(r"<name> lacks <n> acknowledged write")
def lacks(run: Run, match: re.Match[str]) -> Values:
    yield match[1], len(_lacking(run)[match[1]])


def _acknowledged(run: Run) -> list[Call]:
    return [call for call in run.calls if call.is_write and call.outcome == "ok"]


def _deposed(run: Run) -> dict[tuple[str, str], list[Call]]:
    """Returns the writes that a replaced leader acknowledged, by that leader and its successor.

    A failover agent reports its promotion up to 3 s after its server has begun to take writes.
    """
    promotions = [(event["timeNs"], event["subject"]) for event in run.of_type("LeaderElected")]
    found: dict[tuple[str, str], list[Call]] = {}
    for write in _acknowledged(run):
        before = [member for time, member in promotions if time < write.start]
        soon = [member for time, member in promotions if 0 <= time - write.start < 3 * 10**9]
        if write.member in before and write.member not in (before[-1], *soon):
            since = before[len(before) - before[::-1].index(write.member) :]
            found.setdefault((write.member, since[0]), []).append(write)
    return found


def _lacking(run: Run) -> dict[str, set[tuple[str, str]]]:
    """The acknowledged appends that each leader lacks, if several still answered after a split brain."""
    leaders = sorted({event["subject"] for event in run.of_type("LeaderElected")})
    appends = {_appended(write) for write in _acknowledged(run) if write.invoke["f"] == "append"}
    found = {leader: appends - has for leader in leaders if (has := _final(run, leader))}
    return found if len(found) > 1 and _deposed(run) else {}


def _split_ns(run: Run) -> int:
    spans: list[tuple[int, int]] = []
    boundaries: list[int] = []
    for writes in _deposed(run).values():
        span = writes[0].start, max(write.end for write in writes)
        spans.append(span)
        boundaries += span
    # Spans may overlap, so add up the pieces between their boundaries.
    total = 0
    for earlier, later in pairwise(sorted(boundaries)):
        if any(start <= earlier and later <= end for start, end in spans):
            total += later - earlier
    return total


@figure("splitBrain")
def split_brain(run: Run) -> float:
    return _split_ns(run) / 10**6


@figure("writesAtReplacedLeader")
def writes_at_replaced_leader(run: Run) -> int:
    return sum(map(len, _deposed(run).values()))


@figure("writesDiverged")
def writes_diverged(run: Run) -> int:
    return len(set().union(*_lacking(run).values()))


@rule(r"(?:leaders took writes at once|had been replaced took writes) for <time>")
def two_leaders(run: Run, _: re.Match[str]) -> Values:
    yield (format_duration(_split_ns(run)),)


@rule(r", and lack ([\d, ]+ and [\d,]+) acknowledged writes")
def lack(run: Run, _: re.Match[str]) -> Values:
    *others, last = (f"{len(missing):,}" for missing in _lacking(run).values())
    yield (f"{', '.join(others)} and {last}",)


@rule(
    r"^<name> went on leading after <name> was promoted, and acknowledged <n> more writes?"
    r"(?: \(<n> after)?"
)
def went_on(run: Run, _: re.Match[str]) -> Values:
    healed = max((on_history_clock(run, fault["healedAt"]) for fault in fault_records(run)), default=run.end)
    for (leader, successor), writes in _deposed(run).items():
        yield leader, successor, len(writes), sum(write.start >= healed for write in writes) or None


@figure("observedWritesLost")
def observed_writes_lost(run: Run) -> int:
    appended = {_appended(call) for call in run.calls if call.invoke["f"] == "append"}
    return len(appended & set().union(*map(_values, _reads(run))) - _final(run))


@rule(r"<n> writes? that clients had read (?:was|were) lost")
def read_and_lost(run: Run, _: re.Match[str]) -> Values:
    yield (observed_writes_lost(run),)


@figure("longestWriteWait")
def longest_write_wait(run: Run) -> float:
    start, end = _stall(run)
    return (end - start) / 10**6


@rule(r"[Ww]rites stalled for <time>")
def stalled(run: Run, _: re.Match[str]) -> Values:
    start, end = _stall(run)
    yield (format_duration(end - start),)


@rule(r"^Writes waited for <time>, from <time> on")
def waited(run: Run, _: re.Match[str]) -> Values:
    start, end = _stall(run)
    yield format_duration(end - start), format_time(start)


@rule(r"^Clients gave up on <n> writes?, (all|[\d,]+) of which took effect")
def given_up(run: Run, _: re.Match[str]) -> Values:
    start, end = _stall(run)
    unknown = [call for call in run.calls if call.is_write and call.outcome == "info"]
    values = {_appended(call) for call in unknown if start <= call.start <= end}
    kept = len(values & _final(run))
    yield len(values), "all" if kept == len(values) > 1 else kept


@rule(r"^Clients read <n> cancelled writes? that the failover then lost")
def cancelled(run: Run, _: re.Match[str]) -> Values:
    warned = [call for call in run.calls if "was cancelled" in (call.completion or {}).get("error", "")]
    read = set().union(*map(_values, _reads(run)))
    yield (len(set(map(_appended, warned)) & read - _final(run)),)


@rule(r"^In <n> reads? at a replica, a client missed a write of its own")
def missed_own(run: Run, _: re.Match[str]) -> Values:
    def client(call: Call) -> object:
        return call.invoke.get("session", call.invoke["process"]), call.invoke["key"]

    writes = [call for call in run.calls if call.is_write and call.outcome == "ok"]
    missed: set[Call] = set()
    for read in _reads(run):
        earlier = (write for write in writes if client(write) == client(read) and write.start < read.start)
        if any(_appended(write) not in _values(read) for write in earlier):
            missed.add(read)
    yield (len(missed),)
