"""Indexes a map's key rules, and defines the prefixes by which a request shows that it knows them.

A rule reaches nodes at different times. A key that it relocates must not be read at its old location, so the
shard's leader refuses requests for the key unless the sender marks them as knowing the rule.
"""

from collections.abc import Iterable

from faultlab.systems.raft.kv.data.instruction import Op

from ..placement.shard_map import Cached, KeyRule, Scattered, SubSharded
from .covering import COVERED
from .keys import all_keys, first_key

RULE_APPLIED = b"\xc1\xc3"
"""A command prefix which says that the sender has applied the rule for the key."""
IF_RULE_KNOWN = b"\xc1\xc2"
"""A prefix for a counter read that only a node which also knows the rule may serve."""


def strip_rule_prefix(command: bytes) -> bytes:
    """Returns the command without its RULE_APPLIED or IF_RULE_KNOWN prefix."""
    return command[len(RULE_APPLIED) :] if command.startswith((RULE_APPLIED, IF_RULE_KNOWN)) else command


class RuleBook:
    """Indexes the hot-key rules of one map."""

    def __init__(self, rules: Iterable[KeyRule]) -> None:
        self.cached: dict[bytes, Cached] = {}
        self.counters: dict[bytes, SubSharded] = {}
        self.scattered: list[Scattered] = []
        for rule in rules:
            match rule:
                case Cached():
                    self.cached[rule.key] = rule
                case SubSharded():
                    self.counters[rule.key] = rule
                case Scattered():
                    self.scattered.append(rule)

    def __bool__(self) -> bool:
        return bool(self.cached or self.counters or self.scattered)

    def find_relocating_rule(self, key: bytes) -> SubSharded | Scattered | None:
        """Returns the rule that stores the key under other names, or None."""
        counter = self.counters.get(key)
        if counter is not None or not self.scattered:
            return counter
        return next(
            (rule for rule in self.scattered if key >= rule.first and key.startswith(rule.prefix)), None
        )

    def has_rule(self, key: bytes) -> bool:
        """Returns whether any rule applies to the key."""
        return key in self.cached or self.find_relocating_rule(key) is not None

    def conflicts_with(self, command: bytes) -> bool:
        """Returns whether this node and the sender disagree on a rule that the command depends on.

        An increment of a sub-sharded counter does not depend on the rule, because the key itself keeps
        counting.
        """
        if command[0] == COVERED:
            return (
                command.startswith(IF_RULE_KNOWN)
                and first_key(strip_rule_prefix(command)) not in self.counters
            )
        if not self.counters and not self.scattered:
            return False
        is_increment = command[1] == Op.INCR and command[0] < 0xA0
        rules = map(self.find_relocating_rule, all_keys(command))
        return any(rule is not None and not (is_increment and isinstance(rule, SubSharded)) for rule in rules)
