"""What `recovered` says about requests that never end, and about a run that ends before its bound."""

import pytest

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import S
from tests.unit.operator.judge.service_run import (
    BEGINS,
    HEALED,
    OK,
    UNAVAILABLE,
    Answer,
    between,
    service_run,
)
from tests.unit.operator.judge.short_run import judged


@pytest.mark.parametrize(
    ("hung", "said", "absent"),
    [(1, "1 request from the fault never ended", "had not recovered"), (10, "had not recovered", "was back")],
)
def test_one_request_that_never_ends_is_not_called_an_outage(tmp_path, hung, said, absent):
    answers = iter([Answer(100 * S)] * hung)
    run = service_run(
        lambda time, _: next(answers, UNAVAILABLE) if BEGINS <= time < HEALED + S else OK,
        "{check: recovered, atMost: 5s}",
    )
    (check,) = judged(run, tmp_path).checks
    assert check.result == "fail"
    assert_mentions(check.message, said, absent=absent)


def test_a_run_that_ended_early_still_measures_the_time_after_the_fault(tmp_path):
    outage = between(BEGINS, HEALED + S, UNAVAILABLE)
    verdict = judged(service_run(outage, "{check: recovered, atMost: 35s}", endWhenRecovered=True), tmp_path)
    assert (verdict.verdict, len(verdict.service.periods)) == ("Pass", 3)
