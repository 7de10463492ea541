"""Real servers on loopback ports: redis-server and etcd, as the lab's image table finds them, and its
store."""

import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec

from faultlab.contract.member import PeerAddress, RaftConfig

from tests.support.free_ports import free_port
from tests.support.polling import wait_until
from tests.support.programs import ETCD, REDIS, executable


@contextmanager
def started(command: list[str], port: int) -> Iterator[subprocess.Popen[bytes]]:
    """The process, once its port answers; it is gone afterwards."""
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:

        def connect() -> socket.socket:
            assert process.poll() is None, f"{command[0]} ended with {process.returncode}"
            return socket.create_connection(("127.0.0.1", port), timeout=1)

        wait_until(connect, f"{command[0]} listens on {port}", 30, ignoring=OSError).close()
        yield process
    finally:
        process.kill()
        process.wait()


@contextmanager
def redis(port: int, folder: Path, *options: str) -> Iterator[subprocess.Popen[bytes]]:
    command = [executable(REDIS), "--port", str(port), "--bind", "127.0.0.1"]
    with started([*command, "--save", "", "--dir", str(folder), *options], port) as process:
        yield process


@contextmanager
def etcd(folder: Path, *options: str) -> Iterator[int]:
    """Runs etcd and yields its client port. Elections are quick, so that short leases are granted."""
    client, peer = free_port(), free_port()
    peers, clients = f"http://127.0.0.1:{peer}", f"http://127.0.0.1:{client}"
    command = [
        executable(ETCD), "--log-level", "error",
        "--unsafe-no-fsync",  # A stall of the disk would outlast short leases, and it is never restarted.
        "--data-dir", str(folder / "etcd"),
        "--listen-client-urls", clients, "--advertise-client-urls", clients,
        "--listen-peer-urls", peers,
        "--initial-advertise-peer-urls", peers, "--initial-cluster", f"default={peers}",
        "--heartbeat-interval", "50", "--election-timeout", "500",
    ]  # fmt: skip
    with started([*command, *options], client):
        yield client


class Relay:
    """A proxy to a server on another port, which can hold back traffic.

    Connections are still accepted meanwhile, and the delayed data arrives in the end.
    """

    def __init__(self, port: int) -> None:
        self.flows = {"requests": threading.Event(), "answers": threading.Event()}
        self._to = port
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._sockets = [self._listener]

    def __enter__(self) -> Relay:
        self.let_pass()
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.let_pass()
        for connection in self._sockets:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
            connection.close()

    def let_pass(self) -> None:
        for flow in self.flows.values():
            flow.set()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                server = socket.create_connection(("127.0.0.1", self._to))
                self._sockets += [client, server]
                for ends in ((client, server, "requests"), (server, client, "answers")):
                    threading.Thread(target=self._lead, args=ends, daemon=True).start()

    def _lead(self, source: socket.socket, target: socket.socket, what: str) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                self.flows[what].wait()
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


@contextmanager
def store(folder: Path) -> Iterator[int]:
    """A RaftCluster of one member; its client port."""
    ports = {name: free_port() for name in ("client_port", "peer_port", "admin_port")}
    config = RaftConfig("lone", (PeerAddress("lone-0", "127.0.0.1", **ports),), str(folder / "raft"), "new")
    (folder / "raft.json").write_bytes(msgspec.json.encode(config))
    command = [str(Path(sys.executable).with_name("faultlab-node")), "raft", "--listen", "127.0.0.1"]
    with started(
        [*command, "--config", str(folder / "raft.json"), "--member", "lone-0"], ports["client_port"]
    ):
        yield ports["client_port"]
