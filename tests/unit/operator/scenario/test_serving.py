"""A run waits until every member of its store serves again, and does not pass without that."""

import asyncio
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.load import LoadStatus, LoadWindow, MemberOutcomes
from faultlab.contract.run import MemberView
from faultlab.load.recorder import HistoryRecorder
from faultlab.load.stats.members import merge_outcomes
from faultlab.load.workloads.contract import Invocation
from faultlab_operator.common.times import NS_PER_S, format_time, parse_time
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.serving import ServingMonitor

from tests.e2e.recount import rules
from tests.e2e.recount.files import Run
from tests.support.sentences import Mentioning, mentions
from tests.unit.operator.idle_time import skip_idle_time
from tests.unit.operator.judge.short_run import judged, short_run
from tests.unit.operator.scenario.simulated_world import EPOCH, SimulatedWorld, spec
from tests.unit.operator.scenario.surroundings import LEADS, NAMESPACE, JudgeHere, Lab, events_of, run
from tests.unit.operator.scenario.test_nemesis import healed
from tests.unit.operator.scenario.test_unready import at, backing_off, pod, running

READ = Invocation("read", "key", None, "register")
READY = MemberView("", True, LEADS)
UNREADY = MemberView("", True, msgspec.structs.replace(LEADS, ready=False))
DOWN = MemberView("", False, LEADS)
ALL_SERVE = {"a": None, "b": None}
RAISED = "OSError in add (client.py, line 8)"
A_LEADS = {"a": None, "b": f"{RAISED}: try db-0"}


class Store:
    """Feeds a monitor from a real recorder. The fault is healed after 10 seconds."""

    def __init__(self, errors: dict[str, str | None], path: Path | None = None, **views: MemberView) -> None:
        self.now_ns = 0
        self.load_changes: dict[str, Any] = {}
        self.recorder = HistoryRecorder(None, worker=0, start_ns=0, clock=lambda: self.now_ns)
        self.monitor = ServingMonitor(path)
        self.send(errors)
        self.observe([], views)
        self.observe([healed(10)], views)

    def send(self, errors: dict[str, str | None], rounds: int = 100, seconds: int = 10) -> None:
        for _ in range(rounds):
            self.now_ns += seconds * NS_PER_S // rounds
            for member, error in errors.items():
                self.recorder.record_invocation(0, READ, member, None)
                self.recorder.complete(
                    0, READ, "fail" if error else "ok", since_ns=0, member=member, error=error
                )

    def observe(self, faults: list[Any], views: dict[str, MemberView]) -> None:
        window, members = LoadWindow(0, 0, 0, 0, 0, None, None), self.recorder.report_members()
        status = LoadStatus("", "running", 0, 0, 0, 0, 1, window, self.now_ns, "", 0, members=members)
        status = msgspec.structs.replace(status, **self.load_changes)
        self.now = EPOCH + timedelta(seconds=self.now_ns / NS_PER_S)
        self.monitor.observe({"a": READY, "b": READY, **views}, status, faults, self.now)

    def find_problems(self, pods: Any = None, **views: MemberView) -> dict[str, str]:
        self.observe([healed(10)], views)
        return self.monitor.find_problems(pods or {}, self.now)


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        pytest.param(ALL_SERVE, ALL_SERVE, [], id="healthy"),
        pytest.param(ALL_SERVE, A_LEADS, ["b"], id="refusal that is new"),
        pytest.param(A_LEADS, A_LEADS, [], id="follower refuses"),
        pytest.param(A_LEADS, {"a": f"{RAISED}: try db-1", "b": None}, [], id="failover"),
        pytest.param(A_LEADS, {"a": f"{RAISED}: timed out", "b": None}, ["a"], id="old leader hangs"),
        pytest.param(A_LEADS, dict.fromkeys("ab", A_LEADS["b"]), ["a", "b"], id="no leader"),
        pytest.param({"a": None}, {"b": None}, [], id="clients follow the leader"),
    ],
)
def test_ready_members_must_serve_their_operations(before, after, expected) -> None:
    store = Store(before)
    store.send(after)
    assert list(store.find_problems()) == expected


@pytest.mark.parametrize("load_changes", [{"ended": "after 1m"}, {"phase": "stopped"}, {"users": 0}])
def test_an_idle_load_keeps_the_failures_it_saw_and_blames_nobody_for_silence(load_changes) -> None:
    silent, broken = Store(ALL_SERVE), Store(ALL_SERVE)
    broken.send({"a": None, "b": "broken"})
    silent.load_changes = broken.load_changes = load_changes
    assert silent.find_problems() == {}
    assert list(broken.find_problems()) == ["b"]
    assert not broken.monitor.may_recover("b")


def test_a_restarted_operator_knows_the_standbys_and_the_usual_refusals(tmp_path: Path) -> None:
    store = Store(A_LEADS, tmp_path / "baseline.json", c=UNREADY)
    store.monitor = ServingMonitor(tmp_path / "baseline.json")
    store.find_problems(c=UNREADY)
    store.send(A_LEADS)
    assert store.find_problems(c=UNREADY) == {}


