"""The phases of a scenario under virtual time."""

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta

import msgspec
import pytest

from faultlab.contract.load import LoadChange, LoadOffer, LoadPace, LoadWindow
from faultlab.contract.replacement import Replacement
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.faults.partition.resource import NetworkPartition
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.scenario.environment import (
    BeginPlan,
    ChangeSystem,
    Cleanup,
    FinishLoad,
    HealFault,
    Observation,
    ObservedSystem,
    OfferAtMost,
    Progress,
)
from faultlab_operator.scenario.observation import observe_fault
from faultlab_operator.scenario.phases import WARM_UP_TIMEOUT_S

from tests.support.sentences import Fact, Mentioning, assert_mentions, find_mention, mentions
from tests.unit.operator.scenario.simulated_world import DEMO, EPOCH, WAYS, SimulatedWorld, load_status, spec


def test_a_run_goes_through_all_phases_in_order_and_cleans_up() -> None:
    world = SimulatedWorld().run()
    assert world.phases() == WAYS
    assert world.progress.reasons == ()
    assert len(world.actions(Cleanup)) == 1
    assert [record.ended_at is not None for record in world.progress.phases] == [True] * len(WAYS)


def test_the_fault_comes_at_its_time_and_the_load_goes_on_until_it_settled() -> None:
    world = SimulatedWorld().run()
    started = {name: world.progress.started_at(name) for name in WAYS}  # type: ignore[arg-type]
    fault = world.fault_at["run-fault-1"]
    assert 2.0 <= (fault - started["Fault"]).total_seconds() < 2.3
    assert (started["FinalRead"] - started["Settle"]).total_seconds() >= 3.0
    assert (started["Fault"] - started["WarmUp"]).total_seconds() >= 5.0
    assert {phase for phase, action in world.done if isinstance(action, FinishLoad)} == {"FinalRead"}


@pytest.mark.parametrize(("proven_s", "apart_s"), [(0.2, 4.0), (3.0, 6.5), (99.0, 10.0)])
def test_a_fault_that_takes_effect_late_delays_those_after_it(proven_s: float, apart_s: float) -> None:
    """The faults are to be 4 s apart. A fault that is never proven is over after 10 s."""

    def proves(world: SimulatedWorld) -> None:
        for name, fault in world.observed.faults.items():
            proven_at = world.fault_at[name] + timedelta(seconds=proven_s)
            if world.now >= proven_at and fault.record.observed_at is None:
                record = msgspec.structs.replace(fault.record, observed_at=format_time(proven_at))
                faults = {**world.observed.faults, name: replace(fault, record=record)}
                world.observed = replace(world.observed, faults=faults)

    partition = {"kind": "NetworkPartition", "spec": {"topology": {"type": "minority"}, "duration": "10s"}}
    timeline = [{"at": "2s", "fault": partition}, {"at": "6s", "fault": partition}]
    world = SimulatedWorld(spec(timeline=timeline), bend=proves).run()
    apart = world.fault_at["run-fault-2"] - world.fault_at["run-fault-1"]
    assert apart_s - 0.01 <= apart.total_seconds() < apart_s + 0.3


@pytest.mark.parametrize(
    ("kind", "fields"),
    [
        ("NetworkPartition", {"topology": {"type": "minority"}}),
        ("ProcessFault", {"mode": "all", "action": "kill"}),
        ("ClockFault", {"mode": "all", "jump": "1s"}),
    ],
)
@pytest.mark.parametrize("repeats", [False, True])
def test_a_fault_waits_for_a_predecessor_that_ends_late(kind: str, fields: dict, repeats: bool) -> None:
    """In this world every fault lasts 10 s, whatever its duration."""

    def proves(world: SimulatedWorld) -> None:
        for name, fault in world.observed.faults.items():
            record = msgspec.structs.replace(fault.record, observed_at=format_time(world.fault_at[name]))
            world.observed.faults[name] = replace(fault, record=record)

    fault = {"kind": kind, "spec": {**fields, "duration": "7s"}}
    first = (
        {"kind": kind, "spec": {**fault["spec"], "repeat": {"times": 2, "gap": "1s"}}} if repeats else fault
    )
    timeline = [{"at": "1s", "fault": first}, {"at": "16s" if repeats else "8s", "fault": fault}]
    world = SimulatedWorld(spec(timeline=timeline), bend=proves).run()
    predecessor = "run-fault-3" if repeats else "run-fault-1"
    assert 10 < (world.fault_at["run-fault-2"] - world.fault_at[predecessor]).total_seconds() < 10.6


