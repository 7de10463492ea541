"""Byzantine agreement in the simulator: its promises hold with one liar, and each needs its rules."""

from typing import Any

import pytest

from faultlab.systems.byzantine.simulation import SIMULATION, ByzantineCase

pytestmark = pytest.mark.slow

FIRST_LIES = {"liars": 1, "firstLiar": 0, "lie": "equivocate"}
BROKEN = {
    "prepareTwice": (FIRST_LIES, "innocence"),
    "skipCommit": ({}, "agreement"),
    "ignorePrepared": ({}, "agreement"),
    "answerUndecided": ({}, "answers"),
    "neverChangeView": (FIRST_LIES | {"lie": "silent"}, "liveness"),
    "ackBeforeSync": ({}, "answers"),
}


def breaks(promise: str, rule: str | None, settings: dict[str, Any], first_seed: int = 1) -> bool:
    outcomes = (ByzantineCase.of(seed, rule, settings).run() for seed in range(first_seed, first_seed + 200))
    return any((outcome.violation or "").startswith(f"{promise}: ") for outcome in outcomes)


def test_the_promises_hold() -> None:
    """`make sim` runs more seeds, and checks that they reach every situation."""
    assert [ByzantineCase.of(seed, None).run().violation for seed in range(1, 11)] == [None] * 10


@pytest.mark.parametrize("rule", SIMULATION.rules)
def test_each_rule_is_needed_for_a_promise(rule: str) -> None:
    settings, promise = BROKEN[rule]
    # Few seeds show skipCommit, so its search begins near one.
    assert breaks(promise, rule, settings, 91 if rule == "skipCommit" else 1)


@pytest.mark.parametrize("unsafe", [{"liars": 2}, {"quorum": 3}])
def test_a_second_liar_or_a_small_quorum_forks(unsafe: dict[str, int]) -> None:
    assert breaks("agreement", None, FIRST_LIES | {"viewTicks": 12} | unsafe)
