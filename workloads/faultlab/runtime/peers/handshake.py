"""The mutual authentication handshake between two members, without I/O.

    dialling                                  answering
    HELLO(version, cluster, ids, uuid,
          address, nonce)                 ->
                                          <-  CHALLENGE(nonce, uuid, proof)
    PROOF(proof)                          ->
                                          <-  WELCOME, or REFUSED(reason), or REFUSED_IDENTITY(message, proof)

A proof is HMAC-SHA256 under the cluster's key over everything both have sent, plus the prover's role. Each
side's proof covers the other's fresh nonce, so one that was recorded proves nothing later; the roles and the
order of the ids make one that is sent back to its sender worthless. The answering side authenticates first,
so the dialling side reveals no proof to an impostor and ignores its refusals. Without a key the proofs are
empty and not checked.

WELCOME is empty unless the answering side asks for logical clocks. Releases without them ignore its payload,
and never ask, so members with and without clocks work together during a rollout.

A key protects the handshake alone: what follows is neither encrypted nor signed
(docs/systems/raft.md#raft-security).
"""

import hashlib
import hmac
import secrets
from collections.abc import Callable
from typing import Literal

import msgspec

from ..errors import ProtocolError
from .frames import CHALLENGE, HELLO, PROOF, REFUSED, REFUSED_IDENTITY, WELCOME, encode_frame

PROTOCOL_VERSION = 2
NONCE_BYTES = 32
_MAX_REASON_BYTES = 1024
_WANTS_CLOCKS = b"clocks"

RefusalReason = Literal[
    "malformed", "version", "cluster", "recipient", "sender", "reflected", "replayed", "key", "identity",
    "crowded", "timeout",
]  # fmt: skip
REFUSAL_REASONS: tuple[RefusalReason, ...] = (
    "malformed", "version", "cluster", "recipient", "sender", "reflected", "replayed", "key", "identity",
    "crowded", "timeout",
)  # fmt: skip
"""The reasons mean, in order: garbage; another version; another cluster; meant for another member; not from a
possible member; reflected; replayed; no proof of the key; a known id with another uuid; too many unfinished
handshakes; a handshake that was not finished in time.
"""

_Role = Literal["dialling", "answering", "refusing", "announcing"]


class Refusal(ProtocolError):
    """This side rejects the peer; `reason` labels the counter."""

    def __init__(self, reason: RefusalReason, message: str) -> None:
        super().__init__(message)
        self.reason = reason


class RefusedByPeer(ProtocolError):
    """The peer rejects us. The refusal is not authenticated, so the only reaction is to retry."""


class IdentityRefused(ProtocolError):
    """An authenticated peer knows our id under another uuid, so our data was lost or replaced."""


class Identity(msgspec.Struct, frozen=True):
    """The identity that a member presents to its peers."""

    cluster: str
    member: str
    uuid: str = ""
    """The uuid of its data directory; if empty, it is neither sent nor learned."""
    key: bytes | None = msgspec.field(default=None)
    """The cluster's shared key; None disables authentication."""
    address: tuple[str, int] | None = None
    """The host and peer port that it advertises to members that do not know it yet."""
    language: int = 0
    """The version of the commands that it understands; 0: not announced."""
    keeps_clocks: bool = False
    """Whether it asks its peers for their logical clocks."""

    def __repr__(self) -> str:
        return (
            f"Identity({self.cluster!r}, {self.member!r}, {self.uuid!r}, key={'set' if self.key else None})"
        )


class Hello(msgspec.Struct, frozen=True, array_like=True):
    """The opening message, which names the dialling member and the one that it wants to reach. `version`
    stays first for ever; version 1 ended with `to`."""

    version: int
    cluster: str
    sender: str
    to: str
    uuid: str = ""
    nonce: bytes = b""
    address: tuple[str, int] | None = None


class Challenge(msgspec.Struct, frozen=True, array_like=True):
    """The answering side's nonce and uuid, and its proof."""

    nonce: bytes
    uuid: str
    proof: bytes
    language: int = 0
    language_proof: bytes = b""
    """Separate, because `proof` must stay valid for versions that ignore these two fields."""


class _IdentityRefusal(msgspec.Struct, frozen=True, array_like=True):
    message: str
    proof: bytes


def _decode[T](kind: type[T], payload: bytes) -> T:
    """Decodes a handshake message from MessagePack, and raises Refusal if it is malformed."""
    try:
        return msgspec.msgpack.decode(payload, type=kind)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise Refusal("malformed", f"not a handshake: {error}") from error


