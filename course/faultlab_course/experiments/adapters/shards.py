"""The adapter of the sharded store. Its first node leads the directory at the start."""

from collections import Counter
from collections.abc import Sequence
from typing import Annotated, Any, Literal

import msgspec
from msgspec.structs import replace

from faultlab.contract.facts.sharding import LoadSample
from faultlab.contract.sharding import Mitigation, MitigatorMode, Partitioning, PartitioningType
from faultlab.runtime.resp.handler import Slot
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace
from faultlab.systems.sharding.commands import COMMANDS, prepare
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.placement.partition import PlacementError, make_initial_map
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, Cached, ShardMap
from faultlab.systems.sharding.router.endpoints import ClientEndpoint
from faultlab.systems.sharding.router.scatter_gather import ScatterGather
from faultlab.systems.sharding.simulation.cluster import ShardsSimulation
from faultlab.systems.sharding.simulation.options import Options
from faultlab.systems.sharding.simulation.run import describe_unfinished_work
from faultlab.text import format_count
from faultlab_course.facts.stores import compute_load_facts, compute_movement_facts
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member, Value

from ..experiment import ExperimentError
from ..mechanisms.shards import build_shard_panels, list_nodes_by_slot
from .adapter import Adapter

_UNREACHED_BYTES = 1 << 24
"""No run of a lesson writes this much, so none spends its time on snapshots."""


class Settings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The experiment's `settings`."""

    partitioning: PartitioningType = "hash"
    split_points: tuple[str, ...] = ()
    """Only `range` uses them."""
    shards: Annotated[int, msgspec.Meta(ge=1, le=16)] = 4
    replicas: Annotated[int, msgspec.Meta(ge=1, le=3)] = 1
    directory: Annotated[int, msgspec.Meta(ge=1, le=3)] = 1
    """How many nodes keep the shard map."""
    mitigator: MitigatorMode = "off"
    shows: Literal["keys", "load"] = "keys"
    """What a node's caption shows: its number of keys, or its share of the requests."""


class _Options(Options, frozen=True, kw_only=True):
    @property
    def names(self) -> tuple[str, ...]:
        """The names of the nodes: `node-0`, `node-1` and so on."""
        return tuple(f"node-{number}" for number in range(self.nodes))


