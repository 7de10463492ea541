"""The numbers in sentences and tables about locks."""

import math
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from .files import Call, Json, Run
from .rules import format_time, rule

SECOND = 10**9
POD = r"([\w-]+)"
VALUE = r'(empty|"[^"]*")'
Rows = Iterator[tuple[object, ...]]


@dataclass
class Wait:
    pod: str
    crowd: int | None
    start: int
    end: int
    granted: bool = False


class Lock:
    """What the files say about one lock."""

    def __init__(self, run: Run, name: str) -> None:
        self.run, self.name = run, name
        self.lines = sorted((e for e in run.history if e.get("key") == self.name), key=lambda e: e["time"])
        self.got = {e["value"][0]: e["time"] for e in self.of("acquire", "ok")}
        self.token = dict(e["value"] for e in self.of("acquire", "ok"))
        self.left = {e["value"][0]: e["time"] for e in self.of("release", "invoke")}
        self.expired = {
            e["value"][0] for e in self.of("release", "ok") if e["time"] == self.left[e["value"][0]]
        }

    def of(self, f: str, type_: str) -> list[Json]:
        return [line for line in self.lines if (line["f"], line["type"]) == (f, type_)]

    def reported(self, type_: str) -> list[tuple[Any, ...]]:
        """The guard's events, each with its two clients and, for a late write, the outcome."""
        rows: list[tuple[Any, ...]] = []
        for event in self.run.of_type(type_):
            facts = event["facts"]
            if facts["lock"] != self.name:
                continue
            if type_ == "StaleWrite":
                outcome = "accepted" if facts["accepted"] else "refused"
                rows.append((event, facts["writer"], facts["latest"], outcome))
            else:
                rows.append((event, facts["entered"], facts["inside"]))
        return rows

    def lease_end(self, event: Json) -> str:
        evidence = (report["facts"] for report in self.run.of_type("Evidence"))
        about = "lateWrite" if event["type"] == "StaleWrite" else "overlap"
        left_ms = next(proof["leaseLeftMs"] for proof in evidence if proof.get(about) == event["facts"])
        return format_time(event["timeNs"] + left_ms * 10**6)

    def value_before(self, writer: str) -> str:
        """Returns the value before this writer's, from the ledger that the clients read at the end.

        The guard's evidence is deliberately not used.
        """
        ledger = max((e["value"]["open"] for e in self.of("contents", "ok")), key=lambda e: e["writes"])[
            "ledger"
        ]
        if writer not in ledger:  # A long run's ledger has dropped it.
            ledger = [e["value"][0] for e in self.of("guarded", "ok")]
        refused = {e["value"][0] for e in self.of("guarded", "ok") if not e["value"][2]}
        earlier = [hold for hold in ledger[: ledger.index(writer)] if hold not in refused]
        return f'"{earlier[-1]}"' if earlier else "empty"

    def successor(self, hold: str) -> tuple[str, int]:
        time, name = min((time, name) for name, time in self.got.items() if time > self.got[hold])
        return _pod(name), time

    def waits(self) -> list[Wait]:
        waits, current, orphans = list[Wait](), dict[object, Wait](), dict[str, list[Wait]]()
        for line in (line for line in self.lines if line["f"] == "acquire"):
            pod, time, process = line["member"], line["time"], line["process"]
            if line["type"] == "invoke":
                wait = current.get(process) or (orphans[pod].pop(0) if orphans.get(pod) else None)
                if wait is None or wait.granted or wait.crowd != line["value"] or time > wait.end + SECOND:
                    waits.append(wait := Wait(pod, line["value"], time, time))
                current[process] = wait
            current[process].end, current[process].granted = time, line["type"] == "ok"
            if line["type"] == "info":
                orphans.setdefault(pod, []).append(current[process])
        first = min(self.got.values(), default=self.lines[0]["time"])
        return [Wait(w.pod, w.crowd, max(w.start, first), w.end, w.granted) for w in waits if w.end >= first]

    def percent_available(self) -> str:
        if not self.got:
            return "0"
        waits = self.waits()
        edges = sorted([(w.start, False, False) for w in waits] + [(w.end, True, w.granted) for w in waits])
        waiting = since = stalled = 0
        for time, is_end, granted in edges:
            if not waiting:
                since = time
            waiting += -1 if is_end else 1
            if granted or not waiting:
                stalled += time - since if time - since > SECOND else 0
                since = time
        return f"{100 - 100 * stalled / max(1, edges[-1][0] - edges[0][0]):.0f}"


