"""Every rule that carries safety is found by the seed that the table names, and only without the rule."""

import re

import pytest

from faultlab.systems.raft.rules import RULES, Rule
from faultlab.systems.raft.simulation.rule_table import GUARDED_INVARIANTS, load_counterexamples, try_seed

from tests.support import ROOT

TABLE = load_counterexamples()


def test_every_rule_is_in_the_table_with_an_invariant_that_it_guards() -> None:
    assert set(TABLE) == set(RULES) == set(GUARDED_INVARIANTS)
    assert all(found.breaks in GUARDED_INVARIANTS[rule] for rule, found in TABLE.items())


@pytest.mark.slow
@pytest.mark.parametrize("rule", sorted(TABLE))
def test_the_recorded_seed_breaks_the_invariant_without_the_rule_and_none_with_it(rule: Rule) -> None:
    found = try_seed(rule, TABLE[rule].seed)

    assert found is not None, "look for seeds anew: python -m faultlab.systems.raft.simulation.rule_table"
    assert found.breaks == TABLE[rule].breaks


def test_the_page_names_the_invariant_and_the_seed_of_every_rule() -> None:
    page = (ROOT / "docs/reference/commands.md").read_text()
    rows = re.findall(r"^\| `(\w+)` \|.*\| ([\w -]+) \| (\d+) \|$", page, re.MULTILINE)

    assert {rule: (breaks, int(seed)) for rule, breaks, seed in rows} == {
        rule: (found.breaks, found.seed) for rule, found in TABLE.items()
    }
