"""Starts a world: opens its sockets outside, spawns the supervisor, waits until all is ready."""

import json
import os
import select
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from faultlab_embedded.images.settings import ImageSettings
from faultlab_embedded.network.subnet import choose_subnet
from faultlab_embedded.node.images import ImageTable
from faultlab_embedded.world.errors import NamespacesForbidden, NotLinux, PortTaken, StartFailed
from faultlab_embedded.world.holding import request_persist
from faultlab_embedded.world.home import WorldHome, WorldInfo
from faultlab_embedded.world.lifecycle import terminate_world
from faultlab_kube.objects import Object

LOOPBACK = "127.0.0.1"
_LOCK_TIMEOUT_S = 60.0
_MAX_LOG_BYTES = 5 * 1024 * 1024


@dataclass(frozen=True, slots=True)
class WorldConfig:
    """The configuration that the launcher passes to the world's process; descriptors are inherited."""

    home: str
    objects: list[Any]
    definitions: list[str]
    static_pods: list[Any]
    images: list[Any]
    image_settings: ImageSettings | None
    persist: bool
    api_fd: int
    pages_fd: int
    ready_fd: int
    ip_families: list[str]
    ipv4_subnet: str
    front: str


def up(
    home: Path,
    objects: Sequence[Object] = (),
    static_pods: Sequence[Object] = (),
    images: ImageTable | None = None,
    *,
    persist: bool = True,
    api_port: int = 0,
    pages_port: int = 0,
    timeout_s: float = 180.0,
    ip_families: Sequence[str] = ("IPv4",),
    front: str = "",
    definitions: Sequence[str] = (),
) -> WorldInfo:
    """Starts the world in `home` unless it is running, and returns once its API serves and its static pods
    run.

    `objects` are created or server-side applied at the start: namespaces and CRDs first, the others in their
    order. Without `persist`, the world ends when its last holder (see `hold`) leaves, or if none comes within
    15 s, and its state is deleted unless there was some before. `persist` also makes a running world
    persistent. The `objects`, `static_pods`, `images` and ports of a running world stay as they are.

    `definitions` are further CRDs, each as YAML, which must be valid. The world applies them while the
    programs of its static pods start, and before its API responds. So `objects` cannot be of their kinds.

    Ports of 0 are chosen by the system. Pods get an address in each of `ip_families` (`IPv4`, `IPv6`), of
    which the first is their primary one. `front` is the port of a pod, `NAMESPACE/POD:PORT`, that serves the
    world's pages: see `world.pages`.

    Raises NotLinux, NamespacesForbidden, StartFailed or another WorldError.
    """
    if sys.platform != "linux":
        raise NotLinux(sys.platform)
    world_home = WorldHome(home.resolve())
    if not world_home.is_alive():
        world_home.check_format()
    with world_home.lock_start_stop(_LOCK_TIMEOUT_S):
        if world_home.is_alive() and (running := _wait_until_ready(world_home, timeout_s)):
            if persist and not running.persist:
                request_persist(world_home)
                return world_home.read_info() or running
            return running
        world_home.tidy()
        if not persist and not world_home.database.exists():
            world_home.temporary.touch()
        return _start(
            world_home,
            objects,
            definitions,
            static_pods,
            images or ImageTable(()),
            persist,
            api_port,
            pages_port,
            timeout_s,
            ip_families,
            front,
        )


def _wait_until_ready(home: WorldHome, timeout_s: float) -> WorldInfo | None:
    """Waits until a live world is ready and returns its info, or None if the world ends instead.

    Raises StartFailed if neither happens within `timeout_s`.
    """
    deadline = time.monotonic() + timeout_s
    while home.is_alive():
        info = home.read_info()
        if info is not None:
            return info
        if time.monotonic() > deadline:
            raise StartFailed(f"the world in {home.path} neither becomes ready nor ends; see {home.log}")
        time.sleep(0.02)
    return None


