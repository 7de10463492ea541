"""Builds an httpx client from a kubeconfig context; httpx imports five times faster than `kubernetes`."""

import ssl
from collections.abc import Generator
from contextlib import suppress
from ipaddress import ip_address, ip_network
from urllib.parse import urlsplit
from urllib.request import getproxies, proxy_bypass

import httpx

from faultlab_cli.errors import CliError
from faultlab_kube.credentials import (
    CredentialProvider,
    CredentialsError,
    build_impersonation_headers,
    create_credential_provider,
    create_ssl_context,
)
from faultlab_kube.kubeconfig import KubeContext

TIMEOUT = httpx.Timeout(10.0, connect=5.0)
LOOPBACK = ("127.0.0.1", "localhost", "::1")


class _RefreshingAuth(httpx.Auth):
    """Adds credentials, and retries once with refreshed ones after a refusal."""

    def __init__(self, credential: CredentialProvider) -> None:
        self._credential = credential

    def auth_flow(self, request: httpx.Request) -> Generator[httpx.Request, httpx.Response]:
        """Sends the request with credentials, and again after a 401 if refreshing yields new ones."""
        credential = self._credential()
        request.headers.update(credential.headers)
        response = yield request
        if response.status_code == httpx.codes.UNAUTHORIZED:
            newer = self._credential(credential)
            if newer != credential:
                request.headers.pop("Authorization", None)
                request.headers.update(newer.headers)
                yield request


def create_http_client(kube_context: KubeContext) -> httpx.Client:
    """Creates an HTTP client for the context's cluster. Raises CliError for unusable credentials.

    A credentials plugin only runs with the first request, which raises CredentialsError if the plugin fails.
    """
    context = create_tls_context(kube_context)
    try:
        return httpx.Client(
            base_url=kube_context.cluster["server"],
            verify=context,
            auth=_RefreshingAuth(
                create_credential_provider(
                    kube_context.user, kube_context.reread_user, context, kube_context.cluster
                )
            ),
            headers=[
                (name.encode(), value.encode())
                for name, value in build_impersonation_headers(kube_context.user)
            ],
            timeout=TIMEOUT,
            trust_env=False,
            proxy=choose_proxy(kube_context),
        )
    except (httpx.InvalidURL, ImportError) as error:  # ImportError: a SOCKS proxy needs another package
        raise CliError(
            f"the server or proxy of context {kube_context.name} cannot be used: {error}"
        ) from error
    except (CredentialsError, ValueError) as error:
        raise CliError(f"the credentials of context {kube_context.name} cannot be used: {error}") from error


def choose_proxy(kube_context: KubeContext) -> str | None:
    """Returns the proxy for the context's server: the kubeconfig's, or else the environment's.

    As for kubectl, NO_PROXY may have address ranges. httpx matches none, and requests only those of IPv4.
    """
    if proxy := kube_context.cluster.get("proxy-url"):
        return str(proxy)
    server = urlsplit(kube_context.cluster["server"])
    proxies = getproxies()
    proxy = proxies.get(server.scheme) or proxies.get("all")
    if not proxy or not _trusts_environment(kube_context) or proxy_bypass(server.netloc):
        return None
    for entry in proxies.get("no", "").split(","):
        with suppress(ValueError):  # One of the two is a name.
            if ip_address(server.hostname or "") in ip_network(entry.strip(), strict=False):
                return None
    return proxy if "://" in proxy else f"http://{proxy}"


def create_tls_context(kube_context: KubeContext) -> ssl.SSLContext:
    """Returns a TLS context with the kubeconfig's trusted CAs and client certificate.

    Raises CliError if they cannot be loaded.
    """

    def create_default_context() -> ssl.SSLContext:
        return httpx.create_ssl_context(trust_env=_trusts_environment(kube_context))

    try:
        return create_ssl_context(kube_context.cluster, kube_context.user, create_default_context)
    except (OSError, ValueError) as error:
        raise CliError(f"the credentials of context {kube_context.name} cannot be used: {error}") from error


def _trusts_environment(kube_context: KubeContext) -> bool:
    """Returns whether environment variables may set the proxy and the CAs.

    For a loopback server they may not.
    """
    return urlsplit(kube_context.cluster["server"]).hostname not in LOOPBACK
