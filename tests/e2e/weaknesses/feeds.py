"""Services that do not answer over plain HTTP. ROLE says which one this is, and WEAKNESS names its flaw."""

import os
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

WEAKNESS = os.environ["WEAKNESS"]
subscribers = set()


class Web(BaseHTTPRequestHandler):
    """Sends server-sent events at `/events`."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        self.send_response(200)
        if self.path != "/events":
            self.send_header("Content-Length", "0")
        self.end_headers()
        if self.path == "/events":
            subscribers.add(self.connection)
            self.rfile.read()
            subscribers.discard(self.connection)

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128
    address_family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET


def relay():
    """Passes on what is published in Redis."""
    was_subscribed = False
    while not (was_subscribed and WEAKNESS == "subscribes-once"):
        with suppress(OSError), socket.create_connection(("cache", 6379)) as bus:
            bus.sendall(b"SUBSCRIBE prices\r\n")
            while bus.recv(4096):
                was_subscribed = True
                for subscriber in list(subscribers):
                    with suppress(OSError):
                        subscriber.sendall(b"data: 7\n\n")
        time.sleep(0.2)


def publish():
    while True:
        with suppress(OSError), socket.create_connection(("cache", 6379), 0.5) as bus:
            bus.sendall(b"PUBLISH prices 7\r\n")
            bus.recv(16)
        time.sleep(0.5)


def serve_events():
    for job in (relay, publish):
        threading.Thread(target=job, daemon=True).start()
    Server(("", 8080), Web).serve_forever()


def items(_request, _context):
    try:
        with urlopen("http://stock:8080/", timeout=None if WEAKNESS == "no-timeout" else 0.1) as answer:
            return answer.read()
    except OSError:
        return b"the last known items"


def serve_grpc():
    import grpc

    server = grpc.server(ThreadPoolExecutor(100))
    methods = {
        "Items": grpc.unary_unary_rpc_method_handler(items),
        "Home": grpc.unary_unary_rpc_method_handler(lambda *_: b"welcome"),
    }
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("Shop", methods)])
    server.add_insecure_port("[::]:8080")
    server.start()
    server.wait_for_termination()


{"events": serve_events, "grpc": serve_grpc}[os.environ["ROLE"]]()
