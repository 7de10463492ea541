"""What `faultlab find` reads from a run."""

import json

import msgspec
import pytest

from faultlab.contract.pod_traffic import UNKNOWN_CALLER, Link
from faultlab.contract.run import PhaseRecord
from faultlab.contract.users import KEEP_ALIVE_RACE
from faultlab_operator.faults.process.resource import ProcessFault
from faultlab_operator.runs.resource_usage import Resource
from faultlab_operator.scenario.observation import observe_fault
from faultlab_search.find.observations import Growth, Traffic
from faultlab_search.find.observer import observe
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.trials import TrialBuilder

from tests.unit.operator.judge.sample import MS, S
from tests.unit.operator.judge.service_run import (
    BEGINS,
    ENDS,
    HEALED,
    REFUSED,
    UNAVAILABLE,
    Answer,
    between,
    service_run,
)
from tests.unit.operator.judge.short_run import judged
from tests.unit.operator.judge.test_leaks import container, judge_usage, step
from tests.unit.operator.judge.test_steady_state import ERRORS, P99
from tests.unit.operator.scenario.test_busy_machine import NEIGHBOUR, SLOW, measured
from tests.unit.search.find.fakes import PASS, make_shop

BOUNDS = '{check: errorRate, during: fault, atMost: "0.05"}, {check: recovered, atMost: 2s}'


@pytest.mark.parametrize("answer", [UNAVAILABLE, REFUSED])
def test_an_endpoint_that_failed_during_the_fault_is_affected(tmp_path, answer):
    sample = service_run(between(BEGINS, HEALED, answer, "POST /order"), BOUNDS)
    observation = observe(judged(sample, tmp_path), tmp_path, 30)
    assert sorted(observation.unaffected_endpoints) == ["GET /", "GET /cart"]
    assert observation.failed_endpoints == ["POST /order"]


def test_a_failed_recovery_is_worse_than_errors_during_the_fault(tmp_path):
    sample = service_run(between(BEGINS, 2 * HEALED, UNAVAILABLE), BOUNDS)
    observation = observe(judged(sample, tmp_path), tmp_path, 30)
    assert [violation.check for violation in observation.violations] == ["recovered", "errorRate"]


def test_links_are_summed_by_workload_without_background_traffic(tmp_path):
    def link(caller, callee, size, carries_work=True):
        return Link(
            caller=caller, callee=callee, port=80, protocol="tcp", bytes=size, carries_work=carries_work
        )

    sample = service_run(between(0, 0, UNAVAILABLE), BOUNDS)
    links = (
        link("a-0", "c-0", 7),
        link("a-0", "b-0", 5),
        link("a-1", "b-0", 4),
        link("a-0", "a-1", 99),
        link(UNKNOWN_CALLER, "c-0", 50),
    )
    workloads = {pod: pod[0] for pod in ("a-0", "a-1", "b-0", "c-0")}
    sample.record = msgspec.structs.replace(
        sample.record, links=(*links, link("b-0", "c-0", 99, carries_work=False)), workloads=workloads
    )
    observation = observe(judged(sample, tmp_path), tmp_path, 30)
    assert observation.traffic == [Traffic("a", "b", 80, 9), Traffic("a", "c", 80, 7)]
    assert observation.called_by_unknown == ["c"]


@pytest.mark.parametrize(
    ("failing_ns", "last_phase", "is_down"),
    [(0, "WarmUp", False), (HEALED, "WarmUp", True), (0, "Healthy", True), (0, "Setup", False)],
)
def test_a_system_is_down_if_it_never_gets_ready_or_fails_most_requests(
    tmp_path, failing_ns, last_phase, is_down
):
    sample = service_run(between(0, failing_ns, REFUSED), BOUNDS)
    began = sample.record.started_at
    sample.change(phases=(PhaseRecord("Healthy", began, began), PhaseRecord(last_phase, began)), faults=())
    assert observe(judged(sample, tmp_path), tmp_path, 30).is_down == is_down


def test_a_bound_that_a_busy_machine_may_have_broken_is_undecided(tmp_path):
    sample = measured(service_run(between(BEGINS, ENDS, SLOW), f"{P99}, {ERRORS}"), NEIGHBOUR, 0, ENDS)
    assert observe(judged(sample, tmp_path), tmp_path, 30).undecided_checks == ["p99 during fault"]


