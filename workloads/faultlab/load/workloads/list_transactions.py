"""Transactions of reads and appends, sent statement by statement: Elle's list-append workload.

| pattern | a group's lists | txn | read |
|---|---|---|---|
| random | a, b, c | two to four reads and appends | each list |
| deposits | account | reads the list, and writes it back with one more entry | the list |
| transfers | debits, credits | appends to both | each list: an audit |
| onCall | alice, bob | reads both, and if both are empty appends the doctor's leave | each list |
| independent | a to h | appends to one | all lists in one statement |

A transaction stays within one group, whose name is its key. It takes the lists in one order, so the load
causes no deadlock between appends. Its commands are `BEGIN READ` or `BEGIN WRITE keys...`, then `LRANGE`,
`MGET`, `RPUSH` and `SET`, then `COMMIT`. After an error the driver has rolled back.
"""

import random
import time
from collections import Counter, deque
from typing import Any, Final

from faultlab.contract.load import LIST_APPEND, TransactionSettings, is_long_fork
from faultlab.load.workloads.contract import READ, Answer, Channel, Invocation, Keyspace, decode_text

_LISTS: Final = {
    "random": ("a", "b", "c"),
    "deposits": ("account",),
    "transfers": ("debits", "credits"),
    "onCall": ("alice", "bob"),
    "independent": tuple("abcdefgh"),
}
GROUP_TRANSACTIONS: Final = 32
"""Transactions that a process offers to one group before it goes on to the next, so that reads stay short."""
_REMEMBERED_READS: Final = 32


def _parse_entries(stored: bytes | None) -> list[str]:
    """Splits a stored list into its entries, each of which ends with a comma.

    Any text after the last comma becomes an entry too, so that it matches no append.
    """
    *entries, rest = (decode_text(stored) or "").split(",")
    return [*entries, rest] if rest else entries


class ListTransactions:
    """Transactions on groups of lists, which replace the workload for `txn`.

    Key `number` is a series of groups.
    """

    type = "list-transaction"
    model = LIST_APPEND

    def __init__(self, keyspace: Keyspace, settings: TransactionSettings, generator: random.Random) -> None:
        self._keyspace = keyspace
        self._settings = settings
        self._random = generator
        self._drawn: Counter[int] = Counter()
        self._snapshots: deque[tuple[str, frozenset[str]]] = deque(maxlen=_REMEMBERED_READS)
        self.saw_long_fork = False
        """Whether two reads showed a long fork.

        It only serves to end the load: the judge decides from the history.
        """

    def draw(self, f: str, number: int) -> Invocation:
        """Draws a read of this process's current group, or a transaction of the configured pattern on it.

        A new group begins after `GROUP_TRANSACTIONS` transactions or, for `onCall`, once each doctor has
        asked for leave.
        """
        pattern = self._settings.pattern
        group_number, position = divmod(self._drawn[number], 2 if pattern == "onCall" else GROUP_TRANSACTIONS)
        group = self._keyspace.format_numbered_key("t", number, f".{group_number}")
        if f == READ:
            return Invocation(READ, group, None, self.type)
        self._drawn[number] += 1
        lists = self._list_keys(group)
        if pattern == "random":
            keys = sorted(self._random.choices(lists, k=self._random.randint(2, 4)))
            functions = ["append", *self._random.choices(("r", "append"), k=len(keys) - 1)]
            self._random.shuffle(functions)
            plan = list(zip(functions, keys, strict=True))
        elif pattern == "independent":
            plan = [("append", lists[position % len(lists)])]
        elif pattern == "transfers":
            plan = [("append", key) for key in lists]
        else:
            plan = [*(("r", key) for key in lists), ("append", lists[position % len(lists)])]
        steps = [[step, key, None if step == "r" else self._keyspace.value()] for step, key in plan]
        return Invocation("txn", group, steps, self.type)

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Runs the transaction statement by statement, within `timeout_s` in total.

        The result has the steps that were taken: `onCall` skips its append if it has read a leave. A read of
        `independent` is also checked for a long fork.
        """
        deadline = time.monotonic() + timeout_s
        pattern = self._settings.pattern

        def send(*command: str) -> Any:
            return channel.request(command, max(deadline - time.monotonic(), 0))

        steps = operation.value or [["r", key, None] for key in self._list_keys(operation.key)]
        send("BEGIN", *(("READ",) if operation.reads_only else ("WRITE", *self._list_keys(operation.key))))
        done: list[list[Any]] = []
        if pattern == "independent" and operation.reads_only:
            keys = self._list_keys(operation.key)
            done = [
                ["r", key, _parse_entries(value)]
                for key, value in zip(keys, send("MGET", *keys), strict=True)
            ]
            send("COMMIT")
            self._check_for_long_fork(
                operation.key, frozenset[str]().union(*(entries for _, _, entries in done))
            )
            return Answer("ok", done)
        for index, (f, key, value) in enumerate(steps):
            if 0 < index == len(steps) - 1 and self._settings.pause_ms:
                time.sleep(self._settings.pause_ms / 1000)
            if f == "r":
                done.append([f, key, _parse_entries(b"".join(send("LRANGE", key, "0", "-1")))])
                continue
            if pattern == "onCall" and any(leaves for _, _, leaves in done):
                break
            if pattern == "deposits":
                send("SET", key, "".join(f"{entry}," for entry in (*done[0][2], value)))
            else:
                send("RPUSH", key, f"{value},")
            done.append([f, key, value])
        send("COMMIT")
        return Answer("ok", done)

    def _check_for_long_fork(self, group: str, snapshot: frozenset[str]) -> None:
        """Sets `saw_long_fork` if the snapshot forks from a remembered one of its group, and remembers it."""
        others = (other for its_group, other in self._snapshots if its_group == group)
        self.saw_long_fork |= any(is_long_fork(snapshot, other) for other in others)
        self._snapshots.append((group, snapshot))

    def _list_keys(self, group: str) -> list[str]:
        """Returns the keys of the lists in a group."""
        return [f"{group}.{name}" for name in _LISTS[self._settings.pattern]]