def test_a_fault_on_hosts_that_nobody_has_called_yet_delays_no_other() -> None:
    def unproven(world: SimulatedWorld) -> None:
        for name, fault in world.observed.faults.items():
            injected_at = format_time(world.fault_at[name])
            changes = {"injected_at": injected_at, "observed_at": None, "external_networks": ("192.0.2.1",)}
            record = msgspec.structs.replace(fault.record, **changes)
            world.observed = replace(
                world.observed, faults={**world.observed.faults, name: replace(fault, record=record)}
            )

    cut = {"mode": "all", "externalHosts": ["192.0.2.1"], "loss": {"percent": "100"}, "duration": "10s"}
    timeline = [{"at": at, "fault": {"kind": "NetworkFault", "spec": cut}} for at in ("2s", "6s")]
    world = SimulatedWorld(spec(timeline=timeline), bend=unproven).run()
    assert world.fault_at["run-fault-2"] - world.fault_at["run-fault-1"] < timedelta(seconds=5)


@pytest.mark.parametrize(
    ("replacement", "reasons"), [(Replacement(), ()), (None, (Mentioning("timeline", "in time"),))]
)
def test_only_a_fault_that_replaces_pods_may_outlast_its_duration(
    replacement: Replacement | None, reasons: tuple[str, ...]
) -> None:
    def takes_90_s(world: SimulatedWorld) -> None:
        for name, fault in world.observed.faults.items():
            began = world.fault_at[name]
            record = msgspec.structs.replace(
                fault.record, injected_at=format_time(began), replacement=replacement
            )
            over = world.now - began > timedelta(seconds=90) or world.progress.phase != "Fault"
            world.observed = replace(
                world.observed, faults={name: replace(fault, record=record, over=over, closed=over)}
            )

    assert SimulatedWorld(bend=takes_90_s).run().progress.reasons == reasons


def never_ready(world: SimulatedWorld) -> None:
    world.observed = replace(
        world.observed,
        systems={DEMO: ObservedSystem(exists=bool(world.done), message="2 of 5 members are ready")},
    )


def load_dies(world: SimulatedWorld) -> None:
    if world.progress.phase == "Fault" and world.fault_at:
        world.observed = replace(world.observed, load=replace(world.observed.load, failed="its pod ended"))


def fault_refused(world: SimulatedWorld) -> None:
    faults = {
        name: replace(fault, refused="no", over=True, closed=True)
        for name, fault in world.observed.faults.items()
    }
    world.observed = replace(world.observed, faults=faults)


def never_heals(world: SimulatedWorld) -> None:
    faults = {name: replace(fault, closed=False) for name, fault in world.observed.faults.items()}
    world.observed = replace(world.observed, faults=faults)


def never_finishes(world: SimulatedWorld) -> None:
    if world.observed.load.status is not None:
        running = load_status("running", world.observed.load.status.monotonic_ns)
        world.observed = replace(world.observed, load=replace(world.observed.load, status=running))


def history_cannot_be_had(world: SimulatedWorld) -> None:
    world.observed = replace(world.observed, history_collected=False)


def judge_fails(world: SimulatedWorld) -> None:
    world.observed = replace(world.observed, verdict=None, judge_error="the judge ended with code 2")


@pytest.mark.parametrize(
    ("bend", "reason"),
    [
        (never_ready, ["not healthy", "3m", "demo: 2 of 5"]),
        (load_dies, ["load failed", "pod ended"]),
        (fault_refused, ["run-fault-1 was refused: no"]),
        (never_heals, ["heal", "run-fault-1", "not verified"]),
        (never_finishes, ["final read", "45 s"]),
        (history_cannot_be_had, ["history", "not", "fetched"]),
        (judge_fails, ["judge", "code 2"]),
    ],
)
def test_whatever_goes_wrong_is_healed_and_ends_with_its_reason(
    bend: Callable[[SimulatedWorld], None], reason: list[Fact]
) -> None:
    world = SimulatedWorld(bend=bend).run()
    find_mention(world.progress.reasons, *reason)
    assert "Heal" in world.phases()
    assert "Check" in world.phases()
    assert world.phases()[-1] == "Done"


