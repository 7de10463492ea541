"""Sums up the agents' counters over a fault's whole time, and compares them with its spec.

With few packets, a measured share can miss the spec's percentage by chance.
"""

import asyncio
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from faultlab.text import format_count, join_names
from faultlab_chaos.contract import effects
from faultlab_chaos.contract.wire import Counter, Counters, ReadCounters
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.network.resource import MAX_COUNTS, EffectCount, NetworkFault
from faultlab_operator.faults.network.selection import injections

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents

TOLERANCE: Final = 0.1
"""The share by which a measured amount may differ from the one that a fault asks for."""
TOLERANCE_MS: Final = 2.0
"""A time may always differ by this much, because scheduling alone can exceed a tenth of a short delay."""
_MIN_SATURATED_S: Final = 0.2
_VERB_AND_UNIT: Final = {
    "loss": ("lost", "packet"),
    "corrupt": ("corrupted", "packet"),
    "duplicate": ("duplicated", "packet"),
    "reorder": ("held back", "packet"),
    "delay": ("delayed", "packet"),
    "reset": ("reset their connection", "segment"),
    "dns": ("failed", "lookup"),
}


class Figure(NamedTuple):
    text: str
    as_requested: bool | None = None
    """Whether the figure is within the tolerance of the spec.

    None if there was too little traffic to tell.
    """


async def measure(agents: Agents, fault: NetworkFault, scope: Scope) -> None:
    """Reads the agents' packet counters into the status, and compares them with the spec.

    The status keeps the counts of each epoch, so they survive restarts of agents and of the operator.
    """
    status = fault.status
    nodes = sorted(injections(fault, scope.pods))
    reading = (agents.post(node, "/v1/counters", ReadCounters(fault.id), Counters) for node in nodes)
    counts = {(count.node, count.epoch, count.effect): count for count in status.counts}
    for node, counters in zip(nodes, await asyncio.gather(*reading), strict=True):
        for effect, counter in counters.effects.items():
            counts[node, counters.epoch, effect] = make_effect_count(node, counters.epoch, effect, counter)
    status.counts = list(counts.values())[-MAX_COUNTS:]
    if status.counts:
        found = list(compute_figures(fault))
        compared = [figure.as_requested for figure in found if figure.as_requested is not None]
        status.measured = "; ".join(figure.text for figure in found)[:1024]
        status.as_requested = all(compared) if compared else None


def make_effect_count(node: str, epoch: str, effect: str, counter: Counter) -> EffectCount:
    """Converts an agent's counter of one effect to its form in the status, omitting optional zeros."""
    return EffectCount(
        node=node,
        epoch=epoch,
        effect=effect,
        seen=counter.seen,
        hit=counter.hit,
        amount=counter.amount or None,
        microseconds=round(counter.seconds * 1e6) or None,
        overflow=counter.overflow or None,
    )


def compute_figures(fault: NetworkFault) -> Iterator[Figure]:
    """Yields what the counters in the status show about each effect, and about anything that distorted it."""
    counts = fault.status.counts
    if fault.status.matched_traffic:
        for effect in fault.spec.build_wire_effects():
            yield from _compute_effect_figures(
                effect, [count for count in counts if count.effect == effect.name]
            )
    else:
        yield Figure("no matching traffic")
    if fault.spec.reset and fault.spec.reset.idle:
        resets = [count.hit for count in counts if count.effect == effects.ESTABLISHED_COUNTER]
        yield Figure(f"{format_count(sum(resets), 'open connection')} reset at the start", bool(resets))
    for external in fault.status.external_hosts:
        if external.host not in external.addresses:
            yield Figure(f"{external.host} was {join_names(abbreviate_names(external.addresses))}")
    if overflow := sum(count.overflow or 0 for count in counts):
        yield Figure(f"{format_count(overflow, 'packet')} lost because a node could not keep up", False)
    if len({(count.node, count.epoch) for count in counts}) > len({count.node for count in counts}):
        yield Figure("packets passed unaffected while an agent or its shaper was restarted", False)


def format_bit_rate(bits_per_s: float) -> str:
    """Formats a rate in Mbit/s from 0.5 Mbit/s upwards, and in kbit/s below that."""
    return f"{bits_per_s / 1e6:.2f} Mbit/s" if bits_per_s >= 500_000 else f"{bits_per_s / 1e3:.1f} kbit/s"


def _compute_effect_figures(effect: effects.Effect, counts: Sequence[EffectCount]) -> Iterator[Figure]:
    """Yields an effect's measured rate, mean delay or share of packets, compared with the request."""
    seen = sum(count.seen for count in counts)
    hit = sum(count.hit for count in counts)
    amount = sum(count.amount or 0 for count in counts)
    seconds = sum(count.microseconds or 0 for count in counts) / 1e6
    if isinstance(effect, effects.Rate):
        if seconds < _MIN_SATURATED_S:
            yield Figure(
                f"{format_count(seen, 'packet')}, too few to saturate {format_bit_rate(effect.bits_per_s)}"
            )
        else:
            text = f"{format_bit_rate(amount / seconds)} while saturated"
            yield _compare(text, amount / seconds, effect.bits_per_s, format_bit_rate(effect.bits_per_s))
        if hit:
            yield Figure(f"{hit:,} of {format_count(seen, 'packet')} dropped at the full queue")
        return
    if isinstance(effect, effects.Delay) and amount:
        mean_ms = seconds * 1000 / amount
        text = f"a mean delay of {mean_ms:.1f} ms over {format_count(amount, 'packet')}"
        yield _compare(text, mean_ms, effect.time_ms, f"{effect.time_ms:g} ms", TOLERANCE_MS)
        if effect.chance == 1:
            return
    if seen:
        verb, unit = _VERB_AND_UNIT[effect.name]
        requested = effect.long_run_chance if isinstance(effect, effects.Loss) else effect.chance
        text = f"{hit / seen * 100:.3g} % of {format_count(seen, unit)} {verb}"
        yield _compare(text, hit / seen, requested, f"{requested * 100:.3g} %")


def _compare(
    text: str, actual: float, requested: float, requested_text: str, allowance: float = 0.0
) -> Figure:
    """Returns a figure that says whether `actual` is close to `requested`. If not, it names the latter."""
    is_close = abs(actual - requested) <= max(requested * TOLERANCE, allowance)
    return Figure(text if is_close else f"{text} ({requested_text} requested)", is_close)
