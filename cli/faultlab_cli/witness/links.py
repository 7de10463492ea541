"""Measures one direction of a link with ordinary UDP datagrams, and compares the result with a claim."""

import itertools
import math
import secrets
import statistics
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from faultlab_chaos.contract.metering import MeterReadings, ReadMeters
from faultlab_chaos.contract.traffic import (
    BYPASS_PREFIX,
    MAX_DATAGRAM_BYTES,
    MAX_WAIT_MS,
    MIN_DATAGRAM_BYTES,
    Arrival,
)
from faultlab_cli.witness.claims import LinkClaim
from faultlab_cli.witness.findings import (
    Z_SCORE,
    Finding,
    Verdict,
    combine_verdicts,
    confirm_if,
    judge_share,
)
from faultlab_cli.witness.netem import AdjustedShare
from faultlab_operator.faults.contract import AgentClient
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.network import probes
from faultlab_operator.faults.network.figures import TOLERANCE, TOLERANCE_MS, format_bit_rate
from faultlab_operator.faults.pods import PodLocation

_MIN_DATAGRAMS, _MAX_DATAGRAMS = 400, 4000
_WANTED_HITS: Final = 120
_MIN_GAP_S: Final = 0.0005
_MAX_IN_FLIGHT: Final = 200
"""Well below netem's default queue of 1,000 packets, which would turn delay into loss."""
_MAX_SENDING_S: Final = 6.0
_SATURATING_S: Final = 2.0
"""How long a test of a rate saturates the link. The pods' own traffic suffers meanwhile."""
_MAX_SATURATING_S: Final = 10.0
"""The longest time for which an agent sends."""
_OVERLOAD: Final = 3
"""A rate is measured by offering this many times as much."""
_ETHERNET_BITS: Final = 14 * 8
_MIN_SAMPLES: Final = 10
_MIN_JITTER_MS: Final = 5.0
_UNDISTURBED_SHARE: Final = 0.005
_CONTROL_BYTES: Final = 331
"""The size by which a meter tells the control's datagrams from the pod's own."""


async def witness_link(
    agents: AgentClient,
    source: PodLocation,
    target: PodLocation,
    claim: LinkClaim,
    port: int | None = None,
    amounts: Mapping[str, AdjustedShare] | None = None,
) -> Finding:
    """Measures the link from `source` to `target`, in the cluster's first address family.

    `amounts` are the claim's shares that netem would change.
    """
    subject = f"{source.ref.name} → {target.ref.name}"
    forth = probes.list_paths(source, target)
    back = probes.list_paths(target, source)
    if not forth:
        return Finding(subject, "inconclusive", "the pods have no address family in common")
    wait_ms = min(MAX_WAIT_MS, 1000 + math.ceil(2 * claim.delay_ms + claim.jitter_ms))
    header_bytes = 48 if ":" in forth[0].address else 28

    async def send(
        path: probes.Path, count: int, gap_s: float, size: int = MIN_DATAGRAM_BYTES
    ) -> list[Arrival]:
        probe = probes.Probe(path, b"", count, count, size, int(gap_s * 1e6), port)
        return (await probes.send(agents, [probe], wait_ms))[0]

    remark = ""
    try:
        count, gap_s = _plan_datagrams(
            _adjust_for_netem(claim, amounts or {}) or claim, MIN_DATAGRAM_BYTES + header_bytes
        )
        figures = summarize(await send(forth[0], count, gap_s), count, claim)
        is_cut = claim.loss == 1 and not figures["received"]
        if is_cut and not await _does_network_deliver(agents, forth[0], port):
            reason = "a NetworkPolicy or a firewall may drop them even without a fault"
            return Finding(subject, "inconclusive", f"{_describe_figures(figures)}, but {reason}", figures)
        if source.node != target.node and figures["received"] and (claim.delay_ms or not any(claim)):
            returned = await send(back[0], min(count, 100), gap_s)
            if returned:
                figures["reverseDelayMs"] = statistics.median(arrival.transit_ms for arrival in returned)
        if claim.bits_per_s and figures["received"]:
            size = int(min(max(claim.bits_per_s / 8 / 50, MIN_DATAGRAM_BYTES), MAX_DATAGRAM_BYTES))
            bits = (size + header_bytes) * 8
            if train := _plan_saturating_train(claim, bits):
                figures |= summarize_rate(await send(forth[0], *train, size), bits, claim)
            if claim.burst_bytes and "bitsPerSecond" not in figures:
                remark = f"; it takes too long to use up the buffer of {claim.burst_bytes:,.0f} bytes"
    except AgentError as error:
        return Finding(subject, "inconclusive", str(error))
    verdict, amounts_remark = judge_amounts(
        figures, claim, amounts or {}, same_clock=source.node == target.node
    )
    return Finding(subject, verdict, _describe_figures(figures) + remark + amounts_remark, figures)


