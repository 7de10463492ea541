"""Gives the API server access to a running container: its `Container`."""

from __future__ import annotations

from collections.abc import Sequence

from faultlab_embedded.node.container import ContainerRunner
from faultlab_embedded.node.runtime.launch import StartFailed
from faultlab_embedded.remote.sessions import Program
from faultlab_embedded.store.errors import InternalError


class ContainerAccess:
    """Implements exec and attach for one running container."""

    def __init__(self, runner: ContainerRunner) -> None:
        self._runner = runner

    async def execute(self, command: Sequence[str], *, stdin: bool, terminal: bool) -> Program:
        """Starts a command in the container. Raises InternalError, worded as by a container runtime."""
        try:
            return await self._runner.execute_interactive(list(command), stdin=stdin, terminal=terminal)
        except (StartFailed, OSError) as error:
            raise _make_error("executing command in", error) from error

    async def attach(self) -> Program:
        """Attaches to the container's main process. Raises InternalError."""
        try:
            return self._runner.attach()
        except StartFailed as error:
            raise _make_error("attaching to", error) from error


def _make_error(action: str, error: Exception) -> InternalError:
    """Returns an InternalError that says "error <action> container", followed by the cause."""
    message = f"error {action} container: {error}"
    return InternalError(f"Internal error occurred: {message}", details={"causes": [{"message": message}]})
