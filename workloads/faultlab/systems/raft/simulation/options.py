"""The options of one run, all drawn from its seed: the cluster, its settings, its network and its clients.

Times are chosen relative to the election timeout, because to the protocol a network is fast or slow, and a
fault short or long, only in comparison with that timeout.
"""

from random import Random
from typing import Literal

import msgspec

from faultlab.contract.member import RaftSettings, ReadMode
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.loop import MS

FaultKind = Literal[
    "crash",
    "power",
    "powerAll",
    "pause",
    "cut",
    "clog",
    "loss",
    "slow",
    "drift",
    "jump",
    "slowDisk",
    "hungDisk",
    "full",
    "eio",
    "fsync",
    "damage",
    "wipe",
    "transfer",
    "members",
    "load",
]

MAX_MEMBERS = 7


class DiskOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The behaviour of disks without faults."""

    latency_ns: int = 300_000
    """The mean duration of a disk job."""
    segment_bytes: int = 16 * 1024
    """The segment size of the write-ahead log."""


class ClientOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The number of clients and their workload."""

    count: int = 5
    operations: int = 200
    """The total number of operations across all clients."""
    keys: int = 3
    value_bytes: int = 16
    sessions: float = 0.8
    """The share of clients that use a session, and so may send a write again."""
    session_ttl_ms: int = 60_000
    reads: float = 0.4
    """The share of operations that only read."""
    patience_ns: int = 400 * MS
    """How long a client waits for a reply before the attempt times out."""
    wander: float = 0.2
    """The probability of asking a random member instead of the one that answered last."""
    attempts: int = 6
    """The maximum number of attempts per operation."""
    transactions: float = 0.0
    """The share of operations that are transactions; each also writes an expiring key."""


class Options(RaftSettings, frozen=True, kw_only=True, rename="camel"):
    """Everything that makes one run differ from another, besides its plan of faults."""

    members: int = 5
    prefix: str = "m"
    """A machine's name is this prefix followed by a number."""
    spares: int = 2
    """The number of extra machines that may join the cluster later."""
    election_ns: int = 150 * MS
    """The election timeout. A follower campaigns after one to two times this duration."""
    election_ticks: int = 10
    heartbeat_ticks: int = 2
    drift: float = 0.02
    """Clocks run faster or slower by up to this share."""
    turn_ns: int = 0
    """How long a member collects input before it processes it; 0 means immediately."""
    snapshot_log_bytes: int = 8 * 1024
    """This and the following limits are small enough for a short run to reach them."""
    snapshot_chunk_bytes: int = 512
    max_inflight_messages: int = 16
    max_entries_bytes_per_message: int = 4 * 1024
    max_uncommitted_bytes: int = 64 * 1024
    max_committed_per_ready: int = 64
    network: NetworkOptions = NetworkOptions()
    disk: DiskOptions = DiskOptions()
    clients: ClientOptions = ClientOptions()
    rollout: bool = False
    """Whether every second member starts on an older version, without the new commands, and is upgraded at
    its first restart."""
    chaos_ns: int = 5_000 * MS
    """The length of the phase in which faults start."""
    recovery_ns: int = 6_000 * MS
    """How long the cluster may take to make progress after the faults."""
    faults: dict[FaultKind, float] = msgspec.field(default_factory=dict)
    """The expected number of faults of each kind per run."""

    @property
    def tick_ns(self) -> int:
        """The length of one tick on a member's own clock."""
        return self.election_ns // self.election_ticks

    @property
    def names(self) -> tuple[str, ...]:
        """The machines that are members at the beginning."""
        return tuple(f"{self.prefix}{number}" for number in range(self.members))

    @property
    def machines(self) -> tuple[str, ...]:
        """All machines, including the spares."""
        return tuple(f"{self.prefix}{number}" for number in range(self.members + self.spares))


_MEAN_FAULT_COUNTS: dict[FaultKind, float] = {
    "crash": 4,
    "power": 3,
    "powerAll": 0.4,
    "pause": 3,
    "cut": 5,
    "clog": 2,
    "loss": 1,
    "slow": 1,
    "drift": 1,
    "jump": 1,
    "slowDisk": 1,
    "full": 0.5,
    "eio": 0.5,
    "fsync": 1,
    "damage": 0.8,
    "wipe": 0.5,
    "transfer": 2,
    "members": 2,
    "load": 0.7,
}
"""The mean number of faults of each kind in a run of medium intensity."""


_TRANSACTION_RUN_SHARE = 0.15
"""The share of runs that use transactions."""
_HUNG_DISK_RUN_SHARE = 0.25
"""The share of runs in which disks hang."""


