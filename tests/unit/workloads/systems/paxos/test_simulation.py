"""A small protocol in the simulator: its promise holds through every fault, and breaks without each guard."""

from pathlib import Path

import pytest

from faultlab.sim.case import DIAGRAM_FILE, TRACE_FILE, write_case
from faultlab.systems.paxos.simulation import MARKS, SIMULATION, PaxosCase, run_seed

pytestmark = pytest.mark.slow

FIRST_SEED = {"ackBeforeSync": 340}
"""Where to begin for a rule that few seeds break: the earlier ones take a minute and find nothing."""


def test_one_value_is_chosen_whatever_goes_wrong_and_every_situation_comes_up() -> None:
    """`make sim` runs many more seeds."""
    reached: dict[str, int] = {}
    for seed in range(1, 22):
        outcome = run_seed(seed)
        assert outcome.violation is None, f"seed {seed}"
        reached.update(outcome.marks)

    assert set(reached) == set(MARKS)


@pytest.mark.parametrize("rule", SIMULATION.rules)
def test_without_any_of_its_guards_some_seed_has_two_values(rule: str, tmp_path: Path) -> None:
    first = FIRST_SEED.get(rule, 1)
    broken = next(seed for seed in range(first, first + 400) if not run_seed(seed, rule).ok)

    outcome = write_case(tmp_path, PaxosCase.of(broken, rule))

    assert outcome.violation is not None
    assert outcome.violation.startswith("one value: ")
    assert outcome.hash == run_seed(broken, rule).hash, "a run follows from its seed"
    text = (tmp_path / TRACE_FILE).read_text()
    assert "Accept ballot " in text
    assert f"VIOLATION {outcome.violation}" in text
    assert '"leader"' in (tmp_path / DIAGRAM_FILE).read_text()
