"""Runs the nodes as child processes over pipes, in real time. Needs POSIX, and nothing of Linux.

Each node leads a process group, so that a signal reaches its children too. `reaper` ends them all if this
process cannot.
"""

import contextlib
import os
import selectors
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Final, Self

from faultlab.sim.loop import Loop
from faultlab_course.maelstrom.errors import NodeError, OptionError
from faultlab_course.maelstrom.exits import diagnose_script, explain_exit, explain_start_failure
from faultlab_course.maelstrom.formatting import SECOND
from faultlab_course.maelstrom.reaper import Reaper
from faultlab_course.maelstrom.router.journal import MAX_LOG_BYTES, Log

MAX_LINE_BYTES: Final = 8 << 20
MAX_UNREAD_BYTES: Final = 128 << 20
"""The limit on input that the nodes together have not read yet."""
_READ_BYTES: Final = 1 << 16
_MAX_LOG_LINE_BYTES: Final = 1 << 20
"""`on_log` gets a longer line in chunks."""


def resolve_command(program: str, arguments: Sequence[str]) -> list[str]:
    """Returns a command that starts the node from any folder: the program, which may be on PATH, and
    arguments that name files become absolute paths.

    Raises OptionError if the program is missing, not executable, or a script that cannot start.
    """
    path = Path(program).expanduser() if program.startswith("~/") else Path(program)
    if not os.path.exists(path):
        if os.sep in program or not (found := shutil.which(program)):
            raise OptionError(
                f"--bin {program}: there is no such file; build the node first, or check the path"
            )
        path = Path(found)
    if path.is_dir():
        raise OptionError(f"--bin {program} is a folder: name the executable file in it")
    if path.suffix in (".go", ".rs", ".c", ".cpp", ".java") and not os.access(path, os.X_OK):
        raise OptionError(f"--bin {program} is source code: build it, and name the executable")
    if not os.access(path, os.X_OK):
        raise OptionError(f"--bin {program} is not executable: run `chmod +x {program}`")
    if path.is_file() and (flaw := diagnose_script(str(path))):
        raise OptionError(f"--bin {program} cannot be started: {flaw}")
    # Nodes run in a folder of their own, where `--bin python3 node.py` would not find its script.
    absolute_arguments = [
        os.path.abspath(argument) if os.path.isfile(argument) else argument for argument in arguments
    ]
    return [os.path.abspath(path), *absolute_arguments]


class _Child:
    """One process of a node, with its pipes and buffers. A restart makes a new one."""

    def __init__(self, name: str, process: subprocess.Popen[bytes]) -> None:
        assert process.stdin
        assert process.stdout
        assert process.stderr
        self.name = name
        self.process = process
        self.pipes = (process.stdin, process.stdout, process.stderr)
        self.stdin, self.stdout, self.stderr = (pipe.fileno() for pipe in self.pipes)
        self.unread = bytearray()
        self.unfinished = bytearray()
        self.unfinished_log = bytearray()
        self.has_printed = False
        self.blocked = False
        """Whether its input pipe is full, and the selector is watching it."""

    def signal(self, number: int) -> None:
        """Sends a signal to the node's whole process group, if the group still exists."""
        # macOS says PermissionError if only zombies are left in the group.
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.process.pid, number)


