"""The table of workloads: a file for each, and a line here.

The mix, the clients, the history and the final read use this table. The only operation they know is the read.
"""

from faultlab.load.workloads.contract import Workload
from faultlab.load.workloads.counters import Counters
from faultlab.load.workloads.customers import Customers
from faultlab.load.workloads.decisions import Decisions
from faultlab.load.workloads.list_transactions import ListTransactions
from faultlab.load.workloads.lists import Lists
from faultlab.load.workloads.registers import Registers
from faultlab.load.workloads.siblings import Siblings
from faultlab.load.workloads.transactions import Transactions

WORKLOADS: dict[str, type[Workload]] = {
    workload.type: workload
    for workload in (Registers, Lists, Counters, Decisions, Siblings, Transactions, Customers)
}
"""The workloads, by key type."""
MODELS = {name: workload.model for name, workload in WORKLOADS.items()} | {
    ListTransactions.type: ListTransactions.model
}
"""The model that a history names for each key type. Sets, queues and logs have none."""
