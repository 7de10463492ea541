"""What these tests share: a network without nodes, histories written by hand, and ways to ask a verdict."""

import json
from random import Random
from typing import Any

from faultlab.history import Operation
from faultlab.sim.loop import Loop
from faultlab_course.maelstrom.findings import Finding
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.judge.verdict import Judgement
from faultlab_course.maelstrom.options import Options, numbered_nodes
from faultlab_course.maelstrom.record import Lateness, Record
from faultlab_course.maelstrom.router.clients import History
from faultlab_course.maelstrom.router.journal import Journal
from faultlab_course.maelstrom.router.network import Network, Traffic
from faultlab_course.maelstrom.router.services import Services

FINAL = 100
"""The second at which the final reads of a written history begin."""


def short(workload: str, nodes: int = 1, **changes: Any) -> Options:
    return Options(workload, numbered_nodes(nodes), **{"time_limit": 2, "rate": 20} | changes)


def finding(judgement: Judgement, check: str) -> Finding:
    (found,) = (finding for finding in judgement.findings if finding.check.name == check)
    return found


def decided(judgement: Judgement) -> tuple[str, str | None]:
    """The verdict, and the check that decided it."""
    return judgement.verdict, judgement.decisive and judgement.decisive.check.name


class Wires:
    """A router and its services, between nodes whose part the test plays, and the client c0."""

    def __init__(self, nodes: int = 3, seed: int = 0, **changes: Any) -> None:
        self.loop = Loop()
        self.got: dict[str, list[dict]] = {name: [] for name in (*numbered_nodes(nodes), "c0")}
        """The messages of each receiver, each with its time of arrival in `at`."""
        self.calls: list[tuple[str, str]] = []
        self.network = Network(self, short("echo", nodes, **changes), Random(seed))
        self.services = Services(self.network, self.loop, Random(seed))
        self.network.clients["c0"] = lambda message: self.write("c0", b'{"body":%s}' % message.body)

    def write(self, node: str, line: bytes) -> None:
        self.got[node].append(json.loads(line) | {"at": self.loop.now})

    def kill(self, node: str) -> None:
        self.calls.append(("kill", node))

    def pause(self, node: str) -> None:
        self.calls.append(("pause", node))

    def resume(self, node: str) -> None:
        self.calls.append(("resume", node))

    def say(self, node: str, dest: str, src: str | None = None, /, **body: Any) -> None:
        self.on_line(node, json.dumps({"src": src or node, "dest": dest, "body": body}).encode())

    def ask(self, node: str, service: str, kind: str, /, **fields: Any) -> dict:
        self.say(node, service, type=kind, msg_id=1, **fields)
        return self.got[node].pop()["body"]

    def wait(self, seconds: float) -> None:
        self.loop.run(self.loop.now + int(seconds * SECOND))

    def numbers(self, node: str) -> list[int]:
        """Returns the field `n` of each message that the receiver got."""
        return [message["body"]["n"] for message in self.got[node]]


def did(at: float, f: str, value=None, result=None, *, on="n0", key=None, outcome="ok", took=0.5):
    """An operation of the one client of a node. Times are seconds."""
    end = None if outcome == "info" else int((at + took) * SECOND)
    error = None if outcome == "ok" else "an error"
    return Operation(0, on, f, key, value, result, outcome, int(at * SECOND), end, on, error)


def written(workload: str, nodes: int, *operations: Operation) -> Record:
    ordered = sorted(operations, key=lambda operation: operation.start)
    ends = (FINAL * SECOND, 2 * FINAL * SECOND)
    return Record(
        short(workload, nodes), ordered, History(), Journal(), [], [], *ends, 1, Traffic(), 0, Lateness()
    )
