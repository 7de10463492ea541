"""Gives ordinary pods less CPU than critical ones, which must keep running while many others start.

Without root there are no cgroups and no raising of priorities, so the ordinary pods are made nicer. That
also makes them yield to every other program on the machine, so it is done only on a crowded node.
"""

import asyncio
import os
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, Protocol

from faultlab_embedded.node.static import is_static

ORDINARY_NICENESS: Final = 7
"""About a fifth of the normal weight. More would let the machine's other programs starve the pods."""
MAX_UNCROWDED_CONTAINERS: Final = 8
"""Up to this many ordinary containers, the critical containers get enough CPU at equal weights."""
_CRITICAL_CLASSES: Final = ("system-node-critical", "system-cluster-critical")
_RETRY_S: Final = 0.05
_MAX_RETRIES: Final = 1200


class _Process(Protocol):
    pid: int
    exited: asyncio.Future[int]


def get_crowded_niceness(pod: Mapping[str, Any]) -> int:
    """Returns a pod's niceness on a crowded node: 0 for static pods and system priority classes."""
    is_critical = is_static(pod) or pod["spec"].get("priorityClassName") in _CRITICAL_CLASSES
    return 0 if is_critical else ORDINARY_NICENESS


class Priorities:
    """Chooses the niceness of a node's containers by how many there are."""

    def __init__(self) -> None:
        self._ordinary_count = 0
        """The number of ordinary containers that are starting or running."""
        self._at_full_weight: dict[int, _Process] = {}

    def choose_niceness(self, pod: Mapping[str, Any]) -> int:
        """Returns the niceness for a new process of the pod: 0, or the pod's own niceness while the node is
        crowded.
        """
        return get_crowded_niceness(pod) if self._is_crowded else 0

    async def start[ProcessT: _Process](
        self, pod: Mapping[str, Any], launch: Callable[[int], Awaitable[ProcessT]]
    ) -> ProcessT:
        """Starts a container of the pod by calling `launch` with its niceness.

        Once the node is crowded, the earlier containers are made as nice. That cannot be undone without root.
        """
        if not get_crowded_niceness(pod):
            return await launch(0)
        self._ordinary_count += 1
        niceness = self.choose_niceness(pod)
        self._renice_if_crowded()
        try:
            process = await launch(niceness)
        except BaseException:
            self._ordinary_count -= 1
            raise
        if not niceness:
            self._at_full_weight[process.pid] = process
        process.exited.add_done_callback(lambda _: self._forget(process))
        self._renice_if_crowded()
        return process

    @property
    def _is_crowded(self) -> bool:
        """Whether there are more ordinary containers than MAX_UNCROWDED_CONTAINERS."""
        return self._ordinary_count > MAX_UNCROWDED_CONTAINERS

    def _forget(self, process: _Process) -> None:
        """Stops counting an ordinary container's process, after the process has exited."""
        self._ordinary_count -= 1
        self._at_full_weight.pop(process.pid, None)

    def _renice_if_crowded(self) -> None:
        """Lowers the priority of all ordinary containers still at full weight, if the node is crowded."""
        while self._is_crowded and self._at_full_weight:
            pid, process = self._at_full_weight.popitem()
            with suppress(OSError):  # The process has just ended.
                os.setpriority(os.PRIO_PGRP, pid, os.nice(0) + ORDINARY_NICENESS)
            renice_session(pid, ORDINARY_NICENESS, process.exited)


def renice_session(pid: int, niceness: int, exited: asyncio.Future[int], retries: int = _MAX_RETRIES) -> None:
    """Sets the niceness of the session that `pid` leads, now or as soon as the kernel allows.

    With autogroups (sched(7)) a process's own niceness counts only within its session, and each container
    has its own.
    """
    if not niceness or exited.done():
        return
    try:
        Path(f"/proc/{pid}/autogroup").write_text(str(niceness))
    except BlockingIOError:  # Without root, one change in 100 ms is allowed on the whole machine.
        if retries:
            exited.get_loop().call_later(_RETRY_S, renice_session, pid, niceness, exited, retries - 1)
    except OSError:
        pass  # The process has ended, or the kernel has no autogroups and its own niceness suffices.