def test_the_share_of_the_cpu_leaves_out_other_programs(tmp_path):
    sample = measured(service_run(between(BEGINS, ENDS, SLOW), ERRORS), NEIGHBOUR, 0, ENDS)
    assert observe(judged(sample, tmp_path), tmp_path, 30).cpu_share == pytest.approx(0.15, abs=0.01)


def test_only_clear_growth_is_suspected_of_being_a_leak(tmp_path):
    verdict = judge_usage(tmp_path, [container(step(20)), container(step(5), pod="db-0")])
    assert observe(verdict, tmp_path, 30).growths == [Growth("web", Resource.FILE_DESCRIPTORS, 20, 30)]


@pytest.mark.parametrize(
    ("error", "own", "checks"),
    [
        (KEEP_ALIVE_RACE, [], []),
        (KEEP_ALIVE_RACE, [{"check": "errorRate", "during": "fault", "atMost": "0"}], ["errorRate"]),
        ("connection: RemoteDisconnected", [], ["errorRate"]),
        (REFUSED.error, [], ["errorRate"]),
    ],
    ids=["a race", "a race under the user's bound", "dropped", "refused"],
)
def test_a_keep_alive_race_alone_is_no_finding_of_a_rollout(tmp_path, error, own, checks):
    shop = make_shop(is_created_per_run=True, expect=own)
    experiments = list_experiments(shop, PASS, allows_data_loss=False)
    rollout = next(planned for planned in experiments if planned.shape.name == "rollout")
    (bound,) = (
        entry for entry in TrialBuilder(shop).build(rollout, 1).expect if entry["check"] == "errorRate"
    )
    lost = Answer(MS, "info", None, error)
    verdict = judged(service_run(between(BEGINS + S, BEGINS + 1200 * MS, lost), json.dumps(bound)), tmp_path)
    assert verdict.verdict == ("Fail" if checks else "Pass")
    assert ("keep-alive race" in verdict.checks[0].message) == (not checks)
    assert [violation.check for violation in observe(verdict, tmp_path, 30).violations] == checks


@pytest.mark.parametrize(("status", "is_logged_out"), [(401, True), (503, False)])
def test_users_who_only_get_401_at_the_end_are_logged_out(tmp_path, status, is_logged_out):
    answer = Answer(3 * MS, "fail", status, f"status: {status}")
    sample = service_run(between(BEGINS, 2 * HEALED, answer), BOUNDS)
    assert observe(judged(sample, tmp_path), tmp_path, 30).ends_logged_out == is_logged_out


def test_errors_are_counted_by_period_and_for_the_check_that_they_broke(tmp_path):
    missing = Answer(3 * MS, "fail", 404, "status: 404")
    sample = service_run(between(BEGINS + S, HEALED + 2 * S, missing, "GET /cart"), BOUNDS)
    observation = observe(judged(sample, tmp_path), tmp_path, 30)
    (broken,) = (violation.errors for violation in observation.violations if violation.check == "errorRate")
    assert observation.errors_before.requests > 0 == observation.errors_before.counts.total()
    counts = [
        errors.counts["status 404"] for errors in (observation.errors_after, broken, observation.errors)
    ]
    assert 0 < counts[0] < counts[1] < counts[2]
    assert broken.requests > 2 * counts[1], "the requests to the other endpoints count too"


@pytest.mark.parametrize(("reason", "lacks_workers"), [("NoChildProcess", True), ("NodeCannot", False)])
def test_only_one_refusal_shows_that_a_program_has_no_workers(tmp_path, reason, lacks_workers):
    sample = service_run(between(0, 0, UNAVAILABLE), BOUNDS)
    began = sample.record.started_at
    refused = {"type": "Selected", "status": "False", "reason": reason, "lastTransitionTime": began}
    spec = {"target": {"role": "any"}, "action": "killChild", "duration": "5s"}
    metadata = {"name": "kill", "namespace": "shop", "uid": "1"}
    status = {"conditions": [refused | {"message": "refused"}]}
    fault = ProcessFault.parse({"metadata": metadata, "spec": spec, "status": status})
    sample.change(faults=(observe_fault(fault).record,))
    assert observe(judged(sample, tmp_path), tmp_path, 30).lacks_workers == lacks_workers


def test_an_endpoint_that_answered_429_is_rate_limited(tmp_path):
    sample = service_run(between(BEGINS, HEALED, UNAVAILABLE._replace(status=429), "POST /order"), BOUNDS)
    assert observe(judged(sample, tmp_path), tmp_path, 30).rate_limited == {"POST /order"}