def test_a_member_that_served_briefly_has_not_recovered() -> None:
    store = Store(ALL_SERVE)
    store.send(ALL_SERVE, rounds=1)
    store.send({"a": None, "b": "broken"})
    assert store.find_problems() == {"b": "its operations fail with broken"}
    store.send(ALL_SERVE, rounds=1)
    assert store.find_problems() == {}


@pytest.mark.parametrize(("rounds", "seconds", "hangs"), [(100, 10, True), (3, 10, False), (100, 1, False)])
def test_silence_counts_until_the_load_has_left_the_member(rounds, seconds, hangs) -> None:
    store = Store(ALL_SERVE)
    if hangs:
        store.recorder.record_invocation(1, READ, "b", None)
    store.send({"a": None}, rounds, seconds)
    assert store.find_problems() == {"b": Mentioning("no operation", "heal")}


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ({}, {"b": UNREADY}, {"b": "it is not ready"}),
        ({}, {"b": DOWN}, {"b": "it does not answer"}),
        ({"b": UNREADY}, {"b": UNREADY}, {}),
        ({"b": UNREADY}, {"a": UNREADY}, {}),
        ({"b": UNREADY}, {"a": DOWN}, {"a": "it does not answer"}),
        ({"b": UNREADY}, {"b": DOWN}, {"b": "it does not answer"}),
        ({"b": DOWN}, {"b": DOWN}, {}),
        ({"removed": READY}, {}, {}),
    ],
)
def test_members_without_operations_are_judged_by_their_status(before, after, expected) -> None:
    assert Store({}, **before).find_problems(**after) == expected


@pytest.mark.parametrize(
    ("code", "lifetime_s", "restarted_s", "recovered"),
    [
        pytest.param(137, (0, 5), 39, True, id="killed by the fault"),
        pytest.param(137, (0, 5), None, False, id="back-off"),
        pytest.param(1, (0, 5), 39, False, id="just restarted after a crash"),
        pytest.param(1, (0, 5), 30, True, id="stays up"),
        pytest.param(137, (11, 25), 30, False, id="younger than its last instance"),
    ],
)
def test_a_ready_container_must_stay_up(code, lifetime_s, restarted_s, recovered) -> None:
    started, finished = (format_time(at(second)) for second in lifetime_s)
    status = {"lastState": {"terminated": {"exitCode": code, "startedAt": started, "finishedAt": finished}}}
    store = Store(ALL_SERVE)
    store.send(ALL_SERVE, seconds=30)
    problems = store.find_problems({"b": pod(status | (running(restarted_s) if restarted_s else {}))})
    assert list(problems) == ([] if recovered else ["b"])


@pytest.mark.parametrize(
    ("view", "member_pod", "is_restarting"),
    [
        pytest.param(DOWN, pod(backing_off(137)), True, id="killed"),
        pytest.param(UNREADY, pod(backing_off(137) | running(11)), True, id="killed and starting"),
        pytest.param(READY, pod(backing_off(137) | running(11)), False, id="killed and ready"),
        pytest.param(DOWN, pod(backing_off(1)), False, id="crashed"),
        pytest.param(UNREADY, pod(running(0)), False, id="never stopped"),
        pytest.param(UNREADY, pod(running(7), created_s=6), True, id="replaced"),
        pytest.param(DOWN, None, True, id="not yet replaced"),
    ],
)
def test_a_restarting_member_is_told_from_a_broken_one(view, member_pod, is_restarting) -> None:
    store = Store(ALL_SERVE)
    store.find_problems(b=view)
    assert store.monitor.is_restarting("b", member_pod, at(5)) == is_restarting


def test_outcomes_of_workers_are_merged() -> None:
    reports = [{"a": MemberOutcomes(1, 2, 5, 9, "new", True)}, {"a": MemberOutcomes(3, 4, 7, 8, "old")}]
    assert merge_outcomes(reports) == {"a": MemberOutcomes(4, 6, 7, 9, "new", True)}


@pytest.mark.parametrize(("serves_after_s", "settles_s"), [(0, 3), (200, 200), (999, 363)])
def test_settling_lasts_until_all_members_serve(serves_after_s, settles_s) -> None:
    def bend(world: SimulatedWorld) -> None:
        since = world.progress.started_at("Settle") or world.now
        world.observed = replace(
            world.observed, awaits_members=(world.now - since).total_seconds() < serves_after_s
        )

    progress = SimulatedWorld(spec(timeout="1h"), bend=bend).run().progress
    settled = progress.started_at("FinalRead") - progress.started_at("Settle")
    assert settled.total_seconds() == pytest.approx(settles_s, abs=1)


