"""The effects that a network fault can have on packets. Chances are between 0 and 1."""

from typing import Annotated, Final, Literal

import msgspec

MAX_DELAY_MS: Final = 10_000
MIN_RATE_BITS_PER_S: Final = 8_000
MAX_RATE_BITS_PER_S: Final = 1_000_000_000
ESTABLISHED_COUNTER: Final = "established"
"""The name under which the connections that `Reset.idle` ended are counted, beside the effects' packets."""

type Chance = Annotated[float, msgspec.Meta(ge=0, le=1)]
type Milliseconds = Annotated[float, msgspec.Meta(ge=0, le=MAX_DELAY_MS)]
type Port = Annotated[int, msgspec.Meta(ge=1, le=65_535)]


class _Effect(msgspec.Struct, frozen=True, rename="camel", tag_field="effect", tag=str.lower):
    @property
    def name(self) -> str:
        """The effect's class name in lower case, such as `delay`."""
        return type(self).__name__.lower()


class Loss(_Effect, frozen=True):
    """A Gilbert-Elliott chain that takes one step per packet. With `enter_burst` 0, loss is independent."""

    chance: Chance
    """The chance of losing a packet outside of bursts."""
    burst_chance: Chance = 1.0
    enter_burst: Chance = 0.0
    leave_burst: Chance = 1.0

    @property
    def long_run_chance(self) -> float:
        """The share of packets that are lost in the long run, in and between bursts."""
        in_burst = self.enter_burst and self.enter_burst / (self.enter_burst + self.leave_burst)
        return in_burst * self.burst_chance + (1 - in_burst) * self.chance


class Corrupt(_Effect, frozen=True):
    """Flips one bit after the IP header and leaves the checksum as it was."""

    chance: Chance


class Duplicate(_Effect, frozen=True):
    chance: Chance


class Reset(_Effect, frozen=True):
    """Resets a TCP connection at both ends, in place of delivering a segment with data."""

    chance: Chance
    idle: bool = False
    """Whether all established connections are also reset once, when the fault begins."""


class Dns(_Effect, frozen=True):
    """Fails the responses to DNS queries for names that match one of the shell-style patterns."""

    chance: Chance
    patterns: tuple[str, ...] = ("*",)
    failure: Literal["nxdomain", "servfail", "timeout"] = "nxdomain"


class Rate(_Effect, frozen=True):
    bits_per_s: Annotated[int, msgspec.Meta(ge=MIN_RATE_BITS_PER_S, le=MAX_RATE_BITS_PER_S)]
    queue_ms: Milliseconds = 200
    """A packet that would wait longer is dropped."""


class Delay(_Effect, frozen=True):
    """Holds each packet for a time drawn uniformly from `time_ms` ± `jitter_ms`."""

    time_ms: Milliseconds
    jitter_ms: Milliseconds = 0
    chance: Chance = 1.0


class Reorder(_Effect, frozen=True):
    """Holds some packets back, so that those sent within `by_ms` after them overtake them."""

    chance: Chance
    by_ms: Milliseconds = 10


type Effect = Loss | Corrupt | Duplicate | Reset | Dns | Rate | Delay | Reorder
