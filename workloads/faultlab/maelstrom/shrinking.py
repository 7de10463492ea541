"""Looks for the fewest faults with which a run still fails, in few attempts: each is a run in real time."""

from collections.abc import Callable, Sequence
from typing import Final

from faultlab.maelstrom.findings import Check
from faultlab.maelstrom.judge.verdict import Judgement
from faultlab.maelstrom.router.nemesis import Fault

MAX_ATTEMPTS: Final = 4


def shrink_faults(
    faults: Sequence[Fault], check: Check, attempt: Callable[[Sequence[Fault]], Judgement]
) -> Sequence[Fault]:
    """Returns the smallest plan found that fails the same check, or `faults` if no smaller plan does.

    Tries no faults first, and then keeps halving, with at most `MAX_ATTEMPTS` runs.
    """
    attempts = 0

    def fails(fewer: Sequence[Fault]) -> bool:
        nonlocal attempts
        attempts += 1
        if attempts > MAX_ATTEMPTS:
            return False
        findings = attempt(fewer).findings
        return any(finding.check == check and finding.result == "fail" for finding in findings)

    if fails([]):
        return []
    while len(faults) > 1:
        smaller = next((half for half in _split_in_halves(faults) if fails(half)), None)
        if smaller is None:
            break
        faults = smaller
    return faults


def _split_in_halves(faults: Sequence[Fault]) -> tuple[Sequence[Fault], Sequence[Fault]]:
    """Splits faults by kind if there are several kinds, or else by time with the later half first."""
    kinds = list(dict.fromkeys(fault.kind for fault in faults))
    if len(kinds) == 1:
        return faults[len(faults) // 2 :], faults[: len(faults) // 2]
    first_kinds = kinds[: len(kinds) // 2]
    first_half = [fault for fault in faults if fault.kind in first_kinds]
    second_half = [fault for fault in faults if fault.kind not in first_kinds]
    return first_half, second_half
