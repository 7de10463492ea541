"""A node's events: its own, and the relevant ones of its groups."""

import logging
from collections.abc import Callable
from typing import Any

from faultlab.contract.facts import Facts
from faultlab.contract.facts.sharding import GroupLed, Handover
from faultlab.contract.member import MemberEvent, Weight
from faultlab.runtime.clock import Clock
from faultlab.runtime.events import EventRing
from faultlab.systems.raft.core.messages import SnapshotMeta
from faultlab.systems.raft.core.ready import CoreEvent
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.events import MAX_STRIDE, EventReporter
from faultlab.systems.sharding.placement.intervals import Intervals
from faultlab.systems.sharding.placement.shard_map import GroupId, ShardId

log = logging.getLogger("faultlab.sharding")


class EventEmitter:
    """Records one node's events for `/events`, and logs the important ones."""

    def __init__(self, node: str, clock: Clock, incarnation: str) -> None:
        """`incarnation` distinguishes this process from others of the same node."""
        self.node = node
        self.clock = clock
        self.incarnation = incarnation
        self.events: EventRing[MemberEvent] = EventRing()

    def emit(
        self,
        kind: str,
        message: str,
        weight: Weight = "news",
        term: int | None = None,
        facts: Facts | None = None,
        **fields: Any,
    ) -> None:
        """Emits an event, whose `message` is a whole sentence."""
        if weight in ("news", "alarm"):
            log.info("%s", message)
        self.events.add(
            MemberEvent(
                id=self.events.next_id,
                member=self.node,
                type=kind,
                term=term,
                wall_time=self.clock.wall_time(),
                monotonic_ns=self.clock.monotonic_ns(),
                incarnation=self.incarnation,
                message=message,
                weight=weight,
                facts=None if facts is None else facts.as_json(),
                **fields,
            )
        )


def emit_handover(
    emitter: EventEmitter, move: int, group: GroupId, shard: ShardId, ranges: Intervals, *, owned: bool
) -> None:
    """Emits the event that a group led by this node has started or stopped owning `ranges`."""
    pieces = tuple((start.hex(), None if end is None else end.hex()) for start, end in ranges)
    handover = Handover(move, group, shard, pieces)
    verb = "takes over" if owned else "hands over"
    message = f"shard {shard} {verb} the keys that move"
    emitter.emit("Took" if owned else "Gave", message, "detail", index=move, facts=handover)


def make_directory_reporter(emitter: EventEmitter, tick_s: float) -> EventReporter:
    """Returns the reporter for the directory, which emits all the events of a RaftCluster."""
    reporter = EventReporter(emitter.node, emitter.clock, tick_s, emitter.incarnation, "the directory")
    reporter.events = emitter.events
    return reporter


class GroupEventReporter(EventReporter):
    """Suppresses most events of a shard's group, because there are many groups and each holds elections."""

    def __init__(
        self, emitter: EventEmitter, tick_s: float, group: GroupId, describe_group: Callable[[], str]
    ) -> None:
        """`describe_group` returns the group's current name for users, such as "shard 3"."""
        super().__init__(emitter.node, emitter.clock, tick_s, emitter.incarnation)
        self.events = emitter.events
        self.stride = MAX_STRIDE
        self._describe_group = describe_group
        self._group = group
        self._emitter = emitter

    def report_core_event(self, event: CoreEvent) -> None:
        """Emits only elections and violated invariants."""
        if event.type == "LeaderElected":
            self._emitter.emit(
                "ShardLed",
                f"{self._emitter.node} was elected leader of {self._describe_group()} in term {event.term}",
                "detail",
                event.term,
                GroupLed(self._group),
            )
        elif event.type == "InvariantViolated":
            shard = self._describe_group()
            message = f"{self._emitter.node} detected a broken invariant of {shard} ({event.detail})"
            self._emitter.emit(event.type, message, "alarm", event.term, detail=event.detail)

    def report_checkpoint(self, store: KeyValueStore) -> None:
        """Ignores checkpoints."""

    def report_snapshot(self, meta: SnapshotMeta, detail: str) -> None:
        """Ignores snapshots."""
