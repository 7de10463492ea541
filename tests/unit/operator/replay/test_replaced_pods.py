"""A run whose fault deletes, evicts or rolls pods is judged, and its Pass is earned."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.replacement import (
    RefusedEviction,
    RemovedPod,
    Replacement,
    SuccessorPod,
    UnreadyWorkload,
)
from faultlab.contract.run import CutEdge, FaultRecord, VerdictDocument
from faultlab_operator.replay.playback import RecordedRun, iter_marks
from faultlab_operator.runs.record import CpuReading, MachineCpu

from tests.e2e.recount import discrepancies
from tests.support.sentences import Mentioning, assert_mentions, find_mention, mentions
from tests.unit.operator.judge.sample import MEMBERS, MS, SPEC, START, S, Sample, at, sample
from tests.unit.operator.judge.service_run import BEGINS, HEALED, OK, REFUSED, Service, between, service_run
from tests.unit.operator.judge.short_run import judged, recounted, short_run

NO_ERRORS = "{check: errorRate, during: fault, atMost: '0'}, {check: recovered, atMost: 5s}"
OLD = RemovedPod("web-old", "1", "web", at(BEGINS + S), at(BEGINS + 6 * S))
NEW = SuccessorPod("web-new", "2", "web", at(BEGINS), at(BEGINS + S))
REPLACED = Replacement((OLD,), (NEW,))
REFUSAL = RefusedEviction("web-old", "web-budget", at(BEGINS))


def stuck(reason: str) -> Replacement:
    successor = msgspec.structs.replace(NEW, ready_at=None)
    return Replacement(successors=(successor,), unready=(UnreadyWorkload("web", "web-new", reason),))


def replacing(made: Sample, action: str, replacement: Replacement, **spec: str) -> Sample:
    fault = msgspec.structs.replace(
        made.record.faults[0],
        kind="PodFault",
        action=action,
        onsets={pod.name: pod.removed_at for pod in replacement.removed},
        cut_off=(),
        cut_edges=(),
        heal_verified_at=None if replacement.unready else at(HEALED),
        spec={"action": action, "duration": "10s", **spec},
        replacement=replacement,
    )
    made.change(faults=(fault,), client_sides={})
    return made


def shop(
    replacement: Replacement = REPLACED,
    action: str = "restart",
    service: Service = lambda *_: OK,
    **load: Any,
) -> Sample:
    return replacing(service_run(service, load.pop("expect", NO_ERRORS), **load), action, replacement)


def results(verdict: VerdictDocument) -> tuple[str, ...]:
    return verdict.verdict, *(check.result for check in verdict.checks)


def test_a_rollout_without_errors_passes_and_shows_its_pods(tmp_path: Path) -> None:
    verdict = recounted(shop(), tmp_path)
    assert verdict.verdict == "Pass", verdict.reasons
    assert verdict.story[1:4] == (
        Mentioning("10.0 s", "rollout", "web", "10.0 s"),
        Mentioning("11.0 s", "web-new", "Ready", "successor"),
        Mentioning("16.0 s", "web-old", "gone"),
    )
    assert verdict.tables[0].rows == (
        ("web-old", "web", "began to terminate", "11.0 s", "gone at 16.0 s"),
        ("web-new", "web", "was created", "10.0 s", "Ready at 11.0 s"),
    )


def test_requests_that_a_deletion_drops_fail_and_are_blamed_on_it(tmp_path: Path) -> None:
    made = service_run(between(16 * S, 16 * S + 300 * MS, REFUSED), NO_ERRORS)
    verdict = recounted(replacing(made, "delete", REPLACED, gracePeriod="5s"), tmp_path)
    assert results(verdict) == ("Fail", "fail", "pass")
    assert verdict.lesson is not None
    assert verdict.lesson.blamed == ("shop-fault-1",)
    assert_mentions(verdict.lesson.cause, "10.0 s", "web-old", "deleted", "grace period", "5s")


def test_a_budgets_refusal_of_every_eviction_is_no_pass(tmp_path: Path) -> None:
    verdict = recounted(shop(Replacement(refused=(REFUSAL,)), "evict"), tmp_path)
    assert verdict.verdict == "Inconclusive"
    find_mention(verdict.reasons, "PodDisruptionBudget", "evict no pod")
    find_mention(verdict.story, "web-old", "web-budget", "refused")


def test_an_eviction_that_a_budget_only_delayed_is_reported_as_delayed(tmp_path: Path) -> None:
    verdict = recounted(shop(msgspec.structs.replace(REPLACED, refused=(REFUSAL,)), "evict"), tmp_path)
    assert verdict.verdict == "Pass", verdict.reasons
    find_mention(verdict.story, "web-budget", "delayed")


@pytest.mark.parametrize("expect", [NO_ERRORS, "{check: errorRate, during: fault, atMost: '0'}"])
def test_a_successor_that_is_never_ready_fails_although_the_old_pod_serves(
    expect: str, tmp_path: Path
) -> None:
    verdict = recounted(shop(stuck("CrashLoopBackOff"), expect=expect), tmp_path)
    assert results(verdict) == ("Fail", "pass", "fail")
    assert verdict.reasons == (
        Mentioning("recovered:", "web-new", "not", "Ready", "CrashLoopBackOff", "shop-fault-1", "10s"),
    )
    assert verdict.service is not None
    assert verdict.service.recovered is False
    assert not any("back to normal" in sentence for sentence in verdict.story)


def test_a_store_without_its_successor_fails_although_the_final_read_could_not_end(tmp_path: Path) -> None:
    made = replacing(sample(rate=20), "delete", msgspec.structs.replace(stuck("Error"), removed=(OLD,)))
    made.change(
        spec={**SPEC, "expect": [{"check": "acknowledgedWritesKept"}]},
        reasons=("the final read took longer than 45 s",),
        history_complete=False,
    )
    verdict = judged(made, tmp_path)
    assert verdict.verdict == "Fail"
    assert_mentions(verdict.reasons[0], "recovered:", "web-new", "not", "Ready", "Error")


def test_a_removed_pod_is_not_the_leader_at_the_end(tmp_path: Path) -> None:
    removed = Replacement((msgspec.structs.replace(OLD, name="demo-0", removed_at=at(S), gone_at=at(2 * S)),))
    verdict = recounted(short_run(action="delete", replacement=removed), tmp_path)
    find_mention(verdict.story, "2.0 s", "demo-0", "gone")
    assert not any(mentions(sentence, "demo-0", "leader", "end") for sentence in verdict.story)


def test_a_leader_whose_successor_has_another_name_is_still_the_leader_before(tmp_path: Path) -> None:
    removed = Replacement((msgspec.structs.replace(OLD, name="demo-0", removed_at=at(S), gone_at=at(2 * S)),))
    made = short_run(action="delete", replacement=removed)
    made.say("LeaderElected", 2 * S, subject="demo-1", term=2)
    made.change(
        members={"demo": MEMBERS[1:]},
        passing={"demo": ("demo-0",)},
        workloads=dict.fromkeys(MEMBERS, "demo"),
        spec={**SPEC, "expect": [{"check": "leaderChanged"}]},
    )
    verdict = judged(made, tmp_path)
    assert (verdict.leader_before, verdict.leader_after) == ("demo-0", "demo-1")
    assert verdict.checks[0].result == "pass"


def test_a_later_successor_is_no_bridge_over_an_earlier_partition(tmp_path: Path) -> None:
    made = shop()
    edges = (CutEdge("web-old", "db-0"), CutEdge("db-0", "web-old"))
    cut = FaultRecord("cut", "NetworkPartition", at(7 * S), at(7 * S), at(8 * S), at(8 * S), ("db-0",), edges)
    made.change(
        faults=(cut, *made.record.faults),
        members={"shop": ("db-0", "web-new")},
        passing={"shop": ("web-old",)},
    )
    find_mention(judged(made, tmp_path).story, "7.0 s", "db-0", "cut off", "web-old", "1.0 s")


def test_a_replay_marks_the_steps_of_the_pods(tmp_path: Path) -> None:
    judged(shop(), tmp_path)
    messages = [mark.message for mark in iter_marks(RecordedRun(tmp_path))]
    assert {"web-old begins to terminate", "web-old is gone", "web-new is Ready"} <= set(messages)


@pytest.mark.parametrize(("rate", "enough"), [(70, True), (30, False)])
def test_a_quick_replacement_needs_no_faster_load_than_a_longer_fault(
    rate: int, enough: bool, tmp_path: Path
) -> None:
    made = replacing(sample(rate=rate), "delete", REPLACED)
    made.change(faults=(msgspec.structs.replace(made.record.faults[0], healed_at=at(BEGINS + 4 * S)),))
    assert any("at least 500 are needed" in reason for reason in judged(made, tmp_path).reasons) != enough


def test_a_successor_whose_time_the_run_cut_short_proves_nothing(tmp_path: Path) -> None:
    made = shop(msgspec.structs.replace(stuck(""), unready=()))
    made.change(faults=(msgspec.structs.replace(made.record.faults[0], heal_verified_at=None),))
    verdict = judged(made, tmp_path)
    assert (verdict.verdict, verdict.reasons[0]) == (
        "Inconclusive",
        Mentioning("heal", "shop-fault-1", "not verified"),
    )


@pytest.mark.parametrize(("reason", "expected"), [("", "Inconclusive"), ("CrashLoopBackOff", "Fail")])
def test_a_busy_machine_excuses_a_slow_successor_but_no_crash(
    reason: str, expected: str, tmp_path: Path
) -> None:
    made = shop(stuck(reason))
    readings = tuple(CpuReading(START + second * S, 0.9 * second, 0.0, 1.9 * second) for second in range(31))
    made.change(cpu=(MachineCpu(("node",), 2, readings),))
    assert judged(made, tmp_path).verdict == expected


@pytest.mark.parametrize(("quiet_s", "what"), [(11, "began to terminate"), (16, "was gone")])
def test_a_load_that_paused_at_the_shutdown_earns_no_pass(quiet_s: int, what: str, tmp_path: Path) -> None:
    made = shop()
    left_out = {event.process for event in made.history if abs(event.time - quiet_s * S) < 1100 * MS}
    made.history = [event for event in made.history if event.process not in left_out]
    verdict = judged(made, tmp_path)
    assert results(verdict) == ("Inconclusive", "unknown", "pass")
    assert_mentions(verdict.reasons[0], "0 requests", "1.0 s", f"web-old {what}")


@pytest.mark.parametrize(("replicas", "expected"), [(10, "Pass"), (11, "Inconclusive")])
def test_fewer_users_than_pods_can_miss_the_one_that_goes(
    replicas: int, expected: str, tmp_path: Path
) -> None:
    made, pods = shop(action="delete"), tuple(f"web-{number}" for number in range(replicas))
    made.change(members={"shop": pods}, workloads=dict.fromkeys(pods, "web"))
    assert judged(made, tmp_path).verdict == expected


def test_the_recount_objects_to_other_pods_and_times(tmp_path: Path) -> None:
    old, new = (
        tuple(msgspec.structs.replace(pod, name=f"{pod.name}{number}") for number in range(20))
        for pod in (OLD, NEW)
    )
    verdict = msgspec.to_builtins(recounted(shop(Replacement(old, new)), tmp_path))
    find_mention(verdict["story"], "16.0 s", "20 pods", "web", "gone")
    for lie in (
        "By 16.0 s, 19 pods of web were gone.",
        "By 12.0 s, 20 pods of web were Ready as successors.",
    ):
        assert discrepancies(tmp_path, verdict | {"story": [lie]})


@pytest.mark.parametrize(
    ("hit", "expected"),
    [(("web-old",), "Inconclusive"), (("web-old", "web-other"), "Pass"), (("cache-0",), "Pass")],
)
def test_behind_session_affinity_a_fault_on_some_pods_may_have_missed_the_load(
    tmp_path: Path, hit: tuple[str, ...], expected: str
) -> None:
    made = shop(action="delete")
    made.change(
        faults=(msgspec.structs.replace(made.record.faults[0], pods=hit),),
        sticky=("web-new", "web-other"),
        workloads={"web-old": "web", "web-new": "web", "web-other": "web", "cache-0": "cache"},
    )
    verdict = recounted(made, tmp_path)
    assert verdict.verdict == expected
    assert any("sessionAffinity" in reason for reason in verdict.reasons) == (expected != "Pass")
