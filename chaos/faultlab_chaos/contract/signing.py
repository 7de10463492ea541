"""Signs requests to agents, so that their key is never sent and a captured request is of no use.

    Authorization: Faultlab CHALLENGE.NONCE.DIGEST.SIGNATURE

The signature is an HMAC-SHA256 of the node's name, the method, the path and the other three fields. DIGEST is
the body's SHA-256. The challenge is a random value that one agent process accepts for a short time, and with
each nonce only once. So no clocks have to agree, and a restarted agent has nothing to remember.

A well-signed request with any other challenge gets 428, with the current one in `CHALLENGE_HEADER`.
Requests are not encrypted, and responses are not signed.

TLS would hide the requests too, but needs a certificate to issue and renew.
"""

import hashlib
import hmac
import secrets
import time
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from typing import Final, NamedTuple

from faultlab_chaos.contract.errors import ChallengeStale, SignatureInvalid

CHALLENGE_HEADER: Final = "Faultlab-Challenge"
CHALLENGE_PERIOD_S: Final = 30.0
"""How often an agent makes a new challenge. It accepts each for two periods, and then forgets its nonces."""
_SCHEME: Final = "Faultlab "


class Response(NamedTuple):
    status: int
    content: bytes
    challenge: str = ""


class Signer:
    """The caller's side, which remembers each node's latest challenge."""

    def __init__(self) -> None:
        self._challenges: dict[str, str] = {}

    async def send(
        self,
        key: str,
        node: str,
        method: str,
        path: str,
        body: bytes,
        transmit: Callable[[dict[str, str]], Awaitable[Response]],
    ) -> Response:
        """Calls `transmit` with the signed headers, and once more if the agent wants another challenge."""
        for _ in range(2):
            fields = f"{self._challenges.get(node, '')}.{secrets.token_hex(16)}.{digest_body(body)}"
            signature = _sign(key.encode(), node, method, path, fields)
            response = await transmit({"Authorization": f"{_SCHEME}{fields}.{signature}"})
            if response.challenge.isascii() and response.challenge.isalnum():
                self._challenges[node] = response.challenge
            if response.status != HTTPStatus.PRECONDITION_REQUIRED:
                break
        return response


class Verifier:
    """The side of the agent of `node`. `key` returns the current key."""

    def __init__(
        self, key: Callable[[], bytes], node: str, now_s: Callable[[], float] = time.monotonic
    ) -> None:
        self._key = key
        self._node = node
        self._now_s = now_s
        self._challenges: dict[int, tuple[str, set[str]]] = {}
        """The challenge and its used nonces, by the number of their period."""

    def get_challenge(self) -> str:
        """Returns the current challenge, and forgets those that have expired."""
        period = int(self._now_s() // CHALLENGE_PERIOD_S)
        if period not in self._challenges:
            self._challenges = {old: kept for old, kept in self._challenges.items() if old == period - 1}
            self._challenges[period] = (secrets.token_hex(16), set())
        return self._challenges[period][0]

    def verify(self, method: str, path: str, authorization: str) -> str:
        """Uses up a request's nonce, and returns the digest that its body must have.

        Raises SignatureInvalid or ChallengeStale. Call it first, so that no stranger's body is read.
        """
        fields, _, signature = authorization.removeprefix(_SCHEME).rpartition(".")
        expected = _sign(self._key(), self._node, method, path, fields)
        if not (signature.isascii() and hmac.compare_digest(signature, expected)):
            raise SignatureInvalid(f"the request is not signed with the agents' key for node {self._node}")
        challenge, nonce, digest = fields.split(".")
        self.get_challenge()
        used = dict(self._challenges.values()).get(challenge)
        if used is None or nonce in used:
            raise ChallengeStale(f"the request is old or repeated: sign it with the {CHALLENGE_HEADER}")
        used.add(nonce)
        return digest


def digest_body(body: bytes) -> str:
    """Returns the field DIGEST for a request's body."""
    return hashlib.sha256(body).hexdigest()


def _sign(key: bytes, node: str, method: str, path: str, fields: str) -> str:
    # The prefix keeps signatures apart from the loads' tokens, which are derived from the same key.
    message = f"agent request\n{node}\n{method}\n{path}\n{fields}"
    return hmac.new(key, message.encode(errors="surrogateescape"), "sha256").hexdigest()