class ProcessHost:
    """A `Host` that runs nodes as child processes. As a context manager, it ends all that it started."""

    def __init__(self, command: Sequence[str], nodes: Sequence[str]) -> None:
        self.loop = Loop()
        self.logs = {node: Log(MAX_LOG_BYTES // len(nodes)) for node in nodes}
        self.on_line: Callable[[str, bytes], None] = lambda _node, _line: None
        self.on_log: Callable[[str, bytes], None] | None = None
        """Called with a node's name and each whole line of its log."""
        self._command = command
        self._children: dict[str, _Child] = {}
        self._to_flush: dict[str, _Child] = {}
        self._selector = selectors.DefaultSelector()
        self._folder = tempfile.mkdtemp(prefix="faultlab-nodes-")
        self._reaper = Reaper(self._folder)
        self._zero_ns = time.monotonic_ns()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        try:
            for node in list(self._children):
                self.kill(node)
        finally:
            self._selector.close()
            self._reaper.finish()

    def start(self, node: str) -> None:
        """Starts a node's process and watches its output. Raises OptionError if it cannot be started."""
        pipe = subprocess.PIPE
        try:
            process = subprocess.Popen(
                self._command,
                bufsize=0,
                stdin=pipe,
                stdout=pipe,
                stderr=pipe,
                cwd=self._folder,
                env=self._reaper.environment,
                start_new_session=True,
            )
        except OSError as error:
            raise OptionError(
                f"{self._command[0]} cannot be started: {explain_start_failure(self._command[0], error)}"
            ) from None
        child = self._children[node] = _Child(node, process)
        self._reaper.watch(process.pid)
        for descriptor in (child.stdin, child.stdout, child.stderr):
            os.set_blocking(descriptor, False)
        self._selector.register(child.stdout, selectors.EVENT_READ, partial(self._read_output, child))
        self._selector.register(child.stderr, selectors.EVENT_READ, partial(self._read_log, child))

    def kill(self, node: str) -> None:
        """Kills the node's process group, waits for its end, reads its remaining log and closes its pipes."""
        child = self._children.pop(node)
        self._to_flush.pop(node, None)
        child.signal(signal.SIGKILL)
        self._reaper.forget(child.process.pid)
        child.process.wait()
        self._read_log(child)
        self._flush_unfinished_log(child)
        for pipe in child.pipes:
            with contextlib.suppress(KeyError):
                self._selector.unregister(pipe.fileno())
            pipe.close()

    def pause(self, node: str) -> None:
        """Stops the node's process group with SIGSTOP."""
        self._children[node].signal(signal.SIGSTOP)

    def resume(self, node: str) -> None:
        """Continues the node's process group with SIGCONT."""
        self._children[node].signal(signal.SIGCONT)

    def write(self, node: str, line: bytes) -> None:
        """Queues a line for the node's standard input, to be written at the next flush."""
        child = self._to_flush[node] = self._children[node]
        child.unread += line

    def unfinished_line(self, node: str) -> bytes:
        """Returns what the node has printed since its last newline."""
        return bytes(self._children[node].unfinished)

    def advance(self, until_ns: int) -> None:
        """Runs timers and exchanges data with the nodes, in real time, until `until_ns`."""
        loop = self.loop
        while True:
            # One write to each node per iteration, however many messages it got.
            while self._to_flush:
                self._flush(self._to_flush.popitem()[1])
            sleep_ns = loop.next_ns(until_ns) - self._now()
            ready = self._selector.select(max(0, sleep_ns) / SECOND)
            # Replies come before timers, so that a stall of this process times no request out.
            loop.now = self._now()
            for key, _ in ready:
                key.data()
            loop.run(loop.now)
            if loop.now >= until_ns:
                return

    def _now(self) -> int:
        """Returns the nanoseconds since the run's time zero."""
        return time.monotonic_ns() - self._zero_ns

    def _flush(self, child: _Child) -> None:
        """Writes as much queued input as the pipe takes, and arranges to write the rest once there is room.

        Raises NodeError if the node has closed its input, or the nodes fall too far behind.
        """
        try:
            del child.unread[: os.write(child.stdin, child.unread)]
        except BlockingIOError:
            pass
        except BrokenPipeError:
            raise self._explain_exit(child) from None
        if child.unread and not child.blocked:
            self._selector.register(child.stdin, selectors.EVENT_WRITE, partial(self._flush, child))
        elif child.blocked and not child.unread:
            self._selector.unregister(child.stdin)
        child.blocked = bool(child.unread)
        if child.blocked and sum(len(other.unread) for other in self._children.values()) > MAX_UNREAD_BYTES:
            node = max(self._children.values(), key=lambda other: len(other.unread)).name
            raise NodeError(
                node,
                f"the nodes fell {MAX_UNREAD_BYTES >> 20} MiB of messages behind, {node} the most: either it "
                "no longer reads stdin, or messages multiply, as when a node forwards what it already has",
            )

    def _read_output(self, child: _Child) -> None:
        """Reads the node's standard output, and passes each whole line to `on_line`.

        Raises NodeError if the output has ended or a line is too long.
        """
        try:
            data = os.read(child.stdout, _READ_BYTES)
        except BlockingIOError:
            return
        node = child.name
        if not data:
            raise self._explain_exit(child)
        child.has_printed = True
        *lines, rest = data.split(b"\n")
        if lines and child.unfinished:
            lines[0] = bytes(child.unfinished) + lines[0]
            child.unfinished.clear()
        child.unfinished += rest
        if len(child.unfinished) > MAX_LINE_BYTES:
            limit = f"{MAX_LINE_BYTES >> 20} MiB"
            raise NodeError(node, f"{node} printed {limit} without a newline: end each message with one")
        on_line = self.on_line
        for line in lines:
            on_line(node, line)

    def _read_log(self, child: _Child) -> None:
        """Reads the node's standard error into its log, and passes each whole line to `on_log`."""
        try:
            data = os.read(child.stderr, _READ_BYTES)
        except BlockingIOError:
            return
        if not data:
            with contextlib.suppress(KeyError):
                self._selector.unregister(child.stderr)
            return
        self.logs[child.name].add(self.loop.now, data)
        if not self.on_log:
            return
        *ends, rest = data.split(b"\n")
        for end in ends:
            line = bytes(child.unfinished_log) + end
            child.unfinished_log.clear()
            self.on_log(child.name, line)
        child.unfinished_log += rest
        if len(child.unfinished_log) > _MAX_LOG_LINE_BYTES:
            self._flush_unfinished_log(child)

    def _flush_unfinished_log(self, child: _Child) -> None:
        """Passes the log's buffered text without a newline to `on_log`, and clears the buffer."""
        if self.on_log and child.unfinished_log:
            self.on_log(child.name, bytes(child.unfinished_log))
            child.unfinished_log.clear()

    def _explain_exit(self, child: _Child) -> NodeError:
        """Waits up to a second for a node whose output has ended, and returns the error that says why."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            child.process.wait(1)
        self._read_log(child)
        return explain_exit(
            child.name,
            child.process.returncode,
            self.logs[child.name],
            self.loop.now,
            lacks_its_folder="." in self._command and not child.has_printed,
        )
