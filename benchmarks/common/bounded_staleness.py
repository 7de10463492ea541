"""Reproduces "Probabilistically Bounded Staleness" (Bailis et al., VLDB 2012) with the store's own protocol.

N=3 and R=W=1, in virtual time. A read starts some time after a write was acknowledged. Neither coordinator
holds a copy, and every message takes a time drawn from the paper's fits to production latencies.
"""

from random import Random
from typing import NamedTuple

from faultlab.runtime.hosted.protocol import Answer, MemberContext, Message, Request
from faultlab.sim.loop import MS, Loop
from faultlab.systems.leaderless.messages import DurableState, Put, Settings
from faultlab.systems.leaderless.protocol import Node, preference_list

_KEY = b"key"
_TRIAL_NS = 3_600_000 * MS


class Latency(NamedTuple):
    """One-way milliseconds: a mixture of a Pareto and an exponential distribution."""

    pareto_share: float
    minimum: float
    shape: float
    rate: float

    def draw(self, rng: Random) -> float:
        """Returns the latency of one message."""
        if rng.random() < self.pareto_share:
            return self.minimum * rng.paretovariate(self.shape)
        return rng.expovariate(self.rate)


class Deployment(NamedTuple):
    """One of the paper's production settings."""

    write_request: Latency
    other_legs: Latency
    published_percent: float
    """The paper's share of fresh reads immediately after the write."""
    between_sites_ms: float = 0.0


_SSD = Latency(0.9122, 0.235, 10, 1.66)
_DISK = Latency(0.38, 1.05, 1.51, 0.183)
DEPLOYMENTS = {
    "SSD": Deployment(_SSD, _SSD, 97.4),
    "DISK": Deployment(_DISK, _SSD, 43.9),
    "YMMR": Deployment(Latency(0.939, 3, 3.35, 0.0028), Latency(0.982, 1.5, 3.8, 0.0217), 89.3),
    "WAN": Deployment(_DISK, _SSD, 33.0, between_sites_ms=75),
}


def measure_fresh_percent(
    deployment: Deployment, trials: int, *, after_ms: float = 0, quorum: int = 1, seed: int = 1
) -> float:
    """Returns the share of reads that see a write acknowledged `after_ms` earlier, with R=W=`quorum`."""
    loop, rng, names = Loop(), Random(seed), tuple("abcde")
    settings = Settings(write_quorum=quorum, read_quorum=quorum, read_repair="none")
    nodes = {
        name: Node(
            MemberContext(name, {"node": names}, rng, None, settings, lambda: loop.now // 1000),
            DurableState(),
        )
        for name in names
    }
    *owners, writer, reader = preference_list(_KEY, names)
    sites = {owner: site for site, owner in enumerate(owners)}
    results: list[bytes | None] = []

    def deliver(incoming: Message) -> None:
        nodes[incoming.to].step(incoming)
        for message in nodes[incoming.to].ready().messages:
            if not isinstance(message, Answer):
                latency = deployment.write_request if isinstance(message, Put) else deployment.other_legs
                distance_ms = deployment.between_sites_ms * (sites[message.sender] != sites[message.to])
                loop.after(int((latency.draw(rng) + distance_ms) * MS), deliver, message)
            elif message.sender == writer:
                loop.after(int(after_ms * MS), deliver, Request("client", reader, "GET", (_KEY,)))
            else:
                results.append(message.result)

    for trial in range(trials):
        sites[writer], sites[reader] = rng.randrange(len(owners)), rng.randrange(len(owners))
        deliver(Request("client", writer, "SET", (_KEY, b"%d" % trial)))
        loop.run(loop.now + _TRIAL_NS)
        for node in nodes.values():
            node.operations.clear()  # There are no ticks to expire them: the paper's model has no timeouts.
    return 100 * sum(result == b"%d" % trial for trial, result in enumerate(results)) / trials
