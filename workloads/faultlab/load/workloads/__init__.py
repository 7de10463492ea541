"""The table of workloads: a file for each, and a line here.

Mixture, clients, history and final read ask the table; none of them knows an operation but the read.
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
    each.type: each for each in (Registers, Lists, Counters, Decisions, Siblings, Transactions, Customers)
}
"""The workloads, by key type."""
MODELS = {name: each.model for name, each in WORKLOADS.items()} | {
    ListTransactions.type: ListTransactions.model
}
"""The model that a history names for each key type. Sets, queues and logs have none."""
