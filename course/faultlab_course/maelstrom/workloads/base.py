"""The base class of workloads, which define requests, the clients' operations, and checks of the results."""

from collections.abc import Iterator
from random import Random
from typing import ClassVar, Final

from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.options import Options
from faultlab_course.maelstrom.protocol import Reply, Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.clients import Client, ClientScript, Request, Wait

FINAL_ATTEMPTS: Final = 3


class Workload:
    """An instance drives one run. The class's docstring is the workload's description in the reference."""

    rpcs: ClassVar[tuple[Rpc, ...]]
    """The requests of the load. Each kind must succeed at least once."""
    setup_rpcs: ClassVar[tuple[Rpc, ...]] = ()
    checks: ClassVar[tuple[Check, ...]]
    has_final_reads: ClassVar[bool] = False

    def __init__(self, options: Options, rng: Random) -> None:
        self.options = options
        self.rng = rng
        self.timeout_ns = 5 * SECOND

    def setup(self) -> list[Request]:
        """Returns the requests that each node gets after `init`."""
        return []

    def next_operation(self, client: Client) -> ClientScript:
        """Returns the script for a client's next operation of the load."""
        raise NotImplementedError

    def last_operation(self) -> ClientScript | None:
        """Returns the script of an operation that follows all others, before the wait for the final reads."""
        return None

    def final_read(self, client: Client) -> ClientScript:
        """Returns the script of one client's final read. Called only if `has_final_reads`."""
        raise NotImplementedError

    @classmethod
    def judge(cls, record: Record) -> Iterator[Finding]:
        """Yields a finding for each of the workload's checks."""
        raise NotImplementedError


def retry_until_ok(request: Request) -> ClientScript:
    """Sends a request until it succeeds, at most FINAL_ATTEMPTS times and with 0.1 s between them.

    Gives up without an error.
    """
    for _ in range(FINAL_ATTEMPTS):
        reply = yield request
        if reply.outcome == "ok":
            return
        yield Wait(SECOND // 10)


def treat_error_as_unknown(reply: Reply) -> Reply:
    """Gives every error reply an unknown outcome.

    Maelstrom's sets and counters ignore an error's code, so nodes written for them do not choose it with
    care.
    """
    return reply._replace(outcome="info") if reply.code is not None else reply
