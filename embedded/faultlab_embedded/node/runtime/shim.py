"""Starts containers: a shim enters the pod's namespaces, builds the root, and becomes the program.

Run as `python -I -S shim.py`, with a socket to the node as standard input. For each message on the socket,
this process forks a shim and replies with its PID. A message carries these descriptors: a file with the
JSON of the spec, a status pipe, the program's three standard streams, and then those that the spec refers to
by their index. The status pipe gets a line `pid N` (as the node sees it) once the process exists, and then a
line `error TEXT` if the process did not become the program. The pipe's end means that the program runs, or is
gone.

The container's process is a grandchild: the shim ends at once, and the process becomes a child of the node,
which is PID 1 of the world. The program itself is PID 1 of its PID namespace, as with containerd: it receives
signals directly, and a program without a handler for SIGTERM ignores it until the grace is over.
"""

import fcntl
import json
import os
import signal
import socket
import sys
import termios
from contextlib import suppress
from typing import Any

if __name__ == "__main__":
    sys.path.insert(0, os.path.abspath(os.path.join(__file__, "../../../..")))

from faultlab_embedded.node.runtime import ownership, rootfs, users
from faultlab_embedded.node.runtime import syscalls as sc

_MAX_DESCRIPTORS = 16
_NAMESPACE_FLAGS = {
    "net": sc.CLONE_NEWNET,
    "uts": sc.CLONE_NEWUTS,
    "ipc": sc.CLONE_NEWIPC,
    "pid": sc.CLONE_NEWPID,
    "mnt": sc.CLONE_NEWNS,
    "user": sc.CLONE_NEWUSER,
}


def main() -> None:
    """Forks a shim for each request of the node, until the node closes the connection."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # The kernel then reaps the shims.
    node = socket.socket(fileno=0)
    while True:
        request, descriptors, _, _ = socket.recv_fds(node, 32, _MAX_DESCRIPTORS)
        if not request:
            return
        shim = os.fork()
        if shim == 0:
            try:
                _run_shim(descriptors)
            finally:
                os._exit(127)
        for descriptor in descriptors:
            os.close(descriptor)
        node.send(str(shim).encode())


def _run_shim(descriptors: list[int]) -> None:
    """Reads the spec and starts the container (`mode` "run") or a process in a running one ("exec").

    Writes the child's PID or an error to the status pipe. Returns only after an error.
    """
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for descriptor in descriptors:
        os.set_inheritable(descriptor, False)
    spec_file, status, *streams = descriptors[:5]
    for number, stream in enumerate(streams):
        os.dup2(stream, number)  # The first one replaces the connection to the node.
    with os.fdopen(spec_file, "rb") as source:
        spec: dict[str, Any] = json.loads(source.read())
    spec["namespaces"] = {kind: descriptors[index] for kind, index in spec["namespaces"].items()}
    if "gateFd" in spec:
        spec["gateFd"] = descriptors[spec["gateFd"]]
    try:
        os.nice(spec["niceness"])
        if spec.get("user") and not users.can_switch(spec["user"], spec["keepVisible"]):
            spec["user"] = None
        child = _enter_and_fork(spec)
        if child == 0:
            _exec_program(spec)
        else:
            os.write(status, f"pid {child}\n".encode())
            os._exit(0)
    except BaseException as error:
        text = str(error).replace("\n", " ") or type(error).__name__
        os.write(status, f"error {text}\n".encode()[:4000])


def _enter_and_fork(spec: dict[str, Any]) -> int:
    """Joins the spec's namespaces, unshares new ones for a new container, and returns `os.fork()`."""
    for kind, fd in spec["namespaces"].items():
        sc.setns(fd, _NAMESPACE_FLAGS[kind])
        os.close(fd)
    if spec["mode"] == "run":
        sc.unshare(sc.CLONE_NEWNS | (sc.CLONE_NEWPID if spec["newPid"] else 0))
    return os.fork()


def _exec_program(spec: dict[str, Any]) -> None:
    """Sets up the container around this process, then executes the program. Returns only by raising."""
    os.setsid()
    if spec.get("terminal"):
        fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    if spec["mode"] == "run":
        if spec["user"]:
            users.allow_low_ports()
        binds = [rootfs.Bind(**bind) for bind in spec["binds"]]
        layout = rootfs.plan(binds, spec["keepVisible"], spec["hidden"])
        rootfs.build(spec["staging"], layout, read_only=spec["readOnly"], privileged=spec["privileged"])
        if spec["user"]:
            users.switch(*spec["user"])
    else:
        os.chdir("/")
    try:
        os.chdir(spec["cwd"])
    except OSError as error:
        raise FileNotFoundError(f"workingDir {spec['cwd']!r}: {error.strerror}") from error
    with suppress(OSError):  # Without the filter the program still runs, and its chown fails.
        if ownership.is_the_only_user():
            ownership.ignore_chown()
    if spec["noNewPrivileges"]:
        sc.forbid_new_privileges()
    os.umask(0o022)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    if (gate := spec.get("gateFd")) is not None:
        os.read(gate, 1)  # Returns when the node closes the other end.
        os.close(gate)
    argv = spec["argv"]
    env = spec["env"]
    os.execve(_find_executable(argv[0], env.get("PATH", os.defpath)), argv, env)


def _find_executable(program: str, path: str) -> str:
    """Returns the program's file, searching `path` for a bare name, or raises FileNotFoundError."""
    if "/" in program:
        if not os.path.exists(program):
            raise FileNotFoundError(f'exec: "{program}": no such file or directory')
        return program
    for directory in path.split(":"):
        candidate = os.path.join(directory or ".", program)
        if os.path.isfile(candidate) and os.access(candidate, os.X_OK):
            return candidate
    raise FileNotFoundError(f'exec: "{program}": executable file not found in $PATH ({path})')


if __name__ == "__main__":
    main()
