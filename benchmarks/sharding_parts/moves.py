"""Shards move from node to node while clients write: what is lost or doubled, and how long writes wait.

Half of all writes go to the shard that is moving. Its pause is the longest that any of them took from when
the move was ordered until it was over: no client waits for longer.
"""

import asyncio
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from random import Random

import hiredis
from side_by_side.processes import BenchmarkError
from side_by_side.targets import Verdict

from faultlab.checker import CheckResult, check
from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import NodeSettings, Partitioning
from faultlab.history import read_events
from faultlab.load.recorder import HistoryRecorder
from faultlab.load.workloads.contract import Invocation
from faultlab.percentiles import percentile
from faultlab.systems.sharding.placement.partition import make_initial_map

from .connection import Connection
from .findings import Findings
from .store_cluster import StoreCluster

MOVES, NODES, SHARDS = 50, 4, 16
CLIENTS, PER_SECOND, KEYS = 32, 1200, 3200
WANTED_MS = 50.0
_WARM_UP_S = 2.0
_POLL_S = 0.02
_MAX_MOVE_S = 20.0


def measure(seed: int) -> Findings:
    """One run: what counts is the worst of its moves."""
    with tempfile.TemporaryDirectory() as name, StoreCluster(Path(name), NODES, shards=SHARDS) as cluster:
        history = Path(name) / "history.ndjson"
        recorder = HistoryRecorder(history, worker=0, start_ns=time.monotonic_ns(), clock=time.monotonic_ns)
        load = _Load(cluster, recorder, Random(seed))
        took_s = asyncio.run(load.run())
        recorder.close()
        found = check(read_events(history), "kv")
    figures = {
        "pause of writes, ms": _spread(load.pauses_ms),
        "slowest write without a move, ms": _spread(load.calm_ms),
        "move, ms": _spread([seconds * 1000 for seconds in took_s]),
    }
    p99 = figures["pause of writes, ms"]["p99"]
    return Findings(
        {f"{MOVES} moves, {PER_SECOND} writes a second": figures}, _verdicts(found, recorder, p99)
    )


def _spread(values: Sequence[float]) -> dict[str, float]:
    ranked = sorted(values)
    return {f"p{percent}": percentile(ranked, percent) for percent in (50, 90, 99)}


def _verdicts(found: CheckResult, recorder: HistoryRecorder, p99_ms: float) -> list[Verdict]:
    summary = f"{found.result}: {found.operations:,} operations, {recorder.totals['info']} of unknown outcome"
    return [
        Verdict("no write is lost or doubled", "valid", summary, found.result == "valid"),
        Verdict("pause of writes: p99", f"<= {WANTED_MS:g} ms", f"{p99_ms:.1f} ms", p99_ms <= WANTED_MS),
    ]


