"""Instruments a node, so that the observer sees each group's durable state and each applied entry."""

from collections.abc import Callable
from functools import partial
from typing import Any, cast

from faultlab.contract.sharding import ShardsConfig
from faultlab.runtime.clock import Clock
from faultlab.runtime.resp.encoder import Result
from faultlab.sim.trace import TraceRecorder
from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.simulation.checks.instrumentation import InstrumentedStorage
from faultlab.systems.raft.storage.store import Recovered
from faultlab.systems.sharding.events import EventEmitter
from faultlab.systems.sharding.groups.group_storage import GroupStorage
from faultlab.systems.sharding.groups.ledger import Founding
from faultlab.systems.sharding.groups.shared_log import SharedLog
from faultlab.systems.sharding.node import NodeHost, ShardNode
from faultlab.systems.sharding.placement.shard_map import GroupId

from .observer import Observer


class SimNode(ShardNode):
    """A `ShardNode` whose groups report to the observer."""

    def __init__(
        self,
        config: ShardsConfig,
        name: str,
        host: NodeHost,
        emitter: EventEmitter,
        on_broken: Callable[[BaseException], None],
        observer: Observer,
    ) -> None:
        self._observer = observer
        super().__init__(config, name, host, emitter, on_broken)

    def _run_group(self, group: GroupId) -> None:
        """Starts a group, has the observer check its member id, and instruments its store."""
        super()._run_group(group)
        node = self.groups[group].node
        self._observer.check_member_id(self._name, group, node.member_id, self._host.log.uuid)
        node.store = cast("KeyValueStore", InstrumentedStore(node.store, self._name, group, self._observer))


class InstrumentedStore:
    """Wraps a member's state machine, and reports each applied entry to the observer."""

    def __init__(self, store: KeyValueStore, node: str, group: GroupId, observer: Observer) -> None:
        self._store = store
        self._node = node
        self._group = group
        self._observer = observer

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    def apply(self, entry: Entry) -> Result:
        """Applies an entry and reports it to the observer."""
        result = self._store.apply(entry)
        self._observer.on_applied(self._node, self._group, self._store, entry, result)
        return result


class InstrumentedLog:
    """Wraps a node's shared log, and reports the creation, opening and end of groups to the observer."""

    def __init__(self, log: SharedLog, node: str, observer: Observer) -> None:
        self._log = log
        self._node = node
        self._observer = observer
        observer.on_started(node, list(log.groups))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._log, name)

    def create_group(self, group: GroupId, founding: Founding) -> None:
        """Creates a group and reports it to the observer."""
        self._observer.on_group_created(self._node, group)
        self._log.create_group(group, founding)

    def open(self, group: GroupId) -> tuple[GroupStorage, Recovered]:
        """Opens a group, reports its recovered state to the observer, and returns its instrumented storage
        with that state.
        """
        storage, recovered = self._log.open(group)
        self._observer.on_group_opened(self._node, group, recovered)
        return cast(
            "GroupStorage", _InstrumentedGroupStorage(storage, self._node, group, self._observer)
        ), recovered

    def end(self, group: GroupId, version: int) -> None:
        """Ends a group on this node and reports it to the observer."""
        self._observer.on_group_left(self._node, group)
        self._log.end(group, version)


class _InstrumentedGroupStorage(InstrumentedStorage):
    def __init__(self, storage: GroupStorage, node: str, group: GroupId, observer: Observer) -> None:
        super().__init__(storage, partial(observer.on_synced, node, group))
        self._on_written = partial(observer.on_written, node, group)

    def add_entries(self, entries: list[Entry]) -> None:
        """Buffers entries, and reports them to the observer as written."""
        super().add_entries(entries)
        self._on_written(entries)


class TraceEmitter(EventEmitter):
    """Writes events to the trace."""

    def __init__(self, node: str, clock: Clock, incarnation: str, recorder: TraceRecorder) -> None:
        super().__init__(node, clock, incarnation)
        self._recorder = recorder

    def emit(self, kind: str, message: str, *_: Any, **__: Any) -> None:
        """Writes the event to the trace."""
        del kind
        self._recorder.record("told", self.node, text=message)
