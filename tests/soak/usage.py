"""What an embedded world holds between two runs, and whether that levels off."""

import os
from pathlib import Path

import psutil

from faultlab.contract.run_files import RUN_FILE

from tests.e2e.embedded_lab import EmbeddedLab

Usage = dict[str, float]
MEMORY_ALLOWANCE = 0.02
"""Python's allocator returns memory in blocks, so a process that leaks nothing still drifts a little."""
COUNT_ALLOWANCE = 2
"""A connection or a thread of a pool may be there in one sample, and gone in the next."""


def usage_of(lab: EmbeddedLab) -> Usage:
    usage: Usage = {
        "processes": len(lab.descendants()),
        "tables of rules": len(lab.tables()),
        "files": _files_outside_runs(lab.home),
    }
    for part in ("operator", "agent"):
        process = psutil.Process(lab.pid_of(f"faultlab-{part}"))
        usage[f"{part} MB"] = round(process.memory_info().rss / 1e6, 1)
        usage[f"{part} descriptors"] = process.num_fds()
        usage[f"{part} threads"] = process.num_threads()
    return usage


def _files_outside_runs(home: Path) -> int:
    """Kept runs are meant to pile up, to a limit that the operator's own tests cover."""
    count = 0
    for _, folders, files in os.walk(home):
        if RUN_FILE in files:
            folders.clear()
        else:
            count += 1 + len(files)
    return count


def still_growing(samples: list[Usage]) -> dict[str, tuple[float, float]]:
    """The figures that are higher in the last fifth of the samples than in the one before, with both values.

    Of each fifth the lowest value counts, because a sample may catch the last run's pods on their way out.
    A leak raises the lowest value too.
    """
    fifth = len(samples) // 5
    growing = {}
    for name in samples[0]:
        before = min(sample[name] for sample in samples[-2 * fifth : -fifth])
        last = min(sample[name] for sample in samples[-fifth:])
        allowance = before * MEMORY_ALLOWANCE if name.endswith(" MB") else COUNT_ALLOWANCE
        if last > before + allowance:
            growing[name] = (before, last)
    return growing
