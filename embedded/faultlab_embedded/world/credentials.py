"""The credentials for this world's API server, stored in HOME/pki.

Tokens persist across restarts of the world. Certificates are regenerated at each start, so that none expires
and they name the node's current address.
"""

import hashlib
import hmac
import ssl
from collections.abc import Callable, MutableMapping
from dataclasses import dataclass
from pathlib import Path

from faultlab_embedded.apiserver.credentials import (
    Certificates,
    make_certificates,
    new_token,
    render_kubeconfig,
    write_private,
)

ADMIN = "kubernetes-admin"
DEFAULT_NAMESPACE = "faultlab"
"""The namespace of the kubeconfig's context."""


@dataclass(frozen=True, slots=True)
class Credentials:
    """The API server's certificates and tokens. `secret` is the key from which account tokens are derived."""

    directory: Path
    certificates: Certificates
    admin_token: str
    secret: bytes
    tokens: MutableMapping[str, str]
    """User names by bearer token. Grows as tokens are issued to pods."""

    def issue_account_token(self, namespace: str, account: str) -> str:
        """Issues a ServiceAccount's token, which stays the same across restarts of the world."""
        user = f"system:serviceaccount:{namespace}:{account}"
        token = hmac.new(self.secret, user.encode(), hashlib.sha256).hexdigest()
        self.tokens[token] = user
        return token

    def make_server_context(self) -> ssl.SSLContext:
        """Builds the TLS context for the API server's listening sockets."""
        return self.certificates.make_server_context(self.directory)

    def write_kubeconfig(self, path: Path, url: str) -> None:
        """Atomically writes the admin's kubeconfig, with mode 0600."""
        text = render_kubeconfig(url, self.certificates.ca, self.admin_token, namespace=DEFAULT_NAMESPACE)
        write_private(path, text.encode())


def load(directory: Path, node_address: str) -> Credentials:
    """Creates certificates for loopback and the node's address, and loads or creates this home's tokens."""
    directory.mkdir(parents=True, exist_ok=True)
    directory.chmod(0o700)
    certificates = make_certificates([node_address])
    certificates.write(directory)
    admin = _read_or_create(directory / "token", new_token)
    secret = _read_or_create(directory / "secret", new_token).encode()
    return Credentials(directory, certificates, admin, secret, {admin: ADMIN})


def _read_or_create(path: Path, make: Callable[[], str]) -> str:
    """Returns the file's text. A missing file is first written, privately, with the result of `make`."""
    if not path.exists():
        write_private(path, make().encode())
    return path.read_text()
