"""The store in the simulator. `make sim` runs more seeds."""

import pytest

from faultlab.systems.multileader.simulation import MARKS, SIMULATION

BREAKS = {
    "lastArrivalWins": (1, "convergence"),
    "sendOnce": (1, "convergence"),
    "replaceUnread": (2, "durability"),
    "ignoreCauses": (2, "causality"),
    "ackBeforeSync": (1, "monotonic site"),
}
"""A seed for each rule. To find new ones, run `faultlab sim multileader --break-rule RULE`."""


def test_the_invariants_hold_and_every_situation_is_reached():
    outcomes = [SIMULATION.run_seed(seed, None) for seed in range(4)]
    assert [outcome.violation for outcome in outcomes if not outcome.ok] == []
    assert {mark for outcome in outcomes for mark in outcome.marks} == set(MARKS)


@pytest.mark.parametrize("rule", SIMULATION.rules)
def test_each_broken_rule_violates_an_invariant(rule):
    seed, invariant = BREAKS[rule]
    assert SIMULATION.run_seed(seed, rule).violation.startswith(f"{invariant}: ")
