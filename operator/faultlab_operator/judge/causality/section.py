"""Builds the report section that shows the same events in three orders. Pure."""

from collections import Counter
from collections.abc import Callable, Sequence
from itertools import combinations
from string import ascii_uppercase
from typing import Final

from faultlab.contract.clocks import build_host_labels
from faultlab.contract.run import TableRecord
from faultlab.text import format_count, join_names, pluralize
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.causality.order import CausalOrder, Inversion, StampedEvent
from faultlab_operator.judge.leadership import is_election
from faultlab_operator.systems.contract import ReportSection

MAX_SHOWN: Final = 9
MAX_PER_HOST: Final = 3
NEAR_NS: Final = 2 * NS_PER_S

LetteredEvents = Sequence[tuple[str, StampedEvent]]
"""Events, each with the letter that stands for it in the tables."""


def build_section(order: CausalOrder, since_ns: int) -> ReportSection:
    """Builds the section that compares the orders by wall clock, Lamport time and vector clock.

    Its sentences cover all events, and its tables a few from `since_ns` on the history's clock.
    """
    total = format_count(len(order.events), "event")
    inversion = find_widest_inversion(order.wall_clock_inversions)
    if inversion is None:
        by_wall = f"Sorted by wall clock, none of the members' {total} comes before one of its causes."
    else:
        wrong = len(order.wall_clock_inversions)
        by_wall = (
            f"Sorted by wall clock, {wrong:,} of the members' {total} {pluralize(wrong, 'comes', 'come')} "
            f"before a cause: {describe_inversion(inversion)}."
        )
    wrong = len(order.lamport_inversions)
    verb = "come" if wrong > 1 else "comes"
    by_lamport = f"Sorted by Lamport time, {wrong or 'none'} of them {verb} before a cause."
    by_vector = (
        f"Only vector clocks also tell which events are concurrent: {order.concurrent_pairs:,} of "
        f"{format_count(order.pairs, 'pair')}."
    )
    sample = sorted(
        _choose_events(order, inversion, since_ns), key=lambda event: (event.wall_ns, event.clocks.lamport)
    )
    lettered = list(zip(ascii_uppercase, sample, strict=False))
    return ReportSection(
        story=(by_wall, by_lamport, by_vector),
        headline=(by_wall, by_vector),
        tables=(_build_events_table(lettered), _build_orders_table(lettered)),
    )


def find_widest_inversion(inversions: Sequence[Inversion]) -> Inversion | None:
    """Returns the inversion with the widest gap, which is where the effect followed most directly."""
    return max(inversions, key=lambda inversion: inversion.gap_ns, default=None)


def describe_inversion(inversion: Inversion) -> str:
    """Returns a clause that says how much earlier than its cause an effect is stamped."""
    cause = inversion.cause.event.message
    effect = inversion.effect.event.message
    return (
        f'"{effect}" is stamped {format_duration(inversion.gap_ns)} earlier than "{cause}", '
        "which happened before it"
    )


def format_clock_time(event: StampedEvent) -> str:
    """Returns the time of day that the member's wall clock showed, in UTC."""
    return event.clocks.wall_time[11:23]


def _choose_events(order: CausalOrder, inversion: Inversion | None, since_ns: int) -> list[StampedEvent]:
    """Chooses the inversion and a few events of each host around it.

    Elections come first and details last. No message is chosen twice.
    """
    recent = [stamped for stamped in order.events if (stamped.event.time_ns or 0) >= since_ns] or order.events
    focus_ns = (inversion.effect.event.time_ns or 0) if inversion else since_ns

    def distance_ns(stamped: StampedEvent) -> int:
        return abs((stamped.event.time_ns or 0) - focus_ns)

    def rank(stamped: StampedEvent) -> tuple[bool, bool, int]:
        return not is_election(stamped.event), stamped.event.weight == "detail", distance_ns(stamped)

    ranked = sorted([stamped for stamped in recent if distance_ns(stamped) <= NEAR_NS] or recent, key=rank)
    chosen = list(inversion or ())
    for per_host in range(1, MAX_PER_HOST + 1):
        for candidate in ranked:
            taken = Counter(other.clocks.host for other in chosen)
            is_new = all(other.event.message != candidate.event.message for other in chosen)
            if len(chosen) < MAX_SHOWN and taken[candidate.clocks.host] < per_host and is_new:
                chosen.append(candidate)
    return chosen


