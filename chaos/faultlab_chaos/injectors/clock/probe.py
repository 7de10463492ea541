"""The agent's end of the process that reads clocks with other processes' code (`vdso_reader.py`)."""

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
from faultlab_chaos.injectors.clock.placement import installed
from faultlab_chaos.injectors.clock.trampoline import CLOCK_GETTIME, ORIGINAL
from faultlab_chaos.tracing.architectures import NATIVE
from faultlab_chaos.tracing.vdso import vdso_of

READER: Final = Path(__file__).with_name("vdso_reader.py")
TIMEOUT_S: Final = 0.6
"""It takes 20 ms and one more for each process, and 50 to start."""


class Seen(NamedTuple):
    """A clock as a process sees it."""

    shift_ns: int
    """The offset from the true clock."""
    ppm: int
    """The drift relative to the true monotonic clock: -1,000,000 is frozen."""


class Clocks(NamedTuple):
    """Those of one process."""

    wall: Seen
    monotonic: Seen


class ClockProbe:
    """Reads the clocks of many processes at once. Not for two threads at once."""

    def __init__(self, timeout_s: float | None = None) -> None:
        self._timeout_s = timeout_s or TIMEOUT_S
        self._process: subprocess.Popen[bytes] | None = None
        self._ready = False

    def warm(self) -> None:
        """Has it started, and does not wait until it is ready."""
        if self._process is None or self._process.poll() is not None:
            self.close()
            command = [sys.executable, "-IS", str(READER), str(ORIGINAL), str(CLOCK_GETTIME)]
            command += [str(NATIVE.calls["clock_gettime"]), NATIVE.far_jump.hex()]
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def read_clocks(self, processes: Collection[int]) -> dict[int, Clocks]:
        """Reads the clocks of these processes; skips those that cannot be inspected.

        Raises KernelRefused when nothing can be seen now.
        """
        if not processes:
            return {}
        self.warm()
        until = time.monotonic() + self._timeout_s
        if not self._ready:
            # One that is slow to start is not ended for it: the next would be as slow.
            self._ready = bool(self._read_line(until))
            if not self._ready:
                raise KernelRefused(
                    "clocks cannot be read yet: the process that reads them is still starting"
                )
        assert self._process is not None
        assert self._process.stdin is not None
        try:
            self._process.stdin.write(json.dumps(_patches(processes)).encode() + b"\n")
            self._process.stdin.flush()
            line = self._read_line(until)
        except BrokenPipeError:
            line = b""
        if not line:
            self.close()
            raise KernelRefused(f"clocks could not be read within {self._timeout_s:g} s")
        readings = json.loads(line).items()
        return {int(process): Clocks(Seen(*seen["0"]), Seen(*seen["1"])) for process, seen in readings}

    def close(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.communicate()
            self._process, self._ready = None, False

    def _read_line(self, until: float) -> bytes:
        """The next line; empty if none comes in time, or the process has ended."""
        assert self._process is not None
        assert self._process.stdout is not None
        left_s = max(0.0, until - time.monotonic())
        came = select.select([self._process.stdout], [], [], left_s)[0]
        return self._process.stdout.readline() if came else b""


def _patches(processes: Collection[int]) -> dict[int, str]:
    """Returns, in hex, the patch that each readable process's clock_gettime jumps to; empty if it is
    unchanged."""
    found = {}
    for process in processes:
        with suppress(KernelRefused):
            patch = installed(vdso_of(process))
            found[process] = "" if patch is None else patch.content.hex()
    return found
