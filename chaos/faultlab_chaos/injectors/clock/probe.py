"""The agent's client of `vdso_reader.py`, the process that reads clocks with other processes' code."""

import json
import select
import subprocess
import sys
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.clock.placement import find_patch
from faultlab_chaos.injectors.clock.trampoline import CLOCK_GETTIME, ORIGINAL
from faultlab_chaos.tracing.architectures import NATIVE
from faultlab_chaos.tracing.vdso import read_vdso

READER: Final = Path(__file__).with_name("vdso_reader.py")
TIMEOUT_S: Final = 0.6
"""The timeout of a reading, which takes 20 ms plus 1 ms for each process. Starting the reader takes 50 ms."""


class ClockReading(NamedTuple):
    """A clock as a process sees it."""

    shift_ns: int
    """The offset from the true clock."""
    ppm: int
    """The drift relative to the true monotonic clock: -1,000,000 is frozen."""


class Clocks(NamedTuple):
    """The wall and monotonic clocks of one process."""

    wall: ClockReading
    monotonic: ClockReading


class ClockProbe:
    """Reads the clocks of many processes at once. Not thread-safe."""

    def __init__(self, timeout_s: float | None = None) -> None:
        self._timeout_s = timeout_s or TIMEOUT_S
        self._process: subprocess.Popen[bytes] | None = None
        self._ready = False

    def prestart(self) -> None:
        """Starts the reader process if it is not running, without waiting until it is ready."""
        if self._process is None or self._process.poll() is not None:
            self.close()
            command = [sys.executable, "-IS", str(READER), str(ORIGINAL), str(CLOCK_GETTIME)]
            command += [str(NATIVE.calls["clock_gettime"]), NATIVE.far_jump.hex()]
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def read_clocks(self, pids: Collection[int]) -> dict[int, Clocks]:
        """Returns the clocks of these processes by pid, without those that cannot be inspected.

        Raises KernelRefused if the reader is still starting or does not reply in time.
        """
        if not pids:
            return {}
        self.prestart()
        deadline = time.monotonic() + self._timeout_s
        if not self._ready:
            # A reader that is slow to start is not killed for it, because the next would be just as slow.
            self._ready = bool(self._read_line(deadline))
            if not self._ready:
                raise KernelRefused(
                    "clocks cannot be read yet: the process that reads them is still starting"
                )
        assert self._process is not None
        assert self._process.stdin is not None
        try:
            self._process.stdin.write(json.dumps(_read_patches(pids)).encode() + b"\n")
            self._process.stdin.flush()
            line = self._read_line(deadline)
        except BrokenPipeError:
            line = b""
        if not line:
            self.close()
            raise KernelRefused(f"clocks could not be read within {self._timeout_s:g} s")
        readings = json.loads(line).items()
        return {
            int(pid): Clocks(ClockReading(*by_clock_id["0"]), ClockReading(*by_clock_id["1"]))
            for pid, by_clock_id in readings
        }

    def close(self) -> None:
        """Kills the reader process, if there is one, and waits for its exit."""
        if self._process is not None:
            self._process.kill()
            self._process.communicate()
            self._process = None
            self._ready = False

    def _read_line(self, deadline: float) -> bytes:
        """Returns the reader's next line, or empty bytes if none comes in time or the reader has ended."""
        assert self._process is not None
        assert self._process.stdout is not None
        left_s = max(0.0, deadline - time.monotonic())
        readable = select.select([self._process.stdout], [], [], left_s)[0]
        return self._process.stdout.readline() if readable else b""


def _read_patches(pids: Collection[int]) -> dict[int, str]:
    """Returns each readable process's patch in hex, by pid. An unpatched process has an empty string."""
    found: dict[int, str] = {}
    for pid in pids:
        with suppress(KernelRefused):
            patch = find_patch(read_vdso(pid))
            found[pid] = "" if patch is None else patch.content.hex()
    return found
