"""`faultlab connect NAME`: a prompt on a store like redis-cli's, which also shows which member replied."""

import contextlib
import socket
import sys
import time
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any

import hiredis
from rich.console import Console
from rich.text import Text

from faultlab.contract.ports import CLIENT_PORT
from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.resp.inline import split_words
from faultlab.runtime.resp.local_commands import LOCAL_COMMANDS
from faultlab_cli.cluster.kube import Kube
from faultlab_cli.cluster.remote import Forwarder
from faultlab_cli.connect.store_pods import StorePodFinder
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.escaping import escape_controls
from faultlab_kube.remote.client import PodName

REPLY_TIMEOUT_S = 15.0
"""How long to wait for a reply. A member that is cut off reports that itself, within this time."""
STATUSES = (b"OK", b"PONG", b"QUEUED", b"RESET")
"""Status replies, which are shown without quotes. The parser does not distinguish them from values."""
QUIT_COMMANDS = ("quit", "exit")
MAX_LISTED_COMMANDS = 20
"""A store with more commands than this is treated as a Redis, and its commands are not listed."""
HINT = "Try SET greeting hello, then GET greeting. Type help for more, Ctrl-D to quit."
HELP = """\
Type Redis commands, one per line. Quote values that contain spaces.
  SET greeting "hello world"   write a key (add EX 10 to expire it after 10 seconds)
  GET greeting                 read it
  DEL greeting                 delete it
  INCR visits                  add 1 to a counter
  INFO                         show the state of this member
  COMMAND LIST                 list every command that this store supports
  help, ?                      show this text
  quit, exit, Ctrl-D           leave the prompt
Commands take the same arguments as in Redis: https://redis.io/commands"""


class NoReply(Exception):
    """The member is gone, cannot be reached, or does not reply."""


class InvalidReply(NoReply):
    """The member's reply is not in Redis's protocol."""


class StoreConnection:
    """A connection to one member of a store, which fails over to another."""

    def __init__(
        self, kube: Kube, forwarder: Forwarder, namespace: str, name: str, member: str | None = None
    ) -> None:
        """If `member` is given, only that member is used."""
        self._pod_finder = StorePodFinder(kube, namespace, name)
        self._forwarder = forwarder
        self._namespace = namespace
        self._name = name
        self._member = member
        self._resources = contextlib.ExitStack()
        self._socket: socket.socket | None = None
        self._reader = hiredis.Reader(replyError=hiredis.ReplyError)
        self._failure = ""
        self.member = ""
        """The connected member."""

    def open(self) -> None:
        """Closes the connection, connects to the first running member that answers, and sets `member`.

        Raises CliError if none can be reached, or if a member speaks another protocol.
        """
        self.close()
        problem = f"no member of {self._name} is running"
        for pod in self._pod_finder.find_pods(self._member):
            try:
                self._connect(pod)
            except InvalidReply as error:
                self.close()
                raise self._pod_finder.make_wrong_protocol_error(pod) from error
            except (NoReply, OSError) as error:
                problem = f"{pod} cannot be reached: {error}"
                self.close()
                continue
            self.member = pod
            return
        raise CliError(problem)

    def send_command(self, words: Sequence[bytes]) -> tuple[Any, str]:
        """Sends a command. Raises NoReply.

        Returns the reply, and a text with the replying member and its term, which is empty if the store omits
        them.
        """
        reply = self._exchange(words)
        if isinstance(reply, list) and len(reply) == 2 and isinstance(reply[1], list) and len(reply[1]) == 2:
            value, (member, term) = reply
            if not isinstance(member, bytes):
                return value, ""
            return value, f"{member.decode(errors='replace')}, term {term}"
        return reply, ""

    def fetch_own_commands(self) -> dict[str, str]:
        """Returns the summary of each command, for a system that has a few commands of its own.

        The result is empty for a system that has Redis's commands, or does not list them.
        """
        try:
            docs, _ = self.send_command((b"COMMAND", b"DOCS"))
        except NoReply:
            self.close()
            return {}
        summaries = {}
        for name, fields in _list_map_entries(docs):
            command = "".join(format_raw_reply(name)).upper()
            if command not in LOCAL_COMMANDS:
                summaries[command] = "".join(
                    format_raw_reply([text for key, text in _list_map_entries(fields) if key == b"summary"])
                )
        return summaries if len(summaries) <= MAX_LISTED_COMMANDS else {}

    @property
    def connected(self) -> bool:
        """Whether a socket to a member has been opened and not closed since."""
        return self._socket is not None

    def close(self) -> None:
        """Closes the socket and its port-forward."""
        self._resources.close()
        self._socket = None

    def _connect(self, pod: str) -> None:
        """Connects to a pod through a new port-forward, and sends `CLIENT META ON`."""
        self._failure = ""
        self._reader = hiredis.Reader(replyError=hiredis.ReplyError)
        port = self._resources.enter_context(
            self._forwarder.forward_port(
                PodName(self._namespace, pod), CLIENT_PORT, on_failure=self._note_failure
            )
        )
        self._socket = socket.create_connection(("127.0.0.1", port), timeout=REPLY_TIMEOUT_S)
        self._resources.callback(self._socket.close)
        self._exchange((b"CLIENT", b"META", b"ON"))

    def _note_failure(self, reason: str) -> None:
        """Remembers the reason for the port-forward's latest failure."""
        self._failure = reason

    def _exchange(self, words: Sequence[bytes]) -> Any:
        """Sends one command and returns the raw reply.

        Raises NoReply if there is no connection, it breaks or the reply is late, and InvalidReply for another
        protocol.
        """
        if self._socket is None:
            raise NoReply("not connected")
        deadline = time.monotonic() + REPLY_TIMEOUT_S
        try:
            self._socket.sendall(hiredis.pack_command(tuple(words)))
            while (reply := self._reader.gets()) is False:
                self._socket.settimeout(max(0.01, deadline - time.monotonic()))
                received = self._socket.recv(65536)
                if not received:
                    raise NoReply(self._failure or "the connection was closed")
                self._reader.feed(received)
        except hiredis.ProtocolError as error:
            raise InvalidReply("the reply is not in Redis's protocol") from error
        except TimeoutError as error:
            raise NoReply(f"no reply for {REPLY_TIMEOUT_S:.0f} s") from error
        except OSError as error:
            raise NoReply(self._failure or str(error)) from error
        return reply


