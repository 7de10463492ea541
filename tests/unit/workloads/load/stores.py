"""Real stores on loopback, and a load that runs against them within the test's process."""

import socket
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from faultlab.contract.load import Keys, LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.history.events import Event
from faultlab.history.reading import read_events
from faultlab.load.client import LoadClient
from faultlab.load.worker import StoreWorker, history_path

from tests.support.free_ports import free_ports
from tests.support.polling import wait_until
from tests.support.programs import ETCD, REDIS, executable


@contextmanager
def redis(folder: Path, *settings: str) -> Iterator[int]:
    """Runs a Redis server and yields its port."""
    (port,) = free_ports(1)
    with _running([executable(REDIS), "--port", str(port), "--save", "", *settings], folder, port):
        yield port


@contextmanager
def etcd(folder: Path, *settings: str) -> Iterator[int]:
    """Runs etcd and yields its client port."""
    port, peer = free_ports(2)
    clients, peers = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peer}"
    command = [
        executable(ETCD), "--data-dir", str(folder / "etcd"), "--unsafe-no-fsync", "--log-level", "error",
        "--listen-client-urls", clients, "--advertise-client-urls", clients,
        "--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers,
        "--initial-cluster", f"default={peers}", *settings,
    ]  # fmt: skip
    with _running(command, folder, port):
        yield port


@contextmanager
def _running(command: Sequence[str], folder: Path, port: int) -> Iterator[None]:
    with (folder / f"{port}.log").open("wb") as log:
        server = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)
    try:

        def connect() -> socket.socket:
            assert server.poll() is None, (folder / f"{port}.log").read_text()
            return socket.create_connection(("127.0.0.1", port), 1)

        wait_until(connect, "the server listens", 30, ignoring=OSError).close()
        yield
    finally:
        server.kill()
        server.wait()


def members(*ports: int, host: str = "127.0.0.1") -> tuple[PeerAddress, ...]:
    return tuple(PeerAddress(f"m-{at}", host, client_port=port) for at, port in enumerate(ports))


class Load:
    """One worker with a client for each member, or more."""

    def __init__(
        self, folder: Path, addresses: tuple[PeerAddress, ...], users: int = 0, **settings: Any
    ) -> None:
        settings = {"keys": Keys(3), "operation_timeout_ms": 20_000, **settings}
        config = LoadConfig("demo", addresses, data_dir=str(folder), **settings)
        self._history = history_path(str(folder), 0)
        self.worker = StoreWorker(config, number=0, workers=1, start_ns=time.monotonic_ns(), sleep=time.sleep)
        self.clients = [self.worker.create_next_client() for _ in range(users or len(addresses))]

    def each(self, operations: int) -> None:
        """Lets every client perform the given number of operations, all clients concurrently."""

        def work(client: LoadClient) -> None:
            for _ in range(operations):
                self.worker.run_one(client)

        threads = [threading.Thread(target=work, args=(client,)) for client in self.clients]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    def finish(self) -> list[Event]:
        """Ends the load and returns the history, with the final read."""
        self.worker.drain()
        self.worker.finish()
        return self.events()

    def events(self) -> list[Event]:
        """Returns the events sorted, because clients in threads write them slightly out of order."""
        for client in self.clients:
            client.close()
        self.worker.recorder.flush()
        return sorted(read_events(self._history), key=lambda event: event.time)
