"""What the settings permit. The same test decides what may be proposed, and what may stay in force.

A *rule* is a mitigation that stays in the shard map: a cached key, a split counter, a shard's extra read
replicas, or scattered keys. A forbidden rule is withdrawn at once, whatever the load and the rate limits. The
exception is scattering, because it has decided where keys are stored. Moves and splits leave no rule behind,
only another placement, so forbidding them merely prevents further ones.

Everything here is a function of the map, so a new leader of the directory needs no memory and no samples.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from faultlab.contract.sharding import Mitigation, MitigationKind
from faultlab.text import format_count, join_names

from ..placement.shard_map import Cached, KeyRule, Scattered, ShardId, ShardMap, SubSharded
from .contract import Action, Decision, DropRule, MergeShard, SetReaders, SetRule
from .formatting import format_key, format_shard


class RuleInForce(NamedTuple):
    """A mitigation that the map shows."""

    mitigation: MitigationKind
    description: str
    """A clause for users, such as "user:7 is cached"."""
    undo: Action | None
    """The action that withdraws the rule. None if that is impossible, or is under way."""
    key: bytes | None = None
    """The key; for `scatter`, the prefix of the keys."""
    shard: ShardId | None = None
    """The shard, for `readReplicas`."""
    is_permanent: bool = False


def find_objections(settings: Mitigation, mitigation: MitigationKind, key: bytes | None) -> dict[str, str]:
    """Returns the settings that forbid a mitigation, by their names in the spec, each with a clause that says
    why. The result is empty if the mitigation is permitted.

    `key` is the key that is cached or split, and None for a mitigation of shards.
    """
    objections: dict[str, str] = {}
    if settings.mode != "act":
        objections["mode"] = f"`mode` is {settings.mode}"
    if mitigation not in settings.allow:
        objections["allow"] = f"`allow` does not list `{mitigation}`"
    if mitigation in ("move", "split") and not settings.moves_per_minute:
        objections["movesPerMinute"] = "`movesPerMinute` is 0"
    if mitigation == "cache" and not settings.stale_reads_ms:
        objections["staleReads"] = "`staleReads` is 0"
    if mitigation == "cache" and _has_any_prefix(key, settings.linearizable_keys):
        objections["linearizableKeys"] = "`linearizableKeys` has a prefix of that key"
    if mitigation == "subShard" and not _has_any_prefix(key, settings.sub_shardable_keys):
        objections["subShardableKeys"] = "`subShardableKeys` has no prefix of that key"
    return objections


def is_cacheable(key: bytes, rules: Iterable[KeyRule]) -> bool:
    """Returns whether no rule splits or scatters the key. Nodes never serve such a key from a cache."""
    return not any(
        (isinstance(rule, SubSharded) and key == rule.key)
        or (isinstance(rule, Scattered) and key.startswith(rule.prefix) and key >= rule.first)
        for rule in rules
    )


def list_rules_in_force(shard_map: ShardMap) -> list[RuleInForce]:
    """Returns the map's key rules, and then the shards that have more read replicas than the spec sets."""
    rules = [
        _describe_key_rule(rule, shard_map.mitigation)
        for rule in shard_map.rules
        if not (isinstance(rule, Scattered) and rule.pending)
    ]
    for shard, placement in sorted(shard_map.shards.items()):
        extra_readers = placement.readers - shard_map.readers
        if extra_readers > 0:
            description = f"{format_shard(shard)} has {format_count(extra_readers, 'extra read replica')}"
            undo = SetReaders(shard, shard_map.readers)
            rules.append(RuleInForce("readReplicas", description, undo, shard=shard))
    return rules


def find_corrections(shard_map: ShardMap) -> Iterator[Decision]:
    """Yields the decisions that withdraw the forbidden rules and the caches that another rule overrides, and
    that give the other cached keys the current `staleReads`.

    A change of `cacheMode` needs no correction, because nodes read it from the map's settings.
    """
    settings = shard_map.mitigation
    for rule in list_rules_in_force(shard_map):
        if rule.undo is None:
            continue
        cached_key = rule.key if rule.mitigation == "cache" else None
        reasons = list(find_objections(settings, rule.mitigation, rule.key).values())
        if cached_key is not None and not is_cacheable(cached_key, shard_map.rules):
            reasons.append("that key is split or scattered")
        if reasons:
            explanation = f"{describe_undo(rule.undo)} because {join_names(reasons)}"
            yield Decision(None, None, rule.undo, explanation)
        elif cached_key is not None:
            desired = Cached(cached_key, settings.stale_reads_ms)
            if desired not in shard_map.rules:
                explanation = (
                    f"{format_key(cached_key)} stays cached, with `staleReads` at {desired.for_ms} ms"
                )
                yield Decision(None, "cache", SetRule(desired), explanation)


def list_forbidden_rules(shard_map: ShardMap) -> list[RuleInForce]:
    """Returns the rules that are still in force, although they are forbidden and can be withdrawn."""
    return [
        rule
        for rule in list_rules_in_force(shard_map)
        if not rule.is_permanent and find_objections(shard_map.mitigation, rule.mitigation, rule.key)
    ]


def describe_undo(undo: Action) -> str:
    """Returns a clause that says which mitigation the action undoes. Raises ValueError if it undoes none."""
    match undo:
        case DropRule(Cached(key)):
            return f"the cache of {format_key(key)} is dropped"
        case DropRule(SubSharded(key)):
            return f"the parts of {format_key(key)} are folded into one counter"
        case SetReaders(shard):
            return f"the extra read replicas of {format_shard(shard)} are withdrawn"
        case MergeShard(source, target):
            return f"{format_shard(source)} is merged back into {format_shard(target)}"
    raise ValueError(f"{undo} undoes no mitigation")


def _describe_key_rule(rule: KeyRule, settings: Mitigation) -> RuleInForce:
    """Returns what a key rule means for clients, and how it is withdrawn."""
    match rule:
        case Cached(key, for_ms):
            is_stale = settings.cache_mode == "ttl"
            terms = f"with answers up to {for_ms} ms old" if is_stale else "under read leases"
            return RuleInForce("cache", f"{format_key(key)} is cached {terms}", DropRule(rule), key)
        case SubSharded(key, parts, written):
            undo = DropRule(rule) if written else None
            return RuleInForce("subShard", f"{format_key(key)} is counted in {parts} parts", undo, key)
        case Scattered(prefix, first, parts):
            description = f"the keys from {format_key(first)} on have one of {parts} hash prefixes"
            return RuleInForce("scatter", description, None, prefix, is_permanent=True)


def _has_any_prefix(key: bytes | None, prefixes: Iterable[str]) -> bool:
    return key is not None and key.startswith(tuple(prefix.encode() for prefix in prefixes))