def draw_options(rng: Random, transactions: Random) -> Options:
    """Draws a run's options from the seed's random streams `options` and `transactions`."""
    members = rng.choices((1, 2, 3, 4, 5, 6, 7), (4, 4, 32, 8, 36, 6, 10))[0]
    election_ns = rng.choice((60, 100, 150, 250)) * MS
    election_ticks = rng.randint(7, 11)
    check_quorum = rng.random() < 0.8
    pre_vote = rng.random() < 0.85
    # A lease needs check-quorum: an isolated leader must step down, and followers must ignore campaigns.
    reads: ReadMode = rng.choices(("linearizable", "lease", "follower"), (50, 25, 25))[0]
    if reads == "lease":
        check_quorum = True
    chaos_ns = int(election_ns * rng.uniform(25, 45))
    turn_ns = rng.choice((0, 0, election_ns // 200, election_ns // 40))
    network = _draw_network(rng, election_ns)
    disk = DiskOptions(
        latency_ns=int(election_ns * rng.choice((0.001, 0.01, 0.05))),
        segment_bytes=rng.choice((2, 4, 16)) * 1024,
    )
    # A client's timeout must allow for the slowest normal reply, or no operation would ever succeed.
    slowest_ns = int(10 * network.delay_ns * network.asymmetry + 6 * disk.latency_ns + 8 * turn_ns)
    clients = _draw_clients(rng, election_ns, slowest_ns)
    if transactions.random() < _TRANSACTION_RUN_SHARE:
        clients = msgspec.structs.replace(clients, transactions=transactions.choice((0.1, 0.5)))
    return Options(
        members=members,
        spares=min(2, MAX_MEMBERS - members),
        election_ns=election_ns,
        election_ticks=election_ticks,
        heartbeat_ticks=rng.randint(1, 2),
        pre_vote=pre_vote,
        check_quorum=check_quorum,
        reads=reads,
        # Leases are tested best when clients stay with the leader that they know.
        on_follower="forward" if rng.random() < (0.2 if reads == "lease" else 0.6) else "redirect",
        priorities={f"m{rng.randrange(members)}": 1} if rng.random() < 0.2 else {},
        drift=rng.choice((0.0, 0.01, 0.045)),
        turn_ns=turn_ns,
        snapshot_log_bytes=rng.choice((3, 6, 12, 48)) * 1024,
        # A snapshot has some tens of values, and should arrive in tens of chunks, not hundreds.
        snapshot_chunk_bytes=max(rng.choice((128, 512, 4096)), 8 * clients.value_bytes),
        max_inflight_messages=rng.choice((1, 4, 16)),
        max_entries_bytes_per_message=rng.choice((64, 512, 8192)),
        max_uncommitted_bytes=rng.choice((512, 4096, 65536)),
        max_committed_per_ready=rng.choice((2, 16, 256)),
        network=network,
        disk=disk,
        clients=clients,
        rollout=clients.transactions > 0 and transactions.random() < 0.5,
        chaos_ns=chaos_ns,
        recovery_ns=election_ns * 60,
        faults=_draw_faults(rng),
    )


def _draw_network(rng: Random, election_ns: int) -> NetworkOptions:
    """Draws the network's asymmetry, its fault rates, and a delay relative to the election timeout."""
    return NetworkOptions(
        delay_ns=int(election_ns * rng.choice((0.002, 0.01, 0.04))),
        asymmetry=rng.choice((1.0, 1.5, 3.0)),
        loss=rng.choice((0.0, 0.0, 0.01, 0.05)),
        duplicate=rng.choice((0.0, 0.02, 0.1)),
        reorder=rng.choice((0.0, 0.02, 0.2)),
    )


def _draw_clients(rng: Random, election_ns: int, slowest_ns: int) -> ClientOptions:
    """Draws the clients' number, workload and retries. Clients wait at least `slowest_ns` for a reply."""
    return ClientOptions(
        count=rng.randint(2, 7),
        keys=rng.randint(1, 3),
        wander=rng.choice((0.1, 0.4)),
        value_bytes=rng.choice((8, 16, 64, 700)),
        sessions=rng.choice((0.5, 1.0)),
        session_ttl_ms=int(election_ns / MS * rng.choice((4, 40, 400))),
        reads=rng.choice((0.2, 0.4, 0.6)),
        patience_ns=max(int(election_ns * rng.choice((0.3, 1.0, 3.0))), slowest_ns),
        attempts=rng.randint(3, 10),
    )


def _draw_faults(rng: Random) -> dict[FaultKind, float]:
    """Draws the run's intensity and a random subset of the fault kinds, so that kinds also occur alone."""
    intensity = rng.choice((0.3, 1.0, 1.0, 2.0))
    faults = {kind: mean * intensity for kind, mean in _MEAN_FAULT_COUNTS.items() if rng.random() < 0.6}
    if rng.random() < _HUNG_DISK_RUN_SHARE:
        faults["hungDisk"] = 3 * intensity
    return faults
