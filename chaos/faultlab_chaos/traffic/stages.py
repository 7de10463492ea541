"""One stage class for each packet effect.

Stages do no I/O: times (in seconds) and randomness are passed in.
"""

import random
from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import Any, Final

from msgspec.structs import replace

from faultlab_chaos.contract import effects
from faultlab_chaos.contract.wire import Counter
from faultlab_chaos.traffic import dns, packets

type Output = Sequence[tuple[float, bytes]]
"""Packets, each with the time at which it leaves the stage."""

_MIN_QUEUE_BYTES: Final = 16 * 1500
"""TCP's first flight fits into the queue of even the slowest link."""


class Stage[EffectT: effects.Effect]:
    """Applies one effect to the packets of one edge, and counts them."""

    def __init__(self, effect: EffectT, counter: Counter, rng: random.Random) -> None:
        self.effect = effect
        self.counter = counter
        self.healed = False
        self._rng = rng

    def admit(self, packet: bytes, at: float) -> Output:
        """Takes a packet that arrives at time `at`, and returns the packets that leave, with their times."""
        raise NotImplementedError

    def on_release(self, packet: bytes, entered: float, due: float, now: float) -> None:
        """Records the time that a held packet really spent here, including any lateness of this process."""

    def _draw_hit(self, chance: float) -> bool:
        """Returns True with probability `chance`, and counts the packet as seen and, if so, as hit."""
        hit = self._rng.random() < chance
        self.counter.seen += 1
        self.counter.hit += hit
        return hit


class LossStage(Stage[effects.Loss]):
    _in_burst = False

    def admit(self, packet: bytes, at: float) -> Output:
        """Drops the packet at random, with a separate chance during a burst, or else passes it on."""
        loss = self.effect
        if self._rng.random() < (loss.leave_burst if self._in_burst else loss.enter_burst):
            self._in_burst = not self._in_burst
        return () if self._draw_hit(loss.burst_chance if self._in_burst else loss.chance) else ((at, packet),)


class CorruptStage(Stage[effects.Corrupt]):
    def admit(self, packet: bytes, at: float) -> Output:
        """Passes the packet on, at random with one bit flipped in its payload or transport header."""
        _, transport, payload, end = packets.parse_layout(packet)
        if transport >= end or not self._draw_hit(self.effect.chance):
            return ((at, packet),)
        changed = bytearray(packet)
        index = self._rng.randrange(payload if payload < end else transport, end)
        changed[index] ^= 1 << self._rng.randrange(8)
        return ((at, bytes(changed)),)


class DuplicateStage(Stage[effects.Duplicate]):
    def admit(self, packet: bytes, at: float) -> Output:
        """Passes the packet on once or, with the effect's chance, twice."""
        return ((at, packet),) * (2 if self._draw_hit(self.effect.chance) else 1)


class ResetStage(Stage[effects.Reset]):
    def admit(self, packet: bytes, at: float) -> Output:
        """Passes the packet on and, at random for a TCP segment with data, puts a forged reset before it."""
        layout = packets.parse_layout(packet)
        if (
            layout.protocol == packets.TCP
            and layout.payload < layout.end
            and self._draw_hit(self.effect.chance)
        ):
            return _reset(packet, layout, at)
        return ((at, packet),)


def _reset(segment: bytes, layout: packets.Layout, at: float) -> Output:
    """Returns a reset and then the segment, which finds no socket, so the receiver resets the sender too."""
    return (at, packets.make_reset(segment, layout)), (at, segment)


class DnsStage(Stage[effects.Dns]):
    def admit(self, packet: bytes, at: float) -> Output:
        """Drops, resets or rewrites a DNS response that the fault hits, and passes other packets on."""
        layout = packets.parse_layout(packet)
        length_prefix = 2 if layout.protocol == packets.TCP else 0
        message = packet[layout.payload + length_prefix : layout.end]
        response = dns.parse_response(message)
        if (
            response is None
            or not any(fnmatchcase(response.name, pattern) for pattern in self.effect.patterns)
            or not self._draw_hit(self.effect.chance)
        ):
            return ((at, packet),)
        if self.effect.failure == "timeout":
            return ()
        if layout.protocol == packets.TCP:
            return _reset(packet, layout, at)  # A shorter response would break the stream's numbering.
        failure = dns.make_error_response(message, self.effect.failure)
        return ((at, packets.with_udp_payload(packet, layout, failure)),)


class RateStage(Stage[effects.Rate]):
    """A link that sends one packet at a time, behind a queue that drops at its tail."""

    _free_at = 0.0
    _last_due = 0.0
    _last_release = 0.0

    def admit(self, packet: bytes, at: float) -> Output:
        """Schedules the packet for when the link will have sent it, or drops it if the queue is full."""
        byte_s = 8 / self.effect.bits_per_s
        self.counter.seen += 1
        if self._free_at - at > max(self.effect.queue_ms / 1000, _MIN_QUEUE_BYTES * byte_s):
            self.counter.hit += 1
            return ()
        self._free_at = max(self._free_at, at) + len(packet) * byte_s
        return ((self._free_at, packet),)

    def on_release(self, packet: bytes, entered: float, due: float, now: float) -> None:
        """Counts the bits and the time of a packet that had to queue, to measure the achieved rate."""
        if entered < self._last_due:  # Only a packet that queued behind another shows the link's rate.
            self.counter.amount += len(packet) * 8
            self.counter.seconds += now - self._last_release
        self._last_due = due
        self._last_release = now


class DelayStage(Stage[effects.Delay]):
    def admit(self, packet: bytes, at: float) -> Output:
        """Schedules the packet after the delay plus random jitter, with the effect's chance; else at once."""
        delay = self.effect
        if not self._draw_hit(delay.chance):
            return ((at, packet),)
        jitter_ms = self._rng.uniform(-delay.jitter_ms, delay.jitter_ms)
        return ((at + max(0.0, delay.time_ms + jitter_ms) / 1000, packet),)

    def on_release(self, _packet: bytes, entered: float, _due: float, now: float) -> None:
        """Counts the packet and the time for which it was held, to measure the mean delay."""
        self.counter.amount += 1
        self.counter.seconds += now - entered


class ReorderStage(Stage[effects.Reorder]):
    def admit(self, packet: bytes, at: float) -> Output:
        """Holds the packet back for `by_ms` with the effect's chance, so that later packets overtake it."""
        return ((at + self.effect.by_ms / 1000 if self._draw_hit(self.effect.chance) else at, packet),)


STAGES: Final[dict[type[effects.Effect], type[Stage[Any]]]] = {
    effects.Loss: LossStage,
    effects.Corrupt: CorruptStage,
    effects.Duplicate: DuplicateStage,
    effects.Reset: ResetStage,
    effects.Dns: DnsStage,
    effects.Rate: RateStage,
    effects.Delay: DelayStage,
    effects.Reorder: ReorderStage,
}


def make_certain(effect: effects.Effect) -> effects.Effect:
    """Returns the effect with a chance of 1, as it is applied to the probes that test it.

    A loss, delay or DNS effect also loses its optional settings, and a rate is unchanged.
    """
    match effect:
        case effects.Rate():
            return effect
        case effects.Loss():
            return effects.Loss(1)
        case effects.Dns():
            return effects.Dns(1, failure=effect.failure)
        case effects.Delay():
            return effects.Delay(effect.time_ms)
        case _:
            return replace(effect, chance=1)
