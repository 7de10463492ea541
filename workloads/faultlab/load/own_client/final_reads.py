"""The final reads with a user's client: in rounds, at every member, until they show every acknowledged write.

The lab does not know when such a store has recovered, or which members may answer. So it asks until nothing
is missing, or until a deadline. This only decides when to stop: the judge decides from the history.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final, Protocol

from faultlab.history.operations import Operation
from faultlab.intervals import Intervals
from faultlab.load.client import Client
from faultlab.load.final_read import TRIES, Together
from faultlab.load.own_client.workloads import ClientRegisters, ClientTransactions, Queues, Sets, poll_from
from faultlab.load.workloads.contract import READ, Invocation

PARTS: Final = 3
"""One read may take this part of the time, and the last such part shows how the store ended."""
FIRST_PAUSE_S: Final = 0.1
MOST_ROUNDS: Final = 15
"""Roughly: the pause between rounds doubles up to this part of the time."""

Ask = Callable[[Invocation], Any]
"""Performs a read at one member, and returns its result. Raises Unanswered."""


class Unanswered(Exception):
    """The read failed, or the time is over."""


class Audit(Protocol):
    """Knows the acknowledged writes, and what each member has shown of them."""

    def look(self, member: str, ask: Ask) -> None:
        """Reads at one member whatever is still in doubt."""

    def is_content_with(self, member: str) -> bool:
        """Whether nothing is missing there."""


class _Keys:
    """For keys that one read shows whole: a set, registers, and groups of lists."""

    def __init__(self, tests: Mapping[Invocation, Callable[[Any], bool]]) -> None:
        """`tests` tell by a read's result whether it shows all writes."""
        self._tests = tests
        self._whole: defaultdict[str, dict[Invocation, bool]] = defaultdict(dict)

    def look(self, member: str, ask: Ask) -> None:
        own = self._whole[member]
        # What one member lacks is read again at all: a deposed leader may yet drop it too.
        in_doubt = {read for each in self._whole.values() for read, is_whole in each.items() if not is_whole}
        wanted = [*(read for read in self._tests if read not in own), *(own.keys() & in_doubt)]
        for read in wanted or list(own)[:1]:  # One read shows that the member still answers.
            own[read] = self._tests[read](ask(read))

    def is_content_with(self, member: str) -> bool:
        return sum(self._whole[member].values()) == len(self._tests)


def _set(operations: Iterable[Operation]) -> Audit:
    added = Intervals()
    for operation in operations:
        if operation.f == "add" and operation.outcome == "ok":
            added.add(operation.value)
    read = Invocation(READ, Sets.type, None, Sets.type)
    return _Keys({read: lambda result: not added - Intervals(result["ranges"])})


def _registers(operations: Iterable[Operation]) -> Audit:
    """A value is current unless an acknowledged write began after its own had ended."""
    latest_ns: dict[str, int] = {}
    ends_ns: defaultdict[str, dict[Any, float]] = defaultdict(dict)
    for write in (each for each in operations if each.is_write and each.outcome != "fail"):
        key, value = str(write.key), write.value[1] if write.f == "cas" else write.value
        ends_ns[key][value] = math.inf if write.end is None else write.end
        if write.outcome == "ok":
            latest_ns[key] = max(write.start, latest_ns.get(key, 0))
    return _Keys(
        {
            Invocation(READ, key, None, ClientRegisters.type): {
                value for value, end_ns in ends_ns[key].items() if end_ns >= start_ns
            }.__contains__
            for key, start_ns in latest_ns.items()
        }
    )


def _lists(operations: Iterable[Operation]) -> Audit:
    appended: defaultdict[str, set[str]] = defaultdict(set)
    for txn in (each for each in operations if each.is_write and each.outcome == "ok"):
        appended[str(txn.key)].update(value for f, _, value in txn.result if f == "append")

    def shows(values: set[str], steps: Any) -> bool:
        return values <= {value for _, _, entries in steps for value in entries}

    reads = {key: Invocation(READ, key, None, ClientTransactions.type) for key in appended}
    return _Keys({reads[key]: partial(shows, values) for key, values in appended.items()})


