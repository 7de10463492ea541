"""The store in the simulator. `make sim` runs many more seeds."""

import pytest

from faultlab.systems.leaderless.simulation import MARKS, SIMULATION

from benchmarks.common.bounded_staleness import DEPLOYMENTS, measure_fresh_percent

pytestmark = pytest.mark.slow

BREAKS = {
    "shortQuorum": (1, "fresh reads"),
    "answerBeforeRepair": (20, "monotonic reads"),
    "ignoreContext": (4, "fresh reads"),
    "dropHints": (82, "durability"),
    "dropTombstones": (1, "fresh reads"),
    "hashKeysOnly": (12, "convergence"),
    "ackBeforeSync": (1, "fresh reads"),
}
"""A seed for each rule. To find new ones, run `faultlab sim leaderless --break-rule RULE`."""


def test_the_invariants_hold_and_every_situation_is_reached():
    outcomes = [SIMULATION.run_seed(seed, None) for seed in {18, *(seed for seed, _ in BREAKS.values())}]
    assert [outcome.violation for outcome in outcomes if not outcome.ok] == []
    assert {mark for outcome in outcomes for mark in outcome.marks} == set(MARKS)


@pytest.mark.parametrize("rule", SIMULATION.rules)
def test_each_broken_rule_violates_an_invariant(rule):
    seed, invariant = BREAKS[rule]
    assert SIMULATION.run_seed(seed, rule).violation.startswith(f"{invariant}: ")


@pytest.mark.parametrize("name", DEPLOYMENTS)
def test_fresh_reads_are_within_two_points_of_the_pbs_paper(name):
    assert measure_fresh_percent(DEPLOYMENTS[name], 3000) == pytest.approx(
        DEPLOYMENTS[name].published_percent, abs=2
    )


def test_overlapping_quorums_are_always_fresh():
    assert measure_fresh_percent(DEPLOYMENTS["WAN"], 300, quorum=2) == 100
