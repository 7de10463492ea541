"""The workload `txn-rw-register`."""

from collections.abc import Iterator
from typing import Final

from faultlab_course.maelstrom.findings import Finding
from faultlab_course.maelstrom.protocol import ReplyField, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.workloads.transactions import ISOLATED, Steps, Transactions

TXN: Final = Rpc(
    "txn",
    "Runs the steps as one transaction, and returns them with the reads filled in: null for a missing key.",
    {"txn": [["r", 7, None], ["w", 7, 3]]},
    ReplyField("txn", Steps, [["r", 7, 2], ["w", 7, 3]]),
)


class Registers(Transactions):
    """Transactions that read and overwrite integers."""

    rpcs = (TXN,)
    write = "w"
    read_type = int | None
    read_shape = "an integer or null"

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields a failure if a read returned 0, which nobody writes, or else the isolation findings."""
        # No client writes 0. The checker would find it too, but could not name the mistake.
        for operation in record.operations:
            for _, key, value in operation.result or ():
                if value == 0:
                    yield ISOLATED.failed(
                        f"{operation.member} read 0 from key {key}, which nobody wrote",
                        operation,
                        advice="A missing key must read as null. This is a common mistake: a map of "
                        "integers, as in Go, returns 0 for a key that it lacks.",
                    )
                    return
        yield from super().judge(record)
