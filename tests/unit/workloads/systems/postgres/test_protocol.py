"""The failover agents' invariants, with modelled servers under seeded crashes, cuts and clock drift."""

import os
import random
from collections import Counter
from dataclasses import dataclass, field

import pytest

from faultlab.contract.postgres import FailoverAgentSettings
from faultlab.systems.postgres import protocol
from faultlab.systems.postgres.messages import (
    Clone,
    Create,
    Detach,
    DurableState,
    Epoch,
    Follow,
    Promote,
    Server,
)
from faultlab.systems.postgres.protocol import FailoverAgent, is_prefix, votes_needed

TICK_S = 0.2
SEEDS = range(12 * int(os.environ.get("FAULTLAB_FUZZ") or 1))


class Violated(AssertionError):
    pass


@dataclass
class Pod:
    """A failover agent and its server. The log is a list of unique records, and an LSN is its length."""

    name: str
    speed: float
    agent: FailoverAgent | None = None
    kept: DurableState = field(default_factory=DurableState)
    log: list[int] | None = None
    history: tuple[Epoch, ...] = ()
    primary: bool = False
    attached: bool = False
    lease_until: float = 0.0
    server_from: float = 0.0
    agent_from: float = 0.0
    order: Create | Clone | None = None

    def restart_server(self, at: float) -> None:
        self.primary = self.attached = False
        self.server_from = at


class Simulation:
    def __init__(self, seed: int, members: int = 3, **settings: object) -> None:
        self.rng = random.Random(seed)
        self.settings = FailoverAgentSettings(**settings)
        self.pods = {f"m{n}": Pod(f"m{n}", self.rng.uniform(0.95, 1.05)) for n in range(members)}
        self.now, self.records = 0.0, 0
        self.cuts: set[tuple[str, str]] = set()
        self.flying: list = []
        self.acknowledged: set[int] = set()
        self.seen: Counter[str] = Counter()

    def run(self, seconds: float, *, faults: bool = False) -> None:
        for _ in range(round(seconds / TICK_S)):
            self.now += TICK_S
            if faults and self.rng.random() < 0.05:
                self._break_something()
            due = [delivery for delivery in self.flying if delivery[0] <= self.now]
            self.flying = [delivery for delivery in self.flying if delivery[0] > self.now]
            for _, pod, report in due:
                if pod.agent and (report.member, pod.name) not in self.cuts:
                    pod.agent.receive_report(report, self.now * pod.speed)
            for pod in self.rng.sample(list(self.pods.values()), len(self.pods)):
                self._run_server(pod)
                self._run_agent(pod)
            if self.settings.by_majority and len(self.primaries) > 1:
                raise Violated("two primaries")

    @property
    def primaries(self) -> list[str]:
        return [pod.name for pod in self.pods.values() if pod.primary]

    def isolate(self, *side: str) -> None:
        self.cuts = {(a, b) for a in self.pods for b in self.pods if (a in side) != (b in side)}

    def _break_something(self) -> None:
        rng, names = self.rng, list(self.pods)
        pod = self.pods[rng.choice([*self.primaries, rng.choice(names)])]
        what = rng.choice(["isolate", "split", "links", "heal", "heal", "server", "keeper", "pod"])
        if what in ("isolate", "split", "heal"):
            self.isolate(*{"isolate": [pod.name], "split": [pod.name, rng.choice(names)], "heal": []}[what])
        if what == "links":
            self.cuts = {(a, b) for a in names for b in names if rng.random() < 0.35}
        if what in ("server", "pod"):
            pod.restart_server(self.now + rng.uniform(0, 5))
        if what in ("keeper", "pod"):
            pod.agent, pod.agent_from = None, self.now + rng.uniform(0, 5)

    def _streams(self, pod: Pod) -> Pod | None:
        if not pod.attached:
            return None
        source = self.pods[pod.history[-1].leader]
        has_slot = source.primary and source.history[-1] == pod.history[-1]
        return source if has_slot and self._linked(pod, source) else None

    def _linked(self, one: Pod, other: Pod) -> bool:
        return not {(one.name, other.name), (other.name, one.name)} & self.cuts

    def _run_server(self, pod: Pod) -> None:
        if pod.primary and self.now * pod.speed >= pod.lease_until:
            pod.restart_server(self.now + 0.3)
        if pod.order and self.rng.random() < 0.2:
            if isinstance(pod.order, Create):
                pod.log = [0]
            elif (source := self.pods[pod.order.leader]).primary and self._linked(pod, source):
                self.seen["replaced"] += pod.log is not None
                pod.log, pod.history = list(source.log), source.history
            pod.order = None
        if source := self._streams(pod):
            if source.log[: len(pod.log)] != pod.log:
                raise Violated("a replica follows a log that is not its own")
            pod.log = source.log[: len(pod.log) + self.rng.choice([0, 0, 1, 2, 20])]
        if pod.primary:
            self._write(pod)
            replicas = [len(other.log) for other in self.pods.values() if self._streams(other) is pod]
            copies = sorted([len(pod.log), *replicas], reverse=True)
            if len(copies) > self.settings.acks:
                self.acknowledged.update(pod.log[pod.history[-1].start : copies[self.settings.acks]])

    def _write(self, pod: Pod) -> None:
        self.records += 1
        pod.log.append(self.records)

    def _run_agent(self, pod: Pod) -> None:
        now = self.now * pod.speed
        if self.now < pod.agent_from:
            return
        agent = pod.agent = pod.agent or FailoverAgent(
            pod.name, list(self.pods), self.settings, pod.kept, now
        )
        server = None
        if pod.log is not None and not pod.order and self.now >= pod.server_from:
            settled = not pod.primary and not pod.attached
            server = Server(pod.history, len(pod.log), pod.primary, pod.attached, settled=settled)
        action = agent.step(now, server, empty=pod.log is None)
        pod.kept, pod.lease_until = agent.durable, agent.lease_until
        self._perform(pod, action)
        if agent.fence and self.rng.random() < 0.5:
            for member in agent.fence.members:
                self.seen[f"fenced {member}"] += 1
                self.pods[member].restart_server(self.now + 2)
                self.pods[member].agent, self.pods[member].agent_from = None, self.now + 2
            agent.confirm_fence(agent.fence)
        report = agent.report(now)
        for other in self.pods.values():
            if other is not pod and self.rng.random() < 0.95:
                self.flying.append((self.now + self.rng.expovariate(8), other, report))

    def _perform(self, pod: Pod, action: object) -> None:
        match action:
            case Create() | Clone() if not pod.order:
                pod.restart_server(self.now)
                pod.order = action
            case Detach():
                pod.attached = False
            case Follow(history):
                pod.history, pod.attached = history, True
            case Promote(history):
                if self.settings.by_majority and self.settings.acks and self.acknowledged - set(pod.log):
                    raise Violated("an acknowledged write is lost")
                self.seen["promoted"] += 1
                pod.history, pod.primary = history, True
                self._write(pod)


