"""The damage, the remarks and the figures at the top of a lock comparison's verdict."""

import json
import re
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from .files import Run
from .locks import SECOND, Lock, clients_calls, granted_in, row_of, step_windows
from .rules import Values, figure, format_duration, rule, split_names

LOCKS = ("redis", "redlock", "etcd", "raft", "redis-py", "etcd3")
LOCK = r"([a-z][\w-]*)"
MS = 10**6


def _overlaps_ns(lock: Lock) -> list[int]:
    ended = {tuple(holders): event["timeNs"] for event, *holders in lock.reported("OverlapEnded")}
    began = [(tuple(holders), event["timeNs"]) for event, *holders in lock.reported("Overlap")]
    if any(holders not in ended for holders, _ in began):
        return []
    return [ended[holders] - time_ns for holders, time_ns in began]


def _late_writes(outcome: str, lock: Lock) -> int:
    return sum(reported_outcome == outcome for *_, reported_outcome in lock.reported("StaleWrite"))


@rule(rf"{LOCK} had two holders at once(?: <n> times)?(?:,? for (?:up to )?<time>)?")
def two_holders(run: Run, match: re.Match[str]) -> Values:
    if match[1] not in LOCKS:  # "no lock had two holders at once"
        yield match[1], None, None
        return
    lock = Lock(run, match[1])
    count, lengths = len(lock.reported("Overlap")), _overlaps_ns(lock)
    if count:
        yield match[1], count if count > 1 else None, format_duration(max(lengths)) if lengths else None


@rule(rf"{LOCK} accepted <n> writes? from a holder that had lost the lock")
def accepted(run: Run, match: re.Match[str]) -> Values:
    yield match[1], _late_writes("accepted", Lock(run, match[1]))


def _noticed_late(lock: Lock) -> int:
    lost = [line for line in lock.of("lost", "invoke") if line["value"] in lock.got]
    count = 0
    for line in lost:
        if any(lock.got[line["value"]] < got < _earliest(line) for got in lock.got.values()):
            count += 1
    return count


def _earliest(line: dict[str, int]) -> int:
    return line["time"] - line.get("uncertaintyNs", 0)


@rule(r"<n> clients? of ([\w, -]+?) noticed a lost lock only after")
def noticed_late(run: Run, match: re.Match[str]) -> Values:
    late = {name for name in LOCKS if _noticed_late(Lock(run, name))}
    yield losses_heard_late(run), match[2] if set(split_names(match[2])) == late else late


@figure("lossesHeardLate")
def losses_heard_late(run: Run) -> float:
    return sum(_noticed_late(Lock(run, name)) for name in LOCKS)


class Step(NamedTuple):
    holds_per_second: float
    fairness: str


def _crowds(run: Run) -> tuple[list[int], int]:
    """The numbers of clients, and the length of a step."""
    steps = json.loads((run.directory / "run.json").read_text())["spec"]["systems"][0]["spec"]["steps"]
    return steps["clients"], int(steps["every"].removesuffix("s")) * SECOND


def _step(run: Run, lock: str, crowd: int) -> Step | None:
    """The last step with this crowd that lasted for nine tenths of its time, or else the longest."""
    every, calls = _crowds(run)[1], clients_calls(run, lock)
    windows = list(step_windows(calls, crowd, every))
    if not windows:
        return None
    start, measured = max(
        windows, key=lambda window: (min(window[1].stop - window[0], every * 81 // 100), window[0])
    )
    within = [call for call in calls if start <= call.start <= measured.stop]
    return Step(granted_in(within, measured) * SECOND / len(measured), row_of(within, crowd, measured)[3])


@rule(rf"{LOCK} with <n> clients?(?=[,.]| and )")
def nobody_got_it(run: Run, match: re.Match[str]) -> Values:
    for crowd in _crowds(run)[0]:
        step = _step(run, match[1], crowd)
        if step is not None and not step.holds_per_second:
            yield match[1], crowd


@rule(
    rf"^With <n> clients?, {LOCK} shared the lock most evenly \(fairness <n>\) "
    rf"and {LOCK} least evenly \(<n>\)"
)
def fairest(run: Run, _: re.Match[str]) -> Values:
    crowd = max(_crowds(run)[0])
    steps = {lock: _step(run, lock, crowd) for lock in LOCKS}
    fairness = {lock: step.fairness for lock, step in steps.items() if step and step.fairness}
    best, worst = max(fairness.values()), min(fairness.values())
    for most in (lock for lock in fairness if fairness[lock] == best):
        for least in (lock for lock in fairness if fairness[lock] == worst):
            yield crowd, most, best, least, worst


def _crowded_holds(lock: Lock) -> float | None:
    step = _step(lock.run, lock.name, max(_crowds(lock.run)[0]))
    return None if step is None else step.holds_per_second


_OF_EACH_LOCK: dict[str, Callable[[Lock], float | None]] = {
    "twoHolders": lambda lock: len(lock.reported("Overlap")),
    "longestOverlap": lambda lock: max(_overlaps_ns(lock)) / MS,
    "lateWritesAccepted": partial(_late_writes, "accepted"),
    "lateWritesRefused": partial(_late_writes, "refused"),
    "longestWait": lambda lock: max(wait.end - wait.start for wait in lock.waits()) / MS,
    "holds": lambda lock: len(lock.got),
    "crowdedHolds": _crowded_holds,
}


def _of_lock(recount: Callable[[Lock], float | None], name: str, run: Run) -> float | None:
    return recount(Lock(run, name))


for _figure, _recount in _OF_EACH_LOCK.items():
    for _name in LOCKS:
        figure(f"{_figure}.{_name}")(partial(_of_lock, _recount, _name))
