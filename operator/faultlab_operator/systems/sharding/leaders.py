"""Derives from the nodes' events which shard owned a key, and which node led it, at any time. Pure."""

from array import array
from collections import defaultdict
from functools import cached_property
from itertools import batched
from typing import NamedTuple

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.sharding import GroupLed, Handover, LoadSample, MitigationNotice
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.outages import Attempt


class ShardLeader(NamedTuple):
    node: str
    group: int | None
    """The Raft group that has the shard, which changes with a move.

    None if only snapshots show the leader.
    """
    since_ns: int


class ShardHistory:
    """The owners and leaders of a run's shards over time. Times are nanoseconds on the history's clock."""

    def __init__(self, run: SystemRun) -> None:
        self._run = run
        self._events = sorted(
            ((event.time_ns, event) for event in run.events if event.time_ns is not None),
            key=lambda pair: pair[0],
        )
        self._handovers: dict[Handover, int] = {}
        self._elections: dict[int | None, list[tuple[int, int, str]]] = {}
        """The (term, time, winner) of each election, by group."""
        self._samples: list[tuple[int, LoadSample]] = []
        for time_ns, event in self._events:
            if event.type == "Took" and (handover := facts_of(event, Handover)):
                # A new leader may report its predecessor's handover again.
                self._handovers.setdefault(handover, time_ns)
            elif (led := facts_of(event, GroupLed)) and event.subject:
                self._elections.setdefault(led.group, []).append((event.term or 0, time_ns, event.subject))
            elif snapshot := facts_of(event, LoadSample):
                self._samples.append((time_ns, snapshot))

    def list_shards(self, time_ns: int) -> list[int]:
        """Returns the shards that own keys at this time, which excludes merged ones."""
        taken = self._list_handovers(time_ns)
        borders: set[str] = set()
        for handover in taken:
            for token_range in handover.places:
                borders.update(border or "" for border in token_range)
        owners = {shard for border in borders if (shard := _find_owner(taken, border))}
        return sorted(
            owners | (self._get_sampled_leaders(time_ns).keys() - {handover.shard for handover in taken})
        )

    def leader(self, shard: int, time_ns: int) -> ShardLeader | None:
        """Returns the node that was elected last for the shard by this time.

        Without a known election, returns the leader in the load samples, or else None.
        """
        group = next(
            (handover.group for handover in self._list_handovers(time_ns) if handover.shard == shard), None
        )
        elections = [election for election in self._elections.get(group, ()) if election[1] <= time_ns]
        if group is None or not elections:
            sampled = self._get_sampled_leaders(time_ns).get(shard)
            return ShardLeader(sampled, None, time_ns) if sampled else None
        _, since_ns, node = max(elections)
        return ShardLeader(node, group, since_ns)

    def find_successor(self, shard: int, old: ShardLeader, start_ns: int, end_ns: int) -> ShardLeader | None:
        """Returns the first other node to lead the shard in the interval, by election or move; else None."""
        for time_ns, event in self._events:
            if start_ns < time_ns <= end_ns and event.type in ("ShardLed", "Took", "LoadSeen"):
                new = self.leader(shard, time_ns)
                if new is not None and new.node != old.node:
                    return new._replace(since_ns=time_ns)
        return None

    def list_writes(self, shard: int, time_ns: int) -> list[Attempt]:
        """Returns the whole run's writes to the tokens that the shard owned at this time, by their start."""
        taken = self._list_handovers(time_ns)
        writes: list[Attempt] = []
        for token, numbers in self._writes_by_token.items():
            if _find_owner(taken, token) == shard:
                writes += (
                    Attempt(start, end, ok == 1) for start, end, ok in batched(numbers, 3, strict=True)
                )
        return sorted(writes)

    def _list_handovers(self, time_ns: int) -> list[Handover]:
        """Returns the `Took` handovers up to this time, the latest first."""
        return [handover for handover, at_ns in reversed(self._handovers.items()) if at_ns <= time_ns]

    @cached_property
    def _writes_by_token(self) -> dict[str, array[int]]:
        """The fields of each write's `Attempt` by hex token, since a long run's objects do not fit in memory.

        Empty if a mitigation stored keys under other names.
        """
        # Imported late: its table of slots takes 1 MB, and the operator's own process judges nothing.
        from faultlab.systems.sharding.placement.space import TokenSpace

        mitigations = {
            notice.cure
            for event, notice in with_facts(self._run.events, MitigationNotice)
            if event.type == "CureApplied"
        }
        if mitigations & {"scatter", "subShard"}:
            return {}  # These store a key under other names, so the key no longer identifies its shard.
        partitioning = self._run.settings.get("partitioning") or {}
        space = TokenSpace(
            "keys" if partitioning.get("type") == "range" else "slots",
            partitioning.get("hashFunction") or "crc16",
        )
        by_token: dict[str, array[int]] = defaultdict(lambda: array("q"))
        for op in self._run.operations:
            if op.is_write and op.key is not None:
                by_token[space.token_of(op.key.encode()).hex()].extend(Attempt.from_operation(op))
        return by_token

    def _get_sampled_leaders(self, time_ns: int) -> dict[int, str]:
        """Returns each shard's leader from the last load snapshot up to this time.

        For a store that is older than the run nothing else is known, because its earlier events are not
        recorded.
        """
        for at_ns, snapshot in reversed(self._samples):
            if at_ns <= time_ns:
                return {int(name.removeprefix("shard ")): node for name, node in snapshot.led.items()}
        return {}


def _find_owner(latest_first: list[Handover], token: str) -> int | None:
    """Returns the shard that last took the token, or None.

    Tokens are in hex, which sorts as their bytes do.
    """
    for handover in latest_first:
        if any(start <= token and (end is None or token < end) for start, end in handover.places):
            return handover.shard
    return None
