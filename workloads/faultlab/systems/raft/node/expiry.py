"""Drives key expiry: the leader writes the time into the log once a key's deadline is reached.

The state machine reads no clock, so only a timestamped entry can expire a key (sessions.py). When a key is
due, the leader appends a TICK entry before the requests that it is about to serve, or else within one timer
tick. Without a leader nothing expires.

If members hid keys by their own clocks, a key could reappear under a leader whose clock is behind.
"""

from collections.abc import Callable

from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.kv.commands import stamp
from faultlab.systems.raft.kv.data.instruction import UNSTAMPED, Op, encode
from faultlab.systems.raft.kv.store import KeyValueStore

_TICK = encode((int(Op.TICK), UNSTAMPED))


class ExpiryTicker:
    """Decides when this member, as leader, proposes a TICK."""

    def __init__(self, core: Raft, store: KeyValueStore, wall_ms: Callable[[], int]) -> None:
        self._core = core
        self._store = store
        self._wall_ms = wall_ms
        self._term = self._index = self._stamp_ms = 0
        """The term, index and timestamp of the latest TICK proposed here."""

    def make_tick_if_due(self, now_ms: int) -> bytes | None:
        """Returns the TICK to propose before requests that arrive at `now_ms`, and remembers its timestamp.

        Returns None if no key is due or a TICK with the same timestamp is pending.
        """
        store = self._store
        if (
            not store.expiring_count
            or not store.is_due(now_ms)
            or (self.pending_index and self._stamp_ms == now_ms)
        ):
            return None
        self._stamp_ms = now_ms
        return stamp(_TICK, now_ms)

    def record_proposed(self, index: int, term: int) -> None:
        """Records the log position of the command that `make_tick_if_due` returned."""
        self._index = index
        self._term = term

    @property
    def pending_index(self) -> int:
        """The index of a TICK that is proposed but not applied, which reads must wait for; otherwise 0."""
        is_pending = self._index > self._store.applied_index and self._term == self._core.term
        return self._index if is_pending else 0

    def is_tick_due(self) -> bool:
        """Returns whether this member leads and must propose a TICK even without any request."""
        store = self._store
        return (
            store.expiring_count > 0
            and self._core.role == "leader"
            and not self.pending_index
            and store.is_due(self._wall_ms())
        )
