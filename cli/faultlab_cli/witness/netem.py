"""Computes how the kernel's netem, which Chaos Mesh uses, applies a `correlation` and a `gap`.

See `get_crandom` and `netem_enqueue` in Linux's net/sched/sch_netem.c.
"""

import random
from functools import cache
from typing import Final, NamedTuple

_DRAWS: Final = 50_000
_MIN_MEASURABLE_SHARE: Final = 0.005


class AdjustedShare(NamedTuple):
    """A share of packets for which netem's effective value differs from the written one."""

    field: str
    """The path of the written share in a spec."""
    cause: str
    """The settings that change the share, in words."""
    written: float
    effective: float | None
    """The share that netem really applies; None if a correlation of 100 % makes it all packets or none."""

    @property
    def measurable(self) -> bool:
        """Whether the effective share can be told from no fault at all."""
        return self.effective is not None and self.effective >= _MIN_MEASURABLE_SHARE

    def __str__(self) -> str:
        if self.effective is None:
            packets = "either all packets or none"
        elif self.measurable:
            packets = f"about {self.effective * 100:.0f} % of the packets"
        else:
            packets = "almost no packet"
        return f"with {self.cause}, Chaos Mesh applies {self.field}: {self.written * 100:g} to {packets}"


@cache
def compute_effective_share(chance: float, correlation: float, gap: int = 0) -> float | None:
    """Returns the share of the packets that netem really hits; None if that is either all or none.

    netem mixes each random number with the one before, which draws them towards the middle: small chances
    shrink and large ones grow. After each hit, a `gap` of N spares the next N - 1 packets.
    """
    if correlation and 0 < chance < 1:
        if correlation == 1:
            return None
        rng = random.Random(0)
        last = 0.5
        hits = 0
        for _ in range(_DRAWS):
            last = rng.random() * (1 - correlation) + last * correlation
            hits += last < chance
        chance = hits / _DRAWS
    return chance / (1 + chance * max(gap - 1, 0))
