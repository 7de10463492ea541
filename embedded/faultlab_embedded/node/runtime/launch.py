"""Starts processes in namespaces through the shim and reports when and how they ended."""

import asyncio
import json
import os
import signal
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import asdict, dataclass, field
from typing import Any

from faultlab_embedded.node.priority import renice_session
from faultlab_embedded.node.runtime.reaper import Reaper
from faultlab_embedded.node.runtime.rootfs import Bind
from faultlab_embedded.node.runtime.shim_server import ShimServer
from faultlab_embedded.node.runtime.stdio import ProcessInput, Stdio, StreamEnds
from faultlab_embedded.node.runtime.syscalls import memfd_create

START_TIMEOUT_S = 60.0
CREATED_PAUSE_S = 0.05
"""How long a created container waits before its program runs, as between runc's `create` and `start`.

An agent that keeps the member down attaches during that time.
"""
_CHUNK_BYTES = 65536

OutputCallback = Callable[[str, bytes], None]
"""Receives ("stdout" or "stderr", bytes); empty bytes mean the stream's end."""
CreatedCallback = Callable[[int], None]
"""Receives the PID of a container's process before it runs the program."""


class StartFailed(Exception):
    """A process could not execute its program. The message says why, as a container runtime would."""


@dataclass(frozen=True, slots=True)
class ContainerLaunch:
    """The specification of a container to start. The caller still owns the descriptors in `namespaces`."""

    argv: Sequence[str]
    env: Mapping[str, str]
    cwd: str
    staging: str
    """An empty directory on which the root is built, in the container's own mount namespace."""
    namespaces: Mapping[str, int] = field(default_factory=dict)
    binds: Sequence[Bind] = ()
    keep_visible: Sequence[str] = ()
    own_pids: bool = True
    read_only: bool = False
    privileged: bool = False
    no_new_privileges: bool = False
    niceness: int = 0
    stdin: bool = False
    terminal: bool = False
    user: tuple[int, int] | None = None
    """User and group ID; None for the world's root."""


@dataclass(frozen=True, slots=True)
class ExecSpec:
    """The specification of an additional process in a running container."""

    argv: Sequence[str]
    env: Mapping[str, str]
    cwd: str = "/"
    no_new_privileges: bool = False
    niceness: int = 0

    def to_shim_spec(self) -> dict[str, object]:
        """Returns the command, environment and working directory as the JSON object that `shim.py` reads to
        start the process.
        """
        return {
            "mode": "exec",
            "argv": list(self.argv),
            "env": dict(self.env),
            "cwd": self.cwd,
            "noNewPrivileges": self.no_new_privileges,
            "niceness": self.niceness,
        }


@dataclass(slots=True)
class Process:
    """A started process: its PID as the node sees it, and a future of its exit code."""

    pid: int
    exited: asyncio.Future[int]
    input: ProcessInput | None = None
    """The container's standard input, if any; closed by the task that waits for its exit."""

    def signal(self, number: int) -> None:
        """Sends a signal to the process, unless it has exited."""
        if not self.exited.done():
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def kill_group(self) -> None:
        """Sends SIGKILL to the process's whole process group."""
        with suppress(ProcessLookupError):
            os.killpg(self.pid, signal.SIGKILL)


