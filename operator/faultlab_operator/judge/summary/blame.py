"""Names the fault that caused a run's damage, or says that this cannot be determined. Pure.

Each instance of damage, such as a lost write or a broken order, has a time at which it began. Its suspects
are the faults in effect at that time. The suspects of the largest share of the damage are named.

The fault that clients noticed most would be the wrong choice: a kill is loud, but the partition before it
lost the writes.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Final, NamedTuple

from faultlab.contract.run import FaultRecord
from faultlab.contract.summary import Damage
from faultlab.text import format_count, join_names
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window

IN_FLIGHT_NS: Final = 500 * NS_PER_MS
"""An operation that began this shortly before a fault may still have been under way when it hit."""
AFTERMATH_NS: Final = 2000 * NS_PER_MS
"""A fault stays a suspect for this long after its heal: a killed server does its harm when it returns."""
MAX_DESCRIBED: Final = 3


class Suspect(NamedTuple):
    """A fault that took effect."""

    name: str
    window: Window
    sentence: str
    """What the fault did to whom, and when. Several sentences if it hit its targets at different times."""
    is_drawn: bool = False
    """Whether a nemesis drew it. A fault that begins during such a one was meant to work together with it."""
    partners: tuple[str, ...] = ()
    """The faults without which its sentence tells half the story, such as the kill of a power failure."""


class Blame(NamedTuple):
    """The sentences on the cause of a run's result, and the names of the faults that they blame."""

    text: str
    faults: tuple[str, ...] = ()


def assign_blame(damages: Sequence[Damage], faults: Sequence[Suspect]) -> Blame:
    """Names the fault in whose time the largest share of the damage began, or all faults that tie.

    Names none if that share began before the first fault. `faults` are ordered by start.
    """
    if not faults:
        return Blame("No fault was injected.")
    shares = _compute_shares(damages, faults)
    if not shares:
        return _blame_undated_damage(faults)
    share = max(shares.values())
    # A tie singles nobody out.
    tied: set[Suspect] = set()
    for group, group_share in shares.items():
        if math.isclose(group_share, share):
            tied.update(group)
    suspects = [fault for fault in faults if fault in tied]
    if len(shares) == 1:
        how_much = ""
    elif share > 0.5 and not math.isclose(share, 0.5):
        how_much = "most of "
    else:
        how_much = "the largest part of "
    if not suspects:
        return Blame(f"No fault was needed: {how_much}the damage began before the first one.")
    without_fault = " Some damage began even before any fault." if () in shares else ""
    if len(suspects) > 1:
        which = f"which of {len(suspects)} faults did {how_much}the damage"
        return Blame(f"It is unclear {which}.{_describe(suspects)}{without_fault}", _get_names(suspects))
    if together := _list_with_partners(suspects[0], faults):
        text = " ".join(fault.sentence for fault in together)
        if len(faults) > len(together):
            text += (
                f" They were among the run's {len(faults)} faults, and {how_much}the damage began with them."
            )
        return Blame(text + without_fault, _get_names(suspects))
    text = suspects[0].sentence
    if len(faults) > 1:
        text += f" The run had {len(faults)} faults, and {how_much}the damage began with this one."
    return Blame(text + without_fault, _get_names(suspects))


def describe_withstood_fault(faults: Sequence[Suspect], hardest: str) -> Blame:
    """Describes the cause for a run without damage, and blames no fault.

    The text is about `hardest`, the fault that clients noticed most, or else about the last fault.
    Drawn faults that overlapped are described together, and so is a fault with its partners.
    """
    if not faults:
        return Blame("No fault was injected.")
    chosen = next((fault for fault in faults if fault.name == hardest), faults[-1])
    start_ns, end_ns = chosen.window.start_ns, chosen.window.end_ns
    together = [
        fault
        for fault in faults
        if fault.is_drawn and fault.window.start_ns < end_ns and start_ns < fault.window.end_ns
    ]
    if len(together) < 2:
        together = _list_with_partners(chosen, faults)
    if together:
        sentences = " ".join(fault.sentence for fault in together)
        others = f" They were among the run's {len(faults)} faults." if len(faults) > len(together) else ""
        return Blame(sentences + others)
    sentence = chosen.sentence
    return Blame(
        sentence if len(faults) == 1 else f"{sentence} It was one of the run's {len(faults)} faults."
    )


def describe_nemesis(faults: Sequence[FaultRecord]) -> str:
    """Returns a sentence such as `The nemesis drew 3 faults: 2 kills and 1 network partition.`"""
    kinds = Counter(fault.noun for fault in faults)
    counts = [format_count(count, kind) for kind, count in kinds.most_common()]
    return f"The nemesis drew {format_count(len(faults), 'fault')}: {join_names(counts)}."


def _list_with_partners(chosen: Suspect, faults: Sequence[Suspect]) -> list[Suspect]:
    """Returns the fault and its partners in order; nothing if it has none, or too many for a summary."""
    together = [fault for fault in faults if fault is chosen or fault.name in chosen.partners]
    return together if 1 < len(together) <= MAX_DESCRIBED else []


def _compute_shares(damages: Sequence[Damage], faults: Sequence[Suspect]) -> dict[tuple[Suspect, ...], float]:
    """Returns the share of the damage for each set of suspects.

    Every kind of damage weighs the same, so that many stale reads do not outweigh one lost write.
    """
    dated = [damage for damage in damages if damage.onsets_ns]
    shares: dict[tuple[Suspect, ...], float] = defaultdict(float)
    for damage in dated:
        counts = Counter(
            _find_suspects(onset, faults, damage.may_precede_fault) for onset in damage.onsets_ns
        )
        for suspects, count in counts.items():
            shares[suspects] += count / len(damage.onsets_ns) / len(dated)
    return shares


def _find_suspects(onset_ns: int, faults: Sequence[Suspect], may_precede_fault: bool) -> tuple[Suspect, ...]:
    """Returns the faults that may have caused damage which began at `onset_ns`.

    These are the faults that were active, just over or imminent. If there are none, returns all earlier
    faults, and with `may_precede_fault` the later ones too.
    """
    recent = tuple(
        fault for fault in faults if fault.window.start_ns <= onset_ns < fault.window.end_ns + AFTERMATH_NS
    )
    if any(fault.window.contains(onset_ns) for fault in recent):
        if len(recent) == 1 and not recent[0].is_drawn:
            return recent
        # Faults that overlap usually work together, and one that came and went meanwhile is part of that.
        return tuple(
            fault for fault in faults if recent[0].window.start_ns <= fault.window.start_ns <= onset_ns
        )
    imminent = tuple(fault for fault in faults if 0 < fault.window.start_ns - onset_ns <= IN_FLIGHT_NS)
    if recent or imminent:
        return recent + imminent
    return tuple(fault for fault in faults if may_precede_fault or fault.window.start_ns < onset_ns)


def _blame_undated_damage(faults: Sequence[Suspect]) -> Blame:
    """Blames the only fault for damage of unknown time. With several, says that the cause is unclear."""
    if len(faults) == 1:
        return Blame(faults[0].sentence, _get_names(faults))
    return Blame(f"It is unclear which of {len(faults)} faults did the damage.{_describe(faults)}")


def _describe(faults: Sequence[Suspect]) -> str:
    """Joins the faults' sentences. Returns an empty string if there are too many for a summary."""
    return "".join(f" {fault.sentence}" for fault in faults) if len(faults) <= MAX_DESCRIBED else ""


def _get_names(faults: Sequence[Suspect]) -> tuple[str, ...]:
    return tuple(fault.name for fault in faults)
