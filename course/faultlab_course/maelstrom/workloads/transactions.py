"""The load, the validation of replies and the isolation check of both transaction workloads."""

from collections.abc import Iterator
from functools import partial
from random import Random
from typing import Any, ClassVar, Final

import msgspec

from faultlab.checker.isolation import LEVELS, check_isolation, draw, get_level
from faultlab.history import Operation
from faultlab.text import format_count
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import format_value
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.protocol import Reply
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, ReplyMismatch, Request
from faultlab_course.maelstrom.workloads.base import Workload
from faultlab_course.maelstrom.workloads.keys import KeyChooser

ISOLATED: Final = Check("isolated", "Do the transactions meet each level of --consistency-models?")
Steps = list[tuple[str, int, Any]]
_TIME_LIMIT_S: Final = 30


class Transactions(Workload):
    """Transactions of one to `--max-txn-length` steps, half of them reads."""

    checks = (ISOLATED,)
    write: ClassVar[str]
    """The function of a step that is no read."""
    read_type: ClassVar[Any]
    read_shape: ClassVar[str]

    def __init__(self, options: Options, rng: Random) -> None:
        super().__init__(options, rng)
        self._keys = KeyChooser(options, rng)

    def next_operation(self, _client: Client) -> ClientScript:
        """Yields a transaction of random length, in which each step is a read or a write."""
        steps = [
            ["r", self._keys.choose_read(), None]
            if self.rng.random() < 0.5
            else [self.write, *self._keys.choose_write()]
            for _ in range(self.rng.randint(1, self.options.max_txn_length))
        ]
        yield Request(self.rpcs[0], {"txn": steps}, steps, convert_reply=partial(self._convert_reply, steps))

    def _convert_reply(self, requested: list[list[Any]], reply: Reply) -> Reply:
        """Returns a successful reply with its steps as lists, and any other reply unchanged.

        Raises `ReplyMismatch` unless the steps repeat the request's, with the reads filled in and of the
        right type.
        """
        if reply.outcome != "ok":
            return reply
        rule = "return the request's steps in their order, with the reads filled in"
        answered = [list(step) for step in reply.value]
        if len(answered) != len(requested):
            raise ReplyMismatch(
                f"that has {format_count(len(answered), 'step')} for {len(requested)}: {rule}"
            )
        for number, (step, answer) in enumerate(zip(requested, answered, strict=True), start=1):
            is_read = step[0] == "r"
            if step[:2] != answer[:2] or not (is_read or format_value(step[2]) == format_value(answer[2])):
                raise ReplyMismatch(
                    f"its step {number} is {format_value(answer)} where {format_value(step)} was asked: "
                    f"{rule}"
                )
            try:
                msgspec.convert(answer[2] if is_read else None, self.read_type)
            except msgspec.ValidationError:
                raise ReplyMismatch(
                    f"a read returns {self.read_shape}, not {format_value(answer[2])}"
                ) from None
        return reply._replace(value=answered)

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields a finding for each requested isolation level, with a drawing if it is violated."""
        for name in record.options.consistency_models:
            result = check_isolation(record.operations, name, time_limit_s=_TIME_LIMIT_S)
            if result.result == "valid":
                yield _pass_if_meaningful(record, f"{name}: {result.message}")
            elif result.result == "unknown":
                yield ISOLATED.unknown(f"{name}: {result.message}")
            else:
                level = get_level(name)
                proof = next(anomaly for anomaly in result.anomalies if level.includes(LEVELS[anomaly.level]))
                finding = ISOLATED.failed(f"{name} forbids {result.message}", *proof.transactions)
                yield finding._replace(drawing=draw(proof))


def _pass_if_meaningful(record: Record, message: str) -> Finding:
    """Returns a pass if some transaction read another's write, and otherwise an undecided finding.

    The weaker levels are also met by a node that forgets every write, and by nodes that share none.
    """
    writers: dict[tuple[int, Any], Operation] = {}
    for operation in record.operations:
        for function, key, value in operation.value:
            if function != "r":
                writers[key, value] = operation
    saw_another = False
    for operation in record.operations:
        for function, key, read in operation.result or ():
            if function != "r":
                continue
            for value in read if isinstance(read, list) else [read]:
                writer = writers.get((key, value), operation)
                if writer.member != operation.member:
                    return ISOLATED.passed(message)
                saw_another |= writer is not operation
    if not saw_another:
        return ISOLATED.unknown(f"{message}, but none read what another had written, so that proves nothing")
    remark = "No node ever read a write that another node took: the level allows that, but users would not."
    return ISOLATED.passed(message)._replace(remarks=[remark] if len(record.options.nodes) > 1 else [])
