"""Three real nodes with real logs in one process; time passes, links and disks work as a test says."""

import random
from collections import deque
from collections.abc import Callable, Collection, Mapping
from functools import partial
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab.runtime.files import RealFiles
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.assembly import assemble
from faultlab.systems.raft.core.messages import InstallSnapshot, decode, encode
from faultlab.systems.raft.identity import choose_identity
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.raft.node.events import EventReporter
from faultlab.systems.raft.node.host import Host
from faultlab.systems.raft.node.memory import MemoryBudget
from faultlab.systems.raft.node.raft_node import RAFT_CHANNEL, RaftNode
from faultlab.systems.raft.settings import make_core_config
from faultlab.systems.raft.storage.errors import DamagedLog

from tests.support.fake_clocks import LoopClock


class Loop:
    """A scheduler whose time advances with the ticks that the test reports."""

    def __init__(self) -> None:
        self.now_s = 0.0
        self.due: deque[tuple[Callable[..., object], tuple[object, ...]]] = deque()

    def time(self) -> float:
        return self.now_s

    def call_soon(self, callback: Callable[..., object], *args: object) -> None:
        self.due.append((callback, args))


class Disk:
    """A queue of jobs that can stall."""

    def __init__(self, loop: Loop) -> None:
        self._loop = loop
        self._jobs: list[tuple[Callable[[], None], Callable[[], None]]] = []
        self.stalled = False
        self.done = 0
        """The number of jobs that have run."""

    def run(self, job: Callable[[], None], done: Callable[[], None]) -> None:
        self._jobs.append((job, done))
        self.resume()

    def resume(self) -> None:
        while self._jobs and not self.stalled:
            self.run_next()

    def run_next(self) -> None:
        """Runs one job, if there is one, even if the disk is stalled."""
        if self._jobs:
            job, done = self._jobs.pop(0)
            job()
            self.done += 1
            self._loop.call_soon(done)


class Wire:
    """A link that delivers to a node of the same process, unless it is cut."""

    def __init__(self, trio: Trio, sender: str, to: str) -> None:
        self._trio, self._sender, self._to = trio, sender, to
        self.connected = True

    def send_urgent(self, channel: int, payload: bytes) -> None:
        if not {self._sender, self._to} & self._trio.down:
            node = self._trio.nodes[self._to]
            chunks = self._trio.chunks
            if chunks is not None and channel == RAFT_CHANNEL and _has_chunk(payload):
                chunks.append(partial(node.received, self._sender, channel, payload))
                return
            if channel == RAFT_CHANNEL and self._trio.on_chunk is not None:
                payload = self._changed(payload, self._trio.on_chunk)
            self._trio.loop.call_soon(node.received, self._sender, channel, payload)

    send_bulk = send_urgent

    def _changed(self, payload: bytes, change: Callable[[InstallSnapshot], InstallSnapshot]) -> bytes:
        messages = decode(payload)
        return encode([change(m) if isinstance(m, InstallSnapshot) else m for m in messages])

    def send_request(self, channel: int, payload: bytes) -> bool:
        self.send_urgent(channel, payload)
        return True


def _has_chunk(payload: bytes) -> bool:
    return any(isinstance(message, InstallSnapshot) for message in decode(payload))


class Wires:
    def __init__(self, links: Mapping[str, Wire]) -> None:
        self.links = links

    def update_peers(self, peers: Mapping[str, tuple[str, int]]) -> None:
        assert peers.keys() == self.links.keys()


class Answer:
    def __init__(self) -> None:
        self.results: list[Result] = []

        self.by: str | None = None
        self.term: int | None = None

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        assert not self.results
        self.results.append(result)
        self.by, self.term = member, term


NAMES = ("a", "b", "c")
HOST = "fd00::1"


