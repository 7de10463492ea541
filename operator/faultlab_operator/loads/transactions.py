"""A load's `transactions`: several statements between BEGIN and COMMIT, on PostgreSQL."""

from typing import Final

from pydantic import Field

from faultlab.contract.load import Isolation, Pattern, TransactionSettings
from faultlab_operator.resources.base import Model, Rule
from faultlab_operator.resources.duration import Duration, get_cel_pattern


class Transactions(Model):
    """For PostgreSQL: makes `txn` and `read` of the mix transactions that read lists and append to them."""

    isolation: Isolation = Field(default="readCommitted", description="PostgreSQL's isolation level.")
    pattern: Pattern = Field(
        default="random",
        description="random: two to four reads and appends. deposits: read an account, and write it back "
        "with one more entry. transfers: append a debit and a credit, while reads audit both. onCall: a "
        "doctor goes off call if the other one has not. independent: append to one of eight lists, while "
        "reads take all eight in one statement.",
    )
    pause: Duration = Field(
        default=Duration("0s"),
        description="The client waits this long before a transaction's last statement, so that others "
        "overlap with it.",
    )
    for_update: bool = Field(
        default=False, description="A transaction that may write reads with SELECT ... FOR UPDATE."
    )
    read_everywhere: bool = Field(
        default=False, description="Each client sends every second read-only transaction to a replica."
    )
    mixed_durability: bool = Field(
        default=False,
        description="Each client commits every second writing transaction with synchronous_commit = off, "
        "so without waiting for the disk or a replica. A crash or a failover can lose those.",
    )

    def to_settings(self) -> TransactionSettings:
        """Converts this section of the spec to the load pod's format."""
        return TransactionSettings(
            self.isolation,
            self.pattern,
            round(self.pause.ms),
            self.for_update,
            self.read_everywhere,
            self.mixed_durability,
        )


_OTHER_OPERATIONS: Final = (
    "write",
    "cas",
    "append",
    "incr",
    "propose",
    "delete",
    "update",
    "order",
    "cancel",
)

TRANSACTION_RULES: Final = (
    Rule(
        (
            "!has(self.transactions) || (has(self.mix) && self.mix.txn > 0 && "
            f"self.mix.{' + self.mix.'.join(_OTHER_OPERATIONS)} "
            "== 0)"
        ),
        "a load of transactions has only read and txn: write for example mix: {read: 20, write: 0, txn: 80}",
    ),
    Rule(
        "!has(self.transactions) || self.transactions.isolation != 'serializable' || "
        "(self.reads != 'serializable' && !self.transactions.readEverywhere)",
        "PostgreSQL has no serializable transactions at replicas: leave reads and readEverywhere out, or "
        "write isolation: repeatableRead",
    ),
    Rule(
        "!has(self.stop) || !has(self.stop.longFork) || !self.stop.longFork || "
        "(has(self.transactions) && self.transactions.pattern == 'independent')",
        "this load cannot see a long fork: write transactions: {pattern: independent}",
    ),
    Rule(
        f"!has(self.transactions) || !self.transactions.pause.matches('{get_cel_pattern()}') || "
        f"!self.operationTimeout.matches('{get_cel_pattern()}') || "
        "duration(self.transactions.pause) < duration(self.operationTimeout)",
        "every transaction would time out: write a pause shorter than operationTimeout",
    ),
)
"""The rules of a LoadTest's spec that concern its transactions."""
