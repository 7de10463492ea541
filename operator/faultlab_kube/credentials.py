"""Resolves a kubeconfig's cluster and user: trusted CAs, client certificate and renewable credential.

The `kubernetes` package could do that. But its import alone takes three times as long as a small command may,
and it reports a failing credentials plugin only to its log.
"""

import base64
import json
import math
import ssl
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

from faultlab_kube.errors import CredentialsError as CredentialsError
from faultlab_kube.plugin import run_plugin

Document = dict[str, Any]


@dataclass(frozen=True)
class Credential:
    """The credential of a request.

    It is empty for an anonymous user, and for the kubeconfig's own certificate.
    """

    header: str | None = field(default=None, repr=False)
    """The value of the `Authorization` header."""
    certificate: str | None = field(default=None, repr=False)
    """A plugin's client certificate, which has been loaded into the TLS context."""
    expires: float = field(default=math.inf, compare=False)
    """When the credential expires, in Unix time."""

    @property
    def headers(self) -> dict[str, str]:
        """An ordinary request's `Authorization`, if any, and `Connection: close` with a certificate."""
        headers = {"Authorization": self.header} if self.header else {}
        if self.certificate:
            # A connection keeps the certificate of its handshake, and the server checks that at each request.
            # client-go closes all connections at a renewal instead, which also breaks off watches and logs.
            headers["Connection"] = "close"
        return headers


class CredentialProvider:
    """Supplies the credential, and renews it once it has expired or was refused, as client-go does."""

    def __init__(self, fetch: Callable[[], Credential], initial: Credential | None = None) -> None:
        """`fetch` returns an empty credential if there is none, or no newer one."""
        self._fetch = fetch
        self._current = initial
        self._fetch_lock = threading.Lock()

    def get_cached(self) -> Credential | None:
        """Returns the credential without waiting; None if it has to be fetched first."""
        current = self._current
        return current if current is not None and time.time() < current.expires else None

    def __call__(self, refused: Credential | None = None) -> Credential:
        """Returns the credential, and fetches a new one if it has expired or was refused.

        `refused` is a credential that the server rejected; it is returned again if there is no newer one yet.
        The call may take as long as a plugin does, and only one plugin runs at a time. Raises
        CredentialsError.
        """
        if (current := self.get_cached()) and current != refused:
            return current  # do not wait for a refresh that another caller has started
        with self._fetch_lock:
            if (current := self.get_cached()) and current != refused:
                return current
            newer = self._fetch()
            if self._current is None or newer != Credential():
                self._current = newer
            return self._current


def create_credential_provider(
    user: Document,
    reread_user: Callable[[], Document],
    context: ssl.SSLContext | None = None,
    cluster: Document | None = None,
) -> CredentialProvider:
    """Selects a kubeconfig user's credentials in kubectl's order of precedence. Raises CredentialsError.

    `reread_user` reads the same user from the kubeconfig again. `context` gets the certificate that a plugin
    may return instead of a token; `cluster` is for a plugin with `provideClusterInfo`.
    """
    if file := user.get("tokenFile"):
        return CredentialProvider(lambda: Credential(_build_bearer_header(_read_token_file(Path(file)))))
    if token := user.get("token"):
        return CredentialProvider(
            lambda: Credential(_build_bearer_header(reread_user().get("token") or "")),
            Credential(_build_bearer_header(token)),
        )
    if plugin := user.get("exec"):
        return CredentialProvider(lambda: _from_plugin(plugin, cluster or {}, context))
    if user.get("username") and user.get("password"):
        pair = f"{user['username']}:{user['password']}".encode()
        return CredentialProvider(lambda: Credential(f"Basic {base64.b64encode(pair).decode()}"))
    if user.get("auth-provider"):
        raise CredentialsError("auth-provider is not supported; use a credential plugin (exec)")
    return CredentialProvider(Credential)


def _build_bearer_header(token: object) -> str | None:
    """Returns the Authorization value for a token, or None for a blank token.

    Raises CredentialsError unless the token is one line of ASCII.
    """
    # HTTP clients would reject it too, but they quote the secret in their error.
    if not isinstance(token, str) or not (token.isascii() and token.strip().isprintable()):
        raise CredentialsError("the token must be one line of ASCII text")
    return f"Bearer {token.strip()}" if token.strip() else None


def _read_token_file(file: Path) -> str:
    """Returns a token file's stripped text. Raises CredentialsError if the file cannot be read."""
    try:
        return file.read_text(encoding="utf-8-sig", errors="replace").strip()
    except OSError as error:
        raise CredentialsError(f"{file}: {error.strerror}") from error


def _from_plugin(config: Document, cluster: Document, context: ssl.SSLContext | None) -> Credential:
    """Runs a credential plugin, and returns its credential.

    A client certificate is loaded into `context`. Raises CredentialsError if the plugin fails, or returns
    neither a token nor a certificate.
    """
    command = config["command"]
    output = run_plugin(config, cluster)
    try:
        status = json.loads(output)["status"]
        token = status.get("token")
        certificate = status.get("clientCertificateData")
        if certificate and context:
            _load_client_certificate(context, certificate.encode(), status["clientKeyData"].encode())
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError, ssl.SSLError) as error:
        raise CredentialsError(f"{command} returned no token and no certificate with a key") from error
    if not (token or certificate):
        raise CredentialsError(f"{command} returned no token and no certificate")
    expires = _parse_expiration(command, status.get("expirationTimestamp"))
    return Credential(_build_bearer_header(token or ""), certificate or None, expires)


