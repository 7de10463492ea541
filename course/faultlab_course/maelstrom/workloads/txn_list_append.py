"""The workload `txn-list-append`."""

from typing import Final

from faultlab_course.maelstrom.protocol import ReplyField, Rpc
from faultlab_course.maelstrom.workloads.transactions import Steps, Transactions

TXN: Final = Rpc(
    "txn",
    "Runs the steps as one transaction, and returns them with the reads filled in: null for a missing key.",
    {"txn": [["r", 7, None], ["append", 7, 3]]},
    ReplyField("txn", Steps, [["r", 7, [1, 2]], ["append", 7, 3]]),
)


class ListAppend(Transactions):
    """Transactions that read lists of integers and append to them."""

    rpcs = (TXN,)
    write = "append"
    read_type = list[int] | None
    read_shape = "a list of integers or null"