async def _does_network_deliver(agents: AgentClient, path: probes.Path, port: int | None) -> bool:
    """Returns whether datagrams provably cross the network on a path that seems cut. Raises AgentError.

    Faults drop packets inside a pod, and policies and firewalls outside. So the target's meter, which
    precedes the pod's filters, sees what a fault drops on arrival. Marked datagrams pass a NetworkFault.
    """
    target = path.target
    request = ReadMeters(f"witness-{secrets.token_hex(8)}", (target.ref,))
    await agents.post(target.node, "/v1/meter", request, MeterReadings)
    try:
        controls = [
            probes.Probe(path, marking, _MIN_SAMPLES, 1, _CONTROL_BYTES, source_port=port)
            for marking in (b"", BYPASS_PREFIX)
        ]
        _, bypassed = await probes.send(agents, controls, 1000)
        readings = await agents.post(target.node, "/v1/meter", request, MeterReadings)
    finally:
        await agents.post(target.node, "/v1/meter", ReadMeters(request.reader, ()), MeterReadings)
    for reading in readings.pods.values():
        for flow in reading.flows:
            sizes = [count.size for count in flow.counts if not count.sent]
            if flow.protocol == "udp" and flow.peer in path.source.addresses and _CONTROL_BYTES in sizes:
                return True
    return bool(bypassed)


def judge_amounts(
    figures: dict[str, float], claim: LinkClaim, amounts: Mapping[str, AdjustedShare], *, same_clock: bool
) -> tuple[Verdict, str]:
    """Judges the figures by the shares as written, which the lab injects, and as netem changes them.

    Either reading can confirm the claim. Returns the verdict, and a remark that says how the two differ.
    """
    verdict = combine_verdicts(judge_effects(figures, claim, same_clock=same_clock))
    remark = "".join(f"; {amount}" for amount in amounts.values())
    if verdict == "confirmed" or not amounts:
        return verdict, remark
    effective = _adjust_for_netem(claim, amounts)
    if effective is None:
        return "inconclusive", remark
    effective_verdict = combine_verdicts(judge_effects(figures, effective, same_clock=same_clock))
    return (verdict if effective_verdict == "mismatch" else effective_verdict), remark


def _adjust_for_netem(claim: LinkClaim, amounts: Mapping[str, AdjustedShare]) -> LinkClaim | None:
    """Returns the claim with the shares that netem really applies; None if one is too small to measure."""
    if not all(amount.measurable for amount in amounts.values()):
        return None
    return claim._replace(**{name: amount.effective or 0 for name, amount in amounts.items()})


def _plan_datagrams(claim: LinkClaim, packet_bytes: int) -> tuple[int, float]:
    """Returns a count of datagrams that suffices for the rarest effect, and a gap in seconds that fills no
    queue.
    """
    rarest = min(filter(None, (claim.loss, claim.duplicate, claim.corrupt)), default=1)
    count = min(max(_WANTED_HITS / rarest, _MIN_DATAGRAMS), _MAX_DATAGRAMS)
    gap_s = max(_MIN_GAP_S, claim.delay_ms / 1000 / _MAX_IN_FLIGHT)
    if claim.bits_per_s:
        gap_s = max(gap_s, 4 * packet_bytes * 8 / claim.bits_per_s)
    gap_s = min(gap_s, 1.0)
    return int(min(count, _MAX_SENDING_S / gap_s)), gap_s


