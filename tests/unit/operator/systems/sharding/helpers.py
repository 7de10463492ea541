"""A sharded store in small: who leads the directory takes settings, and is as slow as the test says."""

from collections.abc import Sequence
from typing import Any

import msgspec

from faultlab.contract.sharding import (
    DecisionStatus,
    KeyLoad,
    MoveStatus,
    NodeStatus,
    RuleStatus,
    SettingsReply,
    ShardsStatus,
    ShardStatus,
    StoreSettings,
)

from tests.unit.operator.fake_members import FakeMember


class FakeStore:
    """A fake of the state that all nodes of a store share."""

    def __init__(self, nodes: Sequence[FakeMember], count: int) -> None:
        self.nodes = {node.name: node for node in nodes}
        self.known = [node.name for node in nodes[:count]]
        self.leader: str | None = nodes[0].name
        self.orders: list[StoreSettings] = []
        self.slow = 0
        """How many more times `POST /settings` replies that the settings are not reached yet."""
        self.load = 100.0
        self.refused: dict[str, float] = {}
        self.silent: set[str] = set()
        self.moves: tuple[MoveStatus, ...] = ()
        self.hot_keys: tuple[KeyLoad, ...] = ()
        self.decisions: tuple[DecisionStatus, ...] = ()
        self.rules: tuple[RuleStatus, ...] = ()
        self.version = 1
        self.accepts_locations = True
        self.rejoining: set[str] = set()
        for node in nodes:
            node.say_status = lambda name=node.name: self.status_of(name)  # type: ignore[misc]
            node.take_order = lambda _path, body, name=node.name: self.take(name, body)  # type: ignore[misc]

    def status_of(self, name: str) -> ShardsStatus:
        own = ShardsStatus(
            system="shards",
            cluster="demo",
            member=name,
            role="leader" if name == self.leader else "follower",
            term=1,
            leader=self.leader,
            ready=self.nodes[name].ready and name not in self.rejoining,
            rejoining=name in self.rejoining,
            not_ready_reason="it has lost its disk" if name in self.rejoining else None,
            started_at="2026-01-01T00:00:00Z",
            map_version=self.version,
            accepts_locations=self.accepts_locations,
        )
        if name != self.leader:
            return own
        wanted = {node.address.name for node in self.orders[-1].nodes} if self.orders else set(self.known)
        return msgspec.structs.replace(
            own,
            max_to_mean=1.2345,
            nodes=tuple(
                NodeStatus(
                    node,
                    leads=1,
                    holds=3,
                    operations_per_second=self.load,
                    refused_per_second=self.refused.get(node, 0.0),
                    leaving=node not in wanted,
                    silent=node in self.silent,
                )
                for node in self.known
            ),
            shards=tuple(
                ShardStatus(number, (node,), node, "0-99", self.load)
                for number, node in enumerate(self.known, 1)
            ),
            moves=self.moves,
            hot_keys=self.hot_keys,
            decisions=self.decisions,
            rules=self.rules,
        )

    def take(self, name: str, body: bytes) -> tuple[int, Any]:
        if name != self.leader:
            return 409, SettingsReply(reached=False, leader=self.leader)
        self.orders.append(msgspec.json.decode(body, type=StoreSettings))
        self.nodes[name].emit("MapChanged")
        if self.slow > 0:
            self.slow -= 1
            return 202, SettingsReply(reached=False, waiting_for="shards on their way")
        self.known = [node.address.name for node in self.orders[-1].nodes]
        self.version += 1
        return 200, SettingsReply(reached=True)
