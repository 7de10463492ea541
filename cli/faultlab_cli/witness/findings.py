"""The three verdicts, and the statistics behind them. Pure."""

import math
from collections.abc import Iterable, Sequence
from typing import Final, Literal, NamedTuple

import msgspec

from faultlab_operator.faults.network.figures import TOLERANCE

type Verdict = Literal["confirmed", "mismatch", "inconclusive"]
Z_SCORE: Final = 3.0
"""How many standard errors sampling may account for."""


class Result(NamedTuple):
    """The outcome of one measurement. `measured` describes in words what was found."""

    verdict: Verdict
    measured: str
    figures: dict[str, float] | None = None


class Finding(msgspec.Struct, frozen=True):
    """The result for one subject, such as a pod, a container or a link."""

    subject: str
    verdict: Verdict
    measured: str
    figures: dict[str, float] = {}


class Report(msgspec.Struct, frozen=True):
    """The result for one experiment, with the findings that it rests on."""

    name: str
    verdict: Verdict
    claim: str
    summary: str = ""
    findings: Sequence[Finding] = ()


def confirm_if(condition: bool) -> Verdict:
    """Returns "confirmed" if the condition holds, and "mismatch" otherwise."""
    return "confirmed" if condition else "mismatch"


def combine_verdicts(verdicts: Iterable[Verdict]) -> Verdict:
    """Returns mismatch if any verdict is, confirmed if all are, and otherwise inconclusive."""
    distinct = set(verdicts)
    if "mismatch" in distinct:
        return "mismatch"
    return "confirmed" if distinct == {"confirmed"} else "inconclusive"


def judge_count(verdicts: Sequence[Verdict], minimum: int, maximum: int) -> Verdict:
    """Judges the claim that between `minimum` and `maximum` of the subjects show the effect.

    The verdict is inconclusive without subjects, or if the minimum depends on inconclusive subjects.
    """
    confirmed = verdicts.count("confirmed")
    if not verdicts:
        return "inconclusive"
    if confirmed > maximum or confirmed + verdicts.count("inconclusive") < minimum:
        return "mismatch"
    return "confirmed" if confirmed >= minimum else "inconclusive"


def judge_share(hits: int, trials: int, claimed: float) -> Verdict:
    """Judges a claimed probability by Wilson's interval. To confirm it, half and double must be ruled out."""
    if not trials:
        return "inconclusive"
    hits = min(hits, trials)
    centre = (hits + Z_SCORE**2 / 2) / (trials + Z_SCORE**2)
    margin = Z_SCORE * math.sqrt(hits * (trials - hits) / trials + Z_SCORE**2 / 4) / (trials + Z_SCORE**2)
    low, high = centre - margin, centre + margin
    if high < claimed * (1 - TOLERANCE) or low > claimed * (1 + TOLERANCE):
        return "mismatch"
    return "confirmed" if claimed / 2 < low and high < claimed * 2 else "inconclusive"
