"""Whole members in virtual time: a leader makes way when it should, and only for a member that can win."""

from types import SimpleNamespace

import pytest

from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import TraceEvent
from faultlab.systems.raft.core.transfer import TRANSFER_COOLDOWN_TIMEOUTS
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab.systems.raft.simulation.options import Options

TIMEOUT_NS = 150 * MS


class Cluster:
    """A cluster that `m0` leads at first. Times are in election timeouts."""

    def __init__(self, members: int, seed: int = 1, **settings: object) -> None:
        options = Options(members=members, spares=0, election_ns=TIMEOUT_NS, **settings)
        self.events: list[TraceEvent] = []
        self.sim = RaftSimulation(RandomStreams(seed), options, trace=self.events.append)
        for name in options.names:
            self.sim.start(name)
        self.write_for(5)
        if self.leader != "m0":
            process = self.sim.find_leader()
            process.enter(process.node.changes.transfer_leadership, ["m0"])
            self.write_for(2)
        assert self.leader == "m0"
        self.events.clear()

    @property
    def leader(self) -> str:
        return self.sim.find_leader().id

    @property
    def elected(self) -> list[str]:
        return [event.member for event in self.events if event.kind == "role" and event.text == "leader"]

    def disk(self, name: str):
        return self.sim.machines[name].process.disk

    def cut(self, name: str, *others: str) -> None:
        self.sim.network.cut({name: list(others), **{other: [name] for other in others}})

    def write_for(self, timeouts: int) -> list[object]:
        """Sends the leader a write in each timeout, and returns the replies that came within that timeout."""
        spec = COMMANDS["SET"]
        timely = []
        for _ in range(timeouts):
            replies = []
            if leader := self.sim.find_leader():
                slot = SimpleNamespace(resolve=lambda result, *_, replies=replies: replies.append(result))
                self.sim.submit(leader.id, spec.kind, prepare(spec, [b"SET", b"k", b"v"]), slot)
            self.sim.loop.run(self.sim.loop.now + TIMEOUT_NS * 3 // 4)
            timely += replies
            self.sim.loop.run(self.sim.loop.now + TIMEOUT_NS // 4)
        assert self.sim.observer.violation is None
        return timely


@pytest.mark.parametrize(
    "settings", [{}, {"reads": "lease"}, {"pre_vote": False, "check_quorum": False}], ids=str
)
def test_a_leader_whose_disk_hangs_gives_way_without_an_outage(settings: dict[str, object]) -> None:
    cluster = Cluster(3, **settings)
    cluster.disk("m0").hang()
    assert cluster.write_for(8) == ["+OK"] * 8
    assert cluster.elected in (["m1"], ["m2"])


def test_a_preferred_leader_takes_the_leadership_back_only_once_its_disk_works() -> None:
    cluster = Cluster(3, priorities={"m0": 1})
    cluster.disk("m0").hang()
    assert cluster.write_for(20) == ["+OK"] * 20
    assert cluster.elected in (["m1"], ["m2"])
    cluster.disk("m0").resume()
    cluster.write_for(4)
    assert cluster.elected[1:] == ["m0"]


def test_an_idle_member_whose_disk_hangs_is_not_handed_the_leadership() -> None:
    priorities: dict[str, int] = {}
    cluster = Cluster(3, priorities=priorities)
    cluster.disk("m1").hang()
    priorities["m1"] = 1
    cluster.sim.loop.run(cluster.sim.loop.now + 6 * TIMEOUT_NS)
    assert not [event for event in cluster.events if event.kind == "role"]
    cluster.disk("m1").resume()
    cluster.write_for(4)
    assert cluster.elected == ["m1"]


def test_a_leader_whose_majority_includes_a_hung_disk_gives_way() -> None:
    cluster = Cluster(5)
    cluster.cut("m0", "m3", "m4")
    cluster.disk("m1").hang()
    cluster.write_for(5)
    assert cluster.write_for(3) == ["+OK"] * 3
    assert cluster.elected == ["m2"]


@pytest.mark.slow
@pytest.mark.parametrize("slow", [("m0", "m1", "m2"), ("m1", "m2"), ("m0", "m1")], ids=str)
@pytest.mark.parametrize("sync_timeouts", [0.3, 0.6, 1.5, 4])
def test_slow_disks_on_a_majority_cause_no_election(slow: tuple[str, ...], sync_timeouts: float) -> None:
    cluster = Cluster(3)
    for name in slow:
        cluster.sim.machines[name].latency_ns = int(sync_timeouts * TIMEOUT_NS)
    commit = cluster.sim.safety.commit
    cluster.write_for(40)
    assert not cluster.elected
    assert cluster.sim.safety.commit > commit + 20


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
@pytest.mark.parametrize("pre_vote", [True, False])
def test_a_member_whose_disk_hangs_deposes_nobody_with_its_campaigns(seed: int, pre_vote: bool) -> None:
    cluster = Cluster(5, seed, pre_vote=pre_vote, priorities={"m0": 2, "m1": 1})
    cluster.disk("m1").hang()
    cluster.sim.machines["m0"].pause()
    cluster.write_for(20)
    assert len(cluster.elected) == 1
    assert cluster.write_for(2) == ["+OK"] * 2


def test_a_preferred_member_without_a_majority_costs_neither_an_election_nor_a_wait() -> None:
    priorities: dict[str, int] = {}
    cluster = Cluster(5, priorities=priorities)
    cluster.cut("m1", "m2", "m3", "m4")
    priorities["m1"] = 1
    assert cluster.write_for(15) == ["+OK"] * 15
    assert not [event for event in cluster.events if event.kind == "role"]
    cluster.sim.network.heal()
    cluster.write_for(3)
    assert cluster.elected == ["m1"]


def test_a_leader_does_not_repeat_a_handover_in_its_next_term_before_the_cooldown_ends() -> None:
    priorities: dict[str, int] = {}
    cluster = Cluster(3, priorities=priorities)
    priorities["m1"] = 1
    cluster.write_for(2)
    process = cluster.sim.find_leader()
    process.enter(process.node.changes.transfer_leadership, ["m0"])
    cluster.write_for(TRANSFER_COOLDOWN_TIMEOUTS - 3)
    assert cluster.elected == ["m1", "m0"]
    cluster.write_for(4)
    assert cluster.elected == ["m1", "m0", "m1"]
