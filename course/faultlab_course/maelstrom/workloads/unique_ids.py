"""The workload `unique-ids`."""

from collections.abc import Iterator
from typing import Any, Final

import msgspec

from faultlab.history import Operation
from faultlab.text import format_count
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import format_seconds, format_value
from faultlab_course.maelstrom.protocol import ReplyField, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, Request
from faultlab_course.maelstrom.workloads.base import Workload

GENERATE: Final = Rpc(
    "generate", "Asks for a new id, which may be any JSON.", {}, ReplyField("id", Any, "n1-42")
)
UNIQUE: Final = Check("unique", "Was no id given out twice?")


class UniqueIds(Workload):
    """The nodes give out ids, and never the same one twice."""

    rpcs = (GENERATE,)
    checks = (UNIQUE,)

    def next_operation(self, _client: Client) -> ClientScript:
        """Yields a `generate` request for a new id."""
        yield Request(GENERATE)

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields whether all ids were different. A failure names the first id that was repeated."""
        first: dict[bytes, Operation] = {}
        repeated: list[tuple[Operation, Operation]] = []
        for operation in record.operations:
            if operation.outcome == "ok":
                earlier = first.setdefault(msgspec.json.encode(operation.result, order="sorted"), operation)
                if earlier is not operation:
                    repeated.append((earlier, operation))
        if not repeated:
            yield UNIQUE.passed(f"{format_count(len(first), 'id')}, all different")
            return
        original, repeat = repeated[0]
        yield UNIQUE.failed(
            f"{original.member} gave out {format_value(original.result)} at "
            f"{format_seconds(original.start, 3)}, "
            f"and {repeat.member} again at {format_seconds(repeat.start, 3)}; "
            f"{len(repeated):,} of {len(first) + len(repeated):,} ids were repeats",
            original,
            repeat,
        )
