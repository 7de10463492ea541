"""Two small services for the tests of HttpFault. It runs in a pod, with nothing but the standard library.

`payments` counts its charges. `web` charges once for each request, over a pool of connections that it opens
when it starts, and tries again after an error. It does not retry on a connection that broke.
"""

import http.client
import http.server
import os
import queue
import select
import ssl
import threading
import time

ROLE, TRIES, POOL_SIZE = os.environ["ROLE"], 3, 4
pool: queue.Queue[http.client.HTTPConnection] = queue.Queue()
charges: list[None] = []


def connect() -> http.client.HTTPConnection:
    for _ in range(600):
        connection = http.client.HTTPConnection("payments", 80, timeout=5)
        try:
            connection.connect()
            return connection
        except OSError:
            time.sleep(0.1)
    raise SystemExit("payments does not answer")


def call(method: str, path: str) -> tuple[int, bytes]:
    connection = pool.get()
    try:
        # Like any pool, it drops a connection that the server has ended.
        if connection.sock is not None and select.select([connection.sock], [], [], 0)[0]:
            connection.close()
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, response.read()
    except OSError, http.client.HTTPException:
        connection.close()
        return 502, b""
    finally:
        pool.put(connection)


def buy() -> int:
    for _ in range(TRIES):
        status, _ = call("POST", "/charge")
        if status != 503:
            return status
    return 200  # The order is kept for later.


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self) -> None:
        if self.path == "/buy":
            self.answer(buy())
        elif self.path == "/charge":
            self.answer(200, b"%d" % call("POST", "/charge")[0])
        else:
            self.answer(200, b"%d" % len(charges))

    def do_POST(self) -> None:
        charges.append(None)
        self.answer(200)

    def answer(self, status: int, body: bytes = b"") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_: object) -> None:
        """Connections are reset on purpose."""


if ROLE == "web":
    for _ in range(POOL_SIZE):
        pool.put(connect())
if "CERTIFICATE" in os.environ:
    with open("/tmp/server.pem", "w") as file:
        file.write(os.environ["CERTIFICATE"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("/tmp/server.pem")
    secure = Server(("", 8443), Handler)
    secure.socket = context.wrap_socket(secure.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=secure.serve_forever, daemon=True).start()
Server(("", 8080), Handler).serve_forever()
