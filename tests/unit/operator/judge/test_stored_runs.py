"""The stored run of each system keeps the verdicts that the release gave it, in `runs/verdicts.json`.

A corrected wrong result changes that file, by hand and with the reason in the commit.
"""

import json
from pathlib import Path

import pytest

from faultlab_operator.judge.check_registry import find_check_for_anomaly
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.judge.invariants import INVARIANTS

from tests.unit.operator.judge.test_rewording import RUNS, unpack, verdict_of

pytestmark = pytest.mark.slow

RELEASED = json.loads((RUNS / "verdicts.json").read_text())


def as_recorded(_record):
    pass


def without_proof(record):
    record["historyComplete"] = False
    for fault in record["faults"]:
        fault["observedAt"] = None


def expecting_the_opposite(record):
    for entry in record["spec"].get("expect") or ():
        if "anomaly" in entry:
            entry["check"] = find_check_for_anomaly(entry.pop("anomaly"))
            entry.pop("preventedBy", None)
        elif (check := {**CHECKS, **INVARIANTS}.get(entry["check"])) and check.anomaly:
            entry["anomaly"] = check.anomaly
            del entry["check"]


VARIANTS = (as_recorded, without_proof, expecting_the_opposite)


def summary(kind: str, variant, directory: Path) -> str:
    unpack(kind, directory)
    record = json.loads((directory / "run.json").read_text())
    variant(record)
    (directory / "run.json").write_text(json.dumps(record))
    verdict = verdict_of(directory)
    checks = ", ".join(f"{check['name']} {check['result']}" for check in verdict["checks"])
    return f"{verdict['verdict']} with {len(verdict['reasons'])} reasons: {checks}"


@pytest.mark.parametrize("variant", VARIANTS)
@pytest.mark.parametrize("kind", RELEASED)
def test_a_stored_run_keeps_its_verdict(kind, variant, tmp_path):
    assert summary(kind, variant, tmp_path) == RELEASED[kind][variant.__name__]
