"""Faults spare what no cluster could do without: a quorum's data, and at the end a quorum's members."""

import msgspec
import pytest

from faultlab.raft.core.configuration import Configuration
from faultlab.raft.core.quorum import majority
from faultlab.sim.raft.options import Options
from faultlab.sim.raft.plan import draw_plan
from faultlab.sim.raft.run import Trial, draw
from faultlab.sim.raft.supervisor import Caretaker
from faultlab.sim.raft.world import SimWorld
from faultlab.sim.streams import Streams


def _caretaker(configuration: Configuration, members: int = 5) -> Caretaker:
    """Of a cluster that has committed this, and in which nobody runs."""
    caretaker = Caretaker(SimWorld(Streams(1), Options(members=members)))
    caretaker._world.observer.configuration = configuration
    return caretaker


FIVE = Configuration(("m0", "m1", "m2", "m3", "m4"))


def test_no_more_members_lose_their_data_than_a_quorum_can_do_without() -> None:
    caretaker = _caretaker(FIVE)

    assert caretaker.may_lose(["m0", "m3"])
    assert not caretaker.may_lose(["m0", "m3", "m4"])
    caretaker.damage("m1")
    assert caretaker.may_lose(["m0"])
    assert not caretaker.may_lose(["m0", "m3"])


def test_no_data_is_lost_while_voters_are_being_changed() -> None:
    joint = Configuration(("m0", "m1", "m2"), ("m0", "m1", "m2", "m3", "m4"))
    learning = Configuration(("m0", "m1", "m2", "m3", "m4"), (), ("m5",))
    ordered = _caretaker(FIVE)
    ordered.want(["m0", "m1", "m2"])

    assert not _caretaker(joint).may_lose(["m4"])
    assert not _caretaker(learning).may_lose(["m4"])
    assert not ordered.may_lose(["m4"])


@pytest.mark.parametrize("seed", range(1, 11))
def test_however_often_disks_are_hit_a_majority_of_every_configuration_has_good_data(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    drawn, _ = draw(seed)
    options = msgspec.structs.replace(
        drawn, members=5, faults={"damage": 12, "wipe": 12, "crash": 4, "members": 2}
    )
    hits = 0

    def damage(caretaker: Caretaker, member_id: str) -> None:
        nonlocal hits
        hits += 1
        caretaker.damaged[member_id] = None
        for each in caretaker.configurations():
            good = [voter for voter in each.voters if voter not in caretaker.damaged]
            assert len(good) >= majority(len(each.voters))

    monkeypatch.setattr(Caretaker, "damage", damage)
    outcome = Trial(seed, options, draw_plan(Streams(seed).stream("plan"), options), None, None).outcome()

    assert outcome.ok, outcome.violation
    assert hits


def test_a_core_is_a_quorum_of_both_halves_and_of_the_voters_that_are_wanted() -> None:
    joint = _caretaker(Configuration(("m0", "m1", "m2"), ("m2", "m3", "m4")))
    growing = _caretaker(Configuration(("m0", "m1", "m2")))
    growing.want(["m0", "m1", "m2", "m3", "m4"])

    assert joint.can_spare(["m0", "m4"])
    assert not joint.can_spare(["m3", "m4"])
    assert growing.can_spare(["m0", "m4"])
    assert not growing.can_spare(["m0", "m3", "m4"])
    assert not growing.can_spare(["m0", "m1"])
