"""Explains why Redlock's attempts fail. None of this is part of the algorithm.

Two mistakes look like a lock that is always busy: a lock whose name is a key with data, and two addresses
that lead to the same server. Waiting helps with neither, so they are reported as errors.
"""

import re
from collections.abc import Sequence
from typing import Any, Final

from faultlab.locks.contract import LockError, Unsure
from faultlab.locks.servers import NOT_AWAITED, NoAnswer, Refused, Servers, is_success

IS_LOCK: Final = (
    "local ttl=redis.call('pttl',KEYS[1]) "
    "if ttl==-2 or ttl>=0 and redis.call('type',KEYS[1]).ok=='string' then return 1 else return 0 end"
)
"""A script that returns 0 for a key that cannot be a lock, because it never expires or is not a string."""


class Diagnostics:
    """Finds the cause of failed requests to one client's servers, and turns it into an error."""

    def __init__(self, servers: Servers, quorum: int) -> None:
        self._servers = servers
        self._quorum = quorum
        self._checked_distinct = False

    def check_lock_is_attainable(self, name: str, replies: Sequence[Any]) -> None:
        """Raises LockError if waiting for the lock cannot succeed. `replies` are from a failed attempt."""
        self._check_key_holds_no_data(name)
        if any(map(is_success, replies)):  # a client that competes with itself wins at one of the addresses
            self._check_servers_are_distinct()

    def build_unsure_error(self, replies: Sequence[Any]) -> Unsure:
        """Returns an error that names each server that was silent or refused the command, and why."""
        silent: list[str] = []
        refusing: list[str] = []
        for server, reply in zip(self._servers.names, replies, strict=True):
            if isinstance(reply, NoAnswer) and reply is not NOT_AWAITED:
                silent.append(str(reply))
            elif isinstance(reply, Refused):
                refusing.append(f"{server}: {reply}")
        clauses: list[str] = []
        for problem, reasons in (("did not answer", silent), ("could not be used", refusing)):
            if reasons:
                clauses.append(f"{len(reasons)} of {len(replies)} servers {problem}: {'; '.join(reasons)}")
        return Unsure(", and ".join(clauses))

    def _check_key_holds_no_data(self, name: str) -> None:
        """Raises LockError if data under the lock's name is what prevents a majority."""
        replies = self._servers.send("EVAL", IS_LOCK, 1, name, quorum=self._quorum)
        with_data = [server for server, reply in zip(self._servers.names, replies, strict=True) if reply == 0]
        if with_data and sum(map(is_success, replies)) < self._quorum:
            raise LockError(
                f"the key {name!r} on {', '.join(with_data)} holds data, not a lock (it never expires, or is "
                "not a string): choose another name for the lock"
            )

    def _check_servers_are_distinct(self) -> None:
        """Raises LockError if two addresses lead to one server. Once it has passed, it is not repeated."""
        if self._checked_distinct:
            return
        server_by_run_id: dict[bytes, str] = {}
        for server, info in zip(self._servers.names, self._servers.send("INFO", "server"), strict=True):
            if isinstance(info, bytes) and (match := re.search(rb"run_id:(\w+)", info)):
                run_id = match[1]
                if run_id in server_by_run_id:
                    raise LockError(
                        f"{server_by_run_id[run_id]} and {server} are the same server: Redlock needs "
                        "independent ones"
                    )
                server_by_run_id[run_id] = server
        self._checked_distinct = True
