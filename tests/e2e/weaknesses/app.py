"""A web service that asks a second copy of itself, `stock`, for its items. WEAKNESS names its one flaw."""

import json
import os
import signal
import socket
import threading
import time
from contextlib import nullcontext, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

WEAKNESS = os.environ.get("WEAKNESS")
TIMEOUT_S = {"no-timeout": None, "long-timeout": 1.5}.get(WEAKNESS, float(os.environ.get("TIMEOUT_S", 0.1)))
LAST_KNOWN = ["tea"]
lock = threading.Lock() if WEAKNESS == "one-lock" else nullcontext()
slots = threading.Semaphore(20)
breaker = {"open_until": 0.0}
cache = {"connection": None, "lock": threading.Lock()}
sessions = set()
stopping = threading.Event()


def stock(calls=1):
    connection = HTTPConnection("stock", 8080, timeout=TIMEOUT_S)
    try:
        for _ in range(calls):
            connection.request("GET", "/stock")
            found = json.load(connection.getresponse())
        return found["items"]
    finally:
        connection.close()


def items(_request):
    with lock:
        try:
            return 200, {"items": stock(15 if WEAKNESS == "chatty" else 1)}
        except OSError:
            if WEAKNESS == "crash":
                os._exit(1)
            return 200, {"error": "stock is away"} if WEAKNESS == "error-page" else {"items": LAST_KNOWN}


def home(_request):
    with lock:
        return 200, {"items": LAST_KNOWN}


def pooled(_request):
    if not slots.acquire(timeout=0.1):
        return 503, {"error": "no connection is free"}
    try:
        found = stock()
    except OSError:
        if WEAKNESS != "leak":
            slots.release()
        return 503, {"error": "stock is away"}
    slots.release()
    return 200, {"items": found}


def guarded(_request):
    if time.monotonic() > breaker["open_until"]:
        try:
            return 200, {"items": stock()}
        except OSError:
            breaker["open_until"] = time.monotonic() + (3600 if WEAKNESS == "stuck-breaker" else 0.5)
    return 503, {"error": "the circuit is open"}


def visits(_request):
    with cache["lock"]:
        try:
            cache["connection"] = cache["connection"] or socket.create_connection(("cache", 6379), TIMEOUT_S)
            cache["connection"].sendall(b"INCR visits\r\n")
            if not cache["connection"].recv(100):
                raise ConnectionResetError
        except OSError:
            if WEAKNESS != "no-reconnect":
                cache["connection"] = None
            return 503, {"error": "the cache is away"}
    return 200, {"items": LAST_KNOWN}


def checkout(_request):
    time.sleep(0.5)
    return 200, {"items": LAST_KNOWN}


def changes(_request):
    """A long poll."""
    time.sleep(4)
    return 200, {"items": []}


def login(_request):
    token = f"signed-{len(sessions)}"
    sessions.add(token)
    return 200, {"token": token}


def account(request):
    token = request.headers.get("Authorization", "")
    is_valid = token in sessions if WEAKNESS == "sessions-in-memory" else token.startswith("signed-")
    return (200, {"items": LAST_KNOWN}) if is_valid else (401, {"error": "log in first"})


def health(_request):
    """For probes. Requests can do without the stock, so it should make no difference here."""
    try:
        if WEAKNESS == "probe-needs-stock":
            stock()
    except OSError:
        return 503, {"error": "stock is away"}
    return 200, {}


ROUTES = {
    f"/{route.__name__}": route
    for route in (items, pooled, guarded, visits, checkout, login, account, changes, health)
}


class Handler(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def do_GET(self):
        status, content = ROUTES.get(self.path.partition("?")[0], home)(self)
        body = json.dumps(content).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        if stopping.is_set():
            self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)

    def handle(self):
        with suppress(ConnectionError):  # Clients give up.
            super().handle()

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128
    address_family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET


def terminate(*_):
    """Serves on for DRAIN_S, while clients and the Service turn to other pods."""
    stopping.set()
    threading.Timer(0 if WEAKNESS == "no-drain" else float(os.environ["DRAIN_S"]), os._exit, [0]).start()


signal.signal(signal.SIGTERM, terminate)
Server(("", 8080), Handler).serve_forever()
