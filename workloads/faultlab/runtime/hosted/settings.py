"""Derives one member's settings from the group's configuration."""

from faultlab.contract.group import GroupConfig, GroupMember

from ..errors import ConfigError
from .system import HostedSystem

MAX_MEMBERS = 32


def check_config(system: HostedSystem, config: GroupConfig, member: str) -> GroupMember:
    """The entry of `member`; raises ConfigError for settings that no member could run with."""
    names = [peer.name for peer in config.members]
    if not 1 <= len(names) <= MAX_MEMBERS:
        raise ConfigError(f"members: {len(names)} of them; a group has 1 to {MAX_MEMBERS}")
    if len(set(names)) != len(names):
        raise ConfigError(f"members: a name occurs twice in {', '.join(names)}; name each once")
    if member not in names:
        raise ConfigError(f"member {member!r} is not among the members ({', '.join(names)})")
    for peer in config.members:
        if "#" in peer.name or "/" in peer.name or not peer.name:
            raise ConfigError(f"members: {peer.name!r} is not a valid name; use neither '#' nor '/'")
        if peer.role not in system.roles:
            roles = ", ".join(system.roles)
            raise ConfigError(f"members: the role of {peer.name} is {peer.role!r}; it must be one of {roles}")
    missing = [role for role in system.roles if not group_of(config, role)]
    if missing:
        raise ConfigError(f"members: there is no {missing[0]}; {system.name} needs one of each role at least")
    if not config.data_dir:
        raise ConfigError('dataDir is ""; name the directory where members keep their memory, such as /data')
    if config.tick_ms < 1:
        raise ConfigError(f"tickMs is {config.tick_ms}; it must be at least 1")
    if config.break_rule is not None and config.break_rule not in system.rules:
        raise ConfigError(f"breakRule is {config.break_rule!r}; it must be one of {', '.join(system.rules)}")
    return config.members[names.index(member)]


def group_of(config: GroupConfig, role: str) -> tuple[str, ...]:
    """The names of those that have a role."""
    return tuple(peer.name for peer in config.members if peer.role == role)
