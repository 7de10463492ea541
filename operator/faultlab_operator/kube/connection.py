"""Finds the API server and the credentials: in-cluster first, otherwise from a kubeconfig.

Credentials expire: a cluster may end a token within the hour, and mounts a new one in time. So both the
operator's client and kopf fetch new credentials when the API server refuses theirs. The client also renews a
plugin's credential when it expires, and kopf shares the resulting certificate.
"""

import dataclasses
import ssl
from collections.abc import Mapping

import kopf

from faultlab_kube.credentials import (
    Credential,
    CredentialsError,
    build_impersonation_headers,
    create_credential_provider,
    create_ssl_context,
)
from faultlab_kube.kubeconfig import (
    KubeconfigError,
    KubeconfigFiles,
    KubeContext,
    build_service_account_context,
)
from faultlab_operator.errors import Unavailable


class KubeConnection:
    """The connection settings shared by the operator's client and kopf's watches."""

    def __init__(self, chosen: KubeContext) -> None:
        """Raises CredentialsError, OSError or ValueError if the chosen context cannot be used."""
        self.server: str = chosen.cluster["server"].rstrip("/")
        self.proxy: str | None = chosen.cluster.get("proxy-url") or None
        secure = not self.server.startswith("http://")
        self.tls: ssl.SSLContext | None = create_ssl_context(chosen.cluster, chosen.user) if secure else None
        self.authorization = create_credential_provider(
            chosen.user, chosen.reread_user, self.tls, chosen.cluster
        )
        self.impersonation = build_impersonation_headers(chosen.user)


@dataclasses.dataclass(frozen=True, eq=False, kw_only=True)
class KopfLogin(kopf.ConnectionInfo):  # type: ignore[misc]
    """A snapshot of the connection and its current credential, in the form that kopf needs.

    Instances are compared by identity. kopf never reuses a login that equals a refused one, and ends the
    operator when it has no other. But an API server also refuses valid tokens while it starts.
    """

    credential: Credential
    context: ssl.SSLContext | None
    impersonation: list[tuple[str, str]]

    __eq__ = object.__eq__
    __hash__ = object.__hash__

    @classmethod
    def from_connection(cls, connection: KubeConnection, refused: Credential | None = None) -> KopfLogin:
        """Returns a login with the current credential. Blocks while a credential plugin runs.

        `refused` is the previous credential, if the API server rejected it. Raises CredentialsError.
        """
        return cls(
            server=connection.server,
            proxy_url=connection.proxy,
            credential=connection.authorization(refused),
            context=connection.tls,
            impersonation=connection.impersonation,
        )

    def as_http_headers(self) -> list[tuple[str, str]]:
        """Returns the headers as pairs, because Impersonate-Group repeats. kopf passes them on unchanged."""
        return [*self.impersonation, *self.credential.headers.items()]

    def as_ssl_context(self) -> ssl.SSLContext:
        """Returns the connection's own SSL context, or the default context if it has none."""
        return self.context or ssl.create_default_context()


def find_connection(environ: Mapping[str, str]) -> KubeConnection:
    """Returns a connection from the pod's service account, or else from the kubeconfig.

    Raises Unavailable, with the locations searched, if neither can be used.
    """
    try:
        return KubeConnection(
            build_service_account_context(environ) or KubeconfigFiles(environ=environ).select_context(None)
        )
    except (KubeconfigError, CredentialsError, OSError, ValueError) as error:
        raise Unavailable(
            0,
            "NoConnection",
            "no API server to talk to: expected to run in a pod with a service account, or KUBECONFIG to "
            f"name a kubeconfig file, as `faultlab up` prints one; {error}",
        ) from error
