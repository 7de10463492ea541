"""One declaration is all that the judge, validation, the reference and a search need to know of a check."""

from dataclasses import replace

import pytest

from faultlab.contract.run import CheckRecord
from faultlab_cli.reference.checks import REQUEST_GROUP, STORE_GROUP, explain_checks
from faultlab_operator.judge.check_registry import list_default_checks
from faultlab_operator.judge.checks.context import ExpectationRule
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.scenario.resource import ScenarioSpec
from faultlab_operator.scenario.steady.validation import find_steady_state_errors
from faultlab_operator.systems.checks import Check

from tests.unit.operator.judge.service_run import OK, service_run
from tests.unit.operator.judge.short_run import judged


def fail(entry, _findings):
    return CheckRecord(entry.check, "fail", 0, 0.0, "it was one")


NO_TEAPOTS = Check(
    name="noTeapots",
    question="Did the service avoid the status 418?",
    held="no response was a teapot",
    violated="a response was a teapot",
    subject="service",
    by=ExpectationRule(fail),
)


@pytest.fixture
def declare(monkeypatch):
    return lambda **fields: monkeypatch.setitem(CHECKS, NO_TEAPOTS.name, replace(NO_TEAPOTS, **fields))


@pytest.mark.parametrize("subject", ["store", "service", "any"])
@pytest.mark.parametrize("load", ["store", "service"])
def test_a_scenario_may_expect_a_check_only_of_its_subject(declare, subject, load):
    declare(subject=subject)
    spec = ScenarioSpec.model_validate(
        {"load": {"system": {"kind": "ExistingSystem", "name": "shop"}}, "expect": [{"check": "noTeapots"}]}
    )
    errors = list(find_steady_state_errors(spec, of_requests=load == "service"))
    assert (not errors) == (subject in (load, "any"))


@pytest.mark.slow
@pytest.mark.parametrize(("subject", "group"), [("store", STORE_GROUP), ("service", REQUEST_GROUP)])
def test_the_reference_groups_a_check_by_its_subject(declare, subject, group):
    declare(subject=subject)
    assert explain_checks.__wrapped__()["noTeapots"].group == group


def test_a_search_expects_a_default_check_unless_a_fault_spares_it(declare):
    declare()
    assert "noTeapots" not in list_default_checks({"PodFault"})
    declare(is_default=True, needs_true_clocks=True)
    assert "noTeapots" in list_default_checks({"PodFault"})
    assert "noTeapots" not in list_default_checks({"PodFault", "ClockFault"})


def test_a_rule_without_a_remedy_is_refused():
    with pytest.raises(ValueError, match="remedy"):
        replace(NO_TEAPOTS, rule="Clients do not retry a 418.")


@pytest.mark.parametrize(("is_implied", "verdict"), [(True, "Fail"), (False, "Pass")])
def test_a_run_that_implies_a_check_gets_it_without_expecting_it(declare, tmp_path, is_implied, verdict):
    declare(by=ExpectationRule(fail, is_implied=lambda _: is_implied))
    assert judged(service_run(lambda *_: OK, "{check: noFalseRejections}"), tmp_path).verdict == verdict


def test_a_check_that_lacks_its_period_is_unknown(declare, tmp_path):
    declare(by=ExpectationRule(lambda _, findings: findings.steady_state.timeline.get_period("change")))
    (check,) = judged(service_run(lambda *_: OK, "{check: noTeapots}"), tmp_path).checks
    assert (check.name, check.result) == ("noTeapots", "unknown")
