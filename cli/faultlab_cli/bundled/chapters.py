"""The chapters of the scenario library, in the order of a course on distributed systems."""

from collections.abc import Mapping
from typing import Final

PUBLISHED_FINDINGS: Final = "Published findings"
CHAPTERS: Final[Mapping[str, str]] = {
    "Fundamental Concepts": "fallacy-*",
    "Consistency Models": "etcd-serializable-reads quorum-stale-reads quorum-read-goes-back "
    "quorum-clients-* multi-leader-causal multi-leader-as-it-comes",
    "Consensus Protocols": "*-proposers *-leader-partition raft-failover-* flapping-link* majority-lost "
    "raft-limit raft-distributed-load",
    "Data Partitioning & Replication": "quorum-* node-* celebrity-* moving-hot-spot sequential-ids zipf "
    "slow-node directory-fails-over partition-during-a-move redis-sentinel-* postgres-* multi-leader-* "
    "incident consistent-hashing redis-cluster-* valkey-*",
    "Distributed Transactions": "two-phase-commit-* saga-* choreography no-transactions slow-participant "
    "read-model-lags replay lost-update read-skew write-skew long-fork serializable-failover",
    "Clocks & Ordering": "timestamps-* raft-clock-* quorum-last-writer-wins quorum-vector-clocks",
    "Failure Modes": "nemesis-* raft-slow-* raft-lossy-network raft-fsync-fails raft-leader-disk-full "
    "raft-leader-paused raft-leader-starved redis-power-failure rolling-kills zone-goes-dark "
    "byzantine-* raft-leader-lies retry-* optional-dependency *-node-loss *-zone-loss",
    "Message Queues & Event-Driven Architecture": "dual-write-* outbox-skips delivery* queue-or-log "
    "consumers-on-* log-retention broker-*",
    "Key Theorems & Results": "cap cap-* pacelc",
    "Common Interview Questions: Distributed Locks": "lock-* redlock-* late-write",
    PUBLISHED_FINDINGS: "nats-* mongodb-* mysql-* kafka-*",
}
"""The names of each chapter's scenarios, or patterns with one `*`. The longest match wins."""
OTHER: Final = "Other"


def find_chapter(scenario: str) -> str:
    """Returns the title of the chapter whose longest pattern matches the scenario's name, or else OTHER."""
    matches: list[tuple[int, str]] = []
    for chapter, patterns in CHAPTERS.items():
        matches += [(len(pattern), chapter) for pattern in patterns.split() if _matches(scenario, pattern)]
    return max(matches)[1] if matches else OTHER


def _matches(name: str, pattern: str) -> bool:
    """Returns whether the pattern fits the name. `fnmatch` would compile a regex for each of them."""
    prefix, star, suffix = pattern.partition("*")
    return name.startswith(prefix) and name.endswith(suffix) if star else name == pattern
