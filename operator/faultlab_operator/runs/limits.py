"""The limits on the space and time that a run and its history may take (docs/nemesis.md#long-runs)."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import get_history_bytes

BYTES_PER_OPERATION: Final = 300
"""The size of both lines of an operation on a register. Reads of lists are longer."""
IN_MEMORY_BYTES = 16 << 20
"""A larger history is judged from disk, because an operation takes more than 1 kB in memory."""
MIN_CHECK_TIMEOUT_S: Final = 60.0
CHECK_S_PER_MIB: Final = 2.0
"""The time allowed for checking one MiB: about ten times what a slow core needs, as the machine may be busy.
"""
MAX_PULL_S: Final = 600.0
"""How much time spent on pulling images does not count against a scenario's `timeout`."""


def is_long(history: Path) -> bool:
    """Returns whether the history is so large that it is judged from disk instead of in memory."""
    return history.exists() and history.stat().st_size > IN_MEMORY_BYTES


def check_timeout_s(spec: Mapping[str, Any], directory: Path) -> float:
    """Returns the time allowed for judging the run in `directory`.

    That is the spec's `checkTimeout` if it is set. Otherwise the time grows with the history's size.
    """
    if spec.get("checkTimeout"):
        return Duration(spec["checkTimeout"]).seconds
    return MIN_CHECK_TIMEOUT_S + CHECK_S_PER_MIB * (get_history_bytes(directory) >> 20)


def transfer_timeout_s(operations: int) -> float:
    """Returns the time allowed for fetching a history of this many operations from the pod that wrote it."""
    return 30.0 + operations / 5_000
