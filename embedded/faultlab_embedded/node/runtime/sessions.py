"""Finds and ends the processes of a session: all that its leader started and that did not leave it."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from pathlib import Path

HANGUP_GRACE_S = 1.0
"""The delay between SIGHUP and SIGKILL."""
_POLL_S = 0.02
_KILL_ROUNDS = 50


async def end_session(leader: int) -> None:
    """Ends a session's processes with SIGHUP, as closing a terminal does, and the survivors with SIGKILL."""
    _signal(leader, signal.SIGHUP)
    _signal(leader, signal.SIGCONT)  # a stopped process would not handle SIGHUP
    try:
        for _ in range(int(HANGUP_GRACE_S / _POLL_S)):
            if not list_members(leader):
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
    pids = list_members(leader)
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
    return bool(pids)


def list_members(leader: int, proc: Path = Path("/proc")) -> list[int]:
    """Returns the PIDs of a session's live processes."""
    pids: list[int] = []
    for entry in proc.iterdir():
        if entry.name.isdigit():
            with contextlib.suppress(OSError, ValueError):
                # After the name in brackets, which may hold anything: state, parent, group, session.
                state, _, _, session = (entry / "stat").read_text().rpartition(")")[2].split()[:4]
                if int(session) == leader and state not in "ZX":
                    pids.append(int(entry.name))
    return pids
