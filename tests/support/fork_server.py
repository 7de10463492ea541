"""Runs Python programs in processes that are forked from a server, which has already imported what they need.

Starting Python and importing a program costs more than most tests of it. Some tests of each program still
start it as users do.
"""

import contextlib
import gc
import json
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence

# By name, because a server that imports Locust has gevent replace them in their modules.
from os import fork, waitpid
from pathlib import Path
from socket import AF_UNIX, SOCK_SEQPACKET, recv_fds, send_fds, socket, socketpair
from typing import IO, Any

MAX_REQUEST_BYTES = 200_000
TIMEOUT_S = 90
"""Only ends a test that fails."""


class Process:
    """A forked program, with the methods of subprocess.Popen that tests use."""

    def __init__(self, pid: int, status: socket) -> None:
        self.pid = pid
        self.returncode: int | None = None
        self._status = status

    def poll(self) -> int | None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.wait(0)
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        if self.returncode is None:
            self._status.settimeout(timeout)
            try:
                self.returncode = int(self._status.recv(16))
            except TimeoutError, BlockingIOError:
                raise subprocess.TimeoutExpired(f"process {self.pid}", timeout or 0) from None
            self._status.close()
        return self.returncode

    def send_signal(self, number: signal.Signals) -> None:
        if self.poll() is None:
            os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


class ForkServer:
    """Runs the code `imports` once, and the code `program` in each process that it forks.

    The server starts on first use, and ends with `close` or with this process. Its environment is the one
    of the moment when it was declared, plus `variables`, so that no test's variables reach the imports.
    """

    def __init__(self, imports: str, program: str, variables: Mapping[str, str] | None = None) -> None:
        self._code = (imports, program)
        self._environment = {**os.environ, **(variables or {})}
        self._server: subprocess.Popen[bytes] | None = None
        self._requests: socket | None = None

    def start(
        self,
        arguments: Sequence[str | Path],
        stdout: IO[bytes],
        stderr: IO[bytes],
        *,
        cwd: Path | None = None,
        env: Mapping[str, str] | None = None,
    ) -> Process:
        """Starts the program as `python -c PROGRAM ARGUMENTS` would. Call it from one thread at a time."""
        # Imported here, because the server runs this file without the package `tests`.
        from tests.support.platforms import require_linux

        require_linux()  # macOS has no SOCK_SEQPACKET, and the programs are those of pods.
        request = {
            "arguments": [str(argument) for argument in arguments],
            "cwd": str(cwd or Path.cwd()),
            "env": dict(os.environ if env is None else env),
        }
        status, theirs = socketpair(AF_UNIX, SOCK_SEQPACKET)
        with theirs:
            files = [theirs.fileno(), stdout.fileno(), stderr.fileno()]
            send_fds(self._connection(), [json.dumps(request).encode()], files)
        return Process(int(status.recv(16)), status)

    def run(self, arguments: Sequence[str | Path], **options: Any) -> subprocess.CompletedProcess[str]:
        """Runs the program to its end, and returns its exit code and output. Takes the options of `start`."""
        with tempfile.TemporaryFile() as stdout, tempfile.TemporaryFile() as stderr:
            process = self.start(arguments, stdout, stderr, **options)
            try:
                code = process.wait(TIMEOUT_S)
            finally:
                process.kill()
            return subprocess.CompletedProcess(arguments, code, _text_of(stdout), _text_of(stderr))

    def close(self) -> None:
        """Ends the server. The programs that it has started go on."""
        if self._requests is not None and self._server is not None:
            self._requests.close()
            self._server.wait(TIMEOUT_S)
            self._requests = self._server = None

    def _connection(self) -> socket:
        if self._requests is None:
            self._requests, theirs = socketpair(AF_UNIX, SOCK_SEQPACKET)
            with theirs:
                self._server = subprocess.Popen(
                    [sys.executable, "-P", __file__, str(theirs.fileno()), *self._code],
                    pass_fds=[theirs.fileno()],
                    stdin=subprocess.DEVNULL,
                    cwd="/",
                    env=self._environment,
                )
        return self._requests


def _text_of(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode()


def _serve(requests: socket, imports: str, program: str) -> None:
    """The server. Each request has two children: the program, and its parent, which reports on it."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for pytest, whose end closes the socket.
    exec(imports, {})
    gc.collect()
    gc.freeze()  # A collection in a child would copy all the shared pages.
    while True:
        request, files, _, _ = recv_fds(requests, MAX_REQUEST_BYTES, 3)
        if not request:
            os._exit(0)
        if fork() == 0:
            requests.close()
            status, stdout, stderr = files
            _fork_and_report(socket(fileno=status))
            _run(program, stdout, stderr, **json.loads(request))
            return
        for file in files:
            os.close(file)
        with contextlib.suppress(ChildProcessError):
            while waitpid(-1, os.WNOHANG)[0]:
                pass


def _fork_and_report(status: socket) -> None:
    """Returns in the child. The parent sends the child's pid, later its exit code, and then ends."""
    pid = fork()
    if pid == 0:
        status.close()
        return
    status.send(b"%d" % pid)
    code = os.waitstatus_to_exitcode(waitpid(pid, 0)[1])
    with contextlib.suppress(OSError):
        status.send(b"%d" % code)
    os._exit(0)


def _run(program: str, stdout: int, stderr: int, arguments: list[str], cwd: str, env: dict[str, str]) -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for file, standard in ((stdout, sys.stdout), (stderr, sys.stderr)):
        os.dup2(file, standard.fileno())
        os.close(file)
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(env)
    sys.argv = ["-c", *arguments]
    sys.path.insert(0, "")
    exec(program, {"__name__": "__main__"})


if __name__ == "__main__":
    _serve(socket(fileno=int(sys.argv[1])), *sys.argv[2:])
