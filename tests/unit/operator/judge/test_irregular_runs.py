"""Verdicts on runs with gaps in the history, runs that never started, and prevented anomalies."""

import msgspec
import pytest

from faultlab.contract.load import PROCESSES_PER_WORKER
from faultlab.contract.run import CheckRecord
from faultlab.history.events import Event
from faultlab_operator.judge.invariants import InvariantResult, Scope
from faultlab_operator.judge.prevention import was_never_tested

from tests.support.sentences import mentions
from tests.unit.operator.judge.sample import MS, SPEC, S, sample
from tests.unit.operator.judge.test_verdict import judged


def read(process, value, at_ns):
    return [
        Event(process, "invoke", "read", "solo", None, at_ns),
        Event(process, "ok", "read", "solo", value, at_ns + MS),
    ]


@pytest.mark.parametrize(
    ("complete", "read_at_s", "expected"), [(False, 9, "Inconclusive"), (False, 7, "Fail"), (True, 9, "Fail")]
)
def test_a_value_that_nobody_wrote_is_proof_only_where_no_operation_is_missing(
    tmp_path, complete, read_at_s, expected
):
    made = sample(rate=60)
    made.change(history_complete=complete, spec={**SPEC, "load": {**SPEC["load"], "workers": 2}})
    made.history += read(PROCESSES_PER_WORKER, None, 8 * S) + read(9001, 7, read_at_s * S)
    verdict = judged(made, tmp_path)
    assert verdict.verdict == expected
    assert ("after 8.0 s" in verdict.checks[0].message) == (expected == "Inconclusive")


def test_a_run_that_never_started_gives_the_cause_and_how_to_try_again(tmp_path):
    made, cause = sample(rate=1), "not healthy within the timeout of 3m: demo: 2 of 5 members are ready"
    made.history, made.events = [], []
    made.change(reasons=(cause,), phases=made.record.phases[:2], faults=(), load_started_at=None)
    verdict = judged(made, tmp_path)
    first, advice = verdict.reasons
    assert (verdict.verdict, first) == ("Inconclusive", cause)
    assert "kubectl delete scenario raft-leader-partition -n faultlab" in advice


PREVENTED = {"anomaly": "staleRead", "preventedBy": "reads=readIndex"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("expect", "reasons", "expected", "noted"),
    [
        ([PREVENTED], (), "Pass", True),
        ([{"anomaly": "staleRead"}], (), "Fail", False),
        ([PREVENTED | {"forbidden": True}], (), "Pass", True),
        ([{"anomaly": "staleRead", "forbidden": True}], (), "Pass", False),
        ([{"anomaly": "leaderDisrupted", "preventedBy": "a=b", "forbidden": True}], (), "Fail", False),
        ([PREVENTED, {"check": "leaderUnchanged"}], (), "Fail", True),
        ([PREVENTED], ("the operator was away",), "Inconclusive", False),
    ],
)
def test_a_prevented_anomaly_passes_and_excuses_nothing_else(tmp_path, expect, reasons, expected, noted):
    made = sample()
    made.change(spec={**SPEC, "expect": expect}, reasons=reasons)
    verdict = judged(made, tmp_path)
    assert verdict.verdict == expected
    assert any(mentions(line, "reads=readIndex", "prevented", "staleRead") for line in verdict.story) == noted


@pytest.mark.slow
def test_a_stored_run_with_the_field_adhoc_is_still_judged(tmp_path):
    made = sample()
    made.change(spec={**SPEC, "expect": [PREVENTED | {"adHoc": True}]})
    assert judged(made, tmp_path).verdict == "Pass"


def test_an_undecided_invariant_is_not_taken_for_one_that_was_never_tested():
    def unknown(*exercised):
        record = CheckRecord("", "unknown", 0, 0.0, check="staleWritesRefused")
        found = {
            Scope("locks", f"lock-{number}"): msgspec.structs.replace(
                record, name=record.check, exercised=was_exercised
            )
            for number, was_exercised in enumerate(exercised)
        }
        return InvariantResult(record.check, found).merge_all()

    assert was_never_tested(unknown(False))
    assert was_never_tested(unknown(False, False))
    assert not was_never_tested(unknown(False, True))