@pytest.mark.parametrize(
    ("expect", "corrupted", "is_required"),
    [
        ({"check": "linearizable"}, (), True),
        ({"check": "linearizable"}, ("demo-1",), False),
        ({"anomaly": "staleRead"}, (), False),
        ({"anomaly": "staleRead", "forbidden": True}, (), True),
    ],
)
def test_the_member_is_named_and_excused_only_if_damage_was_intended(
    expect, corrupted, is_required, tmp_path
) -> None:
    sample = short_run()
    sample.change(not_serving={"demo-1": "error 5"}, corrupted=corrupted)
    sample.change(spec={**sample.record.spec, "expect": [expect]})
    verdict = judged(sample, tmp_path)
    assert ("memberNotServing" in verdict.doubts) == is_required
    assert not any(rules.problems(Run(tmp_path, ()), note) for note in verdict.notes if "demo-1" in note)
    assert any("demo-1 (error 5)" in text for text in (verdict.reasons if is_required else verdict.notes))


@pytest.mark.slow
@pytest.mark.parametrize(
    "faults",
    [{}, {"timeline": [], "nemesis": {"faults": ["partition"], "interval": "1s", "duration": "4s"}}],
    ids=["timeline", "nemesis"],
)
async def test_a_run_stops_at_a_member_that_is_ready_and_serves_nothing(
    faults: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    skip_idle_time(asyncio.get_running_loop(), monkeypatch)
    lab = Lab(tmp_path)
    lab.hub.views = {f"demo-{index}": READY for index in range(3)}
    get_status = lab.hub.get_status

    def add_outcomes(namespace: str, name: str) -> LoadStatus | None:
        status = get_status(namespace, name)
        return status and msgspec.structs.replace(
            status, members={"demo-1": MemberOutcomes(is_addressed=True)}
        )

    async def refresh(_system: Any) -> dict[str, MemberView]:
        return lab.hub.views

    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    monkeypatch.setattr("faultlab_operator.scenario.phases.RECOVERY_TIMEOUT_S", 0.5)
    monkeypatch.setattr(lab.hub, "get_status", add_outcomes)
    monkeypatch.setattr(lab.hub, "refresh", refresh, raising=False)
    store = {"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"replicas": 3}}
    key = await lab.scenario(systems=[store], **faults)
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="FinalRead")
    await reconciler.reconcile(key)
    await reconciler.close()  # The finding must survive a restart of the operator.
    status = await run(lab, key, reconciler)
    await reconciler.close()

    member = "demo-1 (it has completed no operation since the heal)"
    assert len(status["faults"]) == 1
    assert sum(f"{member} did not serve again" in reason for reason in status["reasons"]) == 1
    assert sum(mentions(event.message, "waiting", member, "serve") for event in events_of(lab)) == 1


def put_server_pod(lab: Lab, name: str, *, is_ready: bool) -> None:
    server = pod(running(0) if is_ready else backing_off(137))
    server["status"]["conditions"][0]["status"] = str(is_ready)
    lab.kube.put({**server, "kind": "Pod", "metadata": {"name": name, "namespace": NAMESPACE}})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("is_server", "expect", "is_required"),
    [
        pytest.param(False, {"anomaly": "staleRead"}, False, id="member, anomaly expected"),
        pytest.param(True, {"anomaly": "staleRead"}, False, id="server, anomaly expected"),
        pytest.param(True, {"check": "linearizable"}, True, id="server"),
    ],
)
async def test_a_run_waits_a_limited_time_for_a_killed_member(
    is_server: bool,
    expect: dict[str, str],
    is_required: bool,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    skip_idle_time(asyncio.get_running_loop(), monkeypatch)
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    monkeypatch.setattr("faultlab_operator.scenario.run.READY_TIMEOUT", timedelta(seconds=2))
    monkeypatch.setattr("faultlab_operator.scenario.phases.RECOVERY_TIMEOUT_S", 2 if is_required else 3600)
    lab = Lab(tmp_path)
    lab.hub.views = {f"demo-{index}": READY for index in range(3)}
    if is_server:
        del lab.hub.views["demo-1"]  # A server reports no status.
        put_server_pod(lab, "demo-1", is_ready=True)
    store = {"kind": "RaftCluster", "metadata": {"name": "demo"}, "spec": {"replicas": 3}}
    key = await lab.scenario(systems=[store], expect=[expect])
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="Heal")
    if is_server:
        put_server_pod(lab, "demo-1", is_ready=False)
    else:
        lab.hub.views["demo-1"] = DOWN
    status = await run(lab, key, reconciler)
    await reconciler.close()

    started = {phase["name"]: parse_time(phase["startedAt"]) for phase in status["phases"]}
    assert 2 <= (started["FinalRead"] - started["Settle"]).total_seconds() < 60  # In virtual time.
    assert sum(mentions(event.message, "waiting", "demo-1", "serve") for event in events_of(lab)) == 1
    assert any("did not serve again" in reason for reason in status.get("reasons", ())) == is_required