def ends_by_itself(world: SimulatedWorld) -> None:
    """Ends the load two seconds after the fault. The load then waits to be finished."""
    status = world.observed.load.status
    fault_at = world.fault_at.get("run-fault-1")
    if (
        status is not None
        and status.phase == "running"
        and fault_at
        and world.now > fault_at + timedelta(seconds=2)
    ):
        ended = msgspec.structs.replace(status, phase="finishing", ended="after 4 s")
        world.observed = replace(world.observed, load=replace(world.observed.load, status=ended))


def test_a_loads_plan_begins_with_the_timeline_and_its_end_leads_on_to_the_verdict() -> None:
    load = {"system": {"kind": "RaftCluster", "name": "demo"}, "stop": {"after": "4s"}}
    world = SimulatedWorld(spec(load=load), bend=ends_by_itself).run()
    assert {phase for phase, action in world.done if isinstance(action, BeginPlan)} == {"WarmUp"}
    assert world.phases() == WAYS
    assert world.progress.reasons == ()
    assert len(world.actions(HealFault)) >= 1
    settled = world.progress.started_at("FinalRead")
    assert settled is not None
    assert settled - world.fault_at["run-fault-1"] < timedelta(seconds=4), (
        "nobody waits for a load that is over"
    )
    assert SimulatedWorld().run().actions(BeginPlan) == []


def test_a_stop_condition_that_is_met_as_the_plan_begins_does_not_break_the_run_off() -> None:
    def ends_at_once(world: SimulatedWorld) -> None:
        status = world.observed.load.status
        if status is not None and status.phase == "running" and status.told and status.told.begin:
            ended = msgspec.structs.replace(status, phase="finishing", ended="after 100 operations")
            world.observed = replace(world.observed, load=replace(world.observed.load, status=ended))

    load = {"system": {"kind": "RaftCluster", "name": "demo"}, "stop": {"operations": 100}}
    world = SimulatedWorld(spec(load=load, timeline=[]), bend=ends_at_once).run()
    assert world.progress.reasons == ()
    assert world.phases() == WAYS


def test_a_load_that_fails_under_a_fault_has_the_fault_healed_at_once() -> None:
    world = SimulatedWorld(bend=load_dies).run()
    assert world.actions(HealFault)
    healed_in = world.progress.started_at("FinalRead")
    assert healed_in is not None
    assert healed_in - world.fault_at["run-fault-1"] < timedelta(seconds=1)
    assert "Settle" not in world.phases()


@pytest.mark.parametrize("phase", ["Healthy", "Fault", "FinalRead"])
def test_a_mistake_in_a_users_lock_is_the_only_reason_whenever_it_shows(phase: str) -> None:
    def report_mistake(world: SimulatedWorld) -> None:
        if world.progress.started_at(phase):  # type: ignore[arg-type]
            world.observed = replace(world.observed, load=replace(world.observed.load, mistake="line 7"))

    world = SimulatedWorld(bend=report_mistake).run()
    assert world.progress.reasons == ("line 7",)
    assert world.progress.early_end == EarlyEnd("clientMistake", "line 7")
    assert ("Settle" in world.phases()) == (phase == "FinalRead")


def test_a_run_beyond_its_timeout_is_broken_off() -> None:
    world = SimulatedWorld(scenario=spec(timeout="10s")).run()
    assert world.progress.reasons == (Mentioning("timeout", "10s"),)
    assert "Settle" not in world.phases()


def test_a_system_in_use_is_left_alone_and_the_scenario_refused() -> None:
    world = SimulatedWorld()
    world.observed = Observation(
        systems={DEMO: ObservedSystem(foreign="RaftCluster demo is in use by other")}
    )
    world.run()
    assert world.phases() == ("Done",)
    assert_mentions(world.progress.refused, "RaftCluster demo", "in use", "other")
    assert world.done == []


def test_an_interrupted_fault_gives_a_reason_once_and_the_run_goes_on() -> None:
    def interrupted(world: SimulatedWorld) -> None:
        faults = {
            name: replace(fault, interrupted="the operator was away")
            for name, fault in world.observed.faults.items()
        }
        world.observed = replace(world.observed, faults=faults)

    world = SimulatedWorld(bend=interrupted).run()
    assert world.progress.reasons == ("the operator was away",)
    assert world.phases() == WAYS


