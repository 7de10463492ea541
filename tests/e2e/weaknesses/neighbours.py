"""A web server, and backends whose traffic is work or only looks like it. ROLE says which one this is."""

import itertools
import os
import queue
import socket
import socketserver
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

ROLE = os.environ["ROLE"]
PORT = 8080
jobs = {b"busy": queue.SimpleQueue(), b"empty": queue.SimpleQueue()}
numbers = itertools.count(1)


class Link:
    """A connection that is opened again after a failure, as a pool's is."""

    def __init__(self, host):
        self.host, self.socket, self.lock = host, None, threading.Lock()

    def ask(self, line):
        with self.lock:
            try:
                self.socket = self.socket or socket.create_connection((self.host, PORT), 0.2)
                self.socket.sendall(line + b"\n")
                return self.socket.recv(65536)
            except OSError:
                self.socket = None
                return b""


def every(period_s, action, *arguments):
    def repeat():
        for _ in range(100_000):
            action(*arguments)
            time.sleep(period_s)

    threading.Thread(target=repeat, daemon=True).start()


class Lines(socketserver.StreamRequestHandler):
    def handle(self):
        with suppress(OSError):
            for line in self.rfile:
                self.wfile.write(self.answer(*line.split()) + b"\n")

    def answer(self, verb, *words):
        if verb == b"PUSH":
            jobs[b"busy"].put(words[0])
        elif verb == b"POP":
            return b"none" if jobs[words[0]].empty() else jobs[words[0]].get()
        elif verb == b"GET":
            return b"requests_total %d " % next(numbers) * 100
        return b"OK"


class Web(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def do_GET(self):
        if self.path == "/items":
            self.use_backends(next(numbers))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def use_backends(self, number):
        if number % 100 == 50:
            links["rare"].ask(b"AUDIT order-%d" % number)
        if number % 40 == 20:
            links["broker"].ask(b"PUSH order-%d" % number)
        if number % 10 == 0:
            with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
                sender.sendto(b"n:1|c", ("statsd", PORT))

    def log_message(self, *_):
        pass


links = {host: Link(host) for host in ("rare", "broker", "pinged", "killed", "scraped", "watched")}
if ROLE == "web":
    for host in ("rare", "pinged", "killed"):
        every(1, links[host].ask, b"PING")
elif ROLE == "monitor":
    every(2, links["scraped"].ask, b"GET /metrics HTTP/1.1")
    every(1.5, links["watched"].ask, b"GET /status HTTP/1.1")
elif ROLE in ("worker", "poller"):
    every(0.5, links["broker"].ask, b"POP busy" if ROLE == "worker" else b"POP empty")
elif ROLE == "statsd":
    inbox = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    inbox.bind(("", PORT))

socketserver.ThreadingTCPServer.daemon_threads = socketserver.ThreadingTCPServer.allow_reuse_address = True
if ROLE in ("web", "probed"):
    ThreadingHTTPServer(("", PORT), Web).serve_forever()
else:
    socketserver.ThreadingTCPServer(("", PORT), Lines).serve_forever()
