"""Whole nodes of a store in one process: real groups, real logs, and time that passes only as tests say."""

import random
from heapq import heappop, heappush
from itertools import count
from pathlib import Path

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import NodeSettings, Partitioning, ShardsConfig, StoreSettings
from faultlab.sim.hardware.files import SimFiles
from faultlab.systems.sharding.commands import COMMANDS
from faultlab.systems.sharding.events import EventEmitter
from faultlab.systems.sharding.groups.shared_log import open_shared_log
from faultlab.systems.sharding.node import NodeHost, ShardNode
from faultlab.systems.sharding.router.endpoints import ClientEndpoint, RedirectingEndpoint
from faultlab.systems.sharding.router.scatter_gather import ScatterGather

from tests.support.fake_clocks import LoopClock

DELAY_S = 0.001
"""The time that a frame is in transit."""


class Loop:
    """A timer in virtual time."""

    def __init__(self):
        self.now_s, self._agenda, self._order = 0.0, [], count()

    def time(self):
        return self.now_s

    def call_soon(self, callback, *args):
        self.call_later(0.0, callback, *args)

    def call_later(self, delay, callback, *args):
        heappush(self._agenda, (self.now_s + delay, next(self._order), callback, args))

    @property
    def due_s(self):
        """Returns the time of the next timer, or None if there is none."""
        return self._agenda[0][0] if self._agenda else None

    def step(self):
        self.now_s, _, callback, args = heappop(self._agenda)
        callback(*args)


class Clock(LoopClock):
    """A clock whose wall time begins at `epoch_ms`."""

    def __init__(self, loop, epoch_ms):
        super().__init__(loop)
        self._epoch_ms = epoch_ms

    def wall_ms(self):
        return self._epoch_ms + super().wall_ms()


class Disk:
    def __init__(self, loop):
        self._loop = loop

    def run(self, job, done):
        job()
        self._loop.call_soon(done)


class Wire:
    """An ordered link between two nodes. Frames for a node that is down or cut off are lost."""

    def __init__(self, world, sender, to):
        self._world, self._sender, self._to = world, sender, to

    @property
    def connected(self):
        return not {self._sender, self._to} & self._world.down

    def send_request(self, channel, payload):
        if self.connected:
            self._world.loop.call_later(DELAY_S, self._arrive, channel, payload)
        return self.connected

    send_urgent = send_bulk = send_request

    def _arrive(self, channel, payload):
        if self.connected:
            self._world.frames += 1
            self._world.nodes[self._to].received(self._sender, channel, payload)


class Wires:
    def __init__(self, world, name):
        self._world, self._name, self.links = world, name, {}

    def update_peers(self, peers):
        for peer in peers:
            self.links.setdefault(peer, Wire(self._world, self._name, peer))


class Answer:
    """A slot that stores its reply."""

    def __init__(self, loop):
        self._loop, self.results, self.member, self.term, self.at_s = loop, [], None, None, None

    def resolve(self, result, member, term):
        assert not self.results
        self.results.append(result)
        self.member, self.term, self.at_s = member, term, self._loop.now_s


class World:
    """A store of some nodes."""

    def __init__(
        self,
        *,
        nodes=4,
        shards=8,
        seed=1,
        partitioning=None,
        capacity=None,
        readers=0,
        memory_limits=(),
        epoch_ms=0,
    ):
        self.loop, self.down, self.frames = Loop(), set(), 0
        self.names = [f"n{number}" for number in range(nodes)]
        settings = [
            NodeSettings(PeerAddress(name, f"10.0.0.{number}"), capacity)
            for number, name in enumerate(self.names)
        ]
        config = ShardsConfig(
            "t",
            StoreSettings(tuple(settings), read_replicas=readers),
            tuple(self.names[: 3 if nodes >= 3 else 1]),
            partitioning or Partitioning(),
            shards,
            min(3, nodes),
        )
        self.nodes, self.endpoints, self.redirecting_endpoints = {}, {}, {}
        clock = Clock(self.loop, epoch_ms)
        for name in self.names:
            disk = Disk(self.loop)
            files = SimFiles(random.Random(name))
            log = open_shared_log(files, Path("/data"), "t", name, self.loop, disk)
            under = NodeHost(log, self.loop, clock, disk, Wires(self, name), random.Random(f"{seed}/{name}"))
            under = under._replace(memory_limit_bytes=dict(memory_limits).get(name))
            node = ShardNode(config, name, under, EventEmitter(name, clock, "i"), self._broken)
            self.nodes[name] = node
            scatter_gather = ScatterGather(name, node.router, node.maps, self.loop)
            self.endpoints[name], self.redirecting_endpoints[name] = (
                ClientEndpoint(scatter_gather, dict),
                RedirectingEndpoint(scatter_gather, dict),
            )
            self.loop.call_later(0.04, self._tick, name)
        self.wait(lambda: all(self.is_ready(node) for node in self.nodes.values()), 20)

    def _broken(self, error):
        raise error

    def _tick(self, name):
        if name not in self.down:
            self.nodes[name].ticks(1)
        self.loop.call_later(0.04, self._tick, name)

    def is_ready(self, node):
        current = node.maps.current
        groups = [] if current is None else [where.group for where in current.shards.values()]
        for group in groups:
            replicas = (other.groups[group] for other in self.nodes.values() if group in other.groups)
            if not any(replica.is_leader and replica.store.ownership.founded for replica in replicas):
                return False
        return bool(groups)

    def wait(self, until, for_s=5.0):
        end_s = self.loop.now_s + for_s
        while not until():
            assert self.loop.now_s < end_s, "waited in vain"
            self.loop.step()

    def send(self, node, *words, by_map=False):
        """Sends a command as a client of `node`. With `by_map`, the client is one that caches the map."""
        args = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        spec = COMMANDS[args[0].decode()]
        answer = Answer(self.loop)
        assert spec.accepts_arg_count(len(args)), words
        endpoint = (self.redirecting_endpoints if by_map else self.endpoints)[node]
        command = endpoint.prepare(spec, args, "")
        if isinstance(command, str):
            answer.resolve(command, None, None)
        else:
            endpoint.submit(spec.kind, command, answer)
        return answer

    def ask(self, *words, at="n0", by_map=False):
        answer = self.send(at, *words, by_map=by_map)
        self.wait(lambda: answer.results)
        return answer.results[0]

    def order(self, change):
        """Has the directory's leader change the map, as soon as nothing else changes it."""
        done = []
        while True not in done:
            leader = next(node for node in self.nodes.values() if node.leads_directory)
            if leader.controller.change(change(leader.maps.current), done.append):
                expected_count = len(done) + 1
                self.wait(lambda expected_count=expected_count: len(done) == expected_count)
            else:
                self.loop.step()
