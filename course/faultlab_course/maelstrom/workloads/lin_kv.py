"""The workload `lin-kv`."""

from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Final

from faultlab.checker import check
from faultlab.checker.cli import render
from faultlab.sim.loop import MS
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.protocol import NO_SUCH_KEY, Reply, ReplyField, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, Request
from faultlab_course.maelstrom.workloads.base import Workload

READ: Final = Rpc(
    "read",
    "Asks for a key's value. Error 20 if it has none.",
    {"key": 0},
    ReplyField("value", int | None, 4),
    False,
)
WRITE: Final = Rpc("write", "Sets a key's value.", {"key": 0, "value": 4})
CAS: Final = Rpc(
    "cas",
    "Sets a key to `to` if it is `from`. Error 22 if it is not, and 20 if it has no value.",
    {"key": 0, "from": 4, "to": 1},
)
LINEARIZABLE: Final = Check("linearizable", "Did each key behave like one register, in real time?")
_VALUES: Final = 5
_MAX_UNKNOWN: Final = 10
_MAX_OPERATIONS: Final = 1000
"""A key is retired at either limit. Each write with an unknown outcome can double the checker's work."""


@dataclass
class _Key:
    number: int
    operations: int = 0
    unknown: int = 0
    latest: int = 0
    """The value that a client last saw or set."""


def _treat_missing_as_null(reply: Reply) -> Reply:
    """Turns the error for a missing key into a successful read of null. Other replies are unchanged."""
    return Reply("ok") if reply.code == NO_SUCH_KEY else reply


class LinearizableStore(Workload):
    """A linearizable key-value store. Every two clients per node share a key, and the values are 0 to 4."""

    rpcs = (READ, WRITE, CAS)
    checks = (LINEARIZABLE,)

    def __init__(self, options: Options, rng: Random) -> None:
        super().__init__(options, rng)
        self.timeout_ns = max(SECOND, int(10 * options.latency * MS))
        self._keys = [_Key(number) for number in range(max(1, options.clients // (2 * len(options.nodes))))]

    def next_operation(self, client: Client) -> ClientScript:
        """Yields a read, write or cas on the key of the client's group.

        The group moves to a new key after too many operations or unknown outcomes.
        """
        nodes = len(self.options.nodes)
        groups = len(self._keys)
        group = client.number // (2 * nodes) % groups
        key = self._keys[group]
        if key.unknown >= _MAX_UNKNOWN or key.operations >= _MAX_OPERATIONS:
            key = self._keys[group] = _Key(key.number + groups)
        key.operations += 1
        if self.options.clients >= 2 * nodes:
            # Each node has a client that only reads, and so goes on while its writes hang.
            reads = client.number // nodes % 2 == 0
        else:
            reads = self.rng.random() < 0.5
        name = str(key.number)
        value = self.rng.randrange(_VALUES)
        if reads:
            reply = yield Request(READ, {"key": key.number}, None, name, _treat_missing_as_null)
            value = reply.value or 0
        elif self.rng.random() < 1 / 3:
            reply = yield Request(WRITE, {"key": key.number, "value": value}, value, name)
        else:
            expected = key.latest if self.rng.random() < 0.5 else self.rng.randrange(_VALUES)
            reply = yield Request(
                CAS, {"key": key.number, "from": expected, "to": value}, [expected, value], name
            )
        key.unknown += reply.outcome == "info"
        if reply.outcome == "ok" and value in range(_VALUES):
            key.latest = value

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields whether the history is linearizable as cas registers, with a drawing if it is not."""
        result = check(record.history.events, "cas-register")
        if result.result == "invalid":
            finding = LINEARIZABLE.failed(result.message, *result.window)
            yield finding._replace(drawing=render(result).splitlines()[2:])
        elif result.result == "unknown":
            yield LINEARIZABLE.unknown(result.message)
        else:
            yield LINEARIZABLE.passed(result.message)
