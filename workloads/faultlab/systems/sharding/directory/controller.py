"""Runs on the directory's leader: creates the first map, initialises its shards and drives moves to their
end.

The controller has no durable state. The directory's next leader finds the pending moves in the map, queries
the groups and resumes. The map changes by one compare-and-set at a time, which fences off former leaders.
"""

from collections.abc import Callable

from msgspec.structs import replace

from faultlab.contract.facts.sharding import MoveNotice
from faultlab.contract.sharding import ShardsConfig
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.sharding.events import EventEmitter

from ..mitigator.contract import Action, SetRule
from ..placement.partition import make_initial_map
from ..placement.shard_map import DIRECTORY, GroupId, Move, Scattered, ShardMap, SubSharded
from ..store import steps
from ..versions import NODE_VERSION, check_versions
from . import changes
from .maps import MapCache, encode_map
from .scattering import Scatterer

MAP_KEY = b"map"
"""The map's key in the directory's store."""

OTHER_CHANGE = "another change came first"
COUNTERS_VERSION = 2
"""The first node version that has the steps of split counters (versions.py)."""

SendToGroup = Callable[[GroupId, Kind, bytes, Callable[[Result], None]], None]
"""Sends a command to a group. The callback gets an error reply on failure or if the outcome is unknown."""


