"""The process between the machine and the world: makes the namespaces, waits, tidies up.

It is no child of the launcher, and the parent of the world's PID 1. If it dies, the kernel kills the world
(parent-death signal, and the world reads a pipe of which this process holds the other end); if the world
dies, the kernel kills every pod with it. So a SIGKILL of any of them leaves no process, namespace or mount
behind. Run by the launcher as `python -m faultlab_embedded.world.supervisor FD`, where FD holds its config.

Keep the imports small: the process is forked.
"""

import errno
import gc
import json
import os
import pwd
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path
from types import FrameType
from typing import Any

from faultlab_embedded.images import service
from faultlab_embedded.images.settings import ImageSettings
from faultlab_embedded.node.runtime import syscalls as sc
from faultlab_embedded.world.disk import describe_full_disk
from faultlab_embedded.world.errors import WorldError
from faultlab_embedded.world.home import WorldHome
from faultlab_embedded.world.startup import is_launcher_gone, report_startup

_NAMESPACES = sc.CLONE_NEWNS | sc.CLONE_NEWNET | sc.CLONE_NEWPID | sc.CLONE_NEWUTS | sc.CLONE_NEWIPC
_STOP_TIMEOUT_S = 4.0
_YOUNG_OBJECTS = 20_000
"""The garbage collector's first threshold. With the default, decoding one large object triggers it."""
_NAMESPACE_REFUSAL_ERRNOS = (errno.EPERM, errno.EACCES, errno.ENOSPC, errno.EINVAL, errno.ENOSYS)


def main() -> None:
    """Reads the `WorldConfig`, detaches, starts the image service, enters new namespaces and forks the world.
    Cleans up after the world has exited. A failure before the fork is reported to the launcher.
    """
    with os.fdopen(int(sys.argv[1]), "rb") as source:
        config: dict[str, Any] = json.loads(source.read())
    if os.fork():
        os._exit(0)  # detach: the launcher reaps this process, so the child never becomes its zombie
    home = WorldHome(Path(config["home"]))
    ready: int = config["ready_fd"]
    world_fds = [ready, config["api_fd"], config["pages_fd"]]
    config["hidden"] = _list_private_directories(home.path)  # In a user namespace, this user is root.
    image_service = None
    if settings := config["image_settings"]:  # Started before the namespaces cut off the network.
        image_service, config["images_fd"] = service.start(ImageSettings(**settings), world_fds)
        world_fds.append(config["images_fd"])
    try:
        if full_disk := describe_full_disk(home.path):
            raise WorldError(full_disk)
        home.lock_alive()
        if is_launcher_gone(ready):  # It was interrupted before it could find this process by the lock.
            home.tidy()
            return
        user_before = os.getuid(), os.getgid()
        _enter_namespaces(*user_before)
    except OSError as error:
        kind = "namespaces" if error.errno in _NAMESPACE_REFUSAL_ERRNOS else "other"
        report_startup(ready, error=str(error), kind=kind)
        sys.exit(1)
    except WorldError as error:
        report_startup(ready, error=str(error), kind="other")
        sys.exit(1)
    config["supervisor_pid"] = os.getpid()
    lifeline_read, lifeline_write = os.pipe()
    world = os.fork()
    if world == 0:
        os.close(lifeline_write)
        _become_world(config, lifeline_read)
    os.close(lifeline_read)
    _log(f"supervisor {os.getpid()}, world {world}")
    for fd in world_fds:
        os.close(fd)
    _supervise(world)
    if image_service is not None:
        os.waitpid(image_service, 0)
    home.tidy()


def _list_private_directories(world_home: Path) -> list[str]:
    """Returns the real paths of the user's home, also under sudo, and of the world's, which has its keys.

    `~/.local/share` is listed too, or it would be visible as a part of a program in `~/.local/bin`.
    """
    names = ("~", "~/.local/share", "~" + os.environ.get("SUDO_USER", ""))
    directories = [str(world_home), *map(os.path.expanduser, names)]
    with suppress(KeyError):
        directories.append(pwd.getpwuid(os.getuid()).pw_dir)
    return sorted({os.path.realpath(path) for path in directories if os.path.isdir(path)} - {"/"})


def _enter_namespaces(uid: int, gid: int) -> None:
    """Enters new namespaces, including a user namespace unless this process can do without one."""
    if uid == 0:
        try:
            sc.unshare(_NAMESPACES)
            return
        except PermissionError:
            pass  # root of a container without CAP_SYS_ADMIN: continue like an ordinary user
    sc.unshare(sc.CLONE_NEWUSER | _NAMESPACES)
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"0 {uid} 1")
    Path("/proc/self/gid_map").write_text(f"0 {gid} 1")


def _become_world(config: dict[str, Any], lifeline_fd: int) -> None:
    """Runs the world's server in the forked child and exits. A failure is reported to the launcher."""
    sc.die_with_parent(signal.SIGKILL)
    code = 1
    try:
        gc.disable()  # Imports leave little garbage.
        # Imported after the fork, so that the supervisor starts fast and stays small.
        from faultlab_embedded.world.server import run

        gc.freeze()
        gc.set_threshold(_YOUNG_OBJECTS)
        gc.enable()
        code = run(config, lifeline_fd)
    except BaseException as error:
        cause = str(error) if isinstance(error, WorldError) else describe_full_disk(Path(config["home"]))
        if cause:
            report_startup(config["ready_fd"], error=cause, kind="other")
            return
        import traceback

        traceback.print_exc()
        refused = isinstance(error, OSError) and error.errno in _NAMESPACE_REFUSAL_ERRNOS
        kind = "namespaces" if refused and "mount" in str(error) else "other"
        report_startup(config["ready_fd"], error=f"{type(error).__name__}: {error}", kind=kind)
    finally:
        with suppress(OSError):  # The log's disk may be full.
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(code)


def _supervise(world: int) -> None:
    """Waits for the world's process to exit, and logs its exit code.

    Passes SIGTERM, SIGINT and SIGHUP on as SIGTERM; a world that then does not end within 4 s is killed.
    """

    def stop(_number: int, _frame: FrameType | None) -> None:
        with suppress(ProcessLookupError):
            os.kill(world, signal.SIGTERM)
        signal.setitimer(signal.ITIMER_REAL, _STOP_TIMEOUT_S)

    def kill(_number: int, _frame: FrameType | None) -> None:
        with suppress(ProcessLookupError):
            os.kill(world, signal.SIGKILL)

    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, stop)
    signal.signal(signal.SIGALRM, kill)
    _, status = os.waitpid(world, 0)
    code = os.waitstatus_to_exitcode(status)
    _log(f"{time.strftime('%FT%TZ', time.gmtime())} the world ended with {code}")


def _log(line: str) -> None:
    """Appends a line to the world's log, unless its disk is full."""
    with suppress(OSError):
        os.write(2, f"{line}\n".encode())


if __name__ == "__main__":
    main()
