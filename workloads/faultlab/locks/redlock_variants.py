"""Two optional remedies for Redlock's weaknesses. Neither is complete.

- `delayed_restart`: a server that has been up for less than a lease has no vote. It may have come back empty,
  and would then grant a lock that is still held. In the specification the server itself stays unavailable.
  Here each client enforces the rule, so all clients must switch it on, with leases of the same length.
- `count`: each server has a counter beside the key, which each acquisition increments. The greatest value
  that the servers return is the fencing token. A server that loses its data starts at 1 again, and if the
  servers' counters have diverged, a later holder may get a lower token.
"""

import re
import time
from collections.abc import Sequence
from typing import Any, Final

from faultlab.locks.servers import Refused, Servers

SET_AND_COUNT: Final = (
    "if redis.call('set',KEYS[1],ARGV[1],'NX','PX',ARGV[2]) then return redis.call('incr',KEYS[2]) end"
)
COUNTER_SUFFIX: Final = ":token"
"""The suffix that makes the counter's key from the lock's name."""
UPTIME_COMMAND: Final = ("INFO", "server")
"""The greeting that `Servers` must send on each new connection for `delayed_restart`."""


class RecentlyStarted(Refused):
    """The server has no vote yet. Unlike other refusals, this one ends by itself."""


class Variants:
    """How the two options change an attempt to acquire the lock. With both off, it is plain Redlock."""

    def __init__(self, servers: Servers, *, count: bool, delayed_restart: bool) -> None:
        """`delayed_restart` requires that `servers` has UPTIME_COMMAND as its greeting."""
        self.needs_all_replies = count or delayed_restart
        """Whether to wait for every server: `count` benefits from all replies, and `delayed_restart` may
        discard some."""
        self._servers = servers
        self._count = count
        self._delayed_restart = delayed_restart
        self._greetings: list[Any] = [None] * len(servers)
        self._up_since = [0.0] * len(servers)

    def build_set_command(self, name: str, secret: str, lease_ms: int) -> tuple[str | int, ...]:
        """Returns the command that sets the lock's key if it is absent, and with `count` also counts."""
        if self._count:
            return ("EVAL", SET_AND_COUNT, 2, name, name + COUNTER_SUFFIX, secret, lease_ms)
        return ("SET", name, secret, "NX", "PX", lease_ms)

    def filter_replies(self, replies: list[Any], lease_s: float) -> list[Any]:
        """Returns the servers' replies, with `Refused` in place of those that must not count as votes."""
        return self._ignore_recently_restarted(replies, lease_s) if self._delayed_restart else replies

    def pick_fencing_token(self, grants: Sequence[Any]) -> int | None:
        """Returns the greatest counter among the replies that granted the lock; None without `count`."""
        return max(grants) if self._count else None

    def _ignore_recently_restarted(self, replies: Sequence[Any], lease_s: float) -> list[Any]:
        """Returns the replies with `Refused` for each server that started less than a lease ago, since it may
        have forgotten a lock that is held.
        """
        now = time.monotonic()
        for index, greeting in enumerate(self._servers.greetings):
            if greeting is not self._greetings[index]:  # a new connection, perhaps after a restart
                self._greetings[index] = greeting
                self._up_since[index] = now - _parse_min_uptime_s(greeting)
        votes: list[Any] = []
        for reply, up_since, greeting in zip(replies, self._up_since, self._greetings, strict=True):
            if now - up_since < lease_s and not isinstance(reply, Exception):
                hidden = f", or hides its uptime ({greeting})" if isinstance(greeting, Exception) else ""
                votes.append(RecentlyStarted(f"it was started less than a lease ago{hidden}"))
            else:
                votes.append(reply)
        return votes


def _parse_min_uptime_s(info: object) -> int:
    """Returns how long a server has certainly been up, from its reply to INFO; 0 if that does not say."""
    match = re.search(rb"uptime_in_seconds:(\d+)", info) if isinstance(info, bytes) else None
    # Redis counts whole seconds, of which the first may have been short.
    return max(0, int(match[1]) - 1) if match else 0