def encode_hello(hello: Hello) -> bytes:
    """Encodes a HELLO frame."""
    return encode_frame(HELLO, msgspec.msgpack.encode(hello))


def prove(key: bytes | None, role: _Role, hello: Hello, nonce: bytes, uuid: str, message: str = "") -> bytes:
    """Returns the HMAC proof of `role` in the handshake begun by `hello` and answered with `nonce` and
    `uuid`.

    The proof is empty if there is no key.
    """
    if key is None:
        return b""
    transcript = msgspec.msgpack.encode(("faultlab peers", role, hello, nonce, uuid, message))
    return hmac.digest(key, transcript, hashlib.sha256)


class DiallingHandshake:
    """The dialling side of one handshake: `hello()`, then `received` for each frame until `done`."""

    def __init__(self, own: Identity, to: str, check_uuid: Callable[[str, str], str | None]) -> None:
        """`check_uuid(id, uuid)` returns why the uuid cannot belong to that id, or None if it can."""
        self._own = own
        self._check_uuid = check_uuid
        self._hello = Hello(
            PROTOCOL_VERSION,
            own.cluster,
            own.member,
            to,
            own.uuid,
            secrets.token_bytes(NONCE_BYTES),
            own.address,
        )
        self._challenge: Challenge | None = None
        self.done = False
        self.wants_clocks = False
        """Whether the peer has asked for logical clocks."""

    @property
    def uuid(self) -> str:
        """The peer's uuid; empty until announced."""
        return self._challenge.uuid if self._challenge is not None else ""

    @property
    def language(self) -> int:
        """Returns the format version that the peer announced; 0 if none."""
        return self._challenge.language if self._challenge is not None else 0

    def encode_opening(self) -> bytes:
        """Returns the HELLO frame that opens the handshake."""
        return encode_hello(self._hello)

    def received(self, channel: int, payload: bytes) -> bytes | None:
        """Answers a CHALLENGE with the PROOF frame, or sets `done` and returns None on WELCOME.

        Raises RefusedByPeer or IdentityRefused if the peer refuses this member, and Refusal for a frame that
        is unexpected or not authentic.
        """
        if channel == REFUSED and not self.done:
            raise RefusedByPeer(f"refused: {payload[:200].decode('utf-8', 'replace')}")
        if channel == CHALLENGE and self._challenge is None:
            return self._on_challenge(_decode(Challenge, payload))
        if channel == REFUSED_IDENTITY and self._challenge is not None and not self.done:
            self._on_identity_refused(_decode(_IdentityRefusal, payload), self._challenge)
        if channel == WELCOME and self._challenge is not None and not self.done:
            self.done = True
            self.wants_clocks = payload == _WANTS_CLOCKS
            return None
        raise Refusal("malformed", f"unexpected frame on channel {channel}; only the dialling side sends")

    def _on_challenge(self, challenge: Challenge) -> bytes:
        """Verifies the peer's challenge and returns this side's PROOF frame. Raises Refusal."""
        own = self._own
        hello = self._hello
        if len(challenge.nonce) != NONCE_BYTES:
            raise Refusal("malformed", f"a nonce of {len(challenge.nonce)} bytes; {NONCE_BYTES} are expected")
        if challenge.nonce == hello.nonce:
            raise Refusal("reflected", f"{hello.to!r} answered with our own nonce")
        expected = prove(own.key, "answering", hello, challenge.nonce, challenge.uuid)
        if own.key is not None and not hmac.compare_digest(expected, challenge.proof):
            raise Refusal("key", f"{hello.to!r} did not prove that it has the key of cluster {own.cluster!r}")
        if own.key is not None and (challenge.language or challenge.language_proof):
            expected = prove(own.key, "announcing", hello, challenge.nonce, "", str(challenge.language))
            if not hmac.compare_digest(expected, challenge.language_proof):
                raise Refusal("key", f"{hello.to!r} did not prove the version that it announced")
        problem = self._check_uuid(hello.to, challenge.uuid)
        if problem is not None:
            raise Refusal("identity", problem)
        self._challenge = challenge
        return encode_frame(PROOF, prove(own.key, "dialling", hello, challenge.nonce, challenge.uuid))

    def _on_identity_refused(self, refusal: _IdentityRefusal, challenge: Challenge) -> None:
        """Raises IdentityRefused if the refusal is authentic, and Refusal otherwise."""
        key = self._own.key
        expected = prove(key, "refusing", self._hello, challenge.nonce, challenge.uuid, refusal.message)
        if key is not None and not hmac.compare_digest(expected, refusal.proof):
            raise Refusal("key", f"somebody other than {self._hello.to!r} refused our identity")
        raise IdentityRefused(refusal.message)