class _Load:
    """Clients that increment counters, each on its own connection, and the task that orders the moves."""

    def __init__(self, cluster: StoreCluster, recorder: HistoryRecorder, chance: Random) -> None:
        self._cluster = cluster
        self._recorder = recorder
        self._chance = chance
        self._keys = _keys_by_shard()
        self._moving = 1
        """The shard that half of all writes go to."""
        self._slowest_ms = 0.0
        """The slowest write on the moving shard since the move was ordered."""
        self._over = False
        self.pauses_ms: list[float] = []
        self.calm_ms: list[float] = []
        """The slowest writes in as much time without a move: what the machine does by itself."""

    async def run(self) -> list[float]:
        """Runs the load and the moves, and returns how many seconds each move took."""
        clients = [asyncio.create_task(self._write(number)) for number in range(CLIENTS)]
        await asyncio.sleep(_WARM_UP_S)
        took_s = []
        for _ in range(MOVES):
            took_s.append(await self._move())
            self.pauses_ms.append(self._slowest_ms)
            self._slowest_ms = 0.0
            await asyncio.sleep(took_s[-1])
            self.calm_ms.append(self._slowest_ms)
        self._over = True
        await asyncio.gather(*clients)
        await asyncio.gather(*(self._read(number) for number in range(CLIENTS)))
        return took_s

    async def _move(self) -> float:
        """Moves one shard to the node that has no replica of it."""
        status = await asyncio.to_thread(self._cluster.directory_status)
        shard = self._chance.choice(status.shards)
        [free] = {node.name for node in status.nodes} - set(shard.nodes)
        self._moving = shard.id
        await asyncio.sleep(4 / PER_SECOND * CLIENTS)
        self._slowest_ms, begun_s = 0.0, time.monotonic()
        order = {"do": "move", "shard": shard.id, "to": [free]}
        leader = int(status.member[1:])
        code, answer = await asyncio.to_thread(self._cluster.ask, leader, "POST", "/moves", order)
        if code != 200:
            raise BenchmarkError(f"a move was refused: {code} {answer.decode()}")
        while (await asyncio.to_thread(self._cluster.directory_status)).moves:
            if time.monotonic() > begun_s + _MAX_MOVE_S:
                raise BenchmarkError(f"a move did not end within {_MAX_MOVE_S:g} s")
            await asyncio.sleep(_POLL_S)
        took_s = time.monotonic() - begun_s
        await asyncio.sleep(4 / PER_SECOND * CLIENTS)  # those that began before its end
        return took_s

    async def _write(self, number: int) -> None:
        """Sends one client's writes, one after another, at its share of the rate."""
        process, chance = self._recorder.allocate_process(), Random(self._chance.random())
        index = number % NODES
        connection = await Connection.to(*self._cluster.client_address(index))
        while not self._over:
            await asyncio.sleep(chance.expovariate(PER_SECOND / CLIENTS))
            shard = self._moving if chance.random() < 0.5 else chance.choice(list(self._keys))
            operation = Invocation("incr", chance.choice(self._keys[shard]), None, "counter")
            took_ms, known = await self._ask(connection, process, operation, "INCR", index)
            if not known:
                process = self._recorder.allocate_process()
            if shard == self._moving:
                self._slowest_ms = max(self._slowest_ms, took_ms)
        connection.close()

    async def _read(self, number: int) -> None:
        """Makes the final reads of one client's share of the keys."""
        process, index = self._recorder.allocate_process(), number % NODES
        connection = await Connection.to(*self._cluster.client_address(index))
        for key in [key for keys in self._keys.values() for key in keys][number::CLIENTS]:
            await self._ask(connection, process, Invocation("read", key, None, "counter"), "GET", index)
        connection.close()

    async def _ask(
        self, connection: Connection, process: int, operation: Invocation, command: str, index: int
    ) -> tuple[float, bool]:
        """Sends a request. Returns how long it took, and whether its outcome is known."""
        member = f"m{index}"
        since_ns = self._recorder.record_invocation(process, operation, member, None)
        answer = await connection.ask(command, operation.key)
        outcome, value, error = "ok", answer, None
        if isinstance(answer, hiredis.ReplyError):
            outcome, value, error = "info" if str(answer).startswith("UNKNOWN") else "fail", None, str(answer)
        elif isinstance(answer, bytes):
            value = answer.decode()
        took_ms = self._recorder.complete(
            process, operation, outcome, since_ns=since_ns, member=member, value=value, error=error
        )
        return took_ms, outcome != "info"


def _keys_by_shard() -> dict[int, Sequence[str]]:
    """Moves change who holds a shard, and never which keys are in it."""
    nodes = [NodeSettings(PeerAddress(f"m{index}", "127.0.0.1")) for index in range(NODES)]
    shard_of = make_initial_map(Partitioning(), SHARDS, 3, nodes).make_shard_finder()
    keys: dict[int, list[str]] = {}
    for number in range(KEYS):
        keys.setdefault(shard_of(b"c%d" % number), []).append(f"c{number}")
    return dict(keys)
