"""The effects of a NetworkFault as manifests write them, and their translation for the agents."""

import re
from typing import Annotated, ClassVar, Final, Literal

from pydantic import Field

from faultlab_chaos.contract import effects
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.resources.base import Model, Rule, pattern_field
from faultlab_operator.resources.duration import Duration, get_cel_pattern

Percent = Annotated[
    str,
    pattern_field(
        r"^(100(\.0+)?|[1-9][0-9]?(\.[0-9]+)?|0\.0*[1-9][0-9]*)$",
        'write a percentage above 0 and up to 100 in quotes, such as "10" or "0.5"',
        8,
    ),
]
_RATE: Final = r"^([0-9]{1,7}(\.[0-9]{1,3})?)([kKmMgG])bit$"
BitRate = Annotated[str, pattern_field(_RATE, "write bits per second, such as 512kbit, 10Mbit or 1Gbit", 16)]
NamePattern = Annotated[
    str,
    pattern_field(r"^[-A-Za-z0-9_.*?]+$", 'write a name or a pattern, such as db or "*.example.com"', 253),
]


def make_delay_rule(field: str, example: str) -> Rule:
    """Returns the CEL rule that limits a duration field to the time for which an agent can delay packets."""
    value = f"duration(self.{field})"
    max_s = effects.MAX_DELAY_MS // 1000
    return Rule(
        f"!has(self.{field}) || !self.{field}.matches('{get_cel_pattern()}') || "
        f"({value} >= duration('1ms') && {value} <= duration('{max_s}s'))",
        f"{field} must be between 1ms and {max_s}s: write for example {field}: {example}",
    )


class Share(Model):
    """An effect on some of the packets."""

    percent: Percent = Field(description="The share of packets that are hit.")

    @property
    def chance(self) -> float:
        """The `percent` as a probability between 0 and 1."""
        return float(self.percent) / 100

    def __str__(self) -> str:
        return f"{self.percent} %"


class Delay(Share):
    """Packets arrive later."""

    time: Duration = Field(description="The delay in each affected direction; a round trip can have two.")
    jitter: Duration | None = Field(
        default=None, description="Each delay is drawn uniformly from time ± jitter, which reorders packets."
    )
    percent: Percent = Field(default="100", description="The share of packets that are delayed.")

    rules: ClassVar[tuple[Rule, ...]] = (
        make_delay_rule("time", "100ms"),
        Rule(
            f"!has(self.jitter) || !self.jitter.matches('{get_cel_pattern()}') || "
            f"!self.time.matches('{get_cel_pattern()}') || duration(self.jitter) <= duration(self.time)",
            "a packet cannot arrive before it is sent: write a jitter that is at most the time",
        ),
    )

    def effect(self) -> effects.Delay:
        """Returns the delay in the agent's form, with times in milliseconds and a chance from 0 to 1."""
        return effects.Delay(self.time.ms, self.jitter.ms if self.jitter else 0, self.chance)

    def __str__(self) -> str:
        jitter = f" ± {self.jitter}" if self.jitter else ""
        return f"{self.time}{jitter}" + (f" for {self.percent} %" if self.chance < 1 else "")


class Bursts(Model):
    """A Gilbert-Elliott chain: the link alternates between a good state and bursts of loss."""

    length: int = Field(ge=2, le=10_000, description="The mean number of packets in a burst.")
    percent_inside: Percent = Field(default="100", description="The loss during a burst.")
    percent_outside: Percent | None = Field(
        default=None, description="The loss between bursts; none when left out."
    )


class Loss(Share):
    """Packets are dropped where they arrive, so the sender does not notice."""

    percent: Percent = Field(description="The share of packets that are lost in the long run.")
    bursts: Bursts | None = Field(
        default=None,
        description="Losses come in bursts, by a Gilbert-Elliott chain; they are independent when left out.",
    )

    def effect(self) -> effects.Loss:
        """Returns the agent's loss effect.

        Raises Refusal if no chain with these bursts has this long-run loss.
        """
        bursts = self.bursts
        if bursts is None:
            return effects.Loss(self.chance)
        inside = float(bursts.percent_inside) / 100
        outside = float(bursts.percent_outside or 0) / 100
        max_chance = (inside * bursts.length + outside) / (bursts.length + 1)
        if not outside < self.chance <= max_chance:
            raise Refusal(
                "InvalidEffect",
                f"these bursts cannot add up to a loss of {self.percent} %: write a percent above "
                f"percentOutside and up to {max_chance * 100:.3g}, or longer or lossier bursts",
            )
        leave = 1 / bursts.length
        enter = leave * (self.chance - outside) / (inside - self.chance)
        return effects.Loss(outside, inside, min(enter, 1), leave)

    def __str__(self) -> str:
        return f"{self.percent} %" + (f" in bursts of {self.bursts.length}" if self.bursts else "")


class Reorder(Share):
    """Some packets are held back, so that later ones overtake them."""

    by: Duration = Field(default=Duration("10ms"), description="How long such a packet is held back.")

    rules: ClassVar[tuple[Rule, ...]] = (make_delay_rule("by", "10ms"),)


class Reset(Share):
    """TCP connections are reset at both ends. New ones can be opened."""

    percent: Percent = Field(
        default="100", description="The share of segments with data that reset their connection."
    )
    idle: bool | None = Field(
        default=None, description="Also reset every open connection when the fault begins, even an idle one."
    )

    def __str__(self) -> str:
        return super().__str__() + (" and idle connections" if self.idle else "")


class Dns(Share):
    """Names do not resolve."""

    names: list[NamePattern] = Field(
        default_factory=lambda: ["*"],
        min_length=1,
        max_length=16,
        description="The names that fail, with * and ? as wildcards. The pod's search domains apply.",
    )
    failure: Literal["nxdomain", "servfail", "timeout"] = Field(
        default="nxdomain", description="No such name, a server failure, or no answer at all."
    )
    percent: Percent = Field(default="100", description="The share of the queries for these names that fail.")

    def __str__(self) -> str:
        share = f"{self.percent} % of " if self.chance < 1 else ""
        return f"{self.failure} for {share}{' '.join(self.names)[:200]}"


def make_rate_effect(rate: str, queue: Duration | None) -> effects.Rate:
    """Parses a rate such as `10Mbit` into the agent's effect. Raises Refusal if it is out of range."""
    match = re.fullmatch(_RATE, rate)
    assert match is not None, "the model has validated it"
    bits_per_s = round(float(match[1]) * {"k": 1e3, "m": 1e6, "g": 1e9}[match[3].lower()])
    if not effects.MIN_RATE_BITS_PER_S <= bits_per_s <= effects.MAX_RATE_BITS_PER_S:
        raise Refusal("InvalidEffect", f"rate {rate} is out of range: write one between 8kbit and 1Gbit")
    return effects.Rate(bits_per_s) if queue is None else effects.Rate(bits_per_s, queue.ms)
