"""Peer authentication: admits peers, remembers their uuids and counts refusals."""

import logging
from collections.abc import Callable, Mapping

from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.peers.handshake import REFUSAL_REASONS, Hello, Refusal, RefusalReason

log = logging.getLogger("faultlab.peers")

_MAX_NONCES = 1024
"""The number of recent handshake nonces kept to detect replays. An older one fails as `key`."""
_LOG_EVERY_S = 10.0
"""The minimum interval between logged refusals with the same reason. The counters include all refusals."""


class PeerAuthenticator:
    """Keeps the list of members, what is known of them, and the counts of refusals by reason."""

    def __init__(
        self,
        keyed: bool,
        known: Mapping[str, str],
        on_learned: Callable[[str, str], None],
        time_s: Callable[[], float],
    ) -> None:
        """`known` maps each member id that was ever met to its uuid, and grows by one entry for each new id.

        `on_learned(id, uuid)` is called when an id is met for the first time. `keyed` says whether the
        cluster has a peer key.
        """
        self.listed: frozenset[str] = frozenset()
        self.refusals: dict[RefusalReason, int] = dict.fromkeys(REFUSAL_REASONS, 0)
        self._keyed = keyed
        self._known = dict(known)
        self._on_learned = on_learned
        self._time_s = time_s
        self._nonces: dict[bytes, None] = {}
        self._last_logged_s: dict[RefusalReason, float] = {}

    def check_sender(self, hello: Hello) -> None:
        """Raises Refusal if the sender may not connect.

        A member that was left behind may hear from a leader that its configuration does not know yet, and has
        to listen to it all the same (thesis, 4.1); one that joins knows nobody at all. With a key the proof
        decides. Without one an unlisted id has to be one that was met before, or one that a leader has made
        (`name#N`), unless none is listed.
        """
        may_be_member = self._keyed or not self.listed or "#" in hello.sender or hello.sender in self._known
        if hello.sender not in self.listed and not may_be_member:
            raise Refusal("sender", f"{hello.sender!r} is not a member of {hello.cluster!r}")
        if hello.nonce in self._nonces:
            raise Refusal("replayed", f"{hello.sender!r} replayed an earlier handshake")
        if len(self._nonces) >= _MAX_NONCES:
            del self._nonces[next(iter(self._nonces))]
        self._nonces[hello.nonce] = None

    def check_uuid(self, member: str, uuid: str) -> str | None:
        """Returns why `uuid` cannot belong to `member`, or None if it matches or the member is new."""
        known = self._known.get(member)
        if known is None or known == uuid:
            return None
        return (
            f"{member!r} is known here with the data {known!r} and has come with {uuid!r}: it has lost its"
            " data, or was given another's; restore its data, or in a Raft store replace it under a new id"
            " (the operator does; by hand: --replace)"
        )

    def learn(self, member: str, uuid: str) -> None:
        """Remembers the uuid of an authenticated member, and reports it to `on_learned`.

        Does nothing if the uuid is empty or the member is already known.
        """
        if uuid and member not in self._known:
            self._known[member] = uuid
            self._on_learned(member, uuid)

    def record_refusal(self, error: ProtocolError, peer: str) -> None:
        """Counts that a peer was refused, and logs it unless the same reason was logged recently."""
        reason: RefusalReason = error.reason if isinstance(error, Refusal) else "malformed"
        self.refusals[reason] += 1
        now_s = self._time_s()
        if now_s >= self._last_logged_s.get(reason, -_LOG_EVERY_S) + _LOG_EVERY_S:
            self._last_logged_s[reason] = now_s
            log.warning("refused %s (%s, %d so far): %s", peer, reason, self.refusals[reason], error)
