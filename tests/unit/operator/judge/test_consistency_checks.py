"""Consistency models as a scenario's expectations."""

from pathlib import Path

from faultlab.history import Event
from faultlab_operator.loads.pod import build_load_config
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.replay.proofs import extract_proofs
from faultlab_operator.scenario.manifests import build_load_manifest
from faultlab_operator.scenario.resource import Scenario

from tests.unit.operator.judge.sample import MS, SPEC, S
from tests.unit.operator.judge.test_verdict import judged
from tests.unit.operator.systems.test_contract import sparse_run

OWN_WRITE_MISSED = [
    Event(9001, "invoke", "write", "solo", 1, 8 * S),
    Event(9001, "ok", "write", "solo", 1, 8 * S + MS),
    Event(9002, "invoke", "read", "solo", None, 9 * S, session=9001),
    Event(9002, "ok", "read", "solo", None, 9 * S + MS),
]


def test_a_violation_fails_the_run_unless_it_is_expected(tmp_path: Path) -> None:
    made = sparse_run({"check": "readYourWrites"}, {"anomaly": "causalViolated"}, {"check": "monotonicReads"})
    made.history += OWN_WRITE_MISSED
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert [check.result for check in verdict.checks[:3]] == ["fail", "pass", "pass"]
    write, read = next(extract_proofs(verdict.checks, 0)).cycle
    assert write.operation.endswith("session 9001 wrote solo = 1")
    assert "did not see" in read.why


def test_a_partial_history_proves_nothing(tmp_path: Path) -> None:
    incomplete, malformed = sparse_run({"check": "causal"}), sparse_run({"check": "causal"})
    incomplete.change(history_complete=False)
    malformed.history += OWN_WRITE_MISSED[1:]
    empty = sparse_run({"check": "causal"})
    empty.history = []
    for made in (incomplete, malformed, empty):
        assert judged(made, tmp_path).checks[0].result == "unknown"


def test_expecting_eventual_makes_the_final_read_wait_and_ask_every_member() -> None:
    for check, expected in (("eventual", (True, 2000)), ("causal", (False, 0))):
        metadata = {"name": "run", "namespace": "lab", "uid": "1"}
        scenario = Scenario.parse({"metadata": metadata, "spec": {**SPEC, "expect": [{"check": check}]}})
        config = build_load_config(LoadTest.parse(build_load_manifest(scenario, 1)), (), 1)
        assert (config.read_every_member, config.quiet_ms) == expected
