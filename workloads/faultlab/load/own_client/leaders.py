"""Polls the client's `leader` method at each member.

The load does this because the operator runs no user code.
"""

import math
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from typing import Final

from faultlab.contract.addresses import format_host_port, strip_host_brackets
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers import addresses
from faultlab.load.drivers.contract import ClientError, Connect

INTERVAL_S: Final = 0.2
AFTER_ERROR_S: Final = 0.5
VIEW_TTL_S: Final = 2.0
"""One failed call says nothing about the leader, so the previous reply counts for this long."""


def resolve_pod_name(address: str, members: Sequence[PeerAddress]) -> str | None:
    """Returns the pod that `kafka-0`, `kafka-0.kafka:9092` or `10.0.0.7:9092` means; None if none."""
    without_port = strip_host_brackets(address.rpartition(":")[0] or address)
    for matches_port in (True, False):  # Members on one machine differ only by their ports.
        for member in members:
            name = addresses.get_pod_name(member)
            host = addresses.get_current_address(member.host) or ""
            if matches_port and address in (name, format_host_port(host, member.client_port)):
                return name
            if not matches_port and (
                host in (address, without_port) or name == without_port.partition(".")[0]
            ):
                return name
    return None


class LeaderViews:
    """Each member's view of who leads."""

    def __init__(
        self,
        members: Sequence[PeerAddress],
        connect: Connect,
        timeout_s: float,
        is_down: Callable[[PeerAddress], bool],
    ) -> None:
        self._members = members
        self._connect = connect
        self._timeout_s = timeout_s
        self._is_down = is_down
        self._answers: dict[str, tuple[str | None, float]] = {}
        self._ended_at = math.inf
        """When polling ended. From then on the views stay as they were."""

    def get_views(self) -> dict[str, str | None]:
        """Returns the leader that each member named; see `LoadStatus.leaders`.

        Members without a recent reply are left out.
        """
        oldest = min(time.monotonic(), self._ended_at) - VIEW_TTL_S - self._timeout_s
        return {
            member: leader for member, (leader, replied_at) in self._answers.items() if replied_at >= oldest
        }

    def watch(
        self, member: PeerAddress, should_continue: Callable[[], bool], sleep: Callable[[float], None]
    ) -> None:
        """Polls one member for its leader and stores each answer, for as long as `should_continue` returns
        True. Reconnects after an error, and forgets the answer of a member that is down.
        """
        while should_continue():
            with suppress(ClientError), closing(self._connect(member, self._timeout_s)) as connection:
                while should_continue():
                    reply = connection.request(("leader",), self._timeout_s).value
                    if isinstance(reply, Exception):
                        break
                    members = addresses.include_joined(self._members)
                    leader = resolve_pod_name(reply, members) if reply else None
                    self._answers[addresses.get_pod_name(member)] = leader, time.monotonic()
                    sleep(INTERVAL_S)
            # What a member said before it crashed must not count as its view after the restart.
            if should_continue() and self._is_down(member):
                self._answers.pop(addresses.get_pod_name(member), None)
            sleep(AFTER_ERROR_S)
        self._ended_at = min(time.monotonic(), self._ended_at)
