"""The node's connection to the process that forks a shim for each container and each command.

An exec probe runs a command every second, and a new interpreter for each command would cost more CPU time
than the rest of the node. The node cannot fork the shims itself, because it has threads and a large heap.
"""

import socket
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

REPLY_TIMEOUT_S = 30.0
_PROGRAM = str(Path(__file__).with_name("shim.py"))


class ShimServer:
    """Runs `shim.py` from its first use on, and starts it again if it has ended."""

    def __init__(self) -> None:
        self._connection: socket.socket | None = None

    def fork(self, descriptors: Sequence[int]) -> int:
        """Has a shim forked with these descriptors, and returns its PID. Raises OSError.

        Blocks until the fork is done, as `subprocess.Popen` would. The caller still owns the descriptors.
        """
        try:
            return self._request_fork(descriptors)
        except BrokenPipeError:  # The server had ended, so it did not get this request.
            return self._request_fork(descriptors)

    def _request_fork(self, descriptors: Sequence[int]) -> int:
        """Sends one request and returns the PID in the reply. Drops the connection if that fails."""
        if self._connection is None:
            self._connection = _start_server()
        try:
            socket.send_fds(self._connection, [b"fork"], descriptors)
            reply = self._connection.recv(32)
            if not reply:
                raise ConnectionResetError("the shim's server ended; see the world's log")
        except OSError:
            self._connection.close()
            self._connection = None
            raise
        return int(reply)


def _start_server() -> socket.socket:
    """Starts the server with an empty environment, and returns the connection that keeps it alive."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        command = [sys.executable, "-I", "-S", _PROGRAM]
        server = subprocess.Popen(command, stdin=theirs.fileno(), cwd="/", env={})
    server.returncode = 0  # The reaper waits for it, and subprocess must not.
    ours.settimeout(REPLY_TIMEOUT_S)
    return ours
