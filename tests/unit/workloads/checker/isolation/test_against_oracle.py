"""Every level agrees with a brute-force search on seeded random histories. FAULTLAB_FUZZ multiplies them."""

import os
from itertools import pairwise

import msgspec
import pytest

from faultlab.checker.isolation import LEVELS, check_isolation, draw, explain

from tests.unit.workloads.checker.isolation.oracle import meets, random_history

pytestmark = pytest.mark.slow

SEEDS = range(int(120 * float(os.environ.get("FAULTLAB_FUZZ") or 1)))


@pytest.mark.parametrize(("f", "unique"), [("append", True), ("w", True), ("w", False)])
def test_verdicts_are_exact_and_proofs_are_cycles(f: str, unique: bool) -> None:
    seen: set[tuple[str, str]] = set()
    for seed in SEEDS:
        operations = random_history(seed, f, unique=unique)
        expected = {level: "valid" if meets(operations, level) else "invalid" for level in LEVELS}
        found = check_isolation(operations, "serializable", all_levels=True)
        assert found.levels == expected, f"seed {seed}"
        assert {level: check_isolation(operations, level).result for level in LEVELS} == expected, seed
        untimed = [msgspec.structs.replace(operation, start=0, end=0) for operation in operations]
        for level in ("snapshotIsolation", "serializable"):
            assert check_isolation(untimed, level).result == expected[level], seed
        for anomaly in found.anomalies:
            assert explain(anomaly)
            assert draw(anomaly)
            assert all(a.after == b.before for a, b in pairwise(anomaly.cycle * 2)), f"seed {seed}"
        seen |= expected.items()
    assert len(seen) == 2 * len(LEVELS)
