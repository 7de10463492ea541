"""The space and time that a run's history is given (docs/long-runs.md)."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import history_bytes

BYTES_PER_OPERATION: Final = 300
"""Both lines of an operation on a register. Reads of lists are longer."""
IN_MEMORY_BYTES = 16 << 20
MIN_CHECK_TIMEOUT_S: Final = 60.0
CHECK_S_PER_MIB: Final = 2.0
"""About ten times what one slow core needs, since the machine may be busy."""


def is_long(history: Path) -> bool:
    """Whether the history is judged from disk instead of in memory."""
    return history.exists() and history.stat().st_size > IN_MEMORY_BYTES


def check_timeout_s(spec: Mapping[str, Any], directory: Path) -> float:
    """The time for judging the run in `directory`: the spec's `checkTimeout`, or by the history's size."""
    if spec.get("checkTimeout"):
        return Duration(spec["checkTimeout"]).seconds
    return MIN_CHECK_TIMEOUT_S + CHECK_S_PER_MIB * (history_bytes(directory) >> 20)


def transfer_timeout_s(operations: int) -> float:
    """The time for fetching a history from the pod that wrote it."""
    return 30.0 + operations / 5_000
