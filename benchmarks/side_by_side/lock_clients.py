"""The subjects of benchmarks/locks.py: clients that acquire and release one lock, ours and others'.

Each runs in a process of its own, since some cannot be imported beside others: etcd3's messages are older
than today's protobuf, which reads them in pure Python only.
"""

import asyncio
import inspect
import multiprocessing
import os
import secrets
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import hiredis
import uvloop

from faultlab.locks import locker
from faultlab.locks.redlock import RELEASE

from .processes import BenchmarkError

LEASE_S = 10.0
KEY = "benchmark"


class ClientError(BenchmarkError):
    """A client that cannot be measured."""


Once = Callable[[], Any]
"""Acquires the lock and gives it back; what it returns, or what comes of it, is true if it had the lock."""
Make = Callable[[Sequence[int]], Any]
"""Given the servers' ports on 127.0.0.1, a `Once`; or a coroutine for one whose results are coroutines."""


def _faultlab(scheme: str) -> Make:
    def make(ports: Sequence[int]) -> Once:
        lock = locker(
            f"{scheme}://{','.join(f'127.0.0.1:{port}' for port in ports)}", LEASE_S, delay_restarts=False
        )

        def once() -> bool:
            lock.release(lock.acquire(KEY, LEASE_S, 0.0))
            return True

        return once

    return make


def _redis_py(ports: Sequence[int]) -> Once:
    from redis import Redis

    lock = Redis(port=ports[0]).lock(KEY, timeout=LEASE_S)

    def once() -> bool:
        had = lock.acquire(blocking=False)
        lock.release()
        return bool(had)

    return once


def _pottery(ports: Sequence[int]) -> Once:
    from pottery import Redlock
    from redis import Redis

    lock = Redlock(key=KEY, masters={Redis(port=port) for port in ports}, auto_release_time=LEASE_S)

    def once() -> bool:
        had = lock.acquire(blocking=False)
        lock.release()
        return bool(had)

    return once


async def _asyncio(ports: Sequence[int]) -> Once:
    """The least that asyncio can do: the same commands to each server, and on with the majority's answers."""
    loop = asyncio.get_running_loop()
    quorum, agreed = len(ports) // 2 + 1, 0
    waiting: asyncio.Future[bool] = loop.create_future()

    class Server(asyncio.Protocol):
        def __init__(self) -> None:
            self.reader = hiredis.Reader()
            self.due = 0

        def data_received(self, data: bytes) -> None:
            nonlocal agreed
            self.reader.feed(data)
            while (answer := self.reader.gets()) is not False:
                self.due -= 1
                agreed += not self.due and answer in (b"OK", 1)
                if agreed == quorum and not waiting.done():
                    waiting.set_result(True)

    servers = [await loop.create_connection(Server, "127.0.0.1", port) for port in ports]

    async def ask(*command: str | int) -> bool:
        nonlocal waiting, agreed
        waiting, agreed = loop.create_future(), 0
        packed = hiredis.pack_command(command)
        for transport, server in servers:
            server.due += 1
            transport.write(packed)
        return await waiting

    async def once() -> bool:
        secret = secrets.token_hex(16)
        had = await ask("SET", KEY, secret, "NX", "PX", int(LEASE_S * 1000))
        return had and await ask("EVAL", RELEASE, 1, KEY, secret)

    return once


def _etcd3(ports: Sequence[int]) -> Once:
    os.environ["PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION"] = "python"
    import etcd3

    client = etcd3.client(port=ports[0])

    def once() -> bool:
        lock = client.lock(KEY, ttl=int(LEASE_S))
        return lock.acquire() and lock.release()

    return once


def _etcd3gw(ports: Sequence[int]) -> Once:
    import etcd3gw

    client = etcd3gw.client(port=ports[0], api_path="/v3/")

    def once() -> bool:
        lock = client.lock(KEY, ttl=int(LEASE_S))
        return lock.acquire() and lock.release()

    return once


CLIENTS: dict[str, dict[str, Make]] = {
    "redis": {"faultlab": _faultlab("redis"), "redis-py": _redis_py, "asyncio": _asyncio},
    "redlock": {"faultlab": _faultlab("redlock"), "pottery": _pottery, "asyncio": _asyncio},
    "etcd": {"faultlab": _faultlab("etcd"), "etcd3gw": _etcd3gw, "etcd3": _etcd3},
}
"""The clients to compare, by the kind of lock. Ours comes first."""


class Client:
    """One lock client, in a process of its own."""

    def __init__(self, lock: str, name: str, ports: Sequence[int]) -> None:
        context = multiprocessing.get_context("spawn")
        self._pipe, other = context.Pipe()
        self._process = context.Process(target=_serve, args=(lock, name, list(ports), other), daemon=True)
        self._process.start()
        other.close()

    def measure(self, rounds: int) -> list[float]:
        """Times each acquisition with its release, in seconds. Raises ClientError with the reason if it
        cannot be used."""
        self._pipe.send(rounds)
        try:
            answer = self._pipe.recv()
        except EOFError:
            answer = "its process has ended"
        if isinstance(answer, str):
            raise ClientError(answer)
        taken: list[float] = answer
        return taken

    def close(self) -> None:
        self._pipe.close()
        self._process.kill()
        self._process.join()


@contextmanager
def started(lock: str, ports: Sequence[int]) -> Iterator[dict[str, Client]]:
    """All clients of a kind of lock."""
    clients = {name: Client(lock, name, ports) for name in CLIENTS[lock]}
    try:
        yield clients
    finally:
        for client in clients.values():
            client.close()


def _serve(lock: str, name: str, ports: Sequence[int], pipe: Any) -> None:
    try:
        made = CLIENTS[lock][name](ports)
        loop = uvloop.new_event_loop()
        once = loop.run_until_complete(made) if inspect.iscoroutine(made) else made
        while True:
            rounds = pipe.recv()
            if inspect.iscoroutine(made):
                pipe.send(loop.run_until_complete(_measured_in_loop(once, rounds)))
            else:
                pipe.send(_measured(once, rounds))
    except EOFError:
        return
    except Exception as error:
        pipe.send(f"{type(error).__name__}: {error}")


def _measured(once: Once, rounds: int) -> list[float]:
    taken = []
    for _ in range(rounds):
        began = time.perf_counter()
        had = once()
        taken.append(time.perf_counter() - began)
        _check(had)
    return taken


async def _measured_in_loop(once: Once, rounds: int) -> list[float]:
    taken = []
    for _ in range(rounds):
        began = time.perf_counter()
        had = await once()
        taken.append(time.perf_counter() - began)
        _check(had)
    return taken


def _check(had: object) -> None:
    if not had:
        raise RuntimeError("it did not get the lock, though nobody else wants it")