class _Queue:
    """Drains the queue. What one member has delivered, no other has to."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        enqueued, dequeued = set(), set()
        for operation in operations:
            if operation.outcome == "ok" and operation.f == "enqueue":
                enqueued.add(operation.value)
            elif operation.outcome == "ok":
                dequeued.add(operation.result)
        self._missing = enqueued - dequeued

    def look(self, member: str, ask: Ask) -> None:
        del member
        while (value := ask(Invocation("dequeue", Queues.type, None, Queues.type))) is not None:
            self._missing.discard(value)

    def is_content_with(self, member: str) -> bool:
        del member
        return not self._missing


class _Logs:
    """Reads each log from its beginning once, and then only its end and where messages are missing."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        self._sent: defaultdict[str, dict[int, int]] = defaultdict(dict)
        """By key and value: its offset."""
        for send in (each for each in operations if each.f == "send" and each.outcome == "ok"):
            self._sent[str(send.key)][send.value] = send.result
        self._lacking: defaultdict[str, dict[str, set[int]]] = defaultdict(dict)
        """By key and member: the values that it lacked when it was last read to the end."""
        self._unseen: dict[tuple[str, str], set[int]] = {}
        self._read_up_to: defaultdict[tuple[str, str], int] = defaultdict(int)

    def look(self, member: str, ask: Ask) -> None:
        for key, sent in self._sent.items():
            log = member, key
            # What one member lacks is read again at all: a deposed leader may yet drop it too.
            unseen = self._unseen[log] = self._unseen.get(log, set(sent)).union(*self._lacking[key].values())
            wanted, offset = sorted(sent[value] for value in unseen), 0
            while True:
                place, unread = bisect_left(wanted, offset), max(offset, self._read_up_to[log])
                offset = min([unread, *wanted[place : place + 1]])
                pairs = ask(poll_from(key, offset))[key]
                unseen.difference_update(value for _, value in pairs)
                if not pairs or pairs[-1][0] < offset:
                    break
                offset = pairs[-1][0] + 1
                self._read_up_to[log] = max(offset, self._read_up_to[log])
            self._lacking[key][member] = set(unseen)

    def is_content_with(self, member: str) -> bool:
        return not any(self._lacking[key].get(member, sent) for key, sent in self._sent.items())


AUDITS: Final[Mapping[str, Callable[[Iterable[Operation]], Audit]]] = {
    "set": _set,
    "register": _registers,
    "queue": _Queue,
    "log": _Logs,
    "list-append": _lists,
}
"""By workload. Each takes the operations so far, in any order."""


class Rounds:
    """Runs an audit. Times are nanoseconds of `clock`."""

    def __init__(
        self,
        audit: Audit,
        clients: Mapping[str, Client],
        limit_s: float,
        *,
        sleep: Callable[[float], None],
        clock: Callable[[], int],
    ) -> None:
        """`clients` are by member."""
        self._audit, self._clients, self._limit_s = audit, clients, limit_s
        self._sleep, self._clock = sleep, clock
        self.began_ns = self.last_part_ns = clock()
        """See `FinalReads`."""
        self._deadline_ns = self.began_ns + int(limit_s * 1e9)
        self._answered_ns: dict[str, int] = {}
        """By member: when its last successful read began."""

    @property
    def silent(self) -> Sequence[str]:
        """The members that answered nothing in the last part."""
        return [each for each in self._clients if self._answered_ns.get(each, -1) < self.last_part_ns]

    def run(self, together: Together) -> None:
        """Returns once all members that answer show every write, or the time is over."""
        part_ns = int(self._limit_s * 1e9 / PARTS)
        for number, pause_s in enumerate(self._pauses(), 1):
            round_ns = self._clock()
            together([partial(self._look, member) for member in self._clients])
            now_ns = self._clock()
            self.last_part_ns = max(self.began_ns, min(round_ns, now_ns - part_ns))
            answering = self._clients.keys() - self.silent
            has_waited = not self.silent or number >= TRIES or now_ns - self.began_ns >= part_ns
            if answering and has_waited and all(map(self._audit.is_content_with, answering)):
                return
            if now_ns + int(pause_s * 1e9) >= self._deadline_ns:
                return
            self._sleep(pause_s)

    def _pauses(self) -> Iterator[float]:
        pause_s = FIRST_PAUSE_S
        while True:
            yield pause_s
            pause_s = min(2 * pause_s, self._limit_s / MOST_ROUNDS)

    def _look(self, member: str) -> None:
        def ask(read: Invocation) -> Any:
            began_ns = self._clock()
            if began_ns >= self._deadline_ns:
                raise Unanswered
            result = self._clients[member].perform(read, None)
            if result.type != "ok":
                raise Unanswered
            self._answered_ns[member] = began_ns
            return result.value

        with suppress(Unanswered):
            self._audit.look(member, ask)
