"""The workload `pn-counter`."""

from collections.abc import Iterator, Sequence
from itertools import chain
from typing import ClassVar, Final

from faultlab.history import Operation
from faultlab.text import format_count
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import format_list, format_seconds
from faultlab_course.maelstrom.protocol import ReplyField, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, Request
from faultlab_course.maelstrom.workloads.base import Workload, retry_until_ok, treat_error_as_unknown
from faultlab_course.maelstrom.workloads.stored_counter import find_lost_update, find_stale_final_readers

ADD: Final = Rpc("add", "Adds an integer to the counter.", {"delta": 3})
READ: Final = Rpc("read", "Asks for the counter's value.", {}, ReplyField("value", int, 1234), changes=False)
ADDS_UP: Final = Check(
    "addsUp", "Is every node's final read the sum of the acknowledged adds and some of the unknown ones?"
)


class Counter(Workload):
    """A counter to which clients add -5 to 4. Only the final reads are judged."""

    rpcs = (ADD, READ)
    checks = (ADDS_UP,)
    has_final_reads = True
    deltas: ClassVar[range] = range(-5, 5)
    read_share: ClassVar[float] = 1 / 2

    def next_operation(self, _client: Client) -> ClientScript:
        """Yields a read with the probability `read_share`, and otherwise an add of a random delta."""
        if self.rng.random() < self.read_share:
            yield Request(READ)
        else:
            yield from self._add(self.rng.choice(self.deltas))

    def last_operation(self) -> ClientScript:
        """Adds 1 through a single node, so that the others cannot be up to date by chance."""
        return self._add(1)

    def final_read(self, _client: Client) -> ClientScript:
        """Reads the node's counter, and retries if the read does not succeed."""
        return retry_until_ok(Request(READ))

    def _add(self, delta: int) -> ClientScript:
        """Yields an `add` request, for which an error reply counts as an unknown outcome."""
        yield Request(ADD, {"delta": delta}, delta, convert_reply=treat_error_as_unknown)

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields whether each final read equals the acknowledged adds plus some of the unknown adds."""
        adds = record.get_operations("add")
        certain = sum(add.value for add in adds if add.outcome == "ok")
        unknown = [add.value for add in adds if add.outcome == "info"]
        lowest, possible = _compute_subset_sums(unknown)
        finals = record.get_final_operations("read")
        final_reads = list(chain.from_iterable(finals.values()))
        for read in final_reads:
            above = read.result - certain - lowest
            if above < 0 or not possible >> above & 1:
                yield _report_wrong_read(record, read, certain, unknown)
                return
        if unread := [node for node, reads in finals.items() if not reads]:
            yield ADDS_UP.unknown(f"no final read succeeded on {format_list(unread)}")
        elif len(values := {read.result for read in final_reads}) > 1:
            yield ADDS_UP.unknown(
                f"the nodes ended with different values, {format_list(sorted(values))}, and with "
                f"{format_count(len(unknown), 'unknown add')} any of them may be right"
            )
        else:
            yield ADDS_UP.passed(
                f"every node ended with {values.pop():,}, after {format_count(len(adds), 'add')}"
            )


def _compute_subset_sums(deltas: Sequence[int]) -> tuple[int, int]:
    """Returns the lowest subset sum, and a bit set whose bit k says whether `lowest + k` is one too."""
    possible = 1
    for delta in deltas:
        possible |= possible << abs(delta)
    return sum(delta for delta in deltas if delta < 0), possible


def _report_wrong_read(record: Record, read: Operation, certain: int, unknown: Sequence[int]) -> Finding:
    """Returns the failed finding for a wrong final read, with advice on the likely cause, such as a lost
    update. `certain` is the sum of the acknowledged adds, and `unknown` has the adds that may have happened.
    """
    text = f"{read.member}'s final read was {read.result:,}, but the acknowledged adds come to {certain:,}"
    if unknown:
        text += f", and no choice of the {format_count(len(unknown), 'unknown add')} makes up the difference"
    only_grows = all(add.value >= 0 for add in record.get_operations("add"))
    if only_grows and read.result > certain + sum(unknown):
        too_much = "That is more than all adds together, so some were counted more than once."
        return ADDS_UP.failed(text, read, advice=too_much)
    update = find_lost_update(record, certain)
    advice = [update.advice if update else _guess_cause(record, read, certain)]
    # The scene explains a stale answer to the read's own node.
    if stale := [node for node in find_stale_final_readers(record) if node != read.member]:
        advice.append(f"Also, seq-kv gave {format_list(stale)} an old value for the final read.")
    finding = ADDS_UP.failed(text, read, advice=" ".join(filter(None, advice)))
    if update is None:
        return finding
    write = update.write.request
    return finding._replace(messages=update.messages(record), blamed=[(write.origin, write.sent_ns)])


def _guess_cause(record: Record, read: Operation, certain: int) -> str:
    """Returns what the final values and the faults suggest about the cause, or "" if nothing."""
    finals = {node: reads[-1].result for node, reads in record.get_final_operations("read").items() if reads}
    values = sorted({read.result, *finals.values()})
    all_agree = len(values) == 1 and len(finals) == len(record.options.nodes) > 1
    if all_agree:
        return "All nodes ended with that value, so look at how adds are stored and combined."
    if (killed_ns := record.last_kill_ns(read.member)) is not None:
        return f"{read.member} was killed at {format_seconds(killed_ns)}, and lost what it kept in memory."
    if correct_nodes := [node for node, value in finals.items() if value == certain]:
        return f"{format_list(correct_nodes)} ended with that sum, so the adds were not lost."
    return f"The nodes disagree: they ended with {format_list(values)}." if len(values) > 1 else ""