class Launcher:
    """Starts containers, and further processes inside them. A world has one launcher.

    No container sees the host's directories `hidden`, except for its `keep_visible`.
    """

    def __init__(self, reaper: Reaper, hidden: Sequence[str]) -> None:
        self._reaper = reaper
        self._hidden = hidden
        self._shim_server = ShimServer()

    async def run(
        self, launch: ContainerLaunch, output: OutputCallback, created: CreatedCallback | None = None
    ) -> Process:
        """Starts a container, and returns its process once the program runs.

        `output` receives stdout and stderr, and `created` receives the PID before the program is executed.
        Raises StartFailed.
        """
        spec = {
            "mode": "run",
            "newPid": launch.own_pids,
            "binds": [asdict(bind) for bind in launch.binds],
            "keepVisible": list(launch.keep_visible),
            "hidden": list(self._hidden),
            "staging": launch.staging,
            "readOnly": launch.read_only,
            "privileged": launch.privileged,
            "argv": list(launch.argv),
            "env": dict(launch.env),
            "cwd": launch.cwd,
            "noNewPrivileges": launch.no_new_privileges,
            "niceness": launch.niceness,
            "user": launch.user,
        }
        streams = StreamEnds.open_terminal() if launch.terminal else StreamEnds.open_pipes(stdin=launch.stdin)
        return await self._start_with_output(spec, dict(launch.namespaces), streams, output, created)

    async def execute(self, pid: int, exec_spec: ExecSpec, output: OutputCallback) -> Process:
        """Starts a process in all namespaces of the process `pid`. Raises StartFailed."""
        with _open_namespaces(pid) as namespaces:
            return await self._start_with_output(
                exec_spec.to_shim_spec(), namespaces, StreamEnds.open_pipes(stdin=False), output
            )

    async def execute_interactive(
        self, pid: int, exec_spec: ExecSpec, stdio: Stdio, *, terminal: bool
    ) -> Process:
        """Starts a process in all namespaces of `pid`, on the caller's streams. Raises StartFailed.

        With `terminal`, its stdin is a terminal, which becomes its controlling terminal.
        """
        with _open_namespaces(pid) as namespaces:
            return await self._start({**exec_spec.to_shim_spec(), "terminal": terminal}, namespaces, stdio)

    async def _start_with_output(
        self,
        spec: Mapping[str, Any],
        namespaces: dict[str, int],
        streams: StreamEnds,
        output: OutputCallback,
        created: CreatedCallback | None = None,
    ) -> Process:
        """Starts a process on `streams`, passes its output to `output`, and returns it with its input
        attached. Closes the child's ends of the streams, even if the start fails.
        """
        silent = {"stdout", "stderr"}
        for channel, fd in streams.outputs.items():
            silent.discard(channel.name.lower())
            _read_stream(fd, channel.name.lower(), output)
        for name in silent:
            output(name, b"")
        try:
            process = await self._start(
                {**spec, "terminal": streams.is_terminal}, namespaces, streams.child, created
            )
        except BaseException:
            if streams.stdin is not None:
                os.close(streams.stdin)
            raise
        finally:
            streams.close_child_ends()
        process.input = streams.take_input()
        return process

    async def _start(
        self,
        spec: Mapping[str, Any],
        namespaces: dict[str, int],
        stdio: Stdio,
        created: CreatedCallback | None = None,
    ) -> Process:
        """Runs the shim and returns the process once the program runs, calling `created` with the PID before
        that. The caller still owns `namespaces` and `stdio`. Raises StartFailed, also after START_TIMEOUT_S.
        """
        with ExitStack() as node_fds:
            status_read, status_write = os.pipe()
            node_fds.callback(os.close, status_read)
            gate = node_fds.enter_context(ExitStack())
            with ExitStack() as shim_fds:
                shim_fds.callback(os.close, status_write)
                gate_read = None
                if created:
                    gate_read, gate_write = os.pipe()
                    shim_fds.callback(os.close, gate_read)
                    gate.callback(os.close, gate_write)
                shim = self._fork_shim(spec, namespaces, stdio, status_write, gate_read)
            received = bytearray()
            try:
                async with asyncio.timeout(START_TIMEOUT_S):
                    await _read(status_read, received, until=b"\n")
                    if created and (pid := _parse_pid(received.decode(errors="replace").splitlines())):
                        created(pid)
                        await asyncio.sleep(CREATED_PAUSE_S)
                    gate.close()
                    await _read(status_read, received)
            except TimeoutError as error:
                _abandon(shim, received)
                text = f"the container did not start within {START_TIMEOUT_S:.0f} s"
                raise StartFailed(text) from error
        process = self._parse_shim_status(received.decode(errors="replace").splitlines())
        renice_session(process.pid, spec["niceness"], process.exited)
        return process

    def _fork_shim(
        self,
        spec: Mapping[str, Any],
        namespaces: Mapping[str, int],
        stdio: Stdio,
        status_fd: int,
        gate_fd: int | None,
    ) -> int:
        """Has a shim forked for the spec, and returns its PID. Raises StartFailed.

        `shim.py` describes the order of the descriptors.
        """
        with os.fdopen(memfd_create("container"), "w+b", buffering=0) as spec_file:
            descriptors = [spec_file.fileno(), status_fd, stdio.stdin, stdio.stdout, stdio.stderr]
            indexed_spec: dict[str, Any] = {**spec, "namespaces": {}}
            for kind, descriptor in namespaces.items():
                indexed_spec["namespaces"][kind] = len(descriptors)
                descriptors.append(descriptor)
            if gate_fd is not None:
                indexed_spec["gateFd"] = len(descriptors)
                descriptors.append(gate_fd)
            spec_file.write(json.dumps(indexed_spec).encode())
            spec_file.seek(0)
            try:
                return self._shim_server.fork(descriptors)
            except OSError as error:
                raise StartFailed(f"the container's shim could not be started: {error}") from error

    def _parse_shim_status(self, lines: list[str]) -> Process:
        """Returns the process that the shim's status lines report.

        Raises StartFailed if they report an error.
        """
        pid = _parse_pid(lines)
        error = next((line[6:] for line in lines if line.startswith("error ")), None)
        if pid is None:
            raise StartFailed(error or "the container's shim exited without a message; see the world's log")
        exited = self._reaper.watch_exit(pid)
        if error is not None:
            raise StartFailed(error)
        return Process(pid, exited)


