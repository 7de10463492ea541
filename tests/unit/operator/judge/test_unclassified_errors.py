"""A list of `failures` does not hide errors whose kind the load could not tell."""

from pathlib import Path

import pytest

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MS, S
from tests.unit.operator.judge.service_run import BEGINS, HEALED, OK, Answer, between
from tests.unit.operator.judge.test_load_keeps_asking import ERRORS
from tests.unit.operator.judge.test_steady_state import FOREVER, RECOVERED, verdict_of

pytestmark = pytest.mark.slow
STRANGE = Answer(MS, "fail", None, "unclassified: LinkError: E42")
SOME_KINDS = ["5..", "timeout", "connection"]


@pytest.mark.parametrize(
    ("end_ns", "expect"),
    [(HEALED, ERRORS), (HEALED, ERRORS.replace("}", ", endpoint: /cart}")), (FOREVER, RECOVERED)],
)
def test_a_bound_that_they_would_break_is_unknown(tmp_path: Path, end_ns: int, expect: str) -> None:
    def service(time: int, endpoint: str) -> Answer:
        return STRANGE if BEGINS < time < end_ns and endpoint == "GET /cart" and time % 3 == 0 else OK

    verdict = verdict_of(tmp_path, service, expect, failures=SOME_KINDS)
    assert verdict.verdict == "Inconclusive"
    assert_mentions(verdict.reasons[0], "classify", "LinkError: E42")


def test_an_exception_after_an_answer_leaves_it_to_the_status(tmp_path: Path) -> None:
    service = between(BEGINS, HEALED, STRANGE._replace(status=200))
    assert verdict_of(tmp_path, service, ERRORS, failures=SOME_KINDS).verdict == "Pass"


@pytest.mark.parametrize("spec", [{}, {"failures": ["rejected"]}])
def test_they_count_as_rejected(tmp_path: Path, spec: dict[str, list[str]]) -> None:
    service = between(BEGINS, HEALED, STRANGE, "GET /cart")
    assert verdict_of(tmp_path, service, ERRORS, **spec).verdict == "Fail"


@pytest.mark.parametrize(
    "service",
    [
        between(12 * S, 12_300 * MS, STRANGE),
        between(0, FOREVER, STRANGE, "GET /cart"),
        between(BEGINS, HEALED, Answer(MS, "fail", None, "rejected: NOT_FOUND: no cart"), "GET /cart"),
    ],
    ids=["too few to matter", "as many before the fault", "a known answer"],
)
def test_a_pass_names_the_errors_that_it_left_out(tmp_path: Path, service: object) -> None:
    verdict = verdict_of(tmp_path, service, ERRORS, failures=SOME_KINDS)
    assert verdict.verdict == "Pass"
    assert_mentions(verdict.checks[0].message, "not counted", "`failures`")