def _start(
    home: WorldHome,
    objects: Sequence[Object],
    definitions: Sequence[str],
    static_pods: Sequence[Object],
    images: ImageTable,
    persist: bool,
    api_port: int,
    pages_port: int,
    timeout_s: float,
    ip_families: Sequence[str],
    front: str,
) -> WorldInfo:
    """Opens the API and pages ports, starts the supervisor process, and returns the world's info once it is
    ready. If the start fails, stops the world and raises StartFailed or NamespacesForbidden.
    """
    # Imported here, because it loads the C library in a way that Windows does not have.
    from faultlab_embedded.node.runtime.syscalls import memfd_create

    _rotate_log(home.log)
    with (
        _listen(api_port, "the API") as api,
        _listen(pages_port, "the pages") as pages,
        home.log.open("ab") as log,
    ):
        ready_read, ready_write = os.pipe()
        config_fd = memfd_create("order")
        config = WorldConfig(
            home=str(home.path),
            objects=list(objects),
            definitions=list(definitions),
            static_pods=list(static_pods),
            images=images.to_json(),
            image_settings=images.settings,
            persist=persist,
            api_fd=api.fileno(),
            pages_fd=pages.fileno(),
            ready_fd=ready_write,
            ip_families=list(ip_families),
            ipv4_subnet=choose_subnet(),
            front=front,
        )
        os.write(config_fd, json.dumps(asdict(config)).encode())
        os.lseek(config_fd, 0, os.SEEK_SET)
        starter = subprocess.Popen(
            [sys.executable, "-m", "faultlab_embedded.world.supervisor", str(config_fd)],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            pass_fds=(config_fd, api.fileno(), pages.fileno(), ready_write),
            start_new_session=True,
            cwd="/",
        )
    os.close(ready_write)
    os.close(config_fd)
    try:
        try:
            report = _read_startup_report(ready_read, timeout_s)
        finally:
            # Close before `terminate_world`: a supervisor that `terminate_world` cannot find yet notices
            # this, and exits.
            os.close(ready_read)
    except BaseException:
        terminate_world(home)
        raise
    finally:
        starter.wait()
    return _check_startup_report(home, report, timeout_s)


def _check_startup_report(home: WorldHome, report: dict[str, Any], timeout_s: float) -> WorldInfo:
    """Returns the world's addresses and process ids if its startup report says ready.

    Otherwise stops the world, and raises NamespacesForbidden or StartFailed.
    """
    if report.get("ready"):
        info = home.read_info()
        if info is not None:
            return info
        report = {"error": "it reported that it was ready but wrote no world.json"}
    terminate_world(home)
    if report.get("kind") == "namespaces":
        raise NamespacesForbidden(str(report["error"]))
    reason = report.get("error") or f"no answer within {timeout_s:.0f} s"
    raise StartFailed(f"the world did not start: {reason}\nThe end of {home.log}:\n{home.read_log_tail()}")


def _listen(port: int, purpose: str) -> socket.socket:
    """Returns a TCP socket that listens on the loopback port. Raises PortTaken if it cannot."""
    try:
        return socket.create_server((LOOPBACK, port), backlog=512)
    except OSError as error:
        reason = os.strerror(error.errno or 0)
        raise PortTaken(
            f"port {port} on {LOOPBACK}, wanted for {purpose}: {reason}; choose another or 0"
        ) from error


def _read_startup_report(fd: int, timeout_s: float) -> dict[str, Any]:
    """Reads the world's startup report, one line of JSON.

    Returns {} if none comes in time, and an error report if the pipe closes without one.
    """
    deadline = time.monotonic() + timeout_s
    data = b""
    while (remaining_s := deadline - time.monotonic()) > 0:
        if not select.select([fd], [], [], remaining_s)[0]:
            break
        chunk = os.read(fd, 65536)
        data += chunk
        if not chunk or data.endswith(b"\n"):
            lines = data.decode().splitlines()
            if lines:
                report: dict[str, Any] = json.loads(lines[0])
                return report
            return {"error": "its process exited without a message"}
    return {}


def _rotate_log(path: Path) -> None:
    """Renames the log to "<name>.old" if it has grown beyond its limit."""
    if path.exists() and path.stat().st_size > _MAX_LOG_BYTES:
        path.replace(path.with_name(path.name + ".old"))
