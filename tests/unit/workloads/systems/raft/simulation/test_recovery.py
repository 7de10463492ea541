"""The end of a run: the core is well, the others are not, and progress is demanded where Raft promises it."""

from collections import Counter

import msgspec
import pytest

from faultlab.sim.trace import Trace, TraceEvent
from faultlab.systems.raft.core.succession import Succession
from faultlab.systems.raft.simulation.lasting_faults import KINDS, LastingFaultKind, LastingFaults
from faultlab.systems.raft.simulation.options import Options
from faultlab.systems.raft.simulation.recovery import Recovery
from faultlab.systems.raft.simulation.run import RaftRun, SimulationOutcome, draw_options_and_plan

from tests.support.sentences import assert_mentions

pytestmark = pytest.mark.slow


def test_the_core_stays_healthy_while_others_have_faults_of_all_kinds() -> None:
    kinds: Counter[str] = Counter()
    for seed in range(1, 21):
        drawn, plan = draw_options_and_plan(seed)
        clients = msgspec.structs.replace(drawn.clients, operations=20)
        options = msgspec.structs.replace(drawn, clients=clients, chaos_ns=drawn.chaos_ns // 2)
        events: list[TraceEvent] = []
        run = RaftRun(seed, options, plan, None, events.append)
        assert run.run().ok
        core, sim = run.recovery.core, run.sim
        troubled = {event.member: event.text for event in events if event.kind == "trouble"}
        assert {*core, *troubled} == set(sim.machines)
        assert not troubled.keys() & set(core)
        kinds.update(troubled.values())
        for name in core:
            machine = sim.machines[name]
            assert not machine.down_reasons
            assert not machine.paused
            assert not machine.files.full
            assert (machine.slowed, machine.clock.rate) == (1.0, 1.0)
            for other in core:
                if other != name:
                    link = sim.network.get_channel(name, other)
                    assert (link.cuts, link.loss, link.slowed, link.clogged_until) == (0, 0.0, 1.0, 0)

    assert set(kinds) == set(KINDS)


def _end(
    monkeypatch: pytest.MonkeyPatch,
    kind: LastingFaultKind,
    *,
    of_leader: bool,
    trace: Trace | None = None,
    **options: bool,
) -> SimulationOutcome:
    """Runs calmly, and leaves one of three members with a lasting fault of `kind`, tolerable or not."""

    def choose(recovery: Recovery) -> tuple[str, ...]:
        leader = recovery._sim.find_leader()
        assert leader is not None
        others = [name for name in ("m0", "m1", "m2") if name != leader.machine.name]
        outside = leader.machine.name if of_leader else others[0]
        return tuple(name for name in recovery._sim.machines if name != outside)

    monkeypatch.setattr(Recovery, "_choose_core", choose)
    monkeypatch.setattr(LastingFaults, "is_tolerable", lambda _faults, fault_kind, _name: fault_kind == kind)
    return RaftRun(1, Options(members=3, **options), (), None, trace).run()


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("of_leader", [False, True])
def test_a_core_makes_progress_beside_any_lasting_fault_with_both_guards(
    kind: LastingFaultKind, of_leader: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    outcome = _end(monkeypatch, kind, of_leader=of_leader)

    assert outcome.ok, outcome.violation


def test_a_leader_that_keeps_serving_without_its_disk_has_not_recovered(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(Succession, "choose_successor", lambda *_: None)
    outcome = _end(monkeypatch, "hung disk", of_leader=True)

    assert_mentions(outcome.violation, "liveness")


def test_a_cluster_that_serves_between_endless_handovers_has_not_recovered(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def choose_anybody(_succession: Succession, peers: dict[str, object], now: int) -> str | None:
        return min(peers) if now >= 2 * Options().election_ticks else None

    monkeypatch.setattr(Succession, "choose_successor", choose_anybody)
    monkeypatch.setattr(Recovery, "_choose_core", lambda recovery: tuple(recovery._sim.machines))
    outcome = RaftRun(1, Options(members=3), (), None, None).run()

    assert_mentions(outcome.violation, "liveness")


def test_a_leader_that_hears_nobody_holds_up_the_core_without_check_quorum(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    outcome = _end(monkeypatch, "deaf", of_leader=True, check_quorum=False)

    assert outcome.violation is not None
    assert outcome.violation.startswith("liveness: ")


@pytest.mark.parametrize(
    ("pre_vote", "check_quorum"), [(True, True), (True, False), (False, True), (False, False)]
)
def test_a_member_that_hears_nobody_deposes_no_leader_while_one_of_the_guards_is_on(
    pre_vote: bool, check_quorum: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    events: list[TraceEvent] = []
    monkeypatch.setattr(Recovery, "_poll", lambda _recovery: None)  # to the end of its time
    guards = {"pre_vote": pre_vote, "check_quorum": check_quorum}
    _end(monkeypatch, "deaf", of_leader=False, trace=events.append, **guards)

    recovery = next(event.at_ns for event in events if event.kind == "phase" and event.text == "recovery")
    elected = [e for e in events if e.kind == "role" and e.text == "leader" and e.at_ns > recovery]
    assert bool(elected) is not (pre_vote or check_quorum)


def test_what_only_the_guards_can_bear_is_left_out_where_they_are_off() -> None:
    def bearable(**options: bool) -> set[LastingFaultKind]:
        run = RaftRun(1, Options(members=3, **options), (), None, None)
        run.run()
        leader = run.sim.find_leader()
        assert leader is not None
        follower = next(name for name in ("m0", "m1", "m2") if name != leader.machine.name)
        faults = LastingFaults(run.sim, run.sim.streams.stream("core"))
        assert not options or not faults.is_tolerable("deaf", leader.machine.name)
        return {kind for kind in KINDS if faults.is_tolerable(kind, follower)}

    assert bearable() == set(KINDS)
    assert bearable(check_quorum=False) == set(KINDS) - {"partly cut", "one link"}
    assert bearable(check_quorum=False, pre_vote=False) == set(KINDS) - {"partly cut", "one link", "deaf"}