def _lock_of(run: Run, match: re.Match[str]) -> Lock:
    """The lock that a sentence begins with."""
    return Lock(run, match.string.partition(":")[0])


def _pod(hold: str) -> str:
    return hold.split("/")[0]


def _unless_zero(count: int) -> int | None:
    return count or None


@rule(
    r": <n> acquisitions?(?:, <n> while somebody else still held it)?(?:, <n> late writes? accepted)?"
    r"(?:, <n> late writes? refused)?, available <n> % of the time; others waited up to <time>"
)
def _totals(run: Run, match: re.Match[str]) -> Rows:
    lock = _lock_of(run, match)
    late = Counter(outcome for *_, outcome in lock.reported("StaleWrite"))
    counts = map(_unless_zero, (len(lock.reported("Overlap")), late["accepted"], late["refused"]))
    longest = max(wait.end - wait.start for wait in lock.waits())
    yield len(lock.got), *counts, lock.percent_available(), format_time(longest)


@rule(
    rf"at <time> {POD} got the lock although (?:{POD}|another of its clients) had held it since <time> "
    r"and its lease was (?:still valid|valid until <time>)\.(?: That happened <n> more)?"
)
def _two_holders(run: Run, match: re.Match[str]) -> Rows:
    lock = _lock_of(run, match)
    overlaps = lock.reported("Overlap")
    for event, entered, inside in overlaps:
        (since, first), (at, second) = sorted((lock.got[hold], hold) for hold in (inside, entered))
        more = sum(other == inside for *_, other in overlaps) - 1
        expiry = format_time(lock.left[first]) if first in lock.expired else None
        until = lock.lease_end(event) if first == inside else expiry
        if at < lock.left.get(first, run.end):
            holder = None if _pod(first) == _pod(second) else _pod(first)
            yield format_time(at), _pod(second), holder, format_time(since), until, _unless_zero(more)


@rule(rf"at <time> a late write from {POD} was accepted and changed the value from {VALUE} to {VALUE}")
def _accepted(run: Run, match: re.Match[str]) -> Rows:
    lock = _lock_of(run, match)
    for event, writer, _, outcome in lock.reported("StaleWrite"):
        if outcome == "accepted":
            yield format_time(event["timeNs"]), _pod(writer), lock.value_before(writer), f'"{writer}"'


@rule(rf"at <time> a late write from {POD} was refused \(token <n> is lower than <n>\), .* stayed {VALUE}")
def _refused(run: Run, match: re.Match[str]) -> Rows:
    lock = _lock_of(run, match)
    for event, writer, latest, outcome in lock.reported("StaleWrite"):
        if outcome == "refused":
            tokens = str(lock.token[writer]), str(lock.token[latest])
            yield format_time(event["timeNs"]), _pod(writer), *tokens, lock.value_before(writer)


@rule(
    rf"writer got the lock at <time>; (its lease ran out|it released it) at <time>, "
    rf"and {POD} got it at <time>"
)
def _after_the_lease(run: Run, match: re.Match[str]) -> Rows:
    lock = _lock_of(run, match)
    for event, writer, *_ in lock.reported("StaleWrite"):
        pod, at = lock.successor(writer)
        if writer not in lock.left:
            yield (
                format_time(lock.got[writer]),
                "its lease ran out",
                lock.lease_end(event),
                pod,
                format_time(at),
            )
        elif lock.left[writer] <= at:
            how = "its lease ran out" if writer in lock.expired else "it released it"
            yield format_time(lock.got[writer]), how, format_time(lock.left[writer]), pod, format_time(at)


@rule(rf"writer got the lock at <time>; {POD} got it at <time>, while .* still valid \(until <time>\)")
def _under_a_valid_lease(run: Run, match: re.Match[str]) -> Rows:
    lock = _lock_of(run, match)
    for event, writer, *_ in lock.reported("StaleWrite"):
        pod, at = lock.successor(writer)
        if at < lock.left.get(writer, run.end):
            yield format_time(lock.got[writer]), pod, format_time(at), lock.lease_end(event)