def _list_map_entries(reply: Any) -> list[tuple[Any, Any]]:
    """Returns the pairs of a map reply, which RESP2 sends as a flat list; none for other replies."""
    if isinstance(reply, dict):
        return list(reply.items())
    return list(zip(reply[::2], reply[1::2], strict=False)) if isinstance(reply, list) else []


def _format_hint(store: StoreConnection) -> str:
    """Returns the prompt's short hint, which names the store's own commands if SET is not among them."""
    commands = store.fetch_own_commands()
    if not commands or "SET" in commands:
        return HINT
    return f"Its commands are {', '.join(commands)}. Type help for more, Ctrl-D to quit."


def _format_help(store: StoreConnection) -> str:
    """Returns the text for `help`: the store's own commands, or the standard help if it lists none."""
    commands = store.fetch_own_commands()
    if not commands:
        return HELP
    commands |= {"INFO": "Show the state of this member.", "quit, exit, Ctrl-D": "Leave the prompt."}
    width = max(map(len, commands))
    lines = [f"  {name:{width}}   {summary}" for name, summary in commands.items()]
    return escape_controls(
        "\n".join(["Type commands, one per line. Quote values that contain spaces.", *lines])
    )


def run_prompt(
    store: StoreConnection, command: Sequence[str], console: Console, *, lines: Iterator[str] | None = None
) -> int:
    """Runs `command`, or else each line of `lines` or of standard input. Returns the exit code.

    The exit code is 1 if the last command failed, except in an interactive session.
    """
    store.open()
    try:
        if command:
            return _run_command(
                store, [word.encode(errors="surrogateescape") for word in command], console, terminal=False
            )
        terminal = lines is None and sys.stdin.isatty()
        if terminal:
            console.print(
                Text(escape_controls(f"Connected to {store.member}. {_format_hint(store)}"), style="dim")
            )
        code = 0
        for line in lines or (_read_lines_interactively(store) if terminal else iter(sys.stdin)):
            try:
                words = split_words(line.encode(errors="surrogateescape"))
            except ProtocolError as error:
                console.print(Text(f"(not sent) {error}", style="yellow"))
                continue
            if words and words[0].decode("utf-8", "replace").lower() in QUIT_COMMANDS:
                break
            if words:
                code = _run_command(store, words, console, terminal=terminal)
        return 0 if terminal else code
    finally:
        store.close()