def _plan_saturating_train(claim: LinkClaim, packet_bits: int) -> tuple[int, float] | None:
    """Returns the count and gap (in seconds) of datagrams that use up the burst and then exceed the rate.

    Returns None if sending them for long enough would take too long.
    """
    packet_s = packet_bits / claim.bits_per_s
    burst_s = claim.burst_bytes * 8 / ((_OVERLOAD - 1) * claim.bits_per_s)
    sending_s = burst_s + max(_SATURATING_S, 3 * _MIN_SAMPLES * packet_s)
    if sending_s > _MAX_SATURATING_S:
        return None
    # A sender that sleeps between datagrams offers less than it plans, so the burst lasts longer.
    sending_s = min(sending_s + burst_s / 2, _MAX_SATURATING_S)
    gap_s = packet_s / _OVERLOAD
    return min(_MAX_DATAGRAMS, int(sending_s / gap_s)), gap_s if gap_s > 1e-4 else 0


def summarize(arrivals: Sequence[Arrival], sent: int, claim: LinkClaim) -> dict[str, float]:
    """Returns the counts of sent, received, duplicated, corrupted and reordered datagrams.

    If enough datagrams arrived, the result also has their median delay and their jitter.
    """
    first_copies: dict[int, Arrival] = {}
    for arrival in arrivals:
        first_copies.setdefault(arrival.sequence, arrival)
    highest = itertools.accumulate(first_copies, max)
    figures: dict[str, float] = {
        "sent": sent,
        "received": len(first_copies),
        "duplicated": len(arrivals) - len(first_copies),
        "corrupted": sum(not arrival.intact for arrival in first_copies.values()),
        "reordered": sum(
            sequence < highest_so_far for sequence, highest_so_far in zip(first_copies, highest, strict=True)
        ),
    }
    times = sorted(arrival.transit_ms for arrival in first_copies.values())
    times = times[int(len(times) * claim.undelayed) :]
    if len(times) >= _MIN_SAMPLES:
        low, median, high = statistics.quantiles(times)
        # The interquartile range of a uniform ± j is j, and a few late packets do not move it.
        figures |= {"delayMs": median, "jitterMs": high - low}
    return figures


