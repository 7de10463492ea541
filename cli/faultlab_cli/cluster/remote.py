"""Synchronous wrappers for exec and port-forward through the API server."""

import asyncio
import contextlib
import threading
from collections.abc import Callable, Iterator, Mapping
from types import TracebackType

from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.transport import create_tls_context
from faultlab_cli.errors import CliError
from faultlab_kube.credentials import (
    Credential,
    CredentialsError,
    build_impersonation_headers,
    create_credential_provider,
)
from faultlab_kube.remote.client import ApiServer, PodName, RemoteError, listen


def build_api_server(kube: Kube) -> ApiServer:
    """Returns the address and credentials of the client's cluster, for exec and port-forward connections.

    Obtains the credentials at once, so a plugin may prompt. Raises CliError if there is no kubeconfig or the
    credentials cannot be used.
    """
    kube_context = kube.kube_context
    if kube_context is None:
        raise CliError(f"{kube.origin} has no kubeconfig to open connections with")
    url = kube_context.cluster["server"]
    context = create_tls_context(kube_context) if url.startswith("https") else None

    error_prefix = f"the credentials of {kube.origin} cannot be used"
    try:
        credential = create_credential_provider(
            kube_context.user, kube_context.reread_user, context, kube_context.cluster
        )
        # A plugin may prompt, so it first runs before `exec` takes over the terminal.
        last_credential = credential()
    except CredentialsError as error:
        raise CliError(f"{error_prefix}: {error}") from error

    def log_in(refused: Credential | None = None) -> Mapping[str, str]:
        nonlocal last_credential
        try:
            last_credential = credential(refused)
        except CredentialsError as error:
            raise RemoteError(f"{error_prefix}: {error}") from error
        return {"Authorization": last_credential.header} if last_credential.header else {}

    proxy = kube_context.cluster.get("proxy-url") or None
    return ApiServer(
        url,
        log_in,
        context,
        proxy,
        build_impersonation_headers(kube_context.user),
        renew=lambda: log_in(last_credential),
    )


class Forwarder:
    """Forwards local ports to pods on a background thread, for as long as the context lasts."""

    def __init__(self, server: ApiServer) -> None:
        self._server = server
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="port-forward", daemon=True)

    def __enter__(self) -> Forwarder:
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    @contextlib.contextmanager
    def forward_port(
        self, pod: PodName, port: int, *, local_port: int = 0, on_failure: Callable[[str], None]
    ) -> Iterator[int]:
        """Yields a loopback port that leads to the pod's `port`.

        `on_failure` receives why a connection failed.
        """
        listener = listen(self._server, pod, port, local_port=local_port, on_failure=on_failure)
        bound_port = asyncio.run_coroutine_threadsafe(listener.__aenter__(), self._loop).result()
        try:
            yield bound_port
        finally:
            asyncio.run_coroutine_threadsafe(listener.__aexit__(None, None, None), self._loop).result()
