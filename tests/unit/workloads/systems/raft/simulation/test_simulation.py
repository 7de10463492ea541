"""Runs as a whole: the same again everywhere, faults as data, and verdicts that can be trusted."""

import os
import subprocess
import sys

import msgspec
import pytest

from faultlab.checker import CheckResult
from faultlab.sim.loop import Loop
from faultlab.sim.marks import Marks
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import TraceRecorder
from faultlab.systems.raft.simulation import (
    MARKS,
    Action,
    Options,
    TraceEvent,
    draw_options_and_plan,
    run_seed,
    simulate,
)
from faultlab.systems.raft.simulation.plan import MIN_CUT_TIMEOUTS, draw_plan

from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.raft.simulation.lease_drift import lease_options, lease_plan

pytestmark = pytest.mark.slow

SEEDS = (11, 12)


def _hashes_elsewhere(hash_seed: str) -> list[str]:
    program = (
        f"from faultlab.systems.raft.simulation import simulate\nfor s in {SEEDS}: print(simulate(s).hash)"
    )
    environment = {**os.environ, "PYTHONHASHSEED": hash_seed}
    done = subprocess.run(
        [sys.executable, "-c", program],
        env=environment,
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    return done.stdout.split()


def test_a_seed_does_the_same_in_every_process_whatever_its_hash_seed_is() -> None:
    here = [simulate(seed).hash for seed in SEEDS]

    assert len(set(here)) == len(SEEDS)
    assert _hashes_elsewhere("1") == here
    assert _hashes_elsewhere("31337") == here


def test_a_run_does_not_depend_on_who_watches_or_what_ran_before() -> None:
    events: list[TraceEvent] = []
    watched = simulate(14, trace=events.append)

    assert simulate(14).hash == watched.hash
    assert [event.at_ns for event in events] == sorted(event.at_ns for event in events)
    kinds = {event.kind for event in events}
    assert {"sent", "received", "role", "commit", "invoke", "complete", "started", "phase"} <= kinds


def test_options_and_plan_given_are_those_that_the_seed_would_have_drawn() -> None:
    options, plan = draw_options_and_plan(15)

    assert simulate(15, options, plan=plan).hash == simulate(15).hash


def test_a_plan_is_data_that_may_be_thinned_out_and_sent_as_json() -> None:
    options, plan = draw_options_and_plan(16)
    fewer = plan[::2]
    sent = msgspec.json.decode(msgspec.json.encode(fewer), type=list[Action])
    options_sent = msgspec.json.decode(msgspec.json.encode(options), type=Options)

    assert [action.id for action in sent] == [action.id for action in fewer]
    assert simulate(16, options_sent, plan=sent).hash == simulate(16, options, plan=fewer).hash


def test_plans_are_in_the_order_of_time_and_do_nothing_before_a_first_election_could_end() -> None:
    for seed in range(100):
        options, plan = draw_options_and_plan(seed)
        assert list(plan) == sorted(plan, key=lambda action: action.at_ns)
        assert [action.id for action in plan] == list(range(len(plan)))
        assert all(action.at_ns > options.election_ns for action in plan)
        assert plan == draw_plan(RandomStreams(seed).stream("plan"), options)


def test_a_partition_lasts_long_enough_for_a_follower_to_give_its_leader_up() -> None:
    cuts = 0
    for seed in range(400):
        options, plan = draw_options_and_plan(seed)
        lengths = [action.lasts_ns / options.election_ns for action in plan if action.kind == "cut"]
        assert all(length > 0.95 * MIN_CUT_TIMEOUTS for length in lengths)
        cuts += len(lengths)
    assert cuts > 400


def test_a_history_that_could_not_be_judged_is_a_failure(monkeypatch: pytest.MonkeyPatch) -> None:
    def undecided(*_: object, **__: object) -> CheckResult:
        return CheckResult("unknown", "kv", 200, 3, 60_000, "out of time after 60 s, at key r1")

    monkeypatch.setattr("faultlab.systems.raft.simulation.run.check", undecided)
    outcome = simulate(11)

    assert not outcome.ok
    assert_mentions(outcome.violation, "linearizability undecided", "60 s", "key r1")


@pytest.mark.parametrize("seed", range(20, 25))
def test_no_invariant_is_broken(seed: int) -> None:
    outcome = run_seed(seed)

    assert outcome.ok, outcome.violation
    assert outcome.operations > 20


def test_clients_reads_are_never_stale_while_clocks_drift_within_what_a_lease_assumes() -> None:
    for seed in range(1, 5):
        outcome = simulate(seed, lease_options(), plan=lease_plan(0.047))
        assert outcome.ok, (seed, outcome.violation)
        assert "lease read served" in outcome.marks


def test_clocks_that_drift_beyond_what_a_lease_assumes_make_reads_stale() -> None:
    """The first of the seeds that shows it is enough: that there is one is the property."""
    violations = (simulate(seed, lease_options(), plan=lease_plan(0.3)).violation for seed in range(1, 60))

    assert any(violation is not None and violation.startswith("linearizability") for violation in violations)


def test_a_mark_that_is_not_registered_is_a_mistake_of_the_simulator() -> None:
    marks = Marks(TraceRecorder(Loop(), None), MARKS)
    with pytest.raises(KeyError, match="register it"):
        marks.reach("no such thing")
    marks.reach("busy")

    assert marks.counts() == {"busy": 1}
    assert len(MARKS) >= 25


def test_damage_right_after_a_restart_spares_the_group_that_recovery_wrote_again() -> None:
    _, plan = draw_options_and_plan(54942184)
    restart_and_damage = [action for action in plan if action.id in (0, 1, 3)]
    assert [action.kind for action in restart_and_damage] == ["crash", "crash", "damage"]

    assert simulate(54942184, plan=restart_and_damage).violation is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", [593658584, 593659468])
def test_a_complete_snapshot_is_installed_before_the_next_one_begins(seed: int) -> None:
    """In these runs, one Ready has the last chunk of a snapshot and the first chunk of a later one."""
    assert simulate(seed).violation is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", [810000848, 830012246])
def test_a_leader_whose_queue_outlasts_impatient_clients_makes_progress(seed: int) -> None:
    """In these runs, the leader commits about 30 entries a second, and clients give up after about 0.1 s."""
    assert simulate(seed).violation is None


@pytest.mark.slow
def test_a_majority_elects_a_leader_after_a_promotion_was_overwritten() -> None:
    """In this run, the only voter with a recent log is the former leader."""
    assert simulate(830004596).violation is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", [830007760, 830007923, 850000753])
def test_a_voter_with_a_long_timeout_gets_its_turn_beside_a_deaf_candidate(seed: int) -> None:
    """These runs have no pre-vote. The voter's timeout is long by chance, or because of its low priority."""
    assert simulate(seed).violation is None


@pytest.mark.slow
def test_no_disk_is_wiped_that_a_stopped_members_configuration_needs() -> None:
    assert simulate(830015557).violation is None


@pytest.mark.slow
def test_clients_do_not_spend_the_recovery_on_transactions_that_the_version_gate_refuses() -> None:
    assert simulate(870001442).violation is None


@pytest.mark.slow
def test_a_member_that_slept_through_a_commit_may_follow_an_earlier_leader_at_first() -> None:
    assert simulate(900012633).violation is None
