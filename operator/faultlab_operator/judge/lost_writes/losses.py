"""Counts lost changes as their clients would: writes, deletes and increments, each by its own name. Pure."""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from faultlab.contract.summary import Damage, Figure
from faultlab.history.operations import Operation
from faultlab.text import format_count, join_names, pluralize
from faultlab_operator.judge.lost_writes.key_types import KINDS
from faultlab_operator.systems.damage import sample_onsets

COLLECTION_WRITES: Final = frozenset({"add", "enqueue", "send"})
"""The writes of a set, a queue and a log."""
_NOUNS: Final = {"delete": "delete", "incr": "increment"}


def get_change_noun(f: str) -> str:
    """Returns the noun for an operation that changes a key: "write", "delete" or "increment"."""
    return _NOUNS.get(f, "write")


class Losses(NamedTuple):
    """All acknowledged changes that are known to be lost."""

    writes: Sequence[Operation]
    increments: int
    """The number of increments that counters lack. Nobody can tell which, or when they were acknowledged."""
    is_complete: bool
    """False if the losses are only a lower bound."""

    @property
    def total(self) -> int:
        """The number of lost writes and lost increments together."""
        return len(self.writes) + self.increments

    def count_by_noun(self) -> Counter[str]:
        """Returns the number of losses for each kind of change, such as "write" or "increment"."""
        return Counter(get_change_noun(write.f) for write in self.writes) + Counter(increment=self.increments)

    def to_damage(self) -> Damage:
        """Returns the damage, with a clause such as `23 acknowledged deletes and 1 write were lost`."""
        (noun, count), *others = self.count_by_noun().most_common()
        amounts = [
            format_count(count, f"acknowledged {noun}"),
            *(format_count(other_count, other) for other, other_count in others),
        ]
        clause = f"{join_names(amounts)} {pluralize(self.total, 'was', 'were')} lost"
        return Damage(
            self.total,
            "count",
            clause if self.is_complete else f"at least {clause}",
            sample_onsets(write.completed for write in self.writes),
            may_precede_fault=True,
        )

    def to_figures(self, functions: Iterable[str]) -> tuple[Figure, ...]:
        """Returns a figure with the number lost for each kind of change in `functions`, largest first."""
        lost = self.count_by_noun()
        nouns = sorted(
            {get_change_noun(f) for f in functions if f in KINDS or f in COLLECTION_WRITES},
            key=lambda noun: (-lost[noun], noun),
        )
        return tuple(
            Figure(f"{noun}sLost", f"{noun.capitalize()}s lost", lost[noun], harm=True) for noun in nouns
        )
