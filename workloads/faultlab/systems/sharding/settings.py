"""Derives one node's settings from the store's configuration."""

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.contract.sharding import ShardsConfig
from faultlab.runtime.errors import ConfigError

from .groups.shared_log import SharedLogSettings
from .placement.partition import PlacementError, make_initial_map

MAX_NODES = 32
_MIN_SEGMENT_BYTES = 1024 * 1024
_SEGMENTS_PER_LOG = 4
_GROUP_LOGS_PER_LOG = 16
"""A group takes its snapshot when its own entries would fill this fraction of the node's log."""


def check_config(config: ShardsConfig, member: str) -> PeerAddress:
    """Validates the configuration, and returns the address of the node `member`; raises ConfigError."""
    names = [node.address.name for node in config.settings.nodes]
    if not 1 <= len(names) <= MAX_NODES:
        raise ConfigError(f"settings.nodes: {len(names)} of them; a store has 1 to {MAX_NODES}")
    if member not in names:
        raise ConfigError(f"node {member!r} is not among settings.nodes ({', '.join(names)})")
    unknown_names = sorted(set(config.directory) - set(names))
    if unknown_names or len(config.directory) % 2 == 0:
        problem = (
            f"{', '.join(unknown_names)} are not among the nodes"
            if unknown_names
            else "their number must be odd"
        )
        raise ConfigError(f"directory: {problem}; name 1 or 3 of {', '.join(names)}")
    if not config.data_dir:
        raise ConfigError('dataDir is ""; name the directory that holds this node\'s log, such as /data')
    if config.heartbeat_interval_ms < 5 or config.election_timeout_ms < 2 * config.heartbeat_interval_ms:
        raise ConfigError(
            f"electionTimeoutMs {config.election_timeout_ms} must be at least twice heartbeatIntervalMs"
            f" {config.heartbeat_interval_ms}, and that at least 5"
        )
    try:
        make_initial_map(config.partitioning, config.shards, config.replicas, config.settings.nodes)
    except PlacementError as error:
        raise ConfigError(str(error)) from error
    return config.settings.nodes[names.index(member)].address


def make_log_settings(config: ShardsConfig) -> SharedLogSettings:
    """Returns the settings of the log that a node's groups share."""
    log_bytes = config.snapshot_log_bytes
    return SharedLogSettings(max(log_bytes // _SEGMENTS_PER_LOG, _MIN_SEGMENT_BYTES), log_bytes)


def make_group_settings(config: ShardsConfig) -> RaftConfig:
    """Returns the settings of a group's Raft node, with small limits because the groups share a process."""
    return RaftConfig(
        cluster=config.cluster,
        members=(),
        election_timeout_ms=config.election_timeout_ms,
        heartbeat_interval_ms=config.heartbeat_interval_ms,
        reads="follower",
        on_follower="redirect",
        snapshot_log_bytes=config.snapshot_log_bytes // _GROUP_LOGS_PER_LOG,
        max_uncommitted_bytes=8 * 1024 * 1024,
    )
