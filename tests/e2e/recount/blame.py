"""Which faults a summary blames, by the rule of the judge's `summary/blame.py`.

Lost writes, stale reads and broken orders are dated here, each with every time at which it may have begun. A
summary is rejected only if no choice among those times, and no dating of other damage, would give it.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial

from . import shop
from .data import stale_by
from .durability import losses
from .files import Fault, Json, Run
from .rules import Values, format_time, rule
from .shop_seen import epoch_ns

SECOND = 10**9
IN_FLIGHT, AFTERMATH = SECOND // 2, 2 * SECOND
BETWEEN_STEPS = 2 * SECOND
"""How long after its last trace an order can still be waiting for its next step."""
CLOCK_TOLERANCE = SECOND // 50
"""Each time is also tried this much earlier and later."""
SAMPLING_TOLERANCE = 0.01
"""The lab dates only a sample of very many instances, so its shares may be off by this much."""
MAX_DESCRIBED_FAULTS = 3
FIRST_PROOFS = {"linearizable", "sequential", "causal", "monotonicWrites", "writesFollowReads"}
FIRST_PROOFS |= {"snapshotIsolation", "serializable", "strictSerializable"}
"""Checks that stop at their first proof, and so weigh nothing beside damage that is dated here."""

Names = frozenset[str]
Instances = list[list[int]]
"""The times at which each instance of a damage may have begun. Empty if it cannot be dated here."""


@rule(r"^It is unclear which of <n> faults")
def how_many_suspects(run: Run, _: re.Match[str]) -> Values:
    """Damage without times blames nobody, and any fault may have done it."""
    yield (len(run.blamed or run.faults),)


def blame_problems(run: Run, verdict: Json) -> list[str]:
    """Returns what is wrong with the summary's `blamed`, and with the faults that its `cause` describes."""
    cause = (verdict.get("lesson") or {}).get("cause")
    if not cause or not run.faults:
        return []
    wrong = list(_undescribed(run, cause))
    damaged = [
        check["check"]
        for check in verdict["checks"]
        if check.get("damage")
        and (verdict["verdict"] == "Fail" or (check.get("anomaly") and check["result"] == "pass"))
    ]
    if not damaged:
        return [*wrong, f"{sorted(run.blamed)} are blamed, but there is no damage"] if run.blamed else wrong
    likeliest = _likeliest(run, damaged)
    # Where several sets of suspects have the same share, all of them are named.
    named = [names for names in likeliest or () if names <= run.blamed]
    if likeliest is not None and (not named or frozenset().union(*named) != run.blamed):
        others = sorted(map(sorted, likeliest))
        wrong.append(f"the lesson blames {sorted(run.blamed)}, but the files give one of {others}")
    return wrong


def _name(fault: Fault) -> str:
    return str(fault.event["subject"])


def _undescribed(run: Run, cause: str) -> Iterator[str]:
    """Yields a problem for each blamed fault that `cause` omits.

    Sentences identify faults by time, not by name.
    """
    for fault in run.faults if len(run.blamed) <= MAX_DESCRIBED_FAULTS else ():
        hits = [event["timeNs"] for event in run.of_type("MemberHit") if event["subject"] == _name(fault)]
        is_described = any(f"At {format_time(time)} " in cause for time in (fault.start, *hits))
        if _name(fault) in run.blamed and not is_described:
            yield f"{_name(fault)} is blamed, but {cause!r} does not describe it"


def _likeliest(run: Run, damaged: Sequence[str]) -> list[Names] | None:
    """Returns the sets of suspects that can have the largest share of the damage, or None if any set can."""
    at_least, at_most = defaultdict[Names, float](float), defaultdict[Names, float](float)
    undated = 0
    for check in damaged:
        instances = _DATED[check](run) if check in _DATED else []
        undated += not instances and check not in FIRST_PROOFS
        for times in instances:
            possible = {
                suspects(run.faults, time + shift, is_lost_write=check == "acknowledgedWritesKept")
                for time in times
                for shift in (-CLOCK_TOLERANCE, 0, CLOCK_TOLERANCE)
            }
            for names in possible:
                at_most[names] += 1 / len(instances)
                at_least[names] += (len(possible) == 1) / len(instances)
    # Each check weighs one, and a check that is not dated here may give all its weight to anybody.
    needed = max(at_least.values(), default=0) - undated - SAMPLING_TOLERANCE
    if not at_most or (undated and needed <= 0):
        return None
    return [names for names, share in at_most.items() if share >= needed]


