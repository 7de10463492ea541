"""Validates a group's configuration."""

from faultlab.contract.group import GroupConfig, GroupMember

from ..errors import ConfigError
from .system import HostedSystem

MAX_MEMBERS = 32


def check_config(system: HostedSystem, config: GroupConfig, member: str) -> GroupMember:
    """Returns the entry of `member`; raises ConfigError for settings that no member could run with."""
    names = [peer.name for peer in config.members]
    if not 1 <= len(names) <= MAX_MEMBERS:
        raise ConfigError(f"members: {len(names)} of them; a group has 1 to {MAX_MEMBERS}")
    if len(set(names)) != len(names):
        raise ConfigError(f"members: a name occurs twice in {', '.join(names)}; name each once")
    if member not in names:
        raise ConfigError(f"member {member!r} is not among the members ({', '.join(names)})")
    group = group_members_by_role(system, config)
    _check_members(system, config, group)
    if not config.data_dir:
        raise ConfigError('dataDir is ""; name the directory where members keep their data, such as /data')
    if config.tick_ms < 1:
        raise ConfigError(f"tickMs is {config.tick_ms}; it must be at least 1")
    _check_rules(system, config, names)
    try:
        system.parse_settings(config.settings, group)
    except ValueError as error:
        raise ConfigError(f"settings: {error}") from error
    entry = config.members[names.index(member)]
    if entry.role not in system.roles:
        raise ConfigError(f"{member} has the role {entry.role}, which another program runs")
    return entry


def _check_members(system: HostedSystem, config: GroupConfig, group: dict[str, tuple[str, ...]]) -> None:
    """Raises ConfigError unless each member has a valid name and a known role, and each required role a
    member.
    """
    for peer in config.members:
        if "#" in peer.name or "/" in peer.name or not peer.name:
            raise ConfigError(f"members: {peer.name!r} is not a valid name; use neither '#' nor '/'")
        if peer.role not in group:
            roles = ", ".join(group)
            raise ConfigError(f"members: the role of {peer.name} is {peer.role!r}; it must be one of {roles}")
    for role, members in group.items():
        if not members and role not in system.optional_roles:
            raise ConfigError(f"members: there is no {role}; {system.name} needs one of each role at least")


def _check_rules(system: HostedSystem, config: GroupConfig, names: list[str]) -> None:
    """Raises ConfigError unless the rules to break exist, as well as the members that are to break them."""
    if config.break_rule is not None and config.break_rule not in system.rules:
        raise ConfigError(f"breakRule is {config.break_rule!r}; it must be one of {', '.join(system.rules)}")
    for name, rule in config.member_rules.items():
        if name not in names:
            raise ConfigError(f"memberRules: {name!r} is not among the members ({', '.join(names)})")
        if rule not in system.rules:
            raise ConfigError(f"memberRules: {rule!r} must be one of {', '.join(system.rules)}")


def group_members_by_role(system: HostedSystem, config: GroupConfig) -> dict[str, tuple[str, ...]]:
    """Returns the names of all members and servers by role."""
    group: dict[str, tuple[str, ...]] = {}
    for role in (*system.roles, *system.drivers):
        group[role] = tuple(peer.name for peer in config.members if peer.role == role)
    return group