@rule(
    rf"at <time> a client of {POD} (got|was still without) the lock after waiting <time>; meanwhile "
    rf"(?:{POD} got it <n> times?(?: and {POD} got it <n>)?)?"
)
def _long_wait(run: Run, match: re.Match[str]) -> Rows:
    lock = _lock_of(run, match)
    for wait in (wait for wait in lock.waits() if wait.end - wait.start > SECOND):
        others = Counter(_pod(hold) for hold, time in lock.got.items() if wait.start < time < wait.end)
        grants = [word for pair in others.most_common() for word in pair]
        outcome = "got" if wait.granted else "was still without"
        yield (
            format_time(wait.end),
            wait.pod,
            outcome,
            format_time(wait.end - wait.start),
            *[*grants, *[None] * 4][:4],
        )


@rule(rf"{POD} held it from <time> to <time>")
def _long_hold(run: Run, match: re.Match[str]) -> Rows:
    lock = _lock_of(run, match)
    for hold, left in lock.left.items():
        yield _pod(hold), format_time(lock.got[hold]), format_time(left)


def table_problems(run: Run, verdict: Json) -> list[str]:
    """The rows of a growing crowd's table that the history contradicts. The length of a step is a setting."""
    found = []
    for table in (table for table in verdict["tables"] if table["heads"][:2] == ["lock", "clients"]):
        every = int(verdict["settings"]["systems"][0]["spec"]["steps"]["every"].removesuffix("s")) * SECOND
        for lock, crowd, *cells in table["rows"]:
            calls = clients_calls(run, lock)
            true = list(_steps(calls, int(crowd), every)) or [["not seen", "", "", "", ""]]
            if cells not in true:
                found.append(f"{lock} with {crowd} clients has {cells}, but the history gives {true}")
    return found


def clients_calls(run: Run, lock: str) -> list[Call]:
    return [c for c in run.calls if c.invoke["key"] == lock and str(c.member).endswith("-clients")]


def granted_in(calls: list[Call], measured: range) -> int:
    return sum((c.invoke["f"], c.outcome) == ("acquire", "ok") and _latest(c) in measured for c in calls)


def _latest(call: Call) -> int:
    if call.completion is None or call.outcome == "info":
        return call.start
    return call.end + int(call.completion.get("uncertaintyNs", 0))


def _steps(calls: list[Call], crowd: int, every: int) -> Iterator[list[str]]:
    """A row for each step with this crowd."""
    for start, measured in step_windows(calls, crowd, every):
        yield row_of([call for call in calls if start <= call.start <= measured.stop], crowd, measured)


def step_windows(calls: list[Call], crowd: int, every: int) -> Iterator[tuple[int, range]]:
    """The start of each step with this crowd, and the step without its first quarter and last tenth."""
    asks = [call for call in calls if (call.invoke["f"], call.invoke["value"]) == ("acquire", crowd)]
    while asks:
        start = asks[0].start
        end = min(start + every * 9 // 10, max(_latest(c) + 1 for c in asks if c.start < start + every))
        yield start, range(start + every // 4, end) or range(start, end)
        asks = [call for call in asks if call.start >= start + every]


def row_of(calls: list[Call], crowd: int, measured: range) -> list[str]:
    asked, waits, holds, woken = dict[object, int](), list[float](), Counter[str](), 0.0
    for call in calls:
        process, end, result = (
            call.invoke["process"],
            _latest(call),
            (call.completion or call.invoke)["value"],
        )
        if call.invoke["f"] == "wait":
            inside = range(max(call.start, measured.start), min(end, measured.stop))
            woken += result * len(inside) / max(1, end - call.start)
        elif call.invoke["f"] == "acquire":
            since = asked.pop(process, call.start)
            if call.outcome != "ok":
                asked[process] = since
            elif end in measured:
                waits.append((end - since) / 10**6)
                holds[result[0].rsplit("-", 1)[0]] += 1
    if not waits:
        return ["none", "", "", "", ""]
    count, rate = len(waits), len(waits) * SECOND / len(measured)
    percentiles = [sorted(waits)[math.ceil(count * percent / 100) - 1] for percent in (50, 99)]
    return [
        f"{rate:.0f}" if rate >= 10 else f"{rate:.1f}",
        *(f"{ms:,.0f} ms" if ms >= 9.95 else f"{ms:.1f} ms" for ms in percentiles),
        f"{count**2 / (max(crowd, len(holds)) * sum(grants**2 for grants in holds.values())):.2f}",
        f"{woken / count:.1f}",
    ]
