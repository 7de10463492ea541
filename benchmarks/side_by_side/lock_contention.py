"""Many clients of one lock: how often it is acquired, how long each client waits, and who gets it."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import msgspec

from faultlab.locks import Locker, LockError, locker
from faultlab.percentiles import percentile
from faultlab_operator.systems.locks.throughput import compute_jain_index

from .processes import BenchmarkError

WORK_S = 0.001
"""The time that a client spends in the critical section."""
LEASE_S = 10.0
TIMEOUT_S = 8.0
"""Nothing is broken here. With the default, 200 clients that start at once time out and retry on etcd."""


class Contention(msgspec.Struct, frozen=True, rename="camel"):
    """Runs clients that contend for one lock, each reacquiring it immediately."""

    clients: int
    holds_per_second: float
    acquire_p50_ms: float
    acquire_p99_ms: float
    fairness: float
    """Jain's index of the clients' acquisitions: 1 if all had as many, 1/clients if one had all."""
    wakes_per_release: float
    """How many clients check the lock per release."""


def contend(url: str, clients: int, seconds: float) -> Contention:
    """Each client is a thread with a connection of its own."""
    lockers = [locker(url, LEASE_S, TIMEOUT_S, delay_restarts=False) for _ in range(clients)]
    for lock in lockers:
        lock.release(lock.acquire("warm", LEASE_S, None))
        lock.attempts = 0
    waits: list[list[float]] = [[] for _ in range(clients)]
    start = threading.Barrier(clients + 1)
    over = threading.Event()

    def work(lock: Locker, waited: list[float]) -> None:
        start.wait()
        while not over.is_set():
            began = time.perf_counter()
            hold = lock.acquire("contended", LEASE_S, None)
            waited.append(time.perf_counter() - began)
            time.sleep(WORK_S)
            lock.release(hold)

    pool = ThreadPoolExecutor(clients)
    working = [pool.submit(work, *arguments) for arguments in zip(lockers, waits, strict=True)]
    start.wait()
    began = time.perf_counter()
    try:
        time.sleep(seconds)
    finally:
        over.set()
    took_s = time.perf_counter() - began
    measured = [list(client_waits) for client_waits in waits]
    pool.shutdown()
    try:
        for client in working:
            client.result()
    except LockError as error:
        raise BenchmarkError(f"{clients} clients of {url}: {error}") from error
    if not any(measured):
        raise BenchmarkError(f"none of {clients} clients of {url} got the lock in {seconds:g} s")
    checks = sum(lock.attempts for lock in lockers)
    for lock in lockers:
        lock.close()
    ranked = sorted(wait for client_waits in measured for wait in client_waits)
    done = sum(map(len, waits))  # with those that came to an end afterwards
    return Contention(
        clients,
        len(ranked) / took_s,
        percentile(ranked, 50) * 1000,
        percentile(ranked, 99) * 1000,
        compute_jain_index([len(client_waits) for client_waits in measured]),
        (checks - done) / done if clients > 1 else 0.0,
    )