def test_keys_that_the_final_read_did_not_come_to_are_a_reason() -> None:
    def slow_to_read(world: SimulatedWorld) -> None:
        status = world.observed.load.status
        if status is not None and status.phase == "finished":
            unread = replace(world.observed.load, status=msgspec.structs.replace(status, unread=17))
            world.observed = replace(world.observed, load=unread)

    world = SimulatedWorld(bend=slow_to_read).run()
    assert world.progress.reasons == (Mentioning("final read", 17),)
    assert world.phases() == WAYS


@pytest.mark.parametrize(
    ("conditions", "reason"),
    [
        ({"EffectObserved": "True"}, ""),
        ({"EffectObserved": "Unknown"}, ""),
        ({"EffectObserved": "False"}, Mentioning("cut", "take effect", "later", "not cut: a to b")),
        ({"Interrupted": "True"}, Mentioning("cut", "interrupted", "not cut: a to b")),
    ],
)
def test_an_interrupted_fault_reports_it(conditions: dict[str, str], reason: Mentioning | str) -> None:
    listed = [
        {"type": kind, "status": is_, "reason": "", "message": "not cut: a to b"}
        for kind, is_ in conditions.items()
    ]
    status = {"observedAt": format_time(EPOCH), "conditions": listed}
    cut = NetworkPartition(
        metadata={"name": "cut"}, spec={"topology": {"type": "halves"}, "duration": "1s"}, status=status
    )
    assert observe_fault(cut).interrupted == reason


@pytest.mark.parametrize(
    ("policy", "verdict", "cleans"),
    [
        ("always", "Fail", True),
        ("onPass", "Pass", True),
        ("onPass", "Fail", False),
        ("never", "Pass", False),
    ],
)
def test_cleanup_follows_its_policy(policy: str, verdict: str, cleans: bool) -> None:
    def verdict_is(world: SimulatedWorld) -> None:
        if world.observed.verdict is not None:
            world.observed = replace(world.observed, verdict=verdict)  # type: ignore[arg-type]

    world = SimulatedWorld(scenario=spec(cleanup=policy), bend=verdict_is).run()
    assert bool(world.actions(Cleanup)) == cleans


def test_a_run_goes_on_from_what_its_status_holds() -> None:
    """A fresh operator has nothing but the progress: each phase is taken up in its middle."""
    whole = SimulatedWorld().run()

    def forget(world: SimulatedWorld) -> None:
        world.progress = Progress(
            phase=world.progress.phase,
            phases=world.progress.phases,
            reasons=world.progress.reasons,
            broken_off=world.progress.broken_off,
        )

    assert SimulatedWorld(bend=forget).run().phases() == whole.phases()


def test_a_scenario_without_faults_goes_straight_on() -> None:
    assert SimulatedWorld(scenario=spec(timeline=[])).run().phases() == WAYS


def test_a_machine_that_is_behind_is_offered_less_before_anything_is_broken() -> None:
    """The machine finishes 200 operations a second, and 600 are wanted."""
    offered = [600.0]

    def slow(world: SimulatedWorld) -> None:
        asked = [action.operations_per_second for action in world.actions(OfferAtMost)]
        if asked and asked[-1] != offered[-1]:
            offered.append(asked[-1])
            world.offered_since = world.now
        if world.observed.load.status is None:
            return
        behind, done = offered[-1] > 200, min(200.0, offered[-1])
        p50_ms = 1000.0 if behind else 3.0
        since_s = (world.now - world.offered_since).total_seconds() - 1 if len(offered) > 1 else 3.0
        status = msgspec.structs.replace(
            world.observed.load.status,
            window=LoadWindow(done, done / 2, int(done), 0, 0, p50_ms, p50_ms),
            offered_per_second=offered[-1],
            pace=LoadPace(min(since_s, 3.0), done, p50_ms) if since_s > 0 else None,
        )
        world.observed = replace(world.observed, load=replace(world.observed.load, status=status))

    world = SimulatedWorld(bend=slow).run()
    assert offered == [600, 300, 160]
    assert {phase for phase, action in world.done if isinstance(action, OfferAtMost)} == {"WarmUp"}
    assert world.phases() == WAYS
    assert world.progress.reasons == ()


def test_a_load_that_ends_by_itself_in_the_warm_up_is_a_reason_at_once() -> None:
    def ended(world: SimulatedWorld) -> None:
        if (status := world.observed.load.status) is not None and status.phase == "running":
            status = msgspec.structs.replace(
                status, phase="finishing", ended="at the request of its locustfile"
            )
            world.observed = replace(world.observed, load=replace(world.observed.load, status=status))

    reasons = SimulatedWorld(bend=ended).run().progress.reasons
    assert_mentions(reasons[0], "locustfile", "before")