def _build_events_table(events: LetteredEvents) -> TableRecord:
    """Returns the table of the lettered events with their wall, Lamport and vector clocks."""
    hosts = build_host_labels(stamped.clocks.host for _, stamped in events)
    rows: list[tuple[str, ...]] = []
    for letter, stamped in events:
        vector = ", ".join(str(stamped.clocks.vector.get(host, 0)) for host in hosts)
        rows.append(
            (
                letter,
                stamped.event.message,
                format_clock_time(stamped),
                str(stamped.clocks.lamport),
                f"[{vector}]",
            )
        )
    heads = ("event", "what happened", "wall clock", "Lamport", f"vector [{', '.join(hosts.values())}]")
    return TableRecord("Some events with their clocks, sorted by wall clock", heads, tuple(rows))


def _build_orders_table(events: LetteredEvents) -> TableRecord:
    """Returns the table that orders the events by each kind of clock, and says if each order is true."""
    by_lamport = sorted(events, key=lambda pair: (pair[1].clocks.lamport, pair[1].clocks.host))
    concurrent = [
        (a, b)
        for (a, first), (b, second) in combinations(events, 2)
        if first.clocks.concurrent_with(second.clocks)
    ]
    caveat = f", but it does not show that {join_names(concurrent[0])} are concurrent" if concurrent else ""
    unordered = _format_grouped(concurrent, lambda first, others: f"{first} with {others}")
    rows = (
        ("wall clock", " ".join(letter for letter, _ in events), _assess_order(events, caveat)),
        ("Lamport time", " ".join(letter for letter, _ in by_lamport), _assess_order(by_lamport, caveat)),
        (
            "vector clocks",
            "; ".join(" → ".join(chain) for chain in _find_chains(by_lamport)),
            f"right: → is happened-before. Concurrent: {unordered or 'none'}",
        ),
    )
    return TableRecord("The same events in three orders", ("ordered by", "order", "is it true?"), rows)


def _assess_order(ordered: LetteredEvents, caveat: str) -> str:
    """Says whether an order puts an event before its cause. `caveat` is appended if it does not."""
    wrong = [
        (a, b)
        for (a, first), (b, second) in combinations(ordered, 2)
        if second.clocks.happened_before(first.clocks)
    ]
    if not wrong:
        return f"possible: no event comes before a cause{caveat}"
    return "wrong: " + _format_grouped(wrong, lambda first, others: f"{first} really happened after {others}")


def _format_grouped(pairs: Sequence[tuple[str, str]], format_group: Callable[[str, str], str]) -> str:
    """Groups pairs of letters by their first letter, and formats each group with `format_group`."""
    partners: dict[str, list[str]] = {}
    for first, second in pairs:
        partners.setdefault(first, []).append(second)
    return "; ".join(format_group(first, join_names(others)) for first, others in partners.items())


def _find_chains(causal: LetteredEvents) -> list[list[str]]:
    """Returns chains of letters that cover the direct links of happened-before.

    An event without links is a chain by itself. `causal` has causes before their effects.
    """
    links = [
        (a, b)
        for (a, first), (b, second) in combinations(causal, 2)
        if first.clocks.happened_before(second.clocks)
    ]
    chains: list[list[str]] = []
    for a, b in links:
        if any((a, via) in links and (via, b) in links for via, _ in causal):
            continue
        chain = next((chain for chain in chains if chain[-1] == a), None)
        if chain is None:
            chains.append([a, b])
        else:
            chain.append(b)
    linked = set[str]().union(*chains)
    return chains + [[letter] for letter, _ in causal if letter not in linked]
