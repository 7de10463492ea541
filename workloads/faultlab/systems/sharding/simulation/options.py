"""The options of one run, all drawn from its seed: the store, its sizes, its network and its clients."""

from random import Random

import msgspec

from faultlab.contract.sharding import PartitioningType
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.loop import MS
from faultlab.systems.raft.simulation.options import ClientOptions

_MEAN_FAULT_COUNTS = {
    "crash": 2,
    "power": 1.5,
    "powerAll": 0.3,
    "pause": 2,
    "cut": 3,
    "clog": 2,
    "loss": 0.7,
    "slow": 0.7,
    "slowDisk": 0.5,
    "eio": 0.3,
    "fsync": 0.3,
    "hungDisk": 1,
}
"""The mean number of faults of each kind in a run of medium intensity."""


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that makes one run differ from another, besides its plan."""

    nodes: int = 4
    directory: int = 3
    """The number of directory nodes."""
    shards: int = 3
    replicas: int = 3
    partitioning: PartitioningType = "hash"
    heartbeat_ms: int = 50
    election_ms: int = 200
    drift: float = 0.02
    """Clocks run faster or slower by up to this share."""
    segment_bytes: int = 8 * 1024
    """The segment size of a node's log."""
    node_snapshot_bytes: int = 32 * 1024
    group_snapshot_bytes: int = 4 * 1024
    chunk_bytes: int = 512
    copy_bytes_per_s: float = 100_000
    part_keys: int = 2
    """The number of keys that a move sends to another group in one batch."""
    few_changes: int = 1
    move_chunk_bytes: int = 512 * 1024
    wipes: float = 0
    """The expected number of lost disks."""
    network: NetworkOptions = NetworkOptions()
    disk_ns: int = 300_000
    clients: ClientOptions = ClientOptions()
    chaos_ns: int = 8_000 * MS
    """The length of the phase in which faults and moves start."""
    recovery_ns: int = 30_000 * MS
    """How long the store may take to settle after the faults."""
    orders: float = 5
    """The expected number of moves, splits, merges and cancellations."""
    aimed: float = 4
    """The expected number of faults timed at a step of a move."""
    faults: dict[str, float] = {}
    """The expected number of faults of each kind per run."""
    mitigations: float = 0
    """The expected number of orders to cache keys, to add read replicas, or to undo that.

    With any, the mitigator itself runs too, with its default actions.
    """
    lease_ms: int = 500

    @property
    def names(self) -> tuple[str, ...]:
        """The names of all nodes."""
        return tuple(f"n{number}" for number in range(1, self.nodes + 1))


def draw_options(rng: Random) -> Options:
    """Draws a run's options from the seed's random stream `options`."""
    nodes = rng.choice((3, 3, 4, 4, 5))
    heartbeat_ms = rng.choice((40, 60, 100))
    intensity = rng.choice((0.0, 0.5, 1.0, 1.5))
    delay_ns = rng.choice((MS // 5, MS, 5 * MS))
    return Options(
        nodes=nodes,
        directory=rng.choice((1, 3, 3)),
        shards=rng.randint(2, 4),
        replicas=rng.choice((1, 2, 3, 3, 3)),
        partitioning=rng.choice(("range", "hash", "consistentHash", "directory")),
        heartbeat_ms=heartbeat_ms,
        election_ms=heartbeat_ms * rng.randint(3, 6),
        drift=rng.choice((0.0, 0.02)),
        segment_bytes=rng.choice((4, 16)) * 1024,
        node_snapshot_bytes=rng.choice((8, 32, 128)) * 1024,
        group_snapshot_bytes=rng.choice((1, 4, 16)) * 1024,
        chunk_bytes=rng.choice((256, 4096)),
        copy_bytes_per_s=rng.choice((200, 2000, 1_000_000)),
        part_keys=rng.randint(1, 4),
        few_changes=rng.randint(0, 2),
        network=NetworkOptions(
            delay_ns=delay_ns,
            loss=rng.choice((0.0, 0.0, 0.02)),
            duplicate=rng.choice((0.0, 0.05)),
            reorder=rng.choice((0.0, 0.0, 0.1)),
        ),
        disk_ns=rng.choice((MS // 5, 2 * MS, 8 * MS)),
        clients=ClientOptions(
            count=rng.randint(3, 6),
            operations=rng.choice((160, 320)),
            keys=rng.randint(1, 4),
            sessions=0.0,
            reads=rng.choice((0.3, 0.8)),
            patience_ns=rng.choice((400, 2500)) * MS,
            wander=rng.choice((0.2, 1.0)),
            attempts=rng.randint(3, 10),
        ),
        orders=rng.choice((3, 6, 10)),
        aimed=rng.choice((0, 6, 12)),
        faults={kind: mean * intensity for kind, mean in _MEAN_FAULT_COUNTS.items() if rng.random() < 0.6},
        move_chunk_bytes=48 if rng.random() < 0.2 else 512 * 1024,
        wipes=rng.choice((0, 0, 4)),
        mitigations=rng.choice((4, 8)),
        lease_ms=rng.choice((100, 500, 1000)),
    )