def suspects(faults: Sequence[Fault], time: int, *, is_lost_write: bool = False) -> Names:
    """The faults that may have done what began at this time."""
    in_effect = [fault for fault in faults if fault.start <= time < fault.end]
    just_healed = [fault for fault in faults if 0 <= time - fault.end < AFTERMATH]
    if in_effect:
        found = in_effect + just_healed
        if len(found) > 1:
            since = min(fault.start for fault in found)
            found = [fault for fault in faults if since <= fault.start <= time]
    else:
        found = just_healed + [fault for fault in faults if time < fault.start <= time + IN_FLIGHT]
        found = found or [fault for fault in faults if fault.start < time or is_lost_write]
    return frozenset(map(_name, found))


def _lost_writes(run: Run) -> Instances:
    """Nobody can tell which of a counter's increments are missing."""
    gone = losses(run)
    if any(write.invoke["f"] == "incr" for write in gone):
        return []
    return [[write.end, write.latest_end] for write in gone]


def _stale_reads(run: Run) -> Instances:
    return [[read.start, read.invoke["time"]] for read in stale_by(run)]


def _broken_orders(find: Callable[[Run], Iterable[str]], run: Run) -> Instances:
    """An order broke at one of its traces, or when a fault met it while it waited.

    That is a fault just after a trace that no fault had disturbed, or any later one on the broker, which
    may have held its message.
    """
    requests, traces = _requests(run), _traces(run)
    on_broker = [fault.start for fault in run.faults if _hits_broker(run, fault)]
    instances = []
    for order in find(run):
        onsets = [start for start in on_broker if start >= requests[order][0]]
        for trace in (*requests[order], *traces[order]):
            asked = max((start for start in requests[order] if start <= trace), default=requests[order][0])
            onsets.append(trace)
            if not any(
                fault.start + CLOCK_TOLERANCE <= trace and asked + CLOCK_TOLERANCE <= fault.end
                for fault in run.faults
            ):
                onsets += [fault.start for fault in run.faults if 0 < fault.start - trace <= BETWEEN_STEPS]
        instances.append(onsets)
    return instances


def _requests(run: Run) -> dict[str, list[int]]:
    """When each order was placed, and then when somebody tried to cancel it."""
    starts = defaultdict(list)
    for call in run.calls:
        if call.is_write:
            starts[call.invoke["value"]["order"]].append(call.start)
    return starts


def _traces(run: Run) -> dict[str, list[int]]:
    """The times in the four databases."""
    times, epoch = defaultdict(list), epoch_ns(run)
    for books in shop.books_of(run):
        for order, *_, at_us in books["ledger"]:
            times[order].append(at_us * 1000 - epoch)
        for order, *_, placed_us, changed_us in books["orders"]:
            times[order] += [placed_us * 1000 - epoch, changed_us * 1000 - epoch]
    return times


def _hits_broker(run: Run, fault: Fault) -> bool:
    own = (event for event in run.of_type("Injected", "MemberHit") if event["subject"] == _name(fault))
    return any("-broker-" in event.get("detail", "") for event in own)


_DATED: dict[str, Callable[[Run], Instances]] = {
    "acknowledgedWritesKept": _lost_writes,
    "freshReads": _stale_reads,
    "booksBalance": partial(_broken_orders, shop.wrong_orders),
    "moneyConserved": partial(_broken_orders, shop.mispaid_orders),
    "shippedIfPaid": partial(_broken_orders, shop.one_sided_orders),
    "ordersFinished": partial(_broken_orders, shop.unfinished_orders),
    "effectsOnce": partial(_broken_orders, shop.repeated_orders),
    "effectsHaveOrders": partial(_broken_orders, shop.invented_orders),
}
