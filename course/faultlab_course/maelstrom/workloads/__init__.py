"""The workloads. Each is one file and a line here; `base` says what it must have.

`sets`, `keys` and `transactions` hold what several of them share.
"""

from collections.abc import Mapping
from typing import Final

from faultlab_course.maelstrom.workloads.base import Workload
from faultlab_course.maelstrom.workloads.broadcast import Broadcast
from faultlab_course.maelstrom.workloads.echo import Echo
from faultlab_course.maelstrom.workloads.g_counter import GrowOnlyCounter
from faultlab_course.maelstrom.workloads.g_set import GrowOnlySet
from faultlab_course.maelstrom.workloads.kafka import Kafka
from faultlab_course.maelstrom.workloads.lin_kv import LinearizableStore
from faultlab_course.maelstrom.workloads.pn_counter import Counter
from faultlab_course.maelstrom.workloads.txn_list_append import ListAppend
from faultlab_course.maelstrom.workloads.txn_rw_register import Registers
from faultlab_course.maelstrom.workloads.unique_ids import UniqueIds

WORKLOADS: Final[Mapping[str, type[Workload]]] = {
    "echo": Echo,
    "unique-ids": UniqueIds,
    "broadcast": Broadcast,
    "g-set": GrowOnlySet,
    "g-counter": GrowOnlyCounter,
    "pn-counter": Counter,
    "lin-kv": LinearizableStore,
    "kafka": Kafka,
    "txn-list-append": ListAppend,
    "txn-rw-register": Registers,
}
