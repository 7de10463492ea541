"""The contract for hosted systems in the simulator, exercised by the example systems."""

import pickle
from collections import Counter

import pytest
from msgspec.structs import replace

from faultlab.runtime.hosted.protocol import Call, CallResult
from faultlab.sim.action import Action
from faultlab.sim.case import CASE_FILE, read_case, write_case
from faultlab.sim.hosted.clients import Client
from faultlab.sim.hosted.fakes import Fake
from faultlab.sim.hosted.observer import Observer
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import Simulated, simulate
from faultlab.sim.loop import MS
from faultlab_cli.errors import CliError
from faultlab_cli.simulated.campaigns import configure

from tests.example_system import services
from tests.example_system.member.simulation import SIMULATION, MirrorCase


@pytest.mark.slow
def test_the_example_keeps_its_invariants_under_faults():
    for seed in range(1, 11):
        outcome = SIMULATION.run_seed(seed, None)
        assert (outcome.violation, outcome.marks.get("calm")) == (None, 1), seed


@pytest.mark.parametrize(
    ("rule", "violation"), [("tearWrites@backup-1", "atomicity: backup-1 "), ("trustClock", "order: ")]
)
def test_a_broken_rule_is_found_and_its_case_replays_with_the_fixed_settings(rule, violation, tmp_path):
    simulation = configure(SIMULATION, rule, ["acks=3"])
    run_seed = pickle.loads(pickle.dumps(simulation.run_seed))  # As worker processes get it.
    failed = next(outcome for seed in range(40) if not (outcome := run_seed(seed, rule)).ok)
    assert failed.violation.startswith(violation)

    write_case(tmp_path, simulation.case_of(failed.seed, rule))
    case = read_case(tmp_path / CASE_FILE, MirrorCase)
    assert (case.options.settings, case.run().hash) == ({"acks": 3}, failed.hash)


@pytest.mark.parametrize(
    ("rule", "setting", "message"),
    [
        (None, "acks", "NAME=VALUE"),
        (None, "ack=1", r"setting 'ack'.*acks"),
        (None, "acks=many", "Expected `int`"),
        (None, "acks=4", "more than there are backups"),
        ("tearWrites@nobody", "acks=1", "no member 'nobody'"),
        ("gravity@backup-0", "acks=1", "no rule 'gravity'"),
    ],
)
def test_bad_settings_and_rules_are_refused_before_a_seed_runs(rule, setting, message):
    with pytest.raises(CliError, match=message):
        configure(SIMULATION, rule, [setting])


def test_a_crash_at_a_failpoint_comes_after_the_sync_and_before_the_messages():
    restarts, trace = [], []

    class Restarts(Observer):
        def started(self, _member, kept, life):
            if life > 1:
                restarts.append((kept.timestamp > 0, [event for event in trace if event.kind == "sent"]))

    crash = Action(id=0, at_ns=0, kind="crash", detail="stored", target="primary-0", lasts_ns=500 * MS)
    options = Options(roles={"primary": 1, "backup": 1})
    assert simulate(
        MirrorCase.simulated._replace(observer=Restarts), 1, options, [crash], trace=trace.append
    ).ok
    assert restarts == [(True, [])]


class Database(Fake):
    restarts = 0

    def execute(self, _caller, command):
        return command.upper()

    def restart(self):
        self.restarts += 1


class Sceptic(Client):
    """A client that trusts two equal replies, and builds each request from the last reply."""

    def draw(self, _rng, _number, last):
        return [b"UPPER", (last.result if last else b"\xff") + b"x"]

    def targets(self, _rng, members):
        return members

    def accepts(self, result, results):
        return list(results.values()).count(result) >= 2


class Truth(Observer):
    def replied(self, reply):
        if reply.result != reply.request[1].upper():
            self.violated(reply.member, "truth: a client believed a lie")
        if reply.result.endswith(b"XX"):
            self.reached("chained")


SERVICES = Simulated(
    services.SYSTEM, Truth, {"chained": ""}, {}, client=Sceptic, fakes={"database": Database}
)
OPTIONS = Options(roles={"service": 3, "database": 1})


def test_clients_that_compare_answers_outvote_one_liar_but_not_two():
    options = replace(OPTIONS, member_rules={"service-0": "lie"})
    outcome = simulate(SERVICES, 1, options, [])
    assert outcome.ok
    assert outcome.marks["chained"]
    assert simulate(SERVICES, 1, options, [], "lie@service-2").violation == "truth: a client believed a lie"


def test_every_call_gets_one_result_even_if_the_server_crashes():
    seen = Counter()

    class Calls(Observer):
        def on_send(self, _member, ready):
            seen["calls"] += sum(isinstance(message, Call) for message in ready.messages)

        def on_receive(self, _member, message):
            if isinstance(message, CallResult):
                seen["timeouts" if isinstance(message.error, TimeoutError) else "results"] += 1

        def calm(self, states):
            seen["restarts"] = states["database-0"].fake.restarts

    simulated = SERVICES._replace(observer=Calls, system=services.SYSTEM._replace(patience_s=0.1))
    crash = Action(id=0, at_ns=50 * MS, kind="crash", target="database-0", lasts_ns=200 * MS)
    assert simulate(simulated, 1, OPTIONS, [crash]).ok
    assert 0 < seen["timeouts"] == seen["calls"] - seen["results"]
    assert seen["restarts"] == 1
