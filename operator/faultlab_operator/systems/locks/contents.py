"""Checks the final data under a lock against the outcomes of the clients' writes. Pure.

The guard is checked too: its replies to the writes prove little if it stores something else.
"""

from collections.abc import Sequence
from typing import Final

import msgspec

from faultlab.contract.locks import CONTENTS, Contents, GuardedRegister
from faultlab.contract.run import CheckRecord, RunEvent
from faultlab.history.events import Event, HistoryError
from faultlab.history.operations import Operation, pair_events
from faultlab.text import format_count
from faultlab_operator.systems.checks import CheckOutcome
from faultlab_operator.systems.contract import Judge

NAME: Final = "contentsAgree"


def check_no_events(_events: Sequence[RunEvent]) -> CheckOutcome:
    """Returns no finding: the guard reports no events about its data, so only the history is checked."""
    return CheckOutcome(0)


def check_contents_agree(history: Sequence[Event], _judge: Judge) -> CheckRecord:
    """Checks that each register contains the writes that it acknowledged, no others, and in their order.

    Passes if nobody read the final data; the result is unknown if the history is malformed.
    """
    try:
        guarded_events = [event for event in history if event.f == "guarded"]
        writes = {op.value: op for op in pair_events(guarded_events)}
    except HistoryError as error:
        return CheckRecord(NAME, "unknown", 0, 0.0, f"the history is not well formed: {error}")
    read = _find_last_read(history)
    if read is None:
        return CheckRecord(NAME, "pass", 0, 0.0, "nobody read the final data")
    began_ns, contents = read
    for reply_index, (register_name, register) in enumerate(
        (("open", contents.open), ("fenced", contents.fenced)), start=1
    ):
        difference = _describe_difference(register, writes, reply_index, began_ns)
        if difference:
            return CheckRecord(NAME, "fail", len(writes), 0.0, f"the {register_name} register {difference}")
    count = f"{contents.open.writes:,} unfenced and {contents.fenced.writes:,} fenced writes"
    return CheckRecord(NAME, "pass", len(writes), 0.0, f"{count} are stored as acknowledged")


def find_out_of_order_token(history: Sequence[Event]) -> str | None:
    """Returns the first tenure in the fenced ledger that wrote after one with a greater token, if any."""
    read = _find_last_read(history)
    if read is None:
        return None
    acquired = [event.value for event in history if event.f == "acquire" and event.type == "ok"]
    tokens = {name: token for name, token in acquired if token is not None}
    highest = 0
    for tenure in read[1].fenced.ledger:
        if tokens.get(tenure, highest) < highest:
            return tenure
        highest = tokens.get(tenure, highest)
    return None


def _find_last_read(history: Sequence[Event]) -> tuple[int, Contents] | None:
    """Returns the start time and the result of the last successful read of the data, if there is one."""
    last_read = None
    began_ns = dict[int | str, int]()
    for event in history:
        if event.f != CONTENTS:
            continue
        if event.type == "invoke":
            began_ns[event.process] = event.time - event.uncertainty_ns
        elif event.type == "ok" and (last_read is None or began_ns[event.process] > last_read[0]):
            last_read = began_ns[event.process], msgspec.convert(event.value, Contents)
    return last_read


def _describe_difference(
    register: GuardedRegister, writes: dict[str, Operation], reply_index: int, read_ns: int
) -> str | None:
    """Returns how a register differs from the replies that its writers got, or None if it does not.

    `reply_index` is the register's index in the reply to a write, and `read_ns` is when the final read began.
    """
    if register.writes and not register.ledger:
        return f"counts {format_count(register.writes, 'write')}, but its ledger is empty"
    if register.ledger and register.value != register.ledger[-1]:
        return f"has the value {register.value}, and {register.ledger[-1]} wrote last"
    return _describe_wrong_write(register, writes, reply_index) or _describe_missing_write(
        register, writes, reply_index, read_ns
    )


def _describe_wrong_write(
    register: GuardedRegister, writes: dict[str, Operation], reply_index: int
) -> str | None:
    """Describes the first write in the ledger that was never sent, was refused or is out of order.

    Returns None if there is none. `reply_index` is where a write's result says whether this register accepted
    it.
    """
    latest_ns = 0
    latest_tenure = ""
    for tenure in register.ledger:
        write = writes.get(tenure)
        if write is None:
            return f"has a write of {tenure}, which was never sent"
        if write.outcome == "ok" and not write.result[reply_index]:
            return f"has a write of {tenure}, which was refused"
        if write.end is not None and write.outcome == "ok" and write.end < latest_ns:
            return f"has the write of {tenure} after that of {latest_tenure}, which was sent later"
        if write.start > latest_ns:
            latest_ns = write.start
            latest_tenure = tenure
    return None


def _describe_missing_write(
    register: GuardedRegister, writes: dict[str, Operation], reply_index: int, read_ns: int
) -> str | None:
    """Describes the first write that was acknowledged before the final read and is not in the ledger.

    Returns None if there is none. Writes from before a truncated ledger's first entry are not checked.
    """
    since_ns = 0
    if register.writes > len(register.ledger):
        # The ledger has dropped its oldest entries, so writes from before its first cannot be checked.
        oldest = writes[register.ledger[0]]
        since_ns = read_ns if oldest.end is None else oldest.end
    in_ledger = set(register.ledger)
    for tenure, write in writes.items():
        accepted = write.outcome == "ok" and write.result[reply_index]
        if (
            accepted
            and tenure not in in_ledger
            and write.start >= since_ns
            and (write.end or read_ns) < read_ns
        ):
            return f"has no write of {tenure}, although it was acknowledged"
    return None
