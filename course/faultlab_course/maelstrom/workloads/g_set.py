"""The workload `g-set`."""

from collections.abc import Iterator
from random import Random
from typing import Final

from faultlab_course.maelstrom.findings import Finding
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.protocol import ReplyField, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, Request
from faultlab_course.maelstrom.workloads.base import Workload, retry_until_ok, treat_error_as_unknown
from faultlab_course.maelstrom.workloads.sets import NOTHING_INVENTED, NOTHING_LOST, GrowingSet, null_as_empty

ADD: Final = Rpc("add", "Adds an integer to the set.", {"element": 17})
READ: Final = Rpc(
    "read",
    "Asks for the set, in any order.",
    {},
    ReplyField("value", list[int] | None, [3, 17]),
    changes=False,
)


class GrowOnlySet(Workload):
    """A set that only grows, and is the same on all nodes in the end. One add in ten repeats an element."""

    rpcs = (ADD, READ)
    checks = (NOTHING_LOST, NOTHING_INVENTED)
    has_final_reads = True

    def __init__(self, options: Options, rng: Random) -> None:
        super().__init__(options, rng)
        self._added = 0

    def next_operation(self, _client: Client) -> ClientScript:
        """Yields a read or an add, with equal probability. One add in ten repeats an earlier element."""
        if self.rng.random() < 0.5:
            yield Request(READ, convert_reply=null_as_empty)
            return
        if self._added and self.rng.random() < 0.1:
            element = self.rng.randrange(self._added)
        else:
            element = self._added
            self._added += 1
        yield Request(ADD, {"element": element}, element, convert_reply=treat_error_as_unknown)

    def final_read(self, _client: Client) -> ClientScript:
        """Reads the node's set, and retries if the read does not succeed."""
        return retry_until_ok(Request(READ, convert_reply=null_as_empty))

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Returns the findings on lost and on invented elements."""
        return GrowingSet(record, "add").judge()