@pytest.mark.parametrize("phase", ["WarmUp", "Fault"])
def test_a_load_that_is_stopped_on_its_page_is_a_reason_at_once(phase: str) -> None:
    expected = "the load was stopped on Locust's page"
    stop = LoadChange("stopped", "page", 0, format_time(EPOCH), expected)

    def stopped(world: SimulatedWorld) -> None:
        status = world.observed.load.status
        if status is not None and status.phase == "running" and world.progress.phase == phase:
            status = msgspec.structs.replace(status, phase="stopped", changes=(stop,))
            world.observed = replace(world.observed, load=replace(world.observed.load, status=status))

    world = SimulatedWorld(bend=stopped).run()
    assert world.progress.reasons[0] == expected
    assert ("Fault" in world.phases()) == (phase == "Fault")


def test_the_warm_up_waits_for_a_slow_load_but_not_for_ever() -> None:
    slow = SimulatedWorld(spec(warmUp={"duration": "5s", "minimumOperationsPerSecond": 200}))

    def starve(world: SimulatedWorld) -> None:
        if world.observed.load.status is not None:
            window = LoadWindow(20, 10, 20, 0, 0, 1.0, 2.0)
            status = msgspec.structs.replace(world.observed.load.status, window=window)
            world.observed = replace(world.observed, load=replace(world.observed.load, status=status))

    slow.bend = starve
    slow.run()
    (warm_up,) = [record for record in slow.progress.phases if record.name == "WarmUp"]
    lasted_s = (parse_time(warm_up.ended_at or "") - parse_time(warm_up.started_at)).total_seconds()
    wanted_s = slow.scenario.warm_up.duration.seconds
    assert wanted_s + WARM_UP_TIMEOUT_S <= lasted_s <= wanted_s + WARM_UP_TIMEOUT_S + 2


@pytest.mark.parametrize(
    ("pace", "at_most", "goes_on"),
    [
        (LoadPace(3.0, 170, 2.0), None, True),
        (LoadPace(3.0, 210, 2.0, errors_per_second=40), None, True),
        (LoadPace(0.1, 170, 2.0), None, False),
        (None, 210, True),
        (LoadPace(0.5, 210, 2.0), 210, True),
        (LoadPace(2.0, 210, 2.0), 210, False),
    ],
)
def test_one_good_second_does_not_end_a_slow_warm_up(pace, at_most, goes_on) -> None:
    def just_recovered(world: SimulatedWorld) -> None:
        if world.observed.load.status is not None and world.progress.phase == "WarmUp":
            window, offer = LoadWindow(210, 120, 210, 0, 0, 2.0, 2.0), LoadOffer(at_most=at_most)
            status = msgspec.structs.replace(world.observed.load.status, window=window, pace=pace, told=offer)
            world.observed = replace(world.observed, load=replace(world.observed.load, status=status))

    scenario = spec(warmUp={"duration": "2s", "minimumOperationsPerSecond": 200})
    progress = SimulatedWorld(scenario, bend=just_recovered).run().progress
    lasted = progress.started_at("Fault") - progress.started_at("WarmUp")
    assert (lasted.total_seconds() > WARM_UP_TIMEOUT_S) is goes_on


def test_a_run_changes_its_systems_in_order_and_waits_until_each_is_what_it_shall_be() -> None:
    def becomes(world: SimulatedWorld) -> None:
        if world.changed_at is not None and world.now - world.changed_at > timedelta(seconds=4):
            system = world.observed.systems[DEMO]
            world.observed = replace(world.observed, systems={DEMO: replace(system, ready=True)})

    changes = [{"at": "3s", "spec": {"replicas": 3}}, {"at": "1s", "spec": {"replicas": 5}}]
    world = SimulatedWorld(spec(timeline=[], changes=changes), bend=becomes).run()
    assert world.progress.reasons == ()
    assert list(dict.fromkeys(action.changed for action in world.actions(ChangeSystem))) == [0, 1]
    began, ended = (
        parse_time(record.started_at) for record in world.progress.phases if record.name in ("Fault", "Heal")
    )
    assert (ended - began).total_seconds() >= 7


def test_a_system_that_does_not_become_what_it_shall_be_ends_the_run_inconclusively() -> None:
    world = SimulatedWorld(spec(timeline=[], changes=[{"at": "1s", "spec": {"replicas": 5}}])).run()
    assert any(mentions(reason, "demo", "not complete", "change") for reason in world.progress.reasons)


