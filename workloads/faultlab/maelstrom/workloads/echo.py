"""The workload `echo`."""

from collections.abc import Iterator
from typing import Any, Final

from faultlab.maelstrom.findings import Check, Finding
from faultlab.maelstrom.protocol import Answer, Rpc
from faultlab.maelstrom.record import Record
from faultlab.maelstrom.router.clients import Client, Request, Turn
from faultlab.maelstrom.words import counted, seconds, shown
from faultlab.maelstrom.workloads.base import Workload

ECHO: Final = Rpc(
    "echo", "Asks for its text back.", {"echo": "Please echo 35"}, Answer("echo", Any, "Please echo 35")
)
ECHOED: Final = Check("echoed", "Did every request get its own text back?")


class Echo(Workload):
    """A node returns what it is sent."""

    rpcs = (ECHO,)
    checks = (ECHOED,)

    def turn(self, _client: Client) -> Turn:
        text = f"Please echo {self.rng.randrange(128)}"
        yield Request(ECHO, {"echo": text}, text)

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        judged = [
            operation
            for operation in record.operations
            if operation.outcome == "ok" or not record.stopped(operation)
        ]
        mismatches = (operation for operation in judged if operation.result != operation.value)
        wrong = max(
            mismatches, key=record.was_answered, default=None
        )  # A wrong answer proves more than none.
        if wrong is None:
            yield ECHOED.passed(f"{counted(len(judged), 'text')} came back")
            return
        got = shown(wrong.result) if wrong.outcome == "ok" else wrong.error
        sent = f"{wrong.member} was sent {shown(wrong.value)} at {seconds(wrong.start)}"
        yield record.explained(ECHOED.failed(f"{sent}, and the client got {got}", wrong))
