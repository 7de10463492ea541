"""Builds a member's `/status`, its INFO reply and the values of `/metrics`."""

from collections.abc import Iterable

from faultlab import __version__
from faultlab.contract.member import ConfigurationStatus, MemberIdentity, RaftStatus
from faultlab.systems.raft.core.configuration import NodeId, name_of
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.node.raft_node import RaftNode

from .storage.store import Storage


def build_configuration_status(core: Raft) -> ConfigurationStatus:
    """Returns the configuration in force, with each member's name and id."""
    configuration = core.configuration
    return ConfigurationStatus(
        core.configuration_index,
        _to_identities(configuration.voters),
        _to_identities(configuration.outgoing),
        _to_identities(configuration.learners),
    )


def _to_identities(ids: Iterable[NodeId]) -> tuple[MemberIdentity, ...]:
    """Pairs each member id with the member's name, for the status."""
    return tuple(MemberIdentity(name_of(member_id), member_id) for member_id in ids)


def explain_not_ready(node: RaftNode, replay_until: int) -> str | None:
    """Returns why the member cannot serve, or None if it can.

    `replay_until` is the commit index at start-up, which must have been applied again.
    """
    core = node.core
    applied = node.store.applied_index
    if applied < replay_until:
        return f"replaying the log: {applied} of {replay_until} entries applied"
    if not core.configuration.voters:
        return "waiting for the leader to add this member"
    if node.member_id not in core.configuration.members:
        return "this member was removed from the cluster"
    if core.leader is None:
        return "no leader is known"
    if node.snapshots.loading:
        return "loading a snapshot"
    return None


def build_status(
    node: RaftNode, storage: Storage, cluster: str, started_at: str, reason: str | None
) -> RaftStatus:
    """Returns the document served at `/status`: the member's role, term, log indexes, configuration and
    followers. `reason` is why the member is not ready, or None.
    """
    core = node.core
    return RaftStatus(
        system="raft",
        cluster=cluster,
        member=name_of(node.member_id),
        role=core.role,
        term=core.term,
        leader=None if core.leader is None else name_of(core.leader),
        commit_index=core.commit,
        applied_index=node.store.applied_index,
        last_index=core.last_index,
        peers={name_of(peer): progress for peer, progress in core.progress.items()},
        version=__version__,
        started_at=started_at,
        ready=reason is None,
        id=node.member_id,
        configuration=build_configuration_status(core),
        snapshot_index=core.snapshot.index,
        first_index=core.first_index,
        log_bytes=storage.log_bytes,
        language=LOG_VERSION,
        language_needed=node.store.log_version,
    )


def build_info(status: RaftStatus, keys: int, expiring: int) -> dict[str, dict[str, object]]:
    """Returns the Raft, Replication and Keyspace sections of the reply to Redis' INFO command.

    `expiring` is the number of keys that have a deadline.
    """
    return {
        "Raft": {
            "cluster": status.cluster,
            "member": status.member,
            "member_id": status.id,
            "raft_role": status.role,
            "term": status.term,
            "leader": status.leader or "",
            "commit_index": status.commit_index,
            "applied_index": status.applied_index,
            "last_index": status.last_index,
            "first_index": status.first_index,
            "snapshot_index": status.snapshot_index,
        },
        "Replication": {"role": "master" if status.role == "leader" else "slave"},
        "Keyspace": {"db0": f"keys={keys},expires={expiring},avg_ttl=0"},
    }


def collect_gauges(node: RaftNode, storage: Storage) -> dict[str, tuple[str, float]]:
    """Returns the node's gauges by name, each as (help text, value)."""
    core = node.core
    configuration = core.configuration
    return {
        "raft_is_leader": ("1 when this member leads.", float(core.role == "leader")),
        "raft_term": ("The current term.", core.term),
        "raft_commit_index": ("The highest committed index known.", core.commit),
        "raft_applied_index": ("The highest index applied.", node.store.applied_index),
        "raft_first_index": ("The first entry of the log that is still in memory.", core.first_index),
        "raft_last_index": ("The end of the log.", core.last_index),
        "raft_snapshot_index": ("The last entry in the latest snapshot.", core.snapshot.index),
        "raft_voters": ("Members with a vote.", len(configuration.voters)),
        "raft_learners": ("Members without one.", len(configuration.learners)),
        "raft_configuration_joint": (
            "1 while the voters change (joint consensus).",
            float(configuration.joint),
        ),
        "kv_keys": ("Keys held.", len(node.store)),
        "kv_expiring_keys": ("Keys with a deadline.", node.store.expiring_count),
        "kv_sessions": ("Client sessions open.", node.store.session_count),
        "waiting_writes": ("Writes proposed and undecided.", len(node.proposals)),
        "waiting_reads": ("Reads under way.", node.reads.read_count),
        "waiting_forwards": ("Requests forwarded to the leader.", len(node.forwarder)),
        "wal_bytes": ("Length of the write-ahead log.", storage.log_bytes),
        "wal_pending_bytes": ("Bytes buffered while the disk is busy.", storage.pending_bytes),
        "wal_bytes_behind_snapshot": (
            "Bytes written since the latest snapshot; one is due at snapshotLogBytes.",
            storage.bytes_behind_snapshot,
        ),
    }


def collect_counters(node: RaftNode) -> dict[str, tuple[str, float]]:
    """Returns the node's counters by name, each as (help text, value)."""
    return {
        "wal_syncs": ("Group commits since the start.", node.syncs),
        "snapshots_taken": ("Snapshots written since the start.", node.snapshots.taken),
        "snapshots_installed": ("Snapshots loaded from a leader since the start.", node.snapshots.installed),
        "snapshots_refused": (
            "Snapshots from a leader that did not match their checksum, since the start.",
            node.core.snapshots_refused,
        ),
        "snapshot_parts_sent": ("Snapshot chunks sent to followers.", node.snapshots.chunks_sent),
    }
