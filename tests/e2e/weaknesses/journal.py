"""A store of lists that speaks a little of Redis's protocol, and keeps them in a journal.

WEAKNESS is `no-fsync` or `mapped`. Like Kafka, it also has an index in a mapped file, which it syncs often.
"""

import mmap
import os
import socket
import socketserver
import threading
import time
from collections import defaultdict
from contextlib import suppress

WEAKNESS = os.environ.get("WEAKNESS")
lists = defaultdict(list)
lock = threading.Lock()


def mapped(descriptor, size):
    os.ftruncate(descriptor, size)
    return mmap.mmap(descriptor, size)


journal = os.open("/data/journal", os.O_RDWR | os.O_CREAT | os.O_APPEND)
index = mapped(os.open("/data/index", os.O_RDWR | os.O_CREAT), mmap.PAGESIZE)
with open("/data/journal", "rb") as file:
    stored = file.read().rstrip(b"\0")
for line in stored.splitlines():
    key, _, value = line.partition(b"\t")
    lists[key].append(value)
if WEAKNESS == "mapped":
    view = mapped(journal, 2**22)
    view.seek(len(stored))


def append(key, value):
    record = b"%s\t%s\n" % (key, value)
    if WEAKNESS == "mapped":
        view.write(record)
    else:
        os.write(journal, record)
    if not WEAKNESS:
        os.fdatasync(journal)
    lists[key].append(value)
    return b":%d\r\n" % len(lists[key])


def bulk(text):
    return b"$%d\r\n%s\r\n" % (len(text), text)


def array(items):
    return b"*%d\r\n" % len(items) + b"".join(map(bulk, items))


def answer(command, *arguments):
    match command.upper():
        case b"RPUSH":
            return append(*arguments)
        case b"LRANGE":
            return array(lists[arguments[0]])
        case b"GET":
            return b"$-1\r\n"
        case b"PING":
            return b"+PONG\r\n"
        case b"INFO":
            return bulk(b"redis_version:7.2.0\r\nredis_mode:standalone\r\nrole:master\r\n")
        case b"HELLO":
            return array([b"mode", b"standalone"])
        case b"ROLE":
            return b"*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"
    return b"-ERR unknown command\r\n"


class Handler(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        with suppress(ConnectionError):  # Clients give up.
            while line := self.rfile.readline():
                is_array = line.startswith(b"*")
                words = [self.read_word() for _ in range(int(line[1:]))] if is_array else line.split()
                with lock:
                    reply = answer(*words)
                self.wfile.write(reply)

    def read_word(self):
        length = int(self.rfile.readline()[1:])
        return self.rfile.read(length + 2)[:length]


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128
    address_family = socket.AF_INET6 if socket.has_dualstack_ipv6() else socket.AF_INET


def sync_index():
    while True:
        index[:8] = len(lists).to_bytes(8, "little")
        index.flush()
        time.sleep(0.02)


threading.Thread(target=sync_index, daemon=True).start()
Server(("", 6379), Handler).serve_forever()
