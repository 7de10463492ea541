"""A fault lasts until it has met enough operations, from the manifest to the verdict, in virtual time."""

from datetime import datetime
from pathlib import Path

import pytest

from tests.e2e.recount import discrepancies
from tests.unit.cli.simulated.test_phases import simulate

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("needed", "limit", "lasted_s", "result"),
    [(10, "1m", 3, "Pass"), (95, "1m", 6, "Pass"), (95, "4s", 4, "Inconclusive")],
)
def test_a_fault_lasts_as_long_as_needed_and_allowed(tmp_path: Path, needed, limit, lasted_s, result) -> None:
    """The load sends 20 operations in a second."""
    cut = {"topology": {"type": "isolate", "with": {"role": "follower"}}, "duration": "3s"}
    verdict = simulate(
        tmp_path,
        changes=[],
        timeline=[{"at": "2s", "extendUpTo": limit, "fault": {"kind": "NetworkPartition", "spec": cut}}],
        minimumOperationsPerFault=needed,
        expect=[{"check": "linearizable"}],
    )
    (fault,) = verdict["faults"]
    lasted = datetime.fromisoformat(fault["healedAt"]) - datetime.fromisoformat(fault["injectedAt"])
    assert (verdict["verdict"], lasted.total_seconds()) == (result, pytest.approx(lasted_s, abs=0.01))
    assert any(f"extended from 3s to {lasted_s}s" in note for note in verdict["notes"]) == (lasted_s > 3)
    assert discrepancies(tmp_path / "out", verdict) == []
