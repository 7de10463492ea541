"""The load's side of `host`: it starts that process, replaces it if it must, and opens clients in it."""

import json
import logging
import os
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Any, Final, NamedTuple

import hiredis
import msgspec

from faultlab.contract.addresses import format_host_port
from faultlab.contract.locustfile.left_behind import Miss
from faultlab.contract.member import PeerAddress
from faultlab.contract.own_client import CLIENT_WORKLOADS, OPTIONAL_METHODS, ClientProblem, FailedAssertion
from faultlab.load.drivers import addresses
from faultlab.load.drivers.contract import ClientError, Indefinite, NotSent, Reply
from faultlab.load.drivers.wires import wrap_socket
from faultlab.load.own_client.results import ClientContractError
from faultlab.masking.load import SECRETS

log = logging.getLogger("faultlab.client")

IMPORT_TIMEOUT_S: Final = 60.0
MAX_SILENCE_S: Final = 5.0
"""A process that neither greets nor answers anybody for this long is stuck as a whole."""
MAX_HANGING_CALLS: Final = 300
"""The limit on calls that the load has given up, and that still have a thread.

One more replaces the process.
"""
END_TIMEOUT_S: Final = 3.0
MAX_ERROR_LENGTH: Final = 400
MAX_LINE_BYTES: Final = 65_536


class ClientCode(NamedTuple):
    """A client's file, and what its process needs."""

    file: Path
    root: Path
    """The folder with all of the user's files."""
    workload: str
    path: Sequence[str] = ()
    """Where to look for modules after the file's own folder and the working directory."""
    env: Mapping[str, str] = {}
    left_behind: str = ""
    """See `Locustfile.left_behind`; it must be well formed."""


def sanitize_text(text: str) -> str:
    """Returns a client's text shortened to one line, with its secrets masked."""
    return " ".join(SECRETS.mask(text).encode(errors="replace").decode().split())[:MAX_ERROR_LENGTH]


class _JsonLinesSocket:
    """A socket that carries lines of JSON. Deadlines are values of `time.monotonic()`."""

    def __init__(self, connection: socket.socket) -> None:
        self._wire = wrap_socket(connection)

    def send(self, message: Any, deadline: float) -> None:
        """Sends the message as one line of JSON."""
        self._wire.send(msgspec.json.encode(message) + b"\n", deadline)

    def receive(self, deadline: float) -> tuple[str, Any]:
        """Returns the next message's kind and value. Raises OSError. Only one line is ever in flight."""
        chunks = [b""]
        while not chunks[-1].endswith(b"\n"):
            chunks.append(self._wire.receive(1 << 16, deadline))
            if not chunks[-1]:
                raise ConnectionError("the client's process ended")
        # Unlike msgspec, Python's parser takes the lone surrogates that an error's text may have.
        kind, value = json.loads(b"".join(chunks))
        return kind, value

    def close(self) -> None:
        self._wire.close()


