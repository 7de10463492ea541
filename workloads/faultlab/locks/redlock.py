"""Redlock: a lock is held by the client that has the same key on a majority of independent Redis servers.

The specification is https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/. With only one
server, Redlock is the simple lock of the same page. `Redlock.acquire` follows its five steps:

1. Note the current time.
2. Set the same key to the same random value on all servers, unless the key exists. The timeout is short
   compared with the lease, so that a dead server does not use up the lease.
3. The lock is acquired if a majority has set the key, and that took less time than the lease is valid.
4. The lock is then valid for the lease, minus the time that has passed, minus an allowance for clock drift.
5. Otherwise, release the key on all servers, even on those that did not seem to set it.

After a failed attempt, the client waits for a random delay (`delay_range_s`) and starts again.

Redlock's safety rests on clocks: a server whose clock jumps forgets a lock that is still held, and a holder
that is paused does not notice that its lease has run out. There is no fencing token, since the secret is a
random value and gives no order. `redlock_variants.py` has two optional remedies, neither of them complete.
`redlock_diagnostics.py` explains why attempts fail.
"""

import math
import random
import secrets
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from types import TracebackType
from typing import Any, Final, Self

from faultlab.locks.contract import TIMEOUT_S, Busy, Hold, Locker, Lost
from faultlab.locks.redlock_diagnostics import Diagnostics
from faultlab.locks.redlock_variants import RecentlyStarted, Variants
from faultlab.locks.servers import NoAnswer, Refused, Servers, is_success

# These scripts compare and act atomically, so they never touch a later holder's lock.
_IF_OWNER: Final = "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call({}) else return 0 end"
RELEASE: Final = _IF_OWNER.format("'del',KEYS[1]")
EXTEND: Final = _IF_OWNER.format("'pexpire',KEYS[1],ARGV[2]")

DIAGNOSE_EVERY_S: Final = 1.0
"""How often a waiting client checks that waiting can succeed at all."""
MAX_CLOCK_DRIFT: Final = 0.01
"""How much faster than this machine's clock a server's clock may run, as a fraction."""
EXPIRY_PRECISION_S: Final = 0.002
"""The allowance for the limited precision with which Redis expires keys."""
MIN_DELAY_S: Final = 0.01
BASE_LIMIT_S: Final = 0.1
"""The longest delay while attempts are quick."""
MAX_DELAY_S: Final = 1.0
"""The longest delay of all. A longer one is unfair to the clients whose attempt happened to be slow."""
ATTEMPTS_PER_LIMIT: Final = 100
"""The limit grows to the time of this many attempts. Of 200 clients, about four are then trying at once."""
MAX_SHARE_OF_WAIT: Final = 0.1
"""The limit grows to at most this share of the caller's wait. A busy machine makes attempts slow too, and a
caller in a hurry must not miss its chance for that."""


@dataclass
class _Wait:
    """The timers of one call of `acquire`. Points in time are values of `time.monotonic()`."""

    total_s: float
    deadline: float
    majority_replied_at: float
    diagnosed_at: float

    @classmethod
    def start(cls, wait_s: float | None) -> Self:
        """Returns the timers of a wait that begins now. None means no time limit."""
        now = time.monotonic()
        total_s = math.inf if wait_s is None else wait_s
        return cls(total_s, deadline=now + total_s, majority_replied_at=now, diagnosed_at=now)