def summarize_rate(
    arrivals: Sequence[Arrival], packet_bits: int, claim: LinkClaim | None = None
) -> dict[str, float]:
    """Returns the measured and the offered rate, or an empty dict if there are too few arrivals.

    It skips what the claimed burst lets through, and the first half of the rest, in case there is a burst
    that the claim does not mention.
    """
    if claim is not None and claim.burst_bytes:
        arrivals = _select_arrivals_after_burst(arrivals, packet_bits, claim)
    steady = arrivals[len(arrivals) // 2 :]
    if len(steady) < _MIN_SAMPLES:
        return {}
    first, last = steady[0], steady[-1]
    gaps_ns = [later.received_ns - earlier.received_ns for earlier, later in itertools.pairwise(steady)]
    gap_ns = statistics.fmean(gaps_ns)
    typical_ns = statistics.median(gaps_ns)
    if typical_ns > 1e6:  # Other traffic stretches some gaps; shorter ones than this are blurred by batching.
        gap_ns = min(gap_ns, typical_ns)
    offered = (last.sequence - first.sequence) * packet_bits * 1e9 / max(1, last.sent_ns - first.sent_ns)
    return {
        "bitsPerSecond": min(offered, packet_bits * 1e9 / max(1, gap_ns)),
        "offeredBitsPerSecond": offered,
        "packetBits": packet_bits,
    }


def _select_arrivals_after_burst(
    arrivals: Sequence[Arrival], packet_bits: int, claim: LinkClaim
) -> Sequence[Arrival]:
    """Returns the arrivals from the time at which more had been sent than the rate and the burst allow."""
    for index, arrival in enumerate(arrivals):
        sent_bits = (arrival.sequence - arrivals[0].sequence) * packet_bits
        refilled_bits = (arrival.sent_ns - arrivals[0].sent_ns) / 1e9 * claim.bits_per_s
        if sent_bits - refilled_bits >= claim.burst_bytes * 8:
            return arrivals[index:]
    return ()


def judge_effects(figures: dict[str, float], claim: LinkClaim, *, same_clock: bool) -> Iterator[Verdict]:
    """Yields a verdict for each claimed effect, from the measured figures.

    An empty claim is judged as an undisturbed link. If nothing arrived, the verdict is inconclusive, unless
    total loss is claimed.
    """
    sent = int(figures["sent"])
    received = int(figures["received"])
    lost = sent - received
    duplicated = int(figures["duplicated"])
    corrupted = int(figures["corrupted"])
    if claim.loss == 1:
        yield confirm_if(not received)
        return
    if not any(claim):
        yield confirm_if(lost + duplicated + corrupted <= sent * _UNDISTURBED_SHARE)
    if not received:
        yield "inconclusive"  # A NetworkPolicy may block the datagrams.
        return
    if claim.delay_ms or not any(claim):
        yield _judge_delay(figures, claim, same_clock=same_clock)
    if claim.jitter_ms >= _MIN_JITTER_MS and "jitterMs" in figures:
        yield confirm_if(claim.jitter_ms / 2 <= figures["jitterMs"] <= claim.jitter_ms * 2)
    if claim.corrupt:  # A bit that is flipped in a header loses the packet, so the two are judged together.
        damaged = 1 - (1 - claim.loss) * (1 - claim.corrupt)
        yield judge_share(lost + corrupted, sent, damaged)
        if not corrupted:
            yield judge_share(0, sent, claim.corrupt)
    elif claim.loss:
        yield judge_share(lost, sent, claim.loss)
    if claim.duplicate:
        yield judge_share(duplicated, received, claim.duplicate)
    if claim.undelayed:
        yield confirm_if(figures["reordered"] > 0)
    if claim.bits_per_s:
        yield _judge_rate(figures, claim.bits_per_s)


def _judge_delay(figures: dict[str, float], claim: LinkClaim, *, same_clock: bool) -> Verdict:
    """Compares the measured one-way delay with the claim.

    Without `same_clock`, uses the reverse delay to rule out an offset between the nodes' clocks.
    """
    if "delayMs" not in figures:
        return "inconclusive"
    sampling_ms = Z_SCORE * figures["jitterMs"] / math.sqrt(figures["received"])
    tolerance = max(claim.delay_ms * TOLERANCE, TOLERANCE_MS) + sampling_ms
    forth = figures["delayMs"]
    back = figures.get("reverseDelayMs")
    matches = abs(forth - claim.delay_ms) <= tolerance and forth >= (claim.delay_ms / 2 or -tolerance)
    if same_clock or abs(forth) <= TOLERANCE_MS:
        return confirm_if(matches)
    if back is None:
        return "inconclusive"
    # The offset between two nodes' clocks is added to one direction and subtracted from the other.
    if forth + back < claim.delay_ms - tolerance:
        return "mismatch"
    if matches or abs(back) <= TOLERANCE_MS or abs(forth - back) <= tolerance:
        return confirm_if(matches)
    return "inconclusive"


def _judge_rate(figures: dict[str, float], claimed: float) -> Verdict:
    """Compares the measured bit rate with the claimed limit. Inconclusive if the sender was too slow."""
    if "bitsPerSecond" not in figures:
        return "inconclusive"
    measured = figures["bitsPerSecond"]
    offered = figures["offeredBitsPerSecond"]
    if measured <= claimed * (1 + TOLERANCE) and offered < measured * (1 + 2 * TOLERANCE):
        return "inconclusive"  # The sender was the bottleneck.
    # The kernel's shapers count each packet's Ethernet header too, which matters for small packets.
    framed = measured * (1 + _ETHERNET_BITS / figures.get("packetBits", math.inf))
    return confirm_if(measured <= claimed * (1 + TOLERANCE) and framed >= claimed * (1 - TOLERANCE))


def _describe_figures(figures: dict[str, float]) -> str:
    """Returns a link's measured delay, loss, other damage and bit rate as one phrase."""
    sent = figures["sent"]
    received = figures["received"]
    if not received:
        return f"none of {sent:,.0f} datagrams arrived"
    parts = [f"loss {(1 - received / sent) * 100:.1f} % of {sent:,.0f}"]
    if "delayMs" in figures:
        back = f" ({figures['reverseDelayMs']:.1f} ms back)" if "reverseDelayMs" in figures else ""
        parts.insert(0, f"delay {figures['delayMs']:.1f} ± {figures['jitterMs']:.1f} ms{back}")
    counts = ("duplicated", "corrupted", "reordered")
    parts += [f"{figures[name] / received * 100:.1f} % {name}" for name in counts if figures[name]]
    if "bitsPerSecond" in figures:
        parts.append(
            f"{format_bit_rate(figures['bitsPerSecond'])} of "
            f"{format_bit_rate(figures['offeredBitsPerSecond'])} offered"
        )
    return ", ".join(parts)