def started(members: int = 3, **settings: object) -> Simulation:
    sim = Simulation(1, members, **settings)
    sim.run(15)
    assert sim.primaries == ["m0"]
    return sim


@pytest.mark.slow
@pytest.mark.seeds
@pytest.mark.parametrize(
    ("members", "mode", "acks"),
    [
        (3, "quorum", 0),
        (3, "quorum", 1),
        (3, "fenced", 1),
        (4, "quorum", 2),
        (5, "fenced", 1),
        (3, "none", 1),
    ],
)
def test_the_invariants_hold_under_faults_and_one_leader_follows_the_last_heal(members, mode, acks):
    seen: Counter[str] = Counter()
    for seed in SEEDS:
        print("seed", seed)
        sim = Simulation(seed, members, mode=mode, acks=acks)
        sim.run(80, faults=True)
        sim.isolate()
        sim.run(30)
        (leader,) = sim.primaries
        assert {pod.agent.leader for pod in sim.pods.values()} == {leader}
        assert all(pod.primary or pod.attached for pod in sim.pods.values())
        seen += sim.seen
    assert seen["promoted"] > 2 * len(SEEDS)
    assert bool(seen["replaced"]) == (mode != "none")


@pytest.mark.parametrize(
    ("owner", "name", "broken", "violation"),
    [
        (protocol, "LEASE_SHARE", 2.0, "two primaries"),
        (protocol, "votes_needed", lambda members, _: members // 2 + 1, "write is lost"),
        (protocol, "is_prefix", lambda *_: True, "not its own"),
        (Server, "position", (0, 0), "write is lost"),
    ],
)
def test_the_seeds_find_a_broken_rule(monkeypatch, owner, name, broken, violation):
    def search() -> None:
        for seed in range(200):
            Simulation(seed, 5, mode="quorum", acks=1).run(80, faults=True)

    monkeypatch.setattr(owner, name, broken)
    with pytest.raises(Violated, match=violation):
        search()


def test_a_timeout_leaves_two_leaders_until_the_old_one_restarts():
    sim = started(mode="timeout")
    sim.isolate("m0")
    sim.run(6)
    sim.isolate()
    sim.run(10)
    assert sim.primaries == ["m0", "m1"]
    assert sim.pods["m2"].agent.leader == "m1"
    sim.pods["m0"].restart_server(sim.now)
    sim.run(10)
    assert (sim.primaries, sim.seen["replaced"] > 0) == (["m1"], True)


def test_without_failover_nobody_replaces_the_leader_and_it_resumes_after_a_restart():
    sim = started(mode="none")
    sim.pods["m0"].restart_server(sim.now + 20)
    sim.run(19)
    assert not sim.primaries
    sim.run(3)
    assert sim.primaries == ["m0"]


def test_only_the_old_leader_is_fenced_and_a_cut_off_replica_disturbs_nobody():
    sim = started(5, mode="fenced", acks=2)
    sim.isolate("m4")
    sim.run(10)
    sim.isolate()
    sim.run(5)
    assert sim.seen == {"promoted": 1, "replaced": 0}
    sim.isolate("m0", "m4")
    sim.run(10)
    assert {what for what in sim.seen if what.startswith("fenced")} == {"fenced m0"}


def test_a_winner_is_not_promoted_until_the_fencing_is_confirmed(monkeypatch):
    sim = started(mode="fenced", acks=1)
    monkeypatch.setattr(FailoverAgent, "confirm_fence", lambda *_: None)
    sim.isolate("m0")
    sim.run(20)
    assert sim.seen["fenced m0"]
    assert not sim.primaries


def test_an_election_asks_enough_members_to_meet_every_commit():
    assert [votes_needed(*arguments) for arguments in [(3, 0), (3, 1), (5, 0), (5, 1), (5, 2)]] == [
        2,
        2,
        3,
        4,
        3,
    ]


def test_a_log_is_a_prefix_only_up_to_the_next_promotion():
    first, second = Epoch(1, "a", 10), Epoch(2, "b", 50)
    assert is_prefix(Server((first,), 50), (first, second))
    assert not is_prefix(Server((first,), 51), (first, second))
    assert not is_prefix(Server((first, Epoch(2, "c", 40)), 45), (first, second, Epoch(3, "b", 60)))
