"""Could a new user get in? The probe's doubt, and the checks `readyEndpoints` and `restarts`."""

from collections.abc import Callable

import msgspec
import pytest
from msgspec.structs import replace

from faultlab.contract.connections import CONNECTIONS, Attempts, ConnectionsReport, Outcome
from faultlab.contract.replacement import RemovedPod, Replacement
from faultlab.contract.users import USERS, UsersReport
from faultlab.history.events import Event
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.runs.pod_records import EndpointsChange, EndpointsRecord, Restart, RestartsRecord

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import MS, START, S, Sample, at
from tests.unit.operator.judge.service_run import BEGINS, ENDS, HEALED, OK, REFUSED, between, service_run
from tests.unit.operator.judge.short_run import judged, recounted
from tests.unit.operator.judge.test_load_keeps_asking import two_faults

pytestmark = pytest.mark.slow

FEW_ERRORS = '{check: errorRate, during: fault, atMost: "0.05"}'
NO_ERRORS = '{check: errorRate, during: fault, atMost: "0"}'
AS_AVAILABLE = '{check: availability, during: fault, relativeTo: before, atLeast: "0.9"}'
RECOVERS = "{check: recovered, atMost: 4s}"
WEB = ("web-0", "web-1", "web-2")
DOUBTED, PASSED = ("Inconclusive", ("newUsersRefused",)), ("Pass", ())

Probe = Callable[[int], tuple[Outcome, int]]


def failing(
    from_s: float, to_s: float, outcome: Outcome = "refused", waited_ms: int = 0, every: int = 1
) -> Probe:
    def probe(time_ns: int) -> tuple[Outcome, int]:
        fails = from_s * S <= time_ns < to_s * S and time_ns // (200 * MS) % every == 0
        return (outcome, waited_ms) if fails else ("opened", 0)

    return probe


def run_of(expect: str, probe: Probe | None = None, *, old_s: list | None = None, **spec) -> Sample:
    """A run in which none of the load's own requests failed. `old_s` are the times of old connections."""
    run = service_run(spec.pop("service", lambda *_: OK), expect, **spec)
    if old_s is not None:
        users = UsersReport(old_connections=tuple((first * S, last * S) for first, last in old_s))
        run.history.append(Event("nemesis", "info", USERS, None, msgspec.to_builtins(users), ENDS + S))
    if probe is not None:
        attempts = tuple(Attempts(ns, ns, 1, *probe(ns)) for ns in range(0, ENDS, 200 * MS))
        report = msgspec.to_builtins(ConnectionsReport(attempts))
        run.history.append(Event("nemesis", "info", CONNECTIONS, None, report, ENDS + S))
    return run


def with_endpoints(run: Sample, *changes: tuple, error: str = "") -> Sample:
    """Adds changes of endpoints to the run.

    Each has the fields of an `EndpointsChange`, with its time in seconds.
    """
    made = (EndpointsChange(START + round(second * S), *rest) for second, *rest in (*changes, (30, None)))
    run.change(endpoints=EndpointsRecord("web", tuple(made), error))
    return run


def with_fault(run: Sample, **fields) -> Sample:
    run.change(faults=(replace(run.record.faults[0], **fields),))
    return run


def killing(run: Sample) -> Sample:
    return with_fault(run, action="kill", does="kills web-0", pods=("web-0",), onsets={"web-0": at(BEGINS)})


def outcome(run: Sample, directory) -> tuple:
    verdict = judged(run, directory)
    return verdict.verdict, verdict.doubts


def test_an_outage_behind_old_connections_is_named_with_its_length_and_its_remedy(tmp_path):
    run = with_endpoints(run_of(FEW_ERRORS, failing(12, 20)), (0, 2), (12, 0), (20, 2))
    verdict = recounted(run, tmp_path)
    assert (verdict.verdict, verdict.doubts) == DOUBTED
    assert_mentions(verdict.reasons[0], "endpoint", "8.0 s", "10.0 s", "40 of 50", "reconnectEvery")
    during = verdict.service.connections[1]
    assert (during.attempts, during.failed, during.fewest_endpoints) == (50, 40, 0)