@contextmanager
def _open_namespaces(pid: int) -> Iterator[dict[str, int]]:
    """Opens descriptors of all namespaces of a process. Raises StartFailed if the process is gone."""
    with ExitStack() as opened:
        namespaces: dict[str, int] = {}
        try:
            kinds = ["net", "uts", "ipc", "pid", "mnt"]
            if not os.path.samefile(f"/proc/{pid}/ns/user", "/proc/self/ns/user"):
                kinds.append("user")  # Last: entering it gives up the right to enter the others.
            for kind in kinds:
                namespaces[kind] = os.open(f"/proc/{pid}/ns/{kind}", os.O_RDONLY | os.O_CLOEXEC)
                opened.callback(os.close, namespaces[kind])
        except FileNotFoundError as error:
            raise StartFailed(f"the container's process {pid} is gone") from error
        yield namespaces


def _parse_pid(lines: list[str]) -> int | None:
    """Returns the number in the first "pid N" line of the shim's report, or None if there is none."""
    return next((int(line[4:]) for line in lines if line.startswith("pid ")), None)


def _abandon(shim: int, received: bytearray) -> None:
    """Kills a start that takes too long: the container if it already exists, else the shim."""
    with suppress(ProcessLookupError):
        os.kill(_parse_pid(received.decode(errors="replace").splitlines()) or shim, signal.SIGKILL)


async def _read(fd: int, data: bytearray, until: bytes | None = None) -> None:
    """Collects a pipe's bytes until its end, or until they contain `until`."""
    loop = asyncio.get_running_loop()
    done: asyncio.Future[None] = loop.create_future()
    os.set_blocking(fd, False)

    def on_readable() -> None:
        try:
            chunk = os.read(fd, _CHUNK_BYTES)
        except BlockingIOError:
            return
        data.extend(chunk)
        if (not chunk or (until and until in data)) and not done.done():
            done.set_result(None)

    loop.add_reader(fd, on_readable)
    try:
        await done
    finally:
        loop.remove_reader(fd)


def _read_stream(fd: int, name: str, output: OutputCallback) -> None:
    """Returns at once, and passes a pipe's bytes to `output` as they arrive.

    At the pipe's end, closes it and passes empty bytes.
    """
    loop = asyncio.get_running_loop()
    os.set_blocking(fd, False)

    def on_readable() -> None:
        try:
            chunk = os.read(fd, _CHUNK_BYTES)
        except BlockingIOError:
            return
        except OSError:  # EIO: nobody has the terminal open any more
            chunk = b""
        if not chunk:
            loop.remove_reader(fd)
            os.close(fd)
        output(name, chunk)

    loop.add_reader(fd, on_readable)
