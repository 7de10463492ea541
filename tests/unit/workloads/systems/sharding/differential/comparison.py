"""Sends commands to a store's nodes and to Redis, and fails at the first difference that is not allowed."""

import io
import shlex
from collections import Counter
from typing import NamedTuple

from faultlab.systems.sharding.commands import COMMANDS
from faultlab.systems.sharding.placement.shard_map import SubSharded

from tests.unit.workloads.runtime.resp.test_random import parse
from tests.unit.workloads.systems.sharding.differential.commands import SOON_MS
from tests.unit.workloads.systems.sharding.differential.reference import decode
from tests.unit.workloads.systems.sharding.router.test_pipelines import Client
from tests.unit.workloads.systems.sharding.router.test_rules import rest

INCREMENTS = ("INCR", "INCRBY", "DECR", "DECRBY")
ENDS_PIPELINE = ("SCAN", "RANGE", "QUIT")
"""The client acts on these replies: it follows the cursor, or connects again."""
REDIRECTS = ([(b"-", b"MOVED")], [(b"-", b"ASK")])
MAX_PAGES = 200
MAX_WAIT_S = 20
MAX_REDIRECTS_S = 2


class Address(NamedTuple):
    node: str
    is_cluster_port: bool = False

    def __str__(self):
        return self.node + ":17000" * self.is_cluster_port


def list_keys(words):
    spec = COMMANDS.get(words[0])
    return [] if spec is None else spec.extract_keys([word.encode() for word in words])


class Comparison:
    """A connection to each node, and what happened on them."""

    def __init__(self, world, reference):
        self._world = world
        self._reference = reference
        self._clients = {}
        self._history = []
        self.counts = Counter()
        """The numbers of commands, increments that returned a part, and cache hits."""

    def note(self, text):
        """Adds a line to the history that a failure shows."""
        self._history.append((f"{self._world.loop.now_s:8.3f} {text}", None))

    def send(self, node, *lines):
        """Sends a pipeline to the node, and then to Redis."""
        assert self._try(Address(node), lines)

    def send_to_cluster_port(self, line):
        """Sends a command for a key to one node after another, until one of them does not redirect it."""
        end_s = self._world.loop.now_s + MAX_REDIRECTS_S
        while not any(self._try(Address(node, True), [line]) for node in self._world.names):
            assert self._world.loop.now_s < end_s, f"every node redirects {line}"
            rest(self._world, 0.02)

    def _try(self, address, lines):
        """Sends the lines and compares their replies; returns False if the only reply is a redirect."""
        split_keys = self._find_split_keys()
        sent_s = self._world.loop.now_s
        replies = self._ask(address, *(line.replace("soon", str(SOON_MS)) for line in lines))
        if replies in REDIRECTS:
            return False
        pages = [[reply] for reply in replies]
        pages[-1] += self._follow_cursor(address, lines[-1], replies[-1])
        if lines[-1] == "QUIT":
            assert self._clients.pop(address).socket.closed
        if self._world.loop.now_s == sent_s:
            # Only a cache answers without a message to another node.
            self.counts["cache hits"] += sum(line.startswith(("GET ", "EXISTS ")) for line in lines)
        split_keys |= self._find_split_keys()
        for position, (line, answer) in enumerate(zip(lines, pages, strict=True)):
            keys = list_keys(shlex.split(line))
            entry = f"{sent_s:8.3f} {address} {'|' if position else '>'} {line} -> {decode(answer[0])}"
            self._history.append((entry, keys))
            self._check(address, line, answer, is_split=not split_keys.isdisjoint(keys))
        return True

    def _check(self, address, line, pages, *, is_split):
        words = shlex.split(line)
        self.counts["commands"] += 1
        ours, theirs = self._reference.compare(address, line, pages)
        if ours == theirs:
            return
        if is_split and words[0] in INCREMENTS and ours[0] == theirs[0] == b":":
            self.counts["parts"] += 1
            return
        story = self._tell_history(list_keys(words))
        raise AssertionError(f"{line}: the store answers {ours}, and Redis {theirs}, after\n{story}")

    def _tell_history(self, keys):
        """Returns the latest notes and commands for these keys, or for any key if there are none."""
        entries = [
            entry
            for entry, named in self._history[:-1]
            if named is None or (set(named) & set(keys) if keys else named)
        ]
        return "\n".join([*entries[-40:], self._history[-1][0]])

    def _find_split_keys(self):
        rules = (rule for node in self._world.nodes.values() for rule in node.maps.current.rules)
        return {rule.key for rule in rules if isinstance(rule, SubSharded)}

    def _follow_cursor(self, address, line, reply):
        """Returns the further pages of a SCAN or RANGE."""
        name, *args = line.split()
        pages = []
        while name in ("SCAN", "RANGE") and reply[0] == b"*" and len(pages) < MAX_PAGES:
            cursor, _ = decode(reply)[0] if "STATS" in args else decode(reply)
            if cursor == b"0":
                break
            quoted = '"' + "".join(f"\\x{byte:02x}" for byte in cursor) + '"'
            words = [quoted, *args[1:]] if name == "SCAN" else [*args, "CURSOR", quoted]
            (reply,) = self._ask(address, " ".join([name, *words]))
            pages.append(reply)
        return pages

    def _ask(self, address, *lines):
        """Returns the parsed replies, with their types on the wire."""
        world = self._world
        if address not in self._clients:
            endpoints = world.redirecting_endpoints if address.is_cluster_port else world.endpoints
            self._clients[address] = Client(world, endpoints[address.node])
        client = self._clients[address]
        received = bytearray()
        complete = []

        def has_all_replies():
            client.port.turn()
            if client.socket.out:
                received.extend(client.socket.out)
                client.reader.feed(bytes(client.socket.out))
                client.socket.out.clear()
                complete.extend(iter(lambda: client.reader.gets() is not False, False))
            return len(complete) == len(lines)

        client.send(*lines)
        world.wait(has_all_replies, MAX_WAIT_S)
        stream = io.BytesIO(received)
        return [parse(stream) for _ in lines]
