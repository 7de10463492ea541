"""The relay of HttpFault beside a direct connection and HAProxy: latency, rate, and memory under a long body.

python benchmarks/http_relay.py

Needs `haproxy` on the PATH (Debian has it). Everything runs on loopback. The relay has one rule, which it
compares with each request and which matches none.
"""

import argparse
import asyncio
import json
import multiprocessing
import selectors
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from multiprocessing.connection import Connection
from pathlib import Path
from typing import cast

import grpc
import psutil
import uvloop

from faultlab.percentiles import percentile
from faultlab_chaos.contract.http import HttpEffects, HttpMatch, HttpRule
from faultlab_chaos.relay.client import RelayClient
from faultlab_chaos.relay.messages import Lease, Request, Settings

from common.arguments import file_argument

HOST = "127.0.0.1"
ROUNDS = 3
ROUND_S = 1.0
PACED_RATE = 500
IN_FLIGHT = 32
LONG_BODY = 10**9
REQUEST = (
    b"GET /prices/17 HTTP/1.1\r\nHost: shop\r\nUser-Agent: python-requests/2.32\r\n"
    b"Accept-Encoding: gzip, deflate\r\nAccept: */*\r\n\r\n"
)
BODY = b'{"name": "%s"}' % (b"x" * 200)
RESPONSE = (
    b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nDate: Thu, 01 Jan 2026 00:00:00 GMT\r\n"
    b"Server: shop\r\nContent-Length: %d\r\n\r\n%s" % (len(BODY), BODY)
)
HAPROXY = """
global
  nbthread 1
  maxconn 200
listen shop
  mode http
  timeout connect 60s
  timeout client 60s
  timeout server 60s
  bind fd@{descriptor} {protocol}
  server shop {host}:{port} {protocol}
"""


@dataclass
class Route:
    """A way to the server."""

    port: int
    process: psutil.Process | None = None

    def cpu_seconds(self) -> float:
        return sum(self.process.cpu_times()[:2]) if self.process else 0.0

    def memory_mb(self) -> float:
        return self.process.memory_info().rss / 1e6 if self.process else 0.0


