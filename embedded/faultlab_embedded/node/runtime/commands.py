"""Commands run in a running container: probes, hooks and `kubectl exec`."""

import asyncio
import contextlib
import os
import signal
from collections.abc import AsyncIterator, Mapping
from pathlib import Path

from faultlab_embedded.node.runtime import stdio
from faultlab_embedded.node.runtime.launch import ExecSpec, Launcher, Process
from faultlab_kube.remote.channels import Channel

MAX_OUTPUT_BYTES = 10_240
LINGER_S = 1.0
"""Timeout for other processes to close a program's output after it exits."""
HANGUP_GRACE_S = 1.0
"""The delay between SIGHUP and SIGKILL."""
_POLL_S = 0.02
_KILL_ROUNDS = 50


async def run(launcher: Launcher, pid: int, exec_spec: ExecSpec, timeout_s: float) -> tuple[int, str]:
    """Runs a command without input in the container of `pid`. Returns (exit code, tail of its output).

    Raises StartFailed, or TimeoutError after killing the command.
    """
    collected = bytearray()

    def collect(_: str, data: bytes) -> None:
        collected.extend(data)
        del collected[:-MAX_OUTPUT_BYTES]

    process = await launcher.execute(pid, exec_spec, collect)
    try:
        async with asyncio.timeout(timeout_s):
            code = await process.exited
    except TimeoutError, asyncio.CancelledError:
        process.kill_group()
        raise
    return code, collected.decode(errors="replace")


class ExecSession:
    """A running program whose streams belong to a remote client: a `remote.sessions.Program`."""

    def __init__(
        self, process: Process, stdin: stdio.ProcessInput | None, outputs: Mapping[Channel, int]
    ) -> None:
        self._process = process
        self._input = stdin
        self._outputs = dict(outputs)
        self._linger_expired = asyncio.Event()
        loop = asyncio.get_running_loop()
        process.exited.add_done_callback(lambda _: loop.call_later(LINGER_S, self._linger_expired.set))

    @property
    def exited(self) -> asyncio.Future[int]:
        """The future that receives the command's exit code."""
        return self._process.exited

    def outputs(self) -> dict[Channel, AsyncIterator[bytes]]:
        """Returns the stream of the command's output for each output channel."""
        return {channel: stdio.read(fd, self._linger_expired) for channel, fd in self._outputs.items()}

    async def write(self, data: bytes) -> None:
        """Writes to the command's stdin, or discards the data if the command has no input."""
        if self._input is not None:
            await self._input.write(data)

    async def end_input(self) -> None:
        """Signals the end of input on the command's stdin, if the command has an input."""
        if self._input is not None:
            await self._input.end()

    def resize(self, columns: int, rows: int) -> None:
        """Passes a new terminal size to the command's input, if the command has an input."""
        if self._input is not None:
            self._input.resize(columns, rows)

    async def hang_up(self) -> None:
        """Ends the program and every process in its session."""
        await _end_session(self._process.pid)

    def close(self) -> None:
        """Closes the node's ends of the command's input and outputs, without killing the command."""
        if self._input is not None:
            self._input.close()
        while self._outputs:
            os.close(self._outputs.popitem()[1])


async def start(
    launcher: Launcher, pid: int, exec_spec: ExecSpec, *, stdin: bool, terminal: bool
) -> ExecSession:
    """Starts a command in the container of `pid`. Raises StartFailed, or OSError if no terminal is free."""
    streams = stdio.StreamEnds.open_terminal() if terminal else stdio.StreamEnds.open_pipes(stdin=stdin)
    try:
        process = await launcher.execute_interactive(pid, exec_spec, streams.child, terminal=terminal)
    except BaseException:
        streams.close_node_ends()
        raise
    finally:
        streams.close_child_ends()
    return ExecSession(process, streams.take_input(), streams.outputs)


async def _end_session(leader: int) -> None:
    """Ends a session's processes with SIGHUP, as closing a terminal does, and the survivors with SIGKILL."""
    _signal(leader, signal.SIGHUP)
    _signal(leader, signal.SIGCONT)  # a stopped process would not handle SIGHUP
    try:
        for _ in range(int(HANGUP_GRACE_S / _POLL_S)):
            if not _list_members(leader):
                return
            await asyncio.sleep(_POLL_S)
    finally:  # even if the waiter is cancelled
        _signal(leader, signal.SIGKILL)
    for _ in range(_KILL_ROUNDS):  # a process may have forked just before it was killed
        if not _signal(leader, signal.SIGKILL):
            return
        await asyncio.sleep(_POLL_S)


def _signal(leader: int, number: signal.Signals) -> bool:
    """Sends a signal to every process of the session. Returns whether there were any."""
    pids = _list_members(leader)
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
    return bool(pids)


def _list_members(leader: int) -> list[int]:
    """Returns the PIDs of a session's live processes."""
    pids: list[int] = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            with contextlib.suppress(OSError, ValueError):
                # After the name in brackets, which may hold anything: state, parent, group, session.
                state, _, _, session = (entry / "stat").read_text().rpartition(")")[2].split()[:4]
                if int(session) == leader and state not in "ZX":
                    pids.append(int(entry.name))
    return pids
