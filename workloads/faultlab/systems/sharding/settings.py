"""Derives one node's settings from the store's configuration."""

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.contract.sharding import ShardsConfig
from faultlab.runtime.errors import ConfigError

from .placement.partition import PlacementError, first_map

MAX_NODES = 32


def check_config(config: ShardsConfig, member: str) -> PeerAddress:
    """The address of the node `member`; raises ConfigError for settings that no node could run with."""
    names = [node.address.name for node in config.settings.nodes]
    if not 1 <= len(names) <= MAX_NODES:
        raise ConfigError(f"settings.nodes: {len(names)} of them; a store has 1 to {MAX_NODES}")
    if member not in names:
        raise ConfigError(f"node {member!r} is not among settings.nodes ({', '.join(names)})")
    strangers = sorted(set(config.directory) - set(names))
    if strangers or len(config.directory) % 2 == 0:
        wrong = f"{', '.join(strangers)} are not among the nodes" if strangers else "their number must be odd"
        raise ConfigError(f"directory: {wrong}; name 1 or 3 of {', '.join(names)}")
    if not config.data_dir:
        raise ConfigError('dataDir is ""; name the directory that holds this node\'s log, such as /data')
    if config.heartbeat_interval_ms < 5 or config.election_timeout_ms < 2 * config.heartbeat_interval_ms:
        raise ConfigError(
            f"electionTimeoutMs {config.election_timeout_ms} must be at least twice heartbeatIntervalMs"
            f" {config.heartbeat_interval_ms}, and that at least 5"
        )
    try:
        first_map(config.partitioning, config.shards, config.replicas, config.settings.nodes)
    except PlacementError as error:
        raise ConfigError(str(error)) from error
    return config.settings.nodes[names.index(member)].address


def group_settings(config: ShardsConfig) -> RaftConfig:
    """Returns the settings of a group's Raft node; its bounds are the group's share of the node's."""
    return RaftConfig(
        cluster=config.cluster,
        members=(),
        election_timeout_ms=config.election_timeout_ms,
        heartbeat_interval_ms=config.heartbeat_interval_ms,
        reads="follower",
        on_follower="redirect",
        snapshot_log_bytes=4 * 1024 * 1024,
        max_uncommitted_bytes=8 * 1024 * 1024,
    )
