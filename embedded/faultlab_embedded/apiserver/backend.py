"""The interface between the API server and the node."""

from collections.abc import AsyncIterator, Sequence
from datetime import datetime
from typing import Protocol

from faultlab_embedded.remote.ports import ForwardablePod
from faultlab_embedded.remote.sessions import Program


class Container(Protocol):
    """A running container."""

    async def execute(self, command: Sequence[str], *, stdin: bool, terminal: bool) -> Program:
        """Starts a command in the container. Raises an `ApiError` with the reason if that fails."""
        ...

    async def attach(self) -> Program:
        """Attaches to the main process's future output, and to its stdin if open. Raises an `ApiError`."""
        ...


class NodeBackend(Protocol):
    """The node's interface for pod subresources and proxies."""

    def stream_logs(
        self,
        namespace: str,
        name: str,
        container: str,
        *,
        follow: bool,
        tail_lines: int | None,
        previous: bool,
        timestamps: bool,
        since: datetime | None,
    ) -> AsyncIterator[bytes]:
        """Yields a container's output in chunks of any size; with `follow`, until the container exits.

        Lines written before `since` are omitted. `container` must be one of the pod's containers. Any
        `ApiError` is raised before the first chunk, such as the kubelet's BadRequest for a container that has
        not started.
        """
        ...

    def get_container(self, namespace: str, pod: str, container: str) -> Container:
        """Returns a running container of the pod.

        Raises an `ApiError` with the reason if it is not running.
        """
        ...

    def get_pod(self, namespace: str, pod: str) -> ForwardablePod:
        """Returns access to the pod's ports. Raises ServiceUnavailable if the pod is not running."""
        ...

    def get_pod_address(self, namespace: str, pod: str) -> str:
        """Returns the IP address at which this process reaches the pod.

        Raises ServiceUnavailable if it has none.
        """
        ...
