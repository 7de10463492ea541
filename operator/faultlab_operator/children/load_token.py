"""The token with which the operator controls one load. It is not the lab's token, and opens nothing else."""

import hashlib
import hmac

from faultlab.contract.load import TOKEN_DIGEST


def derive_token(key: str, owner_uid: str) -> str:
    """Derives a token from the operator's key, so that it survives a restart.

    `owner_uid` is that of the LoadTest, or of the system that brings its own clients.
    """
    return hmac.new(key.encode(), f"load {owner_uid}".encode(), "sha256").hexdigest() if key else ""


def build_token_variables(token: str) -> list[dict[str, str]]:
    """Returns the variables that make a container demand the token. Who reads the pod sees only a digest."""
    return [{"name": TOKEN_DIGEST, "value": hashlib.sha256(token.encode()).hexdigest()}] if token else []
