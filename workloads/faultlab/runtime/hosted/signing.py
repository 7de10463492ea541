"""Signatures for protocols whose members may lie.

Each member has its own HMAC key, derived from the group's secret. The host lets a protocol sign only as
itself and verify anybody, so a signed statement can be forwarded but not forged. This holds against a lying
protocol, not against a compromised process, which could read the secret.
Public-key signatures would add a library to the image, and slow down every simulated run.
"""

import hmac


class Signer:
    """Signs as one member and verifies the signatures of all."""

    def __init__(self, secret: bytes, member: str) -> None:
        self._secret = secret
        self._member = member

    def sign(self, data: bytes) -> bytes:
        """Returns this member's signature of `data`."""
        return self._compute_signature(self._member, data)

    def verify(self, member: str, data: bytes, signature: bytes) -> bool:
        """Returns whether `member` signed `data`."""
        return hmac.compare_digest(signature, self._compute_signature(member, data))

    def _compute_signature(self, member: str, data: bytes) -> bytes:
        """Returns the HMAC-SHA256 of the data, with a key derived from the secret and the member's name."""
        key = hmac.digest(self._secret, f"signing key {member}".encode(), "sha256")
        return hmac.digest(key, data, "sha256")