def _parse_expiration(command: str, timestamp: object) -> float:
    """Returns a plugin's expirationTimestamp as Unix time, or infinity for never.

    No timestamp means never, and so does Go's zero time, which is in the year 1. Raises CredentialsError for
    a malformed timestamp.
    """
    if timestamp is None:
        return math.inf
    with suppress(ValueError):
        if isinstance(timestamp, str) and (expires_at := datetime.fromisoformat(timestamp)).tzinfo:
            return math.inf if expires_at.year == 1 else expires_at.timestamp()
    raise CredentialsError(f"{command} returned an expirationTimestamp that is not like 2030-01-31T12:00:00Z")


def build_impersonation_headers(user: Document) -> list[tuple[str, str]]:
    """Returns the headers for `as`, `as-uid`, `as-groups` and `as-user-extra`; a name may repeat.

    Every request needs them, or it has the rights of the account behind the context. Raises CredentialsError.
    """
    headers = [("Impersonate-Uid", user["as-uid"])] if user.get("as-uid") else []
    headers += [("Impersonate-Group", group) for group in user.get("as-groups") or ()]
    for key, values in (user.get("as-user-extra") or {}).items():
        headers += [(f"Impersonate-Extra-{quote(key, safe='')}", value) for value in values or ()]
    if user.get("as"):
        headers.insert(0, ("Impersonate-User", user["as"]))
    elif headers:
        raise CredentialsError("as-uid, as-groups and as-user-extra need `as`, the user to impersonate")
    for _, value in headers:
        if not value.isprintable() or value != value.strip():
            raise CredentialsError(
                f"cannot impersonate {value!r}: remove control characters and outer spaces"
            )
    return headers


class _ServerNameContext(ssl.SSLContext):
    """Uses `tls-server-name` instead of the API server's host, for SNI and to verify its certificate.

    This is done here because kopf has no option for it, and httpx ignores its own behind a proxy.
    """

    host: str
    server_name: str

    def wrap_socket(self, *args: Any, **options: Any) -> ssl.SSLSocket:
        """Wraps a socket in TLS, with `tls-server-name` substituted for the API server's host."""
        return super().wrap_socket(*args, **self._with_server_name(options))

    def wrap_bio(self, *args: Any, **options: Any) -> ssl.SSLObject:
        """Wraps memory buffers in TLS, with `tls-server-name` substituted for the API server's host."""
        return super().wrap_bio(*args, **self._with_server_name(options))

    def _with_server_name(self, options: Document) -> Document:
        """Returns the options with `server_hostname` replaced, but only if it is the API server's host."""
        # aiohttp also uses this context for an HTTPS proxy, which keeps its own name.
        if (options.get("server_hostname") or "").rstrip(".") != self.host.rstrip("."):
            return options
        return {**options, "server_hostname": self.server_name}


def _create_verifying_context(cluster: Document, default: Callable[[], ssl.SSLContext]) -> ssl.SSLContext:
    """Returns a TLS context that trusts the cluster's CA and honors `tls-server-name`.

    `insecure-skip-tls-verify` applies only if no CA is given.
    """
    authority: Document = {}
    if data := cluster.get("certificate-authority-data"):
        authority["cadata"] = _decode_base64(data).decode()
    elif file := cluster.get("certificate-authority"):
        authority["cafile"] = file
    context: ssl.SSLContext
    if name := cluster.get("tls-server-name"):
        context = _ServerNameContext(ssl.PROTOCOL_TLS_CLIENT)
        context.host = urlsplit(cluster["server"]).hostname or ""
        context.server_name = name
        if authority:
            context.load_verify_locations(**authority)
        else:
            context.load_default_certs()
    else:
        context = ssl.create_default_context(**authority) if authority else default()
    if not authority and cluster.get("insecure-skip-tls-verify"):
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context


def create_ssl_context(
    cluster: Document,
    user: Document,
    create_default: Callable[[], ssl.SSLContext] = ssl.create_default_context,
) -> ssl.SSLContext:
    """Creates the TLS context for a kubeconfig's cluster and user, with the client certificate.

    `create_default` supplies the authorities if the cluster names none. Raises OSError or ValueError for an
    unusable certificate.
    """
    try:
        context = _create_verifying_context(cluster, create_default)
    except (OSError, ValueError) as error:
        source = cluster.get("certificate-authority") or "certificate-authority-data"
        raise ValueError(f"{source}: {error}") from error
    # Verify as kubectl does. Python's strict mode rejects the certificates of older EKS clusters (no key
    # identifiers) and of MicroK8s (no key usage).
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if user.get("client-certificate") or user.get("client-certificate-data"):
        _load_client_certificate(
            context, _read_data_or_file(user, "client-certificate"), _read_data_or_file(user, "client-key")
        )
    return context


def _load_client_certificate(context: ssl.SSLContext, certificate: bytes, key: bytes) -> None:
    """Loads a client certificate and its key through a temporary file, because OpenSSL only reads files."""
    with tempfile.NamedTemporaryFile() as pair:
        pair.write(key + b"\n" + certificate)
        pair.flush()
        context.load_cert_chain(pair.name)


def _read_data_or_file(user: Document, name: str) -> bytes:
    """Returns the decoded field NAME-data, or else the content of the file in the field NAME.

    Raises ValueError if the user has neither.
    """
    if data := user.get(f"{name}-data"):
        return _decode_base64(data)
    if not user.get(name):
        raise ValueError(f"{name} is missing")
    return Path(user[name]).read_bytes()


def _decode_base64(data: str) -> bytes:
    """Decodes base64, and ignores characters outside its alphabet, such as line breaks."""
    return base64.b64decode(data, validate=False)