class Trio:
    """Three real nodes with real logs, and time that passes only in `run`."""

    def __init__(
        self,
        directory: Path,
        older: Collection[str] = (),
        memory: MemoryBudget | None = None,
        **settings: Any,
    ) -> None:
        """`older` names the members that announce only the first version of the log's commands."""
        self.loop = Loop()
        self.down: set[str] = set()
        self.broken: list[tuple[str, DamagedLog]] = []
        """The members that stopped because of a damaged log, each with its error."""
        self.on_chunk: Callable[[InstallSnapshot], InstallSnapshot] | None = None
        """If set, alters each snapshot chunk in transit."""
        self.chunks: deque[Callable[[], None]] | None = None
        """If set, snapshot chunks wait in this queue until the test delivers them."""
        self.disks = {name: Disk(self.loop) for name in NAMES}
        self.nodes: dict[str, RaftNode] = {}
        clock = LoopClock(self.loop)
        self._storages = []
        members = tuple(PeerAddress(name, HOST) for name in NAMES)
        for name in NAMES:
            config = RaftConfig(
                cluster="t", members=members, data_dir=str(directory / name), initial_state="new", **settings
            )
            identity = choose_identity(RealFiles(), config, name)
            core_settings = make_core_config(config, identity.id)
            if name in older:
                core_settings = msgspec.structs.replace(core_settings, log_version=1)
            core, store, storage, _ = assemble(
                config, identity, RealFiles(), random.Random(name), clock, core_settings=core_settings
            )
            self._storages.append(storage)
            wires = Wires({other: Wire(self, name, other) for other in NAMES if other != name})
            self.nodes[name] = RaftNode(
                config,
                name,
                core,
                store,
                Host(self.loop, clock, storage, self.disks[name], wires, memory=memory or MemoryBudget()),
                EventReporter(name, clock, 0.01, "i"),
                on_broken=partial(self._broke, name),
            )

    def close(self) -> None:
        for disk in self.disks.values():
            disk.stalled = False
            disk.resume()
        while self._storages:
            self._storages.pop().close()

    def turn(self) -> None:
        while self.loop.due:
            callback, args = self.loop.due.popleft()
            callback(*args)

    def run(self, ticks: int) -> None:
        for _ in range(ticks):
            self.loop.now_s += 0.01
            for name, node in self.nodes.items():
                if name not in self.down:
                    node.ticks(1)
            self.turn()

    def lead(self) -> RaftNode:
        for _ in range(1000):
            self.run(1)
            leading = [node for node in self.nodes.values() if node.core.role == "leader"]
            if leading and all(node.core.leader for node in self.nodes.values()):
                return leading[0]
        raise AssertionError("nobody leads")

    def lead_among_the_living(self) -> RaftNode:
        """Returns the leader among the members that are up."""
        for _ in range(1000):
            leading = [
                n for name, n in self.nodes.items() if n.core.role == "leader" and name not in self.down
            ]
            if leading:
                return max(leading, key=lambda node: node.core.term)
            self.run(1)
        raise AssertionError("nobody leads")

    def ask(self, node: RaftNode, *args: str) -> Answer:
        """Any command, as a client of that member sends it."""
        answer = Answer()
        spec = COMMANDS[args[0]]
        command = prepare(spec, [arg.encode() for arg in args])
        assert isinstance(command, bytes)
        node.submit(spec.kind, command, answer)
        self.turn()
        return answer

    def write(self, node: RaftNode, key: str, value: bytes = b"v") -> Answer:
        answer = Answer()
        command = prepare(COMMANDS["SET"], [b"SET", key.encode(), value])
        assert isinstance(command, bytes)
        node.submit(Kind.WRITE, command, answer)
        self.turn()
        return answer

    def read(self, node: RaftNode, key: str) -> Answer:
        answer = Answer()
        command = prepare(COMMANDS["GET"], [b"GET", key.encode()])
        assert isinstance(command, bytes)
        node.submit(Kind.READ, command, answer)
        self.turn()
        return answer

    def _broke(self, name: str, error: BaseException) -> None:
        if not isinstance(error, DamagedLog):
            raise error
        self.broken.append((name, error))
        self.down.add(name)