class Redlock(Locker):
    """A `Locker` over an odd number of Redis servers. With one server it is the plain Redis lock.

    `faultlab.locks.locker` builds one from a `redlock://` URL. To build one directly:

        from faultlab.locks.redlock import Redlock
        from faultlab.locks.servers import Servers

        addresses = [("127.0.0.1", port) for port in (6379, 6380, 6381)]
        with Redlock(Servers(addresses, timeout_s=0.5)) as client:
            hold = client.acquire("nightly-report", lease_s=10, wait_s=5)
            client.release(hold)
    """

    def __init__(
        self,
        servers: Servers,
        *,
        count: bool = False,
        delayed_restart: bool = False,
        jitter: Callable[[float, float], float] = random.uniform,
    ) -> None:
        """`count` and `delayed_restart` switch on the `Variants`. `jitter` picks a delay from a range."""
        self.attempts = 0
        self._servers = servers
        self._quorum = len(servers) // 2 + 1
        self._jitter = jitter
        self._variants = Variants(servers, count=count, delayed_restart=delayed_restart)
        self._diagnostics = Diagnostics(servers, self._quorum)

    def acquire(self, name: str, lease_s: float, wait_s: float | None) -> Hold:
        """Sets a key on all servers, and returns the hold if a majority grants it within the lease; otherwise
        releases the key and tries again. See `Locker.acquire` for arguments and errors.
        """
        wait = _Wait.start(wait_s)
        while True:
            self.attempts += 1
            # A new secret for each attempt, so that the late release of an earlier attempt cannot delete this
            # attempt's key.
            secret = secrets.token_hex(16)

            # 1. Note the current time.
            began = time.monotonic()
            try:
                # 2. Set the key on all servers.
                replies = self._set_everywhere(name, secret, lease_s)

                # 3. The lock is acquired if a majority has set the key in time.
                grants = [reply for reply in replies if is_success(reply)]
                valid_until = began + _compute_validity_s(lease_s)
                if len(grants) >= self._quorum and time.monotonic() < valid_until:
                    # 4. The validity counts from step 1, so the time that has passed is already deducted.
                    return Hold(name, secret, valid_until, self._variants.pick_fencing_token(grants))
            except BaseException:  # Ctrl-C, most likely
                # Keys that were set would otherwise keep everybody out until the lease expires.
                self._release_everywhere(name, secret)
                raise

            # 5. Release the key on all servers: one whose reply was lost may have set it. There is nothing
            # to release only if every server replied None, which means that the key was already taken.
            if any(reply is not None for reply in replies):
                self._release_everywhere(name, secret)

            self._pause_or_give_up(name, replies, began, wait)

    def extend(self, hold: Hold, lease_s: float) -> Hold:
        """Renews the lease on a majority of the servers, and returns the hold with its new `valid_until`.

        Raises Lost if that takes longer than the lease; see `Locker.extend` for other errors.
        """
        began = time.monotonic()
        # The validity counts from before the request: a server may have renewed the lease at any time since.
        self._run_if_owner(hold, EXTEND, _to_ms(lease_s))
        valid_until = began + _compute_validity_s(lease_s)
        if time.monotonic() >= valid_until:
            raise Lost(f"the lease of {hold.name} expired before a majority had renewed it")
        return hold._replace(valid_until=valid_until)

    def release(self, hold: Hold) -> None:
        """Releases the lock; see `Locker.release` for errors."""
        self._run_if_owner(hold, RELEASE)

    def close(self) -> None:
        """Closes the connections."""
        self._servers.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _set_everywhere(self, name: str, secret: str, lease_s: float) -> list[Any]:
        """Sets the lock's key on every server that does not have it, and returns each server's reply."""
        command = self._variants.build_set_command(name, secret, _to_ms(lease_s))
        quorum = 0 if self._variants.needs_all_replies else self._quorum
        return self._variants.filter_replies(self._servers.send(*command, quorum=quorum), lease_s)

    def _release_everywhere(self, name: str, secret: str) -> None:
        """Deletes the key of a failed attempt from every server that has it, and ignores the replies."""
        self._servers.send("EVAL", RELEASE, 1, name, secret, quorum=self._quorum)

    def _pause_or_give_up(self, name: str, replies: Sequence[Any], began: float, wait: _Wait) -> None:
        """Sleeps until the next attempt is due. `replies` and `began` describe the attempt that failed.

        Raises Busy if the wait is over, Unsure if no majority replies by then or for TIMEOUT_S, and LockError
        if waiting cannot help.
        """
        now = time.monotonic()
        majority_replied = len(replies) - _count_unknown(replies) >= self._quorum
        # Waiting for silent servers is no sign of contention, and their return should be noticed soon.
        attempt_s = now - began if majority_replied else 0.0
        pause_s = self._jitter(*delay_range_s(attempt_s, wait.total_s, left_s=wait.deadline - now))

        if now + pause_s > wait.deadline:
            if not majority_replied:
                raise self._diagnostics.build_unsure_error(replies)
            self._diagnostics.check_lock_is_attainable(name, replies)
            raise Busy(f"{name} is held by somebody else")

        recently_started = sum(isinstance(reply, RecentlyStarted) for reply in replies)
        if len(replies) - _count_unknown(replies) + recently_started >= self._quorum:
            wait.majority_replied_at = now
            if now - wait.diagnosed_at > DIAGNOSE_EVERY_S:
                wait.diagnosed_at = now
                self._diagnostics.check_lock_is_attainable(name, replies)
        elif now - wait.majority_replied_at > TIMEOUT_S:
            raise self._diagnostics.build_unsure_error(replies)
        time.sleep(pause_s)

    def _run_if_owner(self, hold: Hold, script: str, *arguments: int) -> None:
        """Runs a script that acts only on servers where the key still has the hold's secret.

        Raises Lost if it cannot have succeeded on a majority, and Unsure if too few replied to tell.
        """
        replies = self._servers.send(
            "EVAL", script, 1, hold.name, hold.secret, *arguments, quorum=self._quorum
        )
        successes = sum(map(is_success, replies))
        if successes >= self._quorum:
            return
        if successes + _count_unknown(replies) >= self._quorum:
            raise self._diagnostics.build_unsure_error(replies)
        raise Lost(f"{hold.name} is no longer held: {successes} of {len(replies)} servers still have it")


def _count_unknown(replies: Sequence[Any]) -> int:
    """Counts the servers whose state is unknown, because they were silent or replied with an error."""
    return sum(isinstance(reply, NoAnswer | Refused) for reply in replies)


def _compute_validity_s(lease_s: float) -> float:
    """Returns how long the holder may rely on a lease, counted from before the request was sent."""
    return lease_s * (1 - MAX_CLOCK_DRIFT) - EXPIRY_PRECISION_S


def _to_ms(seconds: float) -> int:
    """Converts seconds to whole milliseconds, at least 1."""
    return max(1, round(seconds * 1000))


def delay_range_s(attempt_s: float, wait_s: float, left_s: float) -> tuple[float, float]:
    """Returns the minimum and maximum of the next delay, after an attempt that took `attempt_s`.

    The delay is random, so that clients that split the servers' votes do not collide again. It must also be
    much longer than an attempt, or attempts overlap and each takes a few servers from the others. More
    clients make the attempts slower, so the delay grows with the last attempt's time. Exponential backoff
    would also grow while the lock is merely held, and the client that has waited longest would try least.

    The caller waits `wait_s` in total, of which `left_s` remain. The maximum exceeds `left_s` only if that is
    less than `BASE_LIMIT_S`, so a long delay never ends the wait early.
    """
    limit_s = min(ATTEMPTS_PER_LIMIT * attempt_s, MAX_DELAY_S, MAX_SHARE_OF_WAIT * wait_s, left_s)
    return MIN_DELAY_S, max(limit_s, BASE_LIMIT_S)
