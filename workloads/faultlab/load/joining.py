"""Sets up Locust's master and workers, so that only this load's processes can join each other.

Locust's sockets take any peer. Here they use ZeroMQ's CURVE (RFC 26), with keys that both sides derive from
the load's secret. A peer that lacks the server's public key cannot complete the handshake, and that key is
never sent.
"""

import hashlib
import math
import os
import signal
import sys
from contextlib import suppress
from functools import partial
from typing import Any, Final

import gevent
import locust.env
import zmq
from locust import runners
from locust.rpc import zmqrpc
from zmq.utils import z85

from faultlab.contract.load import LoadConfig
from faultlab.load.master import LoadMaster

PING_INTERVAL_MS: Final = 2000
PING_TIMEOUT_MS: Final = 15_000
"""A connection without replies is then made anew. After a long cut, TCP would take minutes to try again.

The worker is lost by then, so the master repeats any order that was dropped with the connection.
"""


def install(config: LoadConfig, secret: bytes, *, is_worker_pod: bool) -> None:
    """Changes the runners that Locust's `main` is about to create."""
    _guard_sockets(secret)
    locust.env.MasterRunner = partial(LoadMaster, config=config)
    # Locust's worker would quit after a minute without its master by the wall clock, as when a laptop sleeps.
    runners.MASTER_HEARTBEAT_TIMEOUT = math.inf
    if is_worker_pod and config.workers > 1:

        def create_runner(*arguments: Any, **options: Any) -> Any:
            _fork_workers(config.workers)
            return runners.WorkerRunner(*arguments, **options)

        locust.env.WorkerRunner = create_runner


def _guard_sockets(secret: bytes) -> None:
    """Makes each socket of Locust use CURVE, and replace a connection that has gone silent."""
    server_key = z85.encode(hashlib.sha256(secret + b"master").digest())
    client_key = z85.encode(hashlib.sha256(secret + b"worker").digest())
    create = zmqrpc.BaseSocket.__init__

    def create_guarded(self: Any, kind: int, *arguments: Any) -> None:
        create(self, kind, *arguments)
        socket = self.socket
        socket.heartbeat_ivl = PING_INTERVAL_MS
        socket.heartbeat_timeout = PING_TIMEOUT_MS
        if kind == zmq.ROUTER:
            socket.curve_server = True
            socket.curve_secretkey = server_key
            socket.router_handover = True  # A worker's new connection may come before its old one has ended.
        else:
            socket.curve_serverkey = zmq.curve_public(server_key)
            socket.curve_publickey = zmq.curve_public(client_key)
            socket.curve_secretkey = client_key
            socket.linger = 1000  # Messages for a master that is gone must not delay the exit.

    zmqrpc.BaseSocket.__init__ = create_guarded


def _fork_workers(count: int) -> None:
    """Returns in each of `count` children. The parent exits when they have, with the code of the first.

    Unlike Locust's `--processes`, it passes SIGTERM on, and ends all children when one has ended.
    """
    children: list[int] = []
    for _ in range(count):
        child = gevent.fork()
        if not child:
            return
        children.append(child)
    exits = {child: gevent.spawn(os.waitpid, child, 0) for child in children}
    signalled: set[int] = set()

    def terminate() -> None:
        for child in exits.keys() - signalled:
            signalled.add(child)
            if not exits[child].ready():
                with suppress(ProcessLookupError):
                    os.kill(child, signal.SIGTERM)

    gevent.signal_handler(signal.SIGTERM, terminate)
    first = gevent.wait(list(exits.values()), count=1)[0]
    terminate()
    gevent.joinall(list(exits.values()))
    code = os.waitstatus_to_exitcode(first.value[1])
    sys.exit(code if code >= 0 else 128 - code)
