"""Starts one container: enters the pod's namespaces, builds the root, becomes the program.

Run as `python -I -S shim.py FD`, where FD holds the JSON of a `Spec` and spec["statusFd"] is a pipe to the
node. What comes out on the pipe: a line `pid N` (as the node sees it) once the process exists, then, only
if it did not become the program, one line `error TEXT`. The pipe's end means that the program runs (or is
gone).

The container's process is a grandchild: the shim ends at once, and the process becomes a child of the node,
which is PID 1 of the world. The program itself is PID 1 of its PID namespace, as with containerd: it receives
signals directly, and a program without a handler for SIGTERM ignores it until the grace is over.
"""

from __future__ import annotations

import fcntl
import json
import os
import signal
import sys
import termios
from contextlib import suppress
from typing import Any

if __name__ == "__main__":
    sys.path.insert(0, os.path.abspath(os.path.join(__file__, "../../../..")))

from faultlab_embedded.node.runtime import ownership, rootfs, users
from faultlab_embedded.node.runtime import syscalls as sc

_NAMESPACE_FLAGS = {
    "net": sc.CLONE_NEWNET,
    "uts": sc.CLONE_NEWUTS,
    "ipc": sc.CLONE_NEWIPC,
    "pid": sc.CLONE_NEWPID,
    "mnt": sc.CLONE_NEWNS,
    "user": sc.CLONE_NEWUSER,
}


def main() -> None:
    """Reads the spec and starts the container (`mode` "run") or a process in a running one ("exec").

    Writes the child's PID or an error to the status pipe, and exits instead of returning.
    """
    with os.fdopen(int(sys.argv[1]), "rb") as source:
        spec: dict[str, Any] = json.loads(source.read())
    status = spec["statusFd"]
    os.set_inheritable(status, False)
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
    os._exit(127)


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
        layout = rootfs.plan(binds, spec["keepVisible"])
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
    argv, env = spec["argv"], spec["env"]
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
