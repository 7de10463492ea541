"""The final reads with a user's client: in rounds, at every member, until they show every acknowledged write.

The lab does not know when such a store has recovered, or which members may answer. So it reads until nothing
is missing, or until a deadline. This only decides when to stop: the judge decides from the history.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import Any, Final, Protocol

from faultlab.history.operations import Operation
from faultlab.intervals import Intervals
from faultlab.load.client import LoadClient
from faultlab.load.final_read import MAX_FAILURES_IN_A_ROW, TaskRunner
from faultlab.load.own_client.workloads import ClientRegisters, ClientTransactions, Queues, Sets, poll_from
from faultlab.load.workloads.contract import READ, Invocation

TIME_SLICES: Final = 3
"""The time limit is divided into this many slices.

One read may take a slice, and the last slice shows how the store ended.
"""
FIRST_PAUSE_S: Final = 0.1
MAX_ROUNDS: Final = 15
"""Approximately the most rounds: the pause between rounds doubles up to the time limit divided by this."""

ReadFunction = Callable[[Invocation], Any]
"""Performs a read at one member, and returns its result. Raises `ReadFailed`."""


class ReadFailed(Exception):
    """The read failed, or the time is over."""


class WriteTracker(Protocol):
    """Knows the acknowledged writes, and what each member has shown of them."""

    def check_member(self, member: str, ask: ReadFunction) -> None:
        """Reads at one member whatever it has not yet been seen to have."""

    def has_all_writes(self, member: str) -> bool:
        """Returns whether the member has shown every acknowledged write."""


class _KeyTracker:
    """Tracks keys that one read shows completely: a set, registers, and groups of lists."""

    def __init__(self, tests: Mapping[Invocation, Callable[[Any], bool]]) -> None:
        """`tests` maps each read to a function that says whether its result shows all writes."""
        self._tests = tests
        self._whole: defaultdict[str, dict[Invocation, bool]] = defaultdict(dict)

    def check_member(self, member: str, ask: ReadFunction) -> None:
        """Reads the keys that the member has not shown yet, and those that any member showed incomplete."""
        is_complete = self._whole[member]
        # What one member lacks is read again at all members: a deposed leader may yet drop it too.
        incomplete: set[Invocation] = set()
        for results in self._whole.values():
            incomplete.update(read for read, is_whole in results.items() if not is_whole)
        unread = [read for read in self._tests if read not in is_complete]
        reads = [*unread, *(is_complete.keys() & incomplete)]
        for read in reads or list(is_complete)[:1]:  # One read shows that the member still replies.
            is_complete[read] = self._tests[read](ask(read))

    def has_all_writes(self, member: str) -> bool:
        """Returns whether the member's latest read of every key showed all acknowledged writes."""
        return sum(self._whole[member].values()) == len(self._tests)


def _track_set(operations: Iterable[Operation]) -> WriteTracker:
    """Returns a tracker that looks for every acknowledged add in a read of the set."""
    added = Intervals()
    for operation in operations:
        if operation.f == "add" and operation.outcome == "ok":
            added.add(operation.value)
    read = Invocation(READ, Sets.type, None, Sets.type)
    return _KeyTracker({read: lambda result: not added - Intervals(result["ranges"])})


def _track_registers(operations: Iterable[Operation]) -> WriteTracker:
    """Returns the tracker for registers.

    A value is current unless an acknowledged write began after its own ended.
    """
    latest_ns: dict[str, int] = {}
    ends_ns: defaultdict[str, dict[Any, float]] = defaultdict(dict)
    for write in (op for op in operations if op.is_write and op.outcome != "fail"):
        key, value = str(write.key), write.value[1] if write.f == "cas" else write.value
        ends_ns[key][value] = math.inf if write.end is None else write.end
        if write.outcome == "ok":
            latest_ns[key] = max(write.start, latest_ns.get(key, 0))
    tests: dict[Invocation, Callable[[Any], bool]] = {}
    for key, start_ns in latest_ns.items():
        current_values = {value for value, end_ns in ends_ns[key].items() if end_ns >= start_ns}
        tests[Invocation(READ, key, None, ClientRegisters.type)] = current_values.__contains__
    return _KeyTracker(tests)


def _track_lists(operations: Iterable[Operation]) -> WriteTracker:
    """Returns a tracker that looks for every acknowledged append in a read of its group of lists."""
    appended: defaultdict[str, set[str]] = defaultdict(set)
    for txn in (op for op in operations if op.is_write and op.outcome == "ok"):
        appended[str(txn.key)].update(value for f, _, value in txn.result if f == "append")

    def contains_all(values: set[str], steps: Any) -> bool:
        return values <= set(chain.from_iterable(entries for _, _, entries in steps))

    reads = {key: Invocation(READ, key, None, ClientTransactions.type) for key in appended}
    return _KeyTracker({reads[key]: partial(contains_all, values) for key, values in appended.items()})


