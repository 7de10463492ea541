"""Says how a store's reply differs from that of a real Redis, which gets the same commands in the same order.

The store runs in virtual time and Redis in real time. So deadlines are years apart and compared loosely, and
Redis keeps a key that should expire soon until `expire` is called.
"""

import re
import shlex
import socket

from redis import Redis, ResponseError
from redis.crc import key_slot

from tests.unit.workloads.runtime.resp.test_random import comparable, parse

TOLERANCE_S = 7200
SOON_IN_REDIS_S = 3600
"""Longer than a test may run, and within the tolerance."""
UNITS_PER_S = {"TTL": 1, "EXPIRETIME": 1, "PTTL": 1000, "PEXPIRETIME": 1000}
ABOUT_THE_SERVER = ("HELLO", "COMMAND", "INFO")
"""These replies describe the server, so they only have to be no errors."""
ERROR = "error"


def decode(reply):
    """Returns a parsed reply as plain values, the same for both protocols; an error as (ERROR, code)."""
    kind, content = reply
    if isinstance(content, list):
        return [decode(element) for element in content]
    if kind == b"-":
        return ERROR, content
    if kind == b"_" or content is None:
        return None
    return int(content) if kind == b":" else content


class Reference:
    """One Redis, with a connection for each of the store's."""

    def __init__(self, path, *, modern, has_slots):
        self._path = path
        self._modern = modern
        self._has_slots = has_slots
        self._streams = {}
        self.data = Redis(unix_socket_path=str(path), protocol=2)
        self.data.flushall()

    def close(self):
        self.data.close()
        for stream in self._streams.values():
            stream.close()

    def expire(self):
        """Deletes the keys that were to expire soon, and returns them."""
        due = [key for key in self.data.keys("*") if 0 <= self.data.ttl(key) <= SOON_IN_REDIS_S]
        for key in due:
            self.data.delete(key)
        return due

    def compare(self, client, line, pages):
        """Runs the command, and returns the store's reply and the right one in forms that must be equal.

        `pages` are the store's replies: several if it followed a cursor, and otherwise one.
        """
        name, *args = shlex.split(line)
        args = [arg.encode() for arg in args]
        reply = pages[0]
        match name:
            case "SCAN":
                return self._compare_scan(line, pages)
            case "RANGE":
                return self._compare_range(args, pages)
            case "COUNT" | "SUM":
                return self._compare_aggregate(name, args, decode(reply))
            case "CAS":
                return decode(reply), self._compare_and_set(*args)
            case "CLUSTER":
                return decode(reply), self._answer_cluster(*args)
            case "READONLY" | "READWRITE" | "ASKING":
                return decode(reply), b"OK"
        expected = self._ask(client, line.replace("soon", str(SOON_IN_REDIS_S * 1000)))
        if b"PXAT" in args:
            # If the deadline has passed, Redis' DBSIZE counts the key until somebody asks for it.
            self.data.exists(args[0])
        if name == "QUIT":
            self._streams.pop(client).close()
        if name in ABOUT_THE_SERVER:
            return reply[0] == b"-", expected[0] == b"-"
        if name in UNITS_PER_S and _are_close(decode(reply), decode(expected), UNITS_PER_S[name]):
            return reply, reply
        if name == "SPOP" and self._pop_instead(args[0], decode(reply), decode(expected)):
            return reply[0], expected[0]
        return comparable(line, reply, self._modern), comparable(line, expected, self._modern)

    def _ask(self, client, line):
        if client not in self._streams:
            with socket.socket(socket.AF_UNIX) as connection:
                connection.settimeout(30)
                connection.connect(str(self._path))
                self._streams[client] = connection.makefile("rwb")
        stream = self._streams[client]
        stream.write(f"{line}\n".encode())
        stream.flush()
        return parse(stream)

    def _pop_instead(self, key, ours, theirs):
        """Makes Redis' random choice of members the store's; returns whether that was a valid choice."""
        if isinstance(ours, bytes) and isinstance(theirs, bytes):
            return self._pop_instead(key, [ours], [theirs])
        if not (isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs) > 0):
            return False
        self.data.sadd(key, *theirs)
        return self.data.srem(key, *ours) == len(ours)

    def _compare_scan(self, line, pages):
        """A whole scan returns each key at least once, in any order."""
        replies = [decode(page) for page in pages]
        if replies[-1][0] != b"0":
            return replies[-1], "the end of the scan"
        options = line.lower().split()[2:]
        filters = dict(zip(options[::2], options[1::2], strict=True))
        expected = self.data.scan_iter(filters.get("match"), _type=filters.get("type"))
        return sorted({key for _, keys in replies for key in keys}), sorted(set(expected))

    def _read_range(self, start=b"", end=b""):
        """Returns the keys in order with their values, or None for other types than strings."""
        keys = sorted(key for key in self.data.keys("*") if start <= key and (not end or key < end))
        return dict(zip(keys, self.data.mget(keys), strict=True)) if keys else {}

    def _compare_range(self, args, pages):
        replies = [_drop_stats(args, decode(page)) for page in pages]
        if replies[-1][0] != b"0":
            return replies[-1], "the end of the range"
        rows = self._read_range(*args[:2]).items()
        width = 2 if b"VALUES" in args else 1
        if b"LIMIT" in args:
            limit = int(args[args.index(b"LIMIT") + 1])
            if any(len(fields) > limit * width for _, fields in replies):
                return replies, f"pages of at most {limit} keys"
        expected = [field for row in rows for field in row[:width]]
        return [field for _, fields in replies for field in fields], expected

    def _compare_aggregate(self, name, args, reply):
        reply = _drop_stats(args, reply)
        values = self._read_range(*args[:2]).values()
        if name == "COUNT":
            return reply, len(values)
        numbers = [int(value) for value in values if _is_integer(value)]
        # As in SQL, a sum may overflow on its way, which depends on the order of the additions.
        extremes = (sum(n for n in numbers if n > 0), -sum(n for n in numbers if n < 0))
        if abs(sum(numbers)) >= 2**63 or (max(extremes) >= 2**63 and isinstance(reply, tuple)):
            return reply, (ERROR, b"ERR")
        return reply, sum(numbers)

    def _compare_and_set(self, key, expected, new):
        try:
            matches = self.data.get(key) == expected
        except ResponseError as error:
            return ERROR, str(error).split()[0].encode()
        if matches:
            self.data.set(key, new, keepttl=True)
        return int(matches)

    def _answer_cluster(self, subcommand, argument):
        if not self._has_slots:
            return ERROR, b"ERR"
        if subcommand == b"KEYSLOT":
            return key_slot(argument)
        return sum(key_slot(key) == int(argument) for key in self.data.keys("*"))


def _are_close(ours, theirs, units_per_s):
    """Whether both replies are times, and as equal as two clocks allow."""
    are_times = all(isinstance(time, int) and time >= 0 for time in (ours, theirs))
    return are_times and abs(ours - theirs) <= TOLERANCE_S * units_per_s


def _drop_stats(args, reply):
    return reply[0] if b"STATS" in args and isinstance(reply, list) else reply


def _is_integer(value):
    """Whether INCRBY would accept the value."""
    return bool(re.fullmatch(rb"0|-?[1-9]\d*", value or b"")) and -(2**63) <= int(value) < 2**63