def test_a_refused_change_ends_the_run_with_the_servers_reason() -> None:
    def refuses(world: SimulatedWorld) -> None:
        if world.changed_at is not None:
            systems = {DEMO: ObservedSystem(exists=True, ready=True)}
            world.observed = replace(world.observed, systems=systems, change_errors={DEMO: "at most 9"})

    world = SimulatedWorld(
        spec(timeline=[], changes=[{"at": "1s", "spec": {"replicas": 5}}]), bend=refuses
    ).run()
    assert any(mentions(reason, "demo", "at most 9") for reason in world.progress.reasons)


def test_a_slow_start_may_take_as_long_as_the_timeout_allows() -> None:
    def volume_binds_late(world: SimulatedWorld) -> None:
        ready = world.now > EPOCH + timedelta(seconds=120)
        world.observed = replace(world.observed, systems={DEMO: ObservedSystem(exists=True, ready=ready)})

    world = SimulatedWorld(bend=volume_binds_late).run()
    assert (world.phases(), world.progress.reasons) == (WAYS, ())


def test_the_timeout_ends_the_settling() -> None:
    world = SimulatedWorld(spec(settle="40s", timeout="25s")).run()
    assert world.progress.reasons == (Mentioning("timeout", "25s"),)
    assert world.now < EPOCH + timedelta(seconds=27)


@pytest.mark.parametrize(("recovers", "waited_s"), [(True, 3), (False, 2 + WARM_UP_TIMEOUT_S)])
def test_the_first_fault_waits_for_a_machine_that_fell_behind_after_the_warm_up(recovers, waited_s) -> None:
    def falls_behind(world: SimulatedWorld) -> None:
        if world.progress.phase != "Fault":
            return
        lowered = recovers and bool(world.actions(OfferAtMost))
        since_s = (world.now - world.progress.started_at("Fault")).total_seconds()
        p50_ms = 3.0 if lowered else 900.0
        status = msgspec.structs.replace(
            world.observed.load.status,
            window=LoadWindow(440, 220, 440, 0, 0, p50_ms, p50_ms),
            offered_per_second=440 if lowered else 600,
            told=LoadOffer(at_most=440 if lowered else None),
            pace=LoadPace(since_s - 1 if lowered else 3.0, 440, p50_ms),
        )
        world.observed = replace(world.observed, load=replace(world.observed.load, status=status))

    world = SimulatedWorld(bend=falls_behind).run()
    assert world.actions(OfferAtMost)[0] == OfferAtMost(352)
    waited = world.fault_at["run-fault-1"] - world.progress.started_at("Fault")
    assert waited.total_seconds() == pytest.approx(waited_s, abs=0.3)
    assert world.progress.reasons == ()


@pytest.mark.parametrize("phase", ["Deploy", "WarmUp"])
def test_no_fault_begins_if_somebody_takes_a_name_after_the_dry_run(phase: str) -> None:
    def take_name(world: SimulatedWorld) -> None:
        if world.progress.phase == phase == "Deploy":
            world.observed = replace(world.observed, systems={DEMO: ObservedSystem(foreign="taken")})
        elif world.progress.phase == phase:
            world.observed = replace(world.observed, load=replace(world.observed.load, foreign="taken"))

    world = SimulatedWorld(bend=take_name).run()
    assert world.progress.reasons == ("taken",)
    assert not world.fault_at


def test_no_fault_begins_if_no_write_succeeds_during_the_warm_up() -> None:
    def refuse_writes(world: SimulatedWorld) -> None:
        if (status := world.observed.load.status) is not None:
            status = msgspec.structs.replace(status, write_problem="READONLY")
            world.observed = replace(world.observed, load=replace(world.observed.load, status=status))

    world = SimulatedWorld(bend=refuse_writes).run()
    assert world.progress.reasons == (Mentioning("READONLY"),)
    assert not world.fault_at


def test_a_load_that_fails_while_the_system_settles_is_a_reason() -> None:
    def fail_load(world: SimulatedWorld) -> None:
        failed = "OOMKilled" if world.progress.phase == "Settle" else ""
        world.observed = replace(world.observed, load=replace(world.observed.load, failed=failed))

    assert SimulatedWorld(bend=fail_load).run().progress.reasons == (Mentioning("OOMKilled"),)