class WebServer(asyncio.Protocol):
    """Takes each packet for one request, which holds for these clients on loopback."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._unsent = 0
        self._paused = False

    def data_received(self, data: bytes) -> None:
        if data.startswith(b"GET /long "):
            self._transport.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % LONG_BODY)
            self._unsent = LONG_BODY
            self.resume_writing()
        else:
            self._transport.write(RESPONSE)

    def pause_writing(self) -> None:
        self._paused = True

    def resume_writing(self) -> None:
        self._paused = False
        while self._unsent and not self._paused:
            size = min(self._unsent, 1 << 18)
            self._unsent -= size
            self._transport.write(bytes(size))


def serve(parent: Connection) -> None:
    """Runs both servers, and sends their ports."""
    handler = grpc.unary_unary_rpc_method_handler(lambda _message, _context: BODY)
    calls = grpc.server(
        ThreadPoolExecutor(2), [grpc.method_handlers_generic_handler("shop", {"Price": handler})]
    )
    grpc_port = calls.add_insecure_port(f"{HOST}:0")
    calls.start()

    async def serve_http() -> None:
        server = await asyncio.get_running_loop().create_server(WebServer, HOST, 0)
        parent.send((server.sockets[0].getsockname()[1], grpc_port))
        await server.serve_forever()

    uvloop.run(serve_http())


@contextmanager
def routes_to(port: int, *, http2: bool) -> Iterator[dict[str, Route]]:
    with ExitStack() as stack:
        listener = socket.create_server((HOST, 0))
        relay_port = listener.getsockname()[1]
        relay = RelayClient([listener], Settings(port))
        stack.callback(relay.close)
        rule = HttpRule("benchmark", HttpEffects(status_code=503), HttpMatch(path="/charge*"))
        relay.call(Request(leases=(Lease(rule, time.monotonic() + 3600),)), 60)

        listener = stack.enter_context(socket.create_server((HOST, 0)))
        config = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "haproxy.cfg"
        protocol = "proto h2" if http2 else ""
        config.write_text(
            HAPROXY.format(descriptor=listener.fileno(), host=HOST, port=port, protocol=protocol)
        )
        haproxy = stack.enter_context(
            subprocess.Popen(["haproxy", "-f", config], pass_fds=[listener.fileno()])
        )
        stack.callback(haproxy.kill)
        yield {
            "direct": Route(port),
            "HAProxy": Route(listener.getsockname()[1], psutil.Process(haproxy.pid)),
            "relay": Route(relay_port, psutil.Process(relay.pid)),
        }


def connect(route: Route) -> socket.socket:
    connection = socket.create_connection((HOST, route.port))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def read_response(connection: socket.socket) -> None:
    response = b""
    while not response.endswith(BODY):
        piece = connection.recv(4096)
        if not piece:
            raise ConnectionError(f"the connection ended after {response!r}")
        response += piece


def paced_latencies_ms(call: Callable[[], object]) -> list[float]:
    call()
    latencies = []
    began = time.perf_counter()
    while (now := time.perf_counter()) < began + ROUND_S:
        time.sleep(max(began + len(latencies) / PACED_RATE - now, 0))
        sent = time.perf_counter()
        call()
        latencies.append((time.perf_counter() - sent) * 1000)
    return latencies


def http_latencies_ms(route: Route) -> list[float]:
    with connect(route) as connection:

        def call() -> None:
            connection.sendall(REQUEST)
            read_response(connection)

        return paced_latencies_ms(call)


def http_requests_in_a_round(route: Route) -> int:
    answered = 0
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        for _ in range(IN_FLIGHT):
            connection = stack.enter_context(connect(route))
            connection.sendall(REQUEST)
            selector.register(connection, selectors.EVENT_READ, connection)
        deadline = time.perf_counter() + ROUND_S
        while time.perf_counter() < deadline:
            for key, _ in selector.select():
                read_response(key.data)
                key.data.sendall(REQUEST)
                answered += 1
    return answered


def open_channel(route: Route) -> grpc.Channel:
    return grpc.insecure_channel(f"{HOST}:{route.port}", [("grpc.enable_http_proxy", 0)])


def grpc_latencies_ms(route: Route) -> list[float]:
    with open_channel(route) as channel:
        price = channel.unary_unary("/shop/Price")
        return paced_latencies_ms(lambda: price(b"17", 60))


def grpc_calls_in_a_round(route: Route) -> int:
    answered = 0
    with open_channel(route) as channel:
        price = channel.unary_unary("/shop/Price")
        deadline = time.perf_counter() + ROUND_S
        while time.perf_counter() < deadline:
            for call in [price.future(b"17", 60) for _ in range(IN_FLIGHT)]:
                call.result()
            answered += IN_FLIGHT
    return answered


def compare(
    routes: dict[str, Route], latencies_ms: Callable[[Route], list[float]], saturate: Callable[[Route], int]
) -> dict[str, dict[str, float]]:
    """The routes take turns, so that a busy machine slows them all alike."""
    latencies: dict[str, list[float]] = {name: [] for name in routes}
    answered = dict.fromkeys(routes, 0)
    cpu_seconds = dict.fromkeys(routes, 0.0)
    for _ in range(ROUNDS):
        for name, route in routes.items():
            latencies[name] += latencies_ms(route)
            before = route.cpu_seconds()
            answered[name] += saturate(route)
            cpu_seconds[name] += route.cpu_seconds() - before
    return {
        name: {
            "p50_ms": percentile(sorted(latencies[name]), 50),
            "p99_ms": percentile(sorted(latencies[name]), 99),
            "per_second": answered[name] / (ROUNDS * ROUND_S),
            "cpu_us_each": cpu_seconds[name] / answered[name] * 1e6,
        }
        for name in routes
    }


def stream(route: Route) -> dict[str, float]:
    before = peak = route.memory_mb()
    buffer = bytearray(1 << 20)
    with connect(route) as connection:
        began = looked = time.perf_counter()
        connection.sendall(b"GET /long HTTP/1.1\r\nHost: shop\r\n\r\n")
        received = len(connection.recv(4096).partition(b"\r\n\r\n")[2])
        while received < LONG_BODY:
            count = connection.recv_into(buffer)
            if not count:
                raise ConnectionError(f"the body ended after {received} bytes")
            received += count
            if time.perf_counter() > looked + 0.02:
                looked = time.perf_counter()
                peak = max(peak, route.memory_mb())
    rate = LONG_BODY / 1e6 / (time.perf_counter() - began)
    return {"mb_per_second": rate, "memory_before_mb": before, "memory_peak_mb": peak}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--json", type=file_argument, metavar="FILE")
    arguments = parser.parse_args()
    if shutil.which("haproxy") is None:
        sys.exit("no haproxy on the PATH: apt-get install haproxy")
    ours, theirs = multiprocessing.Pipe()
    multiprocessing.get_context("spawn").Process(target=serve, args=(theirs,), daemon=True).start()
    theirs.close()
    http_port, grpc_port = ours.recv()
    figures = {}
    with routes_to(http_port, http2=False) as routes:
        figures["HTTP/1.1"] = compare(routes, http_latencies_ms, http_requests_in_a_round)
        figures["1 GB"] = {name: stream(route) for name, route in routes.items()}
    with routes_to(grpc_port, http2=True) as routes:
        figures["gRPC"] = compare(routes, grpc_latencies_ms, grpc_calls_in_a_round)
    for part, rows in figures.items():
        for name, row in rows.items():
            print(f"{part:9}{name:8}", *(f"{key} {value:9.2f}" for key, value in row.items()), sep="  ")
    if arguments.json:
        Path(arguments.json).write_text(json.dumps(figures, indent=2) + "\n")


if __name__ == "__main__":
    main()