class _QueueTracker:
    """Drains the queue. What one member has delivered, no other has to."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        enqueued = set()
        dequeued = set()
        for operation in operations:
            if operation.outcome == "ok" and operation.f == "enqueue":
                enqueued.add(operation.value)
            elif operation.outcome == "ok":
                dequeued.add(operation.result)
        self._missing = enqueued - dequeued

    def check_member(self, member: str, ask: ReadFunction) -> None:
        """Dequeues until the queue is empty, and removes each value from the missing values."""
        del member
        while (value := ask(Invocation("dequeue", Queues.type, None, Queues.type))) is not None:
            self._missing.discard(value)

    def has_all_writes(self, member: str) -> bool:
        """Returns whether every acknowledged message has been delivered, by any member."""
        del member
        return not self._missing


class _LogTracker:
    """Reads each log from its beginning once, and then only its end and where messages are missing."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        self._sent: defaultdict[str, dict[int, int]] = defaultdict(dict)
        """The offset of each acknowledged send, by key and value."""
        for send in (op for op in operations if op.f == "send" and op.outcome == "ok"):
            self._sent[str(send.key)][send.value] = send.result
        self._lacking: defaultdict[str, dict[str, set[int]]] = defaultdict(dict)
        """The values that a log lacked when it was last read to the end, by key and member."""
        self._unseen: dict[tuple[str, str], set[int]] = {}
        self._read_up_to: defaultdict[tuple[str, str], int] = defaultdict(int)

    def check_member(self, member: str, ask: ReadFunction) -> None:
        """Polls each log at the member, and records which acknowledged messages the member lacks."""
        for key, sent in self._sent.items():
            log = member, key
            # What one member lacks is read again at all members: a deposed leader may yet drop it too.
            unseen = self._unseen[log] = self._unseen.get(log, set(sent)).union(*self._lacking[key].values())
            missing_offsets = sorted(sent[value] for value in unseen)
            offset = 0
            while True:
                index = bisect_left(missing_offsets, offset)
                unread = max(offset, self._read_up_to[log])
                offset = min([unread, *missing_offsets[index : index + 1]])
                pairs = ask(poll_from(key, offset))[key]
                unseen.difference_update(value for _, value in pairs)
                if not pairs or pairs[-1][0] < offset:
                    break
                offset = pairs[-1][0] + 1
                self._read_up_to[log] = max(offset, self._read_up_to[log])
            self._lacking[key][member] = set(unseen)

    def has_all_writes(self, member: str) -> bool:
        """Returns whether the member's latest pass over each log found every acknowledged message."""
        return not any(self._lacking[key].get(member, sent) for key, sent in self._sent.items())


TRACKERS: Final[Mapping[str, Callable[[Iterable[Operation]], WriteTracker]]] = {
    "set": _track_set,
    "register": _track_registers,
    "queue": _QueueTracker,
    "log": _LogTracker,
    "list-append": _track_lists,
}
"""The trackers' constructors, by workload. Each takes the operations so far, in any order."""


class FinalReadRounds:
    """Reads at all members in rounds, until a tracker finds nothing missing.

    Times are nanoseconds of `clock`.
    """

    def __init__(
        self,
        audit: WriteTracker,
        clients: Mapping[str, LoadClient],
        limit_s: float,
        *,
        sleep: Callable[[float], None],
        clock: Callable[[], int],
    ) -> None:
        """`clients` maps each member's name to a client of that member."""
        self._audit = audit
        self._clients = clients
        self._limit_s = limit_s
        self._sleep = sleep
        self._clock = clock
        self.began_ns = self.last_part_ns = clock()
        """See `FinalReads`."""
        self._deadline_ns = self.began_ns + int(limit_s * 1e9)
        self._answered_ns: dict[str, int] = {}
        """When each member's last successful read began."""

    @property
    def silent(self) -> Sequence[str]:
        """The members that answered nothing in the last time slice."""
        return [member for member in self._clients if self._answered_ns.get(member, -1) < self.last_part_ns]

    def run(self, together: TaskRunner) -> None:
        """Reads at all members in rounds, with pauses, until all members that answer show every write, or the
        time is over.
        """
        slice_ns = int(self._limit_s * 1e9 / TIME_SLICES)
        for number, pause_s in enumerate(self._iter_pauses(), 1):
            round_ns = self._clock()
            together([partial(self._check_member, member) for member in self._clients])
            now_ns = self._clock()
            self.last_part_ns = max(self.began_ns, min(round_ns, now_ns - slice_ns))
            answering = self._clients.keys() - self.silent
            has_waited = (
                not self.silent or number >= MAX_FAILURES_IN_A_ROW or now_ns - self.began_ns >= slice_ns
            )
            if answering and has_waited and all(map(self._audit.has_all_writes, answering)):
                return
            if now_ns + int(pause_s * 1e9) >= self._deadline_ns:
                return
            self._sleep(pause_s)

    def _iter_pauses(self) -> Iterator[float]:
        """Yields the pauses between rounds in seconds, doubling up to the time limit / `MAX_ROUNDS`."""
        pause_s = FIRST_PAUSE_S
        while True:
            yield pause_s
            pause_s = min(2 * pause_s, self._limit_s / MAX_ROUNDS)

    def _check_member(self, member: str) -> None:
        """Lets the tracker read at one member, until it is done, a read fails or the time is over."""

        def perform_read(read: Invocation) -> Any:
            began_ns = self._clock()
            if began_ns >= self._deadline_ns:
                raise ReadFailed
            result = self._clients[member].perform(read, None)
            if result.type != "ok":
                raise ReadFailed
            self._answered_ns[member] = began_ns
            return result.value

        with suppress(ReadFailed):
            self._audit.check_member(member, perform_read)
