"""A system's own checks and load profile, the warm-up's need for a write, and replicas in replays."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.web_ui import REPLICA_STATE, LogEnds, Tick
from faultlab.history import Event
from faultlab_operator.judge import expectations
from faultlab_operator.judge.checks.general import CHECKS, HISTORY_RULE
from faultlab_operator.judge.invariants import collect_system_checks
from faultlab_operator.replay.members import MemberTracker
from faultlab_operator.replay.proofs import extract_proofs
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.scenario.environment import CreateFault
from faultlab_operator.scenario.load_calibration import choose_reduced_rate
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Check, CheckOutcome, OfHistory, Violation
from faultlab_operator.systems.contract import Checks, LoadProfile, SystemRun

from tests.support.sentences import Mentioning
from tests.unit.operator.judge.sample import SPEC, S, Sample, sample
from tests.unit.operator.judge.test_load_during_a_run import machine_that_does, scenario
from tests.unit.operator.judge.test_verdict import judged
from tests.unit.operator.scenario.simulated_world import SimulatedWorld


def sparse_run(*expect: dict[str, str]) -> Sample:
    made = sample(rate=20)
    made.change(spec={**SPEC, "warmUp": {}, "expect": list(expect)})
    return made


def give_raft(monkeypatch: pytest.MonkeyPatch, **fields: Any) -> None:
    raft = SYSTEMS["RaftCluster"]
    monkeypatch.setitem(SYSTEMS, "RaftCluster", raft._replace(clients=raft.clients._replace(**fields)))


def give_raft_a_check(monkeypatch: pytest.MonkeyPatch, name: str, run: Any) -> None:
    check = Check(name=name, question="Does it hold?", held="it held", violated="it broke", by=OfHistory(run))
    monkeypatch.setitem(SYSTEMS, "RaftCluster", SYSTEMS["RaftCluster"]._replace(checks=Checks([check])))


def test_a_system_decides_how_many_operations_are_enough(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "at least 500 are needed" in judged(sparse_run(), tmp_path).reasons[0]
    give_raft(monkeypatch, load_profile=lambda spec: LoadProfile(10 * spec["replicas"]))
    assert judged(sparse_run(), tmp_path).verdict == "Pass"


def test_a_system_decides_which_latency_is_normal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    made = sparse_run()
    made.record.spec["load"] = {**SPEC["load"], "arrival": {"mode": "constantRate"}}
    give_raft(monkeypatch, load_profile=lambda _: LoadProfile(10, late_ms=1))
    assert "too slow" in judged(made, tmp_path).reasons[0]
    late = machine_that_does(590, 600)
    assert choose_reduced_rate(scenario(), late) is not None
    assert choose_reduced_rate(scenario(), late, late_ms=5000) is None


def test_a_systems_own_check_convicts_with_operations(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def all_answered(run: SystemRun) -> Any:
        unanswered = [op for op in run.operations if op.outcome == "info"][:2]
        return CheckOutcome(len(run.operations), Violation("no answer", unanswered))

    give_raft_a_check(monkeypatch, "answered", all_answered)
    monkeypatch.setitem(
        CHECKS, "answered", collect_system_checks(OfHistory)["answered"].with_decider(HISTORY_RULE)
    )
    verdict = judged(sparse_run({"check": "answered"}), tmp_path)
    assert (verdict.verdict, verdict.reasons[0]) == ("Fail", "answered: no answer")
    assert len(next(extract_proofs(verdict.checks, 0)).operations) == 2
    assert expectations.find_expectation_errors([ExpectEntry(check="answered")], ["RaftCluster"]) == []
    assert (
        "no system"
        in expectations.find_expectation_errors([ExpectEntry(check="answered")], ["PaxosGroup"])[0]
    )


def test_a_systems_own_check_does_not_pass_on_a_malformed_history(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    give_raft_a_check(monkeypatch, "any", lambda run: CheckOutcome(len(run.operations)))
    monkeypatch.setitem(CHECKS, "any", collect_system_checks(OfHistory)["any"].with_decider(HISTORY_RULE))
    made = sparse_run({"check": "any"})
    made.history.append(Event(9001, "ok", "write", "solo", 1, 8 * S))
    found = judged(made, tmp_path).checks[0]
    assert (found.name, found.result) == ("any", "unknown")
    assert "not well formed" in found.message


def test_no_fault_is_injected_unless_a_write_has_succeeded() -> None:
    def writes_fail(world: SimulatedWorld) -> None:
        if (load := world.observed.load).status is not None:
            status = msgspec.structs.replace(load.status, write_problem="ERR unknown command")
            world.observed = replace(world.observed, load=replace(load, status=status))

    world = SimulatedWorld(bend=writes_fail).run()
    assert world.progress.reasons == (Mentioning("no write", "warm-up", "ERR unknown command"),)
    assert not world.actions(CreateFault)


def test_a_system_that_defers_its_writes_gets_its_fault() -> None:
    def writes_wait(world: SimulatedWorld) -> None:
        if (load := world.observed.load).status is not None:
            status = msgspec.structs.replace(load.status, write_problem="NOTYET")
            world.observed = replace(world.observed, load=replace(load, status=status, defers_writes=True))

    assert SimulatedWorld(bend=writes_wait).run().actions(CreateFault)


def test_a_replay_has_the_state_of_replicas() -> None:
    made = sparse_run()
    facts = {"keys": 7, "hints": 2, "x": 1, "picture": {"locked": ["mug"]}}
    made.say(REPLICA_STATE, S, subject="demo-1", weight="checkpoint", facts=facts)
    *_, tick = MemberTracker(made.record, lambda name: f"Store/lab/{name}").iter_changes(made.events[-1:])
    assert isinstance(tick, Tick)
    assert tick.logs == {"Store/lab/demo": {"demo-1": LogEnds(keys=7, hints=2, picture={"locked": ["mug"]})}}
