"""A client for each protocol. It uses a port-forward, and remembers which writes were acknowledged."""

import itertools
import json
import os
import socket
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import psycopg
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from faultlab.contract.ports import CLIENT_PORT
from faultlab.contract.shop import FINAL
from faultlab_cli.cluster.remote import Forwarder, build_api_server
from faultlab_kube.remote.client import PodName, RemoteError

from tests.e2e.lab import NAMESPACE, Lab

NAME = "demo"
"""The name of the system, and of its load."""
TIMEOUT_S = 3


class NotServed(Exception):
    """The system refused a request, or did not answer it."""


class Client(ABC):
    """The user of one resource. A resource that is created again gets another."""

    def __init__(self, lab: Lab, kind: str) -> None:
        self._lab = lab
        self._kind = kind
        self._numbers = itertools.count()
        self.acknowledged: list[str] = []

    @abstractmethod
    def write(self, pod: str) -> None:
        """Makes one change by way of the pod. Raises NotServed."""

    @abstractmethod
    def find_damage(self, pod: str) -> list[str]:
        """Returns what the pod shows to be lost or wrong. Raises NotServed."""

    def _get_status(self) -> dict[str, Any]:
        return self._lab.status_of(self._kind.lower(), NAME)

    def _make_name(self) -> str:
        return f"model-{next(self._numbers)}"

    def _list_lost(self, found: Any) -> list[str]:
        return [f"{name} is lost" for name in self.acknowledged if name not in found]

    @contextmanager
    def _forward(self, pod: str) -> Iterator[int]:
        """Yields a local port that leads to the pod's client port. Errors of the block become NotServed."""
        try:
            with (
                Forwarder(build_api_server(self._lab.kube())) as forwarder,
                forwarder.forward_port(
                    PodName(NAMESPACE, pod), CLIENT_PORT, on_failure=lambda _: None
                ) as port,
            ):
                yield port
        except (redis.RedisError, psycopg.OperationalError, RemoteError, OSError) as error:
            raise NotServed(f"{pod}: {error}") from error

    @contextmanager
    def _connect(self, pod: str) -> Iterator[redis.Redis]:
        with (
            self._forward(pod) as port,
            redis.Redis(
                "127.0.0.1",
                port,
                protocol=2,
                decode_responses=True,
                socket_timeout=TIMEOUT_S,
                retry=Retry(NoBackoff(), 0),
            ) as connection,
        ):
            yield connection


class KeyValueClient(Client):
    """Writes a new key each time."""

    def write(self, pod: str) -> None:
        key = self._make_name()
        with self._connect(pod) as store:
            store.set(key, key)
        self.acknowledged.append(key)

    def find_damage(self, pod: str) -> list[str]:
        with self._connect(pod) as store:
            return self._list_lost([store.get(key) for key in self.acknowledged])


class DecisionClient(Client):
    """Proposes a new value each time, and must always be told the same decision."""

    def write(self, pod: str) -> None:
        with self._connect(pod) as group:
            self.acknowledged.append(group.execute_command("PROPOSE", self._make_name()))

    def find_damage(self, pod: str) -> list[str]:
        self.write(pod)
        decisions = sorted(set(self.acknowledged))
        return [f"several values were decided: {decisions}"] if len(decisions) > 1 else []


class SqlClient(Client):
    """Inserts a new row at the leader each time."""

    def write(self, pod: str) -> None:
        name = self._make_name()
        with self._open(self._get_status().get("leader") or pod) as database:
            database.execute("CREATE TABLE IF NOT EXISTS model (name text)")
            database.execute("INSERT INTO model VALUES (%s)", (name,))
        self.acknowledged.append(name)

    def find_damage(self, pod: str) -> list[str]:
        with self._open(pod) as database:
            return self._list_lost([name for (name,) in database.execute("SELECT name FROM model")])

    @contextmanager
    def _open(self, pod: str) -> Iterator[psycopg.Connection]:
        with self._forward(pod) as port:
            address = f"host=127.0.0.1 port={port} user=faultlab dbname=postgres connect_timeout={TIMEOUT_S}"
            try:
                with (
                    psycopg.connect(address, autocommit=True) as connection,
                    # A commit that waits for a replica ignores `statement_timeout`.
                    shut_down_after(TIMEOUT_S, connection.fileno()),
                ):
                    yield connection
            except (psycopg.errors.ReadOnlySqlTransaction, psycopg.errors.UndefinedTable) as error:
                raise NotServed(f"{pod}: {error}") from error


@contextmanager
def shut_down_after(seconds: float, descriptor: int) -> Iterator[None]:
    """Ends the socket's connection if the block takes longer."""
    with socket.socket(fileno=os.dup(descriptor)) as duplicate:
        timer = threading.Timer(seconds, duplicate.shutdown, (socket.SHUT_RDWR,))
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()


class ShopClient(Client):
    """Places an order for a new customer each time. Every order must be kept, and be finished in the end."""

    def write(self, pod: str) -> None:
        name = self._make_name()
        with self._connect(pod) as shop:
            shop.execute_command("ORDER", name, name, "lamp", 1)
        self.acknowledged.append(name)

    def find_damage(self, pod: str) -> list[str]:
        states: dict[str, str] = {}
        with self._connect(pod) as shop:
            for name in self.acknowledged:
                states |= json.loads(shop.execute_command("ORDERS", name))
        unfinished = [f"{name} is still {state}" for name, state in states.items() if state not in FINAL]
        return self._list_lost(states) + unfinished


class GuardClient(Client):
    """Watches a comparison's own clients at its guard."""

    def write(self, pod: str) -> None:
        """Waits until the register that checks tokens has accepted another write under each lock."""
        deadline = time.monotonic() + TIMEOUT_S
        with self._connect(pod) as guard:

            def read_register(lock: str) -> Any:
                return json.loads(guard.execute_command("CONTENTS", lock))["fenced"]

            before = {
                backend["type"]: read_register(backend["type"])
                for backend in self._get_status().get("backends", ())
            }
            if not before:
                raise NotServed("the status names no lock")
            for lock, register in before.items():
                while read_register(lock) == register:
                    if time.monotonic() > deadline:
                        raise NotServed(f"no write under {lock} was accepted for {TIMEOUT_S} s")
                    time.sleep(0.1)

    def find_damage(self, pod: str) -> list[str]:
        """No client is paused, so no write is late. Only a Redis that forgets may admit a second holder."""
        del pod  # The status also has the counts of the guard's predecessors.
        damage = []
        for backend in self._get_status()["backends"]:
            forgets = backend["type"] in ("redis", "redlock")
            counters = ("staleRefused",) if forgets else ("staleRefused", "staleWrites", "overlaps")
            damage += [
                f"{backend['type']} has {backend[name]} {name}" for name in counters if backend.get(name)
            ]
        return damage
