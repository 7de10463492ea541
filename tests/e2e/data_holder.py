"""The programs of test_find_keeps_data.py: `notes` keeps a note in memory, and `front` lets it expire."""

import os
import select
import signal
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

MODE = sys.argv[1]
LIFETIME_S = 3000
notes: dict[str, float] = {}
has_request = threading.Event()


class Pages(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        has_request.set()
        action, _, argument = self.path[1:].partition("/")
        if action == "add":
            notes[argument] = time.time()
        for note, created in list(notes.items()):
            if action == "expire" and created < float(argument):
                del notes[note]
        body = " ".join(notes).encode()
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    def log_message(self, *_: object) -> None:
        pass


def expire_notes() -> None:
    """Deletes old notes while the front has work. No request waits for that, so no fault is a finding."""
    while has_request.wait():
        has_request.clear()
        with suppress(OSError):
            urlopen(f"http://notes:8080/expire/{time.time() - LIFETIME_S}", timeout=0.5).close()
        select.select([], [], [], 0.2)


if MODE == "front":
    threading.Thread(target=expire_notes, daemon=True).start()
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("", 8080), Pages).serve_forever()
