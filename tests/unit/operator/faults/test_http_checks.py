"""Checks of retries over several faults, and without counts. The judge's tests have the other cases."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.unit.operator.judge.sample import S, at
from tests.unit.operator.judge.service_run import BEGINS
from tests.unit.operator.judge.short_run import judged
from tests.unit.operator.judge.test_http_faults import http_run, rate_limited_run, retries, with_readings

pytestmark = pytest.mark.slow


def test_a_mild_fault_does_not_average_out_another_faults_retry_storm(tmp_path: Path) -> None:
    run = http_run('{check: amplification, atMost: "3"}', retries(4, BEGINS, BEGINS + 3 * S))
    (fault,) = run.record.faults
    storm = replace(fault, name="storm", healed_at=at(BEGINS + 3 * S))
    mild = replace(fault, injected_at=at(BEGINS + 4 * S), observed_at=at(BEGINS + 4 * S))
    run.record = replace(run.record, faults=(storm, mild))
    assert judged(run, tmp_path).checks[0].result == "fail"


def test_retry_after_is_unknown_where_calls_went_uncounted(tmp_path: Path) -> None:
    run = with_readings(
        rate_limited_run(retries(1)), lambda reading, ns: replace(reading, gaps=int(ns > BEGINS + S))
    )
    assert judged(run, tmp_path).checks[0].result == "unknown"