def _read_lines_interactively(store: StoreConnection) -> Iterator[str]:
    """Yields the typed lines, with editing and a session history that leaves out commands with passwords."""
    with contextlib.suppress(ImportError):
        import readline

        readline.set_auto_history(False)
    while True:
        try:
            line = input(f"{store.member}> ")
        except EOFError:
            print()
            return
        if line.strip() and not line.strip().lower().startswith(("auth", "hello")):
            with contextlib.suppress(ImportError, NameError):
                readline.add_history(line)
        yield line


def _reopen(store: StoreConnection, console: Console, *, terminal: bool) -> None:
    """Reconnects to a running member, and says so on a terminal if the member has changed.

    Raises CliError if there is none.
    """
    before = store.member
    store.open()
    if terminal and store.member != before:
        console.print(f"Connected to {store.member}.", style="dim", highlight=False)


def _run_command(store: StoreConnection, words: Sequence[bytes], console: Console, *, terminal: bool) -> int:
    """Runs one command, after reconnecting if needed, and prints its reply; `help` is answered locally.

    Returns 1 for an error reply or no reply, otherwise 0. If the command cannot be sent, returns 1 on a
    terminal and raises CliError elsewhere.
    """
    if words[0].lower() in (b"help", b"?"):
        console.print(_format_help(store), soft_wrap=True, highlight=False, markup=False)
        return 0
    try:
        if not store.connected:
            _reopen(store, console, terminal=terminal)
        reply, origin = store.send_command(words)
    except NoReply as error:
        store.close()
        message = f"(no answer) {error}: it may have happened"
        console.print(Text(message, style="red"), soft_wrap=True)
        return 1
    except CliError as error:
        if not terminal:
            raise
        console.print(Text(f"(not sent) {error}", style="yellow"), soft_wrap=True)
        return 1
    if terminal:
        text = Text(escape_controls("\n".join(format_reply(reply))))
        if origin:
            text.append(f"   {origin}", style="dim")
        console.print(text, soft_wrap=True, highlight=False)
    else:
        for line in format_raw_reply(reply):
            # A program that reads the pipe needs the value unchanged.
            print(escape_controls(line) if console.is_terminal else line, file=console.file, flush=True)
    return int(isinstance(reply, hiredis.ReplyError))


def format_reply(reply: Any, indent: str = "") -> list[str]:
    """Formats a reply as redis-cli does for a terminal, and returns its lines."""
    if reply is None:
        return ["(nil)"]
    if isinstance(reply, hiredis.ReplyError):
        return [f"(error) {reply}"]
    if isinstance(reply, bool):
        return [f"({str(reply).lower()})"]
    if isinstance(reply, int):
        return [f"(integer) {reply}"]
    if isinstance(reply, float):
        return [f"(double) {_format_double(reply)}"]
    if isinstance(reply, bytes):
        text = reply.decode("utf-8", "backslashreplace")
        return text.splitlines() if reply in STATUSES or reply.count(b"\n") > 1 else [_quote(text)]
    if isinstance(reply, str):
        return [reply]
    if isinstance(reply, dict):
        reply = list(chain.from_iterable(reply.items()))
    if not reply:
        return ["(empty array)"]
    lines = []
    width = len(str(len(reply)))
    for number, element in enumerate(reply, start=1):
        first, *more = format_reply(element, indent + " " * (width + 2))
        lines.append(f"{indent if number > 1 else ''}{number:>{width}}) {first}")
        lines += more
    return lines


def format_raw_reply(reply: Any) -> Iterator[str]:
    """Yields the lines of a reply without decoration, for another program.

    Lists and maps are flattened, and None becomes an empty line.
    """
    if isinstance(reply, dict):
        reply = list(chain.from_iterable(reply.items()))
    if isinstance(reply, list):
        for element in reply:
            yield from format_raw_reply(element)
    elif isinstance(reply, bytes):
        yield reply.decode("utf-8", "replace")
    elif isinstance(reply, float):
        yield _format_double(reply)
    else:
        yield "" if reply is None else str(reply)


def _format_double(number: float) -> str:
    """Formats a RESP3 double as Redis does, which gives a whole number no decimals."""
    return repr(number).removesuffix(".0")


def _quote(text: str) -> str:
    """Wraps text in double quotes, and escapes backslashes, quotes and line breaks."""
    return (
        '"' + text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n").replace("\r", "\\r") + '"'
    )