class ClientProcess:
    """The child process that runs the user's client.

    This class works with threads and with gevent's greenlets.
    """

    def __init__(
        self, code: ClientCode, members: Sequence[PeerAddress], on_trouble: Callable[[ClientProblem], None]
    ) -> None:
        self._code = code
        self._members = members
        self.on_problem = on_trouble
        self.on_assertion: Callable[[FailedAssertion], None] = lambda _: None
        self.methods: frozenset[str] = frozenset()
        """The names of the methods that the client has; known after `start`."""
        self.connections: set[ClientConnection] = set()
        """The connections that are open."""
        self.misses: tuple[Miss, ...] = ()
        """The unsent files that the client had asked for when an instance of it was last made."""
        self.heard_at = 0.0
        """When the process last answered anybody."""
        self._process: subprocess.Popen[bytes] | None = None
        self._control: socket.socket | None = None
        self._output: threading.Thread | None = None
        self._replacing = threading.Lock()

    @property
    def pid(self) -> int | None:
        """The id of the current process; None before its start."""
        return None if self._process is None else self._process.pid

    def start(self) -> None:
        """Starts the process, waits until it has imported the file, and stores the client's `methods`.

        If the import fails or takes too long, stops the process and raises `ClientContractError`.
        """
        code = self._code
        control, child_end = socket.socketpair()
        settings = {
            "control": child_end.fileno(),
            "file": str(code.file),
            "root": str(code.root),
            "leftBehind": code.left_behind,
            "path": [
                os.path.abspath(folder) for folder in (str(code.file.parent), ".", *code.path) if folder
            ],
            "required": {"open": ("member", "members"), **CLIENT_WORKLOADS[code.workload].methods},
            "optional": {
                name: parameters
                for name, parameters in OPTIONAL_METHODS.items()
                if name != "cas" or code.workload == "register"
            },
        }
        # -P: the user's modules must not replace those that the process itself imports.
        command = [sys.executable, "-u", "-P", "-m", f"{__package__}.host", json.dumps(settings)]
        with child_end:
            process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                pass_fds=[child_end.fileno()],
                env=os.environ | {name: value for name, value in code.env.items() if name != "PYTHONPATH"},
            )
        self._output = threading.Thread(target=_log_output, args=(process.stdout,), daemon=True)
        self._output.start()
        report = _JsonLinesSocket(control.dup())
        try:
            kind, (value, misses) = report.receive(time.monotonic() + IMPORT_TIMEOUT_S)
            self.note_misses(misses)
        except TimeoutError:
            kind = "mistake"
            value = f"importing {code.file.name} took more than {IMPORT_TIMEOUT_S:.0f} s"
        except OSError:
            kind = "mistake"
            value = f"importing {code.file.name} ended its process"
        finally:
            report.close()
        control.setblocking(False)
        self._process = process
        self._control = control
        self.heard_at = time.monotonic()
        if kind != "ok":
            self.stop()
            raise ClientContractError(sanitize_text(value))
        self.methods = frozenset(value)

    def stop(self, timeout_s: float = END_TIMEOUT_S) -> None:
        """Asks the process to end, and kills it after the timeout, until which clients may finish their
        `close`. Does nothing if no process runs.
        """
        process = self._process
        control = self._control
        output = self._output
        self._process = self._control = None
        if process is None or control is None or output is None:
            return
        control.close()
        with suppress(subprocess.TimeoutExpired):
            process.wait(timeout_s)
        process.kill()
        process.wait()
        output.join(END_TIMEOUT_S)

    def connect(self, member: PeerAddress, timeout_s: float) -> ClientConnection:
        """Creates an instance of the client in the process, calls its `open` for the member, and returns the
        connection to it. Raises NotSent if that fails; it may take three times `timeout_s`, plus 2 s.
        """
        # Drivers take longer to connect than to answer. This still fits `LoadConfig.longest_operation_s`.
        timeout_s = 3 * timeout_s + 2
        own_address = format_host_port(addresses.resolve_host(member.host), member.client_port)
        hosts = (
            (addresses.get_current_address(peer.host), peer.client_port)
            for peer in addresses.include_joined(self._members)
        )
        all_addresses = [format_host_port(host, port) for host, port in hosts if host is not None]
        deadline = time.monotonic() + timeout_s
        connection = self._open_connection(deadline)
        try:
            reply = connection.request(("open", own_address, all_addresses), timeout_s)
        except ClientError as error:
            raise NotSent(str(error)) from error
        if isinstance(reply.value, hiredis.ReplyError):
            connection.close()
            raise NotSent(str(reply.value))
        return connection

    def note_misses(self, misses: Any) -> None:
        """Stores the missed files that the process reported, given in JSON's types."""
        self.misses = msgspec.convert(misses, tuple[Miss, ...])

    def refresh_misses(self) -> None:
        """Brings `misses` up to date, if the process answers."""
        with suppress(ClientError):
            self._open_connection(time.monotonic() + MAX_SILENCE_S).close()

    def _open_connection(self, deadline: float) -> ClientConnection:
        """Opens a connection to the process and waits for its greeting. Raises NotSent.

        It replaces a process that has crashed, is stuck, or has too many hanging calls.
        """
        with self._replacing:
            process = self._process
            control = self._control
        if process is None or control is None:
            raise NotSent("the client's process is not running")
        parent_end, child_end = socket.socketpair()
        connection = ClientConnection(self, _JsonLinesSocket(parent_end))
        try:
            with child_end:
                socket.send_fds(control, [b"."], [child_end.fileno()])
            connection.wait_for_greeting(deadline)
        except OSError as error:
            connection.close()
            if not isinstance(error, TimeoutError | BlockingIOError):
                self._replace(process, "it had crashed or exited")
            elif time.monotonic() - self.heard_at >= MAX_SILENCE_S:
                self._replace(process, "a call had blocked all clients")
            raise NotSent("the client's process does not answer") from error
        except BaseException:
            connection.close()
            raise
        if connection.hanging > MAX_HANGING_CALLS:
            connection.close()
            self._replace(process, f"more than {MAX_HANGING_CALLS} calls had not returned")
            raise NotSent("the client's process was replaced")
        return connection

    def _replace(self, process: subprocess.Popen[bytes] | None, reason: str) -> None:
        """Kills and restarts the process, unless another caller has already replaced it.

        Reports the restart, and a failure to start, to `on_problem`.
        """
        with self._replacing:
            if process is not self._process:
                return
            self.on_problem(ClientProblem("restart", reason))
            self.stop(0)
            try:
                self.start()
            except ClientContractError as mistake:
                self.on_problem(ClientProblem("mistake", str(mistake)))


