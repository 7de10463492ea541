"""What a fault claims to do to a link, and the units in which Chaos Mesh writes its claims."""

import re
from contextlib import suppress
from typing import Final, NamedTuple, Self

import durationpy

from faultlab_cli.errors import CliError
from faultlab_operator.faults.network.figures import format_bit_rate

_NUMBER: Final = r"([0-9]{1,18}(?:\.[0-9]*)?|\.[0-9]+)"
_PREFIXES: Final = ("", "k", "m", "g", "t")


def parse_seconds(text: str, *, signed: bool = False) -> float:
    """Parses a duration as Go writes it, such as `1m30s`, and returns seconds, rounded to a microsecond.

    Raises CliError if the text is malformed, or negative without `signed`.
    """
    with suppress(durationpy.DurationError):
        if signed or not text.startswith("-"):
            return durationpy.from_str(text).total_seconds()
    raise CliError(f"{text!r} is not a duration: write for example 50ms or 1m30s")


def parse_share(text: str) -> float:
    """Parses a percentage, and returns it as a fraction from 0 to 1. Raises CliError."""
    match = re.fullmatch(f"{_NUMBER} ?%?", text)
    if match is None or float(match[1]) > 100:
        raise CliError(f"{text!r} is not a percentage: write a number from 0 to 100")
    return float(match[1]) / 100


def parse_bit_rate(text: str) -> float:
    """Parses a rate as tc does, where `bps` means bytes, and returns bits per second. Raises CliError."""
    match = re.fullmatch(f"{_NUMBER} ?([kmgt]?)(bit|bps)", text.lower())
    if match is None or not float(match[1]):
        raise CliError(f"{text!r} is not a rate: write for example 512kbit or 10Mbit")
    return float(match[1]) * 1000.0 ** _PREFIXES.index(match[2]) * (8 if match[3] == "bps" else 1)


def parse_size_bytes(text: str) -> float:
    """Converts a size such as 256MB (decimal) or 1GiB (binary) to bytes. Raises CliError if invalid."""
    match = re.fullmatch(f"{_NUMBER} ?([kmgt]?)(i?)b?", text.lower())
    if match is None:
        raise CliError(f"{text!r} is not a size: write for example 256MB or 1GiB")
    return float(match[1]) * (1024.0 if match[3] else 1000.0) ** _PREFIXES.index(match[2])


class LinkClaim(NamedTuple):
    """The effects on one direction of a link. Zero claims nothing; all zeros claim an undisturbed link."""

    delay_ms: float = 0
    jitter_ms: float = 0
    loss: float = 0
    duplicate: float = 0
    corrupt: float = 0
    undelayed: float = 0
    """The share of packets that skip the delay, which is how netem reorders."""
    bits_per_s: float = 0
    burst_bytes: float = 0
    """The size of the token bucket: this much may pass at any speed before the rate applies."""

    @classmethod
    def from_options(
        cls,
        delay: str | None,
        loss: str | None,
        duplicate: str | None,
        corrupt: str | None,
        rate: str | None,
        *,
        partition: bool,
    ) -> Self:
        """Builds a claim from the command's options, with `partition` as total loss.

        Raises CliError if `partition` is combined with another option.
        """
        if partition and any((delay, loss, duplicate, corrupt, rate)):
            raise CliError("--partition means that nothing arrives: leave the other expectations out")
        return cls(
            delay_ms=parse_seconds(delay or "0") * 1000,
            loss=1 if partition else parse_share(loss or "0"),
            duplicate=parse_share(duplicate or "0"),
            corrupt=parse_share(corrupt or "0"),
            bits_per_s=parse_bit_rate(rate) if rate else 0,
        )

    def __str__(self) -> str:
        if self.loss == 1:
            return "nothing arrives"
        jitter = f" ± {self.jitter_ms:g}" if self.jitter_ms else ""
        shares = {"loss": self.loss, "duplicates": self.duplicate, "corruption": self.corrupt}
        parts = [
            *([f"delay {self.delay_ms:g}{jitter} ms"] if self.delay_ms else []),
            *(f"{name} {value * 100:g} %" for name, value in shares.items() if value),
            *(["reordering"] if self.undelayed else []),
            *([f"rate {format_bit_rate(self.bits_per_s)}"] if self.bits_per_s else []),
        ]
        return ", ".join(parts) or "an undisturbed link"
