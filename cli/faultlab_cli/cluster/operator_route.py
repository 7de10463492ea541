"""Chooses how to reach the operator's port: through the API server's pod proxy, or through a port-forward.

The proxy connects from the control plane to the pod, which firewalls on EKS and private GKE clusters often
forbid. A port-forward goes through the kubelet instead, and needs another right.
"""

import atexit
from contextlib import ExitStack
from typing import Final

import httpx

from faultlab_cli.cluster.kube import ApiError, Kube, Unreachable, build_pod_proxy_path
from faultlab_cli.errors import CliError

PORT: Final = 8080
CLI_HEADERS: Final = {"Sec-Faultlab": "cli"}
"""Marks a request as not from a browser, so the operator skips checking the host name, which through
pods/proxy is the API server's. No page can make a browser send such a header."""
PROXY_TIMEOUT_S: Final = 2.0
"""A firewall drops packets silently, and the API server would wait 30 s or longer."""
FORWARD_TIMEOUT_S: Final = 10.0
_HEALTH_PATH: Final = "/healthz"


class OperatorRoute:
    """The route to one operator pod, chosen when it is created. Send requests to `client`, at `path(...)`."""

    def __init__(self, kube: Kube, namespace: str, pod: str) -> None:
        self.pod = pod
        self.client = kube
        self.problem = ""
        """Says what to do if neither the proxy nor a port-forward has reached the pod; otherwise empty."""
        self._kube = kube
        self._namespace = namespace
        self._resources = ExitStack()
        self._forward_error = ""
        # Without a kubeconfig, there are no credentials for a port-forward.
        if kube.kube_context is not None and not self._is_reachable(PROXY_TIMEOUT_S):
            self._try_port_forward()

    @property
    def is_forwarded(self) -> bool:
        """Whether requests go through a port-forward instead of the API server's pod proxy."""
        return self.client is not self._kube

    def build_path(self, path: str) -> str:
        """Returns the path to request from `client`, with the pod proxy's prefix unless forwarded."""
        return path if self.is_forwarded else build_pod_proxy_path(self._namespace, self.pod, PORT, path)

    def describe_failure(self, error: CliError) -> str:
        """Explains a failed request.

        The message of `error` would call a port-forward's local port an API server.
        """
        if self.is_forwarded and isinstance(error, Unreachable):
            return f"the port-forward to pod {self.pod} failed: {self._forward_error or 'no answer'}"
        return self.problem or str(error)

    def close(self) -> None:
        """Ends the port-forward, if there is one."""
        atexit.unregister(self.close)
        self._resources.close()

    def _is_reachable(self, timeout_s: float) -> bool:
        """Returns whether the operator responds on the current route.

        A refusal counts as a response: the next request gets the same refusal, and reports it.
        """
        try:
            self.client.request("GET", self.build_path(_HEALTH_PATH), headers=CLI_HEADERS, timeout=timeout_s)
        except Unreachable:
            return False
        except ApiError as error:
            return error.http_status < httpx.codes.INTERNAL_SERVER_ERROR
        return True

    def _try_port_forward(self) -> None:
        """Switches to a port-forward if that reaches the operator.

        Otherwise requests keep going to the proxy, since the operator may only have been slow.
        """
        # These import aiohttp, which is slow.
        from faultlab_cli.cluster.remote import Forwarder, build_api_server
        from faultlab_kube.remote.client import PodName

        atexit.register(self.close)
        forwarder = self._resources.enter_context(Forwarder(build_api_server(self._kube)))
        pod = PodName(self._namespace, self.pod)
        port = self._resources.enter_context(
            forwarder.forward_port(pod, PORT, on_failure=self._note_forward_error)
        )
        client = httpx.Client(base_url=f"http://127.0.0.1:{port}", trust_env=False)
        self._resources.callback(client.close)
        self.client = Kube(client, self._kube.namespace, self._kube.origin)
        if self._is_reachable(FORWARD_TIMEOUT_S):
            return
        self.close()
        self.client = self._kube
        self.problem = (
            f"pod {self.pod} is Ready, but neither the API server's proxy nor a port-forward reaches it "
            f"(port-forward: {self._forward_error or 'no answer'}). If a firewall, a security group or a "
            f"NetworkPolicy is in the way, let the control plane reach TCP port {PORT} of that pod. A "
            f"port-forward needs the rights to get and create pods/portforward in namespace {self._namespace}"
        )

    def _note_forward_error(self, reason: str) -> None:
        """Remembers the reason for the port-forward's latest failure."""
        self._forward_error = reason