class Controller:
    """Drives map changes and moves while this node leads the directory."""

    def __init__(
        self,
        config: ShardsConfig,
        maps: MapCache,
        send: SendToGroup,
        emitter: EventEmitter,
        version_of: Callable[[str], int | None] = lambda _node: NODE_VERSION,
    ) -> None:
        self._version_of = version_of
        self._config = config
        self._maps = maps
        self._send = send
        self._emitter = emitter
        self._scatterer = Scatterer(self.change, maps, send, version_of)
        self._writing = False
        self._founded: set[GroupId] = set()
        """The groups that are known to have their initial ranges."""
        self._begun: set[int] = set()
        """The moves that are known to have begun at their source."""
        self._last_reported_move = 0
        """The id of the latest move whose start was reported."""
        self._in_flight: set[GroupId] = set()
        """The groups with a request in flight."""

    def stop(self) -> None:
        """Forgets what it knows about the groups, because this node no longer leads the directory."""
        self._scatterer.stop()
        self._founded.clear()
        self._begun.clear()

    def advance(self) -> None:
        """Creates the first map if there is none; otherwise initialises new shards and drives the moves.

        The directory's leader calls this on every tick. Does nothing while a map is being written.
        """
        if self._writing:
            return
        current = self._maps.current
        if current is None:
            self._create_first_map()
            return
        self._scatterer.advance(current)
        self._initialise_shards(current)
        unfounded = {placement.group for placement in current.shards.values()} - self._founded
        for move in current.moves:
            # A group that took part in a move before it got its initial ranges would never get them.
            if unfounded.isdisjoint((move.source_group, move.target_group)):
                self._drive_move(move)

    def check_counter_support(self) -> str | None:
        """Returns why no counter can be split or folded yet, or None if all nodes know the steps for that."""
        current = self._maps.current
        assert current is not None
        return check_versions(current.nodes, self._version_of, COUNTERS_VERSION)

    def check_action(self, action: Action) -> None:
        """Raises ChangeRefused if some node's version may not support the action."""
        if isinstance(action, SetRule) and isinstance(action.rule, SubSharded):
            problem = self.check_counter_support()
            if problem is not None:
                raise changes.ChangeRefused(problem)

    @property
    def is_idle(self) -> bool:
        """Whether no change of the map is being written, so that `change` would start one."""
        return not self._writing

    def emit_changes(self, new: ShardMap) -> None:
        """Emits MapChanged for a new version of the map, and MoveBegun for each move not yet reported.

        Call it only on the directory's leader.
        """
        self._emitter.emit(
            "MapChanged", f"the shard map is now version {new.version}", "detail", index=new.version
        )
        for move in new.moves:
            if move.id > self._last_reported_move:
                self._last_reported_move = move.id
                description = f"begins {describe_move(move)}: {move.reason or 'no reason given'}"
                facts = MoveNotice(move.kind, description=description, shard=move.source)
                message = f"{describe_move(move)} begins"
                self._emitter.emit("MoveBegun", message, index=move.id, facts=facts)

    def change(self, new: ShardMap, on_done: Callable[[bool], None]) -> bool:
        """Starts to replace the current map with `new`, and later calls `on_done` with whether that
        succeeded.

        Returns False, without calling `on_done`, if another change is being written. Try again later.
        """
        if self._writing:
            return False
        old = self._maps.current
        assert old is not None
        encoded = encode_map(new)
        self._write("CAS", [encode_map(old), encoded], encoded, on_done)
        return True

    def scatter(self, rule: Scattered, on_done: Callable[[str], None]) -> None:
        """Adds a scatter rule if none of its keys exists; calls `on_done` with "", or with why it did not."""
        self._scatterer.scatter(rule, on_done)

    def _create_first_map(self) -> None:
        """Creates the store's first map, unless another leader already has."""
        config = self._config
        first = make_initial_map(config.partitioning, config.shards, config.replicas, config.settings.nodes)
        first = replace(first, mitigation=config.settings.mitigator, readers=config.settings.read_replicas)
        readers = min(config.settings.read_replicas, config.replicas - 1)
        if readers:
            first = changes.set_readers(first, first.shards, readers)
        encoded = encode_map(first)
        self._write("SETNX", [encoded], encoded, lambda _: None)

    def _write(self, name: str, values: list[bytes], encoded: bytes, on_done: Callable[[bool], None]) -> None:
        """Submits a CAS or SETNX of the map, adopts and announces `encoded` if it succeeds, and calls
        `on_done` with whether it did.
        """
        command = prepare(COMMANDS[name], [name.encode(), MAP_KEY, *values], "")
        assert isinstance(command, bytes)
        self._writing = True

        def on_written(result: Result) -> None:
            self._writing = False
            if result == 1:
                self._maps.adopt(encoded, broadcast=True)
            on_done(result == 1)

        self._send(DIRECTORY, Kind.WRITE, command, on_written)

    def _initialise_shards(self, current: ShardMap) -> None:
        """Gives each group of the first map its ranges. A group that has ever had ranges ignores this."""
        for shard, placement in current.shards.items():
            group = placement.group
            if group not in self._founded and group not in self._in_flight:
                self._send_unless_busy(
                    group,
                    Kind.WRITE,
                    steps.encode_found(current.ranges_of(shard)),
                    self._make_founded_callback(group),
                )

    def _make_founded_callback(self, group: GroupId) -> Callable[[Result], None]:
        """Returns a reply callback that, on OK, records that the group has received its initial ranges."""

        def on_reply(result: Result) -> None:
            if result == "+OK":
                self._founded.add(group)

        return on_reply

    def _drive_move(self, move: Move) -> None:
        """Starts the move at the source or polls its state there, and completes or aborts it in the map once
        the source has decided. For a cancelled move, also tells the target to refuse it.
        """
        if move.cancelled:
            self._send_unless_busy(
                move.target_group, Kind.WRITE, steps.encode_refuse(move.id), lambda _: None
            )

        def on_reply(result: Result) -> None:
            if not isinstance(result, list):
                return
            self._begun.add(move.id)
            if result[0] == b"gave":
                self._end_move(move, changes.complete_move, "MoveDone", "is done")
            elif result[0] == b"kept":
                self._end_move(move, changes.abort_move, "MoveCancelled", "was cancelled")

        if move.id in self._begun:
            self._send_unless_busy(move.source_group, Kind.READ, steps.encode_state_query(move.id), on_reply)
        else:
            command = steps.encode_begin(move.id, move.places, move.target_group)
            self._send_unless_busy(move.source_group, Kind.WRITE, command, on_reply)

    def _end_move(
        self, move: Move, change_map: Callable[[ShardMap, Move], ShardMap], event: str, outcome: str
    ) -> None:
        """Removes a finished move from the map with `change_map`, and emits `event` if that write succeeds.

        Does nothing if the move is no longer in the map.
        """
        current = self._maps.current
        if current is None or all(other.id != move.id for other in current.moves):
            return

        def on_done(changed: bool) -> None:
            if not changed:
                return
            self._begun.discard(move.id)
            facts = MoveNotice(move.kind, description=f"{describe_move(move)} {outcome}", shard=move.source)
            self._emitter.emit(event, facts.description, index=move.id, facts=facts)

        self.change(change_map(current, move), on_done)

    def _send_unless_busy(
        self, group: GroupId, kind: Kind, command: bytes, on_result: Callable[[Result], None]
    ) -> None:
        """Sends a command to a group, and passes the reply to `on_result`.

        Drops the command, without a call, if the group already has a request in flight.
        """
        if group in self._in_flight:
            return
        self._in_flight.add(group)

        def on_reply(result: Result) -> None:
            self._in_flight.discard(group)
            on_result(result)

        self._send(group, kind, command, on_reply)


def describe_move(move: Move) -> str:
    """Returns a phrase such as "the move of shard 3 to demo-1, demo-2"."""
    match move.kind:
        case "move":
            return f"the move of shard {move.source} to {', '.join(move.nodes)}"
        case "split":
            return f"the split of shard {move.source}, whose second part is shard {move.target}"
    return f"the merging of shard {move.source} into shard {move.target}"