class ShardsAdapter(Adapter):
    """The adapter of the sharded store. Its simulation has one spare machine for a node that joins."""

    simulation: ShardsSimulation

    def __init__(
        self, settings: Settings, members: int, network: NetworkOptions, seed: int, trace: Trace
    ) -> None:
        """Builds the simulation. Raises ExperimentError if the shards do not fit on the members."""
        self._settings = settings
        options = _Options(
            nodes=members + 1,
            directory=settings.directory,
            shards=settings.shards,
            replicas=settings.replicas,
            heartbeat_ms=150,
            election_ms=450,
            drift=0.0,
            segment_bytes=_UNREACHED_BYTES,
            node_snapshot_bytes=_UNREACHED_BYTES,
            group_snapshot_bytes=_UNREACHED_BYTES,
            part_keys=100,
            network=network,
        )
        self.simulation = ShardsSimulation(RandomStreams(seed), options, None, trace)
        self._nodes = self.simulation.config.settings.nodes
        self._size = members
        self._names = options.names[: self._size]
        points = settings.split_points if settings.partitioning == "range" else ()
        config = replace(self.simulation.config, partitioning=Partitioning(settings.partitioning, points, 8))
        # The lesson shows the guide's cache, which has a time to live.
        mitigation = Mitigation(settings.mitigator, cache_mode="ttl")
        store_settings = replace(config.settings, nodes=self._nodes[:-1], mitigator=mitigation)
        self.simulation.config = replace(config, settings=store_settings)
        try:
            self._initial_map = make_initial_map(
                config.partitioning, config.shards, config.replicas, store_settings.nodes
            )
        except PlacementError as error:
            raise ExperimentError(f"simulated.settings: {error}") from error
        self._reported = self._initial_map
        self._director = self.names[0]
        self._elections = 0
        self._keys: set[bytes] = set()
        self._load: LoadSample | None = None
        self._requests: Counter[bytes] = Counter()
        """The number of requests by key, since the latest traffic began."""

    @property
    def _map(self) -> ShardMap:
        """The shard map that the observer has seen last, or the initial map if it has seen none."""
        return self.simulation.observer.map or self._initial_map

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the store's nodes, which include the spare only once it has joined."""
        return self._names

    def wait_until_serving(self) -> None:
        """Makes the first node campaign for the directory, and runs until every shard has a leader."""
        self.simulation.list_processes()[0].node.groups[DIRECTORY].node.core.campaign_early()
        self.wait_for(lambda: describe_unfinished_work(self.simulation) is None, "a leader for every shard")

    def check_command(self, words: Sequence[str]) -> None:
        """Raises ExperimentError if the command's arguments are invalid."""
        if isinstance(prepare(COMMANDS[words[0]], [word.encode() for word in words]), str):
            raise ExperimentError(f"the sharded store does not accept {' '.join(words)}")

    def submit(self, member: str, words: Sequence[str], slot: Slot) -> None:
        """Counts a request for its key, and routes it through the given node unless that node is down."""
        args = [word.encode() for word in words]
        if words[0] in ("GET", "SET"):
            self._requests[args[1]] += 1
        if words[0] == "SET":
            self._keys.add(args[1])
        process = self.simulation.machines[member].process
        spec = COMMANDS[words[0]]
        if process is not None:
            node = process.node
            endpoint = ClientEndpoint(ScatterGather(member, node.router, node.maps, process), dict)
            process.enter(endpoint.submit, spec.kind, prepare(spec, args), slot)

    def decode_frame(self, channel: int, payload: bytes) -> Sequence[Any]:
        """Returns nothing, because no lesson shows the messages between the nodes."""
        del channel, payload
        return ()

    def describe_member(self, name: str) -> Member:
        """Returns a running node with the number of shards that it leads, and their keys or its load."""
        process = self.simulation.machines[name].process
        assert process is not None
        led = 0
        keys = 0
        for shard in self._map.shards.values():
            group = process.node.groups.get(shard.group)
            if group is not None and group.is_leader:
                led = led + 1
                keys = keys + len(group.store)
        text = format_count(keys, "key")
        if self._settings.shows == "load":
            loads = self._load.nodes if self._load else {}
            text = f"{loads.get(name, 0) / (sum(loads.values()) or 1):.0%} of the load"
        if process.node.leads_directory and self._settings.partitioning == "directory":
            return Member(name=name, role="directory", caption=text, tone="main")
        return Member(name=name, role=format_count(led, "shard"), caption=text)

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the panels that show where the keys are, which have moved, and the load."""
        load = None
        if self._settings.shows == "load":
            load = self._load.nodes if self._load else {}
        return build_shard_panels(
            self.simulation, self._initial_map, self._map, requests=self._requests, load=load
        )

    def on_traffic_start(self) -> None:
        """Resets the counts of requests, so that the panels show only the new traffic."""
        self._requests.clear()

    def on_traffic_end(self) -> None:
        """Saves the load that the directory's leader has measured, if there is a leader."""
        if director := self.simulation.find_leader():
            self._load = director.node.loads.summarize(director.node.now_s())

    def describe_changes(self) -> str:
        """Returns sentences on moved shards, newly cached keys and a new directory leader since the last
        call.
        """
        before = self._reported
        now = self._map
        self._reported = now
        sentences: list[str] = []
        for number, shard in now.shards.items():
            old = before.shards.get(number)
            if old is not None and old.group != shard.group:
                sentences.append(f"Shard {number} has moved from {old.nodes[0]} to {shard.nodes[0]}.")
        cached = [rule.key for rule in now.rules if isinstance(rule, Cached) and rule not in before.rules]
        sentences += [f"Every node now caches the key {key.decode()}." for key in cached]
        director = self.simulation.find_leader()
        if director is not None and director.machine.name != self._director:
            self._director = director.machine.name
            self._elections += 1
            sentences.append(f"{self._director} now leads the directory.")
        return " ".join(sentences)

    def resize(self, by: int) -> str:
        """Adds or removes a node, and returns a sentence that says so.

        Raises ExperimentError if it cannot.
        """
        director = self.simulation.find_leader()
        if director is None or not self._settings.directory <= self._size + by <= len(self._nodes):
            raise ExperimentError("a store can gain only one node, and cannot lose one of its directory")
        changed = self._nodes[self._size if by > 0 else self._size - 1].address.name
        self._size += by
        store_settings = replace(self.simulation.config.settings, nodes=self._nodes[: self._size])
        self.simulation.config = replace(self.simulation.config, settings=store_settings)
        if by > 0:
            self._names = self.simulation.options.names[: self._size]
            self.simulation.start(changed)
        self.wait_for(lambda: director.node.controller.is_idle, "a directory that takes changes")
        director.enter(
            director.node.controller.change, changes.apply_settings(self._map, store_settings), lambda _: None
        )
        return f"{changed} joins the store." if by > 0 else f"{changed} is told to leave the store."

    def compute_facts(self) -> dict[str, Value]:
        """Returns the number of directory elections and, where they apply, facts on load and moved keys."""
        first, last = self._initial_map, self._map
        facts: dict[str, Value] = {"directory_elections": self._elections}
        if self._load is not None:
            facts |= compute_load_facts([self._load])
        if self._size != len(first.nodes) and self._keys and first.space.kind == "slots":
            slots = [first.space.slot(key) for key in self._keys]
            facts |= compute_movement_facts(slots, list_nodes_by_slot(first), list_nodes_by_slot(last))
        return facts
