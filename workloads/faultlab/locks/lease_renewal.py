"""Renews a lease in the background and notifies the holder in time if the lock is lost."""

import math
import threading
import time
from collections.abc import Callable
from types import TracebackType
from typing import Final, Self

from faultlab.locks.contract import Hold, Locker, LockError, Lost

RENEWALS_PER_LEASE: Final = 3
"""Renewals per lease period, so that two may fail."""
RETRY_S: Final = 0.05


class LeaseRenewer:
    """Renews a lock's lease in a background thread, which needs exclusive use of the locker.

        hold = client.acquire("nightly-report", lease_s=10, wait_s=5)
        with LeaseRenewer(client, hold, lease_s=10, on_lost=print) as renewer:
            time.sleep(60)
        client.release(renewer.hold)

    `on_lost` is called once, from another thread, when the lock is lost or the lease runs out, even if a
    renewal is still blocked on a silent server. `on_extended` gets each renewed hold and must return quickly.
    """

    def __init__(
        self,
        locker: Locker,
        hold: Hold,
        lease_s: float,
        on_lost: Callable[[str], None],
        *,
        notice_s: float = 0.0,
        at_most_s: float = math.inf,
        on_extended: Callable[[Hold], object] = lambda _: None,
    ) -> None:
        """`notice_s` is how long before the lease's end `on_lost` is called.

        After `at_most_s` the renewals stop, so that a hung holder does not keep the lock forever.
        """
        self.hold = hold
        self.error: LockError | None = None
        """Why the latest renewal failed, unless it succeeded or found the lock lost."""
        self._locker = locker
        self._lease_s = lease_s
        self._on_lost = on_lost
        self._notice_s = notice_s
        self._at_most_s = at_most_s
        self._until = time.monotonic() + at_most_s
        self._on_extended = on_extended
        self._done = threading.Event()
        self._notifying = threading.Lock()
        self._threads = [
            threading.Thread(target=loop, name=f"lock {hold.name}", daemon=True)
            for loop in (self._renew_periodically, self._watch_expiry)
        ]

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stops renewing. The caller must still release the lock."""
        self._done.set()
        for thread in self._threads:
            thread.join()

    def _renew_periodically(self) -> None:
        """Extends the lease until the renewer is done or the lock is lost.

        Retries after `RETRY_S` on any other error.
        """
        pause_s = self._lease_s / RENEWALS_PER_LEASE
        while not self._done.wait(pause_s):
            try:
                self.hold = self._locker.extend(self.hold, self._lease_s)
                self.error = None
                self._on_extended(self.hold)
                pause_s = self._lease_s / RENEWALS_PER_LEASE
            except Lost as error:
                self._report_loss(str(error))
            except LockError as error:
                self.error = error
                pause_s = RETRY_S

    def _watch_expiry(self) -> None:
        """Reports the lock as lost once the lease is about to expire or the lock has been held for its limit.
        Runs in its own thread, since a renewal may be blocked at that moment.
        """
        name = self.hold.name
        while True:
            ends_at = self.hold.valid_until - self._notice_s
            if self._done.wait(max(0.0, min(ends_at, self._until) - time.monotonic())):
                return
            if time.monotonic() >= self._until:
                self._report_loss(f"{name} was held for {self._at_most_s:g} s, which is the limit")
            elif time.monotonic() >= self.hold.valid_until - self._notice_s:
                self._report_loss(
                    f"{name} could not be renewed before its lease of {self._lease_s:g} s expired"
                )

    def _report_loss(self, reason: str) -> None:
        """Stops renewing and calls the `on_lost` callback, unless the renewer is already done."""
        with self._notifying:
            if not self._done.is_set():
                self._done.set()
                self._on_lost(reason)
