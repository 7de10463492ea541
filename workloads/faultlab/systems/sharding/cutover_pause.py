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
"""Further requests are refused at once, to come again."""
MAX_TICKS = 5
"""The longest that a request waits; then it gets a retryable error."""


class CutoverPause:
    """Holds one group's requests for moving keys until the cutover ends."""

    def __init__(self, concerns: Callable[[bytes], bool]) -> None:
        """`concerns(key)`: whether it is on its way."""
        self._concerns = concerns
        self._waiting: list[Slot] = []
        self._gone: str | None = None
        self._ticks = 0

    @property
    def passed(self) -> bool:
        """Whether nobody waits here any more, as the keys are elsewhere."""
        return self._gone is not None

    def holds(self, command: bytes, slot: Slot) -> bool:
        """Whether a request has to wait; then its slot is notified when the pause ends."""
        if command[0] == COVERED or not any(map(self._concerns, all_keys(command))):
            return False
        if self._gone is not None or len(self._waiting) >= MAX_WAITING:
            slot.resolve(self._gone or CLOSED, None, None)
        else:
            self._waiting.append(slot)
        return True

    def gone(self, to: GroupId) -> None:
        """The takeover command is on its way to the target."""
        self._gone = f"{ELSEWHERE}{to}"
        self._resolve_waiting(self._gone)

    def over(self) -> None:
        """Releases all waiting requests."""
        self._resolve_waiting(CLOSED)

    def tick(self) -> None:
        """Time has passed."""
        self._ticks += 1
        if self._ticks % MAX_TICKS == 0:
            self._resolve_waiting(CLOSED)

    def _resolve_waiting(self, answer: str) -> None:
        waiting, self._waiting = self._waiting, []
        for slot in waiting:
            slot.resolve(answer, None, None)