@pytest.mark.parametrize(
    ("expect", "probe", "spec", "expected"),
    [
        (FEW_ERRORS, failing(12, 12.4), {}, PASSED),
        (FEW_ERRORS, failing(12, 12.6), {}, DOUBTED),
        (NO_ERRORS, failing(12, 12.2), {}, DOUBTED),
        (FEW_ERRORS, failing(21, 24), {}, PASSED),
        ('{check: availability, during: fault, atLeast: "0.9"}', failing(12, 14), {}, DOUBTED),
        ('{check: availability, during: fault, atLeast: "0.7"}', failing(12, 14), {}, PASSED),
        (AS_AVAILABLE, failing(12, 14), {}, DOUBTED),
        ('{check: errorRate, during: fault, endpoint: GET /, atMost: "0.05"}', failing(12, 14), {}, DOUBTED),
        ("{check: p99, during: fault, atMost: 1s}", failing(12, 20), {}, PASSED),
        (RECOVERS, failing(12, 23), {}, PASSED),
        (RECOVERS, failing(12, 30), {}, DOUBTED),
        (FEW_ERRORS, failing(12, 20, "unresolved"), {}, DOUBTED),
        (FEW_ERRORS, failing(12, 20, "unanswered", 10_000), {"requestTimeout": "30s"}, DOUBTED),
        (FEW_ERRORS, failing(12, 20, "opened", 3000), {}, DOUBTED),
        (FEW_ERRORS, failing(12, 20, "opened", 3000), {"requestTimeout": "5s"}, PASSED),
        (FEW_ERRORS, failing(12, 20, "opened", 1000), {}, PASSED),
        (FEW_ERRORS, failing(12, 20, "unanswered", 500), {}, PASSED),
        (FEW_ERRORS, failing(12, 20), {"failures": ["status", "timeout"]}, PASSED),
        (FEW_ERRORS, failing(12, 20), {"old_s": []}, PASSED),
        (FEW_ERRORS, failing(12, 20), {"old_s": [(0, 1), (25, 26)]}, PASSED),
        (FEW_ERRORS, failing(12, 20), {"old_s": [(15, 15)]}, DOUBTED),
        (FEW_ERRORS, failing(12, 20), {"service": between(BEGINS, HEALED, REFUSED)}, ("Fail", ())),
    ],
)  # fmt: skip
def test_new_connections_are_held_to_the_bounds_that_the_load_kept(tmp_path, expect, probe, spec, expected):
    assert outcome(run_of(expect, probe, **spec), tmp_path) == expected


@pytest.mark.parametrize(("resumes_s", "expected"), [(19.5, PASSED), (20, DOUBTED)])
def test_a_reconnecting_load_overrules_the_probe_only_if_it_was_served(tmp_path, resumes_s, expected):
    """The second fault lasts from 19 s to 20 s, and the load sends nothing from 19 s until it resumes."""
    run = two_faults(run_of(FEW_ERRORS, failing(19, 20), old_s=[]), 18 * S, 19 * S)
    unsent = {event.process for event in run.history if 19 * S <= event.time < resumes_s * S}
    run.history = [event for event in run.history if event.process not in unsent]
    assert outcome(run, tmp_path) == expected


def test_a_mild_fault_does_not_make_up_for_one_that_keeps_new_users_out(tmp_path):
    run = run_of('{check: errorRate, during: fault, atMost: "0.2"}', failing(18, 19))
    first = replace(run.record.faults[0], healed_at=at(16 * S), heal_verified_at=at(16 * S))
    second = replace(run.record.faults[0], name="shop-fault-2", injected_at=at(17 * S), onsets={})
    run.change(faults=(first, second))
    assert outcome(run, tmp_path) == DOUBTED


def test_an_expected_anomaly_is_not_missed_because_of_old_connections(tmp_path):
    run = run_of('{anomaly: errorRateTooHigh, during: fault, atMost: "0.05"}', failing(12, 20))
    assert outcome(run, tmp_path) == DOUBTED


@pytest.mark.parametrize(
    ("refused_until_s", "changes", "expected"),
    [
        (15, [(13.5, 2, 0, ("web-0",))], PASSED),
        (11.5, [], PASSED),
        (20, [], DOUBTED),
        (20, [(11, 2, 0, ("web-0",))], DOUBTED),
        (19, [(18.5, 2, 0, ("web-0",))], DOUBTED),
        (15, [(13.5, 2, 0, ("web-1",))], DOUBTED),
        (12, [(10.5, 0, 0, WEB), (12, 2)], DOUBTED),
    ],
    ids=["leaves", "restarts-at-once", "stays", "goes-on", "leaves-late", "another-leaves", "none-is-left"],
)
def test_only_the_short_time_before_a_killed_pod_leaves_is_excused(
    tmp_path, refused_until_s, changes, expected
):
    run = killing(run_of(NO_ERRORS, failing(10, refused_until_s, every=3)))
    assert outcome(with_endpoints(run, (0, 3, 0, (), WEB), *changes), tmp_path) == expected


def test_the_kill_of_a_pod_that_is_not_behind_the_service_excuses_nothing(tmp_path):
    run = killing(run_of(NO_ERRORS, failing(10, 11.5)))
    assert outcome(with_endpoints(run, (0, 2, 0, (), WEB[1:])), tmp_path) == DOUBTED


