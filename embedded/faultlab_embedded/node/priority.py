"""Gives ordinary pods less CPU than critical ones, which must keep running while many others start.

Without root there are no cgroups and no raising of priorities, so the ordinary pods are made nicer.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from faultlab_embedded.node.static import MIRROR

ORDINARY_NICENESS: Final = 7
"""About a fifth of the normal weight. More would let the machine's other programs starve the pods."""
_CRITICAL_CLASSES: Final = ("system-node-critical", "system-cluster-critical")
_RETRY_S: Final = 0.05
_MAX_RETRIES: Final = 1200


def niceness_of(pod: Mapping[str, Any]) -> int:
    """0 for the pods that kubelet counts as critical: static pods, and those of a system priority class."""
    static = MIRROR in (pod["metadata"].get("annotations") or {})
    return 0 if static or pod["spec"].get("priorityClassName") in _CRITICAL_CLASSES else ORDINARY_NICENESS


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
