"""Indexes a map's key rules, and defines the prefixes by which a request shows that it knows them.

A rule reaches nodes at different times. A key that it relocates must not be read at its old location, so the
shard's leader refuses requests for the key unless the sender marks them as knowing the rule.
"""

from ..placement.shard_map import Cached, Scattered, ShardMap, SubSharded
from .covering import COVERED
from .keys import all_keys

RULE_APPLIED = b"\xc1\xc3"
"""A command prefix which says that the sender has applied the rule for the key."""
IF_RULE_KNOWN = b"\xc1\xc2"
"""The prefix with which a node asks to write an unmigrated counter's parts. It is always refused."""
NOT_MIGRATED = "a counter that an older version split is folded once every node runs this one"
"""Why a command has to wait for a counter's migration (directory/counter_migration.py)."""


def strip_rule_prefix(command: bytes) -> bytes:
    """Returns the command without its RULE_APPLIED or IF_RULE_KNOWN prefix."""
    return command[len(RULE_APPLIED) :] if command.startswith((RULE_APPLIED, IF_RULE_KNOWN)) else command


class RuleBook:
    """Indexes the hot-key rules of one map."""

    def __init__(self, shard_map: ShardMap | None) -> None:
        self.cached: dict[bytes, Cached] = {}
        self.counters: dict[bytes, SubSharded] = {}
        self.scattered: list[Scattered] = []
        self.unmigrated: dict[bytes, SubSharded] = {}
        """The split counters whose parts are stored as keys."""
        if shard_map is None:
            return
        for rule in shard_map.rules:
            match rule:
                case Cached():
                    self.cached[rule.key] = rule
                case SubSharded():
                    self.counters[rule.key] = rule
                    if rule.key in shard_map.counted_since:
                        self.unmigrated[rule.key] = rule
                case Scattered():
                    self.scattered.append(rule)

    def __bool__(self) -> bool:
        return bool(self.cached or self.counters or self.scattered)

    def find_relocating_rule(self, key: bytes) -> SubSharded | Scattered | None:
        """Returns the rule that stores the key under other names, or None."""
        counter = self.unmigrated.get(key)
        if counter is not None or not self.scattered:
            return counter
        return next(
            (rule for rule in self.scattered if key >= rule.first and key.startswith(rule.prefix)), None
        )

    def has_rule(self, key: bytes) -> bool:
        """Returns whether a rule serves the key elsewhere than at its shard's leader."""
        return key in self.cached or self.find_relocating_rule(key) is not None

    def conflicts_with(self, command: bytes) -> bool:
        """Returns whether this node and the sender disagree on a rule that the command depends on."""
        if command[0] == COVERED:
            return command.startswith(IF_RULE_KNOWN)
        if not self.unmigrated and not self.scattered:
            return False
        return any(map(self.find_relocating_rule, all_keys(command)))
