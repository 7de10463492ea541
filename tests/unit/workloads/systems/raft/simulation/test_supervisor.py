"""Faults spare what no cluster could do without: a quorum's data, and at the end a quorum's members."""

import msgspec
import pytest

from faultlab.sim.streams import RandomStreams
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.quorum import majority
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.options import Options
from faultlab.systems.raft.simulation.plan import draw_plan
from faultlab.systems.raft.simulation.run import RaftRun, draw_options_and_plan
from faultlab.systems.raft.simulation.supervisor import Supervisor


def _supervisor(configuration: Configuration, members: int = 5) -> Supervisor:
    """Returns the supervisor of a cluster that has committed `configuration`, and in which no member runs."""
    supervisor = Supervisor(RaftSimulation(RandomStreams(1), Options(members=members)))
    supervisor._sim.observer.configuration = configuration
    return supervisor


FIVE = Configuration(("m0", "m1", "m2", "m3", "m4"))


def test_no_more_members_lose_their_data_than_a_quorum_can_do_without() -> None:
    supervisor = _supervisor(FIVE)

    assert supervisor.can_lose_data(["m0", "m3"])
    assert not supervisor.can_lose_data(["m0", "m3", "m4"])
    supervisor.mark_damaged("m1")
    assert supervisor.can_lose_data(["m0"])
    assert not supervisor.can_lose_data(["m0", "m3"])


def test_no_data_is_lost_while_voters_are_being_changed() -> None:
    joint = Configuration(("m0", "m1", "m2"), ("m0", "m1", "m2", "m3", "m4"))
    learning = Configuration(("m0", "m1", "m2", "m3", "m4"), (), ("m5",))
    ordered = _supervisor(FIVE)
    ordered.set_desired_voters(["m0", "m1", "m2"])

    assert not _supervisor(joint).can_lose_data(["m4"])
    assert not _supervisor(learning).can_lose_data(["m4"])
    assert not ordered.can_lose_data(["m4"])


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 11))
def test_however_often_disks_are_hit_a_majority_of_every_configuration_has_good_data(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    drawn, _ = draw_options_and_plan(seed)
    options = msgspec.structs.replace(
        drawn, members=5, faults={"damage": 12, "wipe": 12, "crash": 4, "members": 2}
    )
    hits = 0

    def damage(supervisor: Supervisor, member_id: str) -> None:
        nonlocal hits
        hits += 1
        supervisor.damaged[member_id] = None
        for configuration in supervisor.list_configurations():
            if not configuration.voters:  # A member that is joining has no configuration yet.
                continue
            good = [voter for voter in configuration.voters if voter not in supervisor.damaged]
            assert len(good) >= majority(len(configuration.voters))

    monkeypatch.setattr(Supervisor, "mark_damaged", damage)
    outcome = RaftRun(seed, options, draw_plan(RandomStreams(seed).stream("plan"), options), None, None).run()

    assert outcome.ok, outcome.violation
    assert hits


def test_a_core_is_a_quorum_of_both_halves_and_of_the_voters_that_are_wanted() -> None:
    joint = _supervisor(Configuration(("m0", "m1", "m2"), ("m2", "m3", "m4")))
    growing = _supervisor(Configuration(("m0", "m1", "m2")))
    growing.set_desired_voters(["m0", "m1", "m2", "m3", "m4"])

    assert joint.can_spare(["m0", "m4"])
    assert not joint.can_spare(["m3", "m4"])
    assert growing.can_spare(["m0", "m4"])
    assert not growing.can_spare(["m0", "m3", "m4"])
    assert not growing.can_spare(["m0", "m1"])
