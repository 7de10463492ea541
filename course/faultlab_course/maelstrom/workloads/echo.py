"""The workload `echo`."""

from collections.abc import Iterator
from typing import Any, Final

from faultlab.text import format_count
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import format_seconds, format_value
from faultlab_course.maelstrom.protocol import ReplyField, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, Request
from faultlab_course.maelstrom.workloads.base import Workload

ECHO: Final = Rpc(
    "echo", "Asks for its text back.", {"echo": "Please echo 35"}, ReplyField("echo", Any, "Please echo 35")
)
ECHOED: Final = Check("echoed", "Did every request get its own text back?")


class Echo(Workload):
    """A node returns what it is sent."""

    rpcs = (ECHO,)
    checks = (ECHOED,)

    def next_operation(self, _client: Client) -> ClientScript:
        """Yields an `echo` request with a random text."""
        text = f"Please echo {self.rng.randrange(128)}"
        yield Request(ECHO, {"echo": text}, text)

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields whether every text came back unchanged. Failures at a stopped node are excused."""
        judged = [
            operation
            for operation in record.operations
            if operation.outcome == "ok" or not record.was_node_stopped(operation)
        ]
        mismatches = (operation for operation in judged if operation.result != operation.value)
        wrong = max(
            mismatches, key=record.was_answered, default=None
        )  # A wrong answer proves more than none.
        if wrong is None:
            yield ECHOED.passed(f"{format_count(len(judged), 'text')} came back")
            return
        got = format_value(wrong.result) if wrong.outcome == "ok" else wrong.error
        sent = f"{wrong.member} was sent {format_value(wrong.value)} at {format_seconds(wrong.start)}"
        yield record.explain_failure(ECHOED.failed(f"{sent}, and the client got {got}", wrong))
