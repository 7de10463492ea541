"""The workload `unique-ids`."""

from collections.abc import Iterator
from typing import Any, Final

import msgspec

from faultlab.history import Operation
from faultlab.maelstrom.findings import Check, Finding
from faultlab.maelstrom.protocol import Answer, Rpc
from faultlab.maelstrom.record import Record
from faultlab.maelstrom.router.clients import Client, Request, Turn
from faultlab.maelstrom.words import counted, seconds, shown
from faultlab.maelstrom.workloads.base import Workload

GENERATE: Final = Rpc("generate", "Asks for a new id, which may be any JSON.", {}, Answer("id", Any, "n1-42"))
UNIQUE: Final = Check("unique", "Was no id given out twice?")


class UniqueIds(Workload):
    """The nodes give out ids, and never the same one twice."""

    rpcs = (GENERATE,)
    checks = (UNIQUE,)

    def turn(self, _client: Client) -> Turn:
        yield Request(GENERATE)

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        first: dict[bytes, Operation] = {}
        repeated: list[tuple[Operation, Operation]] = []
        for operation in record.operations:
            if operation.outcome == "ok":
                earlier = first.setdefault(msgspec.json.encode(operation.result, order="sorted"), operation)
                if earlier is not operation:
                    repeated.append((earlier, operation))
        if not repeated:
            yield UNIQUE.passed(f"{counted(len(first), 'id')}, all different")
            return
        original, repeat = repeated[0]
        yield UNIQUE.failed(
            f"{original.member} gave out {shown(original.result)} at {seconds(original.start, 3)}, "
            f"and {repeat.member} again at {seconds(repeat.start, 3)}; "
            f"{len(repeated):,} of {len(first) + len(repeated):,} ids were repeats",
            original,
            repeat,
        )
