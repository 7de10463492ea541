"""The agent's handle on a process that carries diverted traffic: the packet shaper, or an HTTP relay.

The process reads requests from its standard input, which is a socket, and writes its replies there. Each
message is a line of JSON, and a reply has the `number` of its request.
"""

import os
import socket
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final, Protocol

import msgspec
from msgspec.structs import replace

from faultlab_chaos.errors import KernelRefused

STUCK_AFTER_S: Final = 10.0
"""How long a process may leave requests unanswered before it counts as stuck."""
_MAX_REPLY_BYTES: Final = 32 << 20


class _Numbered(Protocol):
    @property
    def number(self) -> int: ...


class HelperProcess[RequestT: msgspec.Struct, ReplyT: _Numbered]:
    """Starts a module in the calling thread's network namespace. Its methods belong to one thread."""

    def __init__(
        self,
        name: str,
        module: str,
        reply_type: type[ReplyT],
        *,
        closing_s: float,
        descriptors: Sequence[int] = (),
        environment: Mapping[str, str] | None = None,
    ) -> None:
        """Starts `python -m module`, which inherits the `descriptors` and gets their numbers as its
        arguments.

        `name` names the process in error messages, and `closing_s` is the default timeout of `close`.
        """
        self._name = name
        self._reply_type = reply_type
        self._closing_s = closing_s
        command = [sys.executable, "-m", module, *map(str, descriptors)]
        self._socket, child_socket = socket.socketpair()
        with child_socket:
            self._process = subprocess.Popen(
                command, stdin=child_socket.fileno(), pass_fds=descriptors, env=environment
            )
        self.pid = self._process.pid
        self._number = 0
        self._pending = bytearray()
        self._silent_since: float | None = None

    def is_alive(self) -> bool:
        """Returns whether the process is running and responsive.

        Kills a process that is stopped or stuck, because it blocks the traffic that is diverted to it.
        """
        if self._process.poll() is not None:
            return False
        stuck = self._silent_since is not None and time.monotonic() - self._silent_since > STUCK_AFTER_S
        if stuck or os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOHANG | os.WNOWAIT):
            self._process.kill()
            return False
        return True

    def call(self, request: RequestT, timeout_s: float) -> ReplyT:
        """Sends a request and returns its reply.

        Raises KernelRefused if no reply comes in time. The request may then still be carried out.
        """
        self._number += 1
        deadline = time.monotonic() + timeout_s
        try:
            self.send(replace(request, number=self._number), timeout_s)
            while (reply := self._receive(deadline)).number != self._number:
                pass  # The late reply to an earlier request.
        except TimeoutError:
            self._silent_since = self._silent_since or time.monotonic()
            raise KernelRefused(f"{self._name} did not answer within {timeout_s:g} s") from None
        except (OSError, msgspec.DecodeError) as error:
            self._process.kill()
            raise KernelRefused(f"{self._name} has ended: see the agent's log") from error
        return reply

    def send(self, message: msgspec.Struct, timeout_s: float) -> None:
        """Sends a message as a line of JSON, without waiting for a reply.

        If that fails or times out, kills the process and raises OSError.
        """
        self._socket.settimeout(timeout_s)
        try:
            self._socket.sendall(msgspec.json.encode(message) + b"\n")
        except OSError:
            self._process.kill()  # Half a request would garble the next one.
            raise

    def close(self, timeout_s: float | None = None) -> None:
        """Closes the socket to the process, gives the process `timeout_s` (or a default time) to deliver the
        traffic that it has queued, and then kills it.
        """
        self._socket.close()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(self._closing_s if timeout_s is None else timeout_s)
        self._process.kill()
        self._process.wait()

    def _receive(self, deadline: float) -> ReplyT:
        """Reads and decodes the next reply.

        Raises TimeoutError at `deadline`, which is on the monotonic clock, and ConnectionResetError if the
        process hangs up or its reply is too long.
        """
        while (end := self._pending.find(b"\n")) < 0:
            self._socket.settimeout(max(deadline - time.monotonic(), 0.001))
            received = self._socket.recv(1 << 18)
            if not received or len(self._pending) > _MAX_REPLY_BYTES:
                raise ConnectionResetError
            self._pending += received
        self._silent_since = None
        line = self._pending[:end]
        del self._pending[: end + 1]
        return msgspec.json.decode(line, type=self._reply_type)
