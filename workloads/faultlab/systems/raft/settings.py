"""Derives the settings of a member's components from its configuration file."""

import logging

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.runtime.errors import ConfigError
from faultlab.systems.raft.core.config import CoreConfig
from faultlab.systems.raft.core.configuration import NodeId
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.node.membership import MAX_MEMBERS, check_addresses

from .rules import RULES, parse_rule
from .storage.log_writer import StorageSettings

log = logging.getLogger("faultlab.raft")

TICKS_PER_HEARTBEAT = 5

_MAX_SEGMENT_BYTES = 64 * 1024 * 1024
_MIN_SEGMENT_BYTES = 1024 * 1024
_SEGMENTS_PER_SNAPSHOT = 4
"""Only whole segments are dropped after a snapshot, so the log can exceed its limit by one segment."""


def check_config(config: RaftConfig, member: str) -> PeerAddress:
    """Validates the configuration, and returns the address of `member`; raises ConfigError."""
    names = [peer.name for peer in config.members]
    if not 1 <= len(names) <= MAX_MEMBERS:
        raise ConfigError(f"members: {len(names)} of them; a cluster has 1 to {MAX_MEMBERS}")
    if len(set(names)) != len(names):
        raise ConfigError(f"members: a name occurs twice in {', '.join(names)}; name each once")
    if member not in names:
        raise ConfigError(
            f"member {member!r} is not among the members ({', '.join(names)}) of the configuration"
        )
    if not config.data_dir:
        raise ConfigError('dataDir is ""; name the directory that holds this member\'s log, such as /data')
    unknown_names = sorted(config.priorities.keys() - set(names))
    if unknown_names:
        # This is only a warning, because the member may join later or may have left.
        log.warning("priorities: no member is called %s (members: %s)", unknown_names, ", ".join(names))
    for peer in config.members:
        if "#" in peer.name or "/" in peer.name or not peer.name:
            raise ConfigError(f"members: {peer.name!r} is not a valid name; use neither '#' nor '/'")
        if peer.id is not None and peer.id.partition("#")[0] != peer.name:
            raise ConfigError(
                f"members: {peer.id!r} is not an id of {peer.name}; it is the name, or NAME#INDEX"
            )
    try:
        check_addresses(config.members)
        config.check_settings()
    except ValueError as error:
        raise ConfigError(str(error)) from error
    _check_timers(config)
    if config.break_rule is not None and config.break_rule not in RULES:
        raise ConfigError(f"breakRule is {config.break_rule!r}; it must be one of {', '.join(RULES)}")
    return config.members[names.index(member)]


def _check_timers(config: RaftConfig) -> None:
    """Raises ConfigError for an invalid heartbeat interval or election timeout."""
    if config.heartbeat_interval_ms < 1:
        raise ConfigError(f"heartbeatIntervalMs is {config.heartbeat_interval_ms}; it must be at least 1")
    if config.election_timeout_ms < 2 * config.heartbeat_interval_ms:
        raise ConfigError(
            f"electionTimeoutMs is {config.election_timeout_ms}; it must be at least twice"
            f" heartbeatIntervalMs ({config.heartbeat_interval_ms})"
        )


def tick_s(config: RaftConfig) -> float:
    """Returns the length of a tick in seconds."""
    return config.heartbeat_interval_ms / 1000 / TICKS_PER_HEARTBEAT


def make_core_config(config: RaftConfig, member_id: NodeId) -> CoreConfig:
    """Returns the Raft core's settings for one member, with durations converted to ticks."""
    tick = tick_s(config)
    return CoreConfig(
        **config.get_settings(),
        id=member_id,
        election_ticks=max(TICKS_PER_HEARTBEAT + 1, round(config.election_timeout_ms / 1000 / tick)),
        heartbeat_ticks=TICKS_PER_HEARTBEAT,
        votes_unconfigured=False,
        tick_ns=round(tick * 1e9),
        log_version=LOG_VERSION,
        break_rule=parse_rule(config.break_rule),
    )


def make_storage_settings(config: RaftConfig) -> StorageSettings:
    """Returns settings whose segment size is a bounded fraction of `snapshot_log_bytes`."""
    segment = config.snapshot_log_bytes // _SEGMENTS_PER_SNAPSHOT
    return StorageSettings(segment_bytes=min(max(segment, _MIN_SEGMENT_BYTES), _MAX_SEGMENT_BYTES))