class ClientConnection:
    """One instance of the client: a `MemberConnection` whose commands are a method's name and arguments."""

    def __init__(self, process: ClientProcess, lines: _JsonLinesSocket) -> None:
        self._process = process
        self._lines = lines
        self.hanging = 0
        """How many instances that the load has closed had not ended when this one was made."""
        process.connections.add(self)

    def wait_for_greeting(self, deadline: float) -> None:
        """Reads the process's greeting, which updates `hanging` and the missed files. Raises OSError."""
        _, (clients, misses) = self._lines.receive(deadline)
        self.hanging = clients - len(self._process.connections)
        self._process.note_misses(misses)
        self._process.heard_at = time.monotonic()

    def request(self, command: tuple[Any, ...], timeout_s: float) -> Reply:
        """Calls the method once and returns its result, or an error reply if it definitely failed.

        After any other outcome, closes the client and raises Indefinite; a failed assertion or a mistake is
        reported to the process's handlers too.
        """
        method, *arguments = command
        deadline = time.monotonic() + timeout_s
        try:
            self._lines.send([method, arguments, timeout_s], deadline)
            kind, value = self._lines.receive(deadline)
            self._process.heard_at = time.monotonic()
        except TimeoutError:
            kind = "unknown"
            value = f"{method} did not return within {timeout_s:g} s"
        except OSError:
            kind = "unknown"
            value = f"the client's process ended during {method}"
        if kind == "ok":
            return Reply(value)
        if kind == "assertion":
            location, message, text = map(sanitize_text, value)
            self._process.on_assertion(FailedAssertion(method, location, message, text))
        else:
            text = sanitize_text(value)
        if kind == "failed":
            return Reply(hiredis.ReplyError(text))
        self.close()
        if kind == "mistake":
            self._process.on_problem(ClientProblem("mistake", text))
        raise Indefinite(text)

    def close(self) -> None:
        """Closes the connection. The client's own `close` is called once its current call has returned."""
        if self in self._process.connections:
            self._process.connections.remove(self)
            self._lines.close()


def _log_output(output: IO[bytes]) -> None:
    """Logs each line that the client's process prints, with secrets masked, until its output ends."""
    with output:
        while line := output.readline(MAX_LINE_BYTES):
            log.info("%s", SECRETS.mask(line.decode(errors="replace").rstrip()))
