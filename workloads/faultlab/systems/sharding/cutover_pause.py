"""The cutover pause at the end of a move: the source's leader holds requests for the moving keys.

Without it each would go through the log only to be refused there (store/shard_store.py), and the sender would
have to keep retrying. Instead they are forwarded right after the target's takeover command, and follow it in
its log. Safety does not depend on this: a request that arrives too early, or bypasses the pause, is refused
when it is applied.
"""

from collections.abc import Callable

from faultlab.runtime.resp.handler import Slot
from faultlab.systems.sharding.placement.shard_map import GroupId
from faultlab.systems.sharding.router.covering import COVERED
from faultlab.systems.sharding.router.keys import all_keys
from faultlab.systems.sharding.store.shard_store import CLOSED, ELSEWHERE

MAX_WAITING = 16_384
"""The limit on waiting requests. Further requests get a retryable error immediately."""
MAX_TICKS = 5
"""The longest wait of a request, after which it gets a retryable error."""


class CutoverPause:
    """Holds one group's requests for moving keys until the cutover ends."""

    def __init__(self, is_moving: Callable[[bytes], bool]) -> None:
        """`is_moving(key)` returns whether a key is among those that move."""
        self._is_moving = is_moving
        self._waiting: list[Slot] = []
        self._redirect: str | None = None
        self._ticks = 0

    @property
    def is_redirecting(self) -> bool:
        """Whether the target has taken over, so that requests are redirected instead of held."""
        return self._redirect is not None

    def intercept(self, command: bytes, slot: Slot) -> bool:
        """Holds, redirects or refuses a request if it has a moving key; returns whether it did.

        Redirects once a redirect is set, and refuses if too many requests wait. A COVERED command always
        passes.
        """
        if command[0] == COVERED or not any(map(self._is_moving, all_keys(command))):
            return False
        if self._redirect is not None or len(self._waiting) >= MAX_WAITING:
            slot.resolve(self._redirect or CLOSED, None, None)
        else:
            self._waiting.append(slot)
        return True

    def redirect_to(self, to: GroupId) -> None:
        """Redirects all waiting and future requests, now that the takeover command has been sent to `to`."""
        self._redirect = f"{ELSEWHERE}{to}"
        self._resolve_waiting(self._redirect)

    def release(self) -> None:
        """Releases all waiting requests with a retryable error."""
        self._resolve_waiting(CLOSED)

    def tick(self) -> None:
        """Advances one tick, and releases the waiting requests every MAX_TICKS ticks."""
        self._ticks += 1
        if self._ticks % MAX_TICKS == 0:
            self._resolve_waiting(CLOSED)

    def _resolve_waiting(self, reply: str) -> None:
        """Answers all held requests with the same reply, and empties the waiting list."""
        waiting = self._waiting
        self._waiting = []
        for slot in waiting:
            slot.resolve(reply, None, None)