@pytest.mark.parametrize(("refused_until_s", "expected"), [(16.5, PASSED), (19, DOUBTED)])
def test_a_rolling_restart_is_excused_for_the_lag_of_kube_proxy(tmp_path, refused_until_s, expected):
    removed = (RemovedPod("web-0", "1", "web", at(15 * S), at(18 * S)),)
    run = run_of(NO_ERRORS, failing(15, refused_until_s, "unanswered", 10_000, every=2))
    with_fault(run, kind="PodFault", action="restart", replacement=Replacement(removed))
    with_endpoints(run, (0, 2), (14.8, 3), (15.1, 2, 1, ("web-0",)))
    assert outcome(run, tmp_path) == expected


@pytest.mark.parametrize(("draining", "expected"), [(0, DOUBTED), (1, PASSED)])
def test_without_the_probe_the_endpoints_still_show_an_outage(tmp_path, draining, expected):
    run = with_endpoints(run_of(FEW_ERRORS), (0, 2), (12, 0, draining), (20, 2))
    assert outcome(run, tmp_path) == expected


def test_the_report_draws_what_was_recorded_and_nothing_else(tmp_path):
    titles = ("New connections over time", "Ready endpoints over time")
    recorded = with_endpoints(run_of(FEW_ERRORS, failing(12, 20)), (0, 2), (12, 0), (20, 2))
    for name, run, is_drawn in (("new", recorded, True), ("stored", run_of(FEW_ERRORS), False)):
        (tmp_path / name).mkdir()
        judge_directory(run.write(tmp_path / name))
        page = (tmp_path / name / "report.html").read_text()
        assert [title in page for title in titles] == [is_drawn] * 2
        assert page.count('<path class="gone"') == 2 * 2 * is_drawn  # Each chart is also drawn for a phone.


@pytest.mark.parametrize(
    ("period", "changes", "result", "facts"),
    [
        ("during: fault", [(0, 3), (12, 2)], "pass", ["web", "at least 2", "during the fault"]),
        ("during: fault", [(0, 3), (12, 1), (15, 3)], "fail", ["1 ready endpoint", "3.0 s", "during"]),
        ("during: fault", [(0, 3), (22, 0)], "pass", ["at least 3"]),
        ("", [(0, 3), (22, 0)], "fail", ["no ready endpoint", "8.0 s", "under load"]),
        ("during: fault", [(0, 1)], "unknown", ["before the fault"]),
        ("during: before", [(0, 1)], "fail", ["1 ready endpoint"]),
        ("during: fault", [(0, 3), (12, None), (17, 3)], "unknown", ["not recorded", "5.0 s"]),
        ("during: fault", [], "unknown", ["403 Forbidden"]),
    ],
)
def test_ready_endpoints_are_bounded_at_all_times(tmp_path, period, changes, result, facts):
    run = run_of(f'{{check: readyEndpoints, atLeast: "2", {period}}}')
    check = recounted(with_endpoints(run, *changes, error="403 Forbidden"), tmp_path).checks[0]
    assert check.result == result
    assert_mentions(check.message, *facts)


@pytest.mark.parametrize(
    ("bound", "since_s", "restarts", "result", "facts"),
    [
        ('atMost: "0"', 0, [], "pass", ["no container", "under load"]),
        ('atMost: "0"', 0, [(25, "db-0")], "fail", ["once", "under load", "app", "db-0", "exit code 137"]),
        ('atMost: "1"', 0, [(25, "db-0")], "pass", ["once"]),
        ('atMost: "1"', 0, [(12, "db-0"), (25, "db-0")], "fail", ["2 times"]),
        ('atMost: "0", during: fault', 0, [(25, "db-0")], "pass", ["no container", "during the fault"]),
        ('atMost: "0"', 0, [(5, "db-0")], "unknown", ["before the fault"]),
        ('atMost: "0"', 0, [(15, "web-0")], "pass", ["no container"]),
        ('atMost: "0"', 0, [(25, "web-0")], "pass", ["no container"]),
        ('atMost: "0"', 0, [(25, "web-0", 1)], "fail", ["app", "web-0", "(exit code 1)"]),
        ('atMost: "0"', 0, [(25, "web-0", 137, "OOMKilled")], "fail", ["app", "web-0", "memory"]),
        ('atMost: "0"', 0, [(25, "db-0", 0, "", True)], "fail", ["exit code 0", "perhaps"]),
        ('atMost: "0"', 0, [(25, "db-0", 1, "Error", True)], "fail", ["app", "db-0", "(exit code 1)"]),
        ('atMost: "0"', 15, [], "unknown", ["not recorded", "first"]),
        ('atMost: "0"', None, [], "unknown", ["not recorded"]),
    ],
)
def test_restarts_count_unless_a_kill_held_the_container(tmp_path, bound, since_s, restarts, result, facts):
    run = killing(run_of(f"{{check: restarts, {bound}}}"))
    if since_s is not None:
        made = (Restart(START + second * S, pod, "app", *how or [137]) for second, pod, *how in restarts)
        run.change(restarts=RestartsRecord(START + since_s * S, tuple(made)))
    check = recounted(run, tmp_path).checks[0]
    assert check.result == result
    assert_mentions(check.message, *facts)
