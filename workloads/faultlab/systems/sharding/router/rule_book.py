"""The rules of a map, by the keys that they are for; and how a request says that it knows them.

A rule reaches nodes at different times. A key that it relocates must not be read at its old location, so the
shard's leader refuses requests for it unless the sender marks them as knowing the rule.
"""

from collections.abc import Iterable

from faultlab.systems.raft.kv.data.instruction import Op

from ..placement.shard_map import Cached, KeyRule, Scattered, SubSharded
from .covering import COVERED
from .keys import all_keys, first_key

KNOWING = b"\xc1\xc3"
"""A command prefix: the sender knows the rule for the key."""
IF_KNOWN = b"\xc1\xc2"
"""A prefix for a counter read that only a leader which also knows the rule may answer."""


def plain(command: bytes) -> bytes:
    """The command without what its sender knows."""
    return command[len(KNOWING) :] if command.startswith((KNOWING, IF_KNOWN)) else command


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

    def moved(self, key: bytes) -> SubSharded | Scattered | None:
        """The rule by which a key is elsewhere, or in other places as well."""
        counter = self.counters.get(key)
        if counter is not None or not self.scattered:
            return counter
        return next((r for r in self.scattered if key >= r.first and key.startswith(r.prefix)), None)

    def has(self, key: bytes) -> bool:
        """Whether there is any rule for it."""
        return key in self.cached or self.moved(key) is not None

    def forbids(self, command: bytes) -> bool:
        """Whether this node and the sender disagree on a rule that the command depends on. Incrementing a
        sub-sharded counter does not: its key keeps counting."""
        if command[0] == COVERED:
            return command.startswith(IF_KNOWN) and first_key(plain(command)) not in self.counters
        if not self.counters and not self.scattered:
            return False
        adds = command[1] == Op.INCR and command[0] < 0xA0
        rules = map(self.moved, all_keys(command))
        return any(rule is not None and not (adds and isinstance(rule, SubSharded)) for rule in rules)
