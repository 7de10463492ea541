"""A small web service on the loopback interface, for loads with a locustfile."""

import gzip
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

SLOW_S = 1.2
"""Longer than a load holds events back for sorting."""


class Service(ThreadingHTTPServer):
    """`/hang` never answers, `/slow` does late, `/broken` with 503, `/drop` hangs up, `/half` never sends its
    body, `/gzip/STATUS` sends a compressed one; all else is 200."""

    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.closing = threading.Event()
        self.paths: list[str] = []
        self.cookies: dict[str, str | None] = {}
        """What the last request for each path carried."""

    def handle_error(self, *_: Any) -> None:
        """Clients that hang up are part of the tests."""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Service

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.paths.append(self.path)
        self.server.cookies[self.path] = self.headers.get("Cookie")
        if self.path in ("/hang", "/slow"):
            self.server.closing.wait(SLOW_S if self.path == "/slow" else 120)
        if self.path in ("/hang", "/drop"):
            self.close_connection = True
            return
        if self.path.startswith("/gzip/"):
            body = gzip.compress(b"sold out password=zebra-4711")
            self.send_response(int(self.path.removeprefix("/gzip/")))
            self.send_header("Content-Encoding", "gzip")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)
            return
        self.send_response(503 if self.path == "/broken" else 200)
        if self.path == "/login":
            self.send_header("Set-Cookie", "session=1")
        self.send_header("X-Served-By", "web-1")
        self.send_header("Content-Length", "9" if self.path == "/half" else "0")
        self.end_headers()

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, *_: Any) -> None:
        pass


@contextmanager
def serving(tls: ssl.SSLContext | None = None) -> Iterator[Service]:
    with Service() as service:
        if tls is not None:
            service.socket = tls.wrap_socket(service.socket, server_side=True, do_handshake_on_connect=False)
        thread = threading.Thread(target=service.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield service
        finally:
            service.closing.set()
            service.shutdown()
            thread.join()
