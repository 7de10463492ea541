"""Queries a world's status and stops it."""

import os
import signal
from contextlib import suppress
from pathlib import Path

from faultlab_embedded.world.errors import StopFailed
from faultlab_embedded.world.home import WorldHome, WorldInfo

_LOCK_TIMEOUT_S = 60.0
_SIGTERM_TIMEOUT_S = 8.0
_SIGKILL_TIMEOUT_S = 3.0


def status(home: Path) -> WorldInfo | None:
    """Returns the info of the world that is running and ready in `home`, or None."""
    world_home = WorldHome(home.resolve())
    return world_home.read_info() if world_home.is_alive() else None


def down(home: Path, *, purge: bool = False) -> bool:
    """Stops the world in `home` gracefully, within about 3 s. Returns False if none was running.

    Its state (objects, claims, logs) is kept for the next `up`, unless `purge` is set. Raises StopFailed.
    """
    world_home = WorldHome(home.resolve())
    if not world_home.path.is_dir():
        return False
    with world_home.lock_start_stop(_LOCK_TIMEOUT_S):
        was_alive = world_home.is_alive()
        if was_alive:
            terminate_world(world_home)
        world_home.tidy()
        if purge:
            world_home.purge()
        return was_alive


def terminate_world(home: WorldHome) -> None:
    """Sends SIGTERM, then SIGKILL, until the world is gone. Raises StopFailed."""
    for number, timeout_s in ((signal.SIGTERM, _SIGTERM_TIMEOUT_S), (signal.SIGKILL, _SIGKILL_TIMEOUT_S)):
        pid = home.read_supervisor_pid()
        if pid is not None and home.is_alive():
            with suppress(ProcessLookupError):
                os.kill(pid, number)
        if home.wait_dead(timeout_s):
            return
    raise StopFailed(f"the world in {home.path} (supervisor {home.read_supervisor_pid()}) does not end")