class AnsweringHandshake:
    """The answering side of one handshake: `received` for each frame until `peer` is set."""

    def __init__(
        self,
        own: Identity,
        check_sender: Callable[[Hello], None],
        check_uuid: Callable[[str, str], str | None],
    ) -> None:
        """`check_sender(hello)` raises Refusal to reject a peer. For `check_uuid`, see the dialling side."""
        self._own = own
        self._check_sender = check_sender
        self._check_uuid = check_uuid
        self._nonce = secrets.token_bytes(NONCE_BYTES)
        self._hello: Hello | None = None
        self.peer: Hello | None = None
        """The peer, once authenticated."""

    def received(self, channel: int, payload: bytes) -> bytes:
        """Answers HELLO with the CHALLENGE frame, and PROOF with WELCOME, which also sets `peer`.

        Raises Refusal for a frame that is unexpected or fails a check. `encode_refusal` encodes that error
        for the other side.
        """
        if channel == HELLO and self._hello is None:
            return self._on_hello(_decode(Hello, payload))
        if channel == PROOF and self._hello is not None and self.peer is None:
            return self._on_proof(self._hello, payload)
        raise Refusal("malformed", f"channel {channel} before the handshake was done")

    def encode_refusal(self, refusal: ProtocolError) -> bytes:
        """Encodes the final frame for a rejected peer, with the reason.

        A refusal of the peer's identity carries a proof, so that nobody without the key can forge it.
        """
        message = str(refusal)
        if isinstance(refusal, Refusal) and refusal.reason == "identity" and self._hello is not None:
            message = message[:_MAX_REASON_BYTES]
            proof = prove(self._own.key, "refusing", self._hello, self._nonce, self._own.uuid, message)
            return encode_frame(REFUSED_IDENTITY, msgspec.msgpack.encode(_IdentityRefusal(message, proof)))
        return encode_frame(REFUSED, message.encode("utf-8", "replace")[:_MAX_REASON_BYTES])

    def _on_hello(self, hello: Hello) -> bytes:
        """Checks the peer's HELLO and returns the CHALLENGE frame. Raises Refusal."""
        own = self._own
        if hello.version != PROTOCOL_VERSION:
            raise Refusal(
                "version", f"version {hello.version} of the peer protocol; {PROTOCOL_VERSION} is spoken here"
            )
        if hello.cluster != own.cluster:
            raise Refusal("cluster", f"cluster {hello.cluster!r}; this is {own.cluster!r}")
        if hello.sender == own.member:
            raise Refusal("reflected", f"{hello.sender!r} is this member itself")
        if hello.to != own.member:
            raise Refusal("recipient", f"looking for {hello.to!r}; this is {own.member!r}")
        if len(hello.nonce) != NONCE_BYTES:
            raise Refusal("malformed", f"a nonce of {len(hello.nonce)} bytes; {NONCE_BYTES} are expected")
        self._check_sender(hello)
        self._hello = hello
        proof = prove(own.key, "answering", hello, self._nonce, own.uuid)
        language_proof = prove(own.key, "announcing", hello, self._nonce, "", str(own.language))
        challenge = Challenge(self._nonce, own.uuid, proof, own.language, language_proof)
        return encode_frame(CHALLENGE, msgspec.msgpack.encode(challenge))

    def _on_proof(self, hello: Hello, proof: bytes) -> bytes:
        """Verifies the peer's proof and uuid, sets `peer`, and returns the WELCOME frame.

        Raises Refusal if either is wrong.
        """
        own = self._own
        expected = prove(own.key, "dialling", hello, self._nonce, own.uuid)
        if own.key is not None and not hmac.compare_digest(expected, proof):
            raise Refusal(
                "key", f"{hello.sender!r} did not prove that it has the key of cluster {own.cluster!r}"
            )
        problem = self._check_uuid(hello.sender, hello.uuid)
        if problem is not None:
            raise Refusal("identity", problem)
        self.peer = hello
        return encode_frame(WELCOME, _WANTS_CLOCKS if own.keeps_clocks else b"")
