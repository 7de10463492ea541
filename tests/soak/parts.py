"""The parts of the soak. Together they select every test that is marked `soak`."""

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Part:
    selection: tuple[str, ...]
    """Arguments of pytest."""
    runs: int = 1
    """How often each test runs, unless the user says otherwise."""
    environment: Mapping[str, str] = field(default_factory=dict)
    needs_cluster: bool = False


SCENARIOS = "tests/e2e/test_scenarios.py"
OWN_PART = {
    "alternatives": "tests/e2e/test_alternatives.py",
    "weaknesses": "tests/e2e/test_weaknesses.py",
    "lessons": "tests/e2e/test_lessons_live.py",
    "model": "tests/e2e/test_model.py",
    "endurance": "tests/e2e/test_endurance.py",
}
"""End-to-end modules that take an hour or so each."""
_NOT_ELSEWHERE = tuple(f"--ignore={module}" for module in (SCENARIOS, *OWN_PART.values()))

PARTS = {
    "simulations": Part(("tests/soak",)),
    "fuzz": Part(
        ("-n", "2", "--dist", "worksteal", "-m", "hypothesis or seeds", "tests/unit"),
        environment={"FAULTLAB_FUZZ": "40"},
    ),
    "units": Part(("-m", "soak", "tests/unit")),
    "e2e": Part(("-m", "soak", *_NOT_ELSEWHERE, "tests/e2e", "tests/parity")),
    "scenarios": Part((SCENARIOS,), runs=3),
    **{name: Part(("-m", "soak", module)) for name, module in OWN_PART.items()},
    "certain": Part(("-m", "certain", SCENARIOS), runs=100),
    "kind": Part(
        ("--world", "kind", "-m", "also_on_kind or (kind and soak)", "tests/e2e"), needs_cluster=True
    ),
}
